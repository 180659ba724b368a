//! Tests `rookery load game`, which runs an author's bots against real nodes. No test depends on timing: the latency limits are set too
//! high to be reached.

mod verdicts;

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use futures_util::future::join_all;
use rookery_tests::harness::{NodeProcess, NodeSpec, TestCluster, bundled, eventually, rookery_binary, until};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

const BRIEF: &str = "--warmup 0 --late 1h --slow 1h";

/// A bot script that throws if it shares its module-level variable with another bot.
const BOT: &str = r#"import { name } from "rookery/game";
let own: unknown;
export async function play(game: any) {
  if ((own ??= game) !== game) throw new Error("a variable is shared");
  const match = await game.join(await game.create(name));
  setInterval(() => match.send("hello"), 100);
}
"#;

struct Ran {
    code: Option<i32>,
    out: String,
    err: String,
}

impl Ran {
    #[track_caller]
    fn report(&self) -> Value {
        serde_json::from_str(&self.out).unwrap_or_else(|_| panic!("no report: {}{}", self.out, self.err))
    }

    #[track_caller]
    fn failed_with(&self, words: &str) {
        assert!(
            self.code == Some(1) && self.err.contains(words),
            "{words}: {}",
            self.err
        );
    }
}

fn command(dir: &Path, arguments: &str) -> Command {
    let mut command = Command::new(rookery_binary());
    command.args(arguments.split(' ')).current_dir(dir);
    command.env_remove("ROOKERY_OPS_TOKEN").env("TMPDIR", dir);
    command
}

async fn run(dir: &Path, arguments: &str) -> Ran {
    let mut command = command(dir, arguments);
    let output = tokio::task::spawn_blocking(move || command.output()).await;
    let output = output.unwrap().unwrap();
    Ran {
        code: output.status.code(),
        out: String::from_utf8(output.stdout).unwrap(),
        err: String::from_utf8(output.stderr).unwrap(),
    }
}

fn ops(node: &NodeProcess) -> String {
    format!("--ops http://{}", node.ops_address())
}

async fn load(dir: &Path, node: &NodeProcess, arguments: &str) -> Ran {
    run(dir, &format!("load game {} {BRIEF} {arguments}", ops(node))).await
}

#[tokio::test]
#[ignore = "needs node"]
async fn the_bots_of_the_templates_play_their_games() {
    let cluster = TestCluster::start(1).await;
    let node = cluster.node(0);
    let play = async |template: &str| {
        let made = run(cluster.dir(), &format!("new my-{template} --template {template}")).await;
        assert_eq!(made.code, Some(0), "{}", made.err);
        let project = cluster.dir().join(format!("my-{template}"));
        let arguments = "--bot client/bot.ts --players 3 --seconds 2.5 --json";
        let early = load(&project, node, arguments).await;
        early.failed_with(&format!("the module my-{template} is not published"));
        let published = run(&project, &format!("module publish match.ts --no-compile {}", ops(node))).await;
        assert_eq!(published.code, Some(0), "{}", published.err);
        let report = load(&project, node, arguments).await.report();
        assert_eq!(report["module"], format!("my-{template}"));
        assert_eq!(report["figures"]["seated"], 3, "{report}");
        // A busy machine may skip ticks.
        assert!(
            matches!(
                report["ran_out"].as_str(),
                None | Some("ticks" | "generator" | "processors")
            ),
            "{report}"
        );
        assert_eq!(report["figures"]["failures"], json!({}));
        assert_eq!(report["figures"]["is_unsynced"], false);
    };
    tokio::join!(play("arena"), play("cards"));
}

#[tokio::test]
#[ignore = "needs node"]
async fn a_search_finds_a_configured_limit_and_a_steady_run_agrees() {
    let cluster = TestCluster::builder(1).set("limits.connections", 4).start().await;
    let (dir, node) = (cluster.dir(), cluster.node(0));
    cluster.publish("echo").await;
    std::fs::write(dir.join("bot.ts"), BOT).unwrap();
    let searched = load(dir, node, "--bot bot.ts --first 2 --seconds 0.3 --processes 1 --json").await;
    let report = searched.report();
    assert_eq!(searched.code, Some(0), "{}", searched.err);
    assert_eq!(
        [&report["verdict"], &report["ran_out"]],
        ["capacity", "limit"],
        "{report}"
    );
    assert!(report["why"].as_str().unwrap().contains("limits.connections"));
    // A bot that signs in may have two connections for a moment.
    assert!((2..=4).contains(&report["capacity"].as_u64().unwrap()), "{report}");
    assert_eq!(searched.err.matches("confirm").count(), 2, "{}", searched.err);

    let failed = load(dir, node, "--bot bot.ts --players 5 --seconds 0.3").await;
    assert_eq!(failed.code, Some(1));
    assert!(
        failed.out.starts_with("echo on one node: does not hold 5 players\n"),
        "{}",
        failed.out
    );
}

#[tokio::test]
#[ignore = "needs node"]
async fn several_nodes_are_watched_and_a_late_generator_gives_no_verdict() {
    let cluster = TestCluster::start(2).await;
    let (dir, node) = (cluster.dir(), cluster.node(0));
    cluster.publish("echo").await;
    std::fs::write(dir.join("bot.ts"), BOT).unwrap();
    let both = format!(
        "--bot bot.ts --players 4 --processes 2 --seconds 0.5 --json {}",
        ops(cluster.node(1))
    );
    let held = load(dir, node, &both).await;
    let report = held.report();
    assert_eq!((held.code, &report["verdict"]), (Some(0), &json!("holds")), "{report}");
    let nodes = report["figures"]["nodes"].as_array().unwrap();
    assert_eq!(nodes.len(), 2);
    for node in nodes {
        assert!(
            node["cpu"].as_f64() > Some(0.0) && node["processors"].as_u64() > Some(0),
            "{node}"
        );
    }

    // Every turn of this bot's process takes longer than the bound.
    let slow = "export const play = () => setInterval(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100));";
    std::fs::write(dir.join("slow.js"), slow).unwrap();
    let arguments = format!(
        "load game {} --bot slow.js --players 1 --warmup 0 --seconds 1 --json",
        ops(node)
    );
    let late = run(dir, &arguments).await;
    let report = late.report();
    assert_eq!(late.code, Some(1));
    assert_eq!([&report["verdict"], &report["ran_out"]], ["unknown", "generator"]);
    assert_eq!(report["capacity"], Value::Null);
}

#[tokio::test]
#[ignore = "needs node"]
async fn a_bot_plays_again_after_its_match_and_leaves_when_the_run_is_interrupted() {
    const AGAIN: &str = r#"let rounds = 0;
export async function play(game) {
  const round = ++rounds;
  setInterval(() => { if (round !== rounds) throw new Error("a timer has outlived its round"); }, 1);
  await game.join(await game.create("echo"));
  setTimeout(() => console.log(`round ${round}`), 20);
}"#;
    let cluster = TestCluster::start(1).await;
    cluster.publish("echo").await;
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("bot.js"), AGAIN).unwrap();
    let arguments = format!(
        "load game {} --bot bot.js --players 1 --seconds 60",
        ops(cluster.node(0))
    );
    let mut child = command(dir.path(), &arguments).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
    let mut next = || lines.find(|line| line.starts_with("bot: ") || line.starts_with("rookery: "));
    assert_eq!(next().unwrap(), "bot: round 1");
    let listed = async || {
        Some(
            cluster.ops(0).get("/v1/matches").await.1["matches"][0]["match"]
                .as_str()?
                .to_owned(),
        )
    };
    let id = until("the match is listed", listed).await;
    let (status, _) = cluster.ops(0).post(&format!("/v1/matches/{id}/end"), json!({})).await;
    assert!(status < 300, "{status}");
    assert_eq!(next().unwrap(), "bot: round 2");

    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    assert_eq!(next().unwrap(), "rookery: interrupted");
    assert_eq!(child.wait().unwrap().code(), Some(1));
    assert_eq!(
        std::fs::read_dir(dir.path()).unwrap().count(),
        1,
        "only the bot is left"
    );
    let is_empty = async || cluster.ops(0).metric("rookery_sessions").await == Some(0.0);
    eventually("the bot has left", is_empty).await;
}

#[tokio::test]
#[ignore = "needs node"]
async fn what_keeps_bots_from_playing_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let start = async |(name, key, value): (&str, &str, &str)| {
        let mut node = NodeSpec::new(name, dir).set(key, value).spawn();
        node.ready().await;
        if name != "guarded" {
            node.ops().publish(bundled("echo")).await;
        }
        node
    };
    let specs = [
        ("open", "auth.registration", "open"),
        ("closed", "auth.registration", "closed"),
        ("limited", "limits.accounts", "1/s burst 1"),
        ("guarded", "ops.token", "the token of the operators of this test"),
    ];
    let nodes = join_all(specs.map(start)).await;
    let [open, closed, limited, guarded] = &nodes[..] else {
        unreachable!()
    };
    for (file, text) in [
        ("bot.ts", BOT),
        ("broken.ts", "export function play( {"),
        ("nameless.ts", "export const run = () => {};"),
        ("lost.ts", "export const play = (game: any) => game.quick(\"chess\");"),
        (
            "throws.ts",
            "type Unused = 1;\n\nexport function play() {\n  setTimeout(() => document.title);\n}",
        ),
    ] {
        std::fs::write(dir.join(file), text).unwrap();
    }
    let elsewhere = format!("bot.ts --url http://{}", open.ops_address());
    for (node, bot, words) in [
        (open, "none.ts", "there is no file none.ts"),
        (open, "bot.ts --module chess", "chess is not published"),
        (open, "broken.ts", "the bot does not compile: broken.ts:1"),
        (open, "nameless.ts", "export function play"),
        (open, "lost.ts", "module.not_found"),
        (open, "throws.ts", "document is not defined\n  at throws.ts:4:"),
        (open, "bot.ts --nodejs ./none", "there is no program ./none"),
        (open, &elsewhere, "(--url)"),
        (closed, "bot.ts", "auth.registration"),
        (guarded, "bot.ts", "ROOKERY_OPS_TOKEN"),
    ] {
        let ran = load(dir, node, &format!("--players 2 --bot {bot}")).await;
        ran.failed_with(words);
    }

    let slowed = load(dir, limited, "--players 2 --seconds 0.1 --bot bot.ts").await;
    assert_eq!(slowed.code, Some(0), "{}{}", slowed.out, slowed.err);
    // On a slow machine the sign-ins may be a second apart by themselves.
    let refused = limited
        .ops()
        .metric("rookery_rate_limited_total{class=\"accounts\"}")
        .await;
    assert_eq!(
        slowed.err.contains("limits.accounts"),
        refused > Some(0.0),
        "{}",
        slowed.err
    );
}
