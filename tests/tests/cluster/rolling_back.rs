//! Tests that a bad version of a module does not end matches. The version is refused or the matches roll back from it, and its rollout
//! stops.

use std::process::Command;

use rookery_test_guest::{Guest, breaking_tape, tape};
use rookery_tests::harness::{Client, Encoding, TestCluster, eventually, rookery_binary, until};
use serde_json::{Value, json};

/// Runs a command. Returns whether it went well, and all that it printed.
pub(super) async fn rookery(arguments: &[&str], cluster: Option<&TestCluster>) -> (bool, String) {
    let mut command = Command::new(rookery_binary());
    command.args(arguments);
    if let Some(cluster) = cluster {
        command.args(["--ops", &format!("http://{}", cluster.node(0).ops_address())]);
    }
    let output = tokio::task::spawn_blocking(move || command.output().unwrap())
        .await
        .unwrap();
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.success(), said)
}

fn replicated(mut guest: Guest) -> Vec<u8> {
    guest.durability = 1;
    guest.component()
}

/// Sends inputs to a match of the test guest `tape` without waiting, then reads outputs until the last input appears. Each output must be
/// the previous one plus one input.
async fn play(player: &Client, game_match: &str, inputs: std::ops::RangeInclusive<u64>) {
    for n in inputs.clone() {
        player.send(game_match, n, json!(n % 10)).await;
        tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    }
    for n in inputs {
        let is_news =
            |push: &Value| ["match.data", "match.reset", "match.failed"].contains(&push["type"].as_str().unwrap());
        let push = player.push_where("the tape", is_news).await;
        let tape: String = (1..=n).map(|n| (n % 10).to_string()).collect();
        assert_eq!(push["data"], tape, "{push}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_version_whose_tick_fails_is_refused_unless_it_is_forced() {
    let cluster = TestCluster::start(1).await;
    let ops = cluster.ops(0);
    ops.publish(&tape("1.0.0").component()).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let game_match = ana.create("tape").await;
    ana.join(&game_match).await.unwrap();
    ops.publish(&breaking_tape("2.0.0", 0).component()).await;

    let (is_upgraded, said) = rookery(&["match", "upgrade", &game_match], Some(&cluster)).await;
    assert!(
        !is_upgraded && said.contains("on a copy of the match, in tick"),
        "{said}"
    );
    play(&ana, &game_match, 1..=3).await;
    assert_eq!(ops.match_view(&game_match).await["version"], "1.0.0");
    assert_eq!(
        ops.metric("rookery_match_upgrades_total{outcome=\"refused\"}").await,
        Some(1.0)
    );

    let forced = ["match", "upgrade", &game_match, "--to", "2.0.0", "--force"];
    assert!(rookery(&forced, Some(&cluster)).await.0);
    ana.push_of("match.failed").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_that_fails_after_its_upgrade_returns_with_every_input_and_its_backup_follows() {
    let mut cluster = TestCluster::start(3).await;
    let ops = cluster.ops(0);
    let first = ops.publish(&replicated(tape("1.0.0"))).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let game_match = until("a match is placed on another node", async || {
        let game_match = ana.create("tape").await;
        (ops.match_view(&game_match).await["owner"] != cluster.node(0).name()).then_some(game_match)
    })
    .await;
    ana.join(&game_match).await.unwrap();
    play(&ana, &game_match, 1..=3).await;
    // The old version cannot load what this one saves, nor does it have its timer.
    let bad = breaking_tape("2.0.0", 10).on("save", "(call $bytes @'#')");
    let bad = bad.on("signal", "(call $set_timer (i32.const 1) (i32.const 600000))");
    ops.publish(&replicated(bad)).await;
    let path = format!("/v1/matches/{game_match}/upgrade");
    eventually("it is upgraded", async || ops.post(&path, json!({})).await.0 == 200).await;

    play(&ana, &game_match, 4..=80).await;
    let view = until("it has returned", async || {
        let view = ops.match_view(&game_match).await;
        assert_eq!(view["status"], "running", "{view}");
        (view["digest"] == first).then_some(view)
    })
    .await;
    assert_eq!(view["upgrade"]["state"], "returned", "{view}");
    play(&ana, &game_match, 81..=82).await;

    let file = cluster.dir().join("tape.recording").display().to_string();
    assert!(
        rookery(&["match", "export", &game_match, "--out", &file], Some(&cluster))
            .await
            .0
    );
    let (_, replayed) = rookery(&["match", "replay", &file], None).await;
    let hash = ops.match_view(&game_match).await["state_hash"].clone();
    assert!(
        replayed.starts_with(&format!("hash {}", hash.as_str().unwrap())),
        "{replayed}"
    );

    let owner = cluster.index_of(view["owner"].as_str().unwrap());
    assert_eq!(
        cluster
            .ops(owner)
            .metric("rookery_match_upgrades_total{outcome=\"returned\"}")
            .await,
        Some(1.0)
    );
    cluster.node_mut(owner).kill();
    play(&ana, &game_match, 83..=84).await;
    assert_eq!(ops.match_view(&game_match).await["digest"], first);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollout_stops_at_the_first_failure_and_a_module_is_rolled_back() {
    let cluster = TestCluster::start(1).await;
    let ops = cluster.ops(0);
    let run = async |line: &str| rookery(&line.split(' ').collect::<Vec<_>>(), Some(&cluster)).await;
    let running = async |version: &str| run("match list").await.1.matches(version).count();
    ops.publish(&tape("1.0.0").component()).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    for _ in 0..13 {
        ana.create("tape").await;
    }
    ops.publish(&tape("2.0.0").component()).await;
    let (is_done, said) = run("match upgrade --all --wait 10ms").await;
    assert!(is_done && said.contains("13 matches upgraded"), "{said}");
    for stage in [": 1 of 13", ": 11 of 13", ": 13 of 13"] {
        assert!(said.contains(stage), "{said}");
    }
    assert_eq!(running("2.0.0").await, 13);

    // A trial gives no answers, so it does not find this.
    let late = tape("3.0.0").on("signal", "(call $content_read (i32.const 1) @'c' @'k')");
    ops.publish(&late.on("answer", "unreachable").component()).await;
    let (is_done, said) = run("match upgrade --all --module tape --wait 500ms").await;
    assert!(
        !is_done && said.contains("answer failed") && said.contains("12 left as they are"),
        "{said}"
    );
    assert_eq!((running("2.0.0").await, running("3.0.0").await), (12, 1));

    let (_, said) = run("module rollback tape").await;
    assert!(
        said.starts_with("tape 2.0.0 ") && said.contains("1 live matches still run 3.0.0"),
        "{said}"
    );
    assert!(run("match upgrade --all --wait 10ms").await.0);
    ana.create("tape").await;
    assert_eq!(running("2.0.0").await, 14);
    assert!(run("module rollback tape").await.1.starts_with("tape 1.0.0 "));
    let (is_done, said) = run("module rollback tape").await;
    assert!(!is_done && said.contains("no version of tape before 1.0.0"), "{said}");
    assert!(
        run("module rollback tape --to 3.0.0")
            .await
            .1
            .starts_with("tape 3.0.0 ")
    );
}
