//! Where a match spends its time: samples of its call stack (`sampler.rs`), added up by function.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use rookery_protocol::peer::insight::{FunctionTime, MatchProfile};

use super::module::Module;
use super::sampler::Sampler;
use super::stack::Place;

/// The most functions listed in a profile. Those that took less time are left out.
const FUNCTIONS_MAX: usize = 200;

/// The placeholder function name for samples in which none of the author's functions was running.
const ELSEWHERE: &str = "(the SDK and the engine)";

/// The samples of matches of one module. Sampling ends when they are dropped.
pub struct Samples {
    pub(crate) module: Module,
    pub(crate) sampler: Box<Sampler>,
}

impl Samples {
    /// Begins to sample matches of this module.
    ///
    /// # Errors
    /// The system could not start a thread.
    pub fn new(module: &Module) -> std::io::Result<Samples> {
        Ok(Samples {
            module: module.clone(),
            sampler: Box::new(Sampler::start(module.engine().wasmtime().clone())?),
        })
    }

    /// Aggregates the samples into a profile by function. For a script, asking the interpreter for the names can take a second.
    pub fn profile(self) -> MatchProfile {
        let names = self.names();
        let elsewhere = (ELSEWHERE.to_owned(), None);
        let mut times: BTreeMap<&Function, (u64, u64)> = BTreeMap::new();
        for (stack, count) in &self.sampler.stacks {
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
            calls: self.sampler.calls,
            cpu_us: self.sampler.cpu.as_micros() as u64,
            samples: self.sampler.stacks.values().sum(),
            functions,
        }
    }

    fn names(&self) -> HashMap<u32, Function> {
        if !self.module.is_interpreter() {
            let named = |(name, index): (&String, &u32)| (*index, (name.clone(), None));
            return self.sampler.compiled.iter().map(named).collect();
        }
        let places: BTreeSet<u32> = self.sampler.stacks.keys().flatten().copied().collect();
        let places = Vec::from_iter(places);
        let function = |place: Place| (place.function, Some(format!("{}:{}", place.file, place.function_line)));
        let named = places.iter().zip(self.module.name_places(&places));
        named.filter_map(|(at, place)| Some((*at, function(place?)))).collect()
    }
}

/// A profiled function: its name, and its source location if known.
type Function = (String, Option<String>);
