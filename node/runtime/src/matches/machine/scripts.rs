//! Tests scripts (the crate `rookery_script`) as matches. The conformance suite covers the calls of `match.wit`; these tests cover what
//! only a script can do.

mod carry;
mod compiled;
mod hostile;
mod inputs;
mod insight;
mod language;
mod large_memory;
mod packages;
mod resting;
mod synced;
mod wasm;

use std::path::Path;
use std::time::Duration;

use crate::matches::event::Event;
use crate::matches::machine::{Applied, Match, Saved};
use crate::wasm::preinit::Budget;
use crate::wasm::{Engine, EngineConfig, Module};
use rookery_protocol::client::Role;
use rookery_protocol::output::{Audience, Body};
use rookery_script::{ENGINE, Project};

use super::stage::{self, Stage, engine, start_record};

const BUDGET: Budget = Budget {
    cpu: Duration::from_secs(2),
    memory_bytes: 32 << 20,
};

impl Stage {
    /// Sends a message, and returns the [`Stage::result`].
    fn run(&mut self, code: &str) -> String {
        self.send(1, &serde_json::to_vec(code).unwrap());
        self.result()
    }

    /// The outputs of the last event, or why it failed. Messages to seat 1 appear as their text.
    fn result(&self) -> String {
        match (&self.last.failure, self.last.log.last()) {
            (Some(failure), Some((_, line))) if line.starts_with("uncaught") => {
                format!("{}: {line}", failure.kind.as_str())
            }
            (Some(failure), _) => failure.to_string(),
            (None, _) => {
                let texts = self
                    .last
                    .outputs
                    .iter()
                    .map(|output| match (&output.audience, &output.body) {
                        (Audience::One(1), Body::Data { data }) => String::from_utf8_lossy(data).into_owned(),
                        (Audience::Everyone, Body::Data { data }) => {
                            format!("everyone {}", String::from_utf8_lossy(data))
                        }
                        other => format!("{other:?}"),
                    });
                texts.collect::<Vec<_>>().join(" ")
            }
        }
    }

    /// A copy of the match, made by replaying its history.
    fn replayed(&self, module: &Module) -> Match {
        let history = self.game.history().unwrap();
        let mut copy = Match::from_base(module, history.part().clone(), history.image().cloned()).unwrap();
        for recorded in history.journal().records() {
            copy.follow(recorded.unwrap(), module, &mut Applied::default()).unwrap();
        }
        copy
    }

    /// The size of the guest's memory.
    fn memory_bytes(&self) -> u64 {
        let budgets = self.game.usage().budgets;
        budgets
            .iter()
            .find(|budget| budget.name == "memory_bytes")
            .unwrap()
            .used
    }
}

fn project(dir: &Path) -> Project {
    Project::new(dir, |path| {
        std::fs::read_to_string(path).map_err(|error| error.to_string())
    })
}

/// Builds the component of the `match.ts` in this directory.
pub(super) fn component(dir: &Path) -> Result<Vec<u8>, String> {
    let bundle = project(dir)
        .match_logic("match.ts")
        .map_err(|error| error.to_string())?;
    engine()
        .preinit_compiled(ENGINE, &bundle, BUDGET, |_| ())
        .map_err(|error| error.to_string())
}

fn of_text(text: &str) -> Result<Vec<u8>, String> {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("match.ts"), text).unwrap();
    component(dir.path())
}

fn class(members: &str) -> String {
    format!("export default class Game {{ static manifest = {{ name: 'game', tickHz: 1 }}; {members} }}")
}

fn module(text: &str) -> Module {
    engine().compile(&of_text(text).unwrap()).unwrap()
}

/// The `message` method of a test match that evaluates each message as code, and replies with the value.
const EVALUATES: &str = "message(ctx, from, code) { ctx.send(from, eval(code)); }";

/// Starts a match with one player. Its time budget is generous, since the host's functions are not optimised in tests.
fn started(module: &Module, seed: u64) -> Stage {
    started_with(module, seed, 500_000)
}

fn started_with(module: &Module, seed: u64, call_cpu_us: u64) -> Stage {
    let mut start = start_record(module);
    (start.seed, start.limits.call_cpu_us) = (seed, call_cpu_us);
    let game = Match::create(module, start).unwrap();
    let mut stage = Stage {
        game,
        now_ms: 0,
        last: Applied::default(),
    };
    stage.game.keep_history();
    stage.apply(Event::Start);
    stage.join(1, Role::Player);
    stage
}

#[test]
fn what_is_thrown_has_the_lines_of_the_authors_file_and_is_undone() {
    let text = "interface Unused {\n  a: 1;\n}\nenum Kind { A, B }\n\nfunction boom(kind: Kind): never {\n  throw new Error(Kind[kind]);\n}\n";
    let members = "count = 0;\n\n async message(ctx, from, input) {\n ctx.send(from, ++this.count);\n await 0;\n if (input) boom(1); }";
    let mut stage = started(&module(&format!("{text}{}", class(members))), 1);
    let thrown = stage.run("throw");
    assert!(
        thrown.starts_with("trap: uncaught Error: B\n    at boom (match.ts:7:"),
        "{thrown}"
    );
    assert!(
        thrown.contains("\n    at message (match.ts:14:") && !thrown.contains("rookery:"),
        "{thrown}"
    );
    assert_eq!(stage.run(""), "1");
}

#[test]
fn a_script_that_cannot_be_a_module_is_told_why() {
    let manifest =
        |fields: &str| format!("export default class {{ static manifest = {{ name: 'a', {fields} }}; tick() {{}} }}");
    for (text, expected) in [
        ("export const a = 1;".into(), "the script needs `export default class"),
        (manifest("tick_hz: 1"), "a manifest has no `tick_hz`, only name, "),
        (
            manifest("tickHz: 1.5"),
            "`tickHz` of the manifest must be a whole number, not 1.5",
        ),
        (manifest("codec: 'JSON'"), "must be json or binary"),
        (manifest(""), "`tick` would never be called"),
        (class("#secret = 1;"), "the field #secret of Game cannot be saved"),
        (class("save() {}"), "needs `load`"),
        ("type A = 1;\n\nnull.a;".into(), "match.ts:3:"),
        ("import { nothing } from 'rookery'; nothing();".into(), "nothing"),
        ("setTimeout(() => {});".into(), "set timers in `start`"),
        (
            "await new Promise(() => {});".into(),
            "awaits something that does not happen",
        ),
        ("for (;;);".into(), "still running after 2 s"),
        ("new Uint8Array(40e6);".into(), "out of memory"),
    ] {
        let error = of_text(&text).err().unwrap();
        assert!(error.contains(expected), "{text}: {error}");
    }
}

#[test]
fn time_and_chance_are_the_matchs_and_constant_before_it() {
    let text = format!("const before = [Date.now(), Math.random()]; {}", class(EVALUATES));
    assert!(of_text(&text) == of_text(&text));
    let module = module(&text);
    let [mut one, mut same, mut other] = [1, 1, 2].map(|seed| started(&module, seed));
    let drawn = [&mut one, &mut same, &mut other].map(|stage| stage.run("Math.random()"));
    assert!(drawn[0] == drawn[1] && drawn[0] != drawn[2], "{drawn:?}");
    one.now_ms = 1_234;
    let time = one.run("[before[0], new Date(), performance.now(), new Date().getTimezoneOffset()]");
    assert_eq!(time, r#"[0,"2023-11-14T22:13:21.234Z",1234,0]"#);
}

#[test]
fn a_match_is_upgraded_with_its_fields_and_replayed_bit_for_bit() {
    let mut stage = started(&module(&class(&format!("gold = new Map(); {EVALUATES}"))), 1);
    stage.run("this.gold.set(from, 5)");
    let saved = Saved {
        by: "0.1.0".into(),
        state: stage.save().unwrap(),
    };
    let next = module(&class(&format!("gold = new Map(); gems = 2; {EVALUATES}")));
    stage.game.upgrade(0, &next, saved, &mut stage.last).unwrap();
    assert_eq!(stage.run("[this.gold.get(1), this.gems]"), "[5,2]");
    for round in 0..60 {
        stage.run("for (let i = 0; i < 200; i++) { const a = { r: Math.random() }; a.a = a; this.gold.set(i, a); }");
        if round == 20 {
            stage.game.renew_base();
        }
    }
    let mut replayed = stage.replayed(&next);
    assert_eq!(
        replayed.image(None).unwrap().hash(),
        stage.game.image(None).unwrap().hash()
    );
}

/// Runs `code` in a match under the version `before`, and returns the match after an upgrade to `next`.
fn upgraded(before: &Module, code: &str, next: &Module) -> Result<Stage, String> {
    let mut stage = started(before, 1);
    stage.run(code);
    let saved = Saved {
        by: "0.1.0".into(),
        state: stage.save().unwrap(),
    };
    let upgraded = stage.game.upgrade(0, next, saved, &mut stage.last);
    upgraded.map_err(|why| format!("{why} {:?}", stage.last.log))?;
    Ok(stage)
}

#[test]
fn fields_refer_to_the_constants_of_the_next_version_and_a_package_keeps_counting() {
    let version = |constants: &str| {
        let dir = tempfile::tempdir().unwrap();
        let package = dir.path().join("node_modules/ids");
        std::fs::create_dir_all(&package).unwrap();
        let ids = "export const Ids = { last: 0, next: () => ++Ids.last };";
        std::fs::write(package.join("index.js"), ids).unwrap();
        let import = "import { Ids } from './node_modules/ids/index.js'; const next = () => Ids.next();";
        let text = format!("{import} {constants} {}", class(EVALUATES));
        std::fs::write(dir.path().join("match.ts"), text).unwrap();
        engine().compile(&component(dir.path()).unwrap()).unwrap()
    };
    let first = version(
        "const KINDS = { sword: { damage: 1, use() {} } }, CARDS = [{ rank: 1 }, { rank: 2 }], GONE = { a: 1 }, START = { gold: 0 };
         function lobby() {}",
    );
    let second = version(
        "const KINDS = { sword: { damage: 9 } }, CARDS = [{ rank: 0 }, { rank: 1 }, { rank: 2 }], START = { gold: 50 };",
    );
    let play = "Object.assign(this, { kind: KINDS.sword, card: CARDS[1], gone: GONE, purse: START, id: next() }).purse.gold = 7";
    let asked =
        "[this.kind === KINDS.sword, this.kind.damage, CARDS.indexOf(this.card), this.gone.a, START.gold, next()]";
    let mut stage = upgraded(&first, play, &second).unwrap();
    assert!(stage.last.log[0].1.contains("lacks GONE of match.ts"));
    assert_eq!(stage.run(asked), "[true,9,2,1,7,2]");
    let refusal = upgraded(&first, "this.phase = lobby; 0", &second).err().unwrap();
    assert!(
        refusal.contains("lobby of match.ts, which this version lacks"),
        "{refusal}"
    );
}

#[test]
fn the_engine_is_compiled_once_for_all_scripts() {
    let dir = tempfile::tempdir().unwrap();
    let (own, shared) = (dir.path().join("own"), dir.path().join("shared"));
    let sizes = |dir: &Path| -> Vec<u64> {
        dir.read_dir()
            .unwrap()
            .map(|file| file.unwrap().metadata().unwrap().len())
            .collect()
    };
    for number in [1, 2, 1] {
        let engine = Engine::new(EngineConfig {
            cache_dir: Some(own.clone()),
            shared_cache_dir: Some(shared.clone()),
        });
        let component = of_text(&class(&format!("number = {number}; {EVALUATES}"))).unwrap();
        let module = engine.unwrap().compile(&component).unwrap();
        assert_eq!(started(&module, 1).run("this.number"), number.to_string());
    }
    let (own, shared) = (sizes(&own), sizes(&shared));
    assert!(
        own.len() == 2 && shared.len() == 1 && own[0] < shared[0] * 2 / 3,
        "{own:?} {shared:?}"
    );
}
