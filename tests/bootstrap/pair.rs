//! The two halves of a key pair, as OpenSSH and OpenSSL write them: whether they belong together is known without a machine.

use std::path::{Path, PathBuf};

use kubewright::bootstrap::ssh::{Login, SshError, usable};
use kubewright::secret::Secret;

use crate::bootstrap::sshd::{keygen, program, public, run};

fn tried(path: &Path, passphrase: Option<&str>, public: &str) -> Result<(), SshError> {
    usable(&Login::KeyFile { path: path.to_owned(), passphrase: passphrase.map(Secret::new) }, public)
}

/// The same key in another form.
fn rewritten(key: &Path, form: &str) -> PathBuf {
    let path = key.with_extension(form);
    std::fs::copy(key, &path).unwrap();
    let tool = program("ssh-keygen", "openssh-client");
    run(&tool, &["-q", "-p", "-m", form, "-P", "", "-N", "", "-f", path.to_str().unwrap()]);
    path
}

#[test]
fn a_private_key_is_known_as_that_of_its_public_key_in_every_form() {
    let folder = tempfile::tempdir().unwrap();
    let stranger = public(&keygen(folder.path(), "stranger", "ed25519", ""));
    let is_stranger = |path: &Path, passphrase| matches!(tried(path, passphrase, &stranger), Err(SshError::OtherPair { .. }));
    for kind in ["ed25519", "rsa", "ecdsa"] {
        let key = keygen(folder.path(), kind, kind, "");
        let own = public(&key);
        let forms = ["PEM", "PKCS8"].iter().filter(|_| kind != "ed25519").map(|form| rewritten(&key, form));
        for path in std::iter::once(key.clone()).chain(forms) {
            tried(&path, None, &own).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
            assert!(is_stranger(&path, None), "{}", path.display());
        }
        // OpenSSH writes the public half beside the locked one.
        let locked = keygen(folder.path(), &format!("{kind}-locked"), kind, "s3cret");
        tried(&locked, Some("s3cret"), &public(&locked)).unwrap();
        assert!(is_stranger(&locked, Some("s3cret")));
        let error = tried(&locked, None, &public(&locked)).unwrap_err().to_string();
        assert!(error.contains("KUBEWRIGHT_SSH_PASSPHRASE"), "{error}");
    }
}
