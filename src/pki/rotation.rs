//! A rotation of the CAs and the service-account key: who is trusted and who signs in each phase.

use jiff::Timestamp;
use serde::Serialize;

use super::{CaKeys, OwnCas, Pki};
use crate::secret::Secret;

/// A phase is stored before the first machine gets it. Machines that are one phase apart trust each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum CaPhase {
    /// Machines trust both generations.
    Add,
    /// The new one signs tokens and the certificates of clients.
    Promote,
    /// Pods, kubeconfigs and Auto Scaling groups follow. Servers still show certificates of the old CA.
    Wait,
    /// The new one signs everything.
    Serve,
    /// Machines no longer trust the old one.
    Retire,
}

impl CaPhase {
    pub const ALL: [Self; 5] = [Self::Add, Self::Promote, Self::Wait, Self::Serve, Self::Retire];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Add => "add",
            Self::Promote => "promote",
            Self::Wait => "wait",
            Self::Serve => "serve",
            Self::Retire => "retire",
        }
    }
}

/// What is kept from the first rotation on.
#[derive(Clone, Debug)]
pub struct Rotated {
    /// The newest one, from 2.
    generation: u32,
    /// The certificate of the first CA, by which machines know their cluster. Keys that were read back from a node have only its hash.
    first_ca: String,
    /// With the generation that is not [`Pki::signers`]: the new one until [`CaPhase::Serve`], then the old one.
    under_way: Option<(CaPhase, CaKeys)>,
}

/// Holds the generation and the phase. With it all other files have a prefix, so that a kubewright without rotations refuses them.
const GENERATION: &str = "generation";
const FIRST_CA: &str = "first-ca.crt";
const SIGNERS: &str = "signers/";
const OTHER: &str = "other/";
const AT_REST: &str = "done";

fn hash_ca(certificate_or_hash: &str) -> Result<String, String> {
    match certificate_or_hash.strip_prefix("sha256:") {
        Some(digits) if digits.len() == 64 && digits.bytes().all(|digit| digit.is_ascii_hexdigit()) => {
            Ok(certificate_or_hash.to_owned())
        }
        _ => super::ca_cert_hash(certificate_or_hash),
    }
}

impl Rotated {
    pub(super) fn finished(generation: u32, first_ca_hash: &str) -> Result<Self, String> {
        Ok(Self { generation: generation.max(2), first_ca: hash_ca(first_ca_hash)?, under_way: None })
    }

    pub(super) fn to_files(&self, signers: &CaKeys) -> Vec<(String, Secret)> {
        let phase = self.under_way.as_ref().map_or(AT_REST, |(phase, _)| phase.as_str());
        let own = [(GENERATION, format!("{} {phase}", self.generation)), (FIRST_CA, self.first_ca.clone())];
        let other = self.under_way.iter().flat_map(|(_, other)| other.to_files(OTHER));
        own.map(|(name, text)| (name.to_owned(), Secret::new(text)))
            .into_iter()
            .chain(signers.to_files(SIGNERS))
            .chain(other)
            .collect()
    }

    pub(super) fn from_files(read: &mut impl FnMut(&str) -> Option<Secret>) -> Result<Option<(CaKeys, Self)>, String> {
        let Some(text) = read(GENERATION) else { return Ok(None) };
        let (number, word) = text.expose().split_once(' ').unwrap_or_default();
        let phase = CaPhase::ALL.into_iter().find(|phase| phase.as_str() == word);
        let generation = number.parse().ok().filter(|number| *number > 1 && (phase.is_some() || word == AT_REST));
        let generation = generation.ok_or(format!("the secret {GENERATION} is damaged: it is not a number and a phase"))?;
        let first_ca = read(FIRST_CA).map(|text| text.expose().to_owned()).filter(|text| hash_ca(text).is_ok());
        let first_ca = first_ca.ok_or(format!("the secret {FIRST_CA} is missing or damaged"))?;
        let under_way = phase.map(|phase| CaKeys::from_files(OTHER, read).map(|other| (phase, other))).transpose()?;
        Ok(Some((CaKeys::from_files(SIGNERS, read)?, Self { generation, first_ca, under_way })))
    }
}

impl Pki {
    pub fn generation(&self) -> u32 {
        self.rotated.as_ref().map_or(1, |rotated| rotated.generation)
    }

    /// `None`: no rotation is under way.
    pub fn ca_phase(&self) -> Option<CaPhase> {
        Some(self.rotated.as_ref()?.under_way.as_ref()?.0)
    }

    pub fn first_ca(&self) -> &str {
        self.rotated.as_ref().map_or(&self.signers.ca_cert, |rotated| &rotated.first_ca)
    }

    pub fn first_ca_hash(&self) -> Result<String, String> {
        hash_ca(self.first_ca())
    }

    pub(super) fn other(&self) -> Option<&CaKeys> {
        Some(&self.rotated.as_ref()?.under_way.as_ref()?.1)
    }

    /// What is left when no rotation is under way any more.
    pub fn newest(&self) -> &CaKeys {
        self.other().filter(|_| self.ca_phase() < Some(CaPhase::Serve)).unwrap_or(&self.signers)
    }

    /// Signs tokens, kubeconfigs and the requests of kubelets.
    pub fn for_clients(&self) -> &CaKeys {
        if self.ca_phase() == Some(CaPhase::Add) { &self.signers } else { self.newest() }
    }

    /// The signers come first: kubeadm takes the first certificate of a file.
    pub fn trusted(&self) -> impl Iterator<Item = &CaKeys> {
        [&self.signers].into_iter().chain(self.other().filter(|_| self.ca_phase() != Some(CaPhase::Retire)))
    }

    pub fn trusts_two(&self) -> bool {
        self.trusted().count() > 1
    }

    /// The CAs that a client of the API trusts. Their order stays during a rotation, so that no client restarts for it.
    pub fn ca_bundle(&self) -> String {
        let mut all: Vec<&str> = self.trusted().map(|one| one.ca_cert.as_str()).collect();
        all.sort_unstable();
        all.concat()
    }

    /// Names the CAs that machines of Auto Scaling groups are to be launched with; `None`: the first one.
    pub fn trust(&self) -> Option<String> {
        let (new, old) = (self.generation(), self.generation() - 1);
        match self.ca_phase() {
            None => (new > 1).then(|| new.to_string()),
            Some(CaPhase::Add | CaPhase::Promote) => (old > 1).then(|| old.to_string()),
            Some(CaPhase::Wait | CaPhase::Serve | CaPhase::Retire) => Some(format!("{old}+{new}")),
        }
    }

    /// The first phase of another rotation.
    pub fn rotating_to(&self, own: &OwnCas, now: Timestamp) -> Result<Self, String> {
        let generation = self.generation().saturating_add(1);
        let under_way = Some((CaPhase::Add, CaKeys::generate(own, generation, now)?));
        Ok(Self { rotated: Some(Box::new(Rotated { generation, first_ca: self.first_ca().into(), under_way })), ..self.clone() })
    }

    /// The next phase. After the last one the old keys are gone.
    pub fn advanced(&self) -> Self {
        let mut next = self.clone();
        if let Some(rotated) = &mut next.rotated
            && let Some((phase, mut other)) = rotated.under_way.take()
        {
            let phase = CaPhase::ALL.into_iter().find(|later| *later > phase);
            if phase == Some(CaPhase::Serve) {
                std::mem::swap(&mut next.signers, &mut other);
            }
            rotated.under_way = phase.map(|phase| (phase, other));
        }
        next
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(files: &[(String, Secret)]) -> Result<Pki, String> {
        Pki::from_files(|name| files.iter().find(|(own, _)| own == name).map(|(_, text)| text.clone()))
    }

    #[test]
    fn machines_one_phase_apart_trust_each_other_and_every_phase_is_read_back() {
        let mut pki = Pki::generate(Timestamp::UNIX_EPOCH).unwrap();
        let first = pki.signers.ca_cert.clone();
        let accepts = |one: &Pki, of: &Pki| {
            [&of.signers, of.for_clients()].iter().all(|signs| one.trusted().any(|trusted| trusted.ca_cert == signs.ca_cert))
        };
        for _ in 0..12 {
            let next = match pki.ca_phase() {
                None => pki.rotating_to(&OwnCas::default(), Timestamp::UNIX_EPOCH).unwrap(),
                Some(_) => pki.advanced(),
            };
            assert!(accepts(&next, &pki) && accepts(&pki, &next), "{:?}", next.ca_phase());
            let files = next.to_files();
            assert_eq!(read(&files).unwrap().to_files(), files);
            // A version without rotations needs this file.
            assert!(files.iter().all(|(name, _)| name != "ca.crt"));
            for (place, (name, _)) in files.iter().enumerate() {
                let mut damaged = files.clone();
                damaged[place].1 = Secret::new("garbage");
                assert!(read(&damaged).unwrap_err().contains(name.as_str()), "{name}");
            }
            pki = next;
        }
        assert_eq!((pki.generation(), pki.ca_phase(), pki.first_ca(), pki.secrets().len()), (3, None, first.as_str(), 5));
        assert!(!pki.ca_bundle().contains(&first));
    }
}
