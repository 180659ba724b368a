//! Serves the page of a project that has its own bundler, when `--page` names no server. The Vite plugin writes its server's URL to a file
//! in the project, so Vite and `rookery dev` may start in any order.

use std::path::PathBuf;

use axum::extract::Request;
use axum::http::header::{CACHE_CONTROL, REFRESH};
use axum::response::{IntoResponse, Response};

use super::outside::OutsidePage;
use crate::script::site::Bundler;
use crate::script::{Script, types};

/// The name of the file to which `wasm-sdk/typescript/vite/vite.mjs` writes its server's URL, in its own folder.
const URL_FILE: &str = "page-url";

#[derive(Debug, Clone)]
pub(super) struct BundledPage {
    url_file: PathBuf,
    pub(super) notice: String,
}

impl BundledPage {
    pub(super) fn of(script: &Script) -> Option<Self> {
        Bundler::of_page(script).map(|bundler| Self {
            url_file: script.root.join(types::DIR).join(URL_FILE),
            notice: bundler.notice(bundler.way_into_view()),
        })
    }

    /// Proxies a request to the bundler's development server. While that server's URL is unknown, it responds with a notice instead.
    pub(super) async fn answer(&self, request: Request, change: fn(&[u8]) -> Vec<u8>) -> Response {
        let waiting = |text: &str| ([(REFRESH, "2"), (CACHE_CONTROL, "no-store")], format!("{text}\n")).into_response();
        let url = tokio::fs::read_to_string(&self.url_file).await;
        match url.map(|url| url.parse::<OutsidePage>()) {
            Ok(Ok(page)) => page.forward_or_start(request, change).await,
            Ok(Err(why)) => waiting(why),
            Err(_) => waiting(&self.notice),
        }
    }
}
