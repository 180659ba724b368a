//! Captures the logs of simulated nodes. Answered probes and death verdicts are always recorded, in order. When a single seed is run, all
//! other lines are printed too, each with the network time and the node's name.

use std::cell::{Cell, RefCell};
use std::fmt;
use std::time::Duration;

use tokio::time::Instant;
use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::{Event, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::{EnvFilter, Targets};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;
use tracing_subscriber::layer::{Context, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;

#[derive(Clone, Copy)]
struct Running {
    node: usize,
    /// An instant on the node's clock. `began_at_network` is the same moment in network time.
    began_at: Instant,
    began_at_network: Duration,
}

thread_local! {
    static RUNNING: Cell<Option<Running>> = const { Cell::new(None) };
    static FINDINGS: RefCell<Vec<Finding>> = const { RefCell::new(Vec::new()) };
}

/// Attributes this thread's further log lines to `node`.
pub(crate) fn running(node: usize, began_at: Instant, began_at_network: Duration) {
    RUNNING.set(Some(Running {
        node,
        began_at,
        began_at_network,
    }));
}

impl Running {
    fn now(self) -> Duration {
        self.began_at_network + self.began_at.elapsed()
    }
}

/// What a node found out about another one by probing it.
#[derive(Debug, Clone)]
pub(crate) struct Finding {
    pub(crate) at: Duration,
    pub(crate) observer: usize,
    pub(crate) node: String,
    /// The generation of the probed node.
    pub(crate) generation: u64,
    pub(crate) kind: FindingKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FindingKind {
    /// A probe was answered, directly or through others.
    Answered,
    Dead,
    /// Some other line of the log.
    Other,
}

/// Takes the probe results that were logged since the last call, in order.
pub(crate) fn findings() -> Vec<Finding> {
    FINDINGS.take()
}

/// The log target of the events about probes and death verdicts.
const VERDICTS: &str = "rookery_gossip::cluster::task";

struct Findings;

impl<S: Subscriber> Layer<S> for Findings {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let Some(running) = RUNNING.get() else {
            return;
        };
        let mut finding = Finding {
            at: running.now(),
            observer: running.node,
            node: String::new(),
            generation: 0,
            kind: FindingKind::Other,
        };
        event.record(&mut finding);
        if finding.kind != FindingKind::Other {
            FINDINGS.with_borrow_mut(|findings| findings.push(finding));
        }
    }
}

impl Visit for Finding {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        match field.name() {
            "node" => self.node = format!("{value:?}"),
            "generation" => self.generation = format!("{value:?}").parse().unwrap(),
            "message" => {
                self.kind = match format!("{value:?}").as_str() {
                    "a probe was answered" | "a probe through another was answered" => FindingKind::Answered,
                    "member dead" => FindingKind::Dead,
                    _ => FindingKind::Other,
                }
            }
            _ => {}
        }
    }
}

struct NetworkTime;

impl FormatTime for NetworkTime {
    fn format_time(&self, writer: &mut Writer<'_>) -> fmt::Result {
        let Some(running) = RUNNING.get() else {
            return Ok(());
        };
        write!(writer, "{:>7} ms n{:02}", running.now().as_millis(), running.node)
    }
}

/// Starts recording probe answers and death verdicts. With `to_the_terminal`, also prints the log, filtered by `RUST_LOG` or by default to
/// membership events. Only the first call in a process has an effect.
pub(crate) fn begin(to_the_terminal: bool) {
    static BEGUN: std::sync::Once = std::sync::Once::new();
    BEGUN.call_once(|| subscribe(to_the_terminal));
}

fn subscribe(to_the_terminal: bool) {
    let verdicts = Targets::new().with_target(VERDICTS, LevelFilter::TRACE);
    let registry = tracing_subscriber::registry().with(Findings.with_filter(verdicts));
    if !to_the_terminal {
        return registry.init();
    }
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("rookery_gossip=info"));
    let terminal = tracing_subscriber::fmt::layer()
        .with_ansi(false)
        .with_target(false)
        .with_timer(NetworkTime)
        .with_filter(filter);
    registry.with(terminal).init();
}
