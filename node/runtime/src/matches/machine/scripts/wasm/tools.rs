//! Tests the features that the output of wasm-bindgen and Emscripten needs. `scripts/checks/games toolchains` plays their real output.

use super::*;

const HEAD: &str =
    "import load from './tools.js'; const all = await load({ locateFile: (file) => `/assets/${file}?v=1` }), other = await load({});
    function boom() { throw new Error('boom'); }
    function caught(run) { try { return run(); } catch (error) { return `caught ${error.message}`; } }";

/// The expected error of the callback `boom`, with its source location.
const BOOM: &str = "Error: boom\n    at boom (match.ts:2:";

/// Creates a project with `tools.wasm` and its glue code, whose import `invoke_ii` is renamed to `invoke`. A module that imports nothing
/// named `invoke_…` does not unwind.
fn with_tools(file: &str, text: &str, invoke: &str) -> (tempfile::TempDir, Project) {
    let (dir, project) = with_probe(file, &format!("{HEAD}\n{text}"));
    let [module, glue] =
        [include_str!("tools.wat"), include_str!("tools.js")].map(|text| text.replace("invoke_ii", invoke));
    std::fs::write(dir.path().join("tools.wasm"), wat::parse_str(module).unwrap()).unwrap();
    std::fs::write(dir.path().join("tools.js"), glue).unwrap();
    (dir, project)
}

/// Plays each body as a function of the author's file, compiled and interpreted, and replays the match. An expected result that begins with
/// "trap" means a trap whose message contains the rest.
fn check(invoke: &str, cases: &[(&str, &str)]) {
    let bodies: String = cases
        .iter()
        .map(|(body, _)| format!("(game) => {{ {body} }},\n"))
        .collect();
    let game = class("message(ctx, from, nth) { ctx.send(from, cases[nth](this) ?? null); }");
    let (_dir, mut project) = with_tools("match.ts", &format!("const cases = [{bodies}]; {game}"), invoke);
    let bundle = project.match_logic("match.ts").unwrap();
    for component in [
        engine().preinit(ENGINE, &bundle, BUDGET, |_| ()),
        engine().preinit_compiled(ENGINE, &bundle, BUDGET, |_| ()),
    ] {
        let module = engine().compile(&component.unwrap()).unwrap();
        let mut stage = started(&module, 1);
        for (nth, (body, expected)) in cases.iter().enumerate() {
            // A match ends when too many of its calls fail within a short time.
            stage.now_ms += 60_000;
            let got = stage.run(&nth.to_string());
            match expected.strip_prefix("trap ") {
                Some(words) => assert!(got.starts_with("trap") && got.contains(words), "{body}: {got}"),
                None => assert_eq!(got, *expected, "{body}"),
            }
        }
        let mut replayed = stage.replayed(&module);
        assert_eq!(
            replayed.image(None).unwrap().hash(),
            stage.game.image(None).unwrap().hash()
        );
    }
}

#[test]
fn a_table_of_references_is_undone_with_its_match_and_keeps_only_what_it_holds() {
    check(
        "plain",
        &[
            (
                "all.keep(0, game); return [all.kept(0)[0] === game, all.kept(1)]",
                "[true,[null,1]]",
            ),
            (
                "all.values.set(1, undefined); return all.kept(1).map(String)",
                r#"["undefined","0"]"#,
            ),
            (
                "return [all.grow('a', 2), all.grow(0, 99), all.grow(0, -1), all.values.grow(1)]",
                "[[2,4],[-1,4],[-1,4],4]",
            ),
            ("all.fill(0, 7, 2); all.copy(2, 1, 3)", "null"),
            ("all.keep(0, 'undone'); all.grow(0, 9); boom()", "trap boom"),
            (
                "return Array.from(all.values, (_, at) => all.values.get(at))",
                r#"[7,7,7,"a","a"]"#,
            ),
            (
                "const it = {}; game.weak = new WeakRef(it); all.keep(0, it); all.call(() => all.kept(0))",
                "null",
            ),
            ("return game.weak.deref()", "{}"),
            ("all.keep(0, null)", "null"),
            ("return game.weak.deref()", "null"),
        ],
    );
}

#[test]
fn a_stray_index_of_a_table_reaches_nothing_of_javascript() {
    let strays = [
        "all.kept(2)",
        "all.kept(-1)",
        "all.keep(2, 1)",
        "all.fill(1, 1, -1)",
        "all.copy(0, 1, 2)",
        "all.copy(-1, 0, 2)",
        "all.indirect(3)",
        "all.indirect(-1)",
        "all.call(() => game); all.forge(1)",
        "all.forge(-1)",
    ];
    check("plain", &strays.map(|stray| (stray, "trap out of bounds")));
}

#[test]
fn javascript_adds_functions_to_a_table_and_a_longjmp_passes_through_the_frames() {
    check(
        "invoke_ii",
        &[
            (
                "return [all.attempt(0, 0), all.attempt(0, 1), all.attempt(0, 0)]",
                "[107,99,107]",
            ),
            (
                "all.functions.set(all.functions.grow(2), (n) => 2 * n); return all.indirect(3, 4)",
                "8",
            ),
            (
                "all.functions.set(3, null); all.indirect(3, 4)",
                "trap no function at 3",
            ),
            ("return all.indirect(3, 5)", "10"),
            // The jump leaves a function of the author on its way.
            (
                "all.functions.set(4, (n) => all.indirect(0, n)); return all.attempt(4, 1)",
                "99",
            ),
            (
                "all.functions.set(4, boom); return caught(() => all.attempt(4))",
                r#""caught boom""#,
            ),
            ("caught(() => all.indirect(9))", "trap out of bounds"),
            ("caught(() => all.insist(boom))", &format!("trap {BOOM}")),
            ("other.call(() => all.indirect(0, 1))", "trap Infinity"),
            ("all.attempt(4)", &format!("trap {BOOM}")),
        ],
    );
}

#[test]
fn an_exception_of_a_callback_fails_the_call_unless_it_reaches_the_authors_catch() {
    let fails = &format!("trap {BOOM}")[..];
    check(
        "plain",
        &[
            ("game.score = 1; all.call(boom)", fails),
            ("return game.score", "null"),
            ("all.call(() => { throw 'text'; })", "trap text"),
            ("all.call(() => all.call(() => [1].forEach(boom)))", fails),
            ("return all.call(boom).value.follows", fails),
            (
                "all.call(boom); try { throw 1; } catch {} caught(() => all.converts(boom))",
                fails,
            ),
            ("all.insist(boom)", fails),
            ("all.call(game.misspelt)", "trap 'call' of undefined"),
            ("all.later(boom).catch(() => {})", "null"),
            ("all.rethrows(boom)", fails),
            ("all.converts(boom)", fails),
            ("all.call(async () => boom())", fails),
            ("return all.probes()", r#""TypeError""#),
            ("return all.call(() => caught(boom)).value", r#""caught boom""#),
            ("return caught(() => all.rethrows(boom))", r#""caught boom""#),
            ("return caught(() => all.converts(boom))", r#""caught converted""#),
            ("all.rejects(boom).catch(() => {})", "null"),
        ],
    );
}

#[test]
fn a_swallowed_exception_fails_its_own_test_and_no_other() {
    static SAID: Mutex<String> = Mutex::new(String::new());
    let text = "import { assertThrows, MockHost, test } from 'rookery/testing';
        class Game { static manifest = { name: 'a' }; message(ctx, from, key) { all.call(boom)[key].name; } }
        test('plain', () => { all.call(boom); });
        test('followed', () => all.call(boom).value.name);
        test('mock', () => { const host = new MockHost(Game), seat = host.join('a');
          for (const key of ['error', 'value']) assertThrows(() => host.message(seat, key), 'boom'); });";
    let bundle = with_tools("a.test.ts", text, "plain")
        .1
        .tests(&["a.test.ts".into()])
        .unwrap();
    engine()
        .run_tests(ENGINE, &bundle, BUDGET, |line| SAID.lock().push_str(line), None)
        .unwrap_err();
    let said = SAID.lock();
    assert!(
        said.matches("at boom (a.test.ts:2:").count() == 2 && said.contains("ok    mock"),
        "{said}"
    );
}

#[test]
fn a_loader_finds_its_file_without_a_warning_or_is_told_that_it_is_missing() {
    static SAID: Mutex<String> = Mutex::new(String::new());
    let (dir, _) = with_tools("match.ts", &class(""), "plain");
    let build = || {
        let bundle = project(dir.path()).match_logic("match.ts").unwrap();
        engine().preinit(ENGINE, &bundle, BUDGET, |line| SAID.lock().push_str(line))
    };
    build().unwrap();
    assert_eq!(*SAID.lock(), "");
    std::fs::remove_file(dir.path().join("tools.wasm")).unwrap();
    let why = build().unwrap_err().to_string();
    assert!(why.contains("there is no file tools.wasm"), "{why}");
}

#[test]
fn the_glue_for_node_gets_its_file_without_fs() {
    let head = "const wasmPath = `${__dirname}/probe.wasm`; const bytes = require('fs').readFileSync(wasmPath);";
    assert_eq!(
        started(&version(head, ""), 1).run("bytes.length"),
        probe().len().to_string()
    );
}
