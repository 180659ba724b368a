//! Serves the page of the active release, and the files of the other retained releases to the pages that are still open.
//!
//! Invariants: a request's path is only a key in a manifest, and never a path on disk. A node asks the database before it denies a file or
//! a release, since another node may know them already.
//!
//! Parts: `choice`* which release answers, `pin`* how a browser names its release, `cache` the content, `disk` its files. (* pure)

mod cache;
mod choice;
mod disk;
mod pin;

use std::io;
use std::ops::Range;
use std::sync::Arc;

use axum::body::{Body, Bytes};
use axum::extract::State;
use axum::http::header::{CACHE_CONTROL, RETRY_AFTER, SET_COOKIE, VARY};
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use axum::{Json, Router};
use futures_util::{StreamExt, TryStreamExt, stream};
use rookery_cluster::context::NodeContext;
use rookery_protocol::ErrorCode;
use rookery_protocol::error::Refusal;
use rookery_releases::manifest::{Blob, CHUNK_BYTES, sha256};
use rookery_releases::{Releases, Retained};

use self::cache::Cache;
use self::choice::{Choice, File, Wanted};
use self::pin::{Cookie, Purpose, ReleaseId};
use super::answer::{self, Head, INDEX, NOT_STORED, SERVED_BY_NODE};
use super::fallback::{Fallback, accepts_html};

/// How much of a file is read at a time, and so what a slow client holds beside the buffer of its connection.
const PIECE_BYTES: u64 = 128 << 10;

const NO_PAGE: &str =
    "This Rookery server has no page yet. Run `rookery deploy` in the folder of a game that has one.\n";

struct DeployedPage {
    context: Arc<NodeContext>,
    releases: Releases,
    cache: Arc<Cache>,
    cookie: Cookie,
}

/// The routes of the page, which come after all others of the listener. Starts the task that fills the cache.
pub fn routes(context: &Arc<NodeContext>, releases: &Releases) -> Router {
    let cache = Arc::new(Cache::new(Arc::clone(context), releases.clone()));
    context.spawn(Arc::clone(&cache).follow_releases());
    let page = DeployedPage {
        context: Arc::clone(context),
        releases: releases.clone(),
        cache,
        cookie: Cookie::of_cluster(&context.config().cluster.name),
    };
    Router::new()
        .route("/", any(serve))
        .route("/{*path}", any(serve))
        .with_state(Arc::new(page))
}

async fn serve(State(page): State<Arc<DeployedPage>>, method: Method, uri: Uri, headers: HeaderMap) -> Response {
    let Some(path) = answer::requested(&method, &uri) else {
        return answer::not_found();
    };
    let wanted = match pin::in_path(&path) {
        Some((release, path)) => Wanted {
            path,
            pin: Some(release),
            purpose: Purpose::Exact,
        },
        None => Wanted {
            path: &path,
            pin: page.cookie.read(&headers),
            purpose: Purpose::of(&path, &headers),
        },
    };
    let mut known = page.retained();
    let mut choice = wanted.choose(&known, page.fallback(&known, &path, &headers).as_deref());
    if wanted.suggests_lag(&known, &choice) {
        let is_current = page.releases.refresh().await;
        known = page.retained();
        choice = wanted.choose(&known, page.fallback(&known, &path, &headers).as_deref());
        if !is_current && wanted.needs_unknown_release(&known, &choice) {
            return unavailable();
        }
    }
    match choice {
        Choice::File(file) => page.answer(&file, wanted.purpose, &method, &headers).await,
        Choice::Folder => answer::into_folder(&uri),
        Choice::Missing if path == INDEX && accepts_html(&headers) => {
            (StatusCode::NOT_FOUND, [(CACHE_CONTROL, NOT_STORED)], NO_PAGE).into_response()
        }
        Choice::Missing => answer::not_found(),
    }
}

impl DeployedPage {
    fn retained(&self) -> Arc<Retained> {
        Arc::clone(&self.releases.retained().borrow())
    }

    /// The document of a single-page app, if this request may get it. The node's own setting wins.
    fn fallback(&self, retained: &Retained, path: &str, headers: &HeaderMap) -> Option<String> {
        let (config, active) = (self.context.config(), retained.active.as_ref()?);
        let fallback = Fallback {
            file: config
                .page_fallback()
                .or(active.settings.page_fallback.as_deref())?
                .into(),
            has_playground: config.node.playground,
        };
        fallback.answers(path, headers).then_some(fallback.file)
    }

    async fn answer(&self, file: &File<'_>, purpose: Purpose, method: &Method, headers: &HeaderMap) -> Response {
        let head = Head {
            path: file.path,
            len: file.blob.bytes,
            tag: &entity_tag(file.blob),
            caching: file.caching,
        };
        let (mut head, part) = head.answer(headers);
        let part = if method == Method::HEAD { 0..0 } else { part };
        // The cache has logged the cause.
        let Ok(body) = self.body(file.blob, part).await else {
            return unavailable();
        };
        if purpose == Purpose::Exact {
            // A script would take its folder for the server's path.
            head.headers_mut().remove(SERVED_BY_NODE);
        }
        let release = ReleaseId::of(file.release);
        let cookie = file.pins.then(|| [(SET_COOKIE, self.cookie.write(release, headers))]);
        let changing = (file.caching != answer::FOR_GOOD).then(|| {
            (
                [(VARY, "accept, cookie")],
                [("server-timing", format!("rookery-release;desc={release}"))],
            )
        });
        (cookie, changing, head.map(|()| body)).into_response()
    }

    /// Reads the first piece at once, so that a failure can still be told by the status. A later one breaks the connection.
    async fn body(&self, blob: &Blob, part: Range<u64>) -> io::Result<Body> {
        let (cache, chunks) = (Arc::clone(&self.cache), Arc::clone(&blob.chunks));
        let read = move |(index, within): (usize, Range<usize>)| Arc::clone(&cache).read(chunks[index], within);
        let mut rest = stream::iter(pieces(part)).then(read).boxed();
        let first: Option<Bytes> = rest.try_next().await?;
        Ok(Body::from_stream(stream::iter(first.map(Ok)).chain(rest)))
    }
}

/// Cuts a part of a file into pieces, each as the index of a chunk and a range within it.
fn pieces(part: Range<u64>) -> impl Iterator<Item = (usize, Range<usize>)> {
    const CHUNK: u64 = CHUNK_BYTES as u64;
    const { assert!(CHUNK.is_multiple_of(PIECE_BYTES)) };
    (part.start / PIECE_BYTES..part.end.div_ceil(PIECE_BYTES)).map(move |piece| {
        let (start, end) = (
            part.start.max(piece * PIECE_BYTES),
            part.end.min((piece + 1) * PIECE_BYTES),
        );
        let within = (start % CHUNK) as usize;
        ((start / CHUNK) as usize, within..within + (end - start) as usize)
    })
}

/// The tag depends on the content alone, so it holds on every node and over deploys.
fn entity_tag(blob: &Blob) -> String {
    let chunks: Vec<u8> = blob.chunks.iter().flat_map(|chunk| chunk.0).collect();
    format!("\"{:.32}\"", sha256(&chunks).to_string())
}

fn unavailable() -> Response {
    let refusal = Refusal::new(
        ErrorCode::Unavailable,
        "this node cannot get the file from the database now",
    );
    let headers = [(CACHE_CONTROL, NOT_STORED), (RETRY_AFTER, "1")];
    (StatusCode::SERVICE_UNAVAILABLE, headers, Json(refusal)).into_response()
}

#[cfg(test)]
mod tests;
