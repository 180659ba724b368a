//! Holds the order to drain this node and leave the cluster, for all components that have to react to it. `admin::drain` carries it out.

use std::time::Duration;

use rookery_boxed::boxed;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// The longest deadline that an operator may set for a drain.
pub const DEADLINE_MAX: Duration = Duration::from_secs(3_600);

/// The order to drain, and whether draining is finished.
#[derive(Debug)]
pub struct Draining {
    /// The time allowed for the drain, and its deadline. `None` until a drain is ordered.
    ordered: watch::Sender<Option<(Duration, Instant)>>,
    done: CancellationToken,
    /// Whether an operator's command is waiting to read the outcome of this node's shutdown.
    has_reader: watch::Sender<bool>,
}

impl Default for Draining {
    fn default() -> Self {
        Self {
            ordered: watch::Sender::new(None),
            done: CancellationToken::new(),
            has_reader: watch::Sender::new(false),
        }
    }
}

#[boxed]
impl Draining {
    /// Orders the node to drain. Only the first order counts.
    pub fn order(&self, within: Duration) {
        self.ordered.send_if_modified(|ordered| {
            let is_first = ordered.is_none();
            let within = within.min(DEADLINE_MAX);
            ordered.get_or_insert((within, Instant::now() + within));
            is_first
        });
    }

    /// Waits until a drain is ordered, and returns the time allowed for it. `None` if no order can come any more.
    pub async fn ordered(&self) -> Option<Duration> {
        let mut ordered = self.ordered.subscribe();
        let ordered = ordered.wait_for(Option::is_some).await.ok()?;
        ordered.map(|(within, _)| within)
    }

    /// Whether the node is ordered to drain.
    pub fn is_ordered(&self) -> bool {
        self.ordered.borrow().is_some()
    }

    /// The deadline of the drain, if one is ordered.
    pub fn until(&self) -> Option<Instant> {
        self.ordered.borrow().map(|(_, until)| until)
    }

    /// Records whether an operator's command is still waiting to read the outcome of this node's shutdown.
    pub fn set_reader(&self, has_reader: bool) {
        self.has_reader.send_replace(has_reader);
    }

    /// Waits until no operator's command is waiting to read the outcome of this node's shutdown.
    pub async fn outcome_read(&self) {
        let _ = self.has_reader.subscribe().wait_for(|has_reader| !has_reader).await;
    }

    /// Marks draining as finished.
    pub fn finish(&self) {
        self.done.cancel();
    }

    /// Waits until draining is finished.
    pub async fn done(&self) {
        self.done.cancelled().await;
    }
}
