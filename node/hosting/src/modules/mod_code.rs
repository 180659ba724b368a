//! The compiled code of mods on this node. It has its own engine, caches and queue, so mods neither evict the game's modules nor
//! delay their compiling. A mod is compiled by its first use here, and dropped a minute after its last.
//!
//! Invariant: this process compiles nothing of a mod that a child process has not compiled within its limits before.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rookery_base::metrics::{Metrics, ModuleWork};
use rookery_boxed::boxed;
use rookery_config::Quota;
use rookery_mods::{Mod, Modder, Mods};
use rookery_protocol::Digest;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_runtime::wasm::module::Hashed;
use rookery_runtime::wasm::{Engine, Module};
use rookery_store::Store;
use tokio::sync::OnceCell;

use super::child::{NotCompiled, Order};
use super::copies::{Copies, missing};
use super::{UNUSABLE, beside_matches, blocking, hash, unavailable};

const IDLE_FOR: Duration = Duration::from_secs(60);

/// The most unused mods that are kept in memory.
const IDLE_MAX: usize = 32;

/// How long a mod that cannot be used here is not tried again.
const REFUSED_FOR: Duration = Duration::from_secs(30);

type Cell = Arc<OnceCell<Result<Module, Refusal>>>;

pub(crate) struct ModCode {
    pub(super) mods: Arc<Mods>,
    store: Store,
    copies: Copies,
    metrics: Arc<Metrics>,
    order: Order,
    /// The WebAssembly engine for mods, created when the first mod is compiled.
    engine: OnceLock<Engine>,
    /// The mods that are loaded or were refused, by digest, each with the time of its last use or of the refusal.
    loaded: Mutex<HashMap<Digest, (Cell, Instant)>>,
    /// Allows one compiling child process at a time. Only one publication at a time waits for this lock, so that players come first.
    compiling: Arc<tokio::sync::Mutex<()>>,
    publishing: tokio::sync::Mutex<()>,
    /// The digest of the mod that the child process is compiling. Its code may be in the cache before it has passed the child's limits.
    in_child: Arc<Mutex<Option<Digest>>>,
    /// Allows one mod at a time to be read from the database or from the cache.
    reading: tokio::sync::Mutex<()>,
}

#[boxed]
impl ModCode {
    pub(super) fn new(mods: Arc<Mods>, store: Store, metrics: Arc<Metrics>, copies: Copies) -> Self {
        let config = mods.config();
        let order = Order {
            cache_dir: config.node.data_dir.join("mods"),
            shared_cache_dir: config.engines_dir().join("mods"),
            memory_bytes: config.mods.compile_memory.bytes(),
            timeout: config.mods.compile_timeout,
        };
        Self {
            mods,
            store,
            copies,
            metrics,
            order,
            engine: OnceLock::new(),
            loaded: Mutex::default(),
            compiling: Arc::default(),
            publishing: tokio::sync::Mutex::default(),
            in_child: Arc::default(),
            reading: tokio::sync::Mutex::default(),
        }
    }

    /// The mod with this digest, if it is in memory.
    pub(crate) fn get(&self, digest: &Digest) -> Option<Module> {
        self.loaded.lock().get(digest)?.0.get()?.clone().ok()
    }

    pub(super) async fn load(&self, of: &Mod, digest: Digest) -> Result<Module, Refusal> {
        self.mods.check_enabled()?;
        let cell = {
            let mut loaded = self.loaded.lock();
            let (cell, used) = loaded
                .entry(digest)
                .or_insert_with(|| (Cell::default(), Instant::now()));
            if !matches!(cell.get(), Some(Err(_))) {
                *used = Instant::now();
            }
            Arc::clone(cell)
        };
        let fetching = || async {
            match self.fetch(of, digest).await {
                Err(refusal) if refusal.code != ErrorCode::ModuleInvalid => Err(refusal),
                lasting => Ok(lasting),
            }
        };
        cell.get_or_try_init(fetching).await?.clone()
    }

    async fn fetch(&self, of: &Mod, digest: Digest) -> Result<Module, Refusal> {
        let (asked, modder) = (Instant::now(), of.modder());
        let read = async || {
            let _reading = self.reading.lock().await;
            let stored = self
                .store
                .get_module(&digest)
                .await
                .map_err(|error| unavailable(&error))?;
            let stored = stored.ok_or_else(|| missing(digest))?;
            self.copies.keep((&stored).into()).await;
            let envelope = hash(stored.component).await?;
            match envelope.digest() == digest {
                true => Ok(envelope),
                false => Err(invalid("the stored bytes are not those of their digest")),
            }
        };
        let module = self.compile(modder, digest, read).await;
        self.metrics.module_compiled(ModuleWork::Use, asked.elapsed());
        let module = module.inspect_err(|refusal| {
            let reason = refusal.details.get("reason").and_then(|reason| reason.as_str());
            of.trouble("", "not_compiled", 1, reason.unwrap_or(&refusal.message));
        })?;
        match module.manifest().name == of.name() {
            true => Ok(module),
            false => Err(invalid("the component is stored under a name that is not its own")),
        }
    }

    /// Compiles what a modder wants to publish.
    pub(crate) async fn check(&self, modder: &Arc<Modder>, envelope: &Hashed) -> Result<Module, Refusal> {
        let (_publishing, asked) = (self.publishing.lock().await, Instant::now());
        let module = self
            .compile(modder, envelope.digest(), async || Ok(envelope.clone()))
            .await;
        self.metrics.module_compiled(ModuleWork::Publication, asked.elapsed());
        module
    }

    /// Compiles a mod in a child process unless its code is cached, and then loads it. `read` fetches its bytes only when it is this mod's
    /// turn, so that waiting callers hold none.
    async fn compile(
        &self,
        modder: &Arc<Modder>,
        digest: Digest,
        read: impl AsyncFnOnce() -> Result<Hashed, Refusal>,
    ) -> Result<Module, Refusal> {
        let engine = match self.engine.get() {
            Some(engine) => engine.clone(),
            None => self.order.engine().map(|new| self.engine.get_or_init(|| new).clone())?,
        };
        let _own_turn = modder.compiling.lock().await;
        let turn = match *self.in_child.lock() != Some(digest) && engine.has_compiled(digest) {
            true => None,
            false => Some(Arc::clone(&self.compiling).lock_owned().await),
        };
        if let Some((_, reached)) = modder.rest(&[Quota::CompileTime]).filter(|_| turn.is_some()) {
            return Err(reached.refusal(ErrorCode::RateLimited));
        }
        let envelope = read().await?;
        if let Some(turn) = turn {
            let (order, modder, bytes) = (self.order.clone(), Arc::clone(modder), envelope.bytes().clone());
            let (engine, in_child) = (engine.clone(), Arc::clone(&self.in_child));
            *in_child.lock() = Some(digest);
            // It keeps the turn and is charged even if its caller gives up.
            let compiled = blocking(move || {
                let (_turn, began) = (turn, Instant::now());
                // The child writes the code before it runs any, and may have met its limits only then.
                let compiled = order.run(&bytes).inspect_err(|_| engine.forget(digest));
                *in_child.lock() = None;
                modder.charge(Quota::CompileTime, began.elapsed().as_micros() as u64);
                compiled
            });
            compiled.await??;
        }
        if !engine.has_compiled(digest) {
            let message = format!("compiled mods cannot be kept in {}", self.order.cache_dir.display());
            tracing::warn!("{message}");
            return Err(Refusal::new(
                ErrorCode::Unavailable,
                "this node cannot keep compiled mods; its log says more",
            ));
        }
        let (_reading, began) = (self.reading.lock().await, Instant::now());
        let module = beside_matches("mods-loading", move || engine.compile_hashed(&envelope)).await?;
        modder.charge(Quota::CompileTime, began.elapsed().as_micros() as u64);
        Ok(module.map_err(NotCompiled::from)?)
    }

    /// Drops the mods that nothing has used for a while.
    pub(crate) fn evict(&self) {
        let mut loaded = self.loaded.lock();
        let mut idle = Vec::new();
        loaded.retain(|digest, (cell, used)| match cell.get() {
            Some(Ok(module)) if module.is_shared() => {
                *used = Instant::now();
                true
            }
            Some(Ok(_)) => {
                idle.push((*used, *digest));
                true
            }
            Some(Err(_)) => used.elapsed() < REFUSED_FOR,
            None => Arc::strong_count(cell) > 1,
        });
        idle.sort_unstable_by(|a, b| b.cmp(a));
        let gone = idle
            .iter()
            .enumerate()
            .filter(|(rank, (used, _))| *rank >= IDLE_MAX || used.elapsed() >= IDLE_FOR);
        let gone = Vec::from_iter(gone.map(|(_, (_, digest))| loaded.remove(digest)));
        self.metrics.mods_loaded.set(loaded.len() as i64);
        // Their code is unmapped without the lock.
        drop(loaded);
        drop(gone);
    }
}

impl From<NotCompiled> for Refusal {
    fn from(why: NotCompiled) -> Self {
        match why {
            NotCompiled::Invalid(reason) => invalid(&reason),
            NotCompiled::Unavailable(message) => Self::new(ErrorCode::Unavailable, message),
        }
    }
}

pub(crate) fn invalid(reason: &str) -> Refusal {
    Refusal::new(ErrorCode::ModuleInvalid, UNUSABLE).with("reason", reason)
}
