//! A connection that ends before the login is complete says nothing about the user's key or the host key.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};

use kubewright::bootstrap::ssh::{Connection, Fallback, Known, Login, SshError, Target};

use crate::bootstrap::sshd::{Sshd, keygen, limits, public, user};

/// Forwards to `port`, and cuts one connection in place of the client's write with this number. Returns its own port.
fn start_relay(port: u16, cut_at: usize) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let own = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        let mut writes = 0..;
        for mut client in listener.incoming().take(3).flatten() {
            let Ok(mut server) = TcpStream::connect(("127.0.0.1", port)) else { return };
            let (mut from, mut to) = (server.try_clone().unwrap(), client.try_clone().unwrap());
            std::thread::spawn(move || std::io::copy(&mut from, &mut to));
            let mut bytes = vec![0; 65536];
            while let Ok(length @ 1..) = client.read(&mut bytes) {
                if writes.next() == Some(cut_at) || server.write_all(&bytes[..length]).is_err() {
                    break;
                }
            }
            let _ = (client.shutdown(Shutdown::Both), server.shutdown(Shutdown::Both));
        }
    });
    own
}

#[tokio::test]
async fn a_connection_that_is_cut_at_any_point_before_the_shell_is_made_again() {
    let keys = tempfile::tempdir().unwrap();
    let [key, stranger] = ["id", "stranger"].map(|name| keygen(keys.path(), name, "ed25519", ""));
    let sshd = Sshd::start(&["ed25519", "ecdsa"], &[public(&key)], "");
    let right = sshd.target(&key, None);
    let second_key = Fallback { logins: vec![right.login.clone()], ..Fallback::default() };
    let second_user = Fallback { users: vec![user()], ..Fallback::default() };
    let cases = [
        ("the first key", right.clone()),
        ("the second key", Target { fallback: second_key, ..sshd.target(&stranger, None) }),
        ("the second user", Target { user: "no-such-user".into(), fallback: second_user, ..right.clone() }),
        ("the second host key", Target { known: Known::Keys(vec![sshd.host_key("ecdsa")]), ..right }),
    ];
    let mut final_errors = vec![];
    for (case, target) in cases {
        let mut errors = vec![];
        for cut_at in 0..20 {
            let target = Target { port: start_relay(sshd.port, cut_at), ..target.clone() };
            errors.push(Connection::open(target, limits()).await.err());
        }
        assert!(errors[0].is_some() && errors[19].is_none(), "{case}: the cuts must cover the whole login: {errors:#?}");
        final_errors
            .extend(errors.iter().flatten().filter(|error| !error.is_retryable()).map(|error| format!("{case}: {error}")));
    }
    assert!(final_errors.is_empty(), "{final_errors:#?}");
}

#[tokio::test]
async fn an_sshd_that_disconnects_for_too_many_keys_has_rejected_them() {
    let keys = tempfile::tempdir().unwrap();
    let [key, first, second] = ["id", "first", "second"].map(|name| keygen(keys.path(), name, "ed25519", ""));
    let bastion = Sshd::start(&["ed25519"], &[public(&key)], "");
    for tries in [1, 2] {
        let sshd = Sshd::start(&["ed25519"], &[public(&key)], &format!("MaxAuthTries {tries}"));
        let mut target = sshd.target(&first, None);
        target.fallback.logins = vec![Login::KeyFile { path: second.clone(), passphrase: None }];
        for through in [None, Some(Box::new(bastion.target(&key, None)))] {
            let Err(error) = Connection::open(Target { through, ..target.clone() }, limits()).await else { panic!("let in") };
            assert!(matches!(&error, SshError::Denied { key, .. } if key.ends_with("first")), "{tries}: {error}");
        }
        let mut target = Target { user: "no-such-user".into(), ..sshd.target(&key, None) };
        target.fallback.users = vec![user()];
        Connection::open(target, limits()).await.unwrap();
    }
}
