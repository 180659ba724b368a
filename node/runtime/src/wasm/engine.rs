//! The wasmtime engine of a process and its settings. They are fixed and not configurable: every node of a cluster must
//! compile a component to the same behaviour, or a replay on another node would differ.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rookery_component::initial_memory::SPARSE_IMAGE_BYTES_MAX;
use rookery_protocol::Digest;

use super::cache::Cache;
use super::instance::Spare;
use super::limits::{Limits, WASM_STACK_BYTES};
use super::memo::Memo;
use super::module::{Hashed, Module, ModuleError, digest_of};
use super::preinit::ReadPackage;
use super::shared_code::SharedCode;
use super::spares::{Spares, Use};
use super::ticker::{Running, Ticker};

/// Address space that is reserved for each linear memory; it costs no memory. With 4 GiB, compiled code needs no bounds
/// checks and a memory never moves. 47 bits of address space have room for 32,000 such matches; the kernel's default of
/// 65,530 mappings a process allows fewer.
const MEMORY_RESERVATION_BYTES: u64 = 4 << 30;

/// The address space that one linear memory occupies: its reservation plus the 32 MiB guard regions that wasmtime puts before and after it.
pub const MEMORY_ADDRESS_BYTES: u64 = MEMORY_RESERVATION_BYTES + (64 << 20);

/// The engine settings that may differ between processes.
#[derive(Debug, Clone, Default)]
pub struct EngineConfig {
    /// Where compiled code is kept between starts. Without it, every start compiles again.
    pub cache_dir: Option<PathBuf>,
    /// Where compiled code that several components share, such as the script engine, is kept between starts.
    pub shared_cache_dir: Option<PathBuf>,
}

/// Compiles modules. Cheap to clone; the ticker's thread ends with the last clone.
#[derive(Debug, Clone)]
pub struct Engine {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    wasmtime: WasmtimeEngine,
    ticker: Arc<Ticker>,
    cache: Option<Cache>,
    shared_code: SharedCode,
    packages: Memo<ReadPackage>,
    match_memory_bytes: u64,
    spares: [Spares<Spare>; 2],
}

/// A wrapper, because wasmtime's engine has no `Debug`.
struct WasmtimeEngine(wasmtime::Engine);

impl std::fmt::Debug for WasmtimeEngine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("wasmtime::Engine")
    }
}

/// The engine could not be set up.
#[derive(Debug, thiserror::Error)]
pub enum EngineError {
    #[error("the WebAssembly engine cannot run on this machine: {0}")]
    Unsupported(String),
    #[error("the WebAssembly engine's timer thread did not start")]
    Thread(#[source] std::io::Error),
}

impl Engine {
    pub fn new(config: EngineConfig) -> Result<Engine, EngineError> {
        Self::with_match_memory(config, Limits::default().memory_bytes)
    }

    /// Creates an engine for a node whose `limits.match_memory` is `match_memory_bytes`. The engine accepts modules whose initial memory is
    /// at most that size, or at most the default if that is larger.
    pub fn with_match_memory(config: EngineConfig, match_memory_bytes: u64) -> Result<Engine, EngineError> {
        Self::with_branch_hints(config, match_memory_bytes, true)
    }

    /// Creates an engine that follows or ignores modules' branch hints. Hints only move cold code out of line, which compiled scripts
    /// request for their slow paths, so no result depends on them. The two kinds of engine share no cached code.
    pub fn with_branch_hints(
        config: EngineConfig,
        match_memory_bytes: u64,
        follows_hints: bool,
    ) -> Result<Engine, EngineError> {
        let wasmtime = wasmtime::Engine::new(settings().wasm_branch_hinting(follows_hints))
            .map_err(|error| EngineError::Unsupported(format!("{error:#}")))?;
        let ticker = Ticker::start(wasmtime.weak()).map_err(EngineError::Thread)?;
        let cache = config.cache_dir.map(|dir| Cache::new(dir, &wasmtime));
        let shared_code = SharedCode::new(config.shared_cache_dir.map(|dir| Cache::new(dir, &wasmtime)));
        Ok(Engine {
            shared: Arc::new(Shared {
                wasmtime: WasmtimeEngine(wasmtime),
                ticker,
                cache,
                shared_code,
                packages: Memo::new(),
                match_memory_bytes,
                spares: [Use::Match, Use::Function].map(Spares::new),
            }),
        })
    }

    /// Compiles a component, or loads it from the cache, and asks it for its manifest. Blocks for tens of milliseconds
    /// up to many seconds, so do not call it on an IO thread.
    pub fn compile(&self, component: &[u8]) -> Result<Module, ModuleError> {
        Module::compile(self, component, digest_of(component))
    }

    /// Does what [`Engine::compile`] does, without computing the digest again.
    pub fn compile_hashed(&self, component: &Hashed) -> Result<Module, ModuleError> {
        Module::compile(self, component.bytes(), component.digest())
    }

    pub fn match_memory_bytes(&self) -> u64 {
        self.shared.match_memory_bytes
    }

    /// Whether the cache has compiled code of this component, from this process or an earlier one.
    pub fn has_compiled(&self, digest: Digest) -> bool {
        self.cache().is_some_and(|cache| cache.has(digest))
    }

    /// Removes the cached code of this component, so that it counts as not compiled.
    pub fn forget(&self, digest: Digest) {
        self.cache().inspect(|cache| cache.remove(digest));
    }

    pub(super) fn wasmtime(&self) -> &wasmtime::Engine {
        &self.shared.wasmtime.0
    }

    pub(super) fn cache(&self) -> Option<&Cache> {
        self.shared.cache.as_ref()
    }

    pub(super) fn shared_code(&self) -> &SharedCode {
        &self.shared.shared_code
    }

    pub(super) fn packages(&self) -> &Memo<ReadPackage> {
        &self.shared.packages
    }

    pub(super) fn spares(&self, purpose: Use) -> &Spares<Spare> {
        &self.shared.spares[purpose as usize]
    }

    /// See [`Ticker::running`].
    pub(super) fn running(&self, budget: Duration) -> Running {
        self.shared.ticker.running(budget)
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        self.ticker.end();
    }
}

fn settings() -> wasmtime::Config {
    let mut config = wasmtime::Config::new();
    config.wasm_component_model(true);
    // Determinism: processors differ in the bits of NaNs, and relaxed SIMD is allowed to differ.
    config.cranelift_nan_canonicalization(true);
    config.wasm_relaxed_simd(false);
    config.relaxed_simd_deterministic(true);
    // A match may move to a node of the release before, which must compile whatever this one has accepted.
    config.wasm_wide_arithmetic(false);
    config.wasm_component_model_map(false);
    // Threads are not compiled in. Neither is async: synchronous calls cost half as much as calls on fibers.
    config.concurrency_support(false);
    config.epoch_interruption(true);
    config.max_wasm_stack(WASM_STACK_BYTES);
    // On-demand allocation: pooling did not make creation measurably faster, and cost 4 KiB more for each idle match.
    config.allocation_strategy(wasmtime::InstanceAllocationStrategy::OnDemand);
    config.memory_init_cow(true);
    // A script's initial memory has holes where its packages have theirs. Without an image of it, each match would copy the rest.
    config.memory_guaranteed_dense_image_size(SPARSE_IMAGE_BYTES_MAX as u64);
    config.memory_reservation(MEMORY_RESERVATION_BYTES);
    config.cranelift_opt_level(wasmtime::OptLevel::Speed);
    // Tells `perf` the names of compiled functions (CONTRIBUTING.md).
    if std::env::var_os("WASM_PERF_MAP").is_some() {
        config.profiler(wasmtime::ProfilingStrategy::PerfMap);
    }
    config
}
