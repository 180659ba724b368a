//! Sends the ACME library's HTTP requests, with timeouts and size limits. It records `Retry-After`, which the library's errors drop.

mod trust;

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use anyhow::{Context, anyhow, ensure};
use bytes::Bytes;
use http_body_util::{BodyExt, Limited};
use hyper::header::{HOST, HeaderValue, RETRY_AFTER};
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioIo;
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient, Problem};
use rookery_config::{AcmeSection, is_authority_url};
use rustls_pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_util::task::AbortOnDropHandle;
use tower::ServiceExt;

use crate::failure::kind;

/// The time limit for a connection, and again for its TLS handshake.
const CONNECT_WITHIN: Duration = Duration::from_secs(8);
/// The size limit for a response. The largest expected response is a chain of a few certificates.
const ANSWER_BYTES_MAX: usize = 256 << 10;

/// How long to wait after a rate-limit response that has no `Retry-After`.
const LIMITED_FOR: Duration = Duration::from_secs(3_600);
/// The interval between requests for renewal information if the certificate authority gives none, following RFC 9773.
const ASK_AGAIN_S: u32 = 6 * 3_600;

/// The HTTP client for one ACME job.
#[derive(Clone)]
pub(crate) struct Transport {
    tls: TlsConnector,
    answer_within: Duration,
    wait_ms: Arc<AtomicU64>,
}

/// The error for a request that got no ACME response.
#[derive(Debug, thiserror::Error)]
#[error("{0:#}")]
pub(crate) struct Unanswered(anyhow::Error);

type Outgoing = Request<BodyWrapper<Bytes>>;

impl Transport {
    /// Creates the client. This blocks while it reads the trusted certificates.
    pub(crate) fn new(config: &AcmeSection, answer_within: Duration) -> anyhow::Result<Self> {
        Ok(Self {
            tls: Arc::new(trust::client_config(config)?).into(),
            answer_within,
            wait_ms: Arc::default(),
        })
    }

    /// Returns the longest wait that any error response has asked for.
    pub(crate) fn wait_ms(&self) -> u64 {
        self.wait_ms.load(Ordering::Relaxed)
    }

    async fn send(&self, mut request: Outgoing) -> anyhow::Result<Response<Bytes>> {
        let uri = request.uri().clone();
        ensure!(is_authority_url(&uri.to_string()), "{uri} is not an https:// URL");
        let authority = uri.authority().context("a URL has no host")?;
        request.headers_mut().insert(HOST, authority.as_str().parse()?);
        *request.uri_mut() = uri.path_and_query().map_or("/", |path| path.as_str()).parse()?;
        let mut connector = HttpConnector::new();
        connector.enforce_http(false);
        connector.set_nodelay(true);
        connector.set_connect_timeout(Some(CONNECT_WITHIN));
        let stream = (connector.oneshot(uri.clone()).await)
            .map_err(|error| anyhow!("{:#}; check this server's DNS and outgoing firewall", anyhow!(error)))?
            .into_inner();
        if uri.scheme_str() == Some("http") {
            return exchange(stream, request).await;
        }
        let name = ServerName::try_from(authority.host().trim_matches(['[', ']']).to_owned())?;
        let stream = timeout(CONNECT_WITHIN, self.tls.connect(name, stream))
            .await
            .ok()
            .context("it does not answer")?;
        let stream = stream.map_err(|error| {
            anyhow!("{error}; a private authority needs tls.acme.ca, a public one the system's CA certificates")
        })?;
        exchange(stream, request).await
    }

    /// Converts an error response into an `Error`, and records how long it asks us to wait.
    fn refusal(&self, response: &Response<Bytes>) -> Error {
        let (status, problem) = (
            response.status(),
            serde_json::from_slice::<Problem>(response.body()).ok(),
        );
        let problem = problem.filter(|problem| problem.r#type.is_some());
        let is_limit = status == StatusCode::TOO_MANY_REQUESTS
            || problem.as_ref().is_some_and(|problem| kind(problem) == "rateLimited");
        let wait = retry_after(response).or(is_limit.then_some(LIMITED_FOR));
        self.wait_ms
            .fetch_max(wait.unwrap_or_default().as_millis() as u64, Ordering::Relaxed);
        let unexplained = || Problem {
            r#type: Some(format!("status {}", status.as_u16())),
            detail: Some("it is down, or tls.acme.directory is wrong".into()),
            status: None,
            subproblems: Vec::new(),
        };
        Error::Api(Problem {
            status: Some(status.as_u16()),
            ..problem.unwrap_or_else(unexplained)
        })
    }
}

impl HttpClient for Transport {
    fn request(&self, request: Outgoing) -> Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>> {
        let transport = self.clone();
        Box::pin(async move {
            let (uri, is_get) = (request.uri().clone(), request.method() == Method::GET);
            let answer = timeout(transport.answer_within, transport.send(request)).await;
            let mut response = (answer.unwrap_or_else(|_| Err(anyhow!("it does not answer"))))
                .with_context(|| format!("cannot reach the authority at {uri}"))
                .map_err(|error| Error::Other(Box::new(Unanswered(error))))?;
            if !response.status().is_success() {
                match transport.refusal(&response) {
                    // The library tries again with the nonce of this answer.
                    Error::Api(problem) if kind(&problem) == "badNonce" => {}
                    refusal => return Err(refusal),
                }
            }
            // The library panics on a huge number here, and refuses renewal information without one.
            match retry_after(&response)
                .map(|wait| wait.as_secs())
                .or(is_get.then_some(ASK_AGAIN_S.into()))
            {
                Some(seconds) => response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(seconds)),
                None => response.headers_mut().remove(RETRY_AFTER),
            };
            let (parts, body) = response.into_parts();
            Ok(BytesResponse {
                parts,
                body: Box::new(body),
            })
        })
    }
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    request: Outgoing,
) -> anyhow::Result<Response<Bytes>> {
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    let _connection = AbortOnDropHandle::new(tokio::spawn(connection));
    let (parts, body) = sender.send_request(request).await?.into_parts();
    let body = Limited::new(body, ANSWER_BYTES_MAX)
        .collect()
        .await
        .map_err(anyhow::Error::from_boxed)?;
    Ok(Response::from_parts(parts, body.to_bytes()))
}

/// Reads `Retry-After`, which is a number of seconds or a date.
fn retry_after(response: &Response<Bytes>) -> Option<Duration> {
    let text = response.headers().get(RETRY_AFTER)?.to_str().ok()?.trim();
    match text.parse::<u32>() {
        Ok(seconds) => Some(Duration::from_secs(seconds.into())),
        Err(_) => Some(
            httpdate::parse_http_date(text)
                .ok()?
                .duration_since(SystemTime::now())
                .unwrap_or_default(),
        ),
    }
}
