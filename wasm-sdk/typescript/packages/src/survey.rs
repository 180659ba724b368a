//! Validates a module, reads its parts, and refuses what a match cannot run.

use std::collections::BTreeSet;

use wasmparser::{
    ConstExpr, DataKind, ElementItems, ElementKind, ElementSectionReader, Export, ExternalKind, FuncType, FunctionBody,
    GlobalSectionReader, GlobalType, Import, MemoryType, Operator, Parser, Payload, RefType, TableInit,
    TableSectionReader, TableType, TypeRef, ValType, Validator, WasmFeatures,
};

use crate::unfit::Unfit;
use crate::{references, unwinding};

/// The WebAssembly features that a package may use. `accesses.rs` must know each of their instructions that touches memory.
const SUPPORTED: WasmFeatures = WasmFeatures::WASM2.union(WasmFeatures::TAIL_CALL);

/// The unsupported features that compilers are known to use, each with advice for the author. The error names the first one needed.
const REFUSED: [(WasmFeatures, &str); 6] = [
    (
        WasmFeatures::THREADS,
        "uses threads or a shared memory. Take a build without threads: for Emscripten, without `-pthread`",
    ),
    (
        WasmFeatures::RELAXED_SIMD,
        "uses relaxed SIMD, whose results differ between processors. Take a build without it: for Emscripten, with `-msimd128` in place of \
         `-mrelaxed-simd`",
    ),
    (
        WasmFeatures::EXCEPTIONS.union(WasmFeatures::LEGACY_EXCEPTIONS),
        "uses the exceptions of WebAssembly. Take a build without them: for Emscripten, with `-fexceptions` in place of \
         `-fwasm-exceptions`; for Rust, with its default `panic=abort`",
    ),
    (
        WasmFeatures::MEMORY64,
        "has a memory with 64-bit addresses. Take a build for wasm32",
    ),
    (WasmFeatures::MULTI_MEMORY, "has several memories"),
    (WasmFeatures::GC, "uses the garbage collector of WebAssembly"),
];

/// The most parameters, or results, of a function that is called from or calls JavaScript. `webassembly.c` has as many slots.
pub(crate) const SLOTS_MAX: usize = 64;

/// The most elements that a module's tables may have in total. A match's limit is 100,000 by default.
const ELEMENTS_MAX: u64 = 90_000;

#[derive(Default)]
pub(crate) struct Survey<'a> {
    pub(crate) types: Vec<FuncType>,
    pub(crate) imports: Vec<Import<'a>>,
    /// The type of each function. Imported ones come first.
    pub(crate) functions: Vec<u32>,
    pub(crate) bodies: Vec<FunctionBody<'a>>,
    pub(crate) memory: Option<MemoryType>,
    pub(crate) globals: Vec<GlobalType>,
    pub(crate) exports: Vec<Export<'a>>,
    pub(crate) start: Option<u32>,
    pub(crate) tables: Vec<Table>,
    pub(crate) data: Vec<(u32, &'a [u8])>,
    /// Whether the module uses `externref` anywhere.
    pub(crate) has_references: bool,
    /// The offsets of the `ref.is_null` instructions that test an `externref`. See [`references::null_tests`].
    pub(crate) null_tests: BTreeSet<u64>,
    /// Whether JavaScript exceptions must be able to propagate through the module. See [`unwinding::is_needed`].
    pub(crate) unwinds: bool,
    pub(crate) global_section: Option<GlobalSectionReader<'a>>,
    pub(crate) element_section: Option<ElementSectionReader<'a>>,
}

pub(crate) struct Table {
    pub(crate) ty: TableType,
    /// The function in each element. Empty for a table of references.
    pub(crate) elements: Vec<Option<u32>>,
    pub(crate) is_exported: bool,
}

impl Table {
    pub(crate) fn has_references(&self) -> bool {
        self.ty.element_type == RefType::EXTERNREF
    }

    /// Whether JavaScript can add elements.
    pub(crate) fn is_open(&self) -> bool {
        self.is_exported && self.ty.maximum != Some(self.ty.initial)
    }
}

impl<'a> Survey<'a> {
    pub(crate) fn of(module: &'a [u8]) -> Result<Self, Unfit> {
        let mut survey = Self {
            has_references: validate(module)?,
            ..Self::default()
        };
        for payload in Parser::new(0).parse_all(module) {
            survey.read(payload?)?;
        }
        for export in survey
            .exports
            .iter()
            .filter(|export| export.kind == ExternalKind::Table)
        {
            survey.tables[export.index as usize].is_exported = true;
        }
        if survey.has_references {
            survey.null_tests = references::null_tests(module)?;
        }
        survey.unwinds = unwinding::is_needed(&survey);
        Ok(survey)
    }

    pub(crate) fn type_of(&self, function: u32) -> &FuncType {
        &self.types[self.functions[function as usize] as usize]
    }

    pub(crate) fn imported_functions(&self) -> u32 {
        (self.functions.len() - self.bodies.len()) as u32
    }

    fn read(&mut self, payload: Payload<'a>) -> Result<(), Unfit> {
        match payload {
            Payload::TypeSection(section) => {
                self.types = section.into_iter_err_on_gc_types().collect::<Result<_, _>>()?
            }
            Payload::ImportSection(section) => section.into_imports().try_for_each(|import| self.import(import?))?,
            Payload::FunctionSection(section) => {
                self.functions
                    .extend(section.into_iter().collect::<Result<Vec<_>, _>>()?);
            }
            Payload::TableSection(section) => self.read_tables(section)?,
            Payload::MemorySection(section) => self.memory = section.into_iter().next().transpose()?.or(self.memory),
            Payload::GlobalSection(section) => self.read_globals(section)?,
            Payload::ExportSection(section) => self.exports = section.into_iter().collect::<Result<_, _>>()?,
            Payload::StartSection { func, .. } => self.start = Some(func),
            Payload::ElementSection(section) => self.fill_tables(section)?,
            Payload::CodeSectionEntry(body) => self.bodies.push(body),
            Payload::DataSection(section) => {
                for segment in section {
                    let segment = segment?;
                    if let DataKind::Active { offset_expr, .. } = &segment.kind {
                        self.data.push((offset(offset_expr)?, segment.data));
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn import(&mut self, import: Import<'a>) -> Result<(), Unfit> {
        let refuse = |what: &str, remedy: &str| {
            Err(Unfit(format!(
                "imports {what} ({}.{}){remedy}",
                import.module, import.name
            )))
        };
        match import.ty {
            TypeRef::Func(ty) if can_cross(&self.types[ty as usize]) => self.functions.push(ty),
            TypeRef::Func(_) | TypeRef::FuncExact(_) => {
                return refuse("a function with more than numbers and `externref` in its signature", "");
            }
            TypeRef::Memory(memory) => self.memory = Some(memory),
            TypeRef::Table(_) | TypeRef::Global(_) | TypeRef::Tag(_) => {
                return refuse(
                    "a table or a global, as modules for dynamic linking do",
                    ". Link it statically",
                );
            }
        }
        self.imports.push(import);
        Ok(())
    }

    fn read_tables(&mut self, section: TableSectionReader<'a>) -> Result<(), Unfit> {
        let mut elements = 0;
        for table in section {
            let table = table?;
            elements += table.ty.initial;
            if elements > ELEMENTS_MAX || !matches!(table.init, TableInit::RefNull) {
                return Err(Unfit(format!("has tables of more than {ELEMENTS_MAX} elements")));
            }
            let functions = if table.ty.element_type == RefType::FUNCREF {
                table.ty.initial
            } else {
                0
            };
            self.tables.push(Table {
                ty: table.ty,
                elements: vec![None; functions as usize],
                is_exported: false,
            });
        }
        Ok(())
    }

    fn read_globals(&mut self, section: GlobalSectionReader<'a>) -> Result<(), Unfit> {
        for global in section.clone() {
            let ty = global?.ty;
            if ty.mutable && !is_number(ty.content_type) {
                return Err(Unfit("has a mutable global that is no number".into()));
            }
            self.globals.push(ty);
        }
        self.global_section = Some(section);
        Ok(())
    }

    fn fill_tables(&mut self, section: ElementSectionReader<'a>) -> Result<(), Unfit> {
        for segment in section.clone() {
            let segment = segment?;
            let ElementKind::Active {
                table_index,
                offset_expr,
            } = segment.kind
            else {
                continue;
            };
            let functions: Result<Vec<_>, _> = match segment.items {
                ElementItems::Functions(all) => all.into_iter().map(|function| function.map(Some)).collect(),
                // They can only be null, as the table's elements are.
                ElementItems::Expressions(RefType::EXTERNREF, _) => continue,
                ElementItems::Expressions(_, all) => all.into_iter().map(|item| referenced(&item?)).collect(),
            };
            let (functions, at) = (functions?, offset(&offset_expr)? as usize);
            let table = &mut self.tables[table_index.unwrap_or(0) as usize];
            let place = table.elements.get_mut(at..at + functions.len());
            let place = place.ok_or_else(|| Unfit("has elements beyond the end of their table".into()))?;
            place.copy_from_slice(&functions);
        }
        self.element_section = Some(section);
        Ok(())
    }
}

/// Checks that the module is valid and uses only supported features. Returns whether it needs `externref`.
fn validate(module: &[u8]) -> Result<bool, Unfit> {
    if !module.starts_with(b"\0asm\x01\0\0\0") {
        return Err(Unfit("is not a core module: it does not begin as one".into()));
    }
    let with = |features| Validator::new_with_features(features).validate_all(module);
    if with(SUPPORTED.difference(WasmFeatures::GC_TYPES)).is_ok() {
        return Ok(false);
    }
    let Err(fault) = with(SUPPORTED) else { return Ok(true) };
    with(WasmFeatures::all())?;
    let mut needed = REFUSED.iter();
    let needed = needed.find(|(feature, _)| with(WasmFeatures::all().difference(*feature)).is_err());
    Err(Unfit(match needed {
        Some((_, why)) => (*why).into(),
        None => format!("uses more than WebAssembly 2.0: {}", fault.message()),
    }))
}

/// Evaluates the offset of a segment. Imported globals are refused, so every valid offset is a constant.
fn offset(expression: &ConstExpr<'_>) -> Result<u32, Unfit> {
    match expression.get_operators_reader().read()? {
        Operator::I32Const { value } => Ok(value as u32),
        _ => Err(Unfit("has a segment without a fixed place".into())),
    }
}

fn referenced(expression: &ConstExpr<'_>) -> wasmparser::Result<Option<u32>> {
    Ok(match expression.get_operators_reader().read()? {
        Operator::RefFunc { function_index } => Some(function_index),
        _ => None,
    })
}

fn is_number(ty: ValType) -> bool {
    matches!(ty, ValType::I32 | ValType::I64 | ValType::F32 | ValType::F64)
}

/// Whether a function of this type can be called from JavaScript, or be implemented in it.
pub(crate) fn can_cross(ty: &FuncType) -> bool {
    let fits =
        |all: &[ValType]| all.len() <= SLOTS_MAX && all.iter().all(|ty| is_number(*ty) || *ty == ValType::EXTERNREF);
    fits(ty.params()) && fits(ty.results())
}
