//! What the answer of one host, or its silence, means for the plan.

use super::HostReport;
use crate::bootstrap::NodeError;
use crate::bootstrap::facts::HostFacts;
use crate::bootstrap::facts::missing_tar;
use crate::cluster::{Cluster, Host, InstanceGroup};
use crate::diagnostic::Diagnostic;
use crate::observed::SeenHost;
use crate::recorded::{KnownHost, NodePhase};
use crate::remedy::{self, Fact};
use crate::run::OperationError;
use crate::suggestion::Suggest;

pub(super) struct Asked<'a> {
    pub slot: &'a str,
    pub cluster: &'a Cluster,
    /// `None`: it leaves.
    pub group: Option<&'a InstanceGroup>,
    pub phase: NodePhase,
    /// Whether etcd would lose its quorum or its data with this host.
    pub is_needed: Fact<bool>,
    /// The slot in which the state has the machine that answered, where that is another one.
    pub member: Option<String>,
}

impl Asked<'_> {
    pub fn has_joined(&self) -> bool {
        (NodePhase::Serving..NodePhase::Leaving).contains(&self.phase)
    }

    /// How a host gets another private address, which its certificates and etcd are bound to.
    fn or_rejoin(&self, host: &Host) -> String {
        let reset = remedy::reset(&host.way(), &host.name, &self.is_needed);
        reset.map(|reset| format!("; or reset it, and the same command joins it again:  {reset}")).unwrap_or_default()
    }
}

impl HostReport {
    fn refuse(&mut self, asked: &Asked<'_>, what: impl std::fmt::Display, next: impl Into<String>) {
        self.errors.push(Diagnostic::new(format!("host {}: {what}", asked.slot)).next(next));
    }

    /// Keeps the private address with which a host has joined.
    pub(super) fn pin(&mut self, asked: &Asked<'_>, host: &mut Host, before: Option<&KnownHost>) {
        let was = before.and_then(|known| known.host.private_address.clone());
        let Some(was) = was.filter(|_| asked.phase >= NodePhase::Serving) else { return };
        if let Some(is) = host.private_address.replace(was.clone()).filter(|is| *is != was) {
            let next = format!("set it back{}", asked.or_rejoin(host));
            self.refuse(asked, format!("its private address cannot be changed: {was} -> {is}"), next);
        }
    }

    pub(super) fn silent(&mut self, asked: &Asked<'_>, host: &Host, error: NodeError) -> SeenHost {
        let (stays, has_joined) = (asked.group.is_some(), asked.phase >= NodePhase::Serving);
        if let Some(line) = error.line_to_pin() {
            self.refuse(asked, &error.cause, format!("compare that on the machine, and add to the host:  {line}"));
        } else if let Some(key) = error.changed_host_key().filter(|_| stays) {
            let or = if host.bastion.is_some() { " (or `bastion_host_key`)" } else { "" };
            let next = format!(
                "known_hosts is ignored once a key is pinned; if the machine was reinstalled, compare the key there, and give the \
                 host{or}:  host_key = \"{key}\""
            );
            self.refuse(asked, &error.cause, next);
        } else if error.here {
            // A wrong key here must not get a host forgotten without its reset.
            self.refuse(asked, &error.cause, "fix that, then run the same command again");
        } else if stays && has_joined && error.retryable {
            let (slot, cause) = (asked.slot, &error.cause);
            self.warnings.push(format!("host {slot} is left alone: {cause}; bring it back, or remove it from the spec"));
        } else if stays && error.retryable {
            self.refuse(
                asked,
                &error.cause,
                format!("check that it is on and that its `address` is right:  {} true", host.way()),
            );
        } else if stays {
            self.refuse(asked, &error.cause, "fix that, then run the same command again");
        }
        SeenHost { dead: (has_joined || !stays).then_some(error.cause), ..SeenHost::default() }
    }

    pub(super) fn heard(
        &mut self,
        asked: &Asked<'_>,
        host: &mut Host,
        said: &HostFacts,
        is_known: bool,
    ) -> Result<SeenHost, OperationError> {
        let (facts, cluster) = (&said.facts, asked.cluster);
        let mut seen = SeenHost { system: format!("{}, {}", facts.os_name, facts.arch), ..SeenHost::default() };
        if let Some(problem) = said.blind(host) {
            self.refuse(asked, &problem.what, problem.advice());
            return Ok(seen);
        }
        let is_ours = facts.cluster == self.identity;
        if asked.has_joined() && !(is_ours && said.is_node(&host.name)) {
            seen.dead = Some("it was reset or reinstalled since it joined".into());
        }
        let Some(group) = asked.group else { return Ok(seen) };
        if let Some(member) = &asked.member {
            let what = format!("it is the machine that has joined as {member}, and a Node keeps its name and its role");
            self.refuse(asked, what, "revert that; or use two updates: remove it from the spec, then add it again");
            return Ok(seen);
        }
        match said.link(cluster, host) {
            Ok(link) => {
                (host.private_address, host.interface) = (Some(link.address.clone()), Some(link.interface.clone()));
                if !asked.has_joined() && cluster.network.underlay.interface.is_none() && link.interface.starts_with("tailscale")
                {
                    self.warnings
                        .extend(cluster.network.cni.warn_of_tailscale().map(|text| format!("host {}: {text}", asked.slot)));
                }
                for problem in said.list_ipv6_problems(cluster, link).into_iter().filter(|_| group.role.joins()) {
                    match asked.has_joined() {
                        true => self.warnings.push(format!("host {}: {}; {}", asked.slot, problem.what, problem.advice())),
                        false => self.refuse(asked, &problem.what, problem.advice()),
                    }
                }
                if let Some(problem) = said.virtual_ip(cluster, link).filter(|_| group.role.serves_api()) {
                    self.refuse(asked, &problem.what, problem.advice());
                }
            }
            Err(_) if seen.dead.is_some() => {}
            Err(what) if asked.has_joined() => {
                self.refuse(asked, what, format!("give it that address again{}", asked.or_rejoin(host)))
            }
            Err(what) => self.refuse(asked, what, "name one of these as its `private_address`"),
        }
        let of_host = |text| format!("host {}: {text}", asked.slot);
        match &seen.dead {
            // An update joins only a host that is in no cluster.
            Some(what) if !facts.cluster.is_empty() && facts.cluster != self.identity => {
                self.refuse(asked, what, "it is in another cluster now: remove it from the spec")
            }
            Some(what) => self.refuse(asked, what, Suggest::Update.of(&cluster.name).yes().to_string()),
            None if asked.has_joined() => {
                seen.behind = said.behind(cluster, group).map_err(OperationError::Failed)?;
                seen.runtime = Some(facts.runtime.as_str());
                for problem in said.against_change(cluster, group) {
                    self.refuse(asked, &problem.what, problem.advice());
                }
                let tar = missing_tar(facts, "`etcd restore`").filter(|_| group.role.has_static_pods());
                let problems = said.containerd().into_iter().chain(tar);
                self.warnings.extend(problems.map(|problem| of_host(format!("{}; {}", problem.what, problem.advice()))));
            }
            None if is_ours && !is_known && said.has_joined() => {
                let reset = remedy::reset(&host.way(), said.said("node"), &Fact::Known(false)).unwrap_or_default();
                self.refuse(asked, "it has joined this cluster before, and left it without a reset", reset);
            }
            None => {
                let problems = said.problems(cluster, group, &self.identity);
                problems.into_iter().for_each(|problem| self.refuse(asked, &problem.what, problem.advice()));
                self.warnings.extend(said.warnings(cluster, group).into_iter().map(of_host));
                seen.changes = said.changes(group);
            }
        }
        Ok(seen)
    }
}
