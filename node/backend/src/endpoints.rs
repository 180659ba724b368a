//! Outbound HTTP: the requests of modules, and webhooks, to the endpoints that the operator has configured.
//!
//! A module names an endpoint and a path below it. No result, error or log line has the URL or a secret. Redirects are not followed and
//! no proxy is used. Each endpoint has its own connections and its own queue, so one that hangs delays no other.
//!
//! Invariant: no guest holds a URL or a secret, because only this file makes requests for modules.

mod address;
mod connection;
mod headers;
mod path;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use hyper::body::Incoming;
use hyper::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderMap, HeaderValue};
use hyper::{Method, Request, Response, StatusCode};
use ring::hmac;
use rookery_base::metrics::{EndpointOutcome, Metrics};
use rookery_base::share::{Places, Sizes};
use rookery_config::Config;
use rookery_store::Rejection;
use rookery_store::op;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};
use url::Url;

use self::connection::Client;
use super::signing;

/// How many modules' requests to one endpoint may be queued or in flight. Further ones are answered `busy`.
const OPEN_MAX: usize = 1_024;

const JSON: HeaderValue = HeaderValue::from_static("application/json");

/// The HTTP methods that modules may use. `TRACE` is excluded, because it would echo the operator's headers.
const METHODS: [Method; 6] = [
    Method::GET,
    Method::HEAD,
    Method::POST,
    Method::PUT,
    Method::PATCH,
    Method::DELETE,
];

/// The endpoints of this node.
pub(crate) struct Endpoints {
    by_name: BTreeMap<String, Endpoint>,
    metrics: Arc<Metrics>,
}

struct Endpoint {
    rules: rookery_config::Endpoint,
    base: Url,
    headers: HeaderMap,
    key: Option<hmac::Key>,
    client: Client,
    open: Semaphore,
    /// Limits the concurrent requests of modules to this endpoint. Webhooks are limited by the job queue instead.
    turns: Places,
}

/// A webhook to be sent.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Webhook<'a> {
    /// The webhook's id, which is the same in every attempt to send it.
    pub(crate) id: &'a str,
    pub(crate) module: &'a str,
    /// Whether the server itself raised this webhook rather than a module, even if it is about a module's match.
    pub(crate) is_of_server: bool,
    pub(crate) endpoint: &'a str,
    pub(crate) event: &'a str,
    pub(crate) path: Option<&'a str>,
    /// The webhook's payload, as JSON.
    pub(crate) data: &'a str,
    /// When the webhook was committed, in Unix milliseconds.
    pub(crate) at_ms: u64,
}

/// An endpoint's answer to a webhook.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Reply {
    pub(crate) status: StatusCode,
    /// The wait that `Retry-After` asks for.
    pub(crate) retry_after: Option<Duration>,
}

/// Why a request to an endpoint got no answer. The messages are for game developers and operators, and follow the endpoint's name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum EndpointError {
    #[error("is not configured on this node, see `endpoints` in docs/reference/configuration.md")]
    Unknown,
    /// The request is not allowed. Nothing was sent, and retrying cannot help unless the request or the configuration changes.
    #[error("refuses this: {0}")]
    Forbidden(String),
    #[error("has an address that is not public; set `private = true` for it if that is intended")]
    Private,
    #[error("answered with a redirect ({0}), which is not followed")]
    Redirect(u16),
    #[error("has not answered completely within its timeout of {} ms", .0.as_millis())]
    Timeout(Duration),
    #[error("answered with more than its answer_max of {0} bytes")]
    TooLarge(usize),
    #[error("cannot be reached: {0}")]
    Unreachable(&'static str),
    #[error("has {OPEN_MAX} requests waiting")]
    Busy,
}

impl EndpointError {
    /// The error that modules get, and the label of the metric.
    fn class(&self) -> (&'static str, EndpointOutcome) {
        match self {
            Self::Unknown | Self::Forbidden(_) | Self::Private | Self::Redirect(_) => {
                ("refused", EndpointOutcome::Refused)
            }
            Self::Timeout(_) => ("timeout", EndpointOutcome::Timeout),
            Self::TooLarge(_) => ("too_large", EndpointOutcome::TooLarge),
            Self::Unreachable(_) => ("unreachable", EndpointOutcome::Unreachable),
            Self::Busy => ("busy", EndpointOutcome::Busy),
        }
    }
}

/// A module's `http` request, as docs/reference/backend-requests.md defines it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Asked {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    endpoint: String,
    method: Option<String>,
    path: Option<String>,
    headers: Option<BTreeMap<String, String>>,
    body: Option<String>,
    json: Option<Box<RawValue>>,
}

/// The concurrency limits of an endpoint: `at_once` requests in total, of which one player's calls may use half.
fn turns_of(at_once: usize) -> Sizes {
    Sizes::shared(at_once, at_once / 2)
}

impl Endpoints {
    /// Prepares the endpoints of a checked configuration. It connects to none.
    pub(crate) fn new(config: &Config, metrics: Arc<Metrics>) -> Self {
        let tls = std::cell::LazyCell::new(connection::tls);
        let endpoint = |(name, rules): (&String, &rookery_config::Endpoint)| {
            let base = rules.base().ok()?;
            let tls = (base.scheme() == "https").then(|| Arc::clone(&tls));
            let endpoint = Endpoint {
                client: connection::client(&base, rules, tls)?,
                headers: headers::of_operator(rules),
                key: rules.secret.as_ref().and_then(signing::key),
                open: Semaphore::new(OPEN_MAX),
                turns: Places::new(turns_of(rules.at_once as usize)),
                rules: rules.clone(),
                base,
            };
            Some((name.clone(), endpoint))
        };
        let by_name = config.endpoints.by_name.iter().filter_map(endpoint).collect();
        Self { by_name, metrics }
    }

    /// Answers a module's request `http`. `id` must be the same when the request is repeated; it is sent as `idempotency-key`.
    ///
    /// # Errors
    /// `invalid`, `refused`, `timeout`, `too_large`, `unreachable` or `busy`.
    pub(crate) async fn request(&self, module: &str, request: &str, id: &str) -> Result<Value, Rejection> {
        let asked: Asked = op::read(request)?;
        op::check_text("an endpoint's name", &asked.endpoint, 1..=64)?;
        if asked.body.is_some() && asked.json.is_some() {
            return Err(Rejection::invalid("a request has `body` or `json`, not both"));
        }
        let name = asked.endpoint.clone();
        let answered = self.counted(self.ask(module, asked, id).await);
        answered.map_err(|error| Rejection::new(error.class().0, format_args!("the endpoint {name} {error}")))
    }

    /// Makes one attempt to deliver a webhook.
    pub(crate) async fn send(&self, webhook: Webhook<'_>) -> Result<Reply, EndpointError> {
        self.counted(self.deliver(webhook).await)
    }

    async fn ask(&self, module: &str, asked: Asked, id: &str) -> Result<Value, EndpointError> {
        let endpoint = self.find(&asked.endpoint, module)?;
        let mut headers = headers::of_module(asked.headers.unwrap_or_default(), &endpoint.headers)?;
        if let Ok(id) = id.parse() {
            headers.entry("idempotency-key").or_insert(id);
        }
        if let Ok(module) = module.parse() {
            headers.insert("rookery-module", module);
        }
        if asked.json.is_some() {
            headers.entry(CONTENT_TYPE).or_insert(JSON);
        }
        let body = asked.json.map(|json| json.get().to_owned()).or(asked.body);
        let usual = if body.is_some() { "POST" } else { "GET" };
        let named = asked.method.as_deref().unwrap_or(usual).trim();
        let method = METHODS
            .into_iter()
            .find(|method| method.as_str().eq_ignore_ascii_case(named));
        let method = method.ok_or_else(|| forbidden("a method is GET, HEAD, POST, PUT, PATCH or DELETE"))?;
        let request = endpoint.request(method, asked.path.as_deref(), headers, body.unwrap_or_default())?;

        let _open = (
            endpoint.open.try_acquire().map_err(|_| EndpointError::Busy)?,
            Open::new(&self.metrics),
        );
        let exchange = async {
            let _turn = endpoint.turns.take().await;
            let (head, body) = endpoint.exchange(request).await?.into_parts();
            let body = endpoint.read(body).await?;
            let (status, headers) = (head.status.as_u16(), headers::for_module(&head.headers));
            Ok(json!({ "status": status, "headers": headers, "body": String::from_utf8_lossy(&body) }))
        };
        let timeout = endpoint.rules.timeout;
        let answered = tokio::time::timeout(timeout, exchange).await;
        answered.unwrap_or(Err(EndpointError::Timeout(timeout)))
    }

    async fn deliver(&self, webhook: Webhook<'_>) -> Result<Reply, EndpointError> {
        let Webhook { id, event, data, .. } = webhook;
        let endpoint = self.find(webhook.endpoint, webhook.module)?;
        let at = humantime::format_rfc3339_millis(SystemTime::UNIX_EPOCH + Duration::from_millis(webhook.at_ms));
        let module = json!((!webhook.is_of_server).then_some(webhook.module));
        let body = format!(
            r#"{{"type":{},"timestamp":"{at}","module":{module},"data":{data}}}"#,
            json!(event)
        );
        let now = SystemTime::UNIX_EPOCH
            .elapsed()
            .unwrap_or_default()
            .as_secs()
            .to_string();
        let signature = endpoint
            .key
            .as_ref()
            .map(|key| signing::sign(key, id, &now, body.as_bytes()));
        let mut headers = HeaderMap::from_iter([(CONTENT_TYPE, JSON)]);
        for (name, value) in [
            (signing::ID, Some(id)),
            (signing::TIMESTAMP, Some(now.as_str())),
            (signing::SIGNATURE, signature.as_deref()),
        ] {
            if let Some(value) = value.and_then(|value| value.parse().ok()) {
                headers.insert(name, value);
            }
        }
        let request = endpoint.request(Method::POST, webhook.path, headers, body)?;
        let timeout = endpoint.rules.timeout;
        let deadline = Instant::now() + timeout;
        let answer = timeout_at(deadline, endpoint.exchange(request)).await;
        let answer = answer.unwrap_or(Err(EndpointError::Timeout(timeout)))?;
        let reply = Reply {
            status: answer.status(),
            retry_after: headers::retry_after(answer.headers(), SystemTime::now()),
        };
        // The status decides. The body is read only so that the connection can be used again.
        let _ = timeout_at(deadline, endpoint.read(answer.into_body())).await;
        Ok(reply)
    }

    fn find(&self, name: &str, module: &str) -> Result<&Endpoint, EndpointError> {
        let endpoint = self.by_name.get(name).ok_or(EndpointError::Unknown)?;
        // A webhook of the node itself, such as `player.erased`, has no module.
        if !module.is_empty() && !endpoint.rules.admits(module) {
            return Err(forbidden(format!("{module} is not among its modules")));
        }
        Ok(endpoint)
    }

    fn counted<T>(&self, result: Result<T, EndpointError>) -> Result<T, EndpointError> {
        let outcome = result
            .as_ref()
            .map_or_else(|error| error.class().1, |_| EndpointOutcome::Answered);
        self.metrics.endpoint_request(outcome);
        result
    }
}

impl Endpoint {
    fn request(
        &self,
        method: Method,
        path: Option<&str>,
        mut headers: HeaderMap,
        body: String,
    ) -> Result<Request<Full<Bytes>>, EndpointError> {
        let url = path::below(&self.base, path.unwrap_or_default()).map_err(forbidden)?;
        let uri =
            connection::uri(&url).ok_or_else(|| forbidden("the path has a character that must be percent-encoded"))?;
        headers::complete(&mut headers, &self.headers, &self.base);
        if body.is_empty() && [Method::POST, Method::PUT, Method::PATCH].contains(&method) {
            // Hyper states no length for an empty body, and some servers answer that with 411.
            headers.insert(CONTENT_LENGTH, 0.into());
        }
        let mut request = Request::new(Full::from(body));
        (*request.method_mut(), *request.uri_mut(), *request.headers_mut()) = (method, uri, headers);
        Ok(request)
    }

    /// Sends a request and waits for the head of its answer.
    async fn exchange(&self, request: Request<Full<Bytes>>) -> Result<Response<Incoming>, EndpointError> {
        let answer = self
            .client
            .request(request)
            .await
            .map_err(|error| connection::cause(&error))?;
        match answer.status() {
            StatusCode::NOT_MODIFIED => Ok(answer),
            status if status.is_redirection() => Err(EndpointError::Redirect(status.as_u16())),
            _ => Ok(answer),
        }
    }

    async fn read(&self, body: Incoming) -> Result<Bytes, EndpointError> {
        let bytes_max = self.rules.answer_max.as_usize();
        match Limited::new(body, bytes_max).collect().await {
            Ok(body) => Ok(body.to_bytes()),
            Err(error) if error.is::<LengthLimitError>() => Err(EndpointError::TooLarge(bytes_max)),
            Err(_) => Err(EndpointError::Unreachable("its answer broke off")),
        }
    }
}

fn forbidden(why: impl Into<String>) -> EndpointError {
    EndpointError::Forbidden(why.into())
}

/// Counts a request as open until it is answered or given up.
struct Open<'a>(&'a Metrics);

impl<'a> Open<'a> {
    fn new(metrics: &'a Metrics) -> Self {
        metrics.endpoint_requests_open.inc();
        Self(metrics)
    }
}

impl Drop for Open<'_> {
    fn drop(&mut self) {
        self.0.endpoint_requests_open.dec();
    }
}
