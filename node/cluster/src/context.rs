//! What every part of a node may use: the node's identity, configuration, database, mesh, metrics, clocks and tasks.
//!
//! It is built before the parts, so everything in it exists when they start. It knows no matches or players and makes no decisions.

use std::sync::{Arc, OnceLock, Weak};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use futures_util::future::BoxFuture;
use rookery_base::metrics::Metrics;
use rookery_base::share::Shares;
use rookery_config::{Config, GameSettings, Service};
use rookery_gossip::{Cluster, Member, MemberState};
use rookery_mods::Mods;
use rookery_protocol::NodeLife;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::Store;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::facts::Release;

/// The values from which a `NodeContext` is built.
pub struct ContextParts {
    pub local: NodeLife,
    pub config: Arc<Config>,
    pub store: Store,
    pub cluster: Cluster,
    pub metrics: Arc<Metrics>,
    pub tasks: TaskTracker,
    pub shutdown: CancellationToken,
}

/// Implemented by the component that tracks the active game release and supplies its settings.
pub trait GameSettingsSource: Send + Sync {
    /// Reads which game release is active, and returns once its settings have been passed to [`NodeContext::set_game_settings`]. The read
    /// starts after this call, and concurrent callers share it. Returns false if the database did not answer.
    fn catch_up(self: Arc<Self>) -> BoxFuture<'static, bool>;
}

/// The shared facilities of a node.
pub struct NodeContext {
    parts: ContextParts,
    started: Instant,
    shares: Arc<Shares>,
    mods: Arc<Mods>,
    game_settings: watch::Sender<Arc<GameSettings>>,
    game_settings_source: OnceLock<Weak<dyn GameSettingsSource>>,
}

impl NodeContext {
    pub fn new(parts: ContextParts) -> Self {
        Self {
            shares: Shares::new(&parts.config.limits, Arc::clone(&parts.metrics)),
            mods: Mods::new(
                Arc::clone(&parts.config),
                parts.store.clone(),
                Arc::clone(&parts.metrics),
            ),
            game_settings: watch::Sender::new(Arc::new(GameSettings::of(&parts.config))),
            game_settings_source: OnceLock::new(),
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

    /// The game's effective settings: those of the active game release, overridden by this node's own configuration.
    pub fn game_settings(&self) -> Arc<GameSettings> {
        Arc::clone(&self.game_settings.borrow())
    }

    /// The namespace in which a module keeps its values, counters and leaderboards.
    pub fn namespace(&self, module: &str) -> String {
        self.game_settings.borrow().namespace(module).to_owned()
    }

    /// The name of a living node that runs the previous release, if there is one. What that release lacks waits for it.
    pub fn older_node(&self) -> Option<String> {
        let members = self.cluster().members().borrow().clone();
        let is_older = |member: &&Member| member.state != MemberState::Dead && Release::of(member) < Release::CURRENT;
        let mut others = members
            .iter()
            .filter(|member| member.peer.node.as_str() != self.local().name.as_str());
        others.find(is_older).map(|member| member.peer.node.as_str().to_owned())
    }

    /// Subscribes to changes of [`Self::game_settings`].
    pub fn watch_game_settings(&self) -> watch::Receiver<Arc<GameSettings>> {
        self.game_settings.subscribe()
    }

    /// Applies the settings of a game release. This node's own configuration overrides them.
    pub fn set_game_settings(&self, of_release: GameSettings) {
        let new = Arc::new(of_release.under(self.config()));
        self.game_settings.send_if_modified(|current| {
            let differs = *current != new;
            if differs {
                *current = new;
            }
            differs
        });
    }

    /// Sets the source that [`Self::catch_up_game_settings`] asks. Only the first call counts.
    pub fn set_game_settings_source(&self, source: Weak<dyn GameSettingsSource>) {
        self.game_settings_source.get_or_init(|| source);
    }

    /// Brings [`Self::game_settings`] up to date, since another node may have activated a release a moment ago. Returns false if the
    /// store did not answer.
    pub fn catch_up_game_settings(&self) -> BoxFuture<'static, bool> {
        match self.game_settings_source.get().and_then(Weak::upgrade) {
            Some(source) => source.catch_up(),
            None => Box::pin(std::future::ready(true)),
        }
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

    /// Returns a shared handle to the metrics, for a component that does not keep the context.
    pub fn shared_metrics(&self) -> Arc<Metrics> {
        Arc::clone(&self.parts.metrics)
    }

    /// The per-player quotas on this node.
    pub fn shares(&self) -> &Arc<Shares> {
        &self.shares
    }

    /// The modders, and what their mods may do and use.
    pub fn mods(&self) -> &Arc<Mods> {
        &self.mods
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

    /// Spawns a task that is cancelled when the node stops. Its work is not charged to any player's quota.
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
