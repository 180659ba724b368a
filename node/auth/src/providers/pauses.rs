//! The pauses that a provider has asked for with status 429. Discord bans an address that goes on asking.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use ring::digest::{SHA256, digest};
use serde_json::Value;
use ureq::http::HeaderMap;

const PAUSE_MAX_S: f64 = 3_600.0;

/// The most tokens with a pause of their own. Beyond it a pause holds for all.
const TOKENS_MAX: usize = 10_000;

/// The end of each pause, by the digest of its token. That of all requests has none.
#[derive(Default)]
pub(super) struct Pauses(Mutex<HashMap<Option<Vec<u8>>, Instant>>);

impl Pauses {
    /// How long a request with this token of a player must wait.
    pub(super) fn left(&self, token: Option<&str>, now: Instant) -> Option<Duration> {
        let pauses = self.0.lock();
        let end = pauses.get(&None).max(pauses.get(&key(token)))?;
        (*end > now).then(|| *end - now)
    }

    /// Takes an answer with status 429. A limit that Discord sets for one token holds for that alone, or one player could stop all.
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
