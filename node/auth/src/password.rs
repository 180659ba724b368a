//! Hashes and checks passwords. That is slow on purpose, so it runs on a few threads of a low priority, and callers wait in a fair queue
//! (`queue`). The threads exist only while there is work.
//!
//! Invariant: a hash is started only if its caller is still waiting.

mod queue;

use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use argon2::Argon2;
use argon2::password_hash::phc::PasswordHash;
use argon2::password_hash::{PasswordHasher, PasswordVerifier};
use parking_lot::Mutex;
use rookery_base::metrics::Metrics;
use rookery_protocol::error::{ErrorCode, Refusal};
use tokio::sync::oneshot;

use self::queue::{AddressQueue, Entry};
use super::error::AuthError;
use super::key::random;
use super::name;
use super::rates::rate_limit_key;

/// How many password hashes may run concurrently. One takes about 40 ms of a core and 19 MiB.
const THREADS_MAX: usize = 4;

/// The nice value of the threads. Each gets a quarter of a contested processor, so that players can still sign in on a busy node.
const NICE: i32 = 5;

/// How many calls may be queued for password hashing: about what two threads finish within [`WAIT_MAX`].
const WAITING_MAX: usize = 512;

/// How long a call may wait in the hashing queue: enough for 200 passwords on two slow cores. The refusal must come before a join times out
/// (15 s) and before clients give up (30 s), since they cannot retry a registration that had no answer.
const WAIT_MAX: Duration = Duration::from_secs(14);

const RETRY_MS: u64 = 1_000;

/// A job for a hashing thread. If it is dropped without running, its caller gets a refusal.
type Job = Box<dyn FnOnce() + Send>;

pub(super) struct Passwords {
    threads_max: usize,
    state: Mutex<State>,
    metrics: OnceLock<Arc<Metrics>>,
}

struct State {
    queue: AddressQueue<Job>,
    threads: usize,
}

/// A caller's place in the queue. Dropping it gives the place up.
struct Waiting<'a> {
    passwords: &'a Passwords,
    entry: Entry,
}

impl Passwords {
    pub(super) fn new() -> Arc<Self> {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Self::with_threads((cores / 2).clamp(2, THREADS_MAX).min(cores))
    }

    fn with_threads(threads_max: usize) -> Arc<Self> {
        let queue = AddressQueue::new(WAITING_MAX);
        Arc::new(Self {
            threads_max,
            state: Mutex::new(State { queue, threads: 0 }),
            metrics: OnceLock::new(),
        })
    }

    pub(super) fn set_metrics(&self, metrics: Arc<Metrics>) {
        let _ = self.metrics.set(metrics);
    }

    pub(super) fn metrics(&self) -> Option<&Metrics> {
        self.metrics.get().map(Arc::as_ref)
    }

    /// Hashes a password for storing. The work is queued under the caller's address `from`.
    pub(super) async fn hash(self: &Arc<Self>, password: String, from: IpAddr) -> Result<String, AuthError> {
        self.run_in_turn(from, move || hash(&password)).await?
    }

    /// Whether the password matches the hash, in any of its Unicode forms. Without a hash it does the same work and returns false, so
    /// that the time of the answer does not reveal whether a name is known.
    pub(super) async fn verify(
        self: &Arc<Self>,
        password: String,
        stored: Option<String>,
        from: IpAddr,
    ) -> Result<bool, AuthError> {
        self.run_in_turn(from, move || verify(&password, stored.as_deref()))
            .await?
    }

    async fn run_in_turn<T: Send + 'static>(
        self: &Arc<Self>,
        from: IpAddr,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, AuthError> {
        let ((done, mut result), arrived) = (oneshot::channel(), Instant::now());
        let job = move || {
            // A panic must not end the thread, which is counted.
            let work = std::panic::AssertUnwindSafe(work);
            let _ = done.send((arrived.elapsed(), std::panic::catch_unwind(work)));
        };
        let waiting = self.enter(from, Box::new(job));
        let in_time = tokio::time::timeout(WAIT_MAX, &mut result).await;
        drop(waiting);
        let answer = match in_time {
            Ok(answer) => answer,
            // The job has just been dropped, unless a thread has begun it.
            Err(_) => result.await,
        };
        let (waited, outcome) = answer.map_err(|_| self.refuse())?;
        if let Some(metrics) = self.metrics.get() {
            metrics.password_wait_seconds.observe(waited.as_secs_f64());
        }
        outcome.map_err(|_| AuthError::Hashing)
    }

    fn enter(self: &Arc<Self>, from: IpAddr, job: Job) -> Waiting<'_> {
        let entry = self.change(|state| {
            if state.threads < self.threads_max {
                let (passwords, thread) = (Arc::clone(self), std::thread::Builder::new().name("passwords".into()));
                match thread.spawn(move || passwords.work()) {
                    Ok(_) => state.threads += 1,
                    Err(error) => tracing::warn!(%error, "cannot start a thread for passwords"),
                }
            }
            state.queue.push(rate_limit_key(from), job)
        });
        Waiting { passwords: self, entry }
    }

    fn work(&self) {
        if let Err(error) = rookery_platform::process::lower_thread_priority(NICE) {
            tracing::debug!(%error, "passwords are hashed at the priority of the matches");
        }
        while let Some(job) = self.change(State::next_or_retire) {
            job();
        }
    }

    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock();
        let changed = change(&mut state);
        if let Some(metrics) = self.metrics.get() {
            metrics.passwords_waiting.set(state.queue.len() as i64);
        }
        changed
    }

    fn refuse(&self) -> Refusal {
        if let Some(metrics) = self.metrics.get() {
            metrics.passwords_refused.inc();
        }
        Refusal::new(
            ErrorCode::RateLimited,
            "too many passwords wait to be checked, try again",
        )
        .with("retry_ms", RETRY_MS)
    }
}

impl State {
    /// Takes the next job for a hashing thread. On `None` the thread is no longer counted, and must exit.
    fn next_or_retire(&mut self) -> Option<Job> {
        let job = self.queue.pop();
        self.threads -= usize::from(job.is_none());
        job
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.passwords.change(|state| state.queue.remove(self.entry));
    }
}

fn hash(password: &str) -> Result<String, AuthError> {
    let salt = random::<16>().map_err(|_| AuthError::Hashing)?;
    let hash = Argon2::default()
        .hash_password_with_salt(password.as_bytes(), &salt)
        .map_err(|_| AuthError::Hashing)?;
    Ok(hash.to_string())
}

fn verify(password: &str, stored: Option<&str>) -> Result<bool, AuthError> {
    let forms = name::passwords(password);
    let Some(stored) = stored else {
        forms.iter().try_for_each(|form| hash(form).map(drop))?;
        return Ok(false);
    };
    let stored = PasswordHash::new(stored).map_err(|_| AuthError::Hashing)?;
    let fits = |form: &String| Argon2::default().verify_password(form.as_bytes(), &stored).is_ok();
    Ok(forms.iter().any(fits))
}

#[cfg(test)]
mod tests;
