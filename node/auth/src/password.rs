//! Hashes passwords. That is slow on purpose, so it runs on the blocking threads, a few at a time. Calls that would
//! wait too long are refused.

use argon2::Argon2;
use argon2::password_hash::{PasswordHash, PasswordHasher, PasswordVerifier, SaltString};
use std::time::Duration;
use tokio::sync::Semaphore;

use super::error::AuthError;
use super::key::random;

/// The most hashes at a time. One takes about 30 ms of a core and 19 MiB. Two leave cores for matches.
const RUNNING_MAX: usize = 2;

/// The most calls at a time, running or waiting: about half a second of work.
const ADMITTED_MAX: usize = 32;

const RETRY: Duration = Duration::from_secs(1);

pub(super) struct Passwords {
    running: Semaphore,
    admitted: Semaphore,
}

impl Passwords {
    pub(super) fn new() -> Self {
        Self {
            running: Semaphore::new(RUNNING_MAX),
            admitted: Semaphore::new(ADMITTED_MAX),
        }
    }

    /// The hash to store.
    pub(super) async fn hash(&self, password: String) -> Result<String, AuthError> {
        self.run_limited(move || hash(password.as_bytes())).await
    }

    /// Whether the password matches the hash. Without a hash it does the same work and returns false, so that the time of the
    /// answer does not reveal whether a name is known.
    pub(super) async fn verify(&self, password: String, stored: Option<String>) -> Result<bool, AuthError> {
        self.run_limited(move || {
            let Some(stored) = stored else {
                return hash(password.as_bytes()).map(|_| false);
            };
            let parsed = PasswordHash::new(&stored).map_err(|_| AuthError::Hashing)?;
            Ok(Argon2::default().verify_password(password.as_bytes(), &parsed).is_ok())
        })
        .await
    }

    async fn run_limited<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, AuthError> + Send + 'static,
    ) -> Result<T, AuthError> {
        let _caller = self
            .admitted
            .try_acquire()
            .map_err(|_| AuthError::RateLimited { retry: RETRY })?;
        let _turn = self.running.acquire().await.expect("never closed");
        tokio::task::spawn_blocking(work)
            .await
            .map_err(|_| AuthError::Hashing)?
    }
}

fn hash(password: &[u8]) -> Result<String, AuthError> {
    let salt = random::<16>().map_err(|_| AuthError::Hashing)?;
    let salt = SaltString::encode_b64(&salt).map_err(|_| AuthError::Hashing)?;
    let hash = Argon2::default()
        .hash_password(password, &salt)
        .map_err(|_| AuthError::Hashing)?;
    Ok(hash.to_string())
}
