//! Assembles the rewritten module.
//!
//! It imports one function from the engine, so the index of each of the package's functions grows by one. The functions that the package
//! imported become stubs defined in the module, in their original order. New functions, globals and types follow the package's own.

use std::borrow::Cow;
use std::convert::Infallible;

use wasm_encoder::reencode::{self, Reencode};
use wasm_encoder::{
    CodeSection, ConstExpr, ElementSection, Elements, ExportKind, ExportSection, FunctionSection, GlobalSection,
    GlobalType, ImportSection, MemoryType, Module, RefType, TableSection, TableType, TypeSection, ValType,
};
use wasmparser::{ElementItems, ExternalKind};

use crate::body::{self, Rewriter};
use crate::interface::Entry;
use crate::services::Service;
use crate::survey::Survey;
use crate::{DISPATCHER, ENGINE, IMPORT, Unfit, accesses, crossing};

/// The index of the engine's function [`IMPORT`].
pub(crate) const ENGINE_FUNCTION: u32 = 0;

/// The indices of the globals, functions and types that the rewrite adds to a module.
#[derive(Clone, Copy)]
pub(crate) struct Added {
    /// The global with the address of the window (the package's memory). `size` is the global with its size, and `slots` the one with the
    /// address of the imports' argument slots.
    pub(crate) base: u32,
    pub(crate) size: u32,
    pub(crate) slots: u32,
    /// The global that is set while a JavaScript exception propagates (`unwinding.rs`), if the module needs it.
    pub(crate) unwinding: Option<u32>,
    /// The function that replaces `memory.grow`. `copy` and `fill` replace `memory.copy` and `memory.fill`.
    pub(crate) grow: u32,
    pub(crate) copy: u32,
    pub(crate) fill: u32,
    dispatcher: u32,
    /// The function index of the first service (an instruction that the SDK performs). `service_types` is the index of its type.
    pub(crate) services: u32,
    pub(crate) service_types: u32,
}

/// The new index of one of the package's functions.
pub(crate) fn moved(function: u32) -> u32 {
    function + 1
}

pub(crate) struct Moving;

impl Reencode for Moving {
    type Error = Infallible;

    fn function_index(&mut self, function: u32) -> Result<u32, reencode::Error> {
        Ok(moved(function))
    }

    fn val_type(&mut self, ty: wasmparser::ValType) -> Result<ValType, reencode::Error> {
        match ty {
            wasmparser::ValType::EXTERNREF => Ok(ValType::I32),
            _ => reencode::utils::val_type(self, ty),
        }
    }
}

impl From<reencode::Error> for Unfit {
    fn from(error: reencode::Error) -> Self {
        Self(format!("cannot be read: {error}"))
    }
}

/// The names and types of a module's mutable globals.
pub(crate) type Globals = Vec<(String, ValType)>;

pub(crate) fn module(survey: &Survey<'_>, entries: &[Entry]) -> Result<(Vec<u8>, Globals, Vec<Service>), Unfit> {
    let (global, function) = (survey.globals.len() as u32, moved(survey.functions.len() as u32));
    let added = Added {
        base: global,
        size: global + 1,
        slots: global + 2,
        unwinding: survey.unwinds.then_some(global + 3),
        grow: function,
        copy: function + 1,
        fill: function + 2,
        dispatcher: function + 3,
        services: function + 4,
        service_types: survey.types.len() as u32 + 3,
    };
    let (code, services) = code(survey, entries, added)?;
    let mut types = TypeSection::new();
    for ty in &survey.types {
        types.ty().func_type(&Moving.func_type(ty.clone())?);
    }
    let [of_grow, of_range, of_crossing] = [0, 1, 2].map(|nth| survey.types.len() as u32 + nth);
    types.ty().function([ValType::I32], [ValType::I32]);
    types.ty().function([ValType::I32; 3], []);
    types.ty().function([ValType::I32; 2], []);
    let mut imports = ImportSection::new();
    imports.import(ENGINE, IMPORT, wasm_encoder::EntityType::Function(of_crossing));
    imports.import(ENGINE, "memory", ANY_MEMORY);
    let mut functions = FunctionSection::new();
    for ty in survey
        .functions
        .iter()
        .chain(&[of_grow, of_range, of_range, of_crossing])
    {
        functions.function(*ty);
    }
    for service in &services {
        functions.function(types.len());
        types.ty().func_type(&Moving.func_type(service.ty(survey))?);
    }
    let (globals, mutable) = globals(survey)?;
    let mut exports = ExportSection::new();
    exports.export(DISPATCHER, ExportKind::Func, added.dispatcher);
    let mut named = Vec::new();
    for (index, ty) in mutable {
        let name = format!("global{index}");
        exports.export(&name, ExportKind::Global, index);
        named.push((name, ty));
    }
    let mut module = Module::new();
    module.section(&types).section(&imports).section(&functions);
    module.section(&tables(survey)).section(&globals).section(&exports);
    module.section(&elements(survey)?).section(&code);
    Ok((module.finish(), named, services))
}

const ANY_MEMORY: MemoryType = MemoryType {
    minimum: 1,
    maximum: None,
    memory64: false,
    shared: false,
    page_size_log2: None,
};

pub(crate) fn variable(val_type: ValType) -> GlobalType {
    GlobalType {
        val_type,
        mutable: true,
        shared: false,
    }
}

/// Builds the table section. A table of `externref` is replaced by an empty table, so that the other tables keep their indices.
fn tables(survey: &Survey<'_>) -> TableSection {
    let mut tables = TableSection::new();
    for table in &survey.tables {
        let len = table.elements.len() as u64;
        tables.table(TableType {
            element_type: RefType::FUNCREF,
            table64: false,
            minimum: len,
            maximum: Some(len),
            shared: false,
        });
    }
    tables
}

/// Builds the global section. Also returns the indices and types of the mutable globals.
fn globals(survey: &Survey<'_>) -> Result<(GlobalSection, Vec<(u32, ValType)>), Unfit> {
    let (mut globals, mut mutable) = (GlobalSection::new(), Vec::new());
    for global in survey.global_section.clone().into_iter().flatten() {
        let global = global?;
        match global.ty.content_type {
            // Null is its only possible value.
            wasmparser::ValType::EXTERNREF => {
                _ = globals.global(Moving.global_type(global.ty)?, &ConstExpr::i32_const(0))
            }
            _ => Moving.parse_global(&mut globals, global)?,
        }
    }
    for (index, ty) in (0..).zip(&survey.globals).filter(|(_, ty)| ty.mutable) {
        mutable.push((index, Moving.val_type(ty.content_type)?));
    }
    for _ in ["base", "size", "slots"]
        .into_iter()
        .chain(survey.unwinds.then_some("unwinding"))
    {
        mutable.push((globals.len(), ValType::I32));
        globals.global(variable(ValType::I32), &ConstExpr::i32_const(0));
    }
    Ok((globals, mutable))
}

fn elements(survey: &Survey<'_>) -> Result<ElementSection, Unfit> {
    let mut elements = ElementSection::new();
    for segment in survey.element_section.clone().into_iter().flatten() {
        let segment = segment?;
        if !matches!(
            segment.items,
            ElementItems::Expressions(wasmparser::RefType::EXTERNREF, _)
        ) {
            Moving.parse_element(&mut elements, segment)?;
        }
    }
    // Code may take a reference to a function that was exported.
    let exported = survey.exports.iter().filter(|export| export.kind == ExternalKind::Func);
    let exported: Vec<_> = exported.map(|export| moved(export.index)).collect();
    if survey.bodies.iter().any(body::takes_references) {
        elements.declared(Elements::Functions(Cow::Owned(exported)));
    }
    Ok(elements)
}

fn code(survey: &Survey<'_>, entries: &[Entry], added: Added) -> Result<(CodeSection, Vec<Service>), Unfit> {
    let (mut code, imported) = (CodeSection::new(), survey.imported_functions());
    for function in 0..imported {
        code.function(&crossing::import(survey.type_of(function), function, added));
    }
    let mut rewriter = Rewriter {
        survey,
        added,
        services: Vec::new(),
    };
    for (function, body) in (imported..).zip(&survey.bodies) {
        code.function(&rewriter.body(body, survey.type_of(function))?);
    }
    // The SDK makes the window grow, as one more import.
    let of_grow = wasmparser::FuncType::new([wasmparser::ValType::I32], [wasmparser::ValType::I32]);
    code.function(&crossing::import(&of_grow, imported, added));
    code.function(&accesses::copy(added));
    code.function(&accesses::fill(added));
    code.function(&crossing::dispatcher(survey, entries, added));
    for (number, service) in (imported + 1..).zip(&rewriter.services) {
        code.function(&crossing::import(&service.ty(survey), number, added));
    }
    Ok((code, rewriter.services))
}
