//! Validates a module, reads its parts, and refuses what a match cannot run.

use wasmparser::{
    ConstExpr, DataKind, ElementItems, ElementKind, ElementSectionReader, Export, FuncType, FunctionBody,
    GlobalSectionReader, GlobalType, Import, MemoryType, Operator, Parser, Payload, TableInit, TableSectionReader,
    TypeRef, ValType, Validator, WasmFeatures,
};

use crate::unfit::Unfit;

/// `accesses.rs` knows every instruction of these that touches memory.
const SUPPORTED: WasmFeatures = WasmFeatures::WASM2
    .difference(WasmFeatures::GC_TYPES)
    .union(WasmFeatures::TAIL_CALL);

/// The features that compilers are known to use, with what an author can do. The first that a module needs is named.
const REFUSED: [(WasmFeatures, &str); 7] = [
    (
        WasmFeatures::THREADS,
        "uses threads or a shared memory. Take a build without threads",
    ),
    (
        WasmFeatures::RELAXED_SIMD,
        "uses relaxed SIMD, whose results differ between processors. Take a build without it",
    ),
    (
        WasmFeatures::EXCEPTIONS.union(WasmFeatures::LEGACY_EXCEPTIONS),
        "uses the exceptions of WebAssembly. Take a build without them",
    ),
    (WasmFeatures::MEMORY64, "has a memory with 64-bit addresses"),
    (WasmFeatures::MULTI_MEMORY, "has several memories"),
    (WasmFeatures::GC, "uses the garbage collector of WebAssembly"),
    (
        WasmFeatures::GC_TYPES,
        "holds references to JavaScript (`externref`). Take a build without reference types; for wasm-bindgen, build with \
         `-C target-cpu=mvp`",
    ),
];

/// The parameters or the results of a function that crosses to JavaScript. `webassembly.c` has as many slots.
const SLOTS_MAX: usize = 64;

/// The elements of all tables together. A match has 100,000 by default.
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
    /// The function in each element of each table.
    pub(crate) tables: Vec<Vec<Option<u32>>>,
    pub(crate) data: Vec<(u32, &'a [u8])>,
    pub(crate) table_section: Option<TableSectionReader<'a>>,
    pub(crate) global_section: Option<GlobalSectionReader<'a>>,
    pub(crate) element_section: Option<ElementSectionReader<'a>>,
}

impl<'a> Survey<'a> {
    pub(crate) fn of(module: &'a [u8]) -> Result<Self, Unfit> {
        validate(module)?;
        let mut survey = Self::default();
        for payload in Parser::new(0).parse_all(module) {
            survey.read(payload?)?;
        }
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
        let refuse = |what: &str| Err(Unfit(format!("imports {what} ({}.{})", import.module, import.name)));
        match import.ty {
            TypeRef::Func(ty) if can_cross(&self.types[ty as usize]) => self.functions.push(ty),
            TypeRef::Func(_) | TypeRef::FuncExact(_) => {
                return refuse("a function with more than numbers in its signature");
            }
            TypeRef::Memory(memory) => self.memory = Some(memory),
            TypeRef::Table(_) | TypeRef::Global(_) | TypeRef::Tag(_) => {
                return refuse("a table or a global, as modules for dynamic linking do");
            }
        }
        self.imports.push(import);
        Ok(())
    }

    fn read_tables(&mut self, section: TableSectionReader<'a>) -> Result<(), Unfit> {
        let mut elements = 0;
        for table in section.clone() {
            let table = table?;
            elements += table.ty.initial;
            if elements > ELEMENTS_MAX || !matches!(table.init, TableInit::RefNull) {
                return Err(Unfit(format!("has tables of more than {ELEMENTS_MAX} elements")));
            }
            self.tables.push(vec![None; table.ty.initial as usize]);
        }
        self.table_section = Some(section);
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
                ElementItems::Expressions(_, all) => all.into_iter().map(|item| referenced(&item?)).collect(),
            };
            let (functions, at) = (functions?, offset(&offset_expr)? as usize);
            let table = &mut self.tables[table_index.unwrap_or(0) as usize];
            let place = table.get_mut(at..at + functions.len());
            let place = place.ok_or_else(|| Unfit("has elements beyond the end of their table".into()))?;
            place.copy_from_slice(&functions);
        }
        self.element_section = Some(section);
        Ok(())
    }
}

fn validate(module: &[u8]) -> Result<(), Unfit> {
    if !module.starts_with(b"\0asm\x01\0\0\0") {
        return Err(Unfit("is not a core module: it does not begin as one".into()));
    }
    let with = |features| Validator::new_with_features(features).validate_all(module);
    let Err(fault) = with(SUPPORTED) else { return Ok(()) };
    with(WasmFeatures::all())?;
    let mut needed = REFUSED.iter();
    let needed = needed.find(|(feature, _)| with(WasmFeatures::all().difference(*feature)).is_err());
    Err(Unfit(match needed {
        Some((_, why)) => (*why).into(),
        None => format!("uses more than WebAssembly 2.0: {}", fault.message()),
    }))
}

/// Without imported globals, every valid offset is a constant.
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

pub(crate) fn is_number(ty: ValType) -> bool {
    matches!(ty, ValType::I32 | ValType::I64 | ValType::F32 | ValType::F64)
}

/// Whether JavaScript can call such a function, or be called as one.
pub(crate) fn can_cross(ty: &FuncType) -> bool {
    let fits = |all: &[ValType]| all.len() <= SLOTS_MAX && all.iter().copied().all(is_number);
    fits(ty.params()) && fits(ty.results())
}
