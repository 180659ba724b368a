//! The web server of `rookery dev`. It serves the project's page, or an external one, at `/`. At `/dev` it serves the development view,
//! with two players and the playground (`wasm-sdk/typescript/view`, `node/assets/dev`).

use std::sync::Arc;

use axum::extract::{Path, Query, Request, State};
use axum::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST, ORIGIN};
use axum::http::{HeaderMap, Method, StatusCode};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get, post};
use axum::{Json, Router};
use rookery_admin::ops::LocalPeer;
use rookery_admin::ops::state::StateRequest;
use rookery_admin::ops::view::MatchView;
use rookery_admin::pages::fallback::{is_under, opens_page};
use rookery_admin::pages::folder::{SERVED_BY_NODE, content_type};
use rookery_admin::pages::frame;
use rookery_admin::pages::sending::PageFile;
use rookery_config::PageHeaders;
use rookery_protocol::MatchId;
use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::board::SharedBoard;
use super::bundled::BundledPage;
use super::nodes::Nodes;
use super::outside::OutsidePage;
use super::release::matches_of;
use super::{figures, headers};
use crate::local::process;
use crate::script::site::{CLIENT_JS, INDEX, STATE_JS};

macro_rules! files {
    ($($folder:literal: $($name:literal),+;)+) => { &[$($(($name, include_str!(concat!("../../../../", $folder, "/", $name)))),+),+] };
}

/// The development view's embedded files, by name. A node also serves the ones from `node/assets`, as its standalone playground page.
const FILES: &[(&str, &str)] = files! {
    "wasm-sdk/typescript/view": "bot.html", "view.ts", "datagrams.ts", "figures.ts", "network.ts", "player.ts", "published.ts", "storage.ts", "synced.ts";
    "clients/typescript/src/datagrams": "envelope.ts", "incoming.ts";
    "clients/typescript/src/state": "bits.ts";
    "node/assets/dev": "index.html", "view.css", "playground.css", "playground.js", "player.js", "payload.js";
    "node/assets/app": "elements.js";
    "node/assets": "style.css", "favicon.svg", "msgpack.js";
};

/// The import paths that are rewritten in the development view's files, with their replacements, since one folder serves all files.
const IMPORTS: [(&str, &str); 4] = [
    ("../../../clients/typescript/src/msgpack.ts", "./msgpack.js"),
    ("../../../clients/typescript/src/datagrams/", "./"),
    ("../state/bits.js", "./bits.ts"),
    ("./envelope.js", "./envelope.ts"),
];

/// The script that is injected into the game's page. It lets the development view give the page its own simulated network and storage
/// before the page's scripts run.
const HOOK: &str = "<script>parent.rookeryAdopt?.(window)</script>";

type Change = fn(&[u8]) -> Vec<u8>;

#[derive(Clone)]
struct Parts {
    board: SharedBoard,
    nodes: Arc<Nodes>,
    outside: Option<OutsidePage>,
}

pub(super) fn routes(
    board: SharedBoard,
    nodes: Arc<Nodes>,
    outside: Option<OutsidePage>,
    bundled: Option<BundledPage>,
) -> anyhow::Result<Router> {
    let mut routes = Router::new();
    for (name, text) in FILES
        .iter()
        .copied()
        .chain([("client.js", CLIENT_JS), ("state.js", STATE_JS)])
    {
        let text = if name.ends_with(".ts") {
            let flat = (IMPORTS.iter()).fold(text.to_owned(), |text, (from, to)| text.replace(from, to));
            rookery_script::to_javascript(name, &flat)?
        } else {
            text.into()
        };
        let path = match name {
            INDEX => "/dev".into(),
            "view.ts" => "/dev/main.js".into(),
            _ => format!("/dev/{name}"),
        };
        routes = routes.route(&path, get(move || async move { file(name, text.into_bytes()) }));
    }
    let page = page_routes(outside.clone(), bundled, with_hook);
    routes = routes
        .route_layer(middleware::map_response_with_state(Arc::clone(&board), isolate_view))
        .merge(page.layer(middleware::from_fn_with_state(Arc::clone(&board), add_headers)));
    let ops = (std::net::Ipv4Addr::LOCALHOST, nodes.ports[0].ops).into();
    let controls = Router::new()
        .route("/dev/state", get(state))
        .route("/dev/figures", get(figures))
        .route("/dev/matches/{id}/state", get(synced_state))
        .route("/dev/nodes/{index}/kill", post(kill))
        .route("/dev/restart", post(restart))
        .route("/dev/sleep/{skip_ms}", post(sleep))
        .route_layer(middleware::from_fn(only_own_account));
    Ok(routes
        .route("/v1/ws", any(to_node))
        .route("/v1/auth/{*call}", any(to_node))
        .route("/v1/reads/{*name}", any(to_node))
        .merge(controls)
        .layer(middleware::from_fn(only_own_pages))
        .with_state(Parts { board, nodes, outside })
        .merge(rookery_admin::pages::console::link("/dev/console", ops)))
}

/// Builds the routes that serve only the game's page, for the iframe of a match timeline. That origin has no access to the nodes or to the
/// development view's controls.
pub(super) fn frame_routes(
    board: SharedBoard,
    nodes: Arc<Nodes>,
    outside: Option<OutsidePage>,
    bundled: Option<BundledPage>,
) -> Router {
    let confine = async |answer: Response| ([(CONTENT_SECURITY_POLICY, frame::POLICY)], answer);
    page_routes(outside.clone(), bundled, <[u8]>::to_vec)
        // An outside server may pass these on to a node.
        .route("/v1/{*call}", any(StatusCode::NOT_FOUND))
        .layer(middleware::map_response(confine))
        .layer(middleware::from_fn(only_own_pages))
        .with_state(Parts { board, nodes, outside })
}

/// Builds the routes for the game's page, from an external server, a bundler's server or Rookery's build. `change` transforms the HTML.
fn page_routes(outside: Option<OutsidePage>, bundled: Option<BundledPage>, change: Change) -> Router<Parts> {
    let routes = Router::new();
    match (outside, bundled) {
        (Some(page), _) => routes.fallback(async move |request: Request| page.forward_or_start(request, change).await),
        (None, Some(page)) => routes.fallback(async move |request: Request| page.answer(request, change).await),
        (None, None) => routes
            .route(
                "/",
                get(move |parts, headers| page(parts, Path(INDEX.into()), headers, change)),
            )
            .route(
                "/{*path}",
                get(move |parts, path, headers| page(parts, path, headers, change)),
            ),
    }
}

async fn isolate_view(State(board): State<SharedBoard>, mut answer: Response) -> Response {
    answer.headers_mut().extend(headers::of_view(&board.lock().headers));
    answer
}

async fn add_headers(State(board): State<SharedBoard>, request: Request, next: Next) -> Response {
    let added = headers::of_page(&board.lock().headers, request.headers());
    let mut answer = next.run(request).await;
    answer.headers_mut().extend(added);
    answer
}

/// Middleware that rejects requests from other origins and for other host names. Other sites in the author's browser must not use the
/// view's controls, or read the sources through a host name of their own.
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

/// Refuses other accounts of this machine, for whom this process would otherwise act as the nodes' operator.
async fn only_own_account(request: Request, next: Next) -> Response {
    match LocalPeer::check(request.extensions(), &[]) {
        Ok(()) => next.run(request).await,
        Err(who) => {
            let message = format!("{who}: this is served only to root and to the user who runs `rookery dev`\n");
            (StatusCode::FORBIDDEN, message).into_response()
        }
    }
}

fn is_own(headers: &HeaderMap) -> bool {
    let header = |name| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let host = header(HOST).unwrap_or_default();
    matches!(host.split(':').next(), Some("127.0.0.1" | "localhost"))
        && header(ORIGIN).is_none_or(|origin| origin.strip_prefix("http://") == Some(host))
}

/// Proxies a request to a node. This supports a page that uses its own origin as the game server, which works when a node serves the page.
async fn to_node(State(parts): State<Parts>, request: Request) -> Response {
    let index = parts.nodes.ready().first().copied().unwrap_or(0);
    match parts.nodes.ports[usize::from(index)]
        .client_url()
        .parse::<OutsidePage>()
    {
        Ok(node) => node.forward(request, <[u8]>::to_vec).await,
        Err(why) => (StatusCode::BAD_GATEWAY, why).into_response(),
    }
}

/// Serves a file of the project's page. A single-page app's path gets `index.html`, as from a node with `node.page_fallback`.
async fn page(State(parts): State<Parts>, Path(path): Path<String>, headers: HeaderMap, change: Change) -> Response {
    let site = parts.board.lock().site.clone();
    let read = |path: &str| Some((path.to_owned(), block_in_place(|| site.as_ref()?.read(path))?));
    let has_fallback = opens_page(&path, &headers) && !is_under(&path, "dev");
    let index = || read(&format!("{}/{INDEX}", path.strip_suffix('/')?));
    let (path, bytes) = match read(&path)
        .or_else(index)
        .or_else(|| has_fallback.then(|| read(INDEX))?)
    {
        Some((path, html)) if path.ends_with(".html") => (path, change(&html)),
        Some((path, bytes)) if path.ends_with(".ts") => return file(&path, bytes),
        Some(found) => found,
        None => {
            let text = "client/ has no such file, or the project does not build\n";
            return (StatusCode::NOT_FOUND, text).into_response();
        }
    };
    // `add_headers` adds them, to an outside page too.
    let none = PageHeaders::default();
    let found = block_in_place(|| PageFile::in_memory(&path, bytes, &none));
    match found.send(&parts.nodes.copies, &Method::GET, &headers).await {
        Ok(mut answer) => {
            // A script would take its folder for the server's path.
            answer.headers_mut().remove(SERVED_BY_NODE);
            answer
        }
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{path}: {error}\n")).into_response(),
    }
}

fn with_hook(html: &[u8]) -> Vec<u8> {
    frame::with_script(html, HOOK)
}

fn file(name: &str, bytes: Vec<u8>) -> Response {
    // The view's TypeScript is served without its types.
    let kind = content_type(if name.ends_with(".ts") { "script.js" } else { name });
    ([(CONTENT_TYPE, kind.as_str()), (CACHE_CONTROL, "no-store")], bytes).into_response()
}

impl Parts {
    /// Lists the live matches of all published modules. Blocks the calling thread.
    fn matches(&self) -> anyhow::Result<Vec<MatchView>> {
        let (modules, mut matches) = (self.board.lock().names(), Vec::new());
        for module in modules {
            matches.extend(matches_of(&self.nodes.ops()?, &module)?);
        }
        Ok(matches)
    }

    /// Lists the live matches, or none while a node is down, since listing would wait for a just killed node. Blocks the thread.
    fn matches_at_once(&self) -> Vec<MatchView> {
        let is_whole = self.nodes.ready().len() == self.nodes.ports.len();
        is_whole.then(|| self.matches().ok()).flatten().unwrap_or_default()
    }
}

async fn state(State(parts): State<Parts>) -> Json<Value> {
    let ready = parts.nodes.ready();
    let matches = block_in_place(|| parts.matches_at_once());
    let nodes = (0..).zip(&parts.nodes.ports).map(|(index, ports)| {
        let name = process::name(index);
        let owns = matches.iter().filter(|found| found.owner == name).count();
        let backs = matches.iter().filter(|found| found.backup.as_ref() == Some(&name)).count();
        json!({"name": name, "url": ports.client_url(), "is_ready": ready.contains(&index), "owns": owns, "backs": backs})
    });
    let board = parts.board.lock();
    let sleeps = matches.iter().any(may_sleep);
    let has_bot = board.site.as_ref().is_some_and(|site| site.has_bot());
    let start = parts.outside.as_ref().map_or("/", OutsidePage::start);
    let isolation = format!("{:?}", headers::of_view(&board.headers));
    Json(
        json!({"board": *board, "isolation": isolation, "has_bot": has_bot, "sleeps": sleeps, "start": start, "nodes": nodes.collect::<Vec<_>>()}),
    )
}

async fn figures(State(parts): State<Parts>) -> Json<Value> {
    Json(json!(block_in_place(|| figures::gather(
        &parts.nodes,
        &parts.matches_at_once()
    ))))
}

/// Serves a match's synced state. Responds with 204 while the match, its node or the seat is gone, as a browser would log an error status.
async fn synced_state(
    State(parts): State<Parts>,
    Path(id): Path<MatchId>,
    Query(request): Query<StateRequest>,
) -> Response {
    let query = request.seat.map(|seat| format!("?seat={seat}")).unwrap_or_default();
    let asked = || {
        parts
            .nodes
            .ops()
            .ok()?
            .get::<Value>(&format!("/v1/matches/{id}/state{query}"))
            .ok()
    };
    block_in_place(asked).map_or(StatusCode::NO_CONTENT.into_response(), |view| {
        Json(view).into_response()
    })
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

fn may_sleep(found: &MatchView) -> bool {
    found.awake.is_some() || found.sleep.is_some()
}

/// Puts to sleep all matches whose modules support sleeping, and advances their time by `skip_ms`.
async fn sleep(State(parts): State<Parts>, Path(skip_ms): Path<u64>) -> StatusCode {
    let tell = |line: String, is_error| parts.board.lock().tell(line, is_error);
    let slept = block_in_place(|| {
        for id in parts.matches()?.into_iter().filter(may_sleep).map(|found| found.id) {
            match (parts.nodes.ops()?).post::<Value>(&format!("/v1/matches/{id}/sleep"), json!({"skip_ms": skip_ms})) {
                Ok(_) => tell(
                    format!("match {id} has fallen asleep; players who are connected wake it"),
                    false,
                ),
                Err(error) => tell(format!("match {id}: {error}"), true),
            }
        }
        anyhow::Ok(())
    });
    if let Err(error) = slept {
        tell(format!("{error:#}"), true);
    }
    StatusCode::NO_CONTENT
}

/// Ends all matches, and makes the browser reload the pages.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hook_comes_first_in_any_document() {
        for (before, after) in [
            ("<!DOCTYPE html>", "<!-- <script> --><SCRIPT src=a.js></SCRIPT>"),
            ("\u{feff}<!-- mine -->\n<!doctype html>", "\n<html>"),
            ("\u{feff}", "<p>"),
            ("", ""),
        ] {
            let html = with_hook(format!("{before}{after}").as_bytes());
            assert_eq!(String::from_utf8(html).unwrap(), format!("{before}{HOOK}{after}"));
        }
    }
}
