//! Pre-initializes an interpreter with a script (its input), and builds a component from the result: the interpreter evaluates the input
//! once, and its memory after that is the component's initial memory. Matches share these pages until they write to them. (The technique is
//! that of Wizer.)
//!
//! The interpreter is a core module of `match.wit`, with its stack first in memory and no mutable global but the stack pointer. It also
//! exports `preinit_input(len) -> address` and `preinit(address)`. These may log and call nothing else, but tests may read their CPU time
//! and ask a [`TestHost`]. It fails by logging an error and then trapping.
//!
//! Afterwards `preinit_is_synced() -> bool` says whether the input needs `state.wit`, and `preinit_has_backend() -> bool` whether it
//! needs `backend.wit`. `preinit_describe() -> address` gives the text, ended by a zero, that `rookery_compiler` needs.
//! An interpreter that can run the input's own WebAssembly has the further exports that `preinit/packages.rs` uses.
//!
//! Invariant: the same interpreter and input give the same component.

mod packages;

use std::ffi::CStr;
use std::time::Duration;

use rookery_component::interpreter::{Interpreter, MEMORY, OPTIONAL};
use wasmtime::{Caller, Linker, Memory, MemoryType, ResourceLimiter, Store, Trap, UpdateDeadline};

use self::packages::Packages;
pub(super) use self::packages::ReadPackage;
use super::cpu_time::thread_cpu_time;
use super::engine::Engine;

/// `level.error` of match.wit.
const ERROR: u32 = 3;

/// What an evaluation may use.
#[derive(Debug, Clone, Copy)]
pub struct Budget {
    pub cpu: Duration,
    /// The memory limit of the evaluation. Packages with a large initial memory get that memory in addition.
    pub memory_bytes: usize,
}

/// Why no component was made. The text is for the author.
#[derive(Debug, thiserror::Error)]
pub enum PreinitError {
    /// The evaluation failed. Holds the interpreter's error message.
    #[error("{0}")]
    Failed(String),
    #[error("the script is still running after {} s of CPU time; is there a loop without an end?", .0.as_secs_f64())]
    Time(Duration),
    #[error("the script cannot be evaluated: {0}")]
    Engine(String),
}

/// A callback that answers the requests that tests send out of the sandbox. A node never installs one: in a match, the two imports that
/// reach it mean something else.
pub type TestHost = Box<dyn FnMut(&str) -> String>;

/// What an evaluation is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Interpreted,
    Compiled,
    Tests,
}

struct Evaluation {
    memory: MemoryLimit,
    log: fn(&str),
    /// The last log line, if it is an error. It is held back because it may be the reason for a trap that follows.
    error: Option<String>,
    purpose: Purpose,
    test_host: Option<TestHost>,
    /// The last answer of the test host.
    answer: String,
    packages: Packages,
}

impl Evaluation {
    fn release_error(&mut self) {
        if let Some(line) = self.error.take() {
            (self.log)(&line);
        }
    }
}

struct MemoryLimit {
    bytes: usize,
    /// Whether the memory limit was hit. An interpreter that is out of memory cannot report that itself.
    was_reached: bool,
}

impl ResourceLimiter for MemoryLimit {
    fn memory_growing(&mut self, _: usize, desired: usize, _: Option<usize>) -> wasmtime::Result<bool> {
        self.was_reached |= desired > self.bytes;
        Ok(desired <= self.bytes)
    }

    fn table_growing(&mut self, _: usize, _: usize, _: Option<usize>) -> wasmtime::Result<bool> {
        Ok(true)
    }
}

impl Engine {
    /// Evaluates the input and returns the component. Blocks for seconds if the interpreter is not compiled yet.
    pub fn preinit(
        &self,
        interpreter: &[u8],
        input: &[u8],
        budget: Budget,
        log: fn(&str),
    ) -> Result<Vec<u8>, PreinitError> {
        self.run_input(interpreter, input, budget, log, Purpose::Interpreted, None)
    }

    /// As [`Engine::preinit`], with the input's functions compiled to WebAssembly.
    pub fn preinit_compiled(
        &self,
        interpreter: &[u8],
        input: &[u8],
        budget: Budget,
        log: fn(&str),
    ) -> Result<Vec<u8>, PreinitError> {
        self.run_input(interpreter, input, budget, log, Purpose::Compiled, None)
    }

    /// Evaluates a script that runs tests. There `clock.now` returns CPU time, so tests can check calls against a node's budgets.
    pub fn run_tests(
        &self,
        interpreter: &[u8],
        input: &[u8],
        budget: Budget,
        log: fn(&str),
        host: Option<TestHost>,
    ) -> Result<(), PreinitError> {
        self.run_input(interpreter, input, budget, log, Purpose::Tests, host)
            .map(drop)
    }

    fn run_input(
        &self,
        interpreter: &[u8],
        input: &[u8],
        budget: Budget,
        log: fn(&str),
        purpose: Purpose,
        test_host: Option<TestHost>,
    ) -> Result<Vec<u8>, PreinitError> {
        let mut store = Store::new(
            self.wasmtime(),
            Evaluation {
                memory: MemoryLimit {
                    bytes: budget.memory_bytes,
                    was_reached: false,
                },
                log,
                error: None,
                purpose,
                test_host,
                answer: String::new(),
                packages: Packages::default(),
            },
        );
        store.limiter(|evaluation| &mut evaluation.memory);
        let made = self.evaluate(&mut store, interpreter, input, budget.cpu);
        let made = made.map_err(|error| match error.downcast_ref::<Trap>() {
            Some(Trap::Interrupt) => PreinitError::Time(budget.cpu),
            Some(trap) => {
                let words = store.data_mut().error.take().unwrap_or_else(|| trap.to_string());
                PreinitError::Failed(match store.data().memory.was_reached {
                    true => format!("{}\n{words}", lack_of_memory(purpose, budget)),
                    false => words,
                })
            }
            None => PreinitError::Engine(error.root_cause().to_string()),
        });
        store.data_mut().release_error();
        made
    }

    fn evaluate(
        &self,
        store: &mut Store<Evaluation>,
        module: &[u8],
        input: &[u8],
        cpu: Duration,
    ) -> wasmtime::Result<Vec<u8>> {
        let mut interpreter = Interpreter::read(module).map_err(unmade)?;
        // The code as nodes have it, so that it is compiled once for both.
        let fresh = interpreter.component(&interpreter.memory, None, &[]).map_err(unmade)?;
        let code = self.shared_code().prepare(self.wasmtime(), &fresh).codes.pop();
        let code = code.ok_or_else(|| wasmtime::format_err!("its engine does not compile"))?;

        let memory = Memory::new(
            &mut *store,
            MemoryType::new((interpreter.memory.len() >> 16) as u32, None)?,
        )?;
        memory.write(&mut *store, 0, &interpreter.memory)?;
        let mut linker = Linker::new(self.wasmtime());
        linker.define(&*store, MEMORY.0, MEMORY.1, memory)?;
        let write = move |mut caller: Caller<'_, Evaluation>, level: u32, at: u32, len: u32| {
            let (bytes, evaluation) = memory.data_and_store_mut(&mut caller);
            let line = String::from_utf8_lossy(bytes.get(at as usize..at as usize + len as usize).unwrap_or_default());
            evaluation.release_error();
            match level {
                ERROR => evaluation.error = Some(line.into_owned()),
                _ => (evaluation.log)(&line),
            }
        };
        linker.func_wrap("rookery:game/log@1.0.0", "write", write)?;
        let now = |caller: Caller<'_, Evaluation>| match caller.data().purpose == Purpose::Tests {
            true => thread_cpu_time().as_secs_f64() * 1_000.0,
            false => 0.0,
        };
        linker.func_wrap("rookery:game/clock@1.0.0", "now", now)?;
        if store.data().test_host.is_some() {
            link_test_host(&mut linker, memory)?;
        }
        linker.define_unknown_imports_as_traps(&code)?;

        let _running = self.running(cpu);
        let until = thread_cpu_time() + cpu;
        store.set_epoch_deadline(1);
        store.epoch_deadline_callback(move |store| {
            Ok(if thread_cpu_time() > until + store.data().packages.compiling {
                UpdateDeadline::Interrupt
            } else {
                UpdateDeadline::Continue(1)
            })
        });
        let instance = linker.instantiate(&mut *store, &code)?;
        let place = instance.get_typed_func::<u32, u32>(&mut *store, "preinit_input")?;
        let at = place.call(&mut *store, input.len().try_into()?)?;
        memory.write(&mut *store, at as usize, input)?;
        Packages::serve(self, store, &instance, memory)?;
        let evaluate = instance.get_typed_func::<u32, ()>(&mut *store, "preinit")?;
        if let Err(error) = evaluate.call(&mut *store, at) {
            explain_trap(store, &instance, &error);
            return Err(error);
        }
        let packages = std::mem::take(&mut store.data_mut().packages);
        store.data_mut().packages.compiling = packages.compiling;
        let packages = packages.instantiated(store);
        let mut needed = Vec::new();
        for (interface, export, _) in OPTIONAL {
            if let Ok(is_needed) = instance.get_typed_func::<(), u32>(&mut *store, export)
                && is_needed.call(&mut *store, ())? != 0
            {
                needed.push(interface);
            }
        }
        if !needed.is_empty() {
            interpreter.import(module, &needed).map_err(unmade)?;
        }
        let interpreted = interpreter
            .component(memory.data(&*store), None, &packages)
            .map_err(unmade)?;
        if store.data().purpose != Purpose::Compiled {
            return Ok(interpreted);
        }
        let mut image = memory.data(&*store).to_vec();
        // The description is no part of the image.
        store.data_mut().memory.bytes = usize::MAX;
        let describe = instance.get_typed_func::<(), u32>(&mut *store, "preinit_describe")?;
        let at = describe.call(&mut *store, ())? as usize;
        let description = CStr::from_bytes_until_nul(&memory.data(&*store)[at..])?.to_str()?;
        let compiled = rookery_compiler::compile(&mut image, description)?;
        let compiled = interpreter
            .component(&image, Some(&compiled), &packages)
            .map_err(unmade)?;
        if let Err(why) = self.shared_code().check_bounds(&compiled) {
            (store.data().log)(&format!(
                "warning: the script is left to the interpreter. Compiled, {why}"
            ));
            return Ok(interpreted);
        }
        Ok(compiled)
    }
}

fn lack_of_memory(purpose: Purpose, budget: Budget) -> String {
    let user = match purpose {
        Purpose::Interpreted | Purpose::Compiled => "the top level of a script",
        Purpose::Tests => "all tests together",
    };
    let mib = budget.memory_bytes >> 20;
    format!(
        "more memory is needed than the {mib} MiB that {user} may use; keep large tables in one string or a typed array"
    )
}

fn unmade(why: impl std::fmt::Display) -> wasmtime::Error {
    wasmtime::format_err!("{why:#}")
}

/// Adds the script's stack to the error after a trap in a package's WebAssembly. The package itself gives no message, but the interpreter
/// can still report where it was called from.
fn explain_trap(store: &mut Store<Evaluation>, interpreter: &wasmtime::Instance, error: &wasmtime::Error) {
    let is_unexplained = store.data().error.is_none() && !store.data().packages.is_empty();
    if let Some(trap) = error
        .downcast_ref::<Trap>()
        .filter(|trap| is_unexplained && **trap != Trap::Interrupt)
        && let Ok(explain) = interpreter.get_typed_func::<(), ()>(&mut *store, "preinit_trapped")
        && explain.call(&mut *store, ()).is_err()
        && let Some(frames) = &mut store.data_mut().error
    {
        *frames = format!("{trap}\n{frames}");
    }
}

/// Lets tests ask their host through two imports that have no other use outside of a match, so the interpreter needs no import for tests.
/// `add-bot` takes the question and returns the length of the answer, and `finish` fills a buffer of that length.
fn link_test_host(linker: &mut Linker<Evaluation>, memory: Memory) -> wasmtime::Result<()> {
    const ROOM: &str = "rookery:game/room@1.0.0";
    let ask = move |mut caller: Caller<'_, Evaluation>, at: u32, len: u32, result: u32| -> wasmtime::Result<()> {
        let (bytes, evaluation) = memory.data_and_store_mut(&mut caller);
        let question = String::from_utf8_lossy(bytes.get(at as usize..at as usize + len as usize).unwrap_or_default());
        evaluation.answer = evaluation
            .test_host
            .as_mut()
            .map_or_else(String::new, |host| host(&question));
        let some_len = [1, evaluation.answer.len() as u32].map(u32::to_le_bytes);
        Ok(memory.write(&mut caller, result as usize, some_len.as_flattened())?)
    };
    let fetch = move |mut caller: Caller<'_, Evaluation>, at: u32, len: u32| -> wasmtime::Result<()> {
        let mut answer = std::mem::take(&mut caller.data_mut().answer).into_bytes();
        answer.truncate(len as usize);
        Ok(memory.write(&mut caller, at as usize, &answer)?)
    };
    linker
        .func_wrap(ROOM, "add-bot", ask)?
        .func_wrap(ROOM, "finish", fetch)?;
    Ok(())
}
