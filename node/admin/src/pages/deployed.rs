//! Serves the web page of the active game release. Pages that are still open in a browser get the files of their own, older release while
//! it is retained.
//!
//! Invariants: a request's path is only a key in a manifest, never a path on disk. A node checks the database before it reports a file or a
//! release as missing, since another node may know it already.
//!
//! Parts: `choice` picks the release that answers, and `pin` tells which release a browser is on; both do no IO. `cache` holds the content,
//! and `disk` its files.

mod cache;
mod choice;
mod disk;
mod pin;

use std::ops::Range;
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::header::{CACHE_CONTROL, SET_COOKIE};
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use futures_util::{StreamExt, stream};
use rookery_cluster::context::NodeContext;
use rookery_releases::manifest::{Blob, CHUNK_BYTES, sha256};
use rookery_releases::{Releases, Retained};

use self::cache::Cache;
use self::choice::{Choice, File, Wanted};
use self::pin::{Cookie, Purpose, ReleaseId};
use super::answer::{self, INDEX, NOT_STORED, SERVED_BY_NODE};
use super::content::{self, Content, Origin, PIECE_BYTES};
use super::copies::Copies;
use super::fallback::{Fallback, accepts_html};
use super::sending::PageFile;

const NO_PAGE: &str =
    "This Rookery server has no page yet. Run `rookery deploy` in the folder of a game that has one.\n";

struct DeployedPage {
    context: Arc<NodeContext>,
    releases: Releases,
    cache: Arc<Cache>,
    copies: Arc<Copies>,
    cookie: Cookie,
}

/// The routes of the page, which come after all others of the listener. Starts the task that fills the cache.
pub fn routes(context: &Arc<NodeContext>, releases: &Releases, copies: Arc<Copies>) -> Router {
    let cache = Arc::new(Cache::new(Arc::clone(context), releases.clone()));
    context.spawn(Arc::clone(&cache).follow_releases(Arc::clone(&copies)));
    let page = DeployedPage {
        context: Arc::clone(context),
        releases: releases.clone(),
        cache,
        copies,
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

    /// The fallback document of a single-page app, if this request may get it. The node's own setting overrides the game release's.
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
        let own = &self.context.config().node.page_headers;
        let sent = PageFile {
            path: file.path,
            content: self.content(file.blob),
            caching: file.caching,
            added: &file.release.settings.page_headers.clone().under(own),
        };
        // The cache has logged the cause.
        let Ok(mut answer) = sent.send(&self.copies, method, headers).await else {
            return unavailable();
        };
        if purpose == Purpose::Exact {
            // A script would take its folder for the server's path.
            answer.headers_mut().remove(SERVED_BY_NODE);
        }
        let release = ReleaseId::of(file.release);
        let cookie = file.pins.then(|| [(SET_COOKIE, self.cookie.write(release, headers))]);
        let changing = (file.caching != answer::FOR_GOOD).then(|| {
            answer::vary_by(&mut answer, "accept, cookie");
            [("server-timing", format!("rookery-release;desc={release}"))]
        });
        (cookie, changing, answer).into_response()
    }

    fn content(&self, blob: &Blob) -> Content {
        let (cache, chunks) = (Arc::clone(&self.cache), Arc::clone(&blob.chunks));
        let read = move |(index, within): (usize, Range<usize>)| Arc::clone(&cache).read(chunks[index], within);
        // The version depends on the content alone, so it holds on every node and over deploys.
        let hashes: Vec<u8> = blob.chunks.iter().flat_map(|chunk| chunk.0).collect();
        Content {
            origin: Origin::Chunks(Arc::clone(&blob.chunks)),
            version: format!("{:.32}", sha256(&hashes).to_string()).into(),
            len: blob.bytes,
            reader: Arc::new(move |part| stream::iter(pieces(part)).then(read.clone()).boxed()),
        }
    }
}

/// Cuts a part of a file into pieces, each as the index of a chunk and a range within it.
fn pieces(part: Range<u64>) -> impl Iterator<Item = (usize, Range<usize>)> {
    const CHUNK: u64 = CHUNK_BYTES as u64;
    const { assert!(CHUNK.is_multiple_of(PIECE_BYTES)) };
    content::pieces(part).map(|Range { start, end }| {
        let within = (start % CHUNK) as usize;
        ((start / CHUNK) as usize, within..within + (end - start) as usize)
    })
}

fn unavailable() -> Response {
    answer::unavailable("this node cannot get the file from the database now")
}

#[cfg(test)]
mod tests;
