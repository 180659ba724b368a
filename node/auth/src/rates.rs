//! Provides rate limits per address or per player, separate from the limits of a session.

use std::hash::Hash;
use std::net::{IpAddr, Ipv6Addr};
use std::num::NonZeroU32;
use std::sync::atomic::{AtomicUsize, Ordering};

use governor::clock::Clock;
use governor::{DefaultKeyedRateLimiter, Quota, RateLimiter};
use prometheus::IntCounter;
use rookery_config::Rate;
use rookery_protocol::error::{ErrorCode, Refusal};

/// The number of tracked keys at which those without recent requests are dropped. The next sweep comes at this number or at twice the keys
/// that were left, whichever is greater.
const SWEEP_FROM: usize = 4_096;

/// A rate limiter that applies the same rate to each key separately.
pub struct Rates<K: Hash + Eq + Clone> {
    limiter: DefaultKeyedRateLimiter<K>,
    sweep_at: AtomicUsize,
    setting: &'static str,
    refused: IntCounter,
}

impl<K: Hash + Eq + Clone> Rates<K> {
    /// Creates the limiter. `setting` is the configuration key that sets the rate, and `refused` counts the refusals.
    pub fn new(rate: Rate, setting: &'static str, refused: IntCounter) -> Self {
        let positive = |count: u32| NonZeroU32::new(count).unwrap_or(NonZeroU32::MIN);
        let quota = Quota::per_second(positive(rate.per_second)).allow_burst(positive(rate.burst));
        Self {
            limiter: RateLimiter::keyed(quota),
            sweep_at: AtomicUsize::new(SWEEP_FROM),
            setting,
            refused,
        }
    }

    /// Counts a request.
    ///
    /// # Errors
    /// `rate_limited`.
    pub fn admit(&self, key: &K) -> Result<(), Refusal> {
        if self.limiter.len() >= self.sweep_at.load(Ordering::Relaxed) {
            self.limiter.retain_recent();
            self.sweep_at
                .store(SWEEP_FROM.max(2 * self.limiter.len()), Ordering::Relaxed);
        }
        self.limiter.check_key(key).map_err(|not_until| {
            self.refused.inc();
            let wait = not_until.wait_time_from(self.limiter.clock().now());
            Refusal::new(ErrorCode::RateLimited, format!("too many requests ({})", self.setting))
                .with("setting", self.setting)
                .with("retry_ms", wait.as_millis() as u64 + 1)
        })
    }
}

/// The address under which a call is rate-limited. IPv6 is cut to its /64, since one subscriber has a whole /64.
pub fn rate_limit_key(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V4(address) => address.into(),
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
    }
}
