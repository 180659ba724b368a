//! Revokes Apple's tokens of players who have unlinked it or were erased.
//!
//! Every node that has the key looks for due tokens. Claiming one also sets the time of its next attempt, so only one node works on it at a
//! time, and a node that dies meanwhile loses nothing.

use std::time::Duration;

use rookery_base::metrics::JobOutcome;
use rookery_config::ProviderKind;
use rookery_store::{DueToken, Store, StoreError};

use super::{Providers, apple};

const LOOK_EVERY: Duration = Duration::from_secs(10);

/// The delay before the first retry of a revocation, far longer than an attempt takes. It grows up to `RETRY_AFTER_MS_MAX`.
const RETRY_AFTER_MS: u64 = 30_000;
const RETRY_AFTER_MS_MAX: u64 = 3_600_000;

/// How many times revoking a token is tried, over about 30 days. Then it is deleted, because it must not outlive its player for ever.
const ATTEMPTS_MAX: u64 = 720;

impl Providers {
    /// Periodically revokes the provider tokens that are due. Returns only if no provider supports revocation.
    pub(crate) async fn keep_revoking(&self, store: &Store) {
        while !self.revoking().is_empty() {
            // A timeout is the usual way on.
            let _ = tokio::time::timeout(LOOK_EVERY, self.revocation_due.notified()).await;
            loop {
                match self.revoke_next(store, RETRY_AFTER_MS).await {
                    Ok(Some(JobOutcome::Done | JobOutcome::Failed)) => {}
                    // After a failure the other tokens would probably fail, too.
                    Ok(Some(JobOutcome::Retried) | None) => break,
                    // The store logs its outages itself.
                    Err(error) => break tracing::debug!(error = &error as &dyn std::error::Error, "no token revoked"),
                }
            }
        }
    }

    /// Wakes this node's task that revokes due provider tokens.
    pub(crate) fn revoke_soon(&self) {
        self.revocation_due.notify_one();
    }

    /// Attempts to revoke one provider token, if one is due.
    pub(super) async fn revoke_next(
        &self,
        store: &Store,
        retry_after_ms: u64,
    ) -> Result<Option<JobOutcome>, StoreError> {
        let names = self.revoking();
        let due = store
            .claim_provider_token(&names, retry_after_ms, RETRY_AFTER_MS_MAX)
            .await?;
        let Some(DueToken { token, attempt }) = due else {
            return Ok(None);
        };
        let (provider, sent) = (&token.provider, token.clone());
        let revoked = self
            .ask(&self.by_name[provider], move |_, web| apple::revoke(web, &sent))
            .await;
        let outcome = match revoked {
            Ok(()) => JobOutcome::Done,
            Err(problem) if attempt < ATTEMPTS_MAX => {
                tracing::warn!(provider, attempt, ?problem, "a provider's token is not revoked yet");
                JobOutcome::Retried
            }
            Err(problem) => {
                tracing::error!(
                    provider,
                    attempt,
                    ?problem,
                    "a provider's token could not be revoked, and is deleted"
                );
                JobOutcome::Failed
            }
        };
        self.metrics.provider_revocation(outcome);
        if outcome != JobOutcome::Retried {
            store.delete_provider_token(&token).await?;
        }
        Ok(Some(outcome))
    }

    /// The names of the providers whose tokens this node can revoke.
    fn revoking(&self) -> Vec<&str> {
        let services = self.by_name.values().map(|provider| &provider.service);
        let revoking = services.filter(|service| service.kind == ProviderKind::Apple && service.secret().is_some());
        revoking.map(|service| service.name.as_str()).collect()
    }
}
