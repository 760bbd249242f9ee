//! The account of a cluster on hosts: it holds nothing, and nobody is called.

use super::*;

pub struct NoAccount;

#[async_trait]
impl Cloud for NoAccount {
    fn reader(&self) -> &(dyn CloudReader + 'static) {
        self
    }

    async fn change(&self, change: &Change) -> Result<Changed, CloudError> {
        let (code, message) = ("no account".into(), "a cluster on hosts has none".into());
        Err(CloudError { class: ErrorClass::Fatal, action: change.action().into(), code, message, request_id: None })
    }
}
