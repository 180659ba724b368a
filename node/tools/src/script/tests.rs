//! Tests of scripts with a backend, built as components. The SDK's own cases run on the mock host, in wasm-sdk/typescript/test/backend.

mod data;
mod like_node;

use rookery_runtime::wasm::function::{Run, Turn};
use rookery_runtime::wasm::{Limits, Module};
use serde_json::{Value, json};

use super::*;

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../wasm-sdk/typescript");

const BUY: &str = r#"export const functions = {
  async buy(ctx, item) {
    if ((await ctx.counter(ctx.player.id, "gold")) < 10) throw new Refusal("not enough gold");
    ctx.commit.add(ctx.player.id, "gold", -10);
    return true;
  },
};"#;

fn class(manifest: &str, members: &str) -> String {
    format!("export default class {{ static manifest = {{ name: 'game', {manifest} }}; {members} }}")
}

fn built(engine: &Engine, file: &str, text: &str) -> anyhow::Result<Module> {
    let dir = tempfile::tempdir()?;
    let path = dir.path().join(file);
    write(&path, text)?;
    let script = Script::at(&path).unwrap();
    Ok(engine.compile(&script.component_in(Mode::Compiled, engine, &mut script.sources())?)?)
}

fn begin(module: &Module, name: &str) -> (Run, Turn) {
    let call = json!({"kind": "function", "name": name, "caller": "player", "player": {"id": "p", "name": "Ana"}});
    let mut run = Run::new(module, Limits::default(), 1, 0).unwrap();
    let turn = run.begin(&call.to_string());
    (run, turn)
}

fn only_request(turn: Turn) -> (u32, Value) {
    let [(number, json)] = &turn.asked.unwrap()[..] else {
        panic!("not one request");
    };
    (*number, json.parse().unwrap())
}

#[test]
fn the_tests_of_the_sdk_and_of_the_templates_pass() {
    let templates = Path::new(SCRIPTS).join("templates").read_dir().unwrap();
    // `physics` needs a package from npm, so tests/browser/ball.mjs runs its tests.
    let games = templates
        .map(|entry| entry.unwrap().path())
        .filter(|dir| dir.join("match.ts").is_file() && !dir.ends_with("physics"));
    for dir in games.chain([Path::new(SCRIPTS).join("test")]) {
        test(&dir, |line| println!("{line}")).unwrap();
    }
}

#[test]
fn a_function_reads_and_then_returns_or_refuses_beside_a_match_or_alone() {
    let engine = engine().unwrap();
    let add = json!({"op": "add", "owner": "p", "name": "gold", "amount": -10});
    for beside in [String::new(), class("codec: 'binary'", "")] {
        let module = built(&engine, "shop.ts", &format!("{BUY}{beside}")).unwrap();
        for (gold, expected) in [
            (10, json!({"op": "return", "data": true, "ops": [add]})),
            (9, json!({"op": "refuse", "reason": "not enough gold"})),
        ] {
            let (mut run, turn) = begin(&module, "buy");
            let (number, request) = only_request(turn);
            assert_eq!(request, json!({"op": "counter", "owner": "p", "name": "gold"}));
            assert_eq!(
                only_request(run.answer(number, json!({"ok": gold}).to_string())).1,
                expected
            );
        }
    }
}

#[test]
fn a_function_that_fails_says_why_and_where() {
    let text = "export const functions = {\n half(ctx) {\n ctx.commit.add(null, 'gold', 0.5) },\n wait: () => new Promise(() => {}) };";
    let module = built(&engine().unwrap(), "shop.ts", text).unwrap();
    for (name, expected) in [
        ("half", "not 0.5\n    at half (shop.ts:3:"),
        ("wait", "nothing can settle"),
    ] {
        let (_, Turn { asked, log }) = begin(&module, name);
        assert!(asked.is_err() && log[0].1.contains(expected), "{log:?}");
    }
}

#[test]
fn only_a_script_that_uses_the_backend_imports_it() {
    let engine = engine().unwrap();
    let commits = "start(ctx) { ctx.commit('a') }";
    for (text, expected) in [
        (
            class(
                "",
                "async start(ctx) { await ctx.storage('a').get('b'); this.commit() }",
            ),
            false,
        ),
        (
            class("", "") + "export const jobs = ['miner'], gates = { north: { x: 1 } };",
            false,
        ),
        (class("backend: false", commits) + BUY, false),
        (class("", commits), true),
        (class("backend: true", ""), true),
        (class("", "") + "export const leaderboards = { wins: {} };", true),
    ] {
        let module = built(&engine, "match.ts", &text).unwrap();
        let found = (module.has_backend(), module.manifest().backend().is_some());
        assert_eq!(found, (expected, expected), "{text}");
    }
}

#[test]
fn a_join_that_needs_the_data_of_its_gate_passes_the_check() {
    let engine = engine().unwrap();
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("match.ts");
    let logic = class("", "join(ctx, player, data) { this.level = data.level }");
    let gate = "export const gates = { join: () => ({ data: { level: 1 } }) };";
    for (more, finding) in [("", "error: join failed"), (gate, "note: join takes no player without")] {
        std::fs::write(&file, format!("{logic}{more}")).unwrap();
        let report = check(&engine, &read_module(Mode::Interpreted, &file).unwrap());
        assert!(report.to_string().contains(finding), "{report}");
        assert_eq!(report.is_ok(), more == gate, "{report}");
    }
}

#[test]
fn functions_alone_are_named_by_their_manifest_their_file_or_their_directory() {
    let engine = engine().unwrap();
    let more = "export const manifest = { name: 'till', cpuMs: 900 }, jobs = { tidy() {} },
        schedules = { nightly: { cron: '0 3 * * *', job: 'tidy', timeZone: 'Europe/Berlin' } };";
    for (file, name) in [("a/My Shop.v2.js", "my-shop-v2"), ("Bazaar/match.ts", "bazaar")] {
        assert_eq!(built(&engine, file, BUY).unwrap().manifest().name, name);
    }
    let module = built(&engine, "shop.ts", &format!("{BUY}{more}")).unwrap();
    let manifest = module.manifest();
    assert_eq!((manifest.name.as_str(), manifest.cpu_ms()), ("till", Some(900)));
    let nightly = json!({"cron": "0 3 * * *", "job": "tidy", "time_zone": "Europe/Berlin"});
    assert_eq!(
        manifest.backend().unwrap().parse::<Value>().unwrap(),
        json!({"functions": ["buy"], "jobs": ["tidy"], "schedules": {"nightly": nightly}, "match": false})
    );
}
