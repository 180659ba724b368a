//! Tests of the bundler that need no JavaScript engine. Tests that run scripts are in `node/runtime/src/matches/machine/scripts`.

mod depth;
mod packages;
mod resolving;
mod warnings;
mod wasm;

use std::fs;

use super::*;

fn project(files: &[(&str, &str)]) -> (tempfile::TempDir, Project) {
    let dir = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = dir.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    let project = Project::new(dir.path(), |path| {
        fs::read_to_string(path).map_err(|error| error.to_string())
    });
    (dir, project)
}

fn bundle(files: &[(&str, &str)]) -> Result<Vec<u8>, ScriptError> {
    project(files).1.match_logic("match.ts")
}

#[test]
fn a_fault_is_named_with_its_place() {
    let (deep, large) = ("(".repeat(100_000), " ".repeat(5 << 20));
    for (text, expected) in [
        (
            "type A = 1;\nconst é = ;",
            "match.ts:2:11: Unexpected token\n    const é = ;\n              ^",
        ),
        (
            "let a;\r\nlet a;",
            "match.ts:2:5: Identifier `a` has already been declared",
        ),
        ("import './gone';", "match.ts:1:8: there is no file gone"),
        (
            "import 'node:fs';",
            "match.ts:1:8: \"node:fs\" is a module of Node.js, which a match does not have",
        ),
        (
            "import 'rookery:host.ts';",
            "match.ts:1:8: \"rookery:host.ts\" cannot be imported",
        ),
        ("import './a.css';", "match.ts:1:8: a.css cannot be imported"),
        ("import './a.json';", "a.json:1:2: this is not JSON: "),
        ("import './lib/a.js';", "lib/a.js:1:"),
        ("\n@sealed class A {}", "match.ts:2:1: decorators are not supported"),
        (
            "class A {\n  m(@inject a) {} }",
            "match.ts:2:5: decorators are not supported",
        ),
        (
            "class A {\n  accessor a = 1; }",
            "match.ts:2:3: `accessor` is not supported",
        ),
        ("\n/(?<n>a)(?<n>b)/;", "match.ts:2:"),
        ("\nreturn;", "match.ts:2:1: `return` is outside of a function"),
        ("import defer * as b from './b'; b;", "match.ts:1:1: `import defer`"),
        (
            "import b from './b' with { type: 'yaml' }; b;",
            "match.ts:1:28: the only attribute",
        ),
        (
            "\nimport { b, c } from './b'; b + c;",
            "match.ts:2:13: \"./b\" has no export `c`",
        ),
        ("import b from './b'; b;", "match.ts:1:8: \"./b\" has no default export"),
        (
            "export { T } from './b';",
            "match.ts:1:10: \"./b\" has no export `T`; for a type, write `export type`",
        ),
        (
            "import { b } from './both'; b;",
            "match.ts:1:10: \"./both\" has two exports `b`, from b.ts and from b.json",
        ),
        (
            "import { c } from './b.json'; c;",
            "match.ts:1:10: \"./b.json\" has no export `c`",
        ),
        (
            "import { nothing } from 'rookery'; nothing;",
            "match.ts:1:10: \"rookery\" has no export `nothing`",
        ),
        (
            "namespace S { export let n = 0;\nfunction f(S) { n++; } }",
            "match.ts:2:17: `n` means `S.n`, but another `S`",
        ),
        (
            "namespace S { export let [n] = [0]; }",
            "match.ts:1:26: a namespace can export a pattern only as `const`",
        ),
        ("\nmodule 'a' { export const a = 1; }", "match.ts:2:"),
        (&deep, "match.ts:1:2001: more than 2000 brackets are open"),
        (&large, "match.ts makes the script larger than 4 MiB"),
    ] {
        let files = [
            ("match.ts", text),
            ("a.css", ""),
            ("b.ts", "export const b = 1; export type T = 1;"),
            ("b.json", r#"{ "b": 2 }"#),
            ("both.ts", "export * from './b.ts'; export * from './b.json';"),
            ("a.json", "{,}"),
            ("lib/a.js", "let a: number;"),
        ];
        let error = bundle(&files).unwrap_err().to_string();
        assert!(error.starts_with(expected), "{error}");
    }
    assert_eq!(bundle(&[]).unwrap_err().to_string(), "match.ts is not there");
}

#[test]
fn the_directory_and_the_line_ends_change_nothing() {
    let text = "// One.\nexport const a = `x\ny`;\n";
    let clean = bundle(&[("match.ts", text)]).unwrap();
    for end in ["\n", "\r\n", "\r"] {
        assert!(
            bundle(&[("match.ts", &text.replace('\n', end))]).unwrap() == clean,
            "{end:?}"
        );
    }
}

#[test]
fn a_page_has_each_file_once_however_it_is_named_and_none_of_which_it_needs_only_types() {
    let main = "import '../lib'; import '../lib/index'; export * from '../lib/index.js'; import './../lib/./index.ts';
        import { Secret } from '../match'; export let secret: Secret; import 'game';";
    let files = [
        ("client/main.ts", main),
        ("lib/index.ts", "import '../client/main'; import './a b.json';"),
        ("lib/a b.json", "1"),
    ];
    let page = project(&files)
        .1
        .page(&[("main.js".into(), "client/main.ts".into())], &[("game", "")])
        .unwrap();
    let names: Vec<&str> = page.keys().map(String::as_str).collect();
    assert_eq!(
        names,
        [
            "main.js",
            "m~client~main.ts.js",
            "m~lib~a_20b.json.js",
            "m~lib~index.ts.js",
            "m~rookery_3agame.js"
        ]
    );
    assert_eq!(
        page["m~client~main.ts.js"].matches("\"./m~lib~index.ts.js\"").count(),
        4
    );
}

#[test]
fn a_page_gets_schemas_from_rookery_and_nothing_of_the_engine() {
    let (_dir, mut project) = project(&[("main.ts", "export { t, Refusal } from 'rookery';")]);
    let page = project.page(&[("main.js".into(), "main.ts".into())], &[]).unwrap();
    let of_sdk = page.keys().filter_map(|name| name.strip_prefix("m~rookery_3a"));
    assert_eq!(
        of_sdk.collect::<Vec<_>>(),
        [
            "define-save.ts.js",
            "elo.ts.js",
            "fitting.ts.js",
            "index.ts.js",
            "losses.ts.js",
            "natives.ts.js",
            "refusal.ts.js",
            "request-error.ts.js",
            "schema.ts.js",
            "stepping.ts.js",
            "tables.ts.js",
            "used-rows.ts.js"
        ]
    );
}

#[test]
fn a_change_is_noticed_in_what_was_imported_or_missed() {
    for (file, counts) in [("match.ts", true), ("rules.ts", true), ("other.ts", false)] {
        let (dir, mut project) = project(&[("match.ts", "import './rules';")]);
        assert!(project.match_logic("match.ts").is_err() && !project.has_changed());
        fs::write(dir.path().join(file), "").unwrap();
        assert_eq!(project.has_changed(), counts, "{file}");
    }
}

#[test]
fn every_file_of_the_sdk_is_embedded() {
    let files = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/sdk")).unwrap();
    let mut names: Vec<String> = files
        .map(|file| file.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    assert_eq!(names, SDK.iter().map(|(name, _)| *name).collect::<Vec<_>>());
}
