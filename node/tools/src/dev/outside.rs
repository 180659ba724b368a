//! An outside page, such as that of Vite's development server, served under the view's origin. Only there can the view give each frame a
//! network and a storage of its own.
//!
//! Each request has a connection of its own. A WebSocket, for the page's hot reloading, is a tunnel.

use std::str::FromStr;

use anyhow::Context;
use axum::body::Body;
use axum::extract::Request;
use axum::http::header::{
    ACCEPT, ACCEPT_ENCODING, CACHE_CONTROL, CONNECTION, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_SECURITY_POLICY,
    CONTENT_TYPE, EXPECT, HOST, LOCATION, ORIGIN, REFRESH, TRANSFER_ENCODING, X_FRAME_OPTIONS,
};
use axum::http::{HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use hyper_util::rt::TokioIo;
use rookery_admin::pages::fallback::{is_under, opens_page};
use rookery_admin::pages::packing::headers_of_unity;
use tokio::net::TcpStream;
use url::{Position, Url};

/// A document is held in memory. Other answers are streamed.
const DOCUMENT_BYTES_MAX: usize = 32 << 20;

/// The URL of a page that another program serves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutsidePage(Url);

impl FromStr for OutsidePage {
    type Err = &'static str;

    fn from_str(given: &str) -> Result<Self, Self::Err> {
        let url = match given.contains("://") {
            true => Url::parse(given),
            false => Url::parse(&format!("http://{}", given.trim())),
        };
        match url {
            Ok(url) if url.scheme() == "https" => Err("the page must be served without TLS, as http://localhost:5173"),
            Ok(url) if url.path() == "/dev" || url.path().starts_with("/dev/") => {
                Err("the path /dev is the view's own")
            }
            Ok(url) if url.scheme() == "http" => Ok(Self(url)),
            Ok(_) | Err(_) => Err("write it as http://localhost:5173"),
        }
    }
}

impl OutsidePage {
    /// The path, query and fragment of the URL that players open first.
    pub(super) fn start(&self) -> &str {
        &self.0[Position::BeforePath..]
    }

    /// Whether the page is served on this port of the loopback interface.
    pub(super) fn is_at(&self, port: u16) -> bool {
        self.0.port() == Some(port) && matches!(self.0.host_str(), Some("127.0.0.1" | "localhost"))
    }

    /// Proxies a request like [`OutsidePage::forward`]. If the server has nothing for a single-page app's path, it responds with the start
    /// document instead, because not every development server has such a fallback.
    pub(super) async fn forward_or_start(&self, request: Request, change: fn(&[u8]) -> Vec<u8>) -> Response {
        let path = request.uri().path().trim_start_matches('/');
        let is_read = matches!(*request.method(), Method::GET | Method::HEAD);
        let has_fallback = is_read && opens_page(path, request.headers()) && !is_under(path, "dev");
        let start = Request::builder().method(request.method()).uri(self.0.path());
        let start = start.header(ACCEPT, "text/html").body(Body::empty());
        let answer = self.forward(request, change).await;
        match start {
            Ok(start) if has_fallback && answer.status() == StatusCode::NOT_FOUND => self.forward(start, change).await,
            Ok(_) | Err(_) => answer,
        }
    }

    /// Proxies a request to the page's server. HTML documents in the response are transformed by `change`.
    pub(super) async fn forward(&self, request: Request, change: fn(&[u8]) -> Vec<u8>) -> Response {
        self.ask(request, change).await.unwrap_or_else(|error| {
            let text = format!(
                "{}: {error:#}\nIs the page's server running? This tries again by itself.\n",
                self.0
            );
            (
                StatusCode::BAD_GATEWAY,
                [(REFRESH, "2"), (CACHE_CONTROL, "no-store")],
                text,
            )
                .into_response()
        })
    }

    async fn ask(&self, mut request: Request, change: fn(&[u8]) -> Vec<u8>) -> anyhow::Result<Response> {
        let browser = hyper::upgrade::on(&mut request);
        let of_unity = headers_of_unity(request.uri().path());
        let mut answer = self.send(request).await?;
        if answer.status() == StatusCode::SWITCHING_PROTOCOLS {
            let server = hyper::upgrade::on(&mut answer);
            // It ends when either side does.
            tokio::spawn(async move {
                let (mut browser, mut server) = (TokioIo::new(browser.await?), TokioIo::new(server.await?));
                anyhow::Ok(tokio::io::copy_bidirectional(&mut browser, &mut server).await?)
            });
            return Ok(answer);
        }
        let (head, body) = answer.into_parts();
        let (status, mut headers) = (head.status, head.headers);
        for name in [CONNECTION, CONTENT_SECURITY_POLICY, TRANSFER_ENCODING, X_FRAME_OPTIONS] {
            headers.remove(name);
        }
        let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
        let is_document =
            status == StatusCode::OK && text(CONTENT_TYPE).is_some_and(|kind| kind.starts_with("text/html"));
        let location = text(LOCATION).and_then(|to| Url::parse(to).ok());
        if let Some(to) = location.filter(|to| to.origin() == self.0.origin()) {
            headers.insert(LOCATION, to[Position::BeforePath..].parse()?);
        }
        // Development servers know no inner type. A document at such a path is their fallback.
        if let Some((encoding, kind)) = of_unity
            && status == StatusCode::OK
            && !is_document
        {
            headers.insert(CONTENT_ENCODING, HeaderValue::from_static(encoding));
            headers.insert(CONTENT_TYPE, kind.parse()?);
        }
        if !is_document {
            return Ok((status, headers, body).into_response());
        }
        let document = axum::body::to_bytes(body, DOCUMENT_BYTES_MAX).await;
        let document = document.context("the document breaks off, or is larger than 32 MiB")?;
        headers.remove(CONTENT_LENGTH);
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        Ok((status, headers, Body::from(change(&document))).into_response())
    }

    /// Sends a request as the page's own origin would.
    async fn send(&self, mut request: Request) -> anyhow::Result<Response> {
        let headers = request.headers_mut();
        // A compressed document could not be changed.
        headers.remove(ACCEPT_ENCODING);
        headers.remove(EXPECT);
        headers.insert(HOST, self.0[Position::BeforeHost..Position::AfterPort].parse()?);
        if let Some(origin) = headers.get_mut(ORIGIN) {
            *origin = self.0.origin().ascii_serialization().parse()?;
        }
        let host = self.0.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let server = TcpStream::connect((host, self.0.port().unwrap_or(80))).await?;
        let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(server)).await?;
        // It ends with the answer.
        tokio::spawn(connection.with_upgrades());
        Ok(sender.send_request(request).await?.map(Body::new))
    }
}

#[cfg(test)]
mod tests {
    use axum::Router;
    use axum::http::HeaderMap;
    use axum::response::{Html, Redirect};
    use axum::routing::{get, post};
    use tokio::net::TcpListener;

    use super::*;

    async fn ask(page: &OutsidePage, method: &str, path: &str) -> (StatusCode, HeaderMap, String) {
        let request = Request::builder().method(method).uri(path);
        let request = request
            .header("origin", "http://127.0.0.1:7703")
            .body(Body::from("sent"));
        let (head, body) = page
            .forward(request.unwrap(), <[u8]>::to_ascii_uppercase)
            .await
            .into_parts();
        let body = axum::body::to_bytes(body, usize::MAX).await.unwrap();
        (head.status, head.headers, String::from_utf8(body.into()).unwrap())
    }

    #[tokio::test]
    async fn documents_are_changed_and_all_else_passes_as_it_is() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let moved = Redirect::to(&format!("{url}/game/?x=1"));
        let echo = async |headers: HeaderMap, body: String| format!("{body} {}", headers["origin"].to_str().unwrap());
        let routes = Router::new()
            .route("/", get(([(X_FRAME_OPTIONS, "deny")], Html("<p>page"))))
            .route("/large.js", get("a".repeat(300_000)))
            .route("/moved", get(moved))
            .route("/echo", post(echo));
        let server = tokio::spawn(async { axum::serve(listener, routes).await });
        let page: OutsidePage = url.parse().unwrap();
        let (_, headers, document) = ask(&page, "GET", "/").await;
        assert_eq!((document.as_str(), headers.get(X_FRAME_OPTIONS)), ("<P>PAGE", None));
        assert_eq!(ask(&page, "GET", "/large.js").await.2, "a".repeat(300_000));
        assert_eq!(ask(&page, "GET", "/moved").await.1[LOCATION], "/game/?x=1");
        assert_eq!(ask(&page, "POST", "/echo").await.2, format!("sent {url}"));
        for (path, accept, status) in [
            ("/rooms/42", "text/html", 200),
            ("/rooms/42", "*/*", 404),
            ("/rooms/main.js", "text/html", 404),
            ("/dev/nothing", "text/html", 404),
        ] {
            let request = Request::get(path).header(ACCEPT, accept).body(Body::empty()).unwrap();
            let answer = page.forward_or_start(request, <[u8]>::to_vec).await;
            assert_eq!(answer.status(), status, "{path} for {accept}");
        }

        server.abort();
        assert!(server.await.is_err());
        let (status, headers, text) = ask(&page, "GET", "/").await;
        assert!(
            status == 502 && headers.contains_key(REFRESH) && text.starts_with(&url),
            "{text}"
        );
    }

    #[tokio::test]
    async fn a_websocket_is_a_tunnel() {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};
        let (server, view) = (TcpListener::bind("127.0.0.1:0"), TcpListener::bind("127.0.0.1:0"));
        let (server, view) = (server.await.unwrap(), view.await.unwrap());
        let page: OutsidePage = server.local_addr().unwrap().to_string().parse().unwrap();
        let url = format!("ws://{}/hot", view.local_addr().unwrap());
        let browser = TcpStream::connect(view.local_addr().unwrap()).await.unwrap();
        let routes = Router::new().fallback(async move |request: Request| page.forward(request, <[u8]>::to_vec).await);
        tokio::spawn(async { axum::serve(view, routes).await });
        let accept = async { tokio_tungstenite::accept_async(server.accept().await.unwrap().0).await };
        let (browser, server) = tokio::join!(tokio_tungstenite::client_async(url, browser), accept);
        let (mut browser, mut server) = (browser.unwrap().0, server.unwrap());
        browser.get_mut().write_u8(1).await.unwrap();
        assert_eq!(server.get_mut().read_u8().await.unwrap(), 1);
        server.get_mut().write_u8(2).await.unwrap();
        assert_eq!(browser.get_mut().read_u8().await.unwrap(), 2);
    }

    #[test]
    fn a_url_is_taken_as_people_type_it() {
        let start = |given: &str| given.parse::<OutsidePage>().map(|page| page.start().to_owned());
        assert_eq!(start("localhost:5173"), Ok("/".into()));
        assert_eq!(
            start(" HTTP://[::1]:5173/game/?level=2#x "),
            Ok("/game/?level=2#x".into())
        );
        assert!(start("https://localhost:5173").unwrap_err().contains("TLS"));
        assert!(start("file:///index.html").is_err() && start("localhost:5173/dev").is_err());
    }
}
