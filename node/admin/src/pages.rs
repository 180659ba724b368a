//! Serves the demo page, the playground and the [`console`]: files that are embedded in the binary, with entity tags. Only listed files
//! are served. The pages get their data over the client protocol, from `/v1/demo/cluster` and from `/v1/dev`. A game's own page is
//! found by [`folder`] or [`deployed`], and sent by [`sending`].

macro_rules! files {
    ($($path:literal, $kind:literal, $source:literal;)*) => {
        &[$(File { path: $path, kind: $kind, text: include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../assets/", $source)) }),*]
    };
}

mod answer;
pub mod console;
mod content;
pub mod copies;
pub mod deployed;
pub mod fallback;
pub mod folder;
pub mod frame;
pub mod live;
pub mod packing;
pub mod playground;
pub mod sending;

use std::io;
use std::path::Path;
use std::sync::Arc;

use axum::Router;
use axum::body::Bytes;
use axum::http::header::{
    ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, IF_MATCH,
    IF_NONE_MATCH, REFERRER_POLICY, VARY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::digest::{SHA256, digest};
use rookery_compression::{Accepted, Encoding, encode};
use rookery_platform::paths;
use tokio::sync::OnceCell;

/// The `Content-Security-Policy` of the embedded pages: only our own files may run or load. Connections to all hosts are allowed, because
/// the page may move to other nodes, whose addresses only the cluster knows.
const POLICY: HeaderValue = HeaderValue::from_static(
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self' http: https: ws: wss:; \
     base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
);

/// The embedded files' `Cache-Control`: browsers cache but always revalidate them, as mixed versions would not work after an upgrade.
const CACHING: HeaderValue = HeaderValue::from_static("no-cache");

/// The disk space that page files leave free for the database and the logs. On a small disk it is a twentieth of the disk instead.
const RESERVE_BYTES: u64 = 256 << 20;

struct File {
    path: &'static str,
    kind: &'static str,
    text: &'static str,
}

/// An embedded file, with the data that all responses for it share.
struct Served {
    file: &'static File,
    hash: String,
    policy: HeaderValue,
    /// The gzipped content, compressed on the first request that accepts gzip.
    gzipped: OnceCell<Bytes>,
}

/// The files of the playground page of `rookery dev`. They have their own paths, because a node may serve the demo too.
const PLAYGROUND: &[File] = files! {
    "/dev", "text/html; charset=utf-8", "dev/index.html";
    "/dev/style.css", "text/css; charset=utf-8", "style.css";
    "/dev/view.css", "text/css; charset=utf-8", "dev/view.css";
    "/dev/playground.css", "text/css; charset=utf-8", "dev/playground.css";
    "/dev/favicon.svg", "image/svg+xml", "favicon.svg";
    "/dev/main.js", "text/javascript; charset=utf-8", "dev/main.js";
    "/dev/playground.js", "text/javascript; charset=utf-8", "dev/playground.js";
    "/dev/player.js", "text/javascript; charset=utf-8", "dev/player.js";
    "/dev/payload.js", "text/javascript; charset=utf-8", "dev/payload.js";
    "/dev/msgpack.js", "text/javascript; charset=utf-8", "msgpack.js";
    "/dev/client.js", "text/javascript; charset=utf-8", "client.js";
    "/dev/elements.js", "text/javascript; charset=utf-8", "app/elements.js";
};

const FILES: &[File] = files! {
    "/", "text/html; charset=utf-8", "index.html";
    "/village", "text/html; charset=utf-8", "village.html";
    "/village.js", "text/javascript; charset=utf-8", "village.js";
    "/style.css", "text/css; charset=utf-8", "style.css";
    "/favicon.svg", "image/svg+xml", "favicon.svg";
    "/client.js", "text/javascript; charset=utf-8", "client.js";
    "/state.js", "text/javascript; charset=utf-8", "state.js";
    "/app.js", "text/javascript; charset=utf-8", "app.js";
    "/app/cluster.js", "text/javascript; charset=utf-8", "app/cluster.js";
    "/app/controls.js", "text/javascript; charset=utf-8", "app/controls.js";
    "/app/duel.js", "text/javascript; charset=utf-8", "app/duel.js";
    "/app/elements.js", "text/javascript; charset=utf-8", "app/elements.js";
    "/app/lobby.js", "text/javascript; charset=utf-8", "app/lobby.js";
    "/app/painter.js", "text/javascript; charset=utf-8", "app/painter.js";
    "/app/places.js", "text/javascript; charset=utf-8", "app/places.js";
    "/app/scores.js", "text/javascript; charset=utf-8", "app/scores.js";
    "/app/stand.js", "text/javascript; charset=utf-8", "app/stand.js";
    "/app/visit.js", "text/javascript; charset=utf-8", "app/visit.js";
    "/app/world.js", "text/javascript; charset=utf-8", "app/world.js";
    "/app/zones.js", "text/javascript; charset=utf-8", "app/zones.js";
};

/// The routes of the demo page, for the client listener.
pub fn routes() -> Router {
    routes_of(FILES)
}

fn routes_of(files: &'static [File]) -> Router {
    routes_under(POLICY, files)
}

fn routes_under(policy: HeaderValue, files: &'static [File]) -> Router {
    files.iter().fold(Router::new(), |router, file| {
        let served = Arc::new(Served {
            file,
            hash: URL_SAFE_NO_PAD.encode(&digest(&SHA256, file.text.as_bytes()).as_ref()[..15]),
            policy: policy.clone(),
            gzipped: OnceCell::new(),
        });
        router.route(
            file.path,
            get(move |headers: HeaderMap| async move { serve(&served, &headers).await }),
        )
    })
}

async fn serve(served: &Served, headers: &HeaderMap) -> Response {
    let Served { file, hash, .. } = served;
    let text = file.text.as_bytes();
    let is_gzipped =
        text.len() as u64 >= packing::COMPRESSED_FROM_BYTES && wants_gzip(headers) && !headers.contains_key(IF_MATCH);
    let (tag, weak) = match is_gzipped {
        true => (format!("\"{hash}-gzip\""), "W/"),
        false => (format!("\"{hash}\""), ""),
    };
    let tag_value = HeaderValue::try_from(format!("{weak}{tag}")).expect("a quoted base64 text is a header value");
    let common = [
        (ETAG, tag_value),
        (CACHE_CONTROL, CACHING),
        (VARY, HeaderValue::from_static("accept-encoding")),
        (CONTENT_SECURITY_POLICY, served.policy.clone()),
        (X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
        (REFERRER_POLICY, HeaderValue::from_static("no-referrer")),
    ];
    if !is_wanted(headers, Some(&tag)) {
        return answer::changed();
    }
    if is_known(headers, &tag) {
        return (StatusCode::NOT_MODIFIED, common).into_response();
    }
    let kind = [(CONTENT_TYPE, HeaderValue::from_static(file.kind))];
    if !is_gzipped {
        return (common, kind, file.text).into_response();
    }
    let gzip = || tokio::task::spawn_blocking(move || encode(text, Encoding::Gzip).into());
    match served.gzipped.get_or_try_init(gzip).await {
        Ok(bytes) => (common, kind, [(CONTENT_ENCODING, "gzip")], bytes.clone()).into_response(),
        Err(_) => StatusCode::SERVICE_UNAVAILABLE.into_response(),
    }
}

/// Whether a request prefers gzip to no encoding.
pub(crate) fn wants_gzip(headers: &HeaderMap) -> bool {
    accepted(headers).best_of(&[Encoding::Gzip]) == Encoding::Gzip
}

fn accepted(headers: &HeaderMap) -> Accepted {
    let lines = headers.get_all(ACCEPT_ENCODING).iter();
    lines.fold(Accepted::default(), |accepted, line| {
        accepted.and(line.to_str().unwrap_or_default())
    })
}

/// Whether the browser already has this version (RFC 9110, 13.1.2: weak comparison, `*` matches anything).
fn is_known(headers: &HeaderMap, tag: &str) -> bool {
    tags(headers, IF_NONE_MATCH).any(|one| one == "*" || one.strip_prefix("W/").unwrap_or(one) == tag)
}

/// Whether `If-Match` allows the version with this strong tag, or one with a weak tag (RFC 9110, 13.1.1). It is evaluated first.
///
/// No file has a date of modification, so `If-Unmodified-Since` and `If-Modified-Since` are ignored, as 13.1.3 and 13.1.4 require.
fn is_wanted(headers: &HeaderMap, strong_tag: Option<&str>) -> bool {
    !headers.contains_key(IF_MATCH) || tags(headers, IF_MATCH).any(|one| one == "*" || Some(one) == strong_tag)
}

fn tags(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let lists = headers
        .get_all(name)
        .into_iter()
        .filter_map(|value| value.to_str().ok());
    lists.flat_map(|list| list.split(',')).map(str::trim)
}

/// Fails unless the disk that holds `dir` has room for `len` more bytes besides its reserve. Blocks.
fn ensure_room(dir: &Path, len: u64) -> io::Result<()> {
    match paths::disk_space(dir) {
        Some((free, total)) if free < len + RESERVE_BYTES.min(total / 20) => Err(io::Error::new(
            io::ErrorKind::StorageFull,
            format!("only {free} bytes of the disk are free"),
        )),
        Some(_) | None => Ok(()),
    }
}

#[cfg(test)]
mod tests;
