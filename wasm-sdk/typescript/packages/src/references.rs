//! Turns `externref`, which a memory snapshot cannot hold, into a *handle*: an `i32` that the engine gives out, with 0 for null.
//!
//! A handle is valid until the call of WebAssembly in which it was made returns. That is long enough: code cannot store a reference in its
//! memory, mutable globals of references are refused, and tables of references are arrays of JavaScript (`services.rs`).

use std::collections::BTreeSet;

use wasmparser::{FuncValidatorAllocations, Operator, Parser, ValType, ValidPayload, Validator};

/// The offsets of the `ref.is_null` instructions that test an `externref`. The instruction does not name its type.
pub(crate) fn null_tests(module: &[u8]) -> wasmparser::Result<BTreeSet<u64>> {
    let (mut validator, mut tests) = (Validator::new(), BTreeSet::new());
    for payload in Parser::new(0).parse_all(module) {
        let ValidPayload::Func(function, body) = validator.payload(&payload?)? else {
            continue;
        };
        let mut operators = body.get_operators_reader()?.into_iter().flatten();
        if !operators.any(|operator| matches!(operator, Operator::RefIsNull)) {
            continue;
        }
        let mut function = function.into_validator(FuncValidatorAllocations::default());
        function.read_locals(&mut body.get_binary_reader())?;
        for operator in body.get_operators_reader()?.into_iter_with_offsets() {
            let (operator, at) = operator?;
            if matches!(operator, Operator::RefIsNull) && function.get_operand_type(0) == Some(Some(ValType::EXTERNREF))
            {
                tests.insert(at);
            }
            function.op(at, &operator)?;
        }
    }
    Ok(tests)
}
