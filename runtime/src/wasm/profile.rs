//! Where a match spends its time: samples of its call stack, added up by function.
//!
//! While a match is profiled a thread moves the engine's epoch at a steady rate, and the running call notes where it is. That changes
//! nothing that the match can observe.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use rookery_protocol::peer::insight::{FunctionTime, MatchProfile};
use wasmtime::WasmBacktrace;

use super::module::Module;
use super::stack::{DEPTH_MAX, Place};
use super::trap::function_name;

const SAMPLE_EVERY: Duration = Duration::from_micros(500);

/// Different stacks that are kept: some 10 MiB at most. Further ones count by their innermost place.
const STACKS_MAX: usize = 20_000;

/// The functions of a profile. The others took less time.
const FUNCTIONS_MAX: usize = 200;

/// What has the samples in which none of the author's functions ran.
const ELSEWHERE: &str = "(the SDK and the engine)";

/// The samples of one match. Sampling ends when they are dropped.
pub struct Samples {
    module: Module,
    /// Counts the moments at which a sample is due.
    moments: Arc<AtomicU64>,
    seen: u64,
    /// How often each stack was found, innermost first: places of an interpreter, or indices into `compiled`.
    stacks: HashMap<Vec<u32>, u64>,
    compiled: BTreeMap<String, u32>,
    calls: u64,
    cpu: Duration,
}

impl Samples {
    /// Begins to sample matches of this module.
    ///
    /// # Errors
    /// The system could not start a thread.
    pub fn new(module: &Module) -> std::io::Result<Samples> {
        let moments = Arc::new(AtomicU64::new(0));
        let (theirs, engine) = (Arc::downgrade(&moments), module.engine().wasmtime().clone());
        std::thread::Builder::new().name("wasm-sampler".into()).spawn(move || {
            while let Some(moments) = theirs.upgrade() {
                moments.fetch_add(1, Ordering::SeqCst);
                engine.increment_epoch();
                std::thread::sleep(SAMPLE_EVERY);
            }
        })?;
        Ok(Samples {
            module: module.clone(),
            moments,
            seen: 0,
            stacks: HashMap::new(),
            compiled: BTreeMap::new(),
            calls: 0,
            cpu: Duration::ZERO,
        })
    }

    /// Passes over the moments until now. Returns whether there was one.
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

    /// Adds the samples up. An interpreter is asked for the names of its places, which can take a second.
    pub fn profile(self) -> MatchProfile {
        let names = self.names();
        let elsewhere = (ELSEWHERE.to_owned(), None);
        let mut times: BTreeMap<&Function, (u64, u64)> = BTreeMap::new();
        for (stack, count) in &self.stacks {
            let mut functions = stack.iter().filter_map(|place| names.get(place));
            let innermost = functions.next().unwrap_or(&elsewhere);
            times.entry(innermost).or_default().0 += count;
            // Once, however deep it recurses.
            for function in functions.chain([innermost]).collect::<BTreeSet<_>>() {
                times.entry(function).or_default().1 += count;
            }
        }
        let time = |((name, place), (own, total)): (&Function, _)| FunctionTime {
            name: name.clone(),
            place: place.clone(),
            own,
            total,
        };
        let mut functions: Vec<FunctionTime> = times.into_iter().map(time).collect();
        functions.sort_by_key(|function| std::cmp::Reverse((function.total, function.own)));
        functions.truncate(FUNCTIONS_MAX);
        MatchProfile {
            calls: self.calls,
            cpu_us: self.cpu.as_micros() as u64,
            samples: self.stacks.values().sum(),
            functions,
        }
    }

    fn names(&self) -> HashMap<u32, Function> {
        if !self.module.is_interpreter() {
            let named = |(name, index): (&String, &u32)| (*index, (name.clone(), None));
            return self.compiled.iter().map(named).collect();
        }
        let places: BTreeSet<u32> = self.stacks.keys().flatten().copied().collect();
        let places = Vec::from_iter(places);
        let function = |place: Place| (place.function, Some(format!("{}:{}", place.file, place.function_line)));
        let named = places.iter().zip(self.module.name_places(&places));
        named.filter_map(|(at, place)| Some((*at, function(place?)))).collect()
    }
}

/// Its name, and where it begins if that is known.
type Function = (String, Option<String>);
