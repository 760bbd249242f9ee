//! The parts of a cloud-config that a container carries out: `ssh_authorized_keys`, `write_files` and `runcmd`.

use std::io::Write;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail, ensure};
use base64::Engine;
use serde::Deserialize;

#[derive(Deserialize)]
pub struct CloudConfig {
    #[serde(default)]
    pub ssh_authorized_keys: Vec<String>,
    #[serde(default)]
    pub write_files: Vec<NewFile>,
    #[serde(default)]
    runcmd: Vec<Entry>,
}

#[derive(Deserialize)]
pub struct NewFile {
    pub path: String,
    #[serde(default)]
    content: String,
    #[serde(default)]
    encoding: String,
    permissions: Option<String>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Entry {
    Line(String),
    Words(Vec<serde_json::Value>),
}

impl CloudConfig {
    /// `runcmd` as one script. As in cloud-init, a command that fails does not stop it.
    pub fn script(&self) -> Option<String> {
        let line = |entry: &Entry| match entry {
            Entry::Line(line) => Some(format!("{line}\n")),
            // A container's sshd listens by itself, on the right port. Debian's socket would move it to port 22.
            Entry::Words(words) if words.iter().any(|word| word == "ssh.socket") => None,
            Entry::Words(words) => Some(words.iter().map(quoted).collect::<Vec<_>>().join(" ") + "\n"),
        };
        (!self.runcmd.is_empty()).then(|| format!("#!/bin/sh\n{}", self.runcmd.iter().filter_map(line).collect::<String>()))
    }
}

fn quoted(word: &serde_json::Value) -> String {
    format!("'{}'", word.as_str().map_or_else(|| word.to_string(), |text| text.replace('\'', r"'\''")))
}

impl NewFile {
    pub fn mode(&self) -> Result<u32> {
        let text = self.permissions.as_deref().unwrap_or("644");
        u32::from_str_radix(text, 8).with_context(|| format!("{}: the permissions {text} are not octal", self.path))
    }

    pub fn bytes(&self) -> Result<Vec<u8>> {
        let decoded = || {
            let text: String = self.content.split_whitespace().collect();
            base64::engine::general_purpose::STANDARD.decode(text).with_context(|| format!("decoding {}", self.path))
        };
        match self.encoding.as_str() {
            "" | "text/plain" => Ok(self.content.clone().into_bytes()),
            "b64" | "base64" => decoded(),
            "gz+b64" | "gz+base64" | "gzip+b64" | "gzip+base64" => gunzip(&decoded()?).context(self.path.clone()),
            other => bail!("{}: the lab does not know the encoding {other}", self.path),
        }
    }
}

/// User data is smaller than a pipe's buffer, so writing all of it first cannot block.
fn gunzip(bytes: &[u8]) -> Result<Vec<u8>> {
    let mut child =
        Command::new("gzip").arg("-d").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().context("starting gzip")?;
    child.stdin.take().context("gzip has no input")?.write_all(bytes)?;
    let output = child.wait_with_output()?;
    ensure!(output.status.success(), "the content is not gzip");
    Ok(output.stdout)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> CloudConfig {
        serde_saphyr::from_str(text).unwrap()
    }

    #[test]
    fn files_are_decoded_and_have_their_permissions() {
        let config = read(
            "write_files:\n- {path: /a, content: hi}\n- {path: /b, content: aGk=, encoding: b64, permissions: '0600'}\n\
             - {path: /c, content: H4sIAAAAAAAAA8vIBACsKpPYAgAAAA==, encoding: gz+b64, permissions: 0755}\n",
        );
        let files: Vec<_> = config.write_files.iter().map(|file| (file.mode().unwrap(), file.bytes().unwrap())).collect();
        assert_eq!(files, [0o644, 0o600, 0o755].map(|mode| (mode, b"hi".to_vec())));
        assert_eq!(config.script(), None);
    }

    #[test]
    fn lists_are_quoted_and_the_ssh_socket_is_left_alone() {
        let config = read("runcmd:\n- [echo, \"it's\", 1]\n- [systemctl, start, ssh.socket]\n- echo $HOME >/a\n");
        assert_eq!(config.script().unwrap(), "#!/bin/sh\n'echo' 'it'\\''s' '1'\necho $HOME >/a\n");
    }
}
