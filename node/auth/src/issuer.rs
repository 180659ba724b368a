//! Keeps the keys of an external issuer up to date. Issuers replace their keys without notice, so a token that is
//! signed by an unknown key makes the node read them again at once, but not more often than [`RefreshIntervals`]
//! allows.
//!
//! While the source is unavailable or has no usable key, the last good keys stay in use.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use arc_swap::ArcSwapOption;
use parking_lot::Mutex;
use prometheus::IntCounter;
use rookery_config::KeySource;
use rookery_protocol::ErrorCode;
use rookery_protocol::error::Refusal;
use serde_json::Value;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use super::error::{AuthError, KeyError, TokenError};
use super::external::{CheckError, ExternalOptions, KeySet, Misfit, Subject, source};

/// How long a sign-in waits for new keys.
const WAIT_FOR_KEYS: Duration = Duration::from_secs(5);

/// How often an external issuer's keys are read again from their file or URL.
#[derive(Debug, Clone, Copy)]
pub(super) struct RefreshIntervals {
    file: Duration,
    pub(super) url: Duration,
    /// The pause after a failed fetch. It doubles each time, up to `url`.
    pub(super) after_failure: Duration,
    /// The minimum interval between reloads triggered by a token with an unknown key, since any client can send such a token.
    pub(super) unknown_key: Duration,
}

impl Default for RefreshIntervals {
    fn default() -> Self {
        Self {
            file: Duration::from_secs(2),
            url: Duration::from_secs(300),
            after_failure: Duration::from_secs(5),
            unknown_key: Duration::from_secs(10),
        }
    }
}

impl RefreshIntervals {
    /// The pause before the next read, after this many failures in a row.
    fn wait(&self, source: &KeySource, failed: u32) -> Duration {
        match (source, failed) {
            (KeySource::File(_), _) => self.file,
            (KeySource::Url(_), 0) => self.url,
            (KeySource::Url(_), failed) => {
                let doubled = 2u32.saturating_pow(failed - 1);
                self.after_failure.saturating_mul(doubled).min(self.url)
            }
        }
    }
}

pub(super) struct Issuer {
    options: ExternalOptions,
    intervals: RefreshIntervals,
    keys: ArcSwapOption<KeySet>,
    state: Mutex<State>,
    /// Notified when a token names an unknown key.
    refresh_wanted: Notify,
    refreshed: watch::Sender<()>,
    failures: IntCounter,
    /// How many tokens with a good signature were refused for their claims.
    misfits: AtomicU32,
}

struct State {
    refreshed_at: Instant,
    /// The key source's last contents, so that an unchanged file is not parsed again.
    text: Vec<u8>,
    /// The number of failed reads in a row.
    failed: u32,
}

impl Issuer {
    /// Reads the keys for the first time.
    ///
    /// # Errors
    /// The source is a file without a usable key. A URL may be unavailable when a node starts: sign-ins are refused as
    /// `unavailable` until it answers.
    pub(super) async fn open(
        options: ExternalOptions,
        intervals: RefreshIntervals,
        failures: IntCounter,
    ) -> Result<Arc<Self>, KeyError> {
        let issuer = Arc::new(Self {
            options,
            intervals,
            keys: ArcSwapOption::empty(),
            state: Mutex::new(State {
                refreshed_at: Instant::now(),
                text: Vec::new(),
                failed: 0,
            }),
            refresh_wanted: Notify::new(),
            refreshed: watch::Sender::new(()),
            failures,
            misfits: AtomicU32::new(0),
        });
        match issuer.refresh().await {
            Err(problem) if matches!(issuer.options.key, KeySource::File(_)) => Err(KeyError::External {
                source_name: issuer.options.key.to_string(),
                problem,
            }),
            Ok(()) | Err(_) => Ok(issuer),
        }
    }

    /// Reloads the issuer's keys periodically, until `shutdown`.
    pub(super) async fn run(self: Arc<Self>, shutdown: CancellationToken) {
        loop {
            let failed = self.state.lock().failed;
            tokio::select! {
                () = shutdown.cancelled() => return,
                () = tokio::time::sleep(self.intervals.wait(&self.options.key, failed)) => {}
                () = self.refresh_wanted.notified() => {}
            }
            // The result is counted and logged there.
            let _ = self.refresh().await;
        }
    }

    /// Checks a token and returns whom it stands for. Waits only if it is signed by an unknown key.
    pub(super) async fn check(&self, token: &str) -> Result<Subject, AuthError> {
        let claims = self.claims(token).await?;
        Subject::of(&claims, &self.options).map_err(|Misfit { reason, message }| {
            // The issuer has signed it, so a setting may well be wrong. Logged for the first token and then ever more rarely.
            let so_far = self.misfits.fetch_add(1, Ordering::Relaxed).wrapping_add(1);
            if so_far.is_power_of_two() {
                tracing::warn!(problem = message, so_far, "a token of the issuer is refused");
            }
            AuthError::Refused(Refusal::new(ErrorCode::Unauthenticated, message).with("reason", reason))
        })
    }

    async fn claims(&self, token: &str) -> Result<Value, AuthError> {
        match self.check_now(token) {
            Err(CheckError::UnknownKey) if self.may_refresh() => {
                let mut refreshed = self.refreshed.subscribe();
                self.refresh_wanted.notify_one();
                // After a timeout the present keys decide.
                let _ = tokio::time::timeout(WAIT_FOR_KEYS, refreshed.changed()).await;
                self.check_now(token)
            }
            checked => checked,
        }
        .map_err(|error| match error {
            CheckError::UnknownKey if self.keys.load().is_none() => AuthError::NoIssuerKeys,
            CheckError::UnknownKey => TokenError::Forged.into(),
            CheckError::Invalid(error) => error.into(),
        })
    }

    fn check_now(&self, token: &str) -> Result<Value, CheckError> {
        self.keys.load().as_ref().ok_or(CheckError::UnknownKey)?.claims(token)
    }

    fn may_refresh(&self) -> bool {
        let state = self.state.lock();
        state.refreshed_at.elapsed() >= self.intervals.unknown_key
    }

    /// Reads the issuer's keys from their file or URL, and uses them if there are any.
    async fn refresh(&self) -> Result<(), String> {
        let key = self.options.key.clone();
        let read = tokio::task::spawn_blocking(move || source::read(&key)).await;
        let read = read.unwrap_or_else(|_| Err("reading it failed".into()));
        let refreshed = read.and_then(|text| self.apply(text));
        self.record_outcome(&refreshed);
        self.refreshed.send_replace(());
        refreshed
    }

    fn apply(&self, text: Vec<u8>) -> Result<(), String> {
        // An empty file is parsed each time, so that it is reported as an error.
        if !text.is_empty() && self.state.lock().text == text {
            return Ok(());
        }
        let keys = KeySet::read(&text)?;
        let count = keys.len();
        self.keys.store(Some(Arc::new(keys)));
        self.state.lock().text = text;
        tracing::info!(source = %self.options.key, keys = count, "the issuer's keys are in use (auth.key)");
        Ok(())
    }

    fn record_outcome(&self, refreshed: &Result<(), String>) {
        let mut state = self.state.lock();
        state.refreshed_at = Instant::now();
        match refreshed {
            Ok(()) => state.failed = 0,
            Err(problem) => {
                self.failures.inc();
                state.failed = state.failed.saturating_add(1);
                // Logged for the first failure and then ever more rarely.
                if state.failed.is_power_of_two() {
                    let source = &self.options.key;
                    let last_good = self.keys.load().is_some();
                    tracing::warn!(%source, problem, last_good, "the issuer's keys cannot be had (auth.key)");
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
