//! Fetches and caches a provider's signing keys, by OpenID discovery or from a `jwt` platform's configuration. They are fetched again when
//! they are old or a token uses an unknown key.
//!
//! Unlike `issuer.rs` it has no background task: the check that needs keys fetches them, one fetch at a time. The intervals are the same.
//! While the issuer is unavailable, the last good keys stay in use.

use std::sync::Arc;
use std::time::Instant;

use arc_swap::ArcSwapOption;
use parking_lot::Mutex;
use rookery_config::{KeySource, ProviderKind};
use serde::de::DeserializeOwned;

use super::super::error::TokenError;
use super::super::external::{CheckError, KeySet};
use super::super::issuer::RefreshIntervals;
use super::jwt;
use super::proof::Failure;
use super::web::{Answer, Web, quote};

/// The placeholder for the tenant in the issuer of Microsoft Entra's multi-tenant discovery documents.
const TENANT: &str = "{tenantid}";

pub(super) struct Keys {
    intervals: RefreshIntervals,
    current: ArcSwapOption<Fetched>,
    /// The history of attempts to fetch the keys. The lock is held during a fetch, so only one runs at a time.
    attempts: Mutex<Attempts>,
}

struct Fetched {
    keys: KeySet,
    /// For a multi-tenant issuer, the issuer's name with the placeholder [`TENANT`] in it.
    of_tenants: Option<String>,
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
        let refused = |error| refused(error, web.service.kind);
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

    /// Whether the provider is multi-tenant, and `issuer` is the name under which it issues the tokens of `tenant`.
    pub(super) fn is_of_tenant(&self, issuer: &str, tenant: &str) -> bool {
        let current = self.current.load();
        let pattern = current.as_ref().and_then(|fetched| fetched.of_tenants.as_deref());
        let is_id = !tenant.is_empty() && tenant.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
        is_id && pattern.is_some_and(|pattern| pattern.replace(TENANT, tenant) == issuer)
    }

    fn check<C: DeserializeOwned>(&self, token: &str) -> Result<C, CheckError> {
        self.current
            .load()
            .as_ref()
            .ok_or(CheckError::UnknownKey)?
            .keys
            .claims(token)
    }

    /// Refetches the keys if they are old, so that one withdrawn by the issuer is no longer accepted. Other checks do not wait for this.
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
        let discovered = match web.service.kind == ProviderKind::Jwt {
            true => jwt::fetch_keys(web).map(|keys| Fetched {
                keys,
                of_tenants: None,
                at: Instant::now(),
            }),
            false => discover(web),
        };
        attempts.failure = match &discovered {
            Err(Failure::Unavailable(problem)) => Some((Instant::now(), problem.clone())),
            Ok(_) | Err(Failure::BadRequest(_) | Failure::Refused { .. } | Failure::Forbidden { .. }) => None,
        };
        self.current.store(Some(Arc::new(discovered?)));
        Ok(())
    }
}

/// Whether `issuer` is one of the provider's configured issuers, ignoring a trailing slash.
pub(super) fn is_issuer(web: Web<'_>, issuer: &str) -> bool {
    let is_same = |own: &String| own.trim_end_matches('/') == issuer.trim_end_matches('/');
    web.service.config.issuers().iter().any(is_same)
}

/// Reads the issuer's document and then its keys (OpenID Connect Discovery 1.0, section 4).
fn discover(web: Web<'_>) -> Result<Fetched, Failure> {
    if web.service.kind == ProviderKind::Apple {
        // Apple documents this URL, and has redirected its document. A mock behind `url` may have only the document.
        let answer = web.get(&web.url("/auth/keys"), None)?;
        if answer.status != 404 {
            return read_keys(answer, None);
        }
    }
    let document = web
        .get(&web.url("/.well-known/openid-configuration"), None)?
        .success()?;
    let issuer = document.text("/issuer")?;
    let names = ["common", "organizations", TENANT].map(|tenant| issuer.replace(TENANT, tenant));
    if !names.iter().any(|name| is_issuer(web, name)) {
        let problem = format!("it calls itself `{}`, which is not its `issuer`", quote(issuer));
        return Err(Failure::Unavailable(problem));
    }
    let Ok(KeySource::Url(url)) = document.text("/jwks_uri")?.parse() else {
        return Err(Failure::Unavailable("its `jwks_uri` is not an https:// URL".into()));
    };
    read_keys(web.get(&url, None)?, issuer.contains(TENANT).then(|| issuer.to_owned()))
}

fn read_keys(answer: Answer, of_tenants: Option<String>) -> Result<Fetched, Failure> {
    let published = answer.success()?.json.to_string();
    let keys = KeySet::read(published.as_bytes()).map_err(Failure::Unavailable)?;
    let at = Instant::now();
    Ok(Fetched { keys, of_tenants, at })
}

fn refused(error: CheckError, kind: ProviderKind) -> Failure {
    let (token, malformed) = match kind == ProviderKind::Jwt {
        true => (
            "token",
            "`token` is not a signed JWT, has no `exp`, or is not valid yet",
        ),
        false => ("ID token", "`token` is not an ID token, or is not valid yet"),
    };
    match error {
        CheckError::Invalid(TokenError::Expired) => Failure::refused("expired", format!("the {token} has expired")),
        CheckError::UnknownKey | CheckError::Invalid(TokenError::Forged) => Failure::refused(
            "signature",
            format!("the {token} is not signed by a key of the provider"),
        ),
        CheckError::Invalid(TokenError::Malformed | TokenError::Revoked) => Failure::refused("malformed", malformed),
    }
}
