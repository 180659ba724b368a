//! Who sees a match's synced state on real nodes: the Rust client, operators on any node, and the commands.

use std::collections::BTreeMap;
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use rookery_client::{Encoding, Key, Rookery, RowEvent, StateError};
use rookery_tests::harness::{TestCluster, eventually, rookery_binary};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use rookery_tests::harness::placed::{command, create_on};

const SCRIPT: &str = r#"import { t } from "rookery";
const Car = t.struct({ name: t.text(), x: t.fixed(1 / 16).smooth(), speed: t.fixed(1 / 256), pin: t.int().owner() });
const State = t.struct({ seen: t.int(), cars: t.bySeat(Car).history(500) });
export default class {
  static manifest = { name: "race", tickHz: 20 };
  static schema = State;
  state = State.create();
  join(ctx, { seat, name }) { this.state.cars.set(seat, Car.create({ name, pin: 1000 + seat })); }
  leave(ctx, seat) { this.state.cars.delete(seat); }
  tick() {}
  message(ctx, seat, force) {
    Car.step(this.state.cars.get(seat), force, (car, force) => { car.speed = car.speed * 0.9 + force; car.x += car.speed / 3; });
    this.state.seen += 1;
  }
}"#;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Car {
    name: String,
    x: f64,
    speed: f64,
    pin: u32,
}

#[derive(Debug, Deserialize)]
struct State {
    seen: u32,
    cars: BTreeMap<u64, Car>,
}

fn drive(car: &mut Car, force: &f64) {
    car.speed = car.speed * 0.9 + force;
    car.x += car.speed / 3.0;
}

fn url(cluster: &TestCluster, node: usize) -> String {
    format!("http://{}", cluster.node(node).client_address())
}

async fn run(arguments: &[&str]) -> Output {
    let mut command = Command::new(rookery_binary());
    command.args(arguments);
    tokio::task::spawn_blocking(move || command.output())
        .await
        .unwrap()
        .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rust_client_predicts_its_car_through_a_cut_and_operators_see_what_each_seat_sees() {
    let cluster = TestCluster::builder(2).without_backups().start().await;
    let file = cluster.dir().join("match.ts");
    std::fs::write(&file, SCRIPT).unwrap();
    command(&cluster, 0, &format!("module publish {}", file.display())).await;
    let id = create_on(&cluster, "race", 0).await;
    let mut players = Vec::new();
    for (node, encoding, name) in [(0, Encoding::Json, "Ana"), (1, Encoding::MsgPack, "Ben")] {
        let game = Rookery::connect(url(&cluster, node)).encoding(encoding).synced_state();
        let game = game.guest(name).await.unwrap();
        let race = game.join(&id, ()).await.unwrap();
        let world = race.sync::<State>().await.unwrap();
        players.push((game, race, world));
    }
    let [(ana, hers, her_world), (_, his, his_world)] = &players[..] else {
        unreachable!()
    };
    let (her_seat, his_seat) = (hers.seat(), his.seat());
    let mut cars = his_world.on::<Car>("cars").unwrap();
    let mut me = her_world.predict("cars", her_seat, drive, 60).unwrap();
    let mut sent = 0;
    for (until, is_cut) in [(20, true), (40, false)] {
        eventually("Ana has made her inputs", async || {
            let controls = |_: &Car| (sent < until).then(|| sent += 1).map(|()| 0.37);
            me.advance(Instant::now(), controls).unwrap();
            her_world.at(Instant::now()).unwrap();
            sent == until
        })
        .await;
        if is_cut {
            ana.cut().await;
        }
    }
    let predicted = me.row().cloned().unwrap();
    his_world.send(json!(1)).await.unwrap();
    for world in [her_world, his_world] {
        while world.state().unwrap().seen < 41 {
            assert!(
                tokio::time::timeout(Duration::from_secs(30), world.changed())
                    .await
                    .unwrap()
            );
        }
    }
    me.advance(Instant::now(), |_| None).unwrap();
    assert_eq!(her_world.row("cars", her_seat).unwrap().as_ref(), Some(&predicted));
    assert!(me.predictions() > 0 && me.mispredictions() == 0);
    assert_eq!(
        (predicted.pin, his_world.state().unwrap().cars[&her_seat].pin),
        (1000 + her_seat as u32, 0)
    );

    let ask = async |query: &str| cluster.ops(1).get(&format!("/v1/matches/{id}/state{query}")).await;
    let (whole, seen) = (ask("").await.1, ask(&format!("?seat={his_seat}")).await.1);
    let pin = |view: &Value| view["state"]["cars"][her_seat.to_string()]["pin"].clone();
    assert_eq!((pin(&whole), pin(&seen)), (json!(predicted.pin), Value::Null));
    assert_eq!(
        (&whole["tables"][1]["name"], &whole["tables"][1]["rows"]),
        (&json!("cars"), &json!(2))
    );
    assert!(whole["tables"][1]["step_bytes"].as_u64() > Some(0), "{whole}");
    assert_eq!((ask("?seat=99").await.0, ask("?seat=x").await.0), (404, 400));
    let shown = command(&cluster, 1, &format!("match show {id}")).await;
    assert!(
        shown
            .lines()
            .any(|line| line.split_whitespace().take(2).eq(["cars", "2"])),
        "{shown}"
    );
    let shown = command(&cluster, 1, &format!("match show {id} --state --seat {his_seat}")).await;
    assert_eq!(serde_json::from_str::<Value>(&shown).unwrap(), seen["state"]);

    hers.leave().await.unwrap();
    assert!(!her_world.changed().await || !her_world.changed().await);
    let gone = loop {
        if let RowEvent::Remove { key, row, .. } = cars.next().await.unwrap().unwrap() {
            break (key, row);
        }
    };
    assert_eq!(gone, (Key::from(her_seat), Car { pin: 0, ..predicted }));
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_write_types_and_print_the_state_and_a_match_without_one_says_so() {
    let cluster = TestCluster::start(1).await;
    cluster.publish("village").await;
    let id = create_on(&cluster, "village", 0).await;
    let files = ["published.rs", "built.rs", "village.recording"];
    let [published, built, recording] = files.map(|file| cluster.dir().join(file).display().to_string());
    command(&cluster, 0, &format!("sdk --module village --out {published}")).await;
    run(&[
        "sdk",
        concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/village"),
        "--out",
        &built,
    ])
    .await;
    let types = std::fs::read_to_string(published).unwrap();
    assert!(types.contains("pub struct PeopleRow"), "{types}");
    assert_eq!(types, std::fs::read_to_string(built).unwrap());
    assert_eq!(run(&["sdk", "--out", "state.txt"]).await.status.code(), Some(64));

    let url = url(&cluster, 0);
    let plain = Rookery::connect(&url).guest("Ben").await.unwrap();
    let his = plain.join(&id, ()).await.unwrap();
    assert_eq!(his.sync::<Value>().await.err(), Some(StateError::NotAsked));
    let join = format!("match.join match={id}");
    let called = run(&["call", "--state", "--url", &url, &join, "wait:match.state"]).await;
    let lines = String::from_utf8_lossy(&called.stdout);
    let line = lines.lines().find(|line| line.contains(r#""type":"match.state""#));
    let line: Value = serde_json::from_str(line.expect("a line with the state")).unwrap();
    let name = |state: &Value| state["people"][his.seat().to_string()]["name"].clone();
    assert_eq!(name(&line["state"]), "Ben");

    command(&cluster, 0, &format!("match export {id} --out {recording}")).await;
    let replayed = String::from_utf8(run(&["match", "replay", &recording, "--state"]).await.stdout).unwrap();
    let (state, _) = replayed.rsplit_once("hash ").unwrap();
    assert_eq!(name(&serde_json::from_str(state).unwrap()), "Ben");

    cluster.publish("echo").await;
    let echo = create_on(&cluster, "echo", 0).await;
    let (status, refusal) = cluster.ops(0).get(&format!("/v1/matches/{echo}/state")).await;
    assert_eq!(
        (status, &refusal["message"]),
        (409, &json!("the module echo has no synced state"))
    );
    let asking = Rookery::connect(&url).synced_state().guest("Ana").await.unwrap();
    let refused = asking.join(&echo, ()).await.unwrap().sync::<Value>().await;
    assert_eq!(refused.err(), Some(StateError::NotSynced("echo".into())));
}
