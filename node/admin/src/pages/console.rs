//! Serves the files of the console. They hold no data, so they need no token. They name each other and the API by relative URLs, so the
//! console also works under a proxy's prefix.
//!
//! Invariants: the console has no route of its own for data, and never parses a text as markup (`node/assets/console/dom.js`).

use std::net::SocketAddr;

use axum::http::header::{CACHE_CONTROL, HOST};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderValue};
use axum::response::Redirect;
use axum::routing::get;
use axum::{Json, Router};
use serde_json::json;

use super::{CACHING, File, routes_under};

/// The console's `Content-Security-Policy`: it may talk only to its own node, and no script can turn a string into markup.
const POLICY: HeaderValue = HeaderValue::from_static(
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; \
     form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
);

const FILES: &[File] = files! {
    "/console/", "text/html; charset=utf-8", "console/index.html";
    "/console/favicon.svg", "image/svg+xml", "favicon.svg";
    "/console/style.css", "text/css; charset=utf-8", "style.css";
    "/console/console.css", "text/css; charset=utf-8", "console/console.css";
    "/console/actions.js", "text/javascript; charset=utf-8", "console/actions.js";
    "/console/api.js", "text/javascript; charset=utf-8", "console/api.js";
    "/console/dom.js", "text/javascript; charset=utf-8", "console/dom.js";
    "/console/format.js", "text/javascript; charset=utf-8", "console/format.js";
    "/console/json.js", "text/javascript; charset=utf-8", "console/json.js";
    "/console/live.js", "text/javascript; charset=utf-8", "console/live.js";
    "/console/main.js", "text/javascript; charset=utf-8", "console/main.js";
    "/console/pages/audit.js", "text/javascript; charset=utf-8", "console/pages/audit.js";
    "/console/pages/boards.js", "text/javascript; charset=utf-8", "console/pages/boards.js";
    "/console/pages/cluster.js", "text/javascript; charset=utf-8", "console/pages/cluster.js";
    "/console/pages/content.js", "text/javascript; charset=utf-8", "console/pages/content.js";
    "/console/pages/holdings.js", "text/javascript; charset=utf-8", "console/pages/holdings.js";
    "/console/pages/jobs.js", "text/javascript; charset=utf-8", "console/pages/jobs.js";
    "/console/pages/match.js", "text/javascript; charset=utf-8", "console/pages/match.js";
    "/console/pages/matches.js", "text/javascript; charset=utf-8", "console/pages/matches.js";
    "/console/pages/mods.js", "text/javascript; charset=utf-8", "console/pages/mods.js";
    "/console/pages/modules.js", "text/javascript; charset=utf-8", "console/pages/modules.js";
    "/console/pages/player.js", "text/javascript; charset=utf-8", "console/pages/player.js";
    "/console/pages/players.js", "text/javascript; charset=utf-8", "console/pages/players.js";
    "/console/pages/queues.js", "text/javascript; charset=utf-8", "console/pages/queues.js";
    "/console/pages/timeline.js", "text/javascript; charset=utf-8", "console/pages/timeline.js";
    "/console/parts.js", "text/javascript; charset=utf-8", "console/parts.js";
    "/console/place.js", "text/javascript; charset=utf-8", "console/place.js";
    "/console/plots.js", "text/javascript; charset=utf-8", "console/plots.js";
    "/console/problems.js", "text/javascript; charset=utf-8", "console/problems.js";
    "/console/rollout.js", "text/javascript; charset=utf-8", "console/rollout.js";
    "/console/timeline/bar.js", "text/javascript; charset=utf-8", "console/timeline/bar.js";
    "/console/timeline/details.js", "text/javascript; charset=utf-8", "console/timeline/details.js";
    "/console/timeline/events.js", "text/javascript; charset=utf-8", "console/timeline/events.js";
    "/console/timeline/picture.js", "text/javascript; charset=utf-8", "console/timeline/picture.js";
};

/// The routes of the console's files, for the operators' listener. `needs_token` tells the page to begin by asking for one.
pub fn routes(needs_token: bool) -> Router {
    let access = move || async move { ([(CACHE_CONTROL, CACHING)], Json(json!({"needs_token": needs_token}))) };
    routes_under(POLICY, FILES)
        .route("/console", get(async || Redirect::temporary("console/")))
        .route("/console/access.json", get(access))
}

/// A route that leads from another listener to the console, for the links of the demo and the playground.
pub fn link(path: &str, ops: SocketAddr) -> Router {
    let redirect = move |headers: HeaderMap| async move { Redirect::temporary(&url(ops, &headers)) };
    Router::new().route(path, get(redirect))
}

/// Builds the console's URL. If the operators' listener is bound to all addresses, the URL has the host that the browser used.
fn url(ops: SocketAddr, headers: &HeaderMap) -> String {
    let asked = headers.get(HOST).map(HeaderValue::as_bytes);
    match asked.and_then(|host| Authority::try_from(host).ok()) {
        Some(asked) if ops.ip().is_unspecified() => format!("http://{}:{}/console/", asked.host(), ops.port()),
        Some(_) | None => format!("http://{ops}/console/"),
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{fetch_from, header};
    use super::*;

    #[tokio::test]
    async fn the_console_may_connect_only_to_its_node_and_redirects_keep_a_prefix() {
        let (status, headers, _) = fetch_from(routes(true), "GET /console/ HTTP/1.1").await;
        let policy = header(&headers, "content-security-policy");
        assert!(status == 200 && policy.contains("connect-src 'self';"), "{policy}");
        let (status, headers, _) = fetch_from(routes(true), "GET /console HTTP/1.1").await;
        assert_eq!((status, header(&headers, "location")), (307, "console/"));
    }

    #[tokio::test]
    async fn a_link_leads_to_the_operators_listener() {
        for (ops, expected) in [
            ("127.0.0.1:7702", "http://127.0.0.1:7702/console/"),
            ("0.0.0.0:9", "http://demo:9/console/"),
        ] {
            let (_, headers, _) = fetch_from(link("/here", ops.parse().unwrap()), "GET /here HTTP/1.1").await;
            assert_eq!(header(&headers, "location"), expected);
        }
    }
}
