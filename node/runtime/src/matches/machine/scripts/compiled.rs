//! Tests that a script behaves the same compiled and interpreted. The other tests of scripts run compiled.

mod flow;
mod programs;
mod random;
mod values;

use crate::wasm::Module;

use super::{BUDGET, ENGINE, class, engine, module, project, started, started_with};

pub(super) fn interpreted(text: &str) -> Module {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("match.ts"), text).unwrap();
    let bundle = project(dir.path()).match_logic("match.ts").unwrap();
    let component = engine().preinit(ENGINE, &bundle, BUDGET, |_| ()).unwrap();
    engine().compile(&component).unwrap()
}

/// Starts a new match, sends it `input`, and returns its reply.
fn answer(module: &Module, input: &str) -> String {
    started(module, 1).run(input)
}

/// Hand-written cases that random programs seldom produce. Each is the body of a function, with its expected result.
const CASES: &[(&str, &str)] = &[
    // Calls that are translated in place, with objects that are one and guards that fail half-way.
    ("const a = { x: 1, y: 2 }; swap(a, [a][0]); return [a.x, a.y];", "[2,2]"),
    ("const a = { x: 1, y: 2 }; return [bump(a, [a][0]), a.x];", "[2,2]"),
    ("const a = { x: 1 }; move(a, 5); return [a.x, a.y];", "[6,5]"),
    (
        "const a = Object.defineProperty({ x: 1 }, 'y', { value: 0 }); try { move(a, 5); } catch {} return a.x;",
        "6",
    ),
    ("const a = { x: [7] }; return [a.x, replace(a), a.x];", "[[7],[7],0]"),
    // A method that is missing is named, whatever its arguments call.
    (
        "const a = { n: 1 }; try { a.jump(a.n ? Math.abs(1) : 2, a.n += 1, [a].at(0)?.n); } catch (e) { return e.message; }",
        "\"jump is not a function\"",
    ),
    (
        "const a = [1]; try { a.push(a[0](), a.map(0)); } catch (e) { return e.message; }",
        "\"not a function\"",
    ),
    // Variables of the module that look constant.
    ("const before = late; setLate()(); return [before, late];", "[1,2]"),
    (
        "const before = evaluated; setByEval(); return [before, evaluated];",
        "[1,2]",
    ),
    ("const before = awaited; setLater(); return [before, awaited];", "[1,2]"),
    // Arrays that change under a loop.
    (
        "const a = [1, 2, 3], seen = []; for (const e of a) { seen.push(e); a.length = 2; } return seen;",
        "[1,2]",
    ),
    (
        "const a = [1, 2], seen = []; for (const e of a) { seen.push(e); a[3] = 9; } return seen;",
        "[1,2,null,9]",
    ),
    (
        "const a = [1]; a[Symbol.iterator] = function* () { yield 5; }; for (const e of a) return e;",
        "5",
    ),
    ("Object.prototype[2] = 7; return [0][2];", "7"),
    ("Array.prototype[0] = 7; const a = []; a[5] = 1; return a[0];", "7"),
    (
        "for (const e of [1]); Array.prototype[Symbol.iterator] = function* () { yield 5; }; for (const e of [1]) return e;",
        "5",
    ),
    // The interpreter makes the object of a literal, and compiled code goes on with it.
    (
        "const text = ['a'][0]; return JSON.stringify({ a: text - 1, b: [text].length, c: 3 });",
        r#""{\"a\":null,\"b\":1,\"c\":3}""#,
    ),
    // Numbers that were taken for small and whole.
    (
        "const at = (a, i, j) => [a[i * j], a[i + j], a[i % j], 1 / (i * j), i + j]; return [at([7], 0, -1), at([], 2 ** 31 - 1, 1)[4], at([7, 8], 0.5, 0.5)].join();",
        r#""7,,7,-Infinity,-1,2147483648,,8,7,4,1""#,
    ),
    // The text of a symbol or a private name is no atom of a string.
    (
        "class A { static #f = () => 1; static is = (text) => A.#f.name === text; } return A.is('#f');",
        "true",
    ),
    // The shortcuts of built-in functions.
    (
        "class Row extends Array {} return new Row(1, 2).map((e) => e) instanceof Row;",
        "true",
    ),
    (
        "const a = [1, 2]; a.pop(); Object.defineProperty(a, 'length', { writable: false }); try { a.push(3); } catch { return a; }",
        "[1]",
    ),
    (
        "const a = [1, , 3].map((e) => e * 2); return [a.length, 1 in a, a[2]];",
        "[3,false,6]",
    ),
    (
        "return [-4 % 2, 4 % -2, 5.5 % 2, 2 ** 53 % 3, 1 % Infinity].map((e) => Object.is(e, -0) ? '-0' : e);",
        r#"["-0",0,1.5,2,1]"#,
    ),
];

const CALLED: &str = "
function swap(a, b) { a.x = b.y; a.y = b.x; }
function bump(a, b) { a.x += 1; return b.x; }
function move(a, by) { a.x += by; a.y = by; }
function replace(a) { const old = a.x; a.x = 0; return old; }
let late = 1, evaluated = 1, awaited = 1;
const setLate = () => () => late++, setByEval = () => eval('evaluated++');
async function setLater() { awaited++; }
";

#[test]
fn what_compiled_code_takes_for_granted_is_checked() {
    let cases: String = CASES.iter().map(|(body, _)| format!("() => {{ {body} }},\n")).collect();
    let members = "message(ctx, from, index) { ctx.send(from, cases[index]()); }";
    let module = module(&format!("{CALLED} const cases = [{cases}]; {}", class(members)));
    for (index, (body, expected)) in CASES.iter().enumerate() {
        assert_eq!(answer(&module, &index.to_string()), *expected, "{body}");
    }
}

#[test]
fn the_short_ways_of_built_in_functions_do_what_the_long_ways_do() {
    let members = "message(ctx, from) { ctx.send(from, differences()); }";
    let text = format!("{}{}", include_str!("compiled/shortcuts.js"), class(members));
    for module in [interpreted(&text), module(&text)] {
        assert_eq!(answer(&module, ""), "[]");
    }
}

#[test]
fn inlined_callbacks_patterns_and_math_do_what_the_interpreter_does() {
    let members = "message(ctx, from, index) { ctx.send(from, observed(index)); }";
    let text = format!("{}{}", include_str!("compiled/inlined.js"), class(members));
    let modules = [interpreted(&text), module(&text)];
    for index in 0.. {
        let [expected, found] = modules.each_ref().map(|module| {
            let said = answer(module, &index.to_string());
            serde_json::from_str::<Vec<String>>(&said).unwrap_or_else(|_| panic!("case {index}: {said}"))
        });
        assert_eq!(expected.iter().zip(&found).find(|(a, b)| a != b), None, "case {index}");
        assert_eq!(expected.len(), found.len(), "case {index}");
        if expected.is_empty() {
            return assert!(index > 300);
        }
    }
}

#[test]
fn inlined_callbacks_end_with_the_cpu_budget() {
    let members = "message() { list.some((a) => list.some((b) => list.some((c) => a + b + c < 0))); }";
    let module = module(&format!(
        "const list = Array.from({{ length: 9999 }}, () => 1); {}",
        class(members)
    ));
    let result = started_with(&module, 1, 100_000).run("0");
    assert!(result.starts_with("time: "), "{result}");
}
