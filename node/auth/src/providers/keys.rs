//! Finds an OpenID issuer's keys by discovery, and fetches them again when they are old or a token names another one.
//!
//! Unlike `issuer.rs` it has no task: the check that needs keys fetches them, one at a time. The intervals are the same. While the issuer
//! is unavailable, the last good keys stay in use.

use std::sync::Arc;
use std::time::Instant;

use arc_swap::ArcSwapOption;
use parking_lot::Mutex;
use rookery_config::KeySource;
use serde::de::DeserializeOwned;

use super::super::error::TokenError;
use super::super::external::{CheckError, KeySet};
use super::super::issuer::RefreshIntervals;
use super::proof::Failure;
use super::web::{Web, quote};

pub(super) struct Keys {
    intervals: RefreshIntervals,
    current: ArcSwapOption<Fetched>,
    /// Held during a fetch.
    attempts: Mutex<Attempts>,
}

struct Fetched {
    keys: KeySet,
    at: Instant,
}

#[derive(Default)]
struct Attempts {
    /// When and why the last fetch has failed, if it has.
    failure: Option<(Instant, String)>,
    /// When an unknown key has last caused a successful fetch.
    for_unknown_key: Option<Instant>,
}

impl Keys {
    pub(super) fn new(intervals: RefreshIntervals) -> Self {
        Self {
            intervals,
            current: ArcSwapOption::empty(),
            attempts: Mutex::default(),
        }
    }

    /// Checks a token's signature and times, and returns its claims.
    pub(super) fn claims<C: DeserializeOwned>(&self, web: Web<'_>, token: &str) -> Result<C, Failure> {
        if jsonwebtoken::decode_header(token).is_err() {
            return Err(refused(CheckError::Invalid(TokenError::Malformed)));
        }
        self.renew_old(web);
        match self.check(token) {
            Err(CheckError::UnknownKey) => {}
            checked => return checked.map_err(refused),
        }
        let late = || Failure::Unavailable("its keys do not arrive in time".into());
        let mut attempts = self.attempts.try_lock_until(web.deadline).ok_or_else(late)?;
        // Another check may have fetched the key meanwhile.
        match self.check(token) {
            Err(CheckError::UnknownKey) => {}
            checked => return checked.map_err(refused),
        }
        // Any client can send a token that names an unknown key.
        if attempts
            .for_unknown_key
            .is_none_or(|at| at.elapsed() >= self.intervals.unknown_key)
        {
            let had_keys = self.current.load().is_some();
            self.fetch(web, &mut attempts)?;
            attempts.for_unknown_key = had_keys.then(Instant::now);
        }
        self.check(token).map_err(refused)
    }

    fn check<C: DeserializeOwned>(&self, token: &str) -> Result<C, CheckError> {
        self.current
            .load()
            .as_ref()
            .ok_or(CheckError::UnknownKey)?
            .keys
            .claims(token)
    }

    /// Fetches old keys again, so that a key that the issuer has withdrawn stops counting. Other checks do not wait for it.
    fn renew_old(&self, web: Web<'_>) {
        let is_old = || {
            self.current
                .load()
                .as_ref()
                .is_some_and(|keys| keys.at.elapsed() >= self.intervals.url)
        };
        if let Some(mut attempts) = self.attempts.try_lock().filter(|_| is_old()) {
            let was_good = attempts.failure.is_none();
            if let (Err(Failure::Unavailable(problem)), true) = (self.fetch(web, &mut attempts), was_good) {
                let provider = &web.service.name;
                tracing::warn!(
                    provider,
                    problem,
                    "a sign-in provider's keys cannot be had; the last ones stay in use"
                );
            }
        }
    }

    fn fetch(&self, web: Web<'_>, attempts: &mut Attempts) -> Result<(), Failure> {
        let recent = attempts
            .failure
            .as_ref()
            .filter(|(at, _)| at.elapsed() < self.intervals.after_failure);
        if let Some((_, problem)) = recent {
            return Err(Failure::Unavailable(problem.clone()));
        }
        let discovered = discover(web);
        attempts.failure = match &discovered {
            Err(Failure::Unavailable(problem)) => Some((Instant::now(), problem.clone())),
            Ok(_) | Err(Failure::BadRequest(_) | Failure::Refused { .. } | Failure::Forbidden { .. }) => None,
        };
        let (keys, at) = (discovered?, Instant::now());
        self.current.store(Some(Arc::new(Fetched { keys, at })));
        Ok(())
    }
}

/// Whether the provider is this issuer. People add or drop the slash at the end of its URL.
pub(super) fn is_issuer(web: Web<'_>, issuer: &str) -> bool {
    let is_same = |own: &String| own.trim_end_matches('/') == issuer.trim_end_matches('/');
    web.service.config.issuers().iter().any(is_same)
}

/// Reads the issuer's document and then its keys (OpenID Connect Discovery 1.0, section 4).
fn discover(web: Web<'_>) -> Result<KeySet, Failure> {
    let document = web
        .get(&web.url("/.well-known/openid-configuration"), None)?
        .success()?;
    let issuer = document.text("/issuer")?;
    if !is_issuer(web, issuer) {
        let problem = format!("it calls itself `{}`, which is not its `issuer`", quote(issuer));
        return Err(Failure::Unavailable(problem));
    }
    let Ok(KeySource::Url(url)) = document.text("/jwks_uri")?.parse() else {
        return Err(Failure::Unavailable("its `jwks_uri` is not an https:// URL".into()));
    };
    let published = web.get(&url, None)?.success()?.json.to_string();
    KeySet::read_for_any_issuer(published.as_bytes()).map_err(Failure::Unavailable)
}

fn refused(error: CheckError) -> Failure {
    match error {
        CheckError::Invalid(TokenError::Expired) => Failure::refused("expired", "the ID token has expired"),
        CheckError::UnknownKey | CheckError::Invalid(TokenError::Forged) => {
            Failure::refused("signature", "the ID token is not signed by a key of the provider")
        }
        CheckError::Invalid(TokenError::Malformed | TokenError::Revoked) => {
            Failure::refused("malformed", "`token` is not an ID token, or is not valid yet")
        }
    }
}
