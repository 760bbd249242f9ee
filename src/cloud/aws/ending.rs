//! Machines that end at the same moment end by one call.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use tokio::sync::oneshot;

use super::send::{Repeat, send};
use super::{AwsCloud, Result, hole};
use crate::change::{Changed, Ref};
use crate::cloud::resolve::known;
use crate::cloud::{CloudError, ErrorClass, calls};

/// How long the first one waits for others.
const GATHER: Duration = Duration::from_millis(20);
/// Instances of one request (EC2 API reference, `TerminateInstances`: up to 1,000 are recommended).
const MOST: usize = 1000;

type Waiting = (String, oneshot::Sender<Result<()>>);

/// Who waits for an instance to be ended, and whose turn it is to send.
#[derive(Default)]
pub(super) struct Ending {
    waiting: Mutex<Vec<Waiting>>,
    turn: tokio::sync::Mutex<()>,
}

impl Ending {
    fn waiting(&self) -> std::sync::MutexGuard<'_, Vec<Waiting>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl AwsCloud {
    pub(super) async fn terminate_instance(&self, instance: &Ref) -> Result<Changed> {
        let id = known(instance).map_err(hole(&calls::TERMINATE_INSTANCES))?.to_owned();
        let (tell, mut told) = oneshot::channel();
        self.ending.waiting().push((id.clone(), tell));
        let _turn = self.ending.turn.lock().await;
        if let Ok(answer) = told.try_recv() {
            return answer.map(|()| Changed::default());
        }
        tokio::time::sleep(GATHER).await;
        let all = {
            let mut waiting = self.ending.waiting();
            let some = waiting.len().min(MOST);
            waiting.drain(..some).collect::<Vec<_>>()
        };
        let ids: Vec<String> = all.iter().map(|(id, _)| id.clone()).collect();
        let together = match ids.contains(&id) {
            true => self.terminate(ids).await,
            // Whoever had taken it over was cancelled.
            false => return self.terminate(vec![id]).await.map(|()| Changed::default()),
        };
        // One instance that is unknown or protected spares them all.
        let alone = all.len() > 1 && together.as_ref().is_err_and(spares_others);
        let answers = join_all(all.into_iter().map(|(id, tell)| {
            let together = together.clone();
            async move { (tell, if alone { self.terminate(vec![id]).await } else { together }) }
        }));
        for (tell, answer) in answers.await {
            // Nobody listens who was cancelled.
            tell.send(answer).ok();
        }
        told.await.unwrap_or(together).map(|()| Changed::default())
    }

    async fn terminate(&self, ids: Vec<String>) -> Result<()> {
        // With `Force`, EC2 still tries a graceful shutdown first. Without it, a hung instance keeps its volumes for hours.
        let request = self.ec2.terminate_instances().set_instance_ids(Some(ids)).force(true);
        send(&self.pace, &calls::TERMINATE_INSTANCES, Repeat::Harmless, || request.clone().send()).await.map(drop)
    }
}

/// Whether an error is about one of the instances rather than about the call.
fn spares_others(error: &CloudError) -> bool {
    !matches!(error.class, ErrorClass::Ambiguous | ErrorClass::Throttled | ErrorClass::Retryable | ErrorClass::Credentials)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::super::wire_tests::{cloud, known, refusal, xml};
    use super::*;
    use crate::change::Change;
    use crate::cloud::Cloud as _;

    #[tokio::test]
    async fn machines_that_end_together_end_by_one_call() {
        let done = || xml(200, "<TerminateInstancesResponse><instancesSet/></TerminateInstancesResponse>");
        let end = |cloud: Arc<AwsCloud>, id: &'static str| async move {
            cloud.change(&Change::TerminateInstance { instance: known(id) }).await
        };
        let ids = |body: &String| body.split('&').filter(|part| part.starts_with("InstanceId.")).count();

        let (cloud, bodies) = cloud(vec![done()]).await;
        let cloud = Arc::new(cloud);
        let answers = futures::future::join_all(["i-1", "i-2", "i-3"].map(|id| end(Arc::clone(&cloud), id))).await;
        assert!(answers.iter().all(Result::is_ok), "{answers:?}");
        assert_eq!(bodies.lock().unwrap().iter().map(ids).collect::<Vec<_>>(), [3]);
        end(Arc::clone(&cloud), "i-4").await.unwrap();
        assert_eq!(bodies.lock().unwrap().iter().map(ids).collect::<Vec<_>>(), [3, 1]);

        // One that AWS does not know spares the others: each is then asked for alone.
        let (cloud, bodies) = super::super::wire_tests::cloud(vec![refusal(400, "InvalidInstanceID.NotFound"), done()]).await;
        let cloud = Arc::new(cloud);
        let answers = futures::future::join_all(["i-1", "i-2"].map(|id| end(Arc::clone(&cloud), id))).await;
        assert!(answers.iter().all(Result::is_ok), "{answers:?}");
        assert_eq!(bodies.lock().unwrap().iter().map(ids).collect::<Vec<_>>(), [2, 1, 1]);

        // Whoever waits goes on when the one that was about to send for all is cancelled.
        let (cloud, _) = super::super::wire_tests::cloud(vec![done()]).await;
        let cloud = Arc::new(cloud);
        let first = tokio::spawn(end(Arc::clone(&cloud), "i-1"));
        let second = tokio::spawn(end(Arc::clone(&cloud), "i-2"));
        tokio::time::sleep(Duration::from_millis(5)).await;
        first.abort();
        assert!(tokio::time::timeout(Duration::from_secs(10), second).await.unwrap().unwrap().is_ok());
    }
}
