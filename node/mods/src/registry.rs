//! Caches all modders and mods on this node, and provides the handle through which other layers ask about one mod.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use rookery_base::metrics::Metrics;
use rookery_boxed::boxed;
use rookery_config::Config;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::mods::modder_of;
use rookery_store::{ModRow, ModState, Store, StoreError};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::joined::Joined;
use crate::modder::{Common, Modder};
use crate::reach::Grant;
use crate::tenancy::Tenants;

/// The beginning of a modder's token.
pub const TOKEN_PREFIX: &str = "rookery_op_mod_";

/// The minimum time between two reads of modders and mods from the database, which an unknown token can trigger.
const READ_GAP: Duration = Duration::from_millis(100);

/// The cache of modders and mods counts as stale at this age, since it may have missed a revocation.
const STALE_AFTER: Duration = Duration::from_secs(5);

/// A node's registry of modders and mods, cached from the database.
pub struct Mods {
    pub(crate) common: Arc<Common>,
    pub(crate) store: Store,
    known: RwLock<Known>,
    /// Held while reading changes from the database. It has the change number that the cache has reached, and the last read's start.
    reading: tokio::sync::Mutex<(u64, Option<Instant>)>,
    /// Notified after each read from the database that has changed the cache.
    changed: watch::Sender<()>,
    pub(crate) joined: Joined,
    pub(crate) tenants: Mutex<Tenants>,
}

#[derive(Default)]
struct Known {
    modders: BTreeMap<String, Arc<Modder>>,
    by_hash: HashMap<String, Arc<Modder>>,
    current_at: Option<Instant>,
}

/// A handle to one mod, for checking its permissions and quotas. Cheap to clone.
#[derive(Clone)]
pub struct Mod {
    pub(crate) name: Arc<str>,
    pub(crate) modder: Arc<Modder>,
    pub(crate) mods: Arc<Mods>,
}

#[boxed]
impl Mods {
    pub fn new(config: Arc<Config>, store: Store, metrics: Arc<Metrics>) -> Arc<Self> {
        let levels = [u64::MAX; 3].map(AtomicU64::new);
        Arc::new(Self {
            common: Arc::new(Common {
                config,
                metrics,
                levels,
            }),
            store,
            known: RwLock::default(),
            reading: tokio::sync::Mutex::default(),
            changed: watch::Sender::new(()),
            joined: Joined::default(),
            tenants: Mutex::default(),
        })
    }

    pub fn config(&self) -> &Config {
        &self.common.config
    }

    /// The mod of this name; none for a module of the game.
    pub fn of(self: &Arc<Self>, module: &str) -> Option<Mod> {
        let name = modder_of(module)?;
        Some(Mod {
            name: module.split('@').next().unwrap_or(module).into(),
            modder: self.modder(name).unwrap_or_else(|| Modder::new(name, &self.common)),
            mods: Arc::clone(self),
        })
    }

    /// Like [`Mods::of`], for a module that is known to be in the database. Refreshes the cache if the mod is not live in it, since it may
    /// just have been published through another node.
    ///
    /// # Errors
    /// Any error of the database.
    pub async fn of_stored(self: &Arc<Self>, module: &str) -> Result<Option<Mod>, StoreError> {
        if self
            .of(module)
            .is_some_and(|of| of.row().is_none_or(|row| row.state != ModState::Live))
        {
            self.catch_up().await?;
        }
        Ok(self.of(module))
    }

    pub fn modder(&self, name: &str) -> Option<Arc<Modder>> {
        self.known.read().modders.get(name).cloned()
    }

    /// All modders, ordered by name.
    pub fn modders(&self) -> Vec<Arc<Modder>> {
        self.known.read().modders.values().cloned().collect()
    }

    /// The modder whose token has this hash. The token may have expired.
    pub fn holder(&self, hash: &str) -> Option<Arc<Modder>> {
        self.known.read().by_hash.get(hash).cloned()
    }

    /// Whether a name belongs to a modder, so that nothing of the game may take it.
    pub fn is_reserved(&self, name: &str) -> bool {
        modder_of(name).is_some_and(|modder| self.known.read().modders.contains_key(modder))
    }

    pub fn is_stale(&self) -> bool {
        self.known.read().current_at.is_none_or(|at| at.elapsed() > STALE_AFTER)
    }

    /// Returns a receiver that is notified when modders or mods change.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    /// Checks that this node may run mods at all. It may not if it requires signed modules and `mods.unsigned` is not set.
    ///
    /// # Errors
    /// `module.unsigned`.
    pub fn check_enabled(&self) -> Result<(), Refusal> {
        let config = self.config();
        if config.modules.keys.is_empty() || config.mods.unsigned {
            return Ok(());
        }
        let reason = "this server runs only signed modules (modules.keys), and its operator has not set mods.unsigned";
        Err(Refusal::new(ErrorCode::ModuleUnsigned, reason).with("reason", reason))
    }

    /// The mods that players may list.
    pub fn listed(&self) -> Vec<ModRow> {
        let (needs_approval, mut listed) = (self.config().mods.approval, Vec::new());
        for modder in self.modders().iter().filter(|_| self.check_enabled().is_ok()) {
            let state = modder.state();
            if state.row.as_ref().is_some_and(|row| row.suspended.is_none()) {
                let runs = state
                    .mods
                    .values()
                    .filter(|row| row.state == ModState::Live && row.suspended.is_none());
                listed.extend(
                    runs.filter(|row| row.has_match && (row.is_approved || !needs_approval))
                        .cloned(),
                );
            }
        }
        listed
    }

    /// Waits until the cache has all changes made before this call. Concurrent callers share one database read.
    ///
    /// # Errors
    /// Any error of the database.
    pub async fn catch_up(&self) -> Result<(), StoreError> {
        let asked = Instant::now();
        let mut reading = self.reading.lock().await;
        if reading.1.is_some_and(|began| began >= asked) {
            return Ok(());
        }
        if let Some(began) = reading.1 {
            tokio::time::sleep_until(began + READ_GAP).await;
        }
        let began = Instant::now();
        rookery_base::share::in_lane(rookery_base::share::Lane::Node, self.read(&mut reading.0)).await?;
        reading.1 = Some(began);
        self.known.write().current_at = Some(began);
        Ok(())
    }

    /// Refreshes the cache if `mark`, the database's latest change number for mods, differs from the cached one. With `has_lost` it always
    /// does, since after lost writes an equal number may stand for other changes.
    pub(crate) async fn follow(&self, mark: Option<u64>, has_lost: bool) -> Result<(), StoreError> {
        let mut reading = self.reading.lock().await;
        if has_lost {
            reading.0 = u64::MAX;
        } else if mark == Some(reading.0) {
            self.known.write().current_at = Some(Instant::now());
            return Ok(());
        }
        drop(reading);
        self.catch_up().await
    }

    async fn read(&self, mark: &mut u64) -> Result<(), StoreError> {
        let mut changes = self.store.mod_changes((*mark).min(i64::MAX as u64)).await?;
        let has_gone_back = changes.newest < *mark;
        if has_gone_back {
            changes = self.store.mod_changes(0).await?;
        }
        let (mut modders, mut mods) = (changes.modders, changes.mods);
        while changes.through < changes.newest {
            changes = self.store.mod_changes(changes.through).await?;
            modders.append(&mut changes.modders);
            mods.append(&mut changes.mods);
        }
        *mark = changes.through;
        if has_gone_back || !modders.is_empty() || !mods.is_empty() {
            self.take(has_gone_back, modders, mods);
            self.changed.send_replace(());
        }
        Ok(())
    }

    /// Puts rows of modders and mods into the cache. With `is_all`, cached entries that are not among them are removed.
    fn take(&self, is_all: bool, modders: Vec<rookery_store::ModderRow>, mods: Vec<ModRow>) {
        let mut known = self.known.write();
        let Known {
            modders: all, by_hash, ..
        } = &mut *known;
        if is_all {
            by_hash.clear();
            let names: std::collections::HashSet<&str> = modders
                .iter()
                .map(|row| &*row.name)
                .chain(mods.iter().map(|row| &*row.name))
                .collect();
            for modder in all.values() {
                let mut state = modder.state();
                state.row.take_if(|row| !names.contains(&*row.name));
                state.mods.retain(|name, _| names.contains(&**name));
            }
        }
        let mut modder = |name: &str| {
            Arc::clone(
                all.entry(name.to_owned())
                    .or_insert_with(|| Modder::new(name, &self.common)),
            )
        };
        for row in modders {
            let (modder, hash) = (modder(&row.name), row.hash.clone());
            if let Some(before) = modder.state().row.replace(row).and_then(|before| before.hash) {
                by_hash.remove(&before);
            }
            by_hash.extend(hash.map(|hash| (hash, modder)));
        }
        for row in mods {
            let modder = modder(&row.modder);
            let mut state = modder.state();
            if state
                .mods
                .get(&row.name)
                .is_some_and(|before| row.digest.is_some() && before.digest != row.digest)
            {
                state.log.forget_trouble(&row.name);
            }
            if row.state == ModState::Erased {
                state.written.remove(&row.name);
                state.log.forget_trouble(&row.name);
                self.joined.forget(&row.name);
            }
            match row.state == ModState::Erased && row.suspended.is_none() {
                true => state.mods.remove(&row.name),
                false => state.mods.insert(row.name.clone(), row),
            };
        }
    }
}

impl Mod {
    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn modder(&self) -> &Arc<Modder> {
        &self.modder
    }

    pub fn row(&self) -> Option<ModRow> {
        self.modder.state().mods.get(&*self.name).cloned()
    }

    pub fn has(&self, grant: Grant) -> bool {
        self.modder.has(grant)
    }

    /// The operator's reason for suspending this mod or its modder. `None` if neither is suspended.
    pub fn suspension(&self) -> Option<String> {
        let state = self.modder.state();
        let own = state.mods.get(&*self.name).and_then(|row| row.suspended.clone());
        state.row.as_ref().and_then(|row| row.suspended.clone()).or(own)
    }

    /// Refuses unless the mod may run.
    ///
    /// # Errors
    /// `module.not_found` with the reason `suspended` or `removed`, or `module.unsigned`.
    pub fn check_runs(&self) -> Result<(), Refusal> {
        self.mods.check_enabled()?;
        let is_live = {
            let state = self.modder.state();
            state.row.is_some()
                && state
                    .mods
                    .get(&*self.name)
                    .is_some_and(|row| row.state == ModState::Live)
        };
        let reason = match self.suspension() {
            Some(_) => "suspended",
            None if is_live => return Ok(()),
            None => "removed",
        };
        let message = format!("the mod {} is {reason}", self.name);
        Err(Refusal::new(ErrorCode::ModuleNotFound, message).with("reason", reason))
    }

    /// Whether a new match may be recorded.
    pub fn may_record(&self) -> bool {
        self.has(Grant::Recordings) && self.modder.may_record()
    }

    /// Adds a line of a match or a function to the modder's log.
    pub fn log(&self, source: &str, level: &str, text: String) {
        self.modder.log(&self.name, source, level, text);
    }

    /// Counts an error or warning of one of the mod's matches or functions, and logs it when its text is new or its count has doubled.
    pub fn trouble(&self, source: &str, kind: &'static str, count: u64, example: &str) {
        self.modder.trouble((&self.name, source), kind, count, example);
    }
}
