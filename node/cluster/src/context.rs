//! What every part of a node may use: the node's identity, configuration, database, mesh, metrics, clocks and tasks.
//!
//! It is built before the parts, so everything in it exists when they start. It knows no matches or players and makes no decisions.

use std::sync::Arc;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use rookery_base::metrics::Metrics;
use rookery_base::share::Shares;
use rookery_config::{Config, Service};
use rookery_gossip::Cluster;
use rookery_protocol::NodeLife;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::Store;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// The contents of a context.
pub struct ContextParts {
    pub local: NodeLife,
    pub config: Arc<Config>,
    pub store: Store,
    pub cluster: Cluster,
    pub metrics: Arc<Metrics>,
    pub tasks: TaskTracker,
    pub shutdown: CancellationToken,
}

/// The shared facilities of a node.
pub struct NodeContext {
    parts: ContextParts,
    started: Instant,
    shares: Arc<Shares>,
}

impl NodeContext {
    pub fn new(parts: ContextParts) -> Self {
        Self {
            shares: Shares::new(&parts.config.limits, Arc::clone(&parts.metrics)),
            parts,
            started: Instant::now(),
        }
    }

    /// The name and generation of this node.
    pub fn local(&self) -> &NodeLife {
        &self.parts.local
    }

    pub fn config(&self) -> &Config {
        &self.parts.config
    }

    pub fn store(&self) -> &Store {
        &self.parts.store
    }

    pub fn cluster(&self) -> &Cluster {
        &self.parts.cluster
    }

    pub fn metrics(&self) -> &Metrics {
        &self.parts.metrics
    }

    /// The metrics, for a part that keeps them without the context.
    pub fn shared_metrics(&self) -> Arc<Metrics> {
        Arc::clone(&self.parts.metrics)
    }

    /// What each player may use of this node.
    pub fn shares(&self) -> &Arc<Shares> {
        &self.shares
    }

    /// Milliseconds since the node started. Monotonic.
    pub fn now_ms(&self) -> u64 {
        self.started.elapsed().as_millis() as u64
    }

    /// The wall clock, in milliseconds since 1970.
    pub fn unix_ms(&self) -> u64 {
        SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .map_or(0, |since| since.as_millis() as u64)
    }

    /// Spawns a task that is cancelled when the node stops. It works for the node, under no player's share.
    pub fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        // Boxed: the task would have room for it twice, and copy it at each step of its start.
        let (shutdown, work) = (self.parts.shutdown.clone(), Box::pin(work));
        self.parts.tasks.spawn(async move {
            tokio::select! {
                () = shutdown.cancelled() => {}
                () = work => {}
            }
        });
    }

    /// Refuses a request for a service that is turned off on this node (`node.without`).
    ///
    /// # Errors
    /// `unavailable`, with the name of the service.
    pub fn check_service(&self, service: Service) -> Result<(), Refusal> {
        if self.config().node.without.contains(&service) {
            let message = format!("this node runs without {} (node.without)", service.as_str());
            return Err(Refusal::new(ErrorCode::Unavailable, message));
        }
        Ok(())
    }
}
