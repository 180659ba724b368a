//! The current version of each module whose functions are called, with its declarations and its share of the node.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use rookery_hosting::declared::Declared;
use rookery_hosting::modules::{Modules, Purpose};
use rookery_protocol::Digest;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_runtime::wasm::Module;
use tokio::sync::Semaphore;

use super::CallError;

/// The runs of one module's functions that may hold an instance at the same time; further ones wait.
const RUNS_MAX: usize = 256;

/// How long a module counts as slow after a run that took long.
const SLOW_FOR_MS: u64 = 5_000;

/// A module whose functions can be called.
pub(crate) struct Loaded {
    pub(super) name: String,
    pub(super) module: Module,
    pub(super) declared: Arc<Declared>,
    pub(super) share: Arc<Share>,
}

/// The share of the node that one module's functions get. So functions that never return hold up neither other modules nor matches.
pub(super) struct Share {
    pub(super) instances: Semaphore,
    pub(super) threads: Arc<Semaphore>,
    slow_until_ms: AtomicU64,
}

type Known = (Digest, Arc<Declared>, Arc<Share>);

/// By the modules' names, whose number is bounded by `limits.modules`.
#[derive(Default)]
pub(super) struct LoadedModules(Mutex<HashMap<String, Known>>);

impl LoadedModules {
    pub(super) async fn current(&self, modules: &Modules, name: &str) -> Result<Loaded, CallError> {
        // An earlier version may have the fault that the current one has mended.
        if name.contains('@') {
            let message = "a call names its module without a digest: only the current version is called";
            return Err(CallError::Invalid(Refusal::new(ErrorCode::BadMessage, message)));
        }
        let published = modules.resolve(name).await.map_err(error_of)?;
        let (name, digest) = (published.row.name, published.row.digest);
        let module = modules.load(digest, Purpose::NewMatch).await.map_err(error_of)?;
        let declared = || Arc::new(Declared::of(module.manifest()));
        let mut known = self.0.lock();
        let known = known
            .entry(name.clone())
            .or_insert_with(|| (digest, declared(), Arc::default()));
        if known.0 != digest {
            (known.0, known.1) = (digest, declared());
        }
        let (_, declared, share) = known.clone();
        Ok(Loaded {
            name,
            module,
            declared,
            share,
        })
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
        let processors = std::thread::available_parallelism().map_or(1, |count| count.get());
        Self {
            instances: Semaphore::new(RUNS_MAX),
            threads: Arc::new(Semaphore::new(processors)),
            slow_until_ms: AtomicU64::new(0),
        }
    }
}

fn error_of(refusal: Refusal) -> CallError {
    match refusal.code {
        ErrorCode::Unavailable => CallError::Unavailable(refusal),
        _ => CallError::NotFound(refusal),
    }
}
