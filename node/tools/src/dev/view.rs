//! The web server of a project: its page at `/`, and at `/dev` the view with two players (`script/view`).

use std::sync::Arc;

use axum::extract::{Path, Request, State};
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, HOST, ORIGIN};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use rookery_admin::ops::view::MatchView;
use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::board::SharedBoard;
use super::nodes::Nodes;
use super::release::matches_of;
use crate::local::process;
use crate::script::site::{CLIENT_JS, INDEX};

macro_rules! files {
    ($($name:literal),*) => { [$(($name, include_str!(concat!("../../../../script/view/", $name)))),*] };
}

const FILES: [(&str, &str); 6] = files!(
    "index.html",
    "bot.html",
    "view.css",
    "view.ts",
    "network.ts",
    "player.ts"
);

/// Lets the view give a page a network and a storage of its own, before the page's scripts run.
const HOOK: &str = "<script>parent.rookeryAdopt?.(window)</script>";

#[derive(Clone)]
struct Parts {
    board: SharedBoard,
    nodes: Arc<Nodes>,
}

pub(super) fn routes(board: SharedBoard, nodes: Arc<Nodes>) -> anyhow::Result<Router> {
    let mut routes = Router::new();
    for (name, text) in FILES.into_iter().chain([("client.js", CLIENT_JS)]) {
        let text = if name.ends_with(".ts") {
            rookery_script::to_javascript(name, text)?
        } else {
            text.into()
        };
        let path = if name == INDEX {
            "/dev".into()
        } else {
            format!("/dev/{name}")
        };
        routes = routes.route(&path, get(move || async move { file(name, text.into_bytes()) }));
    }
    Ok(routes
        .route("/dev/state", get(state))
        .route("/dev/nodes/{index}/kill", post(kill))
        .route("/dev/restart", post(restart))
        .route("/", get(|parts| page(parts, Path(INDEX.into()))))
        .route("/{*path}", get(page))
        .layer(middleware::from_fn(only_own_pages))
        .with_state(Parts { board, nodes }))
}

/// Other sites in the author's browser may neither press the buttons nor, under a name of theirs, read the sources.
async fn only_own_pages(request: Request, next: Next) -> Response {
    match is_own(request.headers()) {
        true => next.run(request).await,
        false => (
            StatusCode::FORBIDDEN,
            "this is served to pages of 127.0.0.1 and localhost only\n",
        )
            .into_response(),
    }
}

fn is_own(headers: &HeaderMap) -> bool {
    let header = |name| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let host = header(HOST).unwrap_or_default();
    matches!(host.split(':').next(), Some("127.0.0.1" | "localhost"))
        && header(ORIGIN).is_none_or(|origin| origin.strip_prefix("http://") == Some(host))
}

async fn page(State(parts): State<Parts>, Path(path): Path<String>) -> Response {
    let site = parts.board.lock().site.clone();
    match site.and_then(|site| block_in_place(|| site.read(&path))) {
        Some(html) if path == INDEX => {
            let html = String::from_utf8_lossy(&html).replacen("<script", &format!("{HOOK}<script"), 1);
            file(INDEX, html.into_bytes())
        }
        Some(bytes) => file(&path, bytes),
        None => (
            StatusCode::NOT_FOUND,
            "client/ has no such file, or the project does not build\n",
        )
            .into_response(),
    }
}

fn file(name: &str, bytes: Vec<u8>) -> Response {
    // Browsers find out the kinds of pictures, sounds and fonts by themselves.
    let kind = match name.to_ascii_lowercase().rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("js" | "mjs" | "ts") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("json") => "application/json",
        Some("svg") => "image/svg+xml",
        Some("wasm") => "application/wasm",
        _ => "application/octet-stream",
    };
    ([(CONTENT_TYPE, kind), (CACHE_CONTROL, "no-store")], bytes).into_response()
}

impl Parts {
    /// Blocks.
    fn matches(&self) -> anyhow::Result<Vec<MatchView>> {
        let module = self.board.lock().module.clone();
        module.map_or(Ok(Vec::new()), |module| matches_of(&self.nodes.ops()?, &module))
    }
}

async fn state(State(parts): State<Parts>) -> Json<Value> {
    let ready = parts.nodes.ready();
    // A list waits for a node that has just been killed.
    let is_whole = ready.len() == parts.nodes.ports.len();
    let matches = is_whole
        .then(|| block_in_place(|| parts.matches()).ok())
        .flatten()
        .unwrap_or_default();
    let nodes = (0..).zip(&parts.nodes.ports).map(|(index, ports)| {
        let name = process::name(index);
        let owns = matches.iter().filter(|found| found.owner == name).count();
        let backs = matches.iter().filter(|found| found.backup.as_ref() == Some(&name)).count();
        json!({"name": name, "url": ports.client_url(), "is_ready": ready.contains(&index), "owns": owns, "backs": backs})
    });
    let board = parts.board.lock();
    let has_bot = board.site.as_ref().is_some_and(|site| site.has_bot());
    Json(json!({"board": *board, "has_bot": has_bot, "nodes": nodes.collect::<Vec<_>>()}))
}

async fn kill(State(parts): State<Parts>, Path(index): Path<u16>) -> StatusCode {
    if !parts.nodes.kill(index) {
        return StatusCode::CONFLICT;
    }
    parts.board.lock().tell(
        format!("{} is killed, and will be started again", process::name(index)),
        false,
    );
    StatusCode::NO_CONTENT
}

/// Ends all matches, and has the pages loaded again.
async fn restart(State(parts): State<Parts>) -> StatusCode {
    let ended = block_in_place(|| {
        for found in parts.matches()? {
            parts
                .nodes
                .ops()?
                .post::<Value>(&format!("/v1/matches/{}/end", found.id), json!({}))?;
        }
        anyhow::Ok(())
    });
    // The leader takes a moment to notice that a zone is gone.
    tokio::time::sleep(std::time::Duration::from_millis(1_200)).await;
    let ended = ended.and(parts.nodes.wait_for_worlds().await.map(drop));
    let mut board = parts.board.lock();
    match ended {
        Ok(()) => board.page = rand::random(),
        Err(error) => board.tell(format!("{error:#}"), true),
    }
    StatusCode::NO_CONTENT
}
