//! Serves the WebAssembly that an input instantiates while it is evaluated: reads each module, compiles it as shared code, and runs it
//! beside the interpreter. `typescript/sdk/wasm-instance.ts` asks the questions.

use std::time::Duration;

use rookery_component::bounds;
use rookery_component::interpreter::offered;
use rookery_wasm_packages::{DISPATCHER, IMPORT, Instantiated, Package};
use serde::Deserialize;
use serde_json::{Value, json};
use wasm_encoder::{Component, ComponentSectionId, RawSection};
use wasmtime::{AsContextMut, Caller, Func, Instance, Memory, Ref, Store, Table, Val};

use super::Evaluation;
use crate::wasm::accessor;
use crate::wasm::cpu_time::thread_cpu_time;
use crate::wasm::engine::Engine;

/// Compiling a smaller module takes no time worth a word.
const SLOW_BYTES: usize = 256 << 10;

/// The time of so many answers does not count against the budget. A loop of questions still meets it.
const FREE_QUESTIONS: u32 = 48;

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Question {
    Validate {},
    Read {},
    Instantiate(Place),
}

/// Of a module that was read: its window, and its dispatcher's element in the interpreter's table.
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
    read: Vec<Package>,
    /// With the number of the module, and the element.
    instances: Vec<(Instance, usize, u32)>,
    asked: u32,
    answer: String,
    /// It does not count against the evaluation's budget.
    pub(super) compiling: Duration,
}

impl Packages {
    /// Lets the interpreter ask, if it can.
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

    /// The instances as they are now.
    pub(super) fn instantiated(&self, store: &mut Store<Evaluation>) -> Vec<Instantiated<'_>> {
        let mut all = Vec::new();
        for (instance, module, element) in &self.instances {
            let package = &self.read[*module];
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
    /// See `build` in `typescript/engine/webassembly.c`.
    fn ask(&self, caller: &mut Caller<'_, Evaluation>, places: [usize; 4]) -> wasmtime::Result<u32> {
        let [at, len, bytes_at, bytes_len] = places;
        if len == 0 {
            let answer = std::mem::take(&mut caller.data_mut().packages.answer);
            self.memory.write(caller, bytes_at, answer.as_bytes())?;
            return Ok(0);
        }
        let (mut question, mut bytes, began) = (vec![0; len], vec![0; bytes_len], thread_cpu_time());
        self.memory.read(&*caller, at, &mut question)?;
        self.memory.read(&*caller, bytes_at, &mut bytes)?;
        let read = || Package::read(&bytes).map_err(|unfit| unfit.to_string());
        let answer = match serde_json::from_slice(&question)? {
            Question::Validate {} => read().map(|_| json!({})),
            Question::Read {} => read().map(|package| {
                let read = &mut caller.data_mut().packages.read;
                let answer = json!({ "number": read.len(), "interface": package.interface });
                read.push(package);
                answer
            }),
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

    fn instantiate(&self, caller: &mut Caller<'_, Evaluation>, place: &Place) -> wasmtime::Result<Value> {
        let (memory, Evaluation { packages, log, .. }) = self.memory.data_and_store_mut(&mut *caller);
        let package = &packages.read[place.module];
        let window = &mut memory[place.base as usize..][..place.size as usize];
        for (at, data) in &package.data {
            let to = window.get_mut(*at as usize..*at as usize + data.len());
            to.ok_or_else(|| wasmtime::format_err!("has data beyond the end of its memory"))?
                .copy_from_slice(data);
        }
        let (id, data) = (ComponentSectionId::CoreModule as u8, &offered(package));
        let mut alone = Component::new();
        alone.section(&RawSection { id, data });
        bounds::check(alone.as_slice()).map_err(|why| wasmtime::format_err!("is not compiled: {why}"))?;
        // The code as nodes have it, so that it is compiled once for both.
        let (alone, shared) = (accessor::append(alone.as_slice())?.component, self.engine.shared_code());
        if data.len() > SLOW_BYTES && !shared.has_all(&alone) {
            log(&format!(
                "compiling the WebAssembly of {} to machine code. That is done once, and can take a minute",
                place.owner
            ));
        }
        let code = shared
            .split(self.engine.wasmtime(), &alone)
            .and_then(|mut split| split.codes.pop());
        let code = code.ok_or_else(|| wasmtime::format_err!("does not compile"))?;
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
