//! Tests that a load test passes only if its bots got seats, their inputs were applied, and their requests were answered in time.

use std::net::TcpListener;

use rookery_tests::harness::TestCluster;
use serde_json::{Value, json};

use super::{Ran, ops, run};

const GAME: &str = r#"import { Refusal, t } from "rookery";
const State = t.struct({ x: t.float() });
export default class Game {
  static manifest = { name: "game" };
  static schema = State;
  static inputs = t.tagged({ move: t.struct({ x: t.float() }), boom: t.struct({}) });
  state = State.create();
  message(ctx, from, input) {
    if (input.type === "boom") throw new Error("boom");
    this.state.x = input.x;
  }
}
export const functions = {
  fails() { throw new Error("broken"); },
  refuses() { throw new Refusal("no gold"); },
  async waits(ctx, endpoint) { await ctx.http(endpoint, { path: "/" }).catch(() => {}); },
};
"#;

async fn publish_game(cluster: &TestCluster) {
    std::fs::write(cluster.dir().join("game.js"), GAME).unwrap();
    let arguments = format!("module publish game.js --no-compile {}", ops(cluster.node(0)));
    let published = run(cluster.dir(), &arguments).await;
    assert_eq!(published.code, Some(0), "{}", published.err);
}

/// Runs bots whose `play` has this body.
async fn play(cluster: &TestCluster, body: &str, arguments: &str) -> Ran {
    let dir = tempfile::tempdir().unwrap();
    let bot = format!("export async function play(game) {{ {body} }}");
    std::fs::write(dir.path().join("bot.js"), bot).unwrap();
    let common = "--bot bot.js --processes 1 --warmup 0 --seconds 1 --late 1h";
    run(
        dir.path(),
        &format!("load game {} {common} {arguments}", ops(cluster.node(0))),
    )
    .await
}

#[track_caller]
fn check(ran: &Ran, code: i32, parts: &[&str]) {
    let has_all = parts.iter().all(|part| ran.out.contains(part));
    assert!(ran.code == Some(code) && has_all, "{parts:?}: {}{}", ran.out, ran.err);
}

#[tokio::test]
#[ignore = "needs node"]
async fn bots_in_a_queue_are_no_players() {
    let builder = TestCluster::builder(1).set("limits.accounts", "1000/s burst 1000");
    let builder = builder.set("queues.pairs.module", "game");
    let cluster = builder.set("queues.pairs.match_on", r#"["mode"]"#).start().await;
    publish_game(&cluster).await;

    let stuck = r#"const number = (globalThis.bots = (globalThis.bots ?? 0) + 1);
        await (number <= 6 ? game.quick("game") : game.queue("pairs", { mode: `${number}` }));"#;
    let ran = play(&cluster, stuck, "--players 40 --slow 1h --wait 100ms --json").await;
    check(&ran, 1, &["6 of 40 bots had a seat", "--wait", r#""ran_out":"seats""#]);
    let figures = &ran.report()["figures"];
    let number = |value: &Value| value.as_f64().unwrap();
    let divisor = 1e6 * number(&figures["nodes"][0]["cpu"]) / number(&figures["cpu_us_per_player"]);
    assert_eq!(divisor.round(), 6.0, "{figures}");

    let odd = r#"await game.queue("pairs", { mode: "all" });"#;
    let ran = play(&cluster, odd, "--players 5 --slow 1h --wait 1h").await;
    check(&ran, 0, &["holds 4 players; 1 more had no seat"]);
    let ran = play(&cluster, "", "--players 2 --slow 1h").await;
    check(&ran, 0, &["holds 2 players; no bot asked for a seat"]);
}

#[tokio::test]
#[ignore = "needs node"]
async fn failed_slow_and_unanswered_calls_count_although_the_bot_catches_them() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", silent.local_addr().unwrap());
    let mut builder = TestCluster::builder(1);
    for (name, timeout) in [("slow", "3s"), ("never", "2m")] {
        for (key, value) in [("url", url.as_str()), ("private", "true"), ("timeout", timeout)] {
            builder = builder.set(&format!("endpoints.{name}.{key}"), value);
        }
    }
    let cluster = builder.start().await;
    publish_game(&cluster).await;
    let calling = async |call: &str, slow: &str| {
        let body = format!(r#"setInterval(() => game.call("game", {call}).catch(() => {{}}), 200);"#);
        play(&cluster, &body, &format!("--players 1 --slow {slow} --json")).await
    };
    check(
        &calling("'fails'", "1h").await,
        1,
        &["function.call game.fails failed", "function.failed"],
    );
    check(&calling("'refuses'", "1h").await, 0, &["no gold"]);
    // A bot is online only when its join is answered, so this request precedes the measurement.
    let once = r#"await Promise.all([game.channel("nonsense").catch(() => {}), game.quick("game")]);"#;
    let ran = play(&cluster, once, "--players 2 --slow 1h").await;
    check(&ran, 1, &["2 of 2 × channel.join failed", "channel.invalid"]);

    // Both kinds of call outlast the measurement. On a busy machine a slow one may count as unanswered.
    let (slow, never) = tokio::join!(calling("'waits', 'slow'", "1s"), calling("'waits', 'never'", "1s"));
    for (ran, outcomes) in [(slow, &["slow", "unanswered"][..]), (never, &["unanswered"])] {
        check(&ran, 1, &[]);
        let calls = &ran.report()["figures"]["requests"]["function.call game.waits"];
        let missed: u64 = outcomes.iter().filter_map(|name| calls[name].as_u64()).sum();
        assert_eq!(calls["count"], missed, "{}", ran.out);
    }
}

#[tokio::test]
#[ignore = "needs node"]
async fn inputs_that_are_not_played_are_named_with_their_place() {
    let cluster = TestCluster::start(1).await;
    publish_game(&cluster).await;
    let sending = async |send: &str, arguments: &str| {
        let body = format!(
            r#"const match = await game.join(await game.create("game")); setInterval(() => match.{send}, 200);"#
        );
        play(&cluster, &body, &format!("--slow 1h {arguments}")).await
    };
    let ran = sending("send({ steer: Math.random() })", "--players 1").await;
    check(
        &ran,
        1,
        &["does not hold", "× input_misfit in game", "does not call `sync`"],
    );
    let searched = sending("send({ type: 'move', x: 'far' })", "--first 2 --json").await;
    check(&searched, 1, &[r#""ran_out":"inputs""#, "at input(move).x"]);
    assert_eq!(searched.report()["trials"].as_array().unwrap().len(), 1);

    // The trouble of the runs before is not this one's.
    let ran = sending("latest('move', { type: 'move', x: 1 })", "--players 1 --json").await;
    check(&ran, 0, &["match.send", r#""unchecked":null"#]);
    assert_eq!(ran.report()["figures"]["trouble"], json!([]));

    let ran = sending("latest('move', { type: 'boom' })", "--players 1").await;
    check(&ran, 1, &["match.input_failed", "× exception in game at game.js:9"]);
}
