//! The cluster's keys, rebuilt from the files of its control-plane nodes.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use x509_parser::pem::parse_x509_pem;

use super::{CaKeys, CaPhase, Keyring, Pki, Rotated, ca_cert_hash};
use crate::secret::Secret;

/// What one control-plane node has.
pub struct NodeKeys {
    /// By path.
    files: BTreeMap<String, Secret>,
    first_ca_hash: String,
    /// The last rotation of the CAs that has left a trace in the cluster.
    generation: Option<u32>,
    /// Its EncryptionConfiguration, as it is.
    encryption: Keyring,
}

impl NodeKeys {
    /// `None`: the machine does not have the keys of this cluster.
    pub fn parse(answer: &Secret, cluster: &str) -> Option<Self> {
        let lines = || answer.expose().lines().filter_map(|line| line.split_once(' '));
        let files = decode_files(answer);
        let (owner, hash) = files.get("/var/lib/kubewright/cluster")?.expose().trim().split_once(' ')?;
        let first_ca_hash = (owner == cluster).then(|| hash.to_owned())?;
        let generation = lines().filter(|(name, _)| *name == "generation").filter_map(|(_, number)| number.parse().ok()).max();
        let encryption = Keyring::adopt(Some(files.get("/etc/kubernetes/kubewright/api-server/encryption.yaml")?)).ok()?;
        Some(Self { files, first_ca_hash, generation, encryption }).filter(|node| node.file("ca.key").is_some())
    }

    /// Whether the store has a CA that the node trusts, and the keys of its Secrets.
    pub fn are_known_to(&self, stored: &Pki) -> bool {
        stored.trusted().any(|keys| self.trusted_cas().contains(keys.ca_cert.trim()))
            && stored.encryption.has_keys_of(&self.encryption)
    }

    /// By its name in the store.
    fn file(&self, name: &str) -> Option<&Secret> {
        self.files.get(&path_on_node(name))
    }

    fn trusted_cas(&self) -> &str {
        self.file("ca.crt").map_or("", Secret::expose)
    }

    fn trusts_two(&self) -> bool {
        self.file("sa.pub").is_some_and(|keys| keys.expose().matches("-----BEGIN").count() > 1)
    }

    /// Whether the node has the CAs of `stored`, or is about to get them.
    fn agrees_with(&self, stored: &Pki) -> bool {
        let trusts = |keys: &CaKeys| self.trusted_cas().contains(keys.ca_cert.trim());
        let has_phase = match self.trusts_two() {
            true => stored.other().is_some_and(trusts),
            false => matches!(stored.ca_phase(), None | Some(CaPhase::Add | CaPhase::Retire)),
        };
        trusts(&stored.signers) && has_phase
    }
}

fn path_on_node(name: &str) -> String {
    format!("/etc/kubernetes/pki/{}", name.replace("etcd-", "etcd/"))
}

fn decode_files(answer: &Secret) -> BTreeMap<String, Secret> {
    let decode = |text: &str| String::from_utf8(STANDARD.decode(text).ok()?).ok().map(Secret::new);
    let lines = answer.expose().lines().filter_map(|line| line.split_once(' '));
    lines.filter_map(|(path, text)| Some((path.to_owned(), decode(text)?))).collect()
}

fn rebuild_keyring(nodes: &[NodeKeys], stored: Option<&Keyring>) -> Result<Keyring, String> {
    let own: Option<Vec<_>> = nodes.iter().map(|node| parse_generations(&node.encryption)).collect();
    if let Some(servers) = own.filter(|_| !stored.is_some_and(Keyring::is_adopted)) {
        return Keyring::rebuild(&Vec::from_iter(servers.iter().map(Vec::as_slice)), stored);
    }
    let is_current = |stored: &&Keyring| nodes.iter().any(|node| node.encryption.rules() == stored.rules());
    // In the middle of a rotation, the node with the most keys reads what all others write.
    let fullest = nodes.iter().map(|node| &node.encryption).max_by_key(|ring| ring.secrets().len());
    stored.filter(is_current).or(fullest).cloned().ok_or_else(|| "no API server has an encryption key".into())
}

/// `None`: it has other providers or resources than those of a cluster that kubewright has created.
fn parse_generations(file: &Keyring) -> Option<Vec<(usize, Secret)>> {
    let rules = Value::from(file.rules());
    let keys = rules.pointer("/0/providers/0/secretbox/keys")?;
    if rules != serde_json::json!([{"resources": ["secrets"], "providers": [{"secretbox": {"keys": keys}}, {"identity": {}}]}]) {
        return None;
    }
    let parse_key = |key: &Value| {
        let generation: std::num::NonZeroU16 = key.get("name")?.as_str()?.strip_prefix("key")?.parse().ok()?;
        Some((usize::from(generation.get()), Secret::new(key.get("secret")?.as_str()?)))
    };
    keys.as_array()?.iter().map(parse_key).collect()
}

/// A generated CA has its generation at the end of its name.
fn read_generation(certificate: &str) -> Option<u32> {
    let (_, pem) = parse_x509_pem(certificate.as_bytes()).ok()?;
    let subject = pem.parse_x509().ok()?.subject().to_string();
    ["CN=kubernetes-", "CN=etcd-ca-", "CN=front-proxy-ca-"].iter().find_map(|prefix| subject.strip_prefix(prefix)?.parse().ok())
}

impl Pki {
    /// The keys of a control-plane node that plain kubeadm has set up.
    pub fn adopt(answer: &Secret) -> Result<Self, String> {
        let files = decode_files(answer);
        let signers = CaKeys::from_files("", &mut |name: &str| files.get(&path_on_node(name)).cloned())?;
        Ok(Self { signers, rotated: None, encryption: Keyring::adopt(files.get("encryption"))? })
    }

    /// The keys that these nodes work with. Of `stored`, what still holds is kept.
    pub fn read_back(nodes: &[NodeKeys], stored: Option<&Self>) -> Result<Self, String> {
        let encryption = rebuild_keyring(nodes, stored.map(|stored| &stored.encryption))?;
        if let Some(stored) = stored.filter(|stored| nodes.iter().any(|node| node.agrees_with(stored))) {
            return Ok(Self { encryption, ..stored.clone() });
        }
        let node = nodes.iter().find(|node| !node.trusts_two());
        let node = node.ok_or("a rotation of the CAs is in progress, and nodes do not have all keys of both generations")?;
        let signers = CaKeys::from_files("", &mut |name: &str| node.file(name).cloned())?;
        if ca_cert_hash(&signers.ca_cert)? == node.first_ca_hash {
            return Ok(Self { signers, rotated: None, encryption });
        }
        let named = signers.cas().into_iter().find_map(|(_, certificate, _)| read_generation(certificate));
        let rotated = Rotated::finished(named.or(node.generation).unwrap_or_default(), &node.first_ca_hash)?;
        Ok(Self { signers, rotated: Some(Box::new(rotated)), encryption })
    }
}
