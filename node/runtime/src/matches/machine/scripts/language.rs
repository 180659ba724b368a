//! The corrections of QuickJS's parser and arrays (`wasm-sdk/typescript/engine/corrections.sh`). The expected values are those of Node.js.

use super::compiled::interpreted;
use super::{class, component, module, started};

/// Checks what each function body returns: compiled, interpreted, and passed to `eval` as text, which the build does not reformat. For a
/// body that returns nothing, the results of the closures that it has pushed to `f` are checked.
fn check(cases: &[(&str, &str)]) {
    let function = |body: &str| {
        let kind = if body.contains("await ") { "async" } else { "" };
        format!("({{ run: {kind} (f) => {{ {body} }} }}).run")
    };
    let functions: Vec<String> = cases.iter().map(|(body, _)| function(body)).collect();
    let members = "async message(ctx, from, code) {
        const f = [], result = await (cases[code] ?? (0, eval)(code))(f);
        ctx.send(from, result ?? f.map((one) => one())); }";
    let text = format!("const cases = [{}]; {}", functions.join(",\n"), class(members));
    let mut wrong = Vec::new();
    for module in [interpreted(&text), module(&text)] {
        for (index, (body, expected)) in cases.iter().enumerate() {
            let got = [&index.to_string(), &functions[index]].map(|code| started(&module, 1).run(code));
            if got != [*expected; 2] {
                wrong.push(format!("{body}: {got:?}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_closure_keeps_the_variable_of_its_round_however_that_ends() {
    let bodies = [
        "for (let i = 0; i < 3; i++) { f.push(() => i); continue; }",
        "for (let i = -1; ++i < 3; ) { f.push(() => i); switch (i) { default: continue; } }",
        "a: for (let i = 0; i < 3; i++) for (const e of [1]) { f.push(() => i); continue a; }",
        "for (let i = 0; i < 3; i++) { f.push(() => i); await 0; continue; }",
        "for (const i of [0, 1, 2]) try { let k = i; f.push(() => k); throw 0; } catch {}",
        "for (const i of [0, 1, 2]) try { let k = i; f.push(() => k); await Promise.reject(); } catch {}",
        "for (const i of [0, 1, 2]) try { let k = i; f.push(() => k); return; } finally { continue; }",
        "for (const i of [0, 1, 2]) try { throw i; } catch (k) { f.push(() => k); throw 0; } finally { continue; }",
        "function* g(i) { try { yield i; } finally { throw 0; } } for (const i of [0, 1, 2]) try { for (const k of g(i)) { f.push(() => k); return; } } catch {}",
        "const g = function* () { for (var i = 0; ; i++) try { let k = i; f.push(() => k); yield; } finally { continue; } }(); g.next(); g.return(); g.throw();",
    ];
    check(&bodies.map(|body| (body, "[0,1,2]")));
}

#[test]
fn a_loop_may_have_several_labels() {
    check(&[
        (
            "a: b: c: for (let i = 0; i < 2; i++) for (;;) { f.push(() => i); if (i) continue a; continue b; }",
            "[0,1]",
        ),
        (
            "try { Function('a: b: { c: for (;;) continue a; }'); } catch (e) { return e instanceof SyntaxError; }",
            "true",
        ),
    ]);
}

#[test]
fn keys_are_converted_and_iterators_are_closed_in_order() {
    let bodies = [
        "({ [{ toString: () => f.push(1) }]: f.push(2) }); return f;",
        "const key = [1]; return Object.entries({ [key]: ++key[0] })[0].map(Number);",
        "async function* g() { try { yield; } finally { await 0; f.push(1); throw 3; } } try { for await (const e of g()) throw 2; } catch (e) { return [...f, e]; }",
        "const it = { next: () => Promise.reject(2), return: () => f.push(3) }; try { for await (const e of { [Symbol.asyncIterator]: () => it }); } catch (e) { return [1, e, ...f]; }",
        "const g = async function* () { yield* async function* () { yield; }(); }(); await g.next(); g.return().then(() => f.push(1)); for (const e of 'abcd') await 0; return [...f, 2];",
    ];
    check(&bodies.map(|body| (body, "[1,2]")));
}

/// `filled(count, size)` is an array with holes, whose items were added out of order.
const FILLED: &str = "const filled = (count, size) => {
    const row = [];
    for (let i = 0; i < count; i++) row[5 + (i * 37) % size] = i;
    return row;
};";

fn check_with_holes(cases: &[(&str, &str)]) {
    let bodies: Vec<String> = cases.iter().map(|(body, _)| format!("{FILLED} {body}")).collect();
    let cases = bodies.iter().zip(cases).map(|(body, case)| (body.as_str(), case.1));
    check(&cases.collect::<Vec<_>>());
}

#[test]
fn a_shorter_length_removes_all_items_beyond_it_from_an_array_with_holes() {
    check_with_holes(&[
        (
            "const row = filled(9, 100); row.length = 0; return [row.length, Object.keys(row)];",
            "[0,[]]",
        ),
        (
            "const row = filled(20, 100); row.name = 'a'; row.length = 17; return Object.entries(row);",
            r#"[["5",0],["8",19],["12",11],["16",3],["name","a"]]"#,
        ),
        (
            "const row = filled(20, 100); Object.defineProperty(row, 'length', { value: 6, writable: false });
             return [Object.keys(row), Reflect.set(row, 'length', 0)];",
            r#"[["5"],false]"#,
        ),
        // An item that cannot be deleted keeps those before it.
        (
            "const row = Object.defineProperty(filled(20, 100), 12, { configurable: false });
             return [Reflect.set(row, 'length', 0), row.length, Object.keys(row)];",
            r#"[false,13,["5","8","12"]]"#,
        ),
        // The largest indices are kept as strings.
        (
            "const row = []; for (let i = 0; i < 20; i++) row[2 ** 32 - 1 - i] = i; row.length = 1; return Object.keys(row);",
            r#"["4294967295"]"#,
        ),
        // The wrong ones among many sizes and lengths, with and without earlier deletions.
        (
            "const wrong = [];
             for (const count of [7, 8, 9, 16, 17, 33, 69]) for (const length of [0, 6, 100, 500]) for (const deleted of [0, 7]) {
                 const row = filled(count, 1000);
                 for (const key of Object.keys(row).slice(0, deleted)) delete row[key];
                 const kept = Object.entries(row).filter(([key]) => key < length);
                 row.length = length;
                 if (`${Object.entries(row)}` !== `${kept}`) wrong.push([count, length, deleted]);
             }
             return wrong.slice(0, 3);",
            "[]",
        ),
        // A walk that began again after each deletion would pass the kept items 30,000 times, and exceed the budget of a call.
        (
            "const row = []; for (let i = 1; i <= 40000; i++) row[i * 10] = i; row.length = 100001; return Object.keys(row).length;",
            "10000",
        ),
    ]);
}

#[test]
fn a_walk_misses_no_property_while_others_are_deleted() {
    let named = "const all = {}; for (let i = 0; i < 40; i++) all['k' + i] = i;";
    let deleting =
        "Object.defineProperty(all, 'k0', { get() { for (let i = 1; i < 39; i++) delete all['k' + i]; return 0; } });";
    check_with_holes(&[
        (
            "const row = filled(40, 100); let seen = 0; for (const key in row) seen += delete row[key]; return [seen, Object.keys(row)];",
            "[40,[]]",
        ),
        (
            &format!("{named} let seen = 0; for (const key in all) seen += delete all[key]; return [seen, all];"),
            "[40,{}]",
        ),
        (
            &format!("{named} return JSON.parse(JSON.stringify(all), (key, value) => value < 39 ? undefined : value);"),
            r#"{"k39":39}"#,
        ),
        (
            &format!("{named} {deleting} return {{ ...all }};"),
            r#"{"k0":0,"k39":39}"#,
        ),
        (
            &format!("{named} {deleting} return Object.assign({{}}, all);"),
            r#"{"k0":0,"k39":39}"#,
        ),
        (&format!("{named} {deleting} return Object.values(all);"), "[0,39]"),
        (
            "const row = filled(40, 100); row.splice(6); return Object.keys(row);",
            r#"["5"]"#,
        ),
        (
            "const row = filled(40, 100); row.length = 210; row.copyWithin(6, 105); return Object.keys(row);",
            r#"["5"]"#,
        ),
        (
            "const row = filled(40, 100).reverse().sort((a, b) => a - b); return [Object.keys(row).length, row.every((item, at) => item === at)];",
            "[40,true]",
        ),
    ]);
}

#[test]
fn a_slash_is_a_division_or_a_regular_expression_as_the_grammar_says() {
    let names = "of in if for yield await return typeof default class let static using async";
    let properties = names
        .split(' ')
        .flat_map(|name| [format!("page.{name}"), format!("page?.{name}")]);
    let operands = [
        "of",
        "async",
        "using",
        "of++",
        "`8`",
        "`${of}`",
        "[8]",
        "[1].with(0, 8)",
        "+{ valueOf: () => 8 }",
        "+class { static valueOf = () => 8 }",
    ];
    let divisions = properties
        .chain(operands.map(String::from))
        .map(|operand| format!("x = {operand} / 2;"));
    let statements = [
        "x = page.of /= 2;",
        "for (of of [8]) x = (of / 2);",
        "for (x = of / 2; ; ) break;",
        "if (of) @;",
        "if (!of); else @;",
        "while (!x) @;",
        "for await (of of [1]) @;",
        "for (const {} of @ + '');",
        "if (of) {} @;",
        "try {} catch {} @;",
        "a: {}\n@;",
        "function g() {}\n@;",
        "class A {}\n@;",
        "++@.constructor.count;",
        "`${@}`;",
        "await @;",
        "(function* () { yield @; })().next();",
    ];
    let statements = statements.map(|statement| statement.replace('@', "/[('`]/.test(x = 4)"));
    // The parser looks ahead through the pattern for its `=`, and a wrong guess loses the brackets.
    let bodies = divisions.chain(statements).map(|statement| {
        format!(
            "let x, of = 8, async = 8, using = 8, page = new Proxy({{}}, {{ get: () => 8 }});
             const [run = async () => {{ {statement}\n }}] = []; await run(); return x;"
        )
    });
    let bodies: Vec<String> = bodies.collect();
    check(&bodies.iter().map(|body| (body.as_str(), "4")).collect::<Vec<_>>());
}

#[test]
fn a_syntax_error_that_only_the_engine_finds_has_the_line_of_its_file() {
    let dir = tempfile::tempdir().unwrap();
    let package = dir.path().join("node_modules/p");
    std::fs::create_dir_all(&package).unwrap();
    std::fs::write(dir.path().join("match.ts"), format!("import 'p'; {}", class(""))).unwrap();
    // The build leaves a package's regular expressions to the engine, and does not count arguments.
    for fault in ["/(/".to_string(), format!("Array({})", "0,".repeat(65_536))] {
        for export in ["export default", "module.exports ="] {
            let text = format!("let a; let b; let c; let d;\n{export} () => {fault};");
            std::fs::write(package.join("index.js"), text).unwrap();
            let error = component(dir.path()).err().unwrap();
            assert!(
                error.contains("SyntaxError") && error.contains("node_modules/p/index.js:2:"),
                "{error}"
            );
        }
    }
}

#[test]
fn a_module_that_has_waited_for_another_can_be_imported_again_later() {
    let dir = tempfile::tempdir().unwrap();
    let imports = "import './middle.ts'; const { late } = await import('./late.ts');";
    let game = class("message(ctx, from) { ctx.send(from, late); }");
    for (name, text) in [
        ("first.ts", "export const first = await 1;"),
        (
            "middle.ts",
            "import { first } from './first.ts'; export const middle = first + 1;",
        ),
        (
            "late.ts",
            "import { middle } from './middle.ts'; export const late = middle + 1;",
        ),
        ("match.ts", &format!("{imports} {game}")),
    ] {
        std::fs::write(dir.path().join(name), text).unwrap();
    }
    let module = super::engine().compile(&component(dir.path()).unwrap()).unwrap();
    assert_eq!(started(&module, 1).run(""), "3");
}
