//! Serves the folder `node.page_dir`: a game's page, as `rookery build` or a bundler writes it. It lists no directories.
//!
//! Invariants: no file that is hidden or outside the folder is served, also not through a link. No answer names an absolute path, so the
//! page works under any path of a proxy.

use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use rookery_config::{Config, PageHeaders};
use rookery_platform::paths;
use tracing::warn;
use unicode_normalization::UnicodeNormalization;

use super::answer::{FOR_GOOD, REVALIDATED, into_folder, is_immutable, not_found, requested, vary_by};
pub use super::answer::{HASH_DIGITS, IMMUTABLE, SERVED_BY_NODE, content_type};
use super::content::{Content, Origin};
use super::copies::Copies;
use super::fallback::Fallback;
use super::sending::PageFile;

struct Folder {
    dir: PathBuf,
    fallback: Option<Fallback>,
    added: PageHeaders,
    copies: Arc<Copies>,
}

/// What a requested path within the served folder resolves to.
enum Entry {
    File(Content),
    Directory,
    Other,
}

/// The routes of the folder, with a node's fallback and headers.
pub fn routes(dir: &Path, config: &Config, copies: Arc<Copies>) -> Router {
    let folder = Folder {
        dir: dir.to_owned(),
        fallback: Fallback::of(config),
        added: config.node.page_headers.clone(),
        copies,
    };
    folder.routes()
}

/// Joins an untrusted path to a directory, as [`paths::below`] does. A name that is not found is also looked for in other Unicode
/// normalizations, since macOS may save `é` as `e` plus an accent. Blocks.
pub fn below_in_any_spelling(dir: &Path, path: &str) -> Option<PathBuf> {
    path.split('/').try_fold(dir.to_owned(), |dir, name| {
        let exact = paths::below(&dir, name)?;
        if name.is_ascii() || exact.exists() {
            return Some(exact);
        }
        let composed: String = name.nfc().collect();
        let names = dir.read_dir().ok()?.flatten().map(|entry| entry.file_name());
        let mut names = names.flat_map(OsString::into_string);
        paths::below(&dir, &names.find(|other| other.nfc().eq(composed.chars()))?)
    })
}

impl Folder {
    fn routes(self) -> Router {
        Router::new()
            .route("/", any(serve))
            .route("/{*path}", any(serve))
            .with_state(Arc::new(self))
    }

    /// Answers a request for `path`. `None` if the folder serves nothing at this path.
    async fn answer(&self, path: &str, caching: &'static str, request: &Parts) -> Option<Response> {
        let (file, below) = inside(&self.dir, path).await?;
        let answered = match open(file.clone(), below).await {
            Ok(Entry::File(content)) => {
                let sent = PageFile {
                    path,
                    content,
                    caching,
                    added: &self.added,
                };
                sent.send(&self.copies, &request.method, &request.headers).await
            }
            Ok(Entry::Directory) => Ok(into_folder(&request.uri)),
            Ok(Entry::Other) => Ok(not_found()),
            Err(error) => Err(error),
        };
        Some(or_failure(&file, answered))
    }
}

async fn serve(State(folder): State<Arc<Folder>>, request: Parts) -> Response {
    let Some(path) = requested(&request.method, &request.uri) else {
        return not_found();
    };
    let caching = if is_immutable(&path) { FOR_GOOD } else { REVALIDATED };
    if let Some(answer) = folder.answer(&path, caching, &request).await {
        return answer;
    }
    if let Some(fallback) = &folder.fallback
        && fallback.answers(&path, &request.headers)
        && let Some(mut answer) = folder.answer(&fallback.file, REVALIDATED, &request).await
    {
        vary_by(&mut answer, "accept");
        return answer;
    }
    not_found()
}

fn or_failure(file: &Path, answered: io::Result<Response>) -> Response {
    answered.unwrap_or_else(|error| {
        warn!(file = %file.display(), %error, "a file of the page cannot be read");
        StatusCode::INTERNAL_SERVER_ERROR.into_response()
    })
}

/// Resolves a request's path to a file or directory, if that may be served. Also returns its real path relative to the folder.
async fn inside(dir: &Path, path: &str) -> Option<(PathBuf, String)> {
    let (dir, path) = (dir.to_owned(), path.to_owned());
    let find = move || {
        let is_public = |path: &str| {
            path.split('/')
                .all(|part| part == ".well-known" || !part.starts_with('.'))
        };
        // Resolved for each request: the folder may be a link that a deployment turns to the next version.
        let dir = dir.canonicalize().ok().filter(|_| is_public(&path))?;
        let file = below_in_any_spelling(&dir, &path)?.canonicalize().ok()?;
        let below = paths::relative(&dir, &file)?;
        (!below.is_empty() && is_public(&below)).then_some((file, below))
    };
    tokio::task::spawn_blocking(find).await.ok()?
}

async fn open(file: PathBuf, below: String) -> io::Result<Entry> {
    let open = move || match file.metadata()?.file_type() {
        kind if kind.is_dir() => Ok(Entry::Directory),
        kind if kind.is_file() => Content::of_file(Origin::Path(below.into()), File::open(file)?).map(Entry::File),
        _ => Ok(Entry::Other),
    };
    tokio::task::spawn_blocking(open).await?
}

#[cfg(test)]
mod tests;
