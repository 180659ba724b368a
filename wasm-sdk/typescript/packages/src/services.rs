//! The instructions that the SDK performs for a package, each as one more import.
//!
//! An image holds no tables. So what changes in a table lives in JavaScript's heap (`sdk/wasm-table.ts`): all of a table of references, and
//! the elements that JavaScript adds to a table of functions.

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
    /// Precedes a trap, whose cause may be an exception that the glue has caught.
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

    /// The number of this service among those in use. A new one is added.
    pub(crate) fn number(self, used: &mut Vec<Self>) -> u32 {
        let known = used.iter().position(|service| *service == self);
        known.unwrap_or_else(|| {
            used.push(self);
            used.len() - 1
        }) as u32
    }
}
