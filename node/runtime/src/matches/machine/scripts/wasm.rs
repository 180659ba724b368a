//! Tests WebAssembly modules inside a script. `rookery_wasm_packages` has the tests of rewritten code, and `scripts/checks/games packages`
//! plays real packages.

mod clock;
mod loaders;
mod tools;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use parking_lot::Mutex;
use rookery_script::Cache;

use super::*;

static CACHE: Cache = Cache::new();

const GLUE: &str = "export const back = (...values) => globalThis.back(...values);";
const IMPORTED: &str = "import * as probe from './probe.wasm'; const all = { probe }; probe.bump(); probe.poke(0, 5);";

fn probe() -> Vec<u8> {
    // Long enough for its base64 to be taken out of the code.
    let padding = format!("(data (i32.const 9000) \"{}\")", "pad".repeat(2_000));
    wat::parse_str(include_str!("wasm/probe.wat").replace("(start", &format!("{padding} (start"))).unwrap()
}

/// Creates a project with `probe.wasm`, its glue code, and a package `threads` that cannot run because it uses shared memory.
fn with_probe(file: &str, text: &str) -> (tempfile::TempDir, Project) {
    let (dir, shared) = (
        tempfile::tempdir().unwrap(),
        wat::parse_str("(module (memory 1 1 shared))").unwrap(),
    );
    let loader = b"export default await WebAssembly.instantiateStreaming(fetch(new URL('a.wasm', import.meta.url)));";
    std::fs::create_dir_all(dir.path().join("node_modules/threads")).unwrap();
    for (name, content) in [
        ("probe.wasm", &probe()[..]),
        ("glue.js", GLUE.as_bytes()),
        ("node_modules/threads/index.js", loader),
        ("node_modules/threads/a.wasm", &shared),
        (file, text.as_bytes()),
    ] {
        std::fs::write(dir.path().join(name), content).unwrap();
    }
    let project = project(dir.path()).with_cache(&CACHE);
    (dir, project)
}

fn built(head: &str, members: &str) -> Result<Vec<u8>, String> {
    let (_dir, mut project) = with_probe(
        "match.ts",
        &format!("{head}\n{}", class(&format!("{members} {EVALUATES}"))),
    );
    let bundle = project.match_logic("match.ts").map_err(|error| error.to_string())?;
    let component = engine().preinit(ENGINE, &bundle, BUDGET, |_| ());
    component.map_err(|error| error.to_string())
}

fn version(head: &str, members: &str) -> Module {
    engine().compile(&built(head, members).unwrap()).unwrap()
}

#[test]
fn a_package_works_as_in_a_browser_and_is_undone_and_replayed_with_its_match() {
    let head = format!("{IMPORTED} const {{ memory, table, count, fixed, peek, poke, grow, around }} = probe;");
    let module = version(&head, "");
    let mut stage = started(&module, 1);
    let back = "back = (...all) => (this.got = String(all), [all[1] * 2n, peek(17)]); [String(around(-1, -(2n ** 61n), 0.1, '3')), this.got]";
    for (code, expected) in [
        (
            "[peek(0), peek(16), String(count.value), fixed.value]",
            r#"[5,112,"2",0.5]"#,
        ),
        ("[table.length, table.get(0), table.get(1) === peek]", "[3,null,true]"),
        (
            &format!("globalThis.{back}"),
            r#"["-4611686018427387904,114","-1,-2305843009213693952,0.10000000149011612,3"]"#,
        ),
        (
            "back = (...all) => (this.got = all, [0n, 0]);
             [-0, 2 ** 31, -(2 ** 31), NaN, 0.5, true].map((x) => (around(x, 0n, x, x), Object.is(this.got[3], +x) && this.got[0]))",
            "[0,-2147483648,-2147483648,0,0,1]",
        ),
        (
            "this.old = new Uint8Array(memory.buffer); this.old[1] = 6; count.value = 7n; peek(1)",
            "6",
        ),
        // The first stays in its block, and the second moves.
        (
            "[grow(1), this.old.length, grow(100), memory.grow(1), grow(500)]",
            "[1,0,2,102,-1]",
        ),
        (
            "[peek(1), peek(2 * 65536 - 1), peek(102 * 65536 - 1), peek(50 * 65536), memory.buffer.byteLength >> 16]",
            "[6,9,9,0,103]",
        ),
        (
            "poke(1, 8); probe.bump(); grow(200); null.a",
            "trap: uncaught TypeError",
        ),
        (
            "back = () => { throw new Error('thrown back') }; try { poke(1, 8); around(0, 0n) } catch {}",
            "trap: uncaught Error: thrown back",
        ),
        ("poke(1, 8); probe.spin()", "time"),
        (
            "[peek(1), String(count.value), memory.buffer.byteLength >> 16]",
            r#"[6,"7",103]"#,
        ),
        // The glue of wasm-bindgen frees its objects so.
        (
            "const own = {}; (this.registry = new FinalizationRegistry((at) => poke(at, 3))).register(own, 2, own); peek(2)",
            "0",
        ),
        ("peek(2)", "3"),
        ("table.set(1, null)", "trap: uncaught TypeError: the WebAssembly of"),
        ("memory.buffer.transfer()", "trap: uncaught TypeError: the buffer"),
        (
            "new WebAssembly.Memory({ initial: 1 })",
            "trap: uncaught Error: WebAssembly is loaded only while the top level",
        ),
        (
            "for (let at = 0; at < 20000; at++) performance.now(); typeof fetch",
            r#""undefined""#,
        ),
    ] {
        let got = stage.run(code);
        assert!(got.starts_with(expected), "{code}: {got}");
    }
    let mut replayed = stage.replayed(&module);
    assert_eq!(
        replayed.image(None).unwrap().hash(),
        stage.game.image(None).unwrap().hash()
    );
}

#[test]
fn a_stray_pointer_cannot_change_the_heap_of_javascript() {
    let mut stage = started(&version(IMPORTED, "canary = new Uint8Array(1 << 20);"), 1);
    // The heap lies on both sides of the window.
    for stray in [
        "poke(65536, 1)",
        "poke(-1, 1)",
        "poke(-(1 << 20), 1)",
        "poke(3 << 20, 1)",
        "fill(0, 4 << 20)",
        "fill(-9, 10)",
    ] {
        let got = stage.run(&format!("all.probe.{stray}"));
        assert!(
            got.starts_with("trap") && got.contains("out of bounds"),
            "{stray}: {got}"
        );
    }
    assert_eq!(stage.run("all.probe.fill(0, 65536); this.canary.indexOf(255)"), "-1");
}

#[test]
fn each_way_to_load_a_module_gives_an_instance_of_its_own_and_one_machine_code() {
    let base64 = BASE64_STANDARD.encode(probe());
    let head = format!(
        "import module from './probe.wasm'; const imports = {{ './glue.js': {{ back() {{}} }} }}, text = () => '{base64}';
        const fetched = await WebAssembly.instantiateStreaming(fetch(new URL('./probe.wasm', import.meta.url)), imports);
        const all = [new WebAssembly.Instance(module, imports), fetched.instance].map((one) => one.exports);
        WebAssembly.instantiate(Uint8Array.fromBase64(text()).buffer, imports).then(({{ instance }}) => all.push(instance.exports));
        all[1].bump();"
    );
    let dir = tempfile::tempdir().unwrap();
    let (cache_dir, shared_cache_dir) = (None, Some(dir.path().into()));
    let config = EngineConfig {
        cache_dir,
        shared_cache_dir,
    };
    let (node, first) = (Engine::new(config).unwrap(), built(&head, "").unwrap());
    let mut stage = started(&node.compile(&first).unwrap(), 1);
    let code = "all[0].poke(16, 1); all.map((one) => [one.peek(16), Number(one.count.value)])";
    assert_eq!(stage.run(code), "[[1,1],[112,2],[112,1]]");
    assert!(memchr::memmem::find(&first, &base64.as_bytes()[..200]).is_none());
    let larger = built(&format!("const large = new Uint8Array(1 << 20); {IMPORTED}"), "");
    node.compile(&larger.unwrap()).unwrap();
    assert_eq!(dir.path().read_dir().unwrap().count(), 2, "the engine and the package");
}

#[test]
fn what_cannot_run_fails_the_build_with_its_owner_and_the_reason() {
    for (head, expected) in [
        (
            "import 'threads';",
            "CompileError: the WebAssembly of threads uses threads",
        ),
        (
            "import m from './probe.wasm'; new WebAssembly.Instance(m, {});",
            "of probe.wasm imports ./glue.js.back, which must be a function",
        ),
        (
            "new WebAssembly.Memory({ initial: 16384 });",
            "of match.ts begins with 1024 MiB of memory, and a script can begin with 1024 MiB in all",
        ),
        (
            "import { peek } from './probe.wasm';\npeek(-1);",
            "out of bounds memory access\n    at <anonymous> (match.ts:2:",
        ),
        (
            "import { spin } from './probe.wasm'; spin();",
            "is there a loop without an end?",
        ),
        (
            "new WebAssembly.Tag({ parameters: [] });",
            "of match.ts uses the exceptions of WebAssembly",
        ),
        ("import { gone } from './probe.wasm'; gone();", "has no export `gone`"),
        (
            "await fetch(new URL('./probe.wasm', import.meta.url)); await fetch('a.wasm');",
            "match.ts fetches \"a.wasm\", and a script has no",
        ),
    ] {
        let why = built(head, "").unwrap_err();
        assert!(why.contains(expected), "{head}: {why}");
    }
    let got = started(&version("const late = () => WebAssembly.compile();", ""), 1).run("late()");
    assert!(
        got.contains("WebAssembly is not defined") && got.contains("outside of the class"),
        "{got}"
    );
}

#[test]
fn an_upgrade_needs_a_save_unless_the_memory_holds_nothing_of_the_match() {
    let refusal = |members: &str, code: &str| {
        let mut stage = started(
            &version(&format!("{IMPORTED} class Raw {{ __wbg_ptr = 8; }}"), members),
            1,
        );
        stage.run(code);
        stage
            .save()
            .err()
            .map(|failure| failure.to_string())
            .unwrap_or_default()
    };
    assert!(refusal("", "all.probe.bump()").contains("Write `save` and `load`"));
    assert_eq!(refusal("static transient = ['WebAssembly'];", "all.probe.bump()"), "");
    assert!(
        refusal("static classes = { Raw };", "this.raw = new Raw()").contains("a Raw, which points into the memory")
    );
    let saving = version(
        IMPORTED,
        "save() { return all.probe.peek(1); } load(ctx, setup, { state }) { all.probe.poke(2, state); }",
    );
    let mut stage = upgraded(&saving, "all.probe.poke(1, 4)", &saving).unwrap();
    assert_eq!(stage.run("[0, 1, 2].map((at) => all.probe.peek(at))"), "[5,0,4]");
}

#[test]
fn the_mock_runs_a_package_and_refuses_what_a_node_refuses() {
    static SAID: Mutex<String> = Mutex::new(String::new());
    let text = "import { assertEqual, assertThrows, MockHost, test } from 'rookery/testing'; import { peek } from './probe.wasm';
        class Game { static manifest = { name: 'a' }; message(ctx, from, at) { this.got = at ? peek(at) : new WebAssembly.Module(); } }
        test('plays', () => { const host = new MockHost(Game), seat = host.join('a');
          host.message(seat, 16); assertEqual(host.game.got, 112);
          assertThrows(() => host.message(seat, 0), 'only while the top level');
          assertThrows(() => host.upgrade(), 'Write `save` and `load`'); });";
    let bundle = with_probe("a.test.ts", text).1.tests(&["a.test.ts".into()]).unwrap();
    let ran = engine().run_tests(ENGINE, &bundle, BUDGET, |line| SAID.lock().push_str(line), None);
    assert!(ran.is_ok() && SAID.lock().contains("plays"), "{ran:?} {}", SAID.lock());
}
