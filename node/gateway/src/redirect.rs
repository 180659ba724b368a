//! The plain HTTP listener beside one with TLS: it redirects to HTTPS, and answers the HTTP-01 challenges of ACME. It serves nothing else.
//!
//! Invariant: a new connection is always served, so that idle ones cannot lock out a certificate authority.

use std::collections::HashMap;
use std::convert::Infallible;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::uri::Authority;
use axum::http::{Request, Response, StatusCode, header};
use hyper_util::rt::TokioIo;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_util::task::AbortOnDropHandle;
use tracing::debug;

use super::client_address::ClientAddresses;
use super::datagrams::admission::network_of;
use super::proxies::Proxies;

/// The most open connections. When one more arrives, the oldest connection of the address that has the most is closed.
const CONNECTIONS_MAX: usize = 64;
/// The time limit for a connection, which carries one request.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
const HEAD_BYTES_MAX: usize = 32 << 10;
const ACCEPT_AGAIN_AFTER: Duration = Duration::from_millis(100);

const CHALLENGES: &str = "/.well-known/acme-challenge/";

/// A callback that returns the answer to the ACME HTTP-01 challenge with a given token, if there is one.
pub type Proofs = Box<dyn Fn(&str) -> Option<String> + Send + Sync>;

/// What the plain HTTP listener answers.
pub struct Redirect {
    /// The advertised host and port of the client listener.
    pub target: Authority,
    /// The hosts that a redirect keeps; others become that of `target`. If it is empty, all are kept.
    pub hosts: Vec<String>,
    pub proofs: Proofs,
}

impl Redirect {
    /// Serves until it is dropped.
    pub async fn serve(self, listener: TcpListener, proxies: Proxies) {
        let (redirect, addresses) = (Arc::new(self), Arc::new(ClientAddresses::new(proxies)));
        let mut open: Vec<(IpAddr, AbortOnDropHandle<_>)> = Vec::new();
        loop {
            let (stream, peer) = match listener.accept().await {
                Ok(accepted) => accepted,
                Err(error) => {
                    // The client listener lacks file descriptors too, and warns of it.
                    debug!(%error, "cannot accept plain HTTP");
                    sleep(ACCEPT_AGAIN_AFTER).await;
                    continue;
                }
            };
            open.retain(|(_, task)| !task.is_finished());
            if open.len() >= CONNECTIONS_MAX {
                let mut counts: HashMap<IpAddr, usize> = HashMap::new();
                open.iter().for_each(|(ip, _)| *counts.entry(*ip).or_default() += 1);
                let oldest_of_most = (0..open.len()).rev().max_by_key(|at| counts[&open[*at].0]);
                drop(open.remove(oldest_of_most.unwrap_or(0)));
            }
            let served = Arc::clone(&redirect).serve_stream(stream, peer, Arc::clone(&addresses));
            let task = AbortOnDropHandle::new(tokio::spawn(timeout(ANSWER_WITHIN, served)));
            open.push((network_of(peer.ip()), task));
            // A crowd whose requests have arrived is answered before it counts as too many.
            tokio::task::yield_now().await;
        }
    }

    async fn serve_stream(self: Arc<Self>, mut stream: TcpStream, peer: SocketAddr, addresses: Arc<ClientAddresses>) {
        if addresses.of_connection(&mut stream, peer).await.is_none() {
            return;
        }
        let service =
            hyper::service::service_fn(move |request| std::future::ready(Ok::<_, Infallible>(self.answer(&request))));
        let served = hyper::server::conn::http1::Builder::new()
            .header_read_timeout(None::<Duration>)
            .keep_alive(false)
            .half_close(true)
            .max_buf_size(HEAD_BYTES_MAX)
            .serve_connection(TokioIo::new(stream), service);
        if let Err(error) = served.await {
            debug!(%peer, %error, "plain HTTP connection ended early");
        }
    }

    fn answer<B>(&self, request: &Request<B>) -> Response<Body> {
        let response = Response::builder();
        let response = match request.uri().path().strip_prefix(CHALLENGES).map(&self.proofs) {
            Some(Some(proof)) => response
                .header(header::CONTENT_TYPE, "application/octet-stream")
                .body(proof.into()),
            Some(None) => response.status(StatusCode::NOT_FOUND).body(Body::empty()),
            None => response
                .status(StatusCode::PERMANENT_REDIRECT)
                // As bytes, because a path need not be ASCII.
                .header(header::LOCATION, self.location(request).into_bytes())
                .body(Body::empty()),
        };
        response.expect("a parsed host and path have no control characters")
    }

    fn location<B>(&self, request: &Request<B>) -> String {
        let asked = (request.headers().get(header::HOST)).and_then(|host| Authority::try_from(host.as_bytes()).ok());
        let asked = asked.map(|asked| asked.host().trim_end_matches('.').to_ascii_lowercase());
        let asked = asked.filter(|host| !host.is_empty() && (self.hosts.is_empty() || self.hosts.contains(host)));
        let host = asked.as_deref().unwrap_or(self.target.host());
        let path = request.uri().path_and_query().map(|path| path.as_str());
        let path = path.filter(|path| path.starts_with('/')).unwrap_or("/");
        match self.target.port_u16() {
            None | Some(443) => format!("https://{host}{path}"),
            Some(port) => format!("https://{host}:{port}{path}"),
        }
    }
}
