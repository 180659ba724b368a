//! Runs the WebAssembly modules that a script instantiates while it is evaluated at build time: parses each module, compiles it as shared
//! code, and runs it beside the interpreter. The requests come from `wasm-sdk/typescript/sdk/wasm-instance.ts`.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use rookery_component::interpreter::offered;
use rookery_wasm_packages::{DISPATCHER, IMPORT, Instantiated, Package};
use serde::Deserialize;
use serde_json::{Value, json};
use wasm_encoder::{Component, ComponentSectionId, RawSection};
use wasmtime::{AsContextMut, Caller, Func, Instance, Memory, Ref, Store, Table, Val};

use super::{Evaluation, Purpose};
use crate::wasm::cpu_time::thread_cpu_time;
use crate::wasm::engine::Engine;
use crate::wasm::limits::{INITIAL_MEMORY_BYTES_MAX, lack_of_default_memory};

/// The module size above which the author is told that compiling may take a while.
const SLOW_BYTES: usize = 256 << 10;

/// How many of the interpreter's requests are answered without charging their time to the CPU budget. An endless loop of requests therefore
/// still hits the budget.
const FREE_QUESTIONS: u32 = 48;

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Question {
    Validate {},
    Read {},
    Instantiate(Place),
    /// Requests `bytes` of memory beyond the budget, for a package that needs a large region of the interpreter's memory.
    Allow {
        bytes: u64,
    },
}

/// A package's parsed WebAssembly, with its machine code once it has been instantiated. Later evaluations reuse it.
#[derive(Debug)]
pub(in crate::wasm) struct ReadPackage {
    package: Package,
    code: OnceLock<wasmtime::Module>,
}

/// Where to instantiate a package's parsed module: its region of the interpreter's memory, and the slot for its dispatcher function in the
/// interpreter's table.
#[derive(Deserialize)]
struct Place {
    module: usize,
    owner: String,
    base: u32,
    size: u32,
    element: u32,
}

/// The interpreter's memory, import function and table, with which each package is instantiated.
struct Beside {
    engine: Engine,
    memory: Memory,
    import: Func,
    table: Table,
}

#[derive(Default)]
pub(super) struct Packages {
    read: Vec<Arc<ReadPackage>>,
    /// The instantiated packages, each with its index in `read` and the slot of its dispatcher function in the interpreter's table.
    instances: Vec<(Instance, usize, u32)>,
    asked: u32,
    answer: String,
    /// The CPU time spent on parsing and compiling packages. It does not count against the evaluation's budget.
    pub(super) compiling: Duration,
}

impl Packages {
    /// Installs the callback by which the interpreter has the host load packages' WebAssembly, if the interpreter has the exports for it.
    pub(super) fn serve(
        engine: &Engine,
        store: &mut Store<Evaluation>,
        interpreter: &Instance,
        memory: Memory,
    ) -> wasmtime::Result<()> {
        let table = interpreter.get_table(&mut *store, "__indirect_function_table");
        let (Some(table), Some(import)) = (table, interpreter.get_func(&mut *store, IMPORT)) else {
            return Ok(());
        };
        let element = interpreter.get_typed_func::<(), u32>(&mut *store, "preinit_build")?;
        let (element, engine) = (element.call(&mut *store, ())?, engine.clone());
        let beside = Beside {
            engine,
            memory,
            import,
            table,
        };
        let ask = move |mut caller: Caller<'_, Evaluation>, at: u32, len: u32, bytes_at: u32, bytes_len: u32| {
            beside.ask(
                &mut caller,
                [at, len, bytes_at, bytes_len].map(|number| number as usize),
            )
        };
        let ask = Func::wrap(&mut *store, ask);
        table.set(store, element.into(), Ref::Func(Some(ask)))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.instances.is_empty()
    }

    /// Lists the instantiated packages, with the current values of their mutable globals.
    pub(super) fn instantiated(&self, store: &mut Store<Evaluation>) -> Vec<Instantiated<'_>> {
        let mut all = Vec::new();
        for (instance, module, element) in &self.instances {
            let package = &self.read[*module].package;
            let bits = |name| match instance.get_global(&mut *store, name).map(|it| it.get(&mut *store)) {
                Some(Val::I32(value)) => value as u64,
                Some(Val::I64(value)) => value as u64,
                Some(Val::F32(bits)) => bits.into(),
                Some(Val::F64(bits)) => bits,
                _ => unreachable!("a package exports its mutable globals, which are numbers"),
            };
            all.push(Instantiated {
                values: package.globals().map(bits).collect(),
                package,
                name: format!("package{}", all.len()),
                element: *element,
            });
        }
        all
    }
}

impl Beside {
    /// Handles one request of the interpreter about a package, and returns the length of the JSON answer. A call with an empty request
    /// fetches that answer. See `build` in `wasm-sdk/typescript/engine/webassembly.c`.
    fn ask(&self, caller: &mut Caller<'_, Evaluation>, places: [usize; 4]) -> wasmtime::Result<u32> {
        let [at, len, bytes_at, bytes_len] = places;
        if len == 0 {
            let answer = std::mem::take(&mut caller.data_mut().packages.answer);
            self.memory.write(caller, bytes_at, answer.as_bytes())?;
            return Ok(0);
        }
        let (began, memory) = (thread_cpu_time(), self.memory.data(&*caller));
        let (Some(question), Some(bytes)) = (memory.get(at..at + len), memory.get(bytes_at..bytes_at + bytes_len))
        else {
            wasmtime::bail!("a question lies outside of its memory");
        };
        let read = || {
            let code = OnceLock::new();
            let read = || Package::read(bytes).map(|package| ReadPackage { package, code });
            self.engine
                .packages()
                .get_or_make(bytes, read)
                .map_err(|unfit| unfit.to_string())
        };
        let answer = match serde_json::from_slice(question)? {
            Question::Validate {} => read().map(|_| json!({})),
            Question::Read {} => read().map(|known| {
                let read = &mut caller.data_mut().packages.read;
                let answer = json!({ "number": read.len(), "interface": known.package.interface });
                read.push(known);
                answer
            }),
            Question::Allow { bytes } => self.allow(caller, bytes),
            Question::Instantiate(place) => self.instantiate(caller, &place).map_err(|why| format!("{why:#}")),
        };
        let packages = &mut caller.data_mut().packages;
        packages.asked += 1;
        if packages.asked <= FREE_QUESTIONS {
            packages.compiling += thread_cpu_time() - began;
        }
        packages.answer = answer.unwrap_or_else(|why| json!({ "error": why })).to_string();
        Ok(packages.answer.len() as u32)
    }

    fn allow(&self, caller: &mut Caller<'_, Evaluation>, bytes: u64) -> Result<Value, String> {
        let needed = bytes.saturating_add(self.memory.data_size(&*caller) as u64);
        if needed > INITIAL_MEMORY_BYTES_MAX {
            let mib = INITIAL_MEMORY_BYTES_MAX >> 20;
            return Err(format!(
                "a script can begin with {mib} MiB in all, whatever limits.match_memory allows"
            ));
        }
        let evaluation = caller.data_mut();
        // The SDK has just tried how much heap is left.
        evaluation.memory.was_reached = false;
        evaluation.memory.bytes += bytes as usize;
        // A build hears this from the check of its module.
        if let Some(advice) = lack_of_default_memory(needed).filter(|_| evaluation.purpose == Purpose::Tests) {
            (evaluation.log)(&format!("warning: {advice}"));
        }
        Ok(json!({}))
    }

    /// Compiles a package's WebAssembly in the same form that nodes use, so that one compilation serves both the build and the node.
    fn compile(&self, package: &Package, owner: &str, log: fn(&str)) -> wasmtime::Result<wasmtime::Module> {
        let (id, data) = (ComponentSectionId::CoreModule as u8, &offered(package));
        let (mut alone, shared) = (Component::new(), self.engine.shared_code());
        alone.section(&RawSection { id, data });
        shared
            .check_bounds(alone.as_slice())
            .map_err(|why| wasmtime::format_err!("is not compiled: {why}"))?;
        if data.len() > SLOW_BYTES && !shared.has(data) {
            log(&format!(
                "compiling the WebAssembly of {owner} to machine code. That is done once, and can take a minute"
            ));
        }
        let mut prepared = shared.prepare(self.engine.wasmtime(), alone.as_slice());
        prepared.layout?;
        prepared
            .codes
            .pop()
            .ok_or_else(|| wasmtime::format_err!("does not compile"))
    }

    fn instantiate(&self, caller: &mut Caller<'_, Evaluation>, place: &Place) -> wasmtime::Result<Value> {
        let (memory, Evaluation { packages, log, .. }) = self.memory.data_and_store_mut(&mut *caller);
        let ReadPackage { package, code: kept } = &*packages.read[place.module];
        let window = &mut memory[place.base as usize..][..place.size as usize];
        for (at, data) in &package.data {
            let to = window.get_mut(*at as usize..*at as usize + data.len());
            to.ok_or_else(|| wasmtime::format_err!("has data beyond the end of its memory"))?
                .copy_from_slice(data);
        }
        let code = match kept.get() {
            Some(code) => code.clone(),
            None => self.compile(package, &place.owner, *log)?,
        };
        kept.get_or_init(|| code.clone());
        // Instantiating looks at the budget, from which this time has not been taken yet.
        caller.as_context_mut().set_epoch_deadline(u32::MAX.into());
        let instance = Instance::new(&mut *caller, &code, &[self.import.into(), self.memory.into()])?;
        caller.as_context_mut().set_epoch_deadline(1);
        let dispatcher = instance.get_func(&mut *caller, DISPATCHER);
        self.table
            .set(&mut *caller, place.element.into(), Ref::Func(dispatcher))?;
        let instances = &mut caller.data_mut().packages.instances;
        instances.push((instance, place.module, place.element));
        Ok(json!({}))
    }
}
