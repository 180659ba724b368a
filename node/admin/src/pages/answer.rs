//! The HTTP of a game's page, whether its files are in a folder or in a release: paths, types, ranges and caching. It reads
//! no files.
//!
//! Invariant: no answer names an absolute path, so the page works under any path of a proxy.

use std::ops::Range;
use std::path::Path;

use axum::Json;
use axum::http::header::{CACHE_CONTROL, IF_RANGE, RANGE, RETRY_AFTER, VARY};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use percent_encoding::percent_decode_str;
use rookery_protocol::ErrorCode;
use rookery_protocol::error::Refusal;

/// The header by which a page knows that a node serves it, and so takes players under the same path.
pub const SERVED_BY_NODE: &str = "rookery-page";

/// The hexadecimal digits of a hash in a file's name. Words and dates may look like a shorter one.
pub const HASH_DIGITS: usize = 16;

/// The file that a folder's path means.
pub(super) const INDEX: &str = "index.html";

/// The values of `Cache-Control`.
pub(super) const FOR_GOOD: &str = "public, max-age=31536000, immutable";
pub(super) const REVALIDATED: &str = "no-cache";
pub(super) const PRIVATE: &str = "private, no-cache";
pub(super) const NOT_STORED: &str = "no-store";

/// The `Cache-Control` that browsers follow as they follow `caching`, and that keeps an answer out of shared caches.
pub(super) fn unshared(caching: &'static str) -> &'static str {
    match caching {
        FOR_GOOD => "private, max-age=31536000, immutable",
        REVALIDATED => PRIVATE,
        other => other,
    }
}

/// Puts names before those of an answer's `Vary`.
pub(super) fn vary_by(answer: &mut Response, names: &'static str) {
    let others = answer.headers().get(VARY).and_then(|others| others.to_str().ok());
    let all = others.and_then(|others| format!("{names}, {others}").parse().ok());
    answer
        .headers_mut()
        .insert(VARY, all.unwrap_or(HeaderValue::from_static(names)));
}

/// The file that a request asks for, without escapes and without its first `/`. The path may be hidden or lead out of the page.
pub(super) fn requested(method: &Method, uri: &Uri) -> Option<String> {
    let mut path = percent_decode_str(uri.path().strip_prefix('/')?)
        .decode_utf8()
        .ok()?
        .into_owned();
    if path.is_empty() || path.ends_with('/') {
        path.push_str(INDEX);
    }
    (matches!(*method, Method::GET | Method::HEAD) && !path.starts_with("v1/")).then_some(path)
}

/// The redirect that gives a folder's path its last `/`.
pub(super) fn into_folder(uri: &Uri) -> Response {
    let name = uri.path().rsplit('/').next().unwrap_or_default();
    let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    Redirect::temporary(&format!("./{name}/{query}")).into_response()
}

/// Whether the last part of a path [is hashed](is_hashed).
pub(super) fn has_hashed_name(path: &str) -> bool {
    is_hashed(path.rsplit('/').next().unwrap_or(path))
}

/// Whether a file's name has the hash of its content, as `main-0f3a9c1b5d7e2468.js` has.
pub(crate) fn is_hashed(name: &str) -> bool {
    let is_hash = |word: &str| {
        word.len() >= HASH_DIGITS
            && word.bytes().all(|byte| byte.is_ascii_hexdigit())
            && !word.bytes().all(|byte| byte.is_ascii_digit())
    };
    let stem = name.rsplit_once('.').map_or(name, |(stem, _)| stem);
    stem.rsplit(['-', '.']).next().is_some_and(is_hash)
}

/// The `Content-Type` of a file.
pub fn content_type(file: impl AsRef<Path>) -> String {
    match mime_guess::from_path(file).first_raw() {
        Some(kind) if kind.starts_with("text/") => format!("{kind}; charset=utf-8"),
        Some(kind) => kind.into(),
        None => "application/octet-stream".into(),
    }
}

/// The one range that a request asks for; Safari plays no sound without it. Any other request gets the whole file (RFC 9110, 14.2).
pub(super) fn range(headers: &HeaderMap, tag: &str, len: u64) -> Option<Range<u64>> {
    if len == 0 || headers.get(IF_RANGE).is_some_and(|version| version != tag) {
        return None;
    }
    let asked = http_range_header::parse_range_header(headers.get(RANGE)?.to_str().ok()?).ok()?;
    match &asked.validate(len).ok()?[..] {
        [one] => Some(*one.start()..one.end() + 1).filter(|part| !part.is_empty() && part.end <= len),
        _ => None,
    }
}

/// The answer for a file that the node will have later.
pub(super) fn unavailable(why: &'static str) -> Response {
    let headers = [(CACHE_CONTROL, NOT_STORED), (RETRY_AFTER, "1")];
    (
        StatusCode::SERVICE_UNAVAILABLE,
        headers,
        Json(Refusal::new(ErrorCode::Unavailable, why)),
    )
        .into_response()
}

/// The answer of a node without a page. It is not cached: during a deployment another node may have the file already.
pub(super) fn not_found() -> Response {
    let refusal = Refusal::new(ErrorCode::UnknownType, "there is nothing at this path");
    (StatusCode::NOT_FOUND, [(CACHE_CONTROL, NOT_STORED)], Json(refusal)).into_response()
}
