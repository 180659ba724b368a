//! Tests npm packages in a match: CommonJS beside ES modules, source maps, and the warnings of a build.

use std::cell::RefCell;

use super::*;

thread_local! {
    static LOG: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// Builds and starts a match that evaluates its messages as code, with `head` before its class and `files` in its project. Also returns the
/// build's log.
pub(super) fn with_files(head: &str, files: &[(&str, &str)]) -> (Stage, Vec<String>) {
    let (dir, text) = (tempfile::tempdir().unwrap(), format!("{head}\n{}", class(EVALUATES)));
    for (name, text) in files.iter().chain(&[("match.ts", text.as_str())]) {
        let path = dir.path().join(name.replace('~', "node_modules/"));
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    let bundle = project(dir.path()).match_logic("match.ts").unwrap();
    let component = engine().preinit(ENGINE, &bundle, BUDGET, |line| {
        LOG.with_borrow_mut(|log| log.push(line.into()))
    });
    (started(&engine().compile(&component.unwrap()).unwrap(), 1), LOG.take())
}

#[test]
fn commonjs_and_es_modules_import_each_other_as_in_a_bundler() {
    let umd =
        "(function (root, make) { if (typeof exports === 'object') module.exports = make(); else root.Umd = make(); })";
    let umd = format!("{umd}(globalThis, () => ({{ kind: 'umd' }}));");
    let lazy = "try { require('fs'); } catch (error) { exports.code = error.code; }
        exports.crypto = require('crypto'); exports.late = () => require('os'); exports.any = (name) => require(name);
        exports.json = require('./a.json'); exports.esm = require('stars'); exports.mode = [process.env.NODE_ENV, process.env.A, typeof process];
        if (global === globalThis) return; exports.json = 0;";
    let (mut stage, log) = with_files(
        "import plain, { a } from 'plain'; import * as whole from 'plain'; import compiled from 'compiled'; import * as stars from 'stars';
        import { hidden } from 'stars'; import lazy from 'lazy'; import ring from 'ring'; import { version } from 'lazy/a.json';
        import './umd.js'; import umd from './used.js'; import same = require('plain'); import typed from './typed';
        import * as listed from 'listed';
        const later = await import('compiled');
        const all = { plain, a, whole, compiled, stars, hidden, lazy, ring, version, umd, same, typed, later, listed };",
        &[
            ("~plain/index.js", "function f() {} function f() { return 1; } module.exports = f; f.a = 2; f['hid' + 'den'] = 3;"),
            ("~compiled/index.js", "Object.defineProperty(exports, '__esModule', { value: true }); exports.default = 4; this.c = exports.b = 5;"),
            ("~stars/package.json", r#"{ "type": "module" }"#),
            ("~stars/index.js", "export * from 'plain'; export * from 'compiled'; export { default as inNode } from 'compiled';"),
            ("~lazy/package.json", r#"{ "browser": { "crypto": false } }"#),
            ("~lazy/index.js", lazy),
            ("~lazy/a.json", r#"{ "version": 6 }"#),
            ("~listed/index.js", "export * from './inner.cjs';"),
            ("~listed/inner.cjs", "module.exports = { field: 1, method() { return 2; }, get getter() { return 3; } };"),
            ("~ring/index.js", "exports.order = ['one']; require('./other'); exports.order.push('three');"),
            ("~ring/other.js", "require('./').order.push('two');"),
            ("umd.js", &umd),
            ("used.js", &umd),
            ("typed.ts", "const seven: number = 7; export = seven;"),
        ],
    );
    assert_eq!(log, [""; 0]);
    for (code, expected) in [
        (
            "[all.plain(), all.a, all.whole.a, all.whole.default === all.plain, all.same === all.plain]",
            "[1,2,2,true,true]",
        ),
        (
            "[all.compiled, all.later.default, all.later.c, all.stars.inNode.default, all.stars.b, all.hidden]",
            "[4,4,5,4,5,3]",
        ),
        ("[all.listed.field, all.listed.method(), all.listed.getter]", "[1,2,3]"),
        (
            "[all.lazy.code, all.lazy.crypto, all.lazy.json, all.version]",
            r#"["MODULE_NOT_FOUND",{},{"version":6},6]"#,
        ),
        (
            "[all.lazy.esm.__esModule, all.lazy.esm.b, all.lazy.mode]",
            r#"[true,5,["production",null,"undefined"]]"#,
        ),
        (
            "[all.ring.order, Umd.kind, all.umd.kind, all.typed]",
            r#"[["one","two","three"],"umd","umd",7]"#,
        ),
    ] {
        assert_eq!(stage.run(code), expected, "{code}");
    }
    let late = stage.run("all.lazy.late()");
    for words in [
        "\"os\" is a module of Node.js",
        "imported at match.ts:2:",
        "(node_modules/lazy/index.js:2:",
    ] {
        assert!(late.contains(words), "{late}");
    }
    assert!(stage.run("all.lazy.any('x')").contains("x is not in the build"));
}

#[test]
fn what_only_the_engine_finds_is_named_with_its_cause() {
    let (mut stage, _) = with_files(
        "import p from 'p'; p;",
        &[("~p/index.js", "module.exports = () =>\n Buffer.alloc(1);")],
    );
    let thrown = stage.run("p()");
    let cause = "`Buffer` is a global of Node.js, which a match does not have\n  imported at match.ts:1:15";
    assert!(
        thrown.contains("(node_modules/p/index.js:") && thrown.contains(cause),
        "{thrown}"
    );
    let error = of_text(&format!("\n{}{}", "[".repeat(1_000), "]".repeat(1_000))).unwrap_err();
    assert!(
        error.contains("nested too deeply, probably at match.ts:2:1000"),
        "{error}"
    );
}

#[test]
fn an_error_in_bundled_input_names_the_file_and_the_line_that_it_was_made_of() {
    let code = "function inner(){throw Error('a')}export function outer(){inner()}\n//# sourceMappingURL=";
    // Column 0 is line 10 of the first source, and column 34 is line 20 of the second.
    let map = r#"{"version":3,"sources":["../../../src/one.ts","../src/two.ts"],"names":[],"mappings":"AASA,kCCUA"}"#;
    let inline = "eyJ2ZXJzaW9uIjozLCJzb3VyY2VzIjpbImEudHMiXSwibmFtZXMiOltdLCJtYXBwaW5ncyI6IkFBU0EifQ==";
    let (mut stage, _) = with_files(
        "import * as p from 'p/dist/p.js'; import * as own from './own.js'; import * as broken from './broken.js'; const all = { p, own, broken };",
        &[
            ("~p/dist/p.js", &format!("{code}p.js.map")),
            ("~p/dist/p.js.map", map),
            (
                "own.js",
                &format!("{code}data:application/json;charset=utf-8;base64,{inline}\n"),
            ),
            ("broken.js", &format!("{code}match.ts")),
        ],
    );
    for (module, frames) in [
        (
            "p",
            [
                "inner (node_modules/p/src/one.ts:10:",
                "outer (node_modules/p/src/two.ts:20:",
            ],
        ),
        ("own", ["inner (a.ts:10:", "outer (a.ts:10:"]),
        ("broken", ["inner (broken.js:1:", "outer (broken.js:1:"]),
    ] {
        let thrown = stage.run(&format!("all.{module}.outer()"));
        assert!(frames.iter().all(|frame| thrown.contains(frame)), "{thrown}");
    }
}

#[test]
fn a_build_warns_of_seeds_at_the_top_level_and_of_globals_that_a_match_lacks() {
    let seeds = "const { random } = Math;\nexports.a = [random(), random()];\nDate.now();\n+new Date();\nnew Date(5);
        crypto.getRandomValues(new Uint8Array(1));\nexports.draw = () => [random(), crypto.randomUUID(), window];";
    let head = "import 'seeds';\nconst load = () => fetch('a');\nconst has = typeof window;\nglobalThis.own = 1; own;";
    let (_, log) = with_files(head, &[("~seeds/index.js", seeds)]);
    let expected = [
        ("node_modules/seeds/index.js:2:", "Math.random() runs once"),
        ("node_modules/seeds/index.js:3:", "Date.now() runs once"),
        ("node_modules/seeds/index.js:4:", "new Date() runs once"),
        ("node_modules/seeds/index.js:6:", "crypto.getRandomValues() runs once"),
        ("match.ts:2:20", "a match has no `fetch`"),
    ];
    assert_eq!(log.len(), expected.len(), "{log:#?}");
    for (line, (place, words)) in log.iter().zip(expected) {
        assert!(line.starts_with(place) && line.contains(words), "{line}");
    }
}

#[test]
fn half_an_emoji_becomes_a_replacement_character_in_every_text_for_the_node() {
    let manifest = "static manifest = { name: 'a', extra: { ['\\ud83d']: '\\ud83d' } };";
    let module = module(&format!("export default class {{ {manifest} {EVALUATES} }}"));
    assert!(format!("{:?}", module.manifest().extra).contains('\u{fffd}'));
    for call in [
        "ctx.setLabel({ title: half })",
        "ctx.publish(half, half)",
        "ctx.publishTo(from, half, 1)",
        "ctx.unpublish(half)",
        "ctx.addBot(half)",
        "ctx.kick(from, half)",
        "ctx.mail.tell(1, half, half)",
        "ctx.mail.transfer(1, from, half, half)",
        "ctx.mail.say(half, half)",
        "ctx.mail.claim(1, half)",
        "ctx.mail.release(half)",
        "ctx.storage(half).read(1, half)",
        "ctx.storageOf(half, half).write(1, half, half, half)",
        "ctx.storage('a').scan(1, half, 1)",
        "ctx.readContent(1, half, half)",
    ] {
        // Some of these are refused for any such name, and must be refused in the same way.
        let [cut, replaced] = ["'a😀'.slice(0, 2)", "'a\\ufffd'"].map(|half| {
            let mut stage = started(&module, 1);
            stage.run(&format!("const half = {half}; {call}"));
            stage.last.failure.map(|failure| failure.to_string())
        });
        assert_eq!(cut, replaced, "{call}");
    }
}
