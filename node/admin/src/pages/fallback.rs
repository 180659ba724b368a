//! Decides which requests without a file get the document of a single-page app (`node.page_fallback`). It serves nothing.
//!
//! Invariant: only a browser that opens a page gets it. A program that asks for a script, a picture or a route of the node must see a 404.

use axum::http::HeaderMap;
use axum::http::header::ACCEPT;
use rookery_config::Config;

/// File extensions that mark an asset, never a route of a single-page app. Others may be part of a name, as in `/players/ana.b`.
const ASSETS: [&str; 14] = [
    "avif", "css", "gif", "ico", "jpeg", "jpg", "js", "json", "map", "mjs", "png", "svg", "wasm", "webp",
];

/// The document of a single-page app, which is served for paths that match no file.
#[derive(Debug, Clone)]
pub(crate) struct Fallback {
    pub(super) file: String,
    /// Whether the node serves its playground at `/dev`, so that the fallback does not apply there.
    pub(super) has_playground: bool,
}

impl Fallback {
    pub(crate) fn of(config: &Config) -> Option<Self> {
        Some(Self {
            file: config.page_fallback()?.into(),
            has_playground: config.node.playground,
        })
    }

    /// Whether a GET or HEAD of a path that matches no file gets the fallback document.
    pub(super) fn answers(&self, path: &str, headers: &HeaderMap) -> bool {
        opens_page(path, headers) && !(self.has_playground && is_under(path, "dev"))
    }
}

/// Whether a GET or HEAD comes from a browser that opens a path of a single-page app. `path` is without its first `/`.
pub fn opens_page(path: &str, headers: &HeaderMap) -> bool {
    let is_hidden = path.split('/').any(|part| part.starts_with('.'));
    let ending = path.rsplit_once('.').map_or("", |(_, ending)| ending);
    let is_asset = ASSETS.iter().any(|asset| asset.eq_ignore_ascii_case(ending));
    accepts_html(headers) && !is_hidden && !is_asset && !is_under(path, "v1")
}

/// Whether a path without its first `/` is this folder or lies below it.
pub fn is_under(path: &str, folder: &str) -> bool {
    path.split('/').next() == Some(folder)
}

/// Whether the `Accept` header explicitly lists HTML. A wildcard does not count: browsers send one for scripts, pictures and `fetch`.
pub(super) fn accepts_html(headers: &HeaderMap) -> bool {
    let is_refusal = |parameter: &str| {
        let weight = parameter.strip_prefix("q=").or_else(|| parameter.strip_prefix("Q="));
        weight.is_some_and(|weight| weight.parse() == Ok(0.0_f32))
    };
    let lists = headers.get_all(ACCEPT).iter().filter_map(|value| value.to_str().ok());
    lists.flat_map(|list| list.split(',')).any(|range| {
        let mut parts = range.split(';').map(str::trim);
        parts.next().is_some_and(|kind| kind.eq_ignore_ascii_case("text/html")) && !parts.any(is_refusal)
    })
}
