//! Puts the rewritten module together.
//!
//! It imports one function, so the index of each of the package's functions grows by one. Those that were imported are defined, in their
//! old order. New functions, globals and types follow the package's own.

use std::borrow::Cow;
use std::convert::Infallible;

use wasm_encoder::reencode::{self, Reencode};
use wasm_encoder::{
    CodeSection, ConstExpr, ElementSection, Elements, ExportKind, ExportSection, FunctionSection, GlobalSection,
    GlobalType, ImportSection, MemoryType, Module, TableSection, TypeSection, ValType,
};
use wasmparser::ExternalKind;

use crate::interface::Entry;
use crate::survey::Survey;
use crate::{DISPATCHER, ENGINE, IMPORT, Unfit, accesses, crossing};

/// The index of the engine's function [`IMPORT`].
pub(crate) const ENGINE_FUNCTION: u32 = 0;

/// The indices of what is added to a module.
#[derive(Clone, Copy)]
pub(crate) struct Added {
    /// Globals: the window's address and size, and the address of the imports' slots.
    pub(crate) base: u32,
    pub(crate) size: u32,
    pub(crate) slots: u32,
    /// Functions in place of `memory.grow`, `memory.copy` and `memory.fill`.
    pub(crate) grow: u32,
    pub(crate) copy: u32,
    pub(crate) fill: u32,
    dispatcher: u32,
}

/// The new index of one of the package's functions.
pub(crate) fn moved(function: u32) -> u32 {
    function + 1
}

struct Moving;

impl Reencode for Moving {
    type Error = Infallible;

    fn function_index(&mut self, function: u32) -> Result<u32, reencode::Error> {
        Ok(moved(function))
    }
}

impl From<reencode::Error> for Unfit {
    fn from(error: reencode::Error) -> Self {
        Self(format!("cannot be read: {error}"))
    }
}

/// The names and types of a module's mutable globals.
pub(crate) type Globals = Vec<(String, ValType)>;

pub(crate) fn module(survey: &Survey<'_>, entries: &[Entry]) -> Result<(Vec<u8>, Globals), Unfit> {
    let (global, function) = (survey.globals.len() as u32, moved(survey.functions.len() as u32));
    let added = Added {
        base: global,
        size: global + 1,
        slots: global + 2,
        grow: function,
        copy: function + 1,
        fill: function + 2,
        dispatcher: function + 3,
    };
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
    let mut tables = TableSection::new();
    if let Some(section) = survey.table_section.clone() {
        Moving.parse_table_section(&mut tables, section)?;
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
    module.section(&tables).section(&globals).section(&exports);
    module
        .section(&elements(survey)?)
        .section(&code(survey, entries, added)?);
    Ok((module.finish(), named))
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

/// With the indices and types of the mutable ones.
fn globals(survey: &Survey<'_>) -> Result<(GlobalSection, Vec<(u32, ValType)>), Unfit> {
    let (mut globals, mut mutable) = (GlobalSection::new(), Vec::new());
    if let Some(section) = survey.global_section.clone() {
        Moving.parse_global_section(&mut globals, section)?;
    }
    for (index, ty) in (0..).zip(&survey.globals).filter(|(_, ty)| ty.mutable) {
        mutable.push((index, Moving.val_type(ty.content_type)?));
    }
    for _ in ["base", "size", "slots"] {
        mutable.push((globals.len(), ValType::I32));
        globals.global(variable(ValType::I32), &ConstExpr::i32_const(0));
    }
    Ok((globals, mutable))
}

fn elements(survey: &Survey<'_>) -> Result<ElementSection, Unfit> {
    let mut elements = ElementSection::new();
    if let Some(section) = survey.element_section.clone() {
        Moving.parse_element_section(&mut elements, section)?;
    }
    // Code may take a reference to a function that was exported.
    let exported = survey.exports.iter().filter(|export| export.kind == ExternalKind::Func);
    let exported: Vec<_> = exported.map(|export| moved(export.index)).collect();
    if survey.bodies.iter().any(accesses::takes_references) {
        elements.declared(Elements::Functions(Cow::Owned(exported)));
    }
    Ok(elements)
}

fn code(survey: &Survey<'_>, entries: &[Entry], added: Added) -> Result<CodeSection, Unfit> {
    let (mut code, imported) = (CodeSection::new(), survey.imported_functions());
    for function in 0..imported {
        code.function(&crossing::import(survey.type_of(function), function, added));
    }
    for (function, body) in (imported..).zip(&survey.bodies) {
        let params = survey.type_of(function).params().len() as u32;
        code.function(&accesses::rewritten(body, params, added)?);
    }
    // The SDK makes the window grow, as one more import.
    let of_grow = wasmparser::FuncType::new([wasmparser::ValType::I32], [wasmparser::ValType::I32]);
    code.function(&crossing::import(&of_grow, imported, added));
    code.function(&accesses::copy(added));
    code.function(&accesses::fill(added));
    code.function(&crossing::dispatcher(survey, entries, added));
    Ok(code)
}
