//! The current version of each module whose functions are called, with its declarations and its share of the node.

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

/// The runs of one module's functions, or of one of its gates, that may hold an instance at the same time; further ones wait.
const RUNS_MAX: usize = 256;

/// Of those, the runs for one player. Only gates come near it: a player's functions take turns.
const RUNS_OF_PLAYER_MAX: usize = 32;

/// How long a module counts as slow after a run that took long.
const SLOW_FOR_MS: u64 = 5_000;

/// A module whose functions can be called.
pub(crate) struct Loaded {
    pub(super) name: String,
    pub(super) module: Module,
    pub(super) declared: Arc<Declared>,
    shares: Arc<Shares>,
}

/// The shares of one module.
#[derive(Default)]
struct Shares {
    functions: Arc<Share>,
    /// A slow public read must not send the players' calls to threads.
    reads: Arc<Share>,
    /// By the gates' names, which the node chooses. A sign-in waits neither for functions nor for the gate of chat.
    gates: Mutex<HashMap<String, Arc<Share>>>,
}

/// The share of the node that one module's functions get, or one gate. So functions that never return hold up neither other modules nor matches.
pub(super) struct Share {
    pub(super) instances: Places,
    pub(super) threads: Places,
    slow_until_ms: AtomicU64,
}

type Known = (Digest, Arc<Declared>, Arc<Shares>);

/// By the modules' names, whose number is bounded by `limits.modules` and the modders' quotas.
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

    /// All versions of a module have the same shares. The declarations of the last one that was called are kept.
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
    /// The share in which a call runs.
    pub(super) fn share(&self, call: &Call) -> Arc<Share> {
        match call.gate() {
            Some(gate) => Arc::clone(self.shares.gates.lock().entry(gate.to_owned()).or_default()),
            None if call.is_read_only() => Arc::clone(&self.shares.reads),
            None => Arc::clone(&self.shares.functions),
        }
    }
}

impl Share {
    /// Whether the module's runs belong on threads.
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
