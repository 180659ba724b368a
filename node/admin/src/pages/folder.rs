//! Serves the folder `node.page_dir`: a game's page, as `rookery build` or a bundler writes it. It lists no directories and compresses nothing.
//!
//! Invariants: no file that is hidden or outside the folder is served, also not through a link. No answer names an absolute path, so the
//! page works under any path of a proxy.

use std::io::{self, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http::header::VARY;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use rookery_platform::paths;
use tokio::fs::File;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncSeekExt};
use tracing::warn;

use super::answer::{FOR_GOOD, Head, REVALIDATED, has_hashed_name, into_folder, not_found, requested};
pub use super::answer::{HASH_DIGITS, SERVED_BY_NODE, content_type, is_hashed};
use super::fallback::Fallback;

const CHUNK_BYTES: usize = 64 << 10;

struct Folder {
    dir: PathBuf,
    fallback: Option<Fallback>,
}

/// The routes of the folder. All other routes of the listener come before them.
pub fn routes(dir: &Path) -> Router {
    routes_with(dir, None)
}

/// The routes of the folder, with a file for the paths of a single-page app.
pub fn routes_with(dir: &Path, fallback: Option<Fallback>) -> Router {
    let dir = dir.to_owned();
    Router::new()
        .route("/", any(serve))
        .route("/{*path}", any(serve))
        .with_state(Arc::new(Folder { dir, fallback }))
}

/// A body that is read as it is sent, up to the reader's end.
pub fn streamed(reader: impl AsyncRead + Send + Unpin + 'static) -> Body {
    Body::from_stream(futures_util::stream::try_unfold(reader, |mut reader| async {
        let mut chunk = Vec::with_capacity(CHUNK_BYTES);
        let len = reader.read_buf(&mut chunk).await?;
        io::Result::Ok((len > 0).then_some((chunk, reader)))
    }))
}

async fn serve(State(folder): State<Arc<Folder>>, method: Method, uri: Uri, headers: HeaderMap) -> Response {
    let Some(path) = requested(&method, &uri) else {
        return not_found();
    };
    if let Some(file) = inside(&folder.dir, &path).await {
        let caching = if has_hashed_name(&path) { FOR_GOOD } else { REVALIDATED };
        return or_failure(&file, answer(&file, &path, caching, &uri, &headers).await);
    }
    if let Some(fallback) = &folder.fallback
        && fallback.answers(&path, &headers)
        && let Some(file) = inside(&folder.dir, &fallback.file).await
    {
        let answered = answer(&file, &fallback.file, REVALIDATED, &uri, &headers).await;
        return ([(VARY, "accept")], or_failure(&file, answered)).into_response();
    }
    not_found()
}

fn or_failure(file: &Path, answered: io::Result<Response>) -> Response {
    answered.unwrap_or_else(|error| {
        warn!(file = %file.display(), %error, "a file of the page cannot be read");
        StatusCode::INTERNAL_SERVER_ERROR.into_response()
    })
}

/// The file or directory that a path means, if it may be served.
async fn inside(dir: &Path, path: &str) -> Option<PathBuf> {
    let (dir, path) = (dir.to_owned(), path.to_owned());
    let find = move || {
        let is_public = |path: &str| {
            path.split('/')
                .all(|part| part == ".well-known" || !part.starts_with('.'))
        };
        // Resolved for each request: the folder may be a link that a deployment turns to the next version.
        let dir = dir.canonicalize().ok().filter(|_| is_public(&path))?;
        let file = paths::below(&dir, &path)?.canonicalize().ok()?;
        let below = paths::relative(&dir, &file)?;
        (!below.is_empty() && is_public(&below)).then_some(file)
    };
    tokio::task::spawn_blocking(find).await.ok()?
}

async fn answer(
    file: &Path,
    path: &str,
    caching: &'static str,
    uri: &Uri,
    headers: &HeaderMap,
) -> io::Result<Response> {
    let kind = tokio::fs::metadata(file).await?.file_type();
    if kind.is_dir() {
        return Ok(into_folder(uri));
    }
    if !kind.is_file() {
        return Ok(not_found());
    }
    let mut file = File::open(file).await?;
    let metadata = file.metadata().await?;
    // Not the time of modification: images of containers give all versions the same, and index.html keeps its length.
    let (len, (major, minor)) = (metadata.len(), paths::version(&metadata));
    let tag = format!("\"{len:x}-{major:x}-{minor:x}\"");
    let (head, part) = Head {
        path,
        len,
        tag: &tag,
        caching,
    }
    .answer(headers);
    file.seek(SeekFrom::Start(part.start)).await?;
    Ok(head.map(|()| streamed(file.take(part.end - part.start))))
}

#[cfg(test)]
mod tests;
