//! OpenSSH public keys: one line that machines accept, or why not.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::problem::{Code, Fault, quoted};
use super::read::Text;
use super::table::Ground;

/// A key that the machines let in beside kubewright's own, as `type base64 comment`.
#[derive(Clone, Debug)]
pub(crate) struct AuthorizedKey(pub String);

impl Text for AuthorizedKey {
    const WHAT: &'static str = "the one line of an OpenSSH public key";

    fn parse(text: &str) -> Result<Self, Fault> {
        // The text is not repeated: it may be a private key.
        let refused = |why: &str| {
            Fault::new(Code::PublicKey, format!("this is not {}{why}", Self::WHAT)).help("paste the contents of the .pub file")
        };
        let line = parts(text.trim()).filter(|_| text.trim().lines().count() == 1).ok_or_else(|| refused(""))?;
        match line.kind {
            // The owner's own client signs with these.
            "sk-ssh-ed25519@openssh.com" | "sk-ecdsa-sha2-nistp256@openssh.com" => Ok(()),
            kind => check_kind(kind, &fields(&line.blob), Ground::Hosts).map_err(|why| refused(&format!(": {why}"))),
        }?;
        Ok(Self(line.text))
    }
}

struct Line<'a> {
    kind: &'a str,
    blob: Vec<u8>,
    /// With a comment that is plain ASCII.
    text: String,
}

fn parts(line: &str) -> Option<Line<'_>> {
    let mut words = line.split_ascii_whitespace();
    let (kind, body) = (words.next()?, words.next()?);
    let blob = STANDARD.decode(body).ok().filter(|blob| fields(blob).first() == Some(&kind.as_bytes()))?;
    let comment: String = words.collect::<Vec<_>>().join(" ").chars().filter(|c| c.is_ascii_graphic() || *c == ' ').collect();
    Some(Line { kind, blob, text: format!("{kind} {body} {comment}").trim_end().to_owned() })
}

/// Smallest RSA modulus, in bits, that a current sshd accepts and EC2 recommends.
const RSA_BITS: usize = 2048;

/// The one key of a file's contents or of a line, as `type base64 comment`. `named` is what the user gave, for messages.
pub(crate) fn one_line(contents: &str, named: &str, ground: Ground) -> Result<String, Fault> {
    let fault = |message: String| Fault::new(Code::PublicKey, message);
    if contents.contains("PRIVATE KEY") || contents.starts_with("PuTTY-User-Key-File") {
        let public = named.strip_suffix(".pem").unwrap_or(named);
        return Err(fault(format!("{} is a private key; give the public one", quoted(named)))
            .help(format!("usually \"{public}.pub\"; `ssh-keygen -y -f {named}` prints it")));
    }
    if contents.contains("BEGIN SSH2 PUBLIC KEY")
        || contents.contains("BEGIN PUBLIC KEY")
        || contents.contains("BEGIN RSA PUBLIC KEY")
    {
        return Err(fault(format!("{} is a public key in another format than OpenSSH's", quoted(named)))
            .help(format!("convert it: ssh-keygen -i -f {named}")));
    }
    let mut lines = contents.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    let Some(Line { kind, blob, text }) = lines.next().and_then(parts) else {
        return Err(fault(format!("{} is not an OpenSSH public key", quoted(named)))
            .help("one line such as `ssh-ed25519 AAAA... you@host`; `ssh-keygen -t ed25519` generates a key pair"));
    };
    if lines.next().is_some() {
        return Err(fault(format!("{} holds more than one key", quoted(named)))
            .help("keep one there, and list the others in `authorized_keys`"));
    }
    if kind.ends_with("-cert-v01@openssh.com") {
        let message = format!("{} is a certificate; give the key that it certifies", quoted(named));
        return Err(fault(message).help("on hosts, the certificate is found beside the private key, or in the agent"));
    }
    check_kind(kind, &fields(&blob), ground).map_err(|message| {
        fault(format!("{}: {message}", quoted(named))).help("`ssh-keygen -t ed25519` generates one that works")
    })?;
    Ok(text)
}

/// EC2 imports ed25519 and RSA keys (docs.aws.amazon.com, "Amazon EC2 key pairs").
fn check_kind(kind: &str, fields: &[&[u8]], ground: Ground) -> Result<(), String> {
    match (kind, fields) {
        ("ecdsa-sha2-nistp256" | "ecdsa-sha2-nistp384" | "ecdsa-sha2-nistp521", [_, _, _]) if ground == Ground::Hosts => Ok(()),
        ("ssh-ed25519", [_, key]) if key.len() == 32 => Ok(()),
        ("ssh-rsa", [_, _, modulus]) => {
            let significant = modulus.iter().skip_while(|byte| **byte == 0).collect::<Vec<_>>();
            let top = significant.first().map_or(0, |byte| byte.leading_zeros() as usize);
            let bits = (significant.len() * 8).saturating_sub(top);
            if bits >= RSA_BITS {
                Ok(())
            } else {
                Err(format!("an RSA key of {bits} bits is too weak; the minimum is {RSA_BITS}"))
            }
        }
        ("ssh-ed25519" | "ssh-rsa", _) => Err("the key is truncated".into()),
        ("ssh-dss", _) => Err("DSA keys are too weak; sshd no longer takes them".into()),
        _ if ground == Ground::Hosts => {
            Err(format!("libssh2, kubewright's SSH library, cannot use a key of the type {}", quoted(kind)))
        }
        _ => Err(format!("EC2 imports ed25519 and RSA keys only, not {}", quoted(kind))),
    }
}

/// Length-prefixed fields of a key blob (RFC 4253 section 6.6); what is cut off is left out.
pub(super) fn fields(mut blob: &[u8]) -> Vec<&[u8]> {
    let mut fields = Vec::new();
    while let Some((length, rest)) = blob.split_first_chunk::<4>() {
        let Some((field, rest)) = rest.split_at_checked(u32::from_be_bytes(*length) as usize) else { break };
        fields.push(field);
        blob = rest;
    }
    fields
}
