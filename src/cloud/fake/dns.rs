//! Route 53: hosted zones and their records, in atomic batches.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use super::world::{Answer, FakeZone, Refusal, World};
use crate::change::{Changed, Ref};
use crate::change::{RecordChange, RecordVerb};
use crate::cloud::resolve::known;
use crate::observed::{HostedZone, RecordSet};

/// Somebody else's VPC: a private zone cannot be without one.
const ELSEWHERE: &str = "vpc-0e15e44e4e0000001";

impl World {
    /// A zone comes with its NS and SOA records.
    pub(super) fn create_hosted_zone(&mut self, name: &str, private: bool) -> String {
        let id = format!("Z{:012}", self.count("zone"));
        let name = name.trim_end_matches('.').to_ascii_lowercase();
        let name_servers: Vec<String> =
            if private { Vec::new() } else { (0..4).map(|n| format!("ns-{n}.awsdns-fake.example")).collect() };
        let soa = "ns-0.awsdns-fake.example. hostmaster.example. 1 7200 900 1209600 86400".to_owned();
        let mut records = BTreeMap::new();
        for (kind, ttl, values) in [("NS", 172_800, name_servers.clone()), ("SOA", 900, vec![soa])] {
            let set = RecordSet { name: name.clone(), kind: kind.to_owned(), ttl, values, ..RecordSet::default() };
            records.insert((name.clone(), kind.to_owned()), set);
        }
        let vpcs = private.then(|| vec![ELSEWHERE.to_owned()]);
        let seen = HostedZone { id: id.clone(), name, private, name_servers, vpcs };
        self.hosted_zones.insert(id.clone(), FakeZone { seen, records });
        id
    }

    /// Ids and names of the private zones of a VPC.
    pub(super) fn zones_of(&self, vpc: &str) -> Vec<(String, String)> {
        let zones =
            self.hosted_zones.values().map(|zone| &zone.seen).filter(|zone| zone.private && zone.serves(vpc) == Some(true));
        zones.map(|zone| (zone.id.clone(), zone.name.clone())).collect()
    }

    pub(super) fn change_records(&mut self, zone: &str, changes: &[RecordChange]) -> Answer<Changed> {
        let held = self
            .hosted_zones
            .get(zone)
            .ok_or_else(|| Refusal::new("NoSuchHostedZone", format!("No hosted zone found with ID: {zone}")))?;
        if changes.is_empty() || changes.len() > 1000 {
            return Err(Refusal::new("InvalidChangeBatch", "A batch has 1 to 1000 changes"));
        }
        let mut records = held.records.clone();
        for change in changes {
            let wanted = record_set(change)?;
            if wanted.name != held.seen.name && !wanted.name.ends_with(&format!(".{}", held.seen.name)) {
                return Err(Refusal::new(
                    "InvalidChangeBatch",
                    format!("RRSet with DNS name {}. is not permitted in zone {}.", wanted.name, held.seen.name),
                ));
            }
            apply(&mut records, change.verb, wanted)?;
        }
        if let Some(zone) = self.hosted_zones.get_mut(zone) {
            zone.records = records;
        }
        Ok(self.zone_changed())
    }

    /// What Route 53 has not on all its servers yet.
    fn zone_changed(&mut self) -> Changed {
        let id = format!("C{:013}", self.count("record change"));
        self.record_changes.insert(id.clone(), self.options.reads_until_in_sync);
        Changed { id: Some(id), ..Changed::default() }
    }

    /// VPCs of a private zone; its name.
    fn vpcs_of(&mut self, zone: &str) -> Answer<(&mut Vec<String>, String)> {
        let none = || Refusal::new("NoSuchHostedZone", format!("No hosted zone found with ID: {zone}"));
        let seen = &mut self.hosted_zones.get_mut(zone).ok_or_else(none)?.seen;
        let name = seen.name.clone();
        match &mut seen.vpcs {
            Some(vpcs) => Ok((vpcs, name)),
            None => Err(Refusal::new("PublicZoneVPCAssociation", format!("{zone} is a public hosted zone"))),
        }
    }

    /// A VPC has at most one private zone of a name.
    pub(super) fn associate_zone(&mut self, zone: &str, vpc: &Ref) -> Answer<Changed> {
        let vpc = known(vpc)?;
        let (_, name) = self.vpcs_of(zone)?;
        if !self.vpcs.contains_key(vpc) {
            return Err(Refusal::new("InvalidVPCId", format!("The VPC: {vpc} is not a valid VPC ID")));
        }
        let region = &self.region;
        let serves = |other: &&FakeZone| other.seen.name == name && other.seen.vpcs.iter().flatten().any(|one| one == vpc);
        if let Some(other) = self.hosted_zones.values().find(serves) {
            let id = &other.seen.id;
            return Err(Refusal::new(
                "ConflictingDomainExists",
                format!(
                    "The VPC {vpc} in region {region} has already been associated with the hosted zone {id} with the same domain name."
                ),
            ));
        }
        self.vpcs_of(zone)?.0.push(vpc.to_owned());
        Ok(self.zone_changed())
    }

    pub(super) fn disassociate_zone(&mut self, zone: &str, vpc: &Ref) -> Answer<Changed> {
        let vpc = known(vpc)?;
        let (vpcs, _) = self.vpcs_of(zone)?;
        if !vpcs.iter().any(|one| one == vpc) {
            return Err(Refusal::new("VPCAssociationNotFound", format!("The VPC: {vpc} is not associated with {zone}")));
        }
        if vpcs.len() == 1 {
            return Err(Refusal::new("LastVPCAssociation", format!("{vpc} is the last VPC of the private hosted zone {zone}")));
        }
        vpcs.retain(|one| one != vpc);
        Ok(self.zone_changed())
    }

    pub(super) fn records_in_sync(&mut self, change: &str) -> Answer<bool> {
        let left = self
            .record_changes
            .get_mut(change)
            .ok_or_else(|| Refusal::new("NoSuchChange", format!("Could not find resource with ID: {change}")))?;
        if *left > 1 {
            *left -= 1;
            return Ok(false);
        }
        Ok(true)
    }
}

fn record_set(change: &RecordChange) -> Answer<RecordSet> {
    let values = change
        .values
        .iter()
        .map(|value| known(value).map(str::to_owned))
        .collect::<Result<Vec<_>, _>>()
        .map_err(Refusal::from)?;
    let name = change.name.trim_end_matches('.').to_ascii_lowercase();
    let refuse = |why: &str| Err(Refusal::new("InvalidChangeBatch", format!("Invalid Resource Record for {name}: {why}")));
    if values.is_empty() {
        return refuse("no values");
    }
    let alias_zone = change.alias_zone.as_ref().map(|zone| known(zone).map(str::to_owned)).transpose()?;
    if change.kind == "A" && alias_zone.is_none() && values.iter().any(|value| value.parse::<Ipv4Addr>().is_err()) {
        return refuse("ARRDATAIllegalIPv4Address");
    }
    if change.kind == "TXT" && values.iter().any(|value| value.len() > 255) {
        return refuse("CharacterStringTooLong");
    }
    Ok(RecordSet {
        name,
        kind: change.kind.clone(),
        ttl: change.ttl,
        values,
        special: change.routing.is_some(),
        alias_zone,
        routing: change.routing.clone(),
    })
}

fn apply(records: &mut BTreeMap<(String, String), RecordSet>, verb: RecordVerb, wanted: RecordSet) -> Answer<()> {
    let key = (wanted.name.clone(), wanted.kind.clone());
    let what = format!("resource record set [name='{}.', type='{}']", wanted.name, wanted.kind);
    let held = records.get(&key);
    match (verb, held) {
        (RecordVerb::Create, Some(_)) => {
            return Err(Refusal::new("InvalidChangeBatch", format!("Tried to create {what} but it already exists")));
        }
        (RecordVerb::Upsert, Some(held)) if held.special => {
            return Err(Refusal::new(
                "InvalidChangeBatch",
                format!("RRSet of type {} with DNS name {}. cannot be created as other RRSets exist", wanted.kind, wanted.name),
            ));
        }
        (RecordVerb::Delete, None) => {
            return Err(Refusal::new("InvalidChangeBatch", format!("Tried to delete {what} but it was not found")));
        }
        (RecordVerb::Delete, Some(held)) => {
            let sorted = |values: &[String]| {
                let mut values = values.to_vec();
                values.sort();
                values
            };
            if (held.special, &held.routing) != (wanted.special, &wanted.routing)
                || (held.ttl, &held.alias_zone) != (wanted.ttl, &wanted.alias_zone)
                || sorted(&held.values) != sorted(&wanted.values)
            {
                return Err(Refusal::new(
                    "InvalidChangeBatch",
                    format!("Tried to delete {what} but the values provided do not match the current values"),
                ));
            }
            records.remove(&key);
        }
        (RecordVerb::Create | RecordVerb::Upsert, _) => {
            records.insert(key, wanted);
        }
    }
    Ok(())
}
