//! Lets an exception of JavaScript pass through a package's frames. Emscripten builds `longjmp` and C++ exceptions on that.
//!
//! An import that has thrown sets a global, and each function returns when it finds that global set after a call. Only the modules that
//! catch pay for these tests. In the others, such an exception fails the match's call.

use wasm_encoder::{BlockType, HeapType, Ieee32, Ieee64, InstructionSink};
use wasmparser::{ExternalKind, FunctionBody, Operator, ValType};

use crate::survey::Survey;

/// Whether JavaScript exceptions must propagate through the module, because it makes calls within a `try` of Emscripten's glue code.
pub(crate) fn is_needed(survey: &Survey<'_>) -> bool {
    if survey.imports.iter().any(|import| import.name.starts_with("invoke_")) {
        return true;
    }
    // From `-O3` on the names are minified, and `setThrew` is exported only if the glue uses it.
    let exports = survey.exports.iter();
    exports
        .filter(|export| export.kind == ExternalKind::Func && export.name != "setThrew")
        .filter_map(|export| export.index.checked_sub(survey.imported_functions()))
        .any(|body| is_set_threw(&survey.bodies[body as usize]))
}

/// Whether the function is Emscripten's `setThrew`: `if (!__THREW__) { __THREW__ = threw; __threwValue = value; }`.
fn is_set_threw(body: &FunctionBody<'_>) -> bool {
    use Operator::{End, I32Const, I32Eqz, I32Load, I32Store, If, LocalGet};
    let operators = body.get_operators_reader().into_iter().flatten().flatten();
    let steps = operators.filter(|operator| !matches!(operator, I32Const { .. } | LocalGet { .. } | End));
    matches!(
        steps.take(6).collect::<Vec<_>>()[..],
        [I32Load { .. }, I32Eqz, If { .. }, I32Store { .. }, I32Store { .. }]
    )
}

/// Emits code that returns from the function if `global` is set, with a zero or null for each of `results`.
pub(crate) fn leave_if(code: &mut InstructionSink<'_>, global: u32, results: &[ValType]) {
    code.global_get(global).if_(BlockType::Empty);
    for result in results {
        match *result {
            ValType::I32 | ValType::EXTERNREF => code.i32_const(0),
            ValType::I64 => code.i64_const(0),
            ValType::F32 => code.f32_const(Ieee32::new(0)),
            ValType::F64 => code.f64_const(Ieee64::new(0)),
            ValType::V128 => code.v128_const(0),
            ValType::Ref(_) => code.ref_null(HeapType::FUNC),
        };
    }
    code.return_().end();
}
