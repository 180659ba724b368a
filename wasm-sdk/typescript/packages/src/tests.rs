//! Tests that a rewritten WebAssembly module behaves like the original, and which modules are refused. Scripts that use packages are tested
//! in `runtime`.

use proptest::prelude::*;
use wasmtime::{Engine, Instance, Linker, Memory, MemoryType, Module, Store, Trap};

use super::*;

const PAGE: usize = 1 << 16;

/// The offset of the value slots in the mock engine's memory of four pages. The window (the package's memory) starts at `BASE` and has one
/// page.
const SLOTS: usize = 64;
const BASE: usize = PAGE + 48;

fn package(text: &str) -> Result<Package, Unfit> {
    Package::read(&wat::parse_str(text).unwrap())
}

/// Every instruction that touches memory, as the body of a function of a pointer and a number.
fn accesses() -> Vec<String> {
    let loads = "i32.load i64.load f32.load f64.load i32.load8_s i32.load8_u i32.load16_s i32.load16_u i64.load8_s i64.load8_u \
        i64.load16_s i64.load16_u i64.load32_s i64.load32_u v128.load v128.load8x8_s v128.load8x8_u v128.load16x4_s v128.load16x4_u \
        v128.load32x2_s v128.load32x2_u v128.load8_splat v128.load16_splat v128.load32_splat v128.load64_splat v128.load32_zero \
        v128.load64_zero";
    let stores =
        "i32.store i64.store f32.store f64.store i32.store8 i32.store16 i64.store8 i64.store16 i64.store32 v128.store";
    let value = |ty: &str| match ty {
        "i32" => "(local.get 1)",
        "i64" => "(i64.extend_i32_s (local.get 1))",
        "f32" => "(f32.convert_i32_s (local.get 1))",
        "f64" => "(f64.convert_i32_s (local.get 1))",
        _ => "(i32x4.splat (local.get 1))",
    };
    let ty = |name: &'static str| name.split('.').next().unwrap();
    let mut all = Vec::new();
    for offset in [0, 4_080, 4_081, 65_535, u32::MAX] {
        // What is loaded goes to the start of the memory.
        let load = |name| {
            format!(
                "({}.store (i32.const 0) ({name} offset={offset} (local.get 0)))",
                ty(name)
            )
        };
        all.extend(loads.split_whitespace().map(load));
        let store = |name| format!("({name} offset={offset} (local.get 0) {})", value(ty(name)));
        all.extend(stores.split_whitespace().map(store));
        for bits in [8, 16, 32, 64] {
            let operands = format!("offset={offset} 1 (local.get 0) {}", value("v128"));
            all.push(format!("(v128.store (i32.const 0) (v128.load{bits}_lane {operands}))"));
            all.push(format!("(v128.store{bits}_lane {operands})"));
        }
    }
    all.extend(
        [
            "(memory.fill (local.get 0) (i32.const 7) (local.get 1))",
            "(memory.copy (local.get 0) (i32.const 9) (local.get 1))",
            "(memory.copy (i32.const 9) (local.get 0) (local.get 1))",
            "(i32.store (i32.const 0) (memory.size))",
        ]
        .map(String::from),
    );
    all
}

fn pattern(len: usize) -> Vec<u8> {
    (0..len).map(|at| (at * 7 + at / 251) as u8).collect()
}

fn pointers() -> impl Strategy<Value = u32> {
    let near = |at: u32| (0..40_u32).prop_map(move |by| at.wrapping_add(by).wrapping_sub(20));
    let edges = [0, PAGE, PAGE - 4_080, BASE.wrapping_neg()].map(|at| near(at as u32));
    prop_oneof![prop::strategy::Union::new(edges), 0..PAGE as u32, any::<u32>()]
}

#[test]
fn every_access_does_in_its_window_what_it_did_and_touches_nothing_else() {
    let bodies = accesses();
    let function = |(nth, body): (usize, &String)| format!("(func (export \"{nth}\") (param i32 i32) {body})");
    let functions: String = bodies.iter().enumerate().map(function).collect();
    let original = wat::parse_str(format!("(module {functions} (memory (export \"memory\") 1))")).unwrap();
    let engine = Engine::default();
    let rewritten = Module::new(&engine, Package::read(&original).unwrap().code).unwrap();
    let mut store = Store::new(&engine, ());
    let original = Instance::new(&mut store, &Module::new(&engine, original).unwrap(), &[]).unwrap();
    let own = original.get_memory(&mut store, "memory").unwrap();
    let shared = Memory::new(&mut store, MemoryType::new(4, None).unwrap()).unwrap();
    let mut linker = Linker::new(&engine);
    linker.define(&store, ENGINE, "memory", shared).unwrap();
    linker.func_wrap(ENGINE, IMPORT, |_: u32, _: u32| ()).unwrap();
    let instance = linker.instantiate(&mut store, &rewritten).unwrap();
    let dispatch = instance
        .get_typed_func::<(u32, u32), ()>(&mut store, DISPATCHER)
        .unwrap();
    let enter = |store: &mut Store<()>, entry: u32, values: [u32; 2]| {
        let slots = values.map(|value| u64::from(value).to_le_bytes());
        shared.write(&mut *store, SLOTS, slots.as_flattened()).unwrap();
        dispatch.call(store, (entry, SLOTS as u32))
    };
    enter(&mut store, PLACE, [BASE as u32, PAGE as u32]).unwrap();
    let (store, before) = (std::cell::RefCell::new(store), pattern(4 * PAGE));

    proptest!(ProptestConfig::with_cases(40), |(pointer in pointers(), number in pointers())| {
        let store = &mut *store.borrow_mut();
        for (nth, body) in bodies.iter().enumerate() {
            shared.write(&mut *store, 0, &before).unwrap();
            own.write(&mut *store, 0, &before[BASE..][..PAGE]).unwrap();
            let function = original.get_typed_func::<(u32, u32), ()>(&mut *store, &nth.to_string()).unwrap();
            let expected = function.call(&mut *store, (pointer, number));
            let got = enter(store, nth as u32 + 1, [pointer, number]);
            let (after, end) = (shared.data(&*store), BASE + PAGE + SLACK_BYTES as usize);
            prop_assert!(after[SLOTS + 16..BASE] == before[SLOTS + 16..BASE] && after[end..] == before[end..], "{body}");
            match (expected, got) {
                (Ok(()), Ok(())) | (Err(_), Err(_)) => prop_assert!(after[BASE..][..PAGE] == *own.data(&*store), "{body}"),
                (Ok(()), Err(error)) => prop_assert!(false, "{body}: {error}"),
                // Only an access that begins in the window may end in its slack.
                (Err(error), Ok(())) => {
                    prop_assert!((pointer as usize) < PAGE && !body.contains("memory."), "{body}");
                    prop_assert_eq!(error.downcast_ref(), Some(&Trap::MemoryOutOfBounds));
                }
            }
        }
    });
}

#[test]
fn what_a_match_cannot_run_is_refused_with_its_reason() {
    let vector = "(v128.const i64x2 0 0)";
    let relaxed = format!("(func (drop (i8x16.relaxed_swizzle {vector} {vector})))");
    for (parts, reason) in [
        ("(memory 1 1 shared)", "uses threads"),
        (&relaxed, "uses relaxed SIMD"),
        ("(tag) (func (throw 0))", "uses the exceptions"),
        ("(memory i64 1)", "64-bit addresses"),
        ("(memory 1) (memory 1)", "several memories"),
        ("(type (struct))", "garbage collector"),
        ("(global (mut externref) (ref.null extern))", "no number"),
        (
            "(global i32 (i32.add (i32.const 1) (i32.const 1)))",
            "more than WebAssembly 2.0",
        ),
        (
            "(import \"env\" \"base\" (global i32))",
            "dynamic linking do (env.base)",
        ),
        ("(import \"env\" \"wide\" (func (param v128)))", "more than numbers"),
        ("(global (mut funcref) (ref.null func))", "no number"),
        ("(memory 1) (data \"x\") (func (data.drop 0))", "`memory.init`"),
        (
            "(table 1 funcref) (func (table.set (i32.const 0) (ref.null func)))",
            "changes a table",
        ),
        ("(table 1 funcref) (func) (elem (i32.const 1) 0)", "beyond the end"),
        ("(table 4000000 funcref)", "more than 90000 elements"),
        ("(func (drop))", "is not valid"),
    ] {
        let unfit = package(&format!("(module {parts})")).unwrap_err().to_string();
        assert!(unfit.contains(reason), "{parts}: {unfit}");
    }
    let unfit = Package::read(b"<!doctype html>").unwrap_err();
    assert!(unfit.to_string().contains("not a core module"));
}

#[test]
fn only_a_module_whose_glue_catches_is_made_to_unwind() {
    let set_threw = |name: &str| {
        format!(
            "(memory 1) (func (export \"{name}\") (param i32 i32) (if (i32.eqz (i32.load (i32.const 8)))
               (then (i32.store (i32.const 8) (local.get 0)) (i32.store (i32.const 12) (local.get 1)))))"
        )
    };
    for (parts, unwinds) in [
        ("(import \"env\" \"invoke_v\" (func))", true),
        (&set_threw("q"), true),
        (&set_threw("setThrew"), false),
        (
            "(import \"a\" \"b\" (func)) (export \"c\" (func 0)) (func (export \"d\"))",
            false,
        ),
    ] {
        let module = wat::parse_str(format!("(module {parts})")).unwrap();
        assert_eq!(Survey::of(&module).unwrap().unwinds, unwinds, "{parts}");
    }
}

#[test]
fn unusual_modules_are_valid_when_they_are_rewritten() {
    for parts in [
        "",
        "(table 2 externref) (elem (i32.const 1) externref (ref.null extern)) (global (export \"g\") externref (ref.null extern))
         (table $f 1 funcref) (elem (table $f) (i32.const 0) func 0) (func (call_indirect $f (i32.const 0)))",
        "(func (param externref funcref) (result externref) (local externref)
           (select (result externref) (block (result externref) (loop (result externref) (local.get 2)))
             (if (result externref) (ref.is_null (local.get 1)) (then (ref.null extern)) (else (local.get 0)))
             (ref.is_null (local.get 0))))
         (func unreachable ref.is_null drop)",
        "(import \"env\" \"invoke_v\" (func)) (table (export \"t\") 1 funcref)
         (func (result i64 f32 f64 v128 funcref externref) (call 0) (call 1))
         (func (result f32) (return_call_indirect (param i64) (result f32) (i64.const 1) (i32.const 2)))",
        "(func $f (export \"f\")) (func (drop (ref.func $f)))",
        "(func (export \"wide\") (param v128)) (global (export \"g\") v128 (v128.const i64x2 0 0))",
        "(import \"a\" \"b\" (func $b (result i64 f32))) (export \"b\" (func $b)) (func (result i64 f32) (return_call $b))",
        "(import \"a\" \"m\" (memory 0)) (table (export \"t\") 2 funcref) (elem (i32.const 0) funcref (ref.null func) (ref.func 0)) (func)",
    ] {
        let code = package(&format!("(module {parts})")).unwrap().code;
        let valid = wasmparser::Validator::new_with_features(!wasmparser::WasmFeatures::GC_TYPES).validate_all(&code);
        assert!(valid.is_ok(), "{parts}: {:?}", valid.err());
    }
}
