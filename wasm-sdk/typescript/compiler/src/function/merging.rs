//! Merges the branches of an inlined function where they meet, by moving their values into common registers. The frame is not involved.

use wasm_encoder::ValType::{F64, I32, I64};

use crate::body::Gap;
use crate::code::Build;
use crate::layout::{tag, tag_of};
use crate::translator::{Knowledge, Operand, Origin, Translator};
use crate::values::Value;

/// A control-flow edge in an inlined function: the operands and the known facts at the end of one branch.
pub(super) struct Edge {
    gap: Gap,
    known: Knowledge,
    operands: Vec<Operand>,
}

fn is_bool(value: Value) -> bool {
    matches!(value, Value::Bool(_)) || matches!(value, Value::Constant(bits) if tag_of(bits) == tag::BOOL)
}

impl Translator<'_> {
    /// Creates the edge for a jump that is about to be emitted. All pending NaN guards must have been emitted already (`Values::settle`).
    pub(super) fn edge(&mut self, operands: Vec<Operand>) -> Edge {
        Edge {
            gap: self.body.gap(),
            known: self.knowledge(),
            operands,
        }
    }

    /// Merges the edges that lead to one target: keeps only the facts that hold on all of them, and returns the merged operands.
    pub(super) fn merge(&mut self, mut edges: Vec<Edge>) -> Vec<Operand> {
        let operands = (0..edges[0].operands.len())
            .map(|index| self.merge_operand(&mut edges, index))
            .collect();
        let known = edges.into_iter().map(|edge| edge.known).reduce(Knowledge::common);
        self.restore(known.expect("there is an edge"));
        operands
    }

    fn merge_operand(&mut self, edges: &mut [Edge], index: usize) -> Operand {
        let first = edges[0].operands[index];
        let values = || edges.iter().map(|edge| edge.operands[index].value);
        let merged = if values().all(|value| value == first.value) {
            return first;
        } else if values().all(is_bool) {
            Value::Bool(self.body.register(I32))
        } else if values().all(Value::is_number) {
            Value::Number(self.body.register(F64))
        } else {
            Value::Boxed(self.body.register(I64))
        };
        let mut origin = Origin::Unknown;
        for Edge { gap, known, operands } in edges {
            let (value, values) = (operands[index].value, &mut known.values);
            if matches!(operands[index].origin, Origin::Text | Origin::BigInt) {
                origin = operands[index].origin;
            }
            self.body.fill(*gap, |body| {
                let (register, moved) = match merged {
                    Value::Bool(register) => (register, values.boxed(body, value).payload()),
                    Value::Number(register) => (register, values.float(body, value).expect("it is a number")),
                    Value::Boxed(register) => (register, values.boxed(body, value)),
                    Value::Constant(_) | Value::Int(_) => unreachable!("no merged value has this form"),
                };
                body.set(register, moved);
            });
        }
        Operand { value: merged, origin }
    }
}
