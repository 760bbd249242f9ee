//! What to type after a create or an update.

use crate::apply::Failure;
use crate::cli::render::outcome;
use crate::cli::session::Session;
use crate::cli::text::count;
use crate::operation::Report;
use crate::plan::Work;
use crate::plan::aws::failed_launches::is_client_reason;
use crate::suggestion::{Suggest, Suggestion};
use crate::task::NodeTask;

pub(super) fn suggest_next(session: &Session<'_>, report: &Report, again: &Suggestion, first: bool) {
    let cluster = &report.cluster;
    if report.outcome.is_complete() {
        let command =
            if first { Suggest::ExportKubeconfig.of(cluster).to_string() } else { Suggest::Validate.of(cluster).to_string() };
        return session.next("Next:", report.continuation.as_ref().unwrap_or(&command), None);
    }
    if report
        .outcome
        .failed
        .iter()
        .any(|failed| matches!(&failed.failure, Failure::Ended { reason, .. } if is_client_reason(reason)))
    {
        let again = Suggest::Update.of(cluster).flag("--retry").yes();
        return session.next("Next:", &again, Some("after you have fixed the cause for which AWS terminated the instances"));
    }
    if report.outcome.failed.iter().any(|failed| matches!(failed.action.work, Work::Node { task: NodeTask::Configure, .. })) {
        session.next("If a setting is wrong, correct it in your file, or here:", Suggest::Edit.of(cluster), None);
    }
    let place = outcome::goes_on_at(&report.outcome);
    let skipped = report.outcome.skipped.len();
    let remark = place.or_else(|| (skipped > 0).then(|| format!("continues with the {} left", count(skipped, "action"))));
    session.next("Next:", again, remark.as_deref());
}
