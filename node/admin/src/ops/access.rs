//! Decides who a request to the operators' listener comes from, and what they may do.
//!
//! `ops.token` has all rights. If the node has no such token, the accounts that [`LocalPeer`] admits have all rights. A named token has its
//! classes of rights on every node. Web pages of another origin change nothing, whatever token they present.

use std::sync::Arc;

use axum::http::request::Parts;
use axum::http::{HeaderMap, Method};
use ring::hmac;
use ring::rand::SystemRandom;
use rookery_base::metrics::OpsRefusal;
use rookery_protocol::ErrorCode;
use rookery_protocol::error::Refusal;

use super::api::{Class, Need, Route};
use super::local::LocalPeer;
use crate::tokens::{Holder, NoHolder, PREFIX, Tokens};

/// The name of the caller who has all rights.
pub(super) const ROOT: &str = "ops.token";

/// The sender of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Caller {
    Root,
    Named(Holder),
}

impl Caller {
    pub(super) fn name(&self) -> Arc<str> {
        match self {
            Self::Root => ROOT.into(),
            Self::Named(holder) if self.modder().is_some() => format!("mod:{}", holder.name).into(),
            Self::Named(holder) => Arc::clone(&holder.name),
        }
    }

    /// The caller's name, if the caller is a modder.
    pub(super) fn modder(&self) -> Option<&Arc<str>> {
        match self {
            Self::Named(Holder { name, classes, .. }) if classes.contains(&Class::Mod) => Some(name),
            Self::Root | Self::Named(_) => None,
        }
    }

    pub(super) fn has(&self, class: Class) -> bool {
        match self {
            Self::Root => true,
            Self::Named(Holder { classes, .. }) => {
                classes.contains(&class) || class == Class::Release && classes.contains(&Class::Deploy)
            }
        }
    }
}

/// A refusal, and the reason under which it is counted.
pub(super) struct Denial(pub(super) OpsRefusal, pub(super) Refusal);

impl Denial {
    pub(super) fn new(reason: OpsRefusal, message: impl Into<String>) -> Self {
        let code = match reason {
            OpsRefusal::Token => ErrorCode::Unauthenticated,
            OpsRefusal::Class | OpsRefusal::Origin => ErrorCode::Forbidden,
            OpsRefusal::Store => ErrorCode::Unavailable,
        };
        Self(reason, Refusal::new(code, message))
    }
}

/// Authenticates and authorizes operators' requests. It keeps only an HMAC tag of `ops.token` under a random key, so the comparison takes
/// constant time whatever token is presented, of whatever length.
pub(super) struct Access {
    expected: Option<(hmac::Key, hmac::Tag)>,
    groups: Vec<String>,
    named: Option<Arc<Tokens>>,
}

impl Access {
    pub(super) fn new(token: Option<&str>, groups: &[String], named: Option<Arc<Tokens>>) -> Self {
        let expected = token.map(|token| {
            let key = hmac::Key::generate(hmac::HMAC_SHA256, &SystemRandom::new());
            let key = key.expect("the system gives random bytes");
            let tag = hmac::sign(&key, token.as_bytes());
            (key, tag)
        });
        Self {
            expected,
            groups: groups.to_vec(),
            named,
        }
    }

    /// Finds the sender of a request by its token, or else by its account.
    pub(super) async fn identify(&self, head: &Parts) -> Result<Caller, Denial> {
        let headers = &head.headers;
        let presented = bearer(headers);
        match (&self.expected, presented) {
            (None, _) => check_browser(headers)?,
            (Some(_), None) => {
                let remedy = "present the operators' token: `--token`, ROOKERY_OPS_TOKEN, or `Authorization: Bearer`";
                return Err(Denial::new(OpsRefusal::Token, remedy));
            }
            (Some((key, tag)), Some(token)) => {
                if hmac::verify(key, token.as_bytes(), tag.as_ref()).is_ok() {
                    return Ok(Caller::Root);
                }
            }
        }
        match (presented.filter(|token| token.starts_with(PREFIX)), &self.named) {
            (Some(token), Some(named)) => named.holder(token).await.map(Caller::Named).map_err(denial_of),
            (None, _) if self.expected.is_none() => self.check_account(head).map(|()| Caller::Root),
            (None, _) | (Some(_), None) => Err(Denial::new(OpsRefusal::Token, "this is not the operators' token")),
        }
    }

    /// Checks that a request without a token comes from an operator's account. Any account may read the metrics, since a collector has
    /// an account of its own.
    fn check_account(&self, head: &Parts) -> Result<(), Denial> {
        if head.uri.path() == "/metrics" && matches!(head.method, Method::GET | Method::HEAD) {
            return Ok(());
        }
        LocalPeer::check(&head.extensions, &self.groups).map_err(|who| {
            let groups = match &self.groups[..] {
                [] => "a group that you name in ops.group".to_owned(),
                groups => format!("{} (ops.group)", groups.join(", ")),
            };
            let message = format!(
                "{who}. Without a token this node serves only its own user, root, and the members of {groups}. Use such an account, \
                 present a named token, or set ops.token (upgrade step \"local operators\")"
            );
            Denial::new(OpsRefusal::Token, message)
        })
    }

    /// Checks that a caller may use a route.
    pub(super) fn admit(&self, caller: &Caller, route: &Route, headers: &HeaderMap) -> Result<(), Denial> {
        if route.method != Method::GET && is_cross_origin(headers) {
            let message = "a page of another origin may change nothing; a reverse proxy must pass on `Host` or `X-Forwarded-Host`";
            return Err(Denial::new(OpsRefusal::Origin, message));
        }
        match (caller.modder(), route.need == Class::Mod.into()) {
            (Some(_), false) => {
                return Err(Denial::new(
                    OpsRefusal::Class,
                    "a token of the class mod uses only the routes below /v1/mod",
                ));
            }
            (None, true) => {
                return Err(Denial::new(
                    OpsRefusal::Class,
                    "this needs a modder's token: `rookery operator add NAME --class mod`",
                ));
            }
            (Some(_), true) | (None, false) => {}
        }
        let Caller::Named(Holder { name, classes, .. }) = caller else {
            return Ok(());
        };
        match route.need {
            Need::Root => return Err(Denial::new(OpsRefusal::Class, "only ops.token may do this")),
            Need::Class(class) if !caller.has(class) => {
                let message = format!("this needs the class {class}, which the token of {name} does not have");
                let Denial(reason, refusal) = Denial::new(OpsRefusal::Class, message);
                return Err(Denial(reason, refusal.with("class", class.as_str())));
            }
            Need::Token if classes.contains(&Class::Release) => {
                return Err(Denial::new(
                    OpsRefusal::Class,
                    "a token of the class release uses only the routes of releases",
                ));
            }
            Need::Nothing | Need::Token | Need::Class(_) => {}
        }
        if route.is_audited() && self.named.as_ref().is_some_and(|named| named.is_stale()) {
            let message = "named tokens only read while the store does not answer, since they may have been revoked; use ops.token";
            return Err(Denial::new(OpsRefusal::Store, message));
        }
        Ok(())
    }
}

/// The token that a request presents.
pub(super) fn bearer(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = text(headers, "authorization")?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

pub(super) fn denial_of(why: NoHolder) -> Denial {
    match why {
        NoHolder::Unknown => Denial::new(OpsRefusal::Token, "this token is unknown, or was revoked"),
        NoHolder::Expired => Denial::new(OpsRefusal::Token, "this token has expired"),
        NoHolder::Unchecked => Denial::new(
            OpsRefusal::Store,
            "this token cannot be checked: the store does not answer",
        ),
    }
}

/// Returns a header's value. A value that is not text counts as present and empty.
fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name).map(|value| value.to_str().unwrap_or_default())
}

/// Whether a browser has sent a request for a page of another origin. Another port of the same host counts as another origin, since a
/// game's page may be served there.
///
/// Browsers send `Sec-Fetch-Site` only over HTTPS and to loopback, and `Origin` with every change. A page can set neither, nor can it set
/// `X-Forwarded-Host` without a preflight, which is never granted.
fn is_cross_origin(headers: &HeaderMap) -> bool {
    if let Some(site) = text(headers, "sec-fetch-site") {
        return !matches!(site, "same-origin" | "none");
    }
    let Some(origin) = text(headers, "origin") else {
        return false;
    };
    let Some((_, from)) = origin.split_once("://") else {
        return true;
    };
    // Each proxy of a chain appends to the header.
    let forwarded = text(headers, "x-forwarded-host").and_then(|hosts| hosts.split(',').next());
    let mut own = text(headers, "host").into_iter().chain(forwarded);
    !own.any(|host| host.trim().eq_ignore_ascii_case(from))
}

/// Rejects requests from foreign web pages when no token is configured. Any page that the operator visits could otherwise send requests to
/// loopback, from another origin or, after DNS rebinding, under its own host name. CLI commands pass, because they send no origin and an
/// address as the host.
fn check_browser(headers: &HeaderMap) -> Result<(), Denial> {
    let host = text(headers, "host").unwrap_or_default();
    let origin = text(headers, "origin");
    let is_same = origin.is_none_or(|origin| origin.split_once("://").is_some_and(|(_, from)| from == host));
    // A page names no origin when it asks for a picture, a script or a frame. A link may still be followed.
    let is_embedded = is_cross_origin(headers) && text(headers, "sec-fetch-dest").is_some_and(|to| to != "document");
    if is_same && !is_embedded && is_address(host) {
        return Ok(());
    }
    let message = "without a token the operators' listener serves no other origin and no host name; use its address";
    Err(Denial::new(OpsRefusal::Origin, message))
}

/// Whether a `Host` header is an address rather than a DNS name. Names are untrusted, as anybody can point one at this machine.
fn is_address(host: &str) -> bool {
    let name = host
        .rsplit_once(':')
        .map_or(host, |(name, port)| match port.parse::<u16>() {
            Ok(_) => name,
            Err(_) => host,
        });
    let bare = name.trim_start_matches('[').trim_end_matches(']');
    name.is_empty() || name == "localhost" || bare.parse::<std::net::IpAddr>().is_ok()
}
