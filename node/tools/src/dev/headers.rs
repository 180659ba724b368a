//! Watches the HTTP headers that `rookery deploy` would ship with the project, and picks those for the development view and its iframes.

use std::path::PathBuf;

use axum::http::HeaderMap;
use axum::http::header::{CONTENT_SECURITY_POLICY, X_FRAME_OPTIONS};
use rookery_config::PageHeaders;

use super::board::SharedBoard;
use super::settings::Settings;

/// The cross-origin isolation headers, which the development view must share with the game's page. An iframe is isolated only if its parent
/// is, and only then can it reach its parent.
const OF_ISOLATION: [&str; 4] = [
    "cross-origin-embedder-policy",
    "cross-origin-opener-policy",
    "document-isolation-policy",
    "origin-agent-cluster",
];

/// Watches a settings file, and keeps the page's HTTP headers in the shared status (`Board`) in sync with it.
pub(super) struct HeadersWatcher {
    settings: Settings,
    board: SharedBoard,
}

impl HeadersWatcher {
    /// Starts watching the first of the `candidates` that exists. `of_nodes` is the nodes' configuration file, whose errors are not
    /// reported here because the nodes report them.
    pub(super) fn new(candidates: Vec<PathBuf>, board: SharedBoard, of_nodes: Option<PathBuf>) -> Self {
        let settings = Settings::new(candidates);
        let watcher = Self { settings, board };
        watcher.read(of_nodes);
        watcher
    }

    /// Checks the settings file, and makes the browser reload the pages if the headers have changed.
    pub(super) fn check(&mut self, of_nodes: Option<PathBuf>) {
        if self.settings.has_changed() && self.read(of_nodes) {
            self.board.lock().page = rand::random();
        }
    }

    /// Reads the page's headers from the settings file, and returns whether they have changed.
    fn read(&self, of_nodes: Option<PathBuf>) -> bool {
        let file = self.settings.file();
        let read = file.as_deref().map(PageHeaders::of_file).transpose();
        let mut board = self.board.lock();
        if let Some(file) = file.as_ref().filter(|_| file != of_nodes).map(|file| file.display()) {
            let notice =
                format!("only the page's headers are taken from {file}: for its other keys add --config {file}");
            board.tell(notice, false);
        }
        match read.map(Option::unwrap_or_default) {
            Ok(headers) => std::mem::replace(&mut board.headers, headers.clone()) != headers,
            Err(_) if file == of_nodes => false,
            Err(faults) => {
                board.tell(format!("{faults}\nthe page keeps the headers that it has"), true);
                false
            }
        }
    }
}

/// Returns the headers for the development view's own files: only the page's cross-origin isolation headers.
pub(super) fn of_view(headers: &PageHeaders) -> HeaderMap {
    let all = headers.to_map();
    let shared = all.iter().filter(|(name, _)| OF_ISOLATION.contains(&name.as_str()));
    shared.map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// Returns the headers for a file of the game's page. A request for an iframe gets none that could block the frame itself, or the script
/// that the development view injects.
pub(super) fn of_page(headers: &PageHeaders, request: &HeaderMap) -> HeaderMap {
    let mut all = headers.to_map();
    if request.get("sec-fetch-dest").is_some_and(|kind| kind == "iframe") {
        all.remove(CONTENT_SECURITY_POLICY);
        all.remove(X_FRAME_OPTIONS);
    }
    all
}
