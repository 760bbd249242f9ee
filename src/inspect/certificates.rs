//! Certificates of a control plane, as its files have them.

use jiff::Timestamp;

use crate::clean::line as clean;
use crate::pki::expiry;

/// Name and last moment of each in an answer to [`super::Query::Look`], the first to end first; what is no certificate is left out.
pub fn certificates(text: &str) -> Vec<(String, Timestamp)> {
    let each = text.split("== ").filter_map(|part| {
        let (name, pem) = part.split_once('\n')?;
        Some((clean(name), expiry(pem).ok()?))
    });
    let mut all: Vec<(String, Timestamp)> = each.collect();
    all.sort_by(|one, other| (one.1, &one.0).cmp(&(other.1, &other.0)));
    all
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use base64::Engine as _;

    use super::*;
    use crate::pki::Pki;
    use crate::recipe::template::render;

    #[test]
    fn the_script_tells_every_certificate_that_somebody_has_to_renew_and_no_key() {
        let folder = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let path = folder.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        };
        let of = |year: &str| Pki::generate(format!("{year}-06-01T00:00:00Z").parse().unwrap()).unwrap();
        let [first, later] = ["2017", "2018"].map(of);
        let with_key = |pki: &Pki| format!("{}{}", pki.signers.ca_cert, pki.signers.ca_key.expose());
        write("pki/ca.crt", &of("2001").signers.ca_cert);
        write("pki/etcd/ca.crt", &of("2001").signers.ca_cert);
        write("pki/front-proxy-ca.crt", &of("2001").signers.ca_cert);
        write("pki/apiserver.crt", &with_key(&later));
        write("pki/apiserver.key", later.signers.ca_key.expose());
        write("pki/etcd/server.crt", &with_key(&first));
        let data = |text: &str| base64::engine::general_purpose::STANDARD.encode(text);
        let user = format!(
            "users:\n- user:\n    client-certificate-data: {}\n    client-key-data: {}\n",
            data(&later.signers.ca_cert),
            data(later.signers.ca_key.expose())
        );
        write("scheduler.conf", &user);
        write("admin.conf", "users: []\n");
        let script = render("lib/certificates.sh.j2", serde_json::json!({})).unwrap();
        let script = script.replace("/etc/kubernetes", folder.path().to_str().unwrap());
        let said = Command::new("sh").args(["-c", &format!("{script}\ncertificates")]).output().unwrap().stdout;
        let said = String::from_utf8(said).unwrap();
        assert!(!said.contains("KEY") && !said.contains(&data(later.signers.ca_key.expose())), "{said}");
        let names: Vec<(String, i16)> = certificates(&said)
            .into_iter()
            .map(|(name, until)| (name, until.to_zoned_datetime(jiff::tz::TimeZone::UTC).year()))
            .collect();
        assert_eq!(names, [("etcd-server".into(), 2027), ("apiserver".into(), 2028), ("scheduler.conf".into(), 2028)]);
        for text in
            ["", "nonsense", "== apiserver\n", "== apiserver\n-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"]
        {
            assert!(certificates(text).is_empty(), "{text}");
        }
    }
}
