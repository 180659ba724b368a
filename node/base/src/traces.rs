//! Traces of operations that wait: requests to the store or to other nodes. They are sent in batches to the
//! OpenTelemetry collector that `telemetry.otlp` names, from a thread of their own.
//!
//! The message path is not traced, and without a collector a span costs one relaxed load. If the collector does not
//! answer, spans are dropped and counted; requests are never delayed.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use opentelemetry::KeyValue;
use opentelemetry::trace::TracerProvider as _;
use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use opentelemetry_otlp::{WithExportConfig, WithHttpConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{SdkTracerProvider, Tracer};
use rookery_config::mask;

/// The target of all exported spans. No module has this name, so no log level shows them by accident.
pub const TARGET: &str = "trace";

/// The timeout for one batch.
const EXPORT_TIMEOUT: Duration = Duration::from_secs(5);

/// The timeout for the last batch when the node stops.
const LAST_TIMEOUT: Duration = Duration::from_secs(2);

/// How often a collector that does not answer is logged.
const LOG_EVERY: Duration = Duration::from_secs(60);

/// Batches that the collector did not accept, in this process.
static FAILED: AtomicU64 = AtomicU64::new(0);

/// How many batches of spans the collector did not accept.
pub fn failed_total() -> u64 {
    FAILED.load(Ordering::Relaxed)
}

/// The error when `telemetry.otlp` is not a URL to which spans can be sent.
#[derive(Debug, thiserror::Error)]
#[error("spans cannot be sent to `{endpoint}` (telemetry.otlp)")]
pub struct EndpointError {
    endpoint: String,
    #[source]
    source: opentelemetry_otlp::ExporterBuildError,
}

/// The connection to the collector. Pending spans are sent when it is dropped.
#[derive(Debug)]
pub struct Traces {
    provider: SdkTracerProvider,
}

impl Traces {
    /// Starts to export traces.
    ///
    /// # Errors
    /// The endpoint is not a URL. It is not checked whether a collector answers there.
    pub fn start(endpoint: &str, node: &str) -> Result<Self, EndpointError> {
        let exporter = opentelemetry_otlp::SpanExporter::builder()
            .with_http()
            .with_http_client(Post::new())
            .with_endpoint(traces_url(endpoint))
            .with_timeout(EXPORT_TIMEOUT)
            .build()
            .map_err(|source| EndpointError {
                endpoint: mask(endpoint),
                source,
            })?;
        let resource = Resource::builder_empty()
            .with_service_name("rookery")
            .with_attribute(KeyValue::new("service.version", env!("CARGO_PKG_VERSION")))
            .with_attribute(KeyValue::new("service.instance.id", node.to_owned()))
            .build();
        let provider = SdkTracerProvider::builder()
            .with_batch_exporter(exporter)
            .with_resource(resource)
            .build();
        Ok(Self { provider })
    }

    /// The tracer that creates exported spans.
    pub(crate) fn tracer(&self) -> Tracer {
        self.provider.tracer("rookery")
    }
}

impl Drop for Traces {
    fn drop(&mut self) {
        if let Err(error) = self.provider.shutdown_with_timeout(LAST_TIMEOUT) {
            tracing::debug!(%error, "the last spans were not sent");
        }
    }
}

/// Adds the path of the OpenTelemetry protocol to a URL without a path.
fn traces_url(endpoint: &str) -> String {
    let bare = endpoint.trim_end_matches('/');
    let host = bare.split_once("://").map_or(bare, |(_, rest)| rest);
    match host.contains('/') {
        true => endpoint.to_owned(),
        false => format!("{bare}/v1/traces"),
    }
}

/// The HTTP client that posts batches of spans. It is the commands' blocking client, which is fine as the exporter has its own thread.
#[derive(Debug)]
struct Post {
    agent: ureq::Agent,
    last_logged: Arc<parking_lot::Mutex<Option<Instant>>>,
}

impl Post {
    fn new() -> Self {
        let config = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .timeout_global(Some(EXPORT_TIMEOUT))
            .build();
        Self {
            agent: config.new_agent(),
            last_logged: Arc::default(),
        }
    }

    fn post(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let url = mask(&request.uri().to_string());
        let sent = self.send(request);
        let problem = match &sent {
            Ok(response) if response.status().is_success() => return sent,
            Ok(response) => format!("it answered {}", response.status()),
            Err(error) => error.to_string(),
        };
        FAILED.fetch_add(1, Ordering::Relaxed);
        let mut last_logged = self.last_logged.lock();
        if last_logged.is_none_or(|at| at.elapsed() >= LOG_EVERY) {
            *last_logged = Some(Instant::now());
            tracing::warn!(%url, problem, "traces are lost: the collector takes none (telemetry.otlp)");
        }
        sent
    }

    fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let (head, body) = request.into_parts();
        let mut post = self.agent.post(head.uri.to_string());
        for (name, value) in &head.headers {
            post = post.header(name, value);
        }
        let mut answer = post.send(&body[..])?;
        let bytes = answer.body_mut().read_to_vec()?;
        Ok(Response::builder().status(answer.status()).body(Bytes::from(bytes))?)
    }
}

#[async_trait::async_trait]
impl HttpClient for Post {
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        self.post(request)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_protocols_path_is_added_where_there_is_none() {
        for (given, wanted) in [
            ("http://c:4318", "http://c:4318/v1/traces"),
            ("http://c:4318/", "http://c:4318/v1/traces"),
            ("http://c:4318/other/v1/traces", "http://c:4318/other/v1/traces"),
        ] {
            assert_eq!(traces_url(given), wanted);
        }
    }
}
