//! Logs: one line for each event, on stderr, as text or JSON. Standard output is reserved for the results of commands.

mod json;

use tracing::Subscriber;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::{self, format::JsonFields};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Layer, Registry};

use crate::traces::{self, Traces};

/// The log filter if none is set: our own events, and warnings of libraries. A target is a prefix, so `rookery` covers all our crates.
pub const DEFAULT_LEVEL: &str = "warn,rookery=info";

/// How log lines are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, clap::ValueEnum)]
pub enum LogFormat {
    /// Human-readable text lines.
    #[default]
    Text,
    /// One JSON object a line, for collectors.
    Json,
}

/// The level is not a valid filter such as `info` or `warn,rookery=debug`. Nothing is logged.
#[derive(Debug, thiserror::Error)]
#[error("`{level}` is not a log level such as `info`, or `warn,rookery=debug`")]
pub struct LevelError {
    level: String,
    #[source]
    source: tracing_subscriber::filter::ParseError,
}

/// Starts logging for this process, and exports traces if there is a collector. Further calls change nothing.
pub fn init(format: LogFormat, level: &str, traces: Option<&Traces>) -> Result<(), LevelError> {
    let filter = EnvFilter::builder().parse(level).map_err(|source| LevelError {
        level: level.into(),
        source,
    })?;
    let lines = fmt::layer().with_writer(std::io::stderr);
    let lines = match format {
        LogFormat::Text => lines.with_ansi(rookery_platform::process::stderr_has_colours()).boxed(),
        LogFormat::Json => json_layer().with_writer(std::io::stderr).boxed(),
    };
    // A process has only one subscriber. In tests an earlier one may exist.
    let started = match traces {
        None => Registry::default().with(lines).with(filter).try_init(),
        Some(traces) => {
            let spans = tracing_opentelemetry::layer().with_tracer(traces.tracer());
            let only_ours = Targets::new().with_target(traces::TARGET, tracing::Level::INFO);
            Registry::default()
                .with(lines.with_filter(filter))
                .with(spans.with_filter(only_ours))
                .try_init()
        }
    };
    drop(started);
    Ok(())
}

/// Log lines as JSON objects.
fn json_layer<S>() -> fmt::Layer<S, JsonFields, json::JsonLines>
where
    S: Subscriber + for<'span> LookupSpan<'span>,
{
    fmt::layer().fmt_fields(JsonFields::new()).event_format(json::JsonLines)
}
