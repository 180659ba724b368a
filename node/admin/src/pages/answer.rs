//! Holds the HTTP rules for serving a game's web page, from a folder or a game release: paths, content types, ranges and caching. It reads
//! no files.
//!
//! Invariant: no response contains an absolute path, so the page works under any path prefix of a proxy.

use std::ops::Range;
use std::path::Path;

use axum::Json;
use axum::http::header::{CACHE_CONTROL, IF_RANGE, RANGE, RETRY_AFTER, VARY};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use percent_encoding::percent_decode_str;
use rookery_protocol::ErrorCode;
use rookery_protocol::error::Refusal;

/// The response header that tells a game's page that a node is serving it, so that players can connect under the same path.
pub const SERVED_BY_NODE: &str = "rookery-page";

/// The fewest hexadecimal digits of the hash in the name of an [immutable](is_immutable) file.
pub const HASH_DIGITS: usize = 16;

/// What stands between the hash and the extension in the name of an [immutable](is_immutable) file.
pub const IMMUTABLE: &str = ".immutable";

/// The file that is served for a folder's path.
pub(super) const INDEX: &str = "index.html";

/// The `Cache-Control` value for a file that never changes.
pub(super) const FOR_GOOD: &str = "public, max-age=31536000, immutable";
pub(super) const REVALIDATED: &str = "no-cache";
pub(super) const PRIVATE: &str = "private, no-cache";
pub(super) const NOT_STORED: &str = "no-store";

/// Returns the private form of the `Cache-Control` value `caching`: the same for browsers, but shared caches do not store the response.
pub(super) fn unshared(caching: &'static str) -> &'static str {
    match caching {
        FOR_GOOD => "private, max-age=31536000, immutable",
        REVALIDATED => PRIVATE,
        other => other,
    }
}

/// Prepends header names to a response's `Vary` header.
pub(super) fn vary_by(answer: &mut Response, names: &'static str) {
    let others = answer.headers().get(VARY).and_then(|others| others.to_str().ok());
    let all = others.and_then(|others| format!("{names}, {others}").parse().ok());
    answer
        .headers_mut()
        .insert(VARY, all.unwrap_or(HeaderValue::from_static(names)));
}

/// The requested file's path, percent-decoded and without its leading `/`. It is unchecked: it may be hidden or lead outside the page.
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

/// Redirects a folder's path to the same path with a trailing `/`.
pub(super) fn into_folder(uri: &Uri) -> Response {
    let name = uri.path().rsplit('/').next().unwrap_or_default();
    let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    Redirect::temporary(&format!("./{name}/{query}")).into_response()
}

/// Whether a file's name declares that its content never changes, as `main-0f3a9c1b5d7e2468.immutable.js` does. Digits alone declare
/// nothing: they may be the id of a level, or of an asset that is built again.
pub(super) fn is_immutable(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    let stem = name.rsplit_once('.').and_then(|(stem, _)| stem.strip_suffix(IMMUTABLE));
    let hash = stem.and_then(|stem| stem.rsplit(['-', '.']).next());
    hash.is_some_and(|hash| hash.len() >= HASH_DIGITS && hash.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// The `Content-Type` of a file.
pub fn content_type(file: impl AsRef<Path>) -> String {
    match mime_guess::from_path(file).first_raw() {
        Some(kind) if kind.starts_with("text/") => format!("{kind}; charset=utf-8"),
        Some(kind) => kind.into(),
        None => "application/octet-stream".into(),
    }
}

/// The single byte range that a request asks for. `None` for any other request, which gets the whole file (RFC 9110, 14.2). Safari plays no
/// sound without range support.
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

/// The 503 response for a file that this node does not have yet.
pub(super) fn unavailable(why: &'static str) -> Response {
    let headers = [(CACHE_CONTROL, NOT_STORED), (RETRY_AFTER, "1")];
    (
        StatusCode::SERVICE_UNAVAILABLE,
        headers,
        Json(Refusal::new(ErrorCode::Unavailable, why)),
    )
        .into_response()
}

/// The 412 response for a client that has asked for another version of the file, as Firefox does when it resumes a download.
pub(super) fn changed() -> Response {
    (StatusCode::PRECONDITION_FAILED, [(CACHE_CONTROL, NOT_STORED)]).into_response()
}

/// The 404 response, the same as from a node that serves no page. It is not cached: during a deploy another node may have the file.
pub(super) fn not_found() -> Response {
    let refusal = Refusal::new(ErrorCode::UnknownType, "there is nothing at this path");
    (StatusCode::NOT_FOUND, [(CACHE_CONTROL, NOT_STORED)], Json(refusal)).into_response()
}
