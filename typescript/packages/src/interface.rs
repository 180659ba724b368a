//! What JavaScript sees of a module, as `sdk/wasm-instance.ts` reads it, and the dispatcher's entries for that.

use std::collections::BTreeMap;

use serde::Serialize;
use wasmparser::{ExternalKind, FuncType, TypeRef, ValType};

use crate::PLACE;
use crate::survey::{Survey, can_cross, is_number};

/// What an entry of the dispatcher does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Entry {
    Place,
    Call(u32),
    Get(u32),
    Set(u32),
}

/// A signature has a letter for each parameter, a colon, and one for each result: `i` for i32, `l` for i64, `f` for f32 and `d` for f64.
#[derive(Debug, Serialize)]
pub struct Interface {
    imports: Vec<Import>,
    exports: Vec<Export>,
    /// The initial and the greatest number of pages.
    memory: Option<(u64, Option<u64>)>,
    /// The entry of the start function.
    start: Option<u32>,
    /// The signature of each entry. None for a function that JavaScript cannot call.
    entries: Vec<Option<String>>,
}

#[derive(Debug, Serialize)]
struct Import {
    module: String,
    name: String,
    /// None for the memory.
    signature: Option<String>,
}

#[derive(Debug, Serialize)]
struct Export {
    name: String,
    #[serde(flatten)]
    item: Item,
}

/// The numbers are entries.
#[derive(Debug, Serialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
enum Item {
    Function { entry: u32 },
    Memory,
    Table { elements: Vec<Option<u32>> },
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
}

fn item(survey: &Survey<'_>, kind: ExternalKind, index: u32, entries: &mut Entries) -> Item {
    match kind {
        ExternalKind::Func | ExternalKind::FuncExact => Item::Function {
            entry: entries.number(Entry::Call(index)),
        },
        ExternalKind::Table => {
            let functions = survey.tables[index as usize].iter();
            let elements = functions.map(|function| Some(entries.number(Entry::Call((*function)?))));
            Item::Table {
                elements: elements.collect(),
            }
        }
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
    /// None if JavaScript cannot call it.
    pub(crate) fn ty(self, survey: &Survey<'_>) -> Option<FuncType> {
        let number = |global: u32| Some(survey.globals[global as usize].content_type).filter(|ty| is_number(*ty));
        match self {
            Self::Place => Some(FuncType::new([ValType::I32; 2], [])),
            Self::Call(function) => Some(survey.type_of(function).clone()).filter(can_cross),
            Self::Get(global) => Some(FuncType::new([], [number(global)?])),
            Self::Set(global) => Some(FuncType::new([number(global)?], [])),
        }
    }
}

fn signature(ty: &FuncType) -> String {
    let letter = |ty: &ValType| match ty {
        ValType::I64 => 'l',
        ValType::F32 => 'f',
        ValType::F64 => 'd',
        ValType::I32 | ValType::V128 | ValType::Ref(_) => 'i',
    };
    let params = ty.params().iter().map(letter);
    params.chain([':']).chain(ty.results().iter().map(letter)).collect()
}
