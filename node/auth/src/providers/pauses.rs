//! Tracks the backoff that a provider has demanded with status 429. Discord bans an address that ignores it.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use ring::digest::{SHA256, digest};
use serde_json::Value;
use ureq::http::HeaderMap;

const PAUSE_MAX_S: f64 = 3_600.0;

/// How many players' tokens may have a backoff of their own. Beyond that, a new backoff applies to all requests to the provider.
const TOKENS_MAX: usize = 10_000;

/// When each 429 backoff ends, by the digest of the player's token that it applies to. The key `None` applies to all requests.
#[derive(Default)]
pub(super) struct Pauses(Mutex<HashMap<Option<Vec<u8>>, Instant>>);

impl Pauses {
    /// How long a request with this token of a player must wait.
    pub(super) fn left(&self, token: Option<&str>, now: Instant) -> Option<Duration> {
        let pauses = self.0.lock();
        let end = pauses.get(&None).max(pauses.get(&key(token)))?;
        (*end > now).then(|| *end - now)
    }

    /// Starts the backoff that a 429 demands. Discord's limit for one token applies only to that token, or one player could block everyone.
    pub(super) fn begin(&self, token: Option<&str>, headers: &HeaderMap, body: &Value, now: Instant) {
        let header = |name: &str| Some(headers.get(name)?.to_str().ok()?.trim());
        let asked_s = header("retry-after").and_then(|text| text.parse().ok());
        let Some(pause_s) = asked_s
            .or(body["retry_after"].as_f64())
            .filter(|seconds| *seconds > 0.0)
        else {
            return;
        };
        let mut pauses = self.0.lock();
        pauses.retain(|_, end| *end > now);
        let is_own = header("x-ratelimit-scope") == Some("user") && body["global"] != true;
        let token = token.filter(|_| is_own && pauses.len() < TOKENS_MAX);
        let end = pauses.entry(key(token)).or_insert(now);
        *end = (*end).max(now + Duration::from_secs_f64(pause_s.min(PAUSE_MAX_S)));
    }
}

fn key(token: Option<&str>) -> Option<Vec<u8>> {
    token.map(|token| digest(&SHA256, token.as_bytes()).as_ref().to_vec())
}
