//! When the certificates of control planes end, and which ones nobody renews.

use std::time::Duration;

use jiff::Timestamp;
use serde::Serialize;

use crate::bootstrap::Connection;
use crate::clock::Clock;
use crate::diagnostic::Diagnostic;
use crate::inspect::{Query, certificates};
use crate::suggestion::Suggest;

use super::evidence::Evidence;

/// Nobody waits long for what is only told.
const PATIENCE: Duration = Duration::from_secs(30);

/// The certificate of a control plane that ends first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct CertificateEnd {
    pub slot: String,
    /// As `kubeadm certs check-expiration` calls it.
    pub certificate: String,
    pub until: Timestamp,
}

/// The first certificate to end on each control plane that tells it, the earliest first. The error says why none does.
pub async fn ends(live: &Connection, clock: &dyn Clock) -> Result<Vec<CertificateEnd>, String> {
    let planes = [live.fleet.ready_control_planes.as_slice(), &live.fleet.etcd_machines].concat();
    let each = planes.iter().map(|slot| async move {
        tokio::select! {
            said = live.query(Query::Look, slot) => said,
            () = clock.wait(PATIENCE) => Err(format!("no answer within {} s", PATIENCE.as_secs())),
        }
    });
    let answers = futures::future::join_all(each).await;
    let (mut ends, mut silent) = (vec![], None);
    for (slot, said) in planes.iter().zip(answers) {
        match said {
            Ok(text) => {
                let first = certificates(&text).into_iter().next();
                ends.extend(first.map(|(certificate, until)| CertificateEnd { slot: slot.clone(), certificate, until }));
            }
            Err(why) => silent = silent.or(Some(why)),
        }
    }
    ends.sort_by(|one, other| (one.until, &one.slot).cmp(&(other.until, &other.slot)));
    match silent {
        Some(why) if ends.is_empty() => Err(why),
        _ => Ok(ends),
    }
}

/// Control planes renew theirs when a third of a year is left. What comes this close to its end is renewed by nobody.
const LATE: i64 = 30 * 86_400;

impl Evidence<'_> {
    pub(super) fn find_expiring(&self) -> Vec<Diagnostic> {
        let rotate = Suggest::RotateCa.of(&self.state.cluster);
        let cas = self.describe_cas(i64::MIN..LATE).into_iter().map(|what| Diagnostic::new(what).next(rotate.clone()));
        self.find_expiring_certificates().into_iter().chain(cas).collect()
    }

    /// Nobody renews a CA. One that expires within half a year is a warning, and within a month a problem.
    pub(super) fn warn_of_cas(&self) -> Vec<String> {
        let rotate = Suggest::RotateCa.of(&self.state.cluster);
        let expiring =
            self.describe_cas(LATE..6 * LATE).into_iter().map(|what| format!("{what}; replace it before then:  {rotate}"));
        let unfinished = self
            .fleet
            .pki
            .ca_phase()
            .map(|_| format!("a rotation of the CAs is not finished, so the old ones are still trusted:  {rotate}"));
        expiring.chain(unfinished).collect()
    }

    /// Those that have so many seconds left.
    fn describe_cas(&self, seconds: std::ops::Range<i64>) -> Vec<String> {
        let describe = |(name, cert, _): (&str, &String, _)| {
            let until = crate::pki::expiry(cert).ok()?;
            let (left, day) = (until.duration_since(self.now).as_secs(), until.strftime("%F"));
            seconds
                .contains(&left)
                .then(|| format!("the CA `{name}` {} on {day}", if left > 0 { "expires" } else { "has expired" }))
        };
        self.fleet.pki.signers.cas().into_iter().filter_map(describe).collect()
    }

    /// Certificates that have ended, or will soon. Whatever else does not work then may be because of it.
    fn find_expiring_certificates(&self) -> Vec<Diagnostic> {
        let (ends, now) = (&self.certificates, self.now);
        let told = ends.iter().filter(|end| end.until.duration_since(now).as_secs() < LATE);
        let told = told.map(|CertificateEnd { slot, certificate, until }| {
            let day = until.strftime("%F");
            let what = match *until <= now {
                true => format!("certificates of {slot} have expired, the first ({certificate}) on {day}"),
                false => {
                    format!(
                        "certificates of {slot} expire soon, the first ({certificate}) on {day}, and nothing has renewed them"
                    )
                }
            };
            Diagnostic::new(what).next(Suggest::CertsRenew.of(&self.state.cluster).yes())
        });
        told.collect()
    }
}
