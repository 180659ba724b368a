//! Lists the engine's helper functions that compiled code calls (`wasm-sdk/typescript/engine/{caches,helpers,compiled}.h`), and assigns the
//! indices of the compiled module's own functions.

use wasm_encoder::ValType::{self, F64, I32, I64};

macro_rules! helpers {
    ($($variant:ident = $name:ident($($param:ident),*) $(-> $result:ident)?;)*) => {
        #[derive(Debug, Clone, Copy)]
        pub(crate) enum Helper {
            $($variant),*
        }

        /// The name, parameter types and result types of each helper, in import order.
        pub(crate) const ALL: &[(&str, &[ValType], &[ValType])] = &[
            $((concat!("compiled_", stringify!($name)), &[$($param),*], &[$($result)?])),*
        ];
    };
}

helpers! {
    Resume = resume(I32) -> I32;
    Overflow = overflow() -> I64;
    Call = call(I64, I64, I64) -> I64;
    CallGet = call_get(I64, I64, I64) -> I64;
    CallHas = call_has(I64, I64, I64) -> I64;
    CallPush = call_push(I64, I64, I64) -> I64;
    Construct = construct(I64, I64, I64) -> I64;
    Closure = closure(I32, I32, I32) -> I64;
    Close = close(I32, I32);
    CloseAll = close_all(I32);
    Destroy = destroy(I64);
    Release = release(I64);
    ReleaseAll = release_all(I32, I32);
    Field = field(I32, I32, I32) -> I64;
    Method = method(I64, I32, I32) -> I64;
    Length = length(I64) -> I64;
    Global = global(I32, I32) -> I64;
    Element = element(I64, I64) -> I64;
    Get = get(I64, I32) -> I64;
    GetSymbol = get_symbol(I64, I64) -> I64;
    ExistingPlace = existing_place(I32, I32, I32) -> I32;
    FieldPlace = field_place(I32, I32, I32) -> I32;
    NewPlace = new_place(I32, I32, I32) -> I32;
    ElementPlace = element_place(I32, I64, I64) -> I32;
    PrivatePlace = private_place(I32, I64) -> I32;
    IsTrue = is_true(I64) -> I32;
    IsFunction = is_function(I64) -> I32;
    StrictlyEqual = strictly_equal(I64, I64) -> I32;
    LooselyEqual = loosely_equal(I64, I64) -> I32;
    InstanceOf = instance_of(I64, I64) -> I32;
    Has = has(I64, I64) -> I32;
    Number = number(I64) -> I64;
    TypeOf = type_of(I64) -> I64;
    Count = count(I64, I32) -> I64;
    Whole = whole(I64, I64, I32) -> I64;
    Compare = compare(I64, I64) -> I32;
    Remainder = remainder(F64, F64) -> F64;
    Power = power(F64, F64) -> F64;
    Math = math(I32, F64, F64) -> F64;
    Sin = sin(F64) -> F64;
    Cos = cos(F64) -> F64;
    Atan2 = atan2(F64, F64) -> F64;
    Add = add(I64, I64) -> I64;
    Operator = operator(I64, I64, I32) -> I64;
    Object = object(I32, I32) -> I64;
    Array = array(I32, I32) -> I64;
    MayGather = may_gather(I64) -> I32;
    Gathered = gathered(I32) -> I64;
    BeginLoop = begin_loop(I32) -> I64;
    StepLoop = step_loop(I32, I32) -> I64;
    StepEntries = step_entries(I32, I32) -> I32;
    MayLeave = may_leave(I64) -> I32;
}

/// What a helper returns for a test that only the interpreter can decide.
pub(crate) const UNKNOWN: i32 = 2;

/// The index of the dispatcher, the function that calls any JavaScript value. It has the parameters of a compiled function: the callee,
/// `this`, `new.target`, and the count and address of the arguments packed into one.
pub(crate) const DISPATCHER: u32 = ALL.len() as u32;

/// Returns the WebAssembly function index of the compiled function with this number.
pub(crate) fn unit(number: u32) -> u32 {
    DISPATCHER + 1 + number
}

/// The index of the WebAssembly global that holds the engine's stack pointer.
pub(crate) const STACK_POINTER: u32 = 0;
