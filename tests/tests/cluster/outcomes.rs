//! Tests what commands and listings report when a node is frozen or a match cannot run. They must never report unfinished or missing work
//! as success.

use std::process::Stdio;

use futures_util::future::join_all;
use rookery_test_guest::tape;
use rookery_tests::harness::placed::{command, create_on, metric_becomes};
use rookery_tests::harness::{
    Encoding, PATIENCE, SqlConnection, TestCluster, counter, eventually, rookery_binary, until,
};
use serde_json::json;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;

/// Builds a `rookery` command from `line`, directed at the first node.
fn rookery(cluster: &TestCluster, line: &str) -> Command {
    let mut command = Command::new(rookery_binary());
    command
        .args(line.split(' '))
        .current_dir(cluster.dir())
        .kill_on_drop(true);
    command.env("ROOKERY_OPS_URL", cluster.node(0).ops_address().to_string());
    command
}

/// Asserts a command's exit code, and that stderr has these words.
pub(super) async fn ends_with(cluster: &TestCluster, line: &str, code: i32, words: &[&str]) {
    let output = rookery(cluster, line).output().await.unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(code), "{line}: {said}");
    assert!(
        words.iter().all(|word| said.contains(word)),
        "{line}: {words:?} in {said}"
    );
}

async fn status_has(cluster: &TestCluster, words: &str) -> String {
    until(words, async || {
        Some(command(cluster, 0, "status").await).filter(|status| status.contains(words))
    })
    .await
}

async fn remove_modules(cluster: &TestCluster) {
    let mut database = SqlConnection::open(cluster.store_url()).await;
    database.run("delete from module_heads").await;
    database.run("delete from modules").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deploy_upgrades_the_match_of_a_node_that_stands_still_while_it_lists_them() {
    let mut cluster = TestCluster::start(2).await;
    cluster.ops(0).publish(&tape("1.0.0").component()).await;
    let id = create_on(&cluster, "tape", 1).await;
    std::fs::write(cluster.dir().join("tape.wasm"), tape("2.0.0").component()).unwrap();
    ends_with(&cluster, "deploy tape.wasm --force", 0, &[]).await;

    cluster.node_mut(1).stop();
    let mut deploy = rookery(&cluster, "deploy tape.wasm --force --upgrade");
    let mut deploy = deploy.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(deploy.stderr.take().unwrap()).lines();
    while (lines.next_line().await.unwrap()).is_some_and(|line| !line.contains("waiting for 1 matches")) {}
    cluster.node_mut(1).cont();
    assert!(deploy.wait().await.unwrap().success());
    let view = cluster.ops(0).match_view(&id).await;
    assert_eq!([&view["status"], &view["version"]], ["running", "2.0.0"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_name_the_node_whose_part_they_lack_and_orders_about_a_player_fail() {
    let mut cluster = TestCluster::builder(2)
        .set("worlds.w.zones.a", "counter")
        .set("worlds.w.zones.b", "counter")
        .start()
        .await;
    let (ops, name) = (cluster.ops(0), cluster.node(1).name().to_owned());
    ops.publish(counter()).await;
    ops.publish(&tape("1.0.0").component()).await;
    let id = create_on(&cluster, "tape", 1).await;
    eventually("the world is online", async || {
        ops.get("/v1/worlds").await.1["worlds"][0]["online"] == true
    })
    .await;
    rookery_tests::harness::placed::move_to(&cluster, "w/a", 1).await;
    command(&cluster, 0, "operator add ana --class mod").await;
    let (ana, ben) = (
        cluster.node(1).guest(Encoding::Json).await,
        cluster.node(1).guest(Encoding::Json).await,
    );
    let cem = cluster.node(1).guest(Encoding::Json).await;
    let (ana, ben, cem) = (ana.player(), ben.player(), cem.player());
    command(&cluster, 0, &format!("player ban {cem} --reason spam")).await;
    for version in ["2.0.0", "3.0.0"] {
        std::fs::write(cluster.dir().join("tape.wasm"), tape(version).component()).unwrap();
        ends_with(&cluster, "deploy tape.wasm --force", 0, &[]).await;
    }
    let routes =
        format!("cluster matches matches/{id}/logs trouble modules worlds mods/ana mods/ana/log players/{ana}");
    for route in routes.split(' ') {
        eventually(route, async || {
            let (status, answer) = ops.get(&format!("/v1/{route}")).await;
            status == 200 && answer["unanswered"].is_null()
        })
        .await;
    }

    cluster.node_mut(1).stop();
    let routes = routes.split(' ').map(async |route| {
        let names_it = async || ops.get(&format!("/v1/{route}")).await.1["unanswered"] == json!([name]);
        eventually(route, names_it).await;
    });
    let lines = [
        ("match list".to_owned(), 0),
        (format!("match logs {id}"), 0),
        ("module list --json".to_owned(), 0),
        ("mod status ana".to_owned(), 0),
        ("mod logs ana".to_owned(), 0),
        (format!("player show {ana}"), 0),
        (format!("player disconnect {ana}"), 1),
        (format!("player ban {ana} --reason spam"), 1),
        (format!("player erase {ben}"), 1),
        (format!("player unban {cem}"), 1),
        ("deploy --remove 1".to_owned(), 1),
    ];
    let warning = format!("no answer from {name}");
    let lines = lines
        .iter()
        .map(async |(line, code)| ends_with(&cluster, line, *code, &[&warning]).await);
    let listed = command(&cluster, 0, "match list");
    let (.., listed) = tokio::join!(join_all(routes), join_all(lines), listed);
    assert!(
        listed
            .lines()
            .any(|line| line.contains(&id) && line.contains("waits for owner")),
        "{listed}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn matches_that_cannot_be_resumed_are_in_the_status_with_their_cause_and_fail_an_upgrade() {
    let mut cluster = TestCluster::builder(1).set("worlds.w.zones.a", "counter").start().await;
    cluster.ops(0).publish(counter()).await;
    cluster.ops(0).publish(&tape("1.0.0").component()).await;
    let id = create_on(&cluster, "tape", 0).await;
    let healthy = status_has(&cluster, "as is normal for the only node").await;
    assert!(!healthy.contains("parked"), "{healthy}");
    cluster.node_mut(0).terminate();
    cluster.node_mut(0).exited(PATIENCE).await;
    remove_modules(&cluster).await;
    cluster.restart(0).await;

    let status = status_has(&cluster, &format!("parked, and cannot be resumed: match {id} of tape")).await;
    assert!(status.contains("publish that version again"), "{status}");
    assert!(!status.contains("publish the same build again"), "{status}");
    assert!(
        status.contains("world w is not online: zone a: it is parked"),
        "{status}"
    );
    assert!(
        command(&cluster, 0, &format!("match show {id}"))
            .await
            .contains("it cannot be resumed")
    );
    metric_becomes(&cluster, 0, "rookery_matches_parked", 2.0).await;
    metric_becomes(&cluster, 0, "rookery_zones{state=\"missing\"}", 1.0).await;

    // A match that cannot be asked holds up no other.
    cluster.ops(0).publish(&tape("2.0.0").component()).await;
    let other = create_on(&cluster, "tape", 0).await;
    cluster.ops(0).publish(&tape("3.0.0").component()).await;
    ends_with(
        &cluster,
        "match upgrade --all --wait 0s",
        1,
        &[&format!("match {id} keeps its version"), "say what they need"],
    )
    .await;
    assert_eq!(cluster.ops(0).match_view(&other).await["version"], "3.0.0");

    cluster.ops(0).publish(&tape("1.0.0").component()).await;
    cluster.ops(0).publish(counter()).await;
    eventually("both are resumed", async || {
        let status = command(&cluster, 0, "status").await;
        !status.contains("parked") && !status.contains("not online")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_zone_that_cannot_be_restored_after_a_crash_is_in_the_status_and_a_gauge() {
    let builder = TestCluster::builder(1)
        .short_timing()
        .set("worlds.w.zones.a", "counter");
    let mut cluster = builder.start().await;
    cluster.ops(0).publish(counter()).await;
    eventually("the world is online", async || {
        cluster.ops(0).get("/v1/worlds").await.1["worlds"][0]["online"] == true
    })
    .await;
    let key = rookery(&cluster, "module keygen").output().await.unwrap().stdout;
    cluster.node_mut(0).kill();
    let (keys, empty) = (String::from_utf8(key).unwrap(), cluster.dir().join("another disk"));
    let spec = cluster.node_mut(0).next_life().compiling_alone();
    spec.set("modules.keys", keys.trim())
        .set("node.data_dir", empty.display());
    cluster.restart(0).await;

    let status = status_has(&cluster, "not restored after a take-over").await;
    assert!(status.contains("with a signature"), "{status}");
    metric_becomes(&cluster, 0, "rookery_matches_unrestored", 1.0).await;
    std::fs::write(cluster.dir().join("counter.wasm"), counter()).unwrap();
    ends_with(&cluster, "module publish counter.wasm --key module.key", 0, &[]).await;
    metric_becomes(&cluster, 0, "rookery_matches_unrestored", 0.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rebalance_whose_moves_fail_does_not_say_that_nothing_is_left() {
    let mut cluster = TestCluster::builder(1).set("cluster.rebalance", false).start().await;
    cluster.ops(0).publish(&tape("1.0.0").component()).await;
    for _ in 0..8 {
        command(&cluster, 0, "match create tape").await;
    }
    remove_modules(&cluster).await;
    cluster.add("newcomer").await;
    cluster.settled().await;
    ends_with(&cluster, "rebalance", 1, &["still uneven"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_passes_a_key_for_a_removed_module_and_otherwise_names_cures_that_work() {
    let cluster = TestCluster::start(1).await;
    let digest = cluster.ops(0).publish(counter()).await;
    let settings = [
        "modules.counter.create = 'server'",
        "queues.q.module = 'counter'",
        "",
        "queues.r.module = 'counter'",
        "",
    ];
    for (no, settings) in settings.iter().enumerate() {
        std::fs::write(cluster.dir().join("tape.wasm"), tape(&format!("{no}.0.0")).component()).unwrap();
        std::fs::write(cluster.dir().join("world.toml"), settings).unwrap();
        ends_with(&cluster, "deploy tape.wasm --force --config world.toml", 0, &[]).await;
    }
    let remove = async || ends_with(&cluster, &format!("module remove counter@{digest}"), 0, &[]).await;
    let active = async || cluster.ops(0).get("/v1/releases").await.1["active"].take();
    remove().await;
    ends_with(
        &cluster,
        "deploy --rollback",
        1,
        &["rookery module publish", "rookery deploy --remove 4"],
    )
    .await;
    ends_with(&cluster, "deploy --remove 4", 0, &[]).await;
    ends_with(&cluster, "deploy --rollback", 0, &[]).await;
    assert_eq!(active().await, 3);

    ends_with(&cluster, "deploy --rollback", 1, &["queues.q.module"]).await;
    cluster.ops(0).publish(counter()).await;
    ends_with(&cluster, "deploy --rollback", 0, &[]).await;
    remove().await;
    ends_with(&cluster, "deploy --rollback", 0, &[]).await;
    assert_eq!(active().await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_status_that_lacks_the_databases_part_says_so_and_no_command_takes_it_for_empty() {
    let cluster = TestCluster::start(1).await;
    let mut database = SqlConnection::open(cluster.store_url()).await;
    database.run("alter table sleeper_upgrades rename to elsewhere").await;
    ends_with(&cluster, "status", 0, &["no answer from the database"]).await;
    ends_with(
        &cluster,
        "node forget --silent",
        1,
        &["not known which nodes are silent"],
    )
    .await;
}
