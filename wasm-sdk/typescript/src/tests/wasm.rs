//! Tests bundling WebAssembly files. Tests that run them are in `node/runtime/src/matches/machine/scripts/wasm.rs`.

use super::*;

/// A module that imports `env.f` and exports it as `a-b`.
const SMALL: &str = "\0asm\x01\0\0\0\x01\x04\x01\x60\0\0\x02\x09\x01\x03env\x01f\0\0\x07\x07\x01\x03a-b\0\0";

#[test]
fn webassembly_has_a_limit_of_its_own() {
    let embedding = |mib: usize| format!("export const text = 'AGFzbQE{}';", "A".repeat(mib << 20));
    assert!(bundle(&[("match.ts", &embedding(5))]).is_ok());
    let large = "\0".repeat(7 << 20);
    // A package may name a file that it never fetches, as automerge does for its second loader.
    let loader = (
        "node_modules/p/index.js",
        "export default () => fetch(new URL('a.wasm', import.meta.url));",
    );
    assert!(bundle(&[("match.ts", "import 'p';"), loader, ("node_modules/p/a.wasm", &large)]).is_ok());
    for text in [
        &embedding(9),
        "import './a.wasm';",
        "fetch(new URL('a.wasm', import.meta.url));",
    ] {
        let why = bundle(&[("match.ts", text), ("a.wasm", &large)])
            .unwrap_err()
            .to_string();
        assert!(
            why.contains("makes the script's WebAssembly larger than 6 MiB"),
            "{why}"
        );
    }
}

#[test]
fn a_file_that_cannot_be_imported_is_told_why() {
    for (content, expected) in [
        (
            "version https://git-lfs",
            "a.wasm is no module of WebAssembly: magic header",
        ),
        (SMALL, "a.wasm imports from \"env\": "),
    ] {
        let why = bundle(&[("match.ts", "import './a.wasm';"), ("a.wasm", content)]).unwrap_err();
        assert!(why.to_string().starts_with(expected), "{why}");
    }
}

#[test]
fn a_page_gets_the_bytes_within_a_module() {
    let files = [
        ("main.ts", "import module from './a.wasm'; console.log(module);"),
        ("a.wasm", SMALL),
    ];
    let page = project(&files)
        .1
        .page(&[("main.js".into(), "main.ts".into())], &[])
        .unwrap();
    let code = &page[&Project::page_file("a.wasm?module")];
    assert!(
        code.contains("WebAssembly.compile") && code.contains("\"AGFzbQEAAAAB"),
        "{code}"
    );
}

#[test]
fn a_match_gets_a_large_file_as_bytes_and_its_exports_by_name_only_if_it_asks() {
    let padding = format!("\0\x7f\x01p{}", "p".repeat(125)).repeat(40);
    let large = SMALL.replace("env", "./e") + &padding;
    for (text, has_names) in [
        ("import * as all from './a.wasm'; console.log(all);", false),
        ("import { 'a-b' as one } from './a.wasm'; one();", true),
        ("export * from './a.wasm';", true),
    ] {
        let files = [
            ("match.ts", text),
            ("a.wasm", large.as_str()),
            ("e.js", "export function f() {}"),
        ];
        let made = project(&files).1.match_logic("match.ts").unwrap();
        let made = String::from_utf8_lossy(&made);
        assert!(made.contains(&large), "{text}");
        assert_eq!(made.contains("const it0 = "), has_names, "{text}");
    }
}
