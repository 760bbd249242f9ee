//! `validate --network`: a pod on each machine fetches a page from a pod on every machine, by address, by service and by name.

use std::collections::BTreeMap;
use std::net::IpAddr;

use futures::StreamExt as _;

use super::{Examination, NodeRow, Validation};
use crate::diagnostic::Diagnostic;
use crate::inspect::{Query, Write};

/// The last three are those of a dual-stack cluster.
const WAYS: [&str; 6] = ["address", "service", "name", "IPv6 address", "IPv6 service", "IPv6 name"];
/// Machines that each one tries: itself and those after it. The number of all pairs grows with the square.
const NEIGHBOURS: usize = 100;

impl Examination<'_> {
    pub(super) async fn network(&self, validation: &mut Validation) {
        let rows: Vec<&NodeRow> = validation.nodes.iter().filter(|row| row.ready && row.cause.is_none()).collect();
        let Some(plane) = rows.iter().find(|row| self.live.fleet.ready_control_planes.contains(&row.slot)) else {
            return validation.problems.push(Diagnostic::new("the network was not tested: no control-plane node is Ready"));
        };
        let names: Vec<String> = (1..=rows.len()).map(|n| format!("probe-{n}")).collect();
        let probes = names.iter().cloned().zip(rows.iter().map(|row| row.node().to_owned())).collect();
        let mut problems = vec![];
        match self.live.write(Write::Probes(probes), &plane.slot).await.map_err(|error| error.cause) {
            Err(why) => problems.push(format!("the network test pods cannot be created: {why}")),
            Ok(listed) => {
                let mut started = vec![];
                for (row, name) in rows.iter().zip(&names) {
                    if let Some(why) = listed.lines().find_map(|line| line.strip_prefix(&format!("Pending {name} "))) {
                        let why = if why.is_empty() { "it is still Pending".into() } else { crate::clean::line(why) };
                        problems.push(format!("a pod on {} does not start: {why}", row.slot));
                        continue;
                    }
                    match list_targets(&listed, name, self.live.fleet.cluster.network.is_dual_stack()) {
                        Ok(targets) => started.push((row.slot.as_str(), targets)),
                        Err(family) => problems.push(format!("a pod on {} gets no {family} address", row.slot)),
                    }
                }
                let targets: usize = started.iter().map(|(_, targets)| targets.len()).sum();
                validation.ways = Some(targets * started.len().min(NEIGHBOURS));
                let each = futures::stream::iter(0..started.len()).map(|from| self.reach(&started, from));
                problems.extend(each.buffered(self.env.node_limit.max(1)).concat().await);
            }
        }
        validation.problems.extend(problems.into_iter().map(Diagnostic::new));
        if let Err(why) = self.live.write(Write::Probes(vec![]), &plane.slot).await.map_err(|error| error.cause) {
            let what = format!("the network test pods could not be deleted: {why}");
            validation.problems.push(Diagnostic::new(what).next("kubectl delete namespace kubewright-network"));
        }
    }

    /// What one pod does not reach. Of the ways to one machine the first that fails is the cause of the others.
    async fn reach(&self, probes: &[(&str, Vec<String>)], from: usize) -> Vec<String> {
        let others = || probes.iter().cycle().skip(from).take(probes.len().min(NEIGHBOURS));
        let Some((slot, _)) = probes.get(from) else { return vec![] };
        let said = match self.live.query(Query::Reach(others().flat_map(|(_, targets)| targets.clone()).collect()), slot).await {
            Ok(said) => said,
            Err(why) => return vec![format!("the network cannot be tested from {slot}: {why}")],
        };
        let said: BTreeMap<&str, &str> = said.lines().filter_map(|line| line.split_once(' ')).collect();
        let mut failed = BTreeMap::<_, Vec<&str>>::new();
        for (to, targets) in others() {
            let answers = targets.iter().map(|target| said.get(target.as_str()).copied());
            if let Some((way, answer)) = WAYS.into_iter().zip(answers).find(|(_, answer)| *answer != Some("yes")) {
                failed.entry((way, answer == Some("small"))).or_default().push(to);
            }
        }
        let told = failed.into_iter().map(|((way, is_small), to)| match is_small {
            true => format!("a pod on {slot} gets only small packets from pods on {}: an MTU is too large", to.join(", ")),
            false => format!("a pod on {slot} does not reach pods on {} by {way}", to.join(", ")),
        });
        told.collect()
    }
}

/// In the order of [`WAYS`]. The error is the kind of address that is missing.
fn list_targets(listed: &str, pod: &str, is_dual_stack: bool) -> Result<Vec<String>, &'static str> {
    let of_family = |service: String, is_of_family: fn(&IpAddr) -> bool| {
        let find = |object: String| {
            let addresses = listed.lines().find_map(|line| line.strip_prefix(&object))?;
            addresses.split(' ').filter_map(|address| address.parse().ok()).find(is_of_family)
        };
        Some(vec![find(format!("Pod {pod} "))?.to_string(), find(format!("Service {service} "))?.to_string(), service])
    };
    let mut targets = of_family(pod.to_owned(), IpAddr::is_ipv4).ok_or("IP")?;
    if is_dual_stack {
        targets.extend(of_family(format!("{pod}-ipv6"), IpAddr::is_ipv6).ok_or("IPv6")?);
    }
    Ok(targets)
}
