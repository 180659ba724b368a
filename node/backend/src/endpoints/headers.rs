//! Which headers a module may send, and which ones it may read.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use hyper::header::{HOST, HeaderMap, HeaderName, HeaderValue, RETRY_AFTER, USER_AGENT};
use rookery_config::NODE_HEADERS;
use url::{Position, Url};

use super::{EndpointError, forbidden};

const COUNT_MAX: usize = 64;

/// Prefixes of header names that modules may not send. They could change the host, path, method or sender that a server or proxy sees.
const ROUTING: [&str; 11] = [
    "destination",
    "forwarded",
    "host",
    "proxy",
    "x-forwarded",
    "x-host",
    "x-http-method",
    "x-method-override",
    "x-original",
    "x-real-ip",
    "x-rewrite",
];

/// The response headers that are hidden from modules, because they carry a URL or a credential.
const HIDDEN: [&str; 6] = [
    "alt-svc",
    "content-location",
    "link",
    "location",
    "refresh",
    "set-cookie",
];

pub(super) fn of_operator(rules: &rookery_config::Endpoint) -> HeaderMap {
    let headers = rules.headers.0.iter().filter_map(|(name, value)| {
        let mut value = HeaderValue::from_bytes(value.expose().as_bytes()).ok()?;
        value.set_sensitive(true);
        Some((name.parse::<HeaderName>().ok()?, value))
    });
    headers.collect()
}

pub(super) fn of_module(wanted: BTreeMap<String, String>, operator: &HeaderMap) -> Result<HeaderMap, EndpointError> {
    if wanted.len() > COUNT_MAX {
        return Err(forbidden(format!("a request has at most {COUNT_MAX} headers")));
    }
    // Many servers take `_` in a name for `-`.
    let plain = |name: &HeaderName| name.as_str().replace(|c: char| !c.is_ascii_alphanumeric(), "-");
    let mut headers = HeaderMap::new();
    for (name, value) in wanted {
        let (Ok(name), Ok(value)) = (name.parse::<HeaderName>(), HeaderValue::from_bytes(value.as_bytes())) else {
            return Err(forbidden(
                "a header has a line end or another character that HTTP does not allow there",
            ));
        };
        let read = plain(&name);
        if NODE_HEADERS.contains(&read.as_str())
            || ROUTING.iter().any(|beginning| read.starts_with(beginning))
            || operator.keys().any(|set| plain(set) == read)
        {
            return Err(forbidden(format!("modules may not set the header {name}")));
        }
        headers.insert(name, value);
    }
    Ok(headers)
}

/// Adds the headers that every request has: `Host`, a default `User-Agent`, and the operator's, which replace any others of the same name.
pub(super) fn complete(headers: &mut HeaderMap, operator: &HeaderMap, base: &Url) {
    let host = &base[Position::BeforeHost..Position::AfterPort];
    headers.extend(host.parse::<HeaderValue>().ok().map(|host| (HOST, host)));
    let agent = HeaderValue::from_static(concat!("rookery/", env!("CARGO_PKG_VERSION")));
    headers.entry(USER_AGENT).or_insert(agent);
    headers.extend(operator.clone());
}

pub(super) fn for_module(answer: &HeaderMap) -> BTreeMap<&str, String> {
    let shown = answer.keys().filter(|name| !HIDDEN.contains(&name.as_str()));
    let joined = shown.map(|name| {
        let values = answer.get_all(name).iter();
        let values: Vec<_> = values.map(|value| String::from_utf8_lossy(value.as_bytes())).collect();
        (name.as_str(), values.join(", "))
    });
    joined.collect()
}

/// Parses a response's `Retry-After` header, in seconds or as a date, into the time to wait.
pub(super) fn retry_after(answer: &HeaderMap, now: SystemTime) -> Option<Duration> {
    let text = answer.get(RETRY_AFTER)?.to_str().ok()?.trim();
    match text.parse() {
        Ok(seconds) => Some(Duration::from_secs(seconds)),
        Err(_) => httpdate::parse_http_date(text).ok()?.duration_since(now).ok(),
    }
}
