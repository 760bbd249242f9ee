//! The EncryptionConfiguration that a cluster had when it was adopted. It is the first generation of its keyring.

use serde_json::{Value, json};

use crate::secret::Secret;

/// Names of resources that include Secrets.
const SECRETS: [&str; 3] = ["secrets", "*.", "*.*"];

/// Its list `resources`, as JSON.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct AdoptedEncryption(Secret);

impl AdoptedEncryption {
    /// `None` stands for API servers that encrypt nothing. An error quotes nothing of the file.
    pub fn parse(file: Option<&Secret>) -> Result<Self, String> {
        let config: Value = match file {
            Some(file) => serde_saphyr::from_str(file.expose()).map_err(|_| "the EncryptionConfiguration is not YAML")?,
            None => json!({"resources": [{"resources": ["secrets"], "providers": [{"identity": {}}]}]}),
        };
        let rules = list(&config, "resources");
        if rules.is_empty() || rules.iter().any(|rule| list(rule, "providers").is_empty()) {
            return Err("the EncryptionConfiguration lacks resources or providers".into());
        }
        Ok(Self(Secret::new(json!({"resources": rules}).to_string())))
    }

    pub fn text(&self) -> &Secret {
        &self.0
    }

    pub fn rules(&self) -> Vec<Value> {
        list(&serde_json::from_str(self.0.expose()).unwrap_or_default(), "resources")
    }

    /// The providers of Secrets. The first rule that names a resource counts.
    pub fn providers(&self) -> Vec<Value> {
        let has_secrets = |rule: &Value| list(rule, "resources").iter().any(|name| SECRETS.iter().any(|known| name == known));
        let rule = self.rules().into_iter().find(has_secrets);
        rule.map_or_else(|| vec![json!({"identity": {}})], |rule| list(&rule, "providers"))
    }

    /// The rules of all other resources.
    pub fn other_rules(&self) -> Vec<Value> {
        let without_secrets = |rule: Value| {
            let mut names = list(&rule, "resources");
            names.retain(|name| name != "secrets");
            (!names.is_empty()).then(|| json!({"resources": names, "providers": list(&rule, "providers")}))
        };
        self.rules().into_iter().filter_map(without_secrets).collect()
    }

    /// The name of the key that Secrets are written with.
    pub fn writing_key(&self) -> Option<String> {
        read_keys(self.providers().first()?, "name").into_iter().next()
    }

    /// The highest number of the keys that are named as kubewright names its own.
    pub fn last_number(&self) -> usize {
        let names = self.providers().into_iter().flat_map(|provider| read_keys(&provider, "name"));
        names.filter_map(|name| name.strip_prefix("key")?.parse::<u16>().ok()).max().map_or(0, usize::from)
    }

    pub fn secrets(&self) -> Vec<Secret> {
        let providers = self.rules().into_iter().flat_map(|rule| list(&rule, "providers"));
        providers.flat_map(|provider| read_keys(&provider, "secret")).map(Secret::new).collect()
    }
}

fn list(object: &Value, field: &str) -> Vec<Value> {
    object.get(field).and_then(Value::as_array).cloned().unwrap_or_default()
}

/// One field of each key of a provider.
fn read_keys(provider: &Value, field: &str) -> Vec<String> {
    let keys = provider.as_object().into_iter().flatten().flat_map(|(_, settings)| list(settings, "keys"));
    keys.filter_map(|key| key.get(field)?.as_str().map(str::to_owned)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pki::Keyring;

    const FILE: &str =
        "resources:\n- resources: [secrets, configmaps]\n  providers:\n  - aescbc: {keys: [{name: key2, secret: c2VjcmV0}]}\n";

    #[test]
    fn api_servers_one_phase_apart_read_each_other_and_other_resources_keep_their_keys() {
        for file in [None, Some(Secret::new(FILE)), Some(Secret::new(FILE.replace("secrets, configmaps", "'*.*'")))] {
            let adopted = AdoptedEncryption::parse(file.as_ref()).unwrap();
            let mut ring = Keyring::adopt(file.as_ref()).unwrap();
            assert_eq!(ring.rules(), adopted.rules());
            let providers = |ring: &Keyring| list(&ring.rules()[0], "providers");
            for _ in 0..8 {
                let (name, text) = ring.to_file();
                assert_eq!(Keyring::from_files(|asked| (asked == name).then(|| text.clone())).as_ref(), Ok(&ring));
                let next = ring.advanced().unwrap();
                assert!(providers(&next).contains(&providers(&ring)[0]) && providers(&ring).contains(&providers(&next)[0]));
                assert!(providers(&next.for_restore()).contains(&adopted.providers()[0]));
                assert_eq!(next.rules().get(1).map(|rule| list(rule, "providers")), file.as_ref().map(|_| adopted.providers()));
                ring = next;
            }
            assert_eq!(ring.newest(), if file.is_some() { "key4" } else { "key3" });
            assert_eq!(providers(&ring).len(), 2);
        }
    }
}
