//! Asks sign-in providers who a player is. It does not deal with accounts: `accounts/linking.rs` finds or opens those.
//!
//! Each check blocks, so it runs on the blocking threads, a bounded number for each provider and under one deadline. A provider that
//! hangs therefore delays no other. Nothing is fetched before a player needs it. No log line or refusal contains a secret or a proof.

mod apple;
mod discord;
mod jwt;
mod keys;
mod openid;
mod pauses;
mod proof;
mod revocation;
mod steam;
pub(crate) mod telegram;
mod web;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use rookery_base::metrics::{Metrics, ProviderOutcome};
use rookery_config::{PlatformKey, ProviderKind, ProvidersSection};
use rookery_protocol::ErrorCode;
use rookery_protocol::error::Refusal;
use tokio::sync::{Notify, Semaphore};

use self::keys::Keys;
use self::proof::Failure;
pub(crate) use self::proof::{Proof, Verified};
use self::web::{Service, Web};
use super::error::AuthError;
use super::external::is_subject;
use super::issuer::RefreshIntervals;

/// The timeout for verifying one proof with a provider, including time in the queue. Our clients wait 8 s for an answer.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// The most checks at a time for one provider: 100 a second if it answers in 300 ms.
const RUNNING_MAX: usize = 32;

/// The most checks for one provider that run or wait. Further ones are refused at once.
const ADMITTED_MAX: usize = 512;

/// The sign-in providers of this node.
pub struct Providers {
    by_name: BTreeMap<String, Arc<Provider>>,
    metrics: Arc<Metrics>,
    answer_within: Duration,
    revocation_due: Notify,
}

struct Provider {
    service: Service,
    /// The provider's cached signing keys. Empty for a provider without signed tokens.
    keys: Keys,
    running: Arc<Semaphore>,
    admitted: Semaphore,
    /// How many checks in a row have failed because the provider was unavailable.
    failed: AtomicU32,
    /// How many proofs were of another issuer or for another game.
    misfits: AtomicU32,
}

impl Providers {
    /// Prepares the providers of a configuration that has passed its checks. Makes no request.
    pub fn new(config: &ProvidersSection, metrics: Arc<Metrics>) -> Self {
        Self::with_times(config, metrics, RefreshIntervals::default(), ANSWER_WITHIN)
    }

    /// Validates the keys of `jwt` providers that are given as text or in files, and returns the problems. A node does not start if there
    /// are any. Keys at a URL are not fetched.
    pub fn key_faults(config: &ProvidersSection) -> Vec<String> {
        let faults = config.by_name.iter().filter_map(|(name, provider)| {
            let problem = match provider.platform_key()? {
                PlatformKey::Text(text) => jwt::keys_in(text.as_bytes(), provider).err(),
                PlatformKey::File(path) => jwt::keys_in_file(path, provider).err(),
                PlatformKey::Url(_) | PlatformKey::Shared(_) => None,
            };
            Some(format!("providers.{name}.key: {}", problem?))
        });
        faults.collect()
    }

    fn with_times(
        config: &ProvidersSection,
        metrics: Arc<Metrics>,
        intervals: RefreshIntervals,
        answer_within: Duration,
    ) -> Self {
        let providers = config.by_name.iter().filter_map(|(name, config)| {
            let provider = Provider {
                service: Service::new(name, config)?,
                keys: Keys::new(intervals),
                running: Arc::new(Semaphore::new(RUNNING_MAX)),
                admitted: Semaphore::new(ADMITTED_MAX),
                failed: AtomicU32::new(0),
                misfits: AtomicU32::new(0),
            };
            Some((name.clone(), Arc::new(provider)))
        });
        Self {
            by_name: providers.collect(),
            metrics,
            answer_within,
            revocation_due: Notify::new(),
        }
    }

    /// Refuses the name of a provider that this node does not have.
    pub(crate) fn require(&self, name: &str) -> Result<(), AuthError> {
        self.find(name).map(drop)
    }

    /// Verifies a sign-in proof with the provider `name`, and returns the identity that it proves.
    pub(crate) async fn verify(&self, name: &str, proof: Proof) -> Result<Verified, AuthError> {
        let provider = self.find(name)?;
        let verified = self
            .ask(provider, move |provider, web| provider.verify(web, &proof))
            .await;
        let outcome = match &verified {
            Ok(_) => {
                provider.failed.store(0, Ordering::Relaxed);
                ProviderOutcome::Accepted
            }
            // The provider vouches for the proof, so the table may well have a wrong value.
            Err(Failure::Refused {
                reason: "issuer" | "audience",
                message,
            }) => {
                let so_far = provider.misfits.fetch_add(1, Ordering::Relaxed).wrapping_add(1);
                if so_far.is_power_of_two() {
                    let problem = message;
                    tracing::warn!(provider = name, problem, so_far, "a provider's token is refused");
                }
                ProviderOutcome::Refused
            }
            Err(Failure::BadRequest(_) | Failure::Refused { .. } | Failure::Forbidden { .. }) => {
                ProviderOutcome::Refused
            }
            Err(Failure::Unavailable(problem)) => {
                let in_a_row = provider.failed.fetch_add(1, Ordering::Relaxed).wrapping_add(1);
                // Logged for the first failure and then ever more rarely.
                if in_a_row.is_power_of_two() {
                    tracing::warn!(provider = name, problem, in_a_row, "a sign-in provider cannot be asked");
                }
                ProviderOutcome::Unavailable
            }
        };
        self.metrics.provider_check(provider.service.kind, outcome);
        verified.map_err(|failure| AuthError::Refused(failure.refusal().with("provider", name)))
    }

    fn find(&self, name: &str) -> Result<&Arc<Provider>, AuthError> {
        let names = || self.by_name.keys().cloned().collect();
        self.by_name.get(name).ok_or_else(|| unknown(names()))
    }

    /// Runs `work`, which makes blocking requests to a provider, within that provider's concurrency limit.
    async fn ask<T: Send + 'static>(
        &self,
        provider: &Arc<Provider>,
        work: impl FnOnce(&Provider, Web<'_>) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let busy = || Failure::Unavailable("too many requests wait for it".into());
        let deadline = Instant::now() + self.answer_within;
        let _admitted = provider.admitted.try_acquire().map_err(|_| busy())?;
        let turn = tokio::time::timeout_at(deadline.into(), Arc::clone(&provider.running).acquire_owned());
        let turn = turn.await.map_err(|_| busy())?;
        let provider = Arc::clone(provider);
        let worked = tokio::task::spawn_blocking(move || {
            // The thread keeps the turn, because it goes on when the client has hung up.
            let _turn = turn;
            work(&provider, provider.service.until(deadline))
        });
        worked
            .await
            .unwrap_or_else(|_| Err(Failure::Unavailable("the request was cut short".into())))
    }
}

impl Provider {
    fn verify(&self, web: Web<'_>, proof: &Proof) -> Result<Verified, Failure> {
        let verified = match self.service.kind {
            ProviderKind::OpenId | ProviderKind::Google => openid::verify(web, &self.keys, proof)?.verified,
            ProviderKind::Apple => apple::verify(web, &self.keys, proof)?,
            ProviderKind::Steam => steam::verify(web, proof)?,
            ProviderKind::Discord => discord::verify(web, proof)?,
            ProviderKind::Jwt => jwt::verify(web, &self.keys, proof)?,
            ProviderKind::Telegram => telegram::verify(&self.service, proof)?,
        };
        if !is_subject(&verified.subject) {
            return Err(Failure::refused(
                "malformed",
                "the provider's id of the player is empty, too long or has U+0000",
            ));
        }
        Ok(verified)
    }
}

/// Builds the error for an unknown provider. `names` are the configured ones, which the error lists.
pub(crate) fn unknown(names: Vec<String>) -> AuthError {
    let refusal = Refusal::new(ErrorCode::ProviderUnknown, "this server has no such sign-in provider");
    AuthError::Refused(refusal.with("providers", names))
}

#[cfg(test)]
mod tests;
