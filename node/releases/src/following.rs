//! Caches the game releases on this node, and keeps the cache current from the database. During a database outage the cache stays as it is.
//!
//! Invariant: a release's modules take effect on a node before its settings do, and those before its page is served.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use rookery_boxed::boxed;
use rookery_cluster::context::{GameSettingsSource, NodeContext};
use rookery_config::signature::Keys;
use rookery_config::{Create, GameSettings};
use rookery_hosting::modules::Modules;
use rookery_protocol::Digest;
use rookery_protocol::error::Refusal;
use rookery_store::{POLL_EVERY, Watched};
use tokio::sync::{Mutex, Notify, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::catalog::Catalog;
use crate::chunks;
use crate::retained::Retained;
use crate::wire::ReleaseView;

/// The minimum time between two reads of the game releases from the database that clients can trigger.
const READ_GAP: Duration = Duration::from_millis(100);

/// How long [`Releases::refresh`] waits.
const REFRESH_WITHIN: Duration = Duration::from_secs(3);

/// The game releases that this node serves. Cheap to clone.
#[derive(Clone)]
pub struct Releases(Arc<Inner>);

struct Inner {
    context: Arc<NodeContext>,
    modules: Modules,
    keys: Keys,
    /// Held while the releases are read from the database, so that an older result never replaces a newer one.
    reading: Mutex<()>,
    catalog: watch::Sender<Arc<Catalog>>,
    retained: watch::Sender<Arc<Retained>>,
    wanted: Notify,
    /// When the background task's last read of the releases began, and whether it succeeded.
    tried: watch::Sender<(Option<Instant>, bool)>,
}

#[boxed]
impl Releases {
    /// Loads the game releases, applies the active one, and keeps them up to date until the node stops.
    ///
    /// # Errors
    /// `unavailable`, or `internal` if the database refuses the read.
    pub async fn start(context: &Arc<NodeContext>, modules: &Modules) -> Result<Self, Refusal> {
        let releases = Self(Arc::new(Inner {
            context: Arc::clone(context),
            modules: modules.clone(),
            keys: Keys::new(context.config().modules.keys.clone()),
            reading: Mutex::default(),
            catalog: watch::Sender::default(),
            retained: watch::Sender::default(),
            wanted: Notify::new(),
            tried: watch::Sender::default(),
        }));
        releases.read().await?;
        let source = Arc::downgrade(&releases.0);
        context.set_game_settings_source(source);
        context.spawn(releases.clone().follow());
        Ok(releases)
    }

    pub fn retained(&self) -> watch::Receiver<Arc<Retained>> {
        self.0.retained.subscribe()
    }

    /// Waits for a read of the game releases that starts after this call; concurrent callers share it. Returns `false` if the database did
    /// not answer.
    pub async fn refresh(&self) -> bool {
        self.0.next_reading().await
    }

    /// Reads a chunk from the store and checks its hash.
    ///
    /// # Errors
    /// `unavailable`, or `internal` if it is damaged.
    pub async fn chunk(&self, digest: &Digest) -> Result<Option<Bytes>, Refusal> {
        chunks::read(self.0.context.store(), *digest).await
    }

    /// Rereads the game releases now. Returns warnings about the parts of the active one that have no effect on this node.
    ///
    /// # Errors
    /// `unavailable`.
    pub async fn load(&self) -> Result<Vec<String>, Refusal> {
        Ok(self.remarks(&*self.read().await?))
    }

    /// The active release as this node last read it.
    pub fn active(&self) -> Option<ReleaseView> {
        Some(self.last_read().active()?.view())
    }

    pub(crate) fn keys(&self) -> &Keys {
        &self.0.keys
    }

    pub(crate) async fn read(&self) -> Result<Arc<Catalog>, Refusal> {
        let _reading = self.0.reading.lock().await;
        let old = self.last_read();
        let new = Arc::new(old.reread(self.0.context.store(), &self.0.keys).await?);
        let retained = new.retained();
        if new.state.activated != old.state.activated || retained.active != old.retained().active {
            self.put_in_force(&new);
        }
        if **self.0.retained.borrow() != retained {
            self.0.retained.send_replace(Arc::new(retained));
        }
        self.0.catalog.send_replace(Arc::clone(&new));
        Ok(new)
    }

    fn last_read(&self) -> Arc<Catalog> {
        Arc::clone(&self.0.catalog.borrow())
    }

    fn put_in_force(&self, catalog: &Catalog) {
        let Inner { context, modules, .. } = &*self.0;
        let gauge = &context.metrics().release_active;
        let apply = |settings: &GameSettings| {
            let mut settings = settings.clone();
            (settings.create).extend(catalog.state.guarded.iter().map(|name| (name.clone(), Create::Server)));
            context.set_game_settings(settings);
        };
        match catalog.active().map(|entry| &entry.verdict) {
            None => {
                apply(&GameSettings::default());
                gauge.set(0);
            }
            // The node keeps the settings that it has. The release's modules may still run here, so they stay guarded, and a node that has
            // just started must know where their data is, and that there are gates.
            Some(Err(refusal)) => {
                tracing::error!(why = ?refusal.message, "the active release is refused");
                let mut settings = GameSettings::clone(&context.game_settings());
                let manifest = catalog.active().and_then(|entry| entry.manifest.as_ref());
                if let Some(Ok(mut refused)) = manifest.map(|manifest| GameSettings::parse(&manifest.settings)) {
                    refused.namespaces.append(&mut settings.namespaces);
                    (settings.namespaces, settings.gates) = (refused.namespaces, settings.gates.or(refused.gates));
                }
                apply(&settings);
                gauge.set(-1);
            }
            Some(Ok(release)) => {
                for name in release.manifest.modules.keys() {
                    modules.forget(name);
                    modules.serve_newest(name);
                }
                apply(&release.settings);
                gauge.set(release.number as i64);
                tracing::info!(number = release.number, digest = %release.digest, "a release is active");
                for remark in self.remarks(catalog) {
                    tracing::warn!(remark, "a part of the release has no effect on this node");
                }
            }
        }
    }

    fn remarks(&self, catalog: &Catalog) -> Vec<String> {
        let config = self.0.context.config();
        let release = match catalog.active().map(|entry| &entry.verdict) {
            None => return Vec::new(),
            Some(Err(refusal)) => return vec![refusal.message.clone()],
            Some(Ok(release)) => release,
        };
        let own_pages = [
            ("node.page_dir", config.node.page_dir.is_some()),
            ("node.demo_page", config.node.demo_page),
        ];
        let page = own_pages
            .into_iter()
            .filter(|(_, is_set)| *is_set && !release.manifest.files.is_empty());
        let page = page.map(|(key, _)| format!("{key} overrides the release's page"));
        let keys = release.settings.overridden_by(config).into_iter();
        page.chain(keys.map(|key| format!("the node's own configuration overrides {key}")))
            .collect()
    }

    async fn follow(self) {
        let (store, mark) = (self.0.context.store(), || self.last_read().state.mark);
        loop {
            tokio::select! {
                () = store.until_watched(Watched::Releases, POLL_EVERY, |change_poll| change_poll.mark != mark()) => {}
                () = self.0.wanted.notified() => {}
            }
            let began = Instant::now();
            // The store logs its outages itself.
            let is_current = match store.releases_mark().await {
                Ok(stored) => stored == mark() || self.read().await.is_ok(),
                Err(_) => false,
            };
            self.0.tried.send_replace((Some(began), is_current));
            sleep(READ_GAP).await;
        }
    }
}

impl Inner {
    async fn next_reading(&self) -> bool {
        if !*self.context.store().up().borrow() {
            return false;
        }
        let (asked, mut tried) = (Some(Instant::now()), self.tried.subscribe());
        self.wanted.notify_one();
        let read = timeout(REFRESH_WITHIN, tried.wait_for(|(began, _)| *began >= asked)).await;
        matches!(read, Ok(Ok(tried)) if tried.1)
    }
}

impl GameSettingsSource for Inner {
    /// Refreshes the game releases, and returns whether this node's game settings are current. They are not if it refuses the active
    /// release: it then does not know that release's settings, and must not treat its queues as removed.
    fn catch_up(self: Arc<Self>) -> BoxFuture<'static, bool> {
        Box::pin(async move {
            let is_current = self.next_reading().await;
            let catalog = Arc::clone(&self.catalog.borrow());
            is_current && catalog.active().is_none_or(|entry| entry.verdict.is_ok())
        })
    }
}
