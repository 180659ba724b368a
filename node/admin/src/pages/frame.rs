//! Serves the game's web page on the operators' listener, so that the console can show it in a timeline's iframe. An operator's tunnel may
//! reach no other listener.
//!
//! Invariant: every file of the game is served here with a sandbox in its security policy. So no document of the game has the console's
//! origin, in a frame or in a tab of its own, and `ops::access` refuses its requests to the API. No header that a game has set is sent on
//! this listener.

use axum::body::{Body, to_bytes};
use axum::extract::{Request, State};
use axum::http::header::{
    ACCEPT_ENCODING, ACCESS_CONTROL_ALLOW_ORIGIN, CACHE_CONTROL, CONTENT_LENGTH, CONTENT_SECURITY_POLICY, ETAG,
    IF_MATCH, IF_NONE_MATCH, IF_RANGE, RANGE,
};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::{Json, Router};
use rookery_config::Config;
use serde_json::{Value, json};
use tower::ServiceExt;

use super::fallback::is_under;

/// The environment variable in which `rookery dev` passes its nodes the URL of the project's page.
pub const PROJECT_PAGE: &str = "ROOKERY_PAGE_FOR_TIMELINES";

/// The security policy of a game's page in the console. It may load scripts, pictures and fonts from anywhere, but connect only to where it
/// came from.
pub const POLICY: &str = "connect-src 'self' data: blob:; frame-src 'none'; object-src 'none'; form-action 'none'";

const SCRIPT: &str = concat!(
    "<script>",
    include_str!("../../../assets/console/sandbox.js"),
    "</script>"
);

/// The response headers that are forwarded with a game's file. `node.page_headers` cannot set any of them. A game's own headers are
/// dropped, since they could, for example, clear the console's storage.
const PASSED: [&str; 12] = [
    "accept-ranges",
    "cache-control",
    "content-encoding",
    "content-length",
    "content-range",
    "content-type",
    "etag",
    "location",
    "rookery-page",
    "server-timing",
    "vary",
    "x-content-type-options",
];

/// The size limit of a game's HTML document, which has to be rewritten in memory.
const DOCUMENT_BYTES_MAX: usize = 32 << 20;

#[derive(Clone)]
enum Page {
    /// This node serves the game's page itself. Holds the routes that serve it to players.
    Own(Router),
    /// The URL of the project's page under `rookery dev`, at an origin that serves nothing else.
    Project(String),
}

/// Adds the game's page to the routes of the operators' listener. `page` serves it to players, and may have no routes.
pub fn around(ops: Router, page: Router, config: &Config) -> Router {
    let project = std::env::var(PROJECT_PAGE).ok().filter(|_| config.node.playground);
    let page = project.map_or(Page::Own(page), Page::Project);
    Router::new()
        .fallback_service(ops)
        .layer(from_fn_with_state(page, serve))
}

/// Inserts a script at the start of an HTML document, but after the doctype, without which a browser would lay it out differently.
pub fn with_script(html: &[u8], script: &str) -> Vec<u8> {
    let doctype = html.windows(9).position(|word| word.eq_ignore_ascii_case(b"<!doctype"));
    let end = doctype.and_then(|at| Some(at + html[at..].iter().position(|byte| *byte == b'>')? + 1));
    let mark = if html.starts_with("\u{feff}".as_bytes()) { 3 } else { 0 };
    let (before, after) = html.split_at(end.unwrap_or(mark));
    [before, script.as_bytes(), after].concat()
}

async fn serve(State(page): State<Page>, request: Request, next: Next) -> Response {
    let path = request.uri().path().trim_start_matches('/');
    if request.method() != Method::GET || is_under(path, "v1") {
        return next.run(request).await;
    }
    match (path, &page) {
        ("console/", _) => return page.allowed_in(next.run(request).await),
        ("console/page.json", _) => {
            return ([(CACHE_CONTROL, "no-store")], Json(page.describe().await)).into_response();
        }
        ("console/page/", Page::Own(routes)) => return document(routes).await,
        (_, Page::Own(routes)) => {
            if let Some(path) = path.strip_prefix("console/page/") {
                return file(routes, path, request.headers()).await;
            }
            // Bundlers name assets from the root. None of the listener's own paths there has an extension.
            if path.contains('.') && !is_under(path, "console") {
                let answer = file(routes, path, request.headers()).await;
                if answer.status() != StatusCode::NOT_FOUND {
                    return answer;
                }
            }
        }
        (_, Page::Project(_)) => {}
    }
    next.run(request).await
}

impl Page {
    async fn describe(&self) -> Value {
        match self {
            Self::Own(routes) => {
                let exists = file(routes, "", &HeaderMap::new()).await.status() != StatusCode::NOT_FOUND;
                json!({"url": exists.then_some("page/")})
            }
            Self::Project(url) => json!({"url": url}),
        }
    }

    /// Extends the console's security policy so that it may frame the game page's origin. This also keeps the frame on that origin.
    fn allowed_in(&self, mut console: Response) -> Response {
        let source = match self {
            Self::Own(_) => "'self'".into(),
            Self::Project(url) => url.split('/').take(3).collect::<Vec<_>>().join("/"),
        };
        if let Some(policy) = console.headers_mut().get_mut(CONTENT_SECURITY_POLICY)
            && let Ok(wider) =
                HeaderValue::from_bytes(&[policy.as_bytes(), b"; frame-src ", source.as_bytes()].concat())
        {
            *policy = wider;
        }
        console
    }
}

/// Returns a file of the active game release. No cookies are forwarded either way, as a game on another port of this host shares them.
async fn file(routes: &Router, path: &str, headers: &HeaderMap) -> Response {
    let Ok(mut request) = Request::get(format!("/{path}")).body(Body::empty()) else {
        return StatusCode::NOT_FOUND.into_response();
    };
    let passed = [ACCEPT_ENCODING, IF_MATCH, IF_NONE_MATCH, IF_RANGE, RANGE]
        .map(|name| Some((name.clone(), headers.get(name)?.clone())));
    request.headers_mut().extend(passed.into_iter().flatten());
    let Ok(mut answer) = routes.clone().oneshot(request).await;
    let all = std::mem::take(answer.headers_mut());
    let passed = all.iter().filter(|(name, _)| PASSED.contains(&name.as_str()));
    answer
        .headers_mut()
        .extend(passed.map(|(name, value)| (name.clone(), value.clone())));
    let policy = format!("sandbox allow-scripts; frame-ancestors 'self'; {POLICY}");
    // To a document without an origin, even its own modules are of another one.
    let added = [(CONTENT_SECURITY_POLICY, &*policy), (ACCESS_CONTROL_ALLOW_ORIGIN, "*")];
    (added, answer).into_response()
}

async fn document(routes: &Router) -> Response {
    let (mut head, body) = file(routes, "", &HeaderMap::new()).await.into_parts();
    if head.status != StatusCode::OK {
        return (head, body).into_response();
    }
    let Ok(html) = to_bytes(body, DOCUMENT_BYTES_MAX).await else {
        return (
            StatusCode::BAD_GATEWAY,
            "index.html cannot be read, or is larger than 32 MiB\n",
        )
            .into_response();
    };
    for name in [CONTENT_LENGTH, ETAG] {
        head.headers.remove(name);
    }
    let html = with_relative_links(&String::from_utf8_lossy(&html));
    Response::from_parts(head, with_script(html.as_bytes(), SCRIPT).into())
}

/// Makes absolute paths in `src` and `href` attributes relative. A proxy may forward only `/console/` and `/v1/`, or add a prefix.
fn with_relative_links(html: &str) -> String {
    [" src=\"", " href=\""].iter().fold(html.into(), |html, name| {
        let all = html.replace(&format!("{name}/"), &format!("{name}./"));
        all.replace(&format!("{name}.//"), &format!("{name}//"))
    })
}

#[cfg(test)]
mod tests {
    use super::super::tests::{fetch_from, header};
    use super::super::{console, folder};
    use super::*;

    async fn get(page: &Page, path: &str) -> (u16, String, String) {
        let routes = Router::new().fallback_service(console::routes(true));
        let routes = routes.layer(from_fn_with_state(page.clone(), serve));
        let (status, headers, body) = fetch_from(routes, &format!("GET {path} HTTP/1.1")).await;
        (status, header(&headers, "content-security-policy").into(), body)
    }

    #[tokio::test]
    async fn every_file_of_the_game_is_in_a_sandbox_and_none_replaces_the_consoles() {
        let dir = tempfile::tempdir().unwrap();
        let page = Page::Own(folder::routes(
            dir.path(),
            &rookery_config::Config::default(),
            crate::pages::copies::Copies::beside_others(std::env::temp_dir(), rookery_base::metrics::Metrics::new()),
        ));
        assert_eq!(get(&page, "/console/page.json").await.2, r#"{"url":null}"#);
        std::fs::create_dir(dir.path().join("console")).unwrap();
        for file in ["index.html", "a.svg", "metrics", "console/main.js"] {
            std::fs::write(dir.path().join(file), r#"<img src="/a.svg"><img src="//cdn/b">"#).unwrap();
        }
        assert_eq!(get(&page, "/console/page.json").await.2, r#"{"url":"page/"}"#);
        for path in ["/console/page/", "/console/page/a.svg", "/a.svg", "/index.html"] {
            let (status, policy, _) = get(&page, path).await;
            assert!(status == 200 && policy.starts_with("sandbox allow-scripts;"), "{path}");
        }
        let (.., html) = get(&page, "/console/page/?rookery-timeline").await;
        assert_eq!(html, format!(r#"{SCRIPT}<img src="./a.svg"><img src="//cdn/b">"#));
        for path in ["/console/main.js", "/metrics"] {
            assert!(!get(&page, path).await.2.contains("<img"), "{path}");
        }
    }

    #[tokio::test]
    async fn the_console_of_a_project_frames_only_its_page() {
        let (_, policy, _) = get(&Page::Project("http://127.0.0.1:7704/play/?a=1".into()), "/console/").await;
        assert!(policy.ends_with("; frame-src http://127.0.0.1:7704"), "{policy}");
    }
}
