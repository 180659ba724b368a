//! Rate-limits wrong passwords and reset codes of accounts, on this node.
//!
//! One address cannot use up an account's guesses, so a single attacker cannot lock its player out. A name without an account has the same
//! limits as a name with one, and a new password starts with fresh limits.

use std::hash::{BuildHasher, RandomState};
use std::net::{IpAddr, Ipv6Addr};
use std::time::Instant;

use parking_lot::Mutex;
use rookery_base::metrics::{PasswordEvent, RateClass};
use rookery_protocol::error::{ErrorCode, Refusal};

use super::Accounts;
use crate::error::AuthError;
use crate::guesses::{GuessLimit, Guesses};

/// The secret at which somebody guesses.
#[derive(Debug, Clone, Copy, Hash)]
pub(super) enum Target<'a> {
    /// A password at a login, by its stored hash.
    Login(&'a str),
    /// A login attempt for a name that has no password, identified by the name's key.
    Unknown(&'a str),
    /// The password of a player who is signed in, by its stored hash. Strangers cannot use up these guesses.
    Own(&'a str),
    Code,
}

/// Counts the wrong guesses of passwords and reset codes on this node. Each password guess costs a hash, which bounds their number.
pub(super) struct Guessing {
    guesses: Mutex<Guesses<u64>>,
    keys: RandomState,
    since: Instant,
}

impl Guessing {
    pub(super) fn new() -> Self {
        Self {
            guesses: Mutex::default(),
            keys: RandomState::new(),
            since: Instant::now(),
        }
    }

    fn limits(&self, target: Target<'_>, from: IpAddr) -> Vec<GuessLimit<u64>> {
        let limit = |address: Option<IpAddr>, burst, every_ms| GuessLimit {
            key: self.keys.hash_one((target, address.map(subscriber))),
            burst,
            every_ms,
        };
        match target {
            Target::Login(_) | Target::Unknown(_) | Target::Own(_) => {
                vec![limit(Some(from), 10, 60_000), limit(None, 100, 15_000)]
            }
            Target::Code => vec![limit(Some(from), 30, 2_000)],
        }
    }

    fn now_ms(&self) -> u64 {
        self.since.elapsed().as_millis() as u64
    }
}

impl Accounts {
    /// Runs `check` for one guess at `target`, unless there have been too many wrong guesses. `check` returns `None` for a wrong guess.
    pub(super) async fn guess<T>(
        &self,
        target: Target<'_>,
        from: IpAddr,
        check: impl Future<Output = Result<Option<T>, AuthError>>,
    ) -> Result<Option<T>, AuthError> {
        let (guessing, limits) = (&self.guessing, self.guessing.limits(target, from));
        let allowed = guessing.guesses.lock().allow(guessing.now_ms(), &limits);
        allowed.map_err(|wait_ms| self.too_many_guesses(wait_ms))?;
        let found = check.await?;
        let counted = guessing
            .guesses
            .lock()
            .count(guessing.now_ms(), &limits, found.is_some());
        counted.map_err(|wait_ms| self.too_many_guesses(wait_ms))?;
        match target {
            _ if found.is_some() => {}
            Target::Login(_) | Target::Unknown(_) | Target::Own(_) => self.count(PasswordEvent::WrongPassword),
            Target::Code => self.count(PasswordEvent::WrongCode),
        }
        Ok(found)
    }

    /// Checks a password against `target`, counting it as one guess. It takes as long for an unknown name as for a known one.
    pub(super) async fn guess_password(
        &self,
        target: Target<'_>,
        password: &str,
        from: IpAddr,
    ) -> Result<bool, AuthError> {
        let stored = match target {
            Target::Login(secret) | Target::Own(secret) => Some(secret.to_owned()),
            Target::Unknown(_) | Target::Code => None,
        };
        let check = async {
            Ok(self
                .passwords
                .verify(password.to_owned(), stored, from)
                .await?
                .then_some(()))
        };
        Ok(self.guess(target, from, check).await?.is_some())
    }

    fn too_many_guesses(&self, wait_ms: u64) -> AuthError {
        if let Some(metrics) = self.passwords.metrics() {
            metrics.rate_limited(RateClass::Guesses).inc();
        }
        let refusal = Refusal::new(ErrorCode::RateLimited, "too many wrong guesses, try again later");
        refusal.with("reason", "guesses").with("retry_ms", wait_ms).into()
    }
}

/// The address under which a guess counts. IPv6 is cut to its /48, as one subscriber with all its /64s could use up an account's guesses.
fn subscriber(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V4(address) => address.into(),
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 80 << 80).into(),
    }
}
