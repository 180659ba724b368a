//! Samples a match's call stack for profiling. A thread advances wasmtime's epoch at a steady rate, and the running call then records its
//! stack. The match cannot observe this.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use wasmtime::WasmBacktrace;

use super::stack::DEPTH_MAX;
use super::trap::function_name;

const SAMPLE_EVERY: Duration = Duration::from_micros(500);

/// The most distinct stacks that are kept, about 10 MiB at most. Further stacks are counted by their innermost frame only.
const STACKS_MAX: usize = 20_000;

/// Collects the stack samples of a profile. Its timer thread ends when it is dropped.
pub(crate) struct Sampler {
    /// A counter that the timer thread increments whenever a sample is due.
    moments: Arc<AtomicU64>,
    seen: u64,
    /// How often each stack was sampled. Frames are innermost first, as an interpreter's code positions or indices from `compiled`.
    pub(super) stacks: HashMap<Vec<u32>, u64>,
    pub(super) compiled: BTreeMap<String, u32>,
    pub(super) calls: u64,
    pub(super) cpu: Duration,
}

impl Sampler {
    pub(super) fn start(engine: wasmtime::Engine) -> std::io::Result<Sampler> {
        let moments = Arc::new(AtomicU64::new(0));
        let theirs = Arc::downgrade(&moments);
        std::thread::Builder::new().name("wasm-sampler".into()).spawn(move || {
            while let Some(moments) = theirs.upgrade() {
                moments.fetch_add(1, Ordering::SeqCst);
                engine.increment_epoch();
                std::thread::sleep(SAMPLE_EVERY);
            }
        })?;
        Ok(Sampler {
            moments,
            seen: 0,
            stacks: HashMap::new(),
            compiled: BTreeMap::new(),
            calls: 0,
            cpu: Duration::ZERO,
        })
    }

    /// Marks all samples that have fallen due so far as handled. Returns whether any was due.
    pub(super) fn skip(&mut self) -> bool {
        let now = self.moments.load(Ordering::SeqCst);
        std::mem::replace(&mut self.seen, now) != now
    }

    pub(super) fn count_call(&mut self, cpu: Duration) {
        (self.calls, self.cpu) = (self.calls + 1, self.cpu + cpu);
    }

    pub(super) fn add(&mut self, mut stack: Vec<u32>) {
        if self.stacks.len() >= STACKS_MAX && !self.stacks.contains_key(&stack) {
            stack.truncate(usize::from(self.stacks.len() < 2 * STACKS_MAX));
        }
        *self.stacks.entry(stack).or_default() += 1;
    }

    pub(super) fn add_compiled(&mut self, backtrace: &WasmBacktrace) {
        let index = |frame| {
            let next = self.compiled.len() as u32;
            *self.compiled.entry(function_name(frame)).or_insert(next)
        };
        let stack = backtrace.frames().iter().take(DEPTH_MAX).map(index).collect();
        self.add(stack);
    }
}
