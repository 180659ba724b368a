//! Tests WebAssembly loaders that were written for a web page: they set timeouts, and fetch their file by name.

use super::*;

const IMPORTS: &str = "{ './glue.js': { back() {} } }";
const NAMED: &str = "new URL('./node_modules/loader/probe.wasm', import.meta.url);";

/// Builds a script with the package `loader`, which has this code and a `probe.wasm` beside it.
fn with_loader(code: &str, head: &str) -> Result<Vec<u8>, String> {
    let text = format!(
        "import * as loader from 'loader'; globalThis.loader = loader;\n{head}\n{}",
        class(EVALUATES)
    );
    let (dir, mut project) = with_probe("match.ts", &text);
    let package = dir.path().join("node_modules/loader");
    std::fs::create_dir(&package).unwrap();
    std::fs::write(package.join("index.js"), code).unwrap();
    std::fs::write(package.join("probe.wasm"), probe()).unwrap();
    let bundle = project.match_logic("match.ts").map_err(|error| error.to_string())?;
    let component = engine().preinit(ENGINE, &bundle, BUDGET, |_| ());
    component.map_err(|error| error.to_string())
}

fn run(component: &[u8], code: &str) -> String {
    started(&engine().compile(component).unwrap(), 1).run(code)
}

#[test]
fn a_loader_may_set_timers_that_it_clears_before_the_top_level_ends() {
    let code = format!(
        "export let deadline; const poll = setInterval(() => {{ throw 1; }}, 1);
         const late = new Promise((_, reject) => deadline = setTimeout(reject, 0));
         const loading = WebAssembly.instantiateStreaming(fetch(new URL('probe.wasm', import.meta.url)), {IMPORTS});
         export const {{ instance }} = await Promise.race([loading, late]);
         clearTimeout(deadline); Promise.resolve().then(() => clearInterval(poll));"
    );
    let component = with_loader(&code, "").unwrap();
    let played =
        "clearTimeout(loader.deadline); [loader.instance.exports.peek(16), setTimeout(() => {}) === loader.deadline]";
    assert_eq!(run(&component, played), "[112,false]");
}

#[test]
fn a_timer_that_the_top_level_leaves_or_awaits_is_named() {
    for code in [
        "const first = setTimeout(() => {});\nsetInterval(() => {}, 5); clearTimeout(first); export {};",
        "\nawait new Promise((resolve) => setTimeout(resolve, 5)); export {};",
        "\nfor (;;) setTimeout(() => {}); export {};",
    ] {
        let why = with_loader(code, "").unwrap_err();
        assert!(
            why.contains("set timers in `start`") && why.contains("loader/index.js:2:"),
            "{code}: {why}"
        );
    }
}

#[test]
fn a_loader_that_fetches_by_a_name_is_told_a_remedy_that_works() {
    let remedy = NAMED.replace('\'', "\"").replace("loader/probe", "PACKAGE/NAME");
    let loader = |response: &str| {
        format!("export const {{ instance }} = await WebAssembly.instantiateStreaming({response}, {IMPORTS});")
    };
    for response in [
        "fetch('probe.wasm')",
        "globalThis.fetch('/assets/probe.wasm?v=2')",
        "fetch(new Request('./probe.wasm'))",
        "fetch(new URL(['probe', 'wasm'].join('.'), import.meta.url))",
    ] {
        let why = with_loader(&loader(response), "").unwrap_err();
        assert!(why.contains(&remedy), "{response}: {why}");
        with_loader(&loader(response), NAMED).expect(response);
    }
    let code = loader("fetch('probe.wasm')");
    assert_eq!(
        run(&with_loader(&code, NAMED).unwrap(), "loader.instance.exports.peek(16)"),
        "112"
    );
    let why = with_loader(&code, "new URL('./node_modules/threads/a.wasm', import.meta.url);").unwrap_err();
    assert!(
        why.contains("loader fetches \"probe.wasm\"") && why.contains(&remedy),
        "{why}"
    );
    let why = with_loader(&code, &format!("{NAMED} new URL('./probe.wasm', import.meta.url);")).unwrap_err();
    assert!(why.contains("names 2 such files"), "{why}");
}

#[test]
fn a_loader_that_needs_a_page_is_told_to_take_the_module() {
    let loader = |way: &str| {
        format!("export const load = async (module) => WebAssembly.instantiate(module ?? {way}, {IMPORTS});")
    };
    for way in [
        "new XMLHttpRequest()",
        "window.fetch('probe.wasm')",
        "document.currentScript.src",
    ] {
        let why = with_loader(&loader(way), "await loader.load();").unwrap_err();
        assert!(
            why.contains("import module from \"./node_modules/PACKAGE/NAME.wasm\""),
            "{way}: {why}"
        );
    }
    let head = "import module from './node_modules/loader/probe.wasm'; const instance = await loader.load(module);";
    let component = with_loader(&loader("new XMLHttpRequest()"), head).unwrap();
    assert_eq!(run(&component, "instance.exports.peek(16)"), "112");
}
