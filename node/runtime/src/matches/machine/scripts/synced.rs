//! Tests scripts with a schema of synced state against the node's own copy of that state. The detailed cases are in
//! wasm-sdk/typescript/test, on the mock host.

use bytes::Bytes;
use rookery_protocol::client::Role;
use serde_json::{Value, json};
use wasmparser::{Parser, Payload};

use super::{
    BUDGET, ENGINE, EVALUATES, Event, Path, Stage, class, engine, module, of_text, project, started, started_with,
    upgraded,
};

/// The source of a test racing game with synced state. `more` adds fields to a car.
fn race(more: &str) -> String {
    format!(
        "import {{ t }} from 'rookery';
        const Car = t.struct({{ name: t.text(), x: t.fixed(1 / 16).smooth(), hand: t.list(t.int()).owner(), {more} }});
        const State = t.struct({{
          cars: t.bySeat(Car).history(2000),
          winds: t.map(t.float().smooth()).history(2000),
          plans: t.map(t.struct({{ team: t.enum('red', 'blue'), at: t.optional(t.double()) }})).group('team'),
          viewers: t.viewers(),
        }});
        {}",
        class(&format!("static schema = State; state = State.create(); {EVALUATES}"))
    )
}

impl Stage {
    /// Runs code and a tick, and returns what was logged.
    fn synced(&mut self, code: &str) -> Vec<String> {
        assert_eq!(self.run(&format!("{code}; 0")), "0");
        self.now_ms += 1_000;
        let applied = self.apply(Event::Tick { elapsed_ms: 1_000 });
        assert!(applied.failure.is_none(), "{:?}", applied.log);
        applied.log.iter().map(|(_, line)| line.clone()).collect()
    }

    fn view(&self, seat: u32) -> Value {
        self.game.part().state().unwrap().view(seat)
    }
}

#[test]
fn only_a_script_with_a_schema_imports_the_interface_that_older_nodes_lack() {
    let imports_state = |text: &str| {
        let component = of_text(text).unwrap();
        let mut names = Vec::new();
        for payload in Parser::new(0).parse_all(&component) {
            if let Payload::ComponentImportSection(imports) = payload.unwrap() {
                names.extend(imports.into_iter().map(|import| format!("{:?}", import.unwrap().name)));
            }
        }
        names.iter().any(|name| name.contains("rookery:state/"))
    };
    assert!(imports_state(&race("")) && !imports_state(&class("")));
}

#[test]
fn the_node_reads_what_a_script_puts_through_a_failed_call_and_a_new_schema() {
    let first = module(&race(""));
    let mut stage = started(&first, 1);
    stage.join(2, Role::Player);
    let fill = "this.state.cars.set(1, Car.create({ name: 'Rök', x: 1.03, hand: [7] }));
        this.state.plans.set('left', { team: 'blue', at: 0.1 }); this.state.viewers.set(2, { groups: ['blue'] })";
    assert_eq!(stage.synced(fill), [""; 0]);
    let car = |hand: Value| json!({"1": {"name": "Rök", "x": 1.0, "hand": hand}});
    assert_eq!(
        stage.view(1),
        json!({"cars": car(json!([7])), "winds": {}, "plans": {}})
    );
    let plans = json!({"left": {"team": "blue", "at": 0.1}});
    assert_eq!(
        stage.view(2),
        json!({"cars": car(json!([])), "winds": {}, "plans": plans})
    );

    let thrown = stage.run("this.state.cars.clear(); ctx.sync(); throw 1");
    assert!(thrown.starts_with("trap"), "{thrown}");
    let told = stage.synced("this.state.cars.get(1).x = NaN");
    assert_eq!(
        told,
        ["state.cars[1].x is NaN, which its t.fixed cannot hold: clients do not get that row"]
    );
    assert_eq!(stage.synced(""), [""; 0]);
    let told =
        stage.synced("this.state.plans.get('left').team = 'Blue'; this.state.viewers.set(1, { groups: ['red'] })");
    assert!(told[0].starts_with(r#"state.plans["left"].team is "Blue""#), "{told:?}");
    assert_eq!([&stage.view(1)["plans"], &stage.view(2)["plans"]], [&json!({}); 2]);

    let mut stage = upgraded(&first, fill, &module(&race("fuel: t.int()"))).unwrap();
    assert_eq!(stage.view(1)["cars"]["1"]["fuel"], 0);
    assert_eq!(
        stage.run("(({ x, fuel }) => [x, fuel])(this.state.cars.get(1))"),
        "[1.03,0]"
    );
}

#[test]
fn a_script_gets_rows_as_the_sender_saw_them() {
    let mut stage = started(&module(&race("")), 1);
    stage.synced("this.state.cars.set(1, Car.create()); this.state.winds.set('föhn', 4)");
    stage.synced("this.state.cars.get(1).x = 8; this.state.winds.set('föhn', 0).set('new', 1)");
    let code = "[ctx.asSeen('cars', 1).x, ctx.asSeen('winds', 'föhn'), ctx.asSeen('winds', 'new')]";
    stage.apply(Event::LaggedMessage {
        seat: 1,
        n: 0,
        lag_ms: 250,
        data: Bytes::from(json!(code).to_string()),
    });
    assert_eq!(stage.result(), "[6,1,null]");
    assert_eq!(stage.run(code), "[8,0,1]");
}

#[test]
fn a_script_cuts_its_state_to_what_the_node_takes() {
    let mut stage = started(&module(&race("")), 1);
    let told = stage.synced("this.state.cars.set(1, Car.create({ hand: new Array(70000).fill(0) }))");
    assert!(
        matches!(&told[..], [line] if line.starts_with("state.cars[1].hand has too many rows")),
        "{told:?}"
    );
    assert_eq!(stage.game.part().state().unwrap().rows(), rookery_state::ROWS_MAX);
    let told = stage.synced(
        "this.state.cars.clear(); for (let i = 0; i < 1100; i++) this.state.cars.set(i, Car.create({ name: 'n'.repeat(1012) }))",
    );
    assert!(
        matches!(&told[..], [line] if line.starts_with("state.cars is too large")),
        "{told:?}"
    );
    assert_eq!(stage.game.part().state().unwrap().bytes(), rookery_state::BYTES_MAX);
}

#[test]
fn the_engine_makes_and_steps_rows_as_a_page_does() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../wasm-sdk/typescript");
    let bundle = project(&root.canonicalize().unwrap())
        .match_logic("test/random-steps.ts")
        .unwrap();
    let interpreted = engine().preinit(ENGINE, &bundle, BUDGET, |_| ());
    for component in [interpreted, engine().preinit_compiled(ENGINE, &bundle, BUDGET, |_| ())] {
        let module = engine().compile(&component.unwrap()).unwrap();
        for seed in 1..=std::env::var("ROOKERY_SEEDS").map_or(5, |seeds| seeds.parse().unwrap()) {
            let mut stage = started_with(&module, seed, 10_000_000);
            let of_page = stage.run(&seed.to_string());
            let warnings = Vec::from_iter(stage.last.log.iter().map(|(_, line)| line));
            assert_eq!(of_page, json!(warnings).to_string());
            assert!(warnings.len() >= 2, "{warnings:?}");
        }
    }
}
