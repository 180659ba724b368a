//! Defines the services: the instructions that the SDK performs for a package, each through an extra import.
//!
//! A match's memory snapshot holds no tables. So the mutable parts of tables live in JavaScript's heap (`sdk/wasm-table.ts`): whole tables
//! of references, and the elements that JavaScript adds to a table of functions.

use serde::Serialize;
use wasmparser::{FuncType, ValType};

use crate::survey::Survey;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub(crate) enum Service {
    Size {
        table: u32,
    },
    Get {
        table: u32,
    },
    Set {
        table: u32,
    },
    Grow {
        table: u32,
    },
    Fill {
        table: u32,
    },
    Copy {
        table: u32,
        from: u32,
    },
    /// `call_indirect` of an element that JavaScript has added.
    Call {
        table: u32,
        ty: u32,
    },
    /// Tells the SDK that a trap is about to happen. Its cause may be an exception that the package's JavaScript glue has caught.
    Abort,
}

impl Service {
    pub(crate) fn ty(self, survey: &Survey<'_>) -> FuncType {
        let (number, reference) = (ValType::I32, ValType::EXTERNREF);
        match self {
            Self::Size { .. } => FuncType::new([], [number]),
            Self::Get { .. } => FuncType::new([number], [reference]),
            Self::Set { .. } => FuncType::new([number, reference], []),
            Self::Grow { .. } => FuncType::new([reference, number], [number]),
            Self::Fill { .. } => FuncType::new([number, reference, number], []),
            Self::Copy { .. } => FuncType::new([number; 3], []),
            Self::Call { ty, .. } => {
                let ty = &survey.types[ty as usize];
                FuncType::new([ty.params(), &[number]].concat(), ty.results().to_vec())
            }
            Self::Abort => FuncType::new([], []),
        }
    }

    /// Returns the index of this service in `used`, after appending it if it is new.
    pub(crate) fn number(self, used: &mut Vec<Self>) -> u32 {
        let known = used.iter().position(|service| *service == self);
        known.unwrap_or_else(|| {
            used.push(self);
            used.len() - 1
        }) as u32
    }
}
