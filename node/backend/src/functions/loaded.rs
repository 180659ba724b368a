//! Caches the current version of each module whose functions are called, with its declarations and its concurrency limits on this node.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use rookery_base::share::{Places, Sizes};
use rookery_hosting::declared::Declared;
use rookery_hosting::modules::{Modules, Purpose};
use rookery_protocol::Digest;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_runtime::wasm::Module;

use super::{Call, CallError};

/// How many runs of one module's functions, or of one of its gates, may hold a guest instance concurrently. Further ones wait.
const RUNS_MAX: usize = 256;

/// How many of a module's concurrent runs may be for one player. Only gates come near this, as a player's functions run one at a time.
const RUNS_OF_PLAYER_MAX: usize = 32;

/// How long after a slow run a module's functions keep being sent to blocking threads.
const SLOW_FOR_MS: u64 = 5_000;

/// A module whose functions can be called.
pub(crate) struct Loaded {
    pub(super) name: String,
    pub(super) module: Module,
    pub(super) declared: Arc<Declared>,
    shares: Arc<Shares>,
}

/// The concurrency limits of one module, kept separately for its functions, its public reads and each gate.
#[derive(Default)]
struct Shares {
    functions: Arc<Share>,
    /// The concurrency limits for public reads. They are separate so that a slow one does not move players' calls to blocking threads.
    reads: Arc<Share>,
    /// Each gate's concurrency limits, by its name, which the node chooses. So a sign-in waits neither for functions nor the chat gate.
    gates: Mutex<HashMap<String, Arc<Share>>>,
}

/// The instances and threads that one module's functions, or one gate, may use on this node. So functions that never return delay neither
/// other modules nor matches.
pub(super) struct Share {
    pub(super) instances: Places,
    pub(super) threads: Places,
    slow_until_ms: AtomicU64,
}

type Known = (Digest, Arc<Declared>, Arc<Shares>);

/// The loaded modules by name. Their number is bounded by `limits.modules` and the modders' quotas.
#[derive(Default)]
pub(super) struct LoadedModules(Mutex<HashMap<String, Known>>);

impl LoadedModules {
    pub(super) async fn current(&self, modules: &Modules, call: &Call) -> Result<Loaded, CallError> {
        let name = &call.module;
        // Only the node calls gates, and it names the version of a running match for the gate `join`.
        if let Some((name, digest)) = name.split_once('@').filter(|_| call.gate().is_some())
            && let Ok(digest) = digest.parse()
        {
            let module = modules
                .load_of(name, digest, Purpose::RunningMatch)
                .await
                .map_err(error_of)?;
            return Ok(self.loaded(name.to_owned(), module));
        }
        // An earlier version may have the fault that the current one has mended.
        if name.contains('@') {
            let message = "a call names its module without a digest: only the current version is called";
            return Err(CallError::Invalid(Refusal::new(ErrorCode::BadMessage, message)));
        }
        let has_it = |declared: &Declared| call.is_declared_in(declared);
        let published = modules.resolve_with(name, &has_it).await.map_err(error_of)?;
        let module = modules
            .load_of(&published.row.name, published.row.digest, Purpose::NewMatch)
            .await;
        Ok(self.loaded(published.row.name, module.map_err(error_of)?))
    }

    /// Pairs a module version with its declarations and concurrency limits. All versions of a module share the limits. The declarations are
    /// cached for the version that was called last.
    fn loaded(&self, name: String, module: Module) -> Loaded {
        let digest = module.digest();
        let declared = || Arc::new(Declared::of(module.manifest()));
        let mut known = self.0.lock();
        let known = known
            .entry(name.clone())
            .or_insert_with(|| (digest, declared(), Arc::default()));
        if known.0 != digest {
            (known.0, known.1) = (digest, declared());
        }
        let (_, declared, shares) = known.clone();
        Loaded {
            name,
            module,
            declared,
            shares,
        }
    }
}

impl Loaded {
    /// The concurrency limits that apply to this call: those of its gate, of public reads, or of the module's functions.
    pub(super) fn share(&self, call: &Call) -> Arc<Share> {
        match call.gate() {
            Some(gate) => Arc::clone(self.shares.gates.lock().entry(gate.to_owned()).or_default()),
            None if call.is_read_only() => Arc::clone(&self.shares.reads),
            None => Arc::clone(&self.shares.functions),
        }
    }
}

impl Share {
    /// Whether the module has been slow recently, so that its functions should run on blocking threads.
    pub(super) fn is_slow(&self, now_ms: u64) -> bool {
        now_ms < self.slow_until_ms.load(Ordering::Relaxed)
    }

    pub(super) fn set_slow(&self, now_ms: u64) {
        self.slow_until_ms.store(now_ms + SLOW_FOR_MS, Ordering::Relaxed);
    }
}

impl Default for Share {
    fn default() -> Self {
        // At least two, so that no player has all.
        let threads = std::thread::available_parallelism().map_or(2, |count| count.get().max(2));
        Self {
            instances: Places::new(Sizes::shared(RUNS_MAX, RUNS_OF_PLAYER_MAX)),
            threads: Places::new(Sizes::shared(threads, threads / 2)),
            slow_until_ms: AtomicU64::new(0),
        }
    }
}

fn error_of(refusal: Refusal) -> CallError {
    match refusal.code {
        ErrorCode::Unavailable | ErrorCode::RateLimited => CallError::Unavailable(refusal),
        _ => CallError::NotFound(refusal),
    }
}
