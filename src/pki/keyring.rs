//! The keys that encrypt Secrets in etcd, in generations, and how far a rotation has come.
//!
//! No key is ever dropped from the store: a snapshot of etcd needs the key of its time.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;
use serde_json::{Value, json};

use super::adopted::AdoptedEncryption;
use crate::secret::Secret;

/// The file of a cluster that has only its first key.
const FIRST: &str = "encryption.key";
/// Takes its place at the first rotation, so that a kubewright without generations refuses the keys instead of handing out the first one. The phase is
/// on the first line, then comes one key a line.
const ALL: &str = "encryption.keys";
/// The file with all keys of an adopted cluster, which has its own configuration in the place of the first key.
const ADOPTED: &str = "encryption.adopted";
const AT_REST: &str = "done";

/// A phase of a rotation. It is stored before the first API server gets it; API servers that are one phase apart read each other's Secrets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// API servers read with the new key too.
    Add,
    /// They write with it, and every Secret is written anew.
    Promote,
    /// They forget the older ones.
    Retire,
}

impl Phase {
    pub const ALL: [Self; 3] = [Self::Add, Self::Promote, Self::Retire];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Add => "add",
            Self::Promote => "promote",
            Self::Retire => "retire",
        }
    }
}

/// Each key is 32 random bytes in base64, for `secretbox`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Keyring {
    /// The oldest first; never empty.
    keys: Vec<Secret>,
    phase: Option<Phase>,
    /// The first generation, if the cluster has brought it. The first of `keys` is then its text.
    adopted: Option<AdoptedEncryption>,
}

impl Keyring {
    pub fn of(first: Secret) -> Self {
        Self { keys: vec![first], phase: None, adopted: None }
    }

    /// The ring of API servers that have this EncryptionConfiguration, or none.
    pub fn adopt(file: Option<&Secret>) -> Result<Self, String> {
        let adopted = AdoptedEncryption::parse(file)?;
        Ok(Self { keys: vec![adopted.text().clone()], phase: None, adopted: Some(adopted) })
    }

    pub(super) fn is_adopted(&self) -> bool {
        self.adopted.is_some()
    }

    /// Whether there is a key for Secrets.
    pub fn encrypts(&self) -> bool {
        self.keys.len() > 1 || self.adopted.as_ref().is_none_or(|adopted| adopted.writing_key().is_some())
    }

    pub(super) fn secrets(&self) -> Vec<Secret> {
        self.keys.iter().cloned().chain(self.adopted.iter().flat_map(AdoptedEncryption::secrets)).collect()
    }

    /// Whether this ring has every key of the other. The text of an adopted file is no key.
    pub fn has_keys_of(&self, other: &Self) -> bool {
        let known = self.secrets();
        other.secrets().iter().skip(usize::from(other.is_adopted())).all(|key| known.contains(key))
    }

    /// etcd holds it before each Secret.
    fn name(&self, generation: usize) -> String {
        match &self.adopted {
            None => format!("key{generation}"),
            Some(adopted) if generation == 1 => {
                adopted.writing_key().map_or_else(|| "none".into(), |name| crate::clean::line(&name))
            }
            Some(adopted) => format!("key{}", generation + adopted.last_number().saturating_sub(1)),
        }
    }

    /// `resources` of an API server's EncryptionConfiguration. `identity` reads what was written before there was encryption.
    pub fn rules(&self) -> Vec<Value> {
        let identity = json!({"identity": {}});
        let describe = |(name, key): (String, &Secret)| json!({"name": name, "secret": key.expose()});
        let Some(adopted) = &self.adopted else {
            let keys: Vec<Value> = self.in_use().into_iter().map(describe).collect();
            return vec![json!({"resources": ["secrets"], "providers": [{"secretbox": {"keys": keys}}, identity]})];
        };
        if self.keys.len() == 1 {
            return adopted.rules();
        }
        let mut providers = vec![];
        for (name, key) in self.in_use() {
            match key == adopted.text() {
                true => providers.extend(adopted.providers()),
                false => providers.push(json!({"secretbox": {"keys": [describe((name, key))]}})),
            }
        }
        if !providers.contains(&identity) {
            providers.push(identity);
        }
        [vec![json!({"resources": ["secrets"], "providers": providers})], adopted.other_rules()].concat()
    }

    pub(super) fn generate() -> Result<Self, String> {
        random_key().map(Self::of)
    }

    pub fn keys(&self) -> &[Secret] {
        &self.keys
    }

    /// `None`: no rotation is under way.
    pub fn phase(&self) -> Option<Phase> {
        self.phase
    }

    /// The name of the newest key.
    pub fn newest(&self) -> String {
        self.name(self.keys.len())
    }

    /// The next phase; at rest, the first one of a new key.
    pub fn advanced(&self) -> Result<Self, String> {
        let mut keys = self.keys.clone();
        if self.phase.is_none() {
            keys.push(random_key()?);
        }
        Ok(Self { keys, phase: Phase::ALL.into_iter().find(|phase| Some(*phase) > self.phase), ..self.clone() })
    }

    /// What API servers that all start together need for Secrets of any age.
    pub fn for_restore(&self) -> Self {
        Self { phase: (self.keys.len() > 1).then_some(Phase::Promote), ..self.clone() }
    }

    /// The keys of an API server with their names; it writes with the first.
    pub fn in_use(&self) -> Vec<(String, &Secret)> {
        let mut all: Vec<_> = self.keys.iter().enumerate().rev().map(|(place, key)| (self.name(place + 1), key)).collect();
        match self.phase {
            Some(Phase::Add) => all.rotate_left(1),
            Some(Phase::Promote) => {}
            Some(Phase::Retire) | None => all.truncate(1),
        }
        all
    }

    /// The ring of API servers that have these keys, each by generation and the one that it writes with first. Generations that they
    /// have dropped come from `stored`, or are lost: random keys hold their places.
    pub(super) fn rebuild(servers: &[&[(usize, Secret)]], stored: Option<&Self>) -> Result<Self, String> {
        let seen: std::collections::BTreeMap<usize, Secret> = servers.concat().into_iter().collect();
        let newest = *seen.keys().next_back().ok_or("no API server has an encryption key")?;
        let stored_key = |generation: usize| stored?.keys.get(generation.checked_sub(1)?);
        let is_promoted = servers.iter().any(|keys| keys.first().is_some_and(|(generation, _)| *generation == newest));
        if let Some(stored) = stored {
            let has_all = seen.iter().all(|(generation, key)| stored_key(*generation) == Some(key));
            let lags = stored.phase == Some(Phase::Add) && stored.keys.len() == newest && is_promoted;
            if has_all && !lags {
                return Ok(stored.clone());
            }
        }
        let find_key = |generation: usize| seen.get(&generation).or(stored_key(generation)).cloned().map_or_else(random_key, Ok);
        let phase = if is_promoted { Phase::Promote } else { Phase::Add };
        Ok(Self {
            keys: (1..=newest).map(find_key).collect::<Result<_, _>>()?,
            phase: (seen.len() > 1).then_some(phase),
            adopted: None,
        })
    }

    pub(super) fn to_file(&self) -> (&'static str, Secret) {
        if let ([first], None) = (self.keys.as_slice(), &self.adopted) {
            return (FIRST, first.clone());
        }
        let lines =
            [self.phase.map_or(AT_REST, Phase::as_str)].into_iter().chain(self.keys.iter().map(|key| key.expose().trim()));
        (if self.is_adopted() { ADOPTED } else { ALL }, Secret::new(lines.collect::<Vec<_>>().join("\n")))
    }

    pub(super) fn from_files(mut read: impl FnMut(&str) -> Option<Secret>) -> Result<Self, String> {
        let (file, ring) = match [ALL, ADOPTED].into_iter().find_map(|file| Some((file, read(file)?))) {
            None => (FIRST, Self::of(read(FIRST).ok_or_else(|| format!("the secret {FIRST} is missing"))?)),
            Some((file, text)) => {
                let (word, keys) = text.expose().split_once('\n').unwrap_or_default();
                let phase = Phase::ALL.into_iter().find(|phase| phase.as_str() == word);
                if (phase.is_none() && word != AT_REST) || keys.lines().count() < if file == ALL { 2 } else { 1 } {
                    return Err(format!("the secret {file} is damaged: it is not a phase and several keys"));
                }
                let keys: Vec<Secret> = keys.lines().map(Secret::new).collect();
                let adopted = (file == ADOPTED).then(|| AdoptedEncryption::parse(keys.first())).transpose()?;
                (file, Self { keys, phase, adopted })
            }
        };
        match ring
            .keys
            .iter()
            .skip(usize::from(ring.is_adopted()))
            .all(|key| STANDARD.decode(key.expose().trim()).is_ok_and(|key| key.len() == 32))
        {
            true => Ok(ring),
            false => Err(format!("the secret {file} is damaged: it is not 32 bytes in base64")),
        }
    }
}

fn random_key() -> Result<Secret, String> {
    let mut bytes = [0; 32];
    aws_lc_rs::rand::fill(&mut bytes).map_err(|_| "the system gives no random bytes".to_string())?;
    Ok(Secret::new(STANDARD.encode(bytes)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_one_phase_apart_read_what_the_other_writes_and_every_phase_is_read_back() {
        let mut ring = Keyring::generate().unwrap();
        for _ in 0..12 {
            let next = ring.advanced().unwrap();
            assert!(next.in_use().contains(&ring.in_use()[0]) && ring.in_use().contains(&next.in_use()[0]), "{next:?}");
            assert_eq!(next.for_restore().in_use().len(), next.keys().len());
            let (file, text) = next.to_file();
            assert_eq!(Keyring::from_files(|name| (name == file).then(|| text.clone())).as_ref(), Ok(&next));
            ring = next;
        }
        assert_eq!((ring.phase(), ring.in_use()), (None, vec![("key4".into(), &ring.keys[3])]));
    }

    #[test]
    fn damaged_generations_are_refused() {
        let key = random_key().unwrap().expose().to_owned();
        for text in
            [String::new(), "add\n".into(), format!("add\n{key}"), format!("later\n{key}\n{key}"), format!("done\n{key}\nabc")]
        {
            let error = Keyring::from_files(|_| Some(Secret::new(text.clone()))).unwrap_err();
            assert!(error.contains("damaged") && !error.contains(&key), "{error}");
        }
    }
}
