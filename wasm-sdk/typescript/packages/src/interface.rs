//! Describes the interface that JavaScript sees of a module, in the form that `sdk/wasm-instance.ts` reads, and numbers the dispatcher
//! entries through which it is reached.

use std::collections::BTreeMap;

use serde::Serialize;
use wasmparser::{ExternalKind, FuncType, TypeRef, ValType};

use crate::services::Service;
use crate::survey::{Survey, can_cross};

/// The dispatcher entry that sets the address and size of the window (the package's memory). Imports then use the argument slots with which
/// this entry was last called.
pub const PLACE: u32 = 0;

/// What an entry of the dispatcher does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Entry {
    Place,
    Call(u32),
    Get(u32),
    Set(u32),
}

/// What JavaScript sees of a rewritten module: its imports, exports, tables and memory. A signature in it has a letter for each parameter,
/// a colon, and one for each result: `i` for i32, `l` for i64, `f` for f32, `d` for f64 and `r` for `externref`.
#[derive(Debug, Serialize)]
pub struct Interface {
    imports: Vec<Import>,
    exports: Vec<Export>,
    tables: Vec<Table>,
    /// The instructions that the SDK performs for the module. Their import numbers follow the module's own imports and `memory.grow`.
    services: Vec<UsedService>,
    /// Whether JavaScript exceptions can propagate through the module's functions.
    unwinds: bool,
    /// The initial and the maximum size of the module's memory, in pages.
    memory: Option<(u64, Option<u64>)>,
    /// The dispatcher entry that calls the module's start function.
    start: Option<u32>,
    /// The signature of each dispatcher entry. `None` for a function that JavaScript cannot call.
    entries: Vec<Option<String>>,
}

#[derive(Debug, Serialize)]
struct Import {
    module: String,
    name: String,
    /// The signature of an imported function. `None` if the import is the memory.
    signature: Option<String>,
}

#[derive(Debug, Serialize)]
struct Export {
    name: String,
    #[serde(flatten)]
    item: Item,
}

#[derive(Debug, Serialize)]
struct Table {
    /// The dispatcher entry of each function in the table. Empty unless the table is exported, and `None` for a table of `externref`.
    functions: Option<Vec<Option<u32>>>,
    initial: u64,
    maximum: Option<u64>,
}

#[derive(Debug, Serialize)]
struct UsedService {
    signature: String,
    #[serde(flatten)]
    service: Service,
}

/// What an export refers to. Functions and globals are identified by dispatcher entries, and a table by its index.
#[derive(Debug, Serialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
enum Item {
    Function { entry: u32 },
    Memory,
    Table { table: u32 },
    Global { get: u32, set: Option<u32> },
}

#[derive(Default)]
struct Entries {
    all: Vec<Entry>,
    numbers: BTreeMap<Entry, u32>,
}

impl Entries {
    fn number(&mut self, entry: Entry) -> u32 {
        *self.numbers.entry(entry).or_insert_with(|| {
            self.all.push(entry);
            self.all.len() as u32 - 1
        })
    }
}

impl Interface {
    pub(crate) fn of(survey: &Survey<'_>) -> (Self, Vec<Entry>) {
        let mut entries = Entries::default();
        assert_eq!(entries.number(Entry::Place), PLACE);
        let exports = survey.exports.iter().map(|export| Export {
            name: export.name.into(),
            item: item(survey, export.kind, export.index, &mut entries),
        });
        let exports = exports.collect();
        let tables = survey.tables.iter().map(|table| {
            let functions = table.elements.iter().filter(|_| table.is_exported);
            let functions = functions.map(|function| Some(entries.number(Entry::Call((*function)?))));
            Table {
                functions: (!table.has_references()).then(|| functions.collect()),
                initial: table.ty.initial,
                maximum: table.ty.maximum,
            }
        });
        let tables = tables.collect();
        let imports = survey.imports.iter().map(|import| Import {
            module: import.module.into(),
            name: import.name.into(),
            signature: match import.ty {
                TypeRef::Func(ty) => Some(signature(&survey.types[ty as usize])),
                _ => None,
            },
        });
        let interface = Self {
            imports: imports.collect(),
            exports,
            tables,
            services: Vec::new(),
            unwinds: survey.unwinds,
            memory: survey.memory.map(|memory| (memory.initial, memory.maximum)),
            start: survey.start.map(|function| entries.number(Entry::Call(function))),
            entries: entries
                .all
                .iter()
                .map(|entry| Some(signature(&entry.ty(survey)?)))
                .collect(),
        };
        (interface, entries.all)
    }

    pub(crate) fn add_services(&mut self, survey: &Survey<'_>, services: &[Service]) {
        self.services.extend(services.iter().map(|service| UsedService {
            signature: signature(&service.ty(survey)),
            service: *service,
        }));
    }
}

fn item(survey: &Survey<'_>, kind: ExternalKind, index: u32, entries: &mut Entries) -> Item {
    match kind {
        ExternalKind::Func | ExternalKind::FuncExact => Item::Function {
            entry: entries.number(Entry::Call(index)),
        },
        ExternalKind::Table => Item::Table { table: index },
        ExternalKind::Global => Item::Global {
            get: entries.number(Entry::Get(index)),
            set: survey.globals[index as usize]
                .mutable
                .then(|| entries.number(Entry::Set(index))),
        },
        // A module with tags is refused.
        ExternalKind::Memory | ExternalKind::Tag => Item::Memory,
    }
}

impl Entry {
    /// Returns the entry's function type, or `None` if JavaScript cannot call it.
    pub(crate) fn ty(self, survey: &Survey<'_>) -> Option<FuncType> {
        let value = |global: u32| survey.globals[global as usize].content_type;
        let ty = match self {
            Self::Place => FuncType::new([ValType::I32; 2], []),
            Self::Call(function) => survey.type_of(function).clone(),
            Self::Get(global) => FuncType::new([], [value(global)]),
            Self::Set(global) => FuncType::new([value(global)], []),
        };
        Some(ty).filter(can_cross)
    }
}

fn signature(ty: &FuncType) -> String {
    let letter = |ty: &ValType| match ty {
        ValType::I64 => 'l',
        ValType::F32 => 'f',
        ValType::F64 => 'd',
        ValType::Ref(_) => 'r',
        ValType::I32 | ValType::V128 => 'i',
    };
    let params = ty.params().iter().map(letter);
    params.chain([':']).chain(ty.results().iter().map(letter)).collect()
}
