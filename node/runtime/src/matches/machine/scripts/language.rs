//! The corrections of QuickJS's parser (`wasm-sdk/typescript/engine/corrections.sh`). The expected values are those of Node.js 20.

use super::compiled::interpreted;
use super::{class, component, module, started};

/// Checks what each body of a function returns: compiled, interpreted, and as the text of `eval`, which the build does not print anew.
/// A body that returns nothing answers with the results of the closures that it has put into `f`.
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
