//! Generates the functions through which calls cross between the engine and a package: the dispatcher, and a stub for each import.
//!
//! Slots in memory hold the parameters before a call and the results after it. They are read immediately, so calls may nest.

use wasm_encoder::{BlockType, Function, InstructionSink, MemArg};
use wasmparser::{FuncType, ValType};

use crate::interface::Entry;
use crate::rewrite::{Added, ENGINE_FUNCTION, moved};
use crate::survey::{SLOTS_MAX, Survey};

pub(crate) fn slot(nth: usize) -> MemArg {
    MemArg {
        offset: 8 * nth as u64,
        align: 2,
        target: wasm_encoder::MemArgTarget::Memory(0),
        ordering: None,
    }
}

fn load(code: &mut InstructionSink<'_>, ty: ValType, nth: usize) {
    match ty {
        ValType::I64 => code.i64_load(slot(nth)),
        ValType::F32 => code.f32_load(slot(nth)),
        ValType::F64 => code.f64_load(slot(nth)),
        ValType::I32 | ValType::V128 | ValType::Ref(_) => code.i32_load(slot(nth)),
    };
}

fn store(code: &mut InstructionSink<'_>, ty: ValType, nth: usize) {
    match ty {
        ValType::I64 => code.i64_store(slot(nth)),
        ValType::F32 => code.f32_store(slot(nth)),
        ValType::F64 => code.f64_store(slot(nth)),
        ValType::I32 | ValType::V128 | ValType::Ref(_) => code.i32_store(slot(nth)),
    };
}

/// Builds the stub that replaces the import with this number, and forwards its calls to the engine.
pub(crate) fn import(ty: &FuncType, number: u32, added: Added) -> Function {
    let mut function = Function::new([]);
    let mut code = function.instructions();
    for (nth, param) in ty.params().iter().enumerate() {
        store(code.global_get(added.slots).local_get(nth as u32), *param, nth);
    }
    code.global_get(added.slots)
        .i32_const(number as i32)
        .call(ENGINE_FUNCTION);
    if let Some(global) = added.unwinding {
        // Behind the slots the engine says whether the import has thrown.
        code.global_get(added.slots)
            .i32_load(slot(SLOTS_MAX))
            .global_set(global);
    }
    for (nth, result) in ty.results().iter().enumerate() {
        load(code.global_get(added.slots), *result, nth);
    }
    code.end();
    function
}

/// `ENTRY` and `SLOTS` index the dispatcher's parameters: the entry to run, and the address of the slots for arguments and results.
const ENTRY: u32 = 0;
const SLOTS: u32 = 1;

/// The dispatcher's local for a result of this type.
fn local_for(ty: ValType) -> u32 {
    match ty {
        ValType::I64 => 3,
        ValType::F32 => 4,
        ValType::F64 => 5,
        ValType::I32 | ValType::V128 | ValType::Ref(_) => 2,
    }
}

pub(crate) fn dispatcher(survey: &Survey<'_>, entries: &[Entry], added: Added) -> Function {
    use wasm_encoder::ValType::{F32, F64, I32, I64};
    let mut function = Function::new_with_locals_types([I32, I64, F32, F64]);
    let (mut code, count) = (function.instructions(), entries.len() as u32);
    for _ in 0..=count {
        code.block(BlockType::Empty);
    }
    code.local_get(ENTRY).br_table(0..count, count);
    for entry in entries {
        code.end();
        match entry.ty(survey) {
            Some(ty) => enter(&mut code, *entry, &ty, added),
            None => _ = code.unreachable(),
        }
    }
    code.end().unreachable().end();
    function
}

fn enter(code: &mut InstructionSink<'_>, entry: Entry, ty: &FuncType, added: Added) {
    for (nth, param) in ty.params().iter().enumerate() {
        load(code.local_get(SLOTS), *param, nth);
    }
    match entry {
        Entry::Place => {
            code.global_set(added.size).global_set(added.base);
            code.local_get(SLOTS).global_set(added.slots)
        }
        Entry::Call(function) => code.call(moved(function)),
        Entry::Get(global) => code.global_get(global),
        Entry::Set(global) => code.global_set(global),
    };
    for (nth, result) in ty.results().iter().enumerate().rev() {
        let local = local_for(*result);
        store(code.local_set(local).local_get(SLOTS).local_get(local), *result, nth);
    }
    if let Some(global) = added.unwinding {
        code.i32_const(0).global_set(global);
    }
    code.return_();
}
