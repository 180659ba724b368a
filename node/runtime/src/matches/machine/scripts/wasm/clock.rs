//! Tests a package that reads the clock as wasm-bindgen's glue code does.

use super::*;

/// A test module whose `read` sums three readings of the clock. The last uses another handle if `other` is 1, and comes after a call of
/// another import if `other` is 2.
const READER: &str = r#"(module
    (import "glue" "__wbg_now_1" (func $now (param i32) (result f64)))
    (import "glue" "__wbg_performance_1" (func $between))
    (func (export "read") (param $other i32) (result f64)
        (f64.add (call $now (i32.const 0)) (call $now (i32.const 0)))
        (if (i32.eq (local.get $other) (i32.const 2)) (then (call $between)))
        (f64.add (call $now (i32.eq (local.get $other) (i32.const 1))))))"#;

#[test]
fn the_clock_is_read_once_until_javascript_runs_again() {
    let bytes = wat::parse_str(READER).unwrap();
    let head = format!(
        "let asked = 0;
         const glue = {{ __wbg_now_1: (handle) => (asked++, performance.now() + handle), __wbg_performance_1() {{}} }};
         const {{ read }} = new WebAssembly.Instance(new WebAssembly.Module(Uint8Array.from({bytes:?})), {{ glue }}).exports;
         const count = (other) => (asked = 0, [read(other) - 3 * performance.now(), asked]);"
    );
    let mut stage = started(&version(&head, "taped = count(0);"), 1);
    stage.now_ms += 500;
    for (code, expected) in [
        ("this.taped", "[0,3]"),
        ("[performance.now() > 0, count(0), count(0)]", "[true,[0,1],[0,1]]"),
        ("[count(1), count(2)]", "[[1,2],[0,2]]"),
        (
            "let own = performance.now(); performance.now = () => own++; count(0)",
            "[-6,3]",
        ),
    ] {
        assert_eq!(stage.run(code), expected, "{code}");
    }
}
