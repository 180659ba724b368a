//! Runs one invocation of a game's function. A fresh instance receives the call as a signal, and then the answers to its requests. The
//! caller decides which requests exist and when the run is over.
//!
//! Invariant: all guest calls in one run share one budget of CPU time.

use std::time::Duration;

use rookery_protocol::MatchId;
use rookery_protocol::trap::TrapKind;
use wasmtime::Store;

use super::give_way::GIVE_WAY_AFTER;
use super::host::bindings::{Entry, MatchLogic};
use super::host::{HostState, LogLevel};
use super::instance::Instance;
use super::spares::Use;
use super::{Failure, Limits, Module};
use crate::matches::effect::Effect;
use crate::matches::part::{HostPart, StartRecord};

/// The topic of the signal that delivers a function call to the guest.
const TOPIC: &str = "rookery.call";

/// An instance that runs a function.
pub struct Run {
    module: Module,
    instance: Instance,
    budget: Duration,
    is_brief: bool,
}

/// The result of one call of the guest.
#[derive(Debug)]
pub struct Turn {
    pub log: Vec<(LogLevel, String)>,
    /// The requests that the guest made in this call, each as its number and JSON. After a failure the run must be dropped.
    pub asked: Result<Vec<(u32, String)>, Failure>,
}

impl Run {
    /// Takes a fresh instance, whose clock shows `unix_ms` throughout the run.
    pub fn new(module: &Module, limits: Limits, seed: u64, unix_ms: u64) -> Result<Self, Failure> {
        let (manifest, id) = (module.manifest(), MatchId::from_u128(0));
        let budget = limits.cpu(manifest).call;
        let start = StartRecord::of_manifest(id, manifest, module.digest(), seed, unix_ms);
        let mut instance = module.instantiate_for(Use::Function, HostPart::new(StartRecord { limits, ..start }))?;
        instance.state_mut().call.cpu_used = Duration::ZERO;
        Ok(Self {
            module: module.clone(),
            instance,
            budget,
            is_brief: false,
        })
    }

    /// Sets whether each further guest call is aborted after [`GIVE_WAY_AFTER`] of CPU time. A run that fails because of this limit may
    /// succeed without it.
    pub fn set_brief(&mut self, is_brief: bool) {
        self.is_brief = is_brief;
    }

    /// The CPU time that the guest has used.
    pub fn cpu(&self) -> Duration {
        self.instance.state().call.cpu_used
    }

    /// Starts the run by calling the function that the JSON in `call` names.
    pub fn begin(&mut self, call: &str) -> Turn {
        self.call(|guest, store| guest.call_signal(store, TOPIC, call))
    }

    /// Answers a request with this JSON.
    pub fn answer(&mut self, request: u32, json: String) -> Turn {
        let entry = Entry {
            key: String::new(),
            data: json.into(),
            version: String::new(),
        };
        self.call(|guest, store| guest.call_answer(store, request, Ok(&[entry])))
    }

    /// Ends the run, and keeps the instance for reuse by a later run.
    pub fn retire(self) {
        self.instance.retire(Use::Function);
    }

    fn call(&mut self, call: impl FnOnce(&MatchLogic, &mut Store<HostState>) -> wasmtime::Result<()>) -> Turn {
        let state = &mut self.instance.state_mut().call;
        // The smallest budget of any call sets the ticker's pace for good, so a small rest is checked afterwards.
        let (left, least) = (
            self.budget.saturating_sub(state.cpu_used),
            self.budget.min(GIVE_WAY_AFTER),
        );
        (state.cpu_budget, state.host_works_first) = (if self.is_brief { least } else { left.max(least) }, false);
        let mut called = self.instance.call(call);
        if called.is_ok() && self.cpu() > self.budget {
            called = Err(Failure::new(TrapKind::Time, ""));
        }
        let state = &mut self.instance.state_mut().call;
        let asked = match called {
            Err(mut failure) => {
                if failure.kind == TrapKind::Time {
                    failure.message = format!("used more than {} ms of CPU time", self.budget.as_millis());
                }
                self.module.name_frames(std::mem::take(&mut state.places), &mut failure);
                Err(failure)
            }
            // The host has refused a request as `busy`.
            Ok(()) if !state.follow_ups.is_empty() => {
                Err(Failure::new(TrapKind::HostCalls, "too many requests at once"))
            }
            Ok(()) if !state.outputs.is_empty() || !state.undo.is_empty() || state.finished.is_some() => {
                Err(no_match())
            }
            Ok(()) => state.effects.drain(..).map(request_of).collect(),
        };
        let log = std::mem::take(&mut state.log);
        Turn { log, asked }
    }
}

fn request_of(effect: Effect) -> Result<(u32, String), Failure> {
    let Effect::Backend { request, json, .. } = effect else {
        return Err(no_match());
    };
    Ok((request, json))
}

fn no_match() -> Failure {
    let message = "a function has no match: it may use the backend, the clock, random numbers and the log";
    Failure::new(TrapKind::Trap, message)
}
