//! Tests matches whose module version the database has lost. Either the nodes write the module back, or an operator's command unblocks the
//! matches.

use rookery_tests::harness::placed::{command, metric_becomes};
use rookery_tests::harness::{
    Account, Client, Encoding, PATIENCE, SqlConnection, TestCluster, eventually, publish_script, until,
};
use serde_json::{Value, json};

const SLEEPER: &str = include_str!("../../guests/sleeper/match.js");

/// Publishes a build of the `SLEEPER` script, and returns its digest. Builds of one edition have the same version number.
async fn publish(cluster: &TestCluster, edition: u32, build: &str) -> String {
    let file = cluster.dir().join("match.js");
    let source = SLEEPER.replace("EDITION = 1", &format!("EDITION = {edition}"));
    let source = source.replace("this.isUnloadable)", "EDITION > 1 && this.diary.includes('refuses'))");
    std::fs::write(&file, source.replace("\"closure\"", &format!("\"{build}\""))).unwrap();
    publish_script(cluster, file).await;
    head(cluster).await
}

async fn head(cluster: &TestCluster) -> String {
    let modules = cluster.ops(0).get("/v1/modules").await.1["modules"].take();
    let head = modules.as_array().unwrap().iter().find(|one| one["newest"] == true);
    head.unwrap_or_else(|| panic!("{modules}"))["digest"]
        .as_str()
        .unwrap()
        .into()
}

async fn diary(player: &Client, id: &str) -> Value {
    let is_view = |push: &Value| push["match"] == id && push["data"]["diary"].is_array();
    player.push_where("a view", is_view).await["data"]["diary"].take()
}

/// A new match that has had this input.
async fn played(player: &Client, input: Value) -> String {
    let id = player.create("sleeper").await;
    player.join(&id).await.unwrap();
    diary(player, &id).await;
    player.send_unnumbered(&id, input).await;
    diary(player, &id).await;
    id
}

async fn asleep(cluster: &TestCluster, player: &Client, input: Value) -> String {
    let id = played(player, input).await;
    player.ask("match.detach", json!({"match": id})).await.unwrap();
    has_status(cluster, &id, "sleeping").await;
    id
}

async fn has_status(cluster: &TestCluster, id: &str, status: &str) {
    eventually(status, async || cluster.ops(0).match_view(id).await["status"] == status).await;
}

/// Checks that a match runs the module version `digest`, and still has its saved note. The match stays awake while the returned client is
/// connected.
async fn plays(cluster: &TestCluster, account: &Account, id: &str, digest: &str) -> Client {
    let player = Client::open(cluster.node(0).client_address(), Encoding::Json, account).await;
    until("the match is joined", async || player.join(id).await.ok()).await;
    assert_eq!(diary(&player, id).await[0], "kept");
    assert_eq!(cluster.ops(0).match_view(id).await["digest"], digest);
    player
}

async fn player(cluster: &TestCluster) -> (Account, Client) {
    let address = cluster.node(0).client_address();
    let account = Account::guest(address).await;
    let client = Client::open(address, Encoding::Json, &account).await;
    (account, client)
}

async fn stop(cluster: &mut TestCluster, node: usize) {
    cluster.node_mut(node).terminate();
    assert!(cluster.node_mut(node).exited(PATIENCE).await.success());
}

async fn lose_modules(cluster: &TestCluster) {
    let mut database = SqlConnection::open(cluster.store_url()).await;
    database.run("delete from module_heads; delete from modules").await;
}

async fn upgrade(cluster: &TestCluster, id: &str, force: bool) -> (u16, Value) {
    let path = format!("/v1/matches/{id}/upgrade");
    cluster.ops(0).post(&path, json!({"force": force})).await
}

fn note() -> Value {
    json!(["note", "kept"])
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_version_that_a_failover_loses_is_written_again_beside_the_build_that_takes_its_number() {
    let mut cluster = TestCluster::builder(1).postgres().start().await;
    let first = publish(&cluster, 1, "first").await;
    let (ana, client) = player(&cluster).await;
    let (parked, sleeping) = (played(&client, note()).await, played(&client, note()).await);
    let behind = cluster.snapshot().await;
    let lost = publish(&cluster, 2, "lost").await;
    for id in [&parked, &sleeping] {
        assert_eq!(upgrade(&cluster, id, false).await.0, 200);
    }
    let unused = publish(&cluster, 3, "unused").await;
    cluster.fail_over_to(behind).await;
    metric_becomes(&cluster, 0, "rookery_store_writes_lost_total", 1.0).await;
    let count = async |digest: &str| {
        let sql = format!("select count(*) from modules where digest = '{digest}'");
        SqlConnection::open(cluster.store_url()).await.number(&sql).await
    };
    eventually("the version is written again", async || count(&lost).await == 1).await;
    assert_eq!((head(&cluster).await, count(&unused).await), (first, 0));

    let next = publish(&cluster, 2, "next").await;
    client.ask("match.detach", json!({"match": sleeping})).await.unwrap();
    has_status(&cluster, &sleeping, "sleeping").await;
    stop(&mut cluster, 0).await;
    // The node that resumes them knows only the database.
    std::fs::remove_dir_all(cluster.dir().join(cluster.node(0).name()).join("published")).unwrap();
    cluster.restart(0).await;
    for id in [&parked, &sleeping] {
        let _present = plays(&cluster, &ana, id, &lost).await;
        let (_, answer) = upgrade(&cluster, id, false).await;
        assert_eq!(answer["digest"], next, "{answer}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_node_that_starts_writes_a_version_again_whose_loss_nobody_has_noticed() {
    let mut cluster = TestCluster::builder(1).postgres().start().await;
    let lost = publish(&cluster, 1, "lost").await;
    let (ana, client) = player(&cluster).await;
    let id = played(&client, note()).await;
    stop(&mut cluster, 0).await;
    lose_modules(&cluster).await;
    cluster.restart(0).await;
    plays(&cluster, &ana, &id, &lost).await;
}

/// Removes the module version of three awake and three sleeping matches from the database, then recovers each awake and sleeping pair in a
/// different way.
async fn commands_free_them(is_killed: bool) {
    let builder = TestCluster::builder(1)
        .short_timing()
        .set("matches.store_every", "200ms");
    let mut cluster = builder.set("limits.control", "1000/s burst 1000").start().await;
    let lost = publish(&cluster, 1, "lost").await;
    let (ana, client) = player(&cluster).await;
    let mut pairs = Vec::new();
    for _ in 0..3 {
        pairs.push([played(&client, note()).await, asleep(&cluster, &client, note()).await]);
    }
    let refusing = asleep(&cluster, &client, json!(["note", "refuses"])).await;
    let saves = "select count(distinct match_id) from journals where instr(bytes, cast('kept' as blob))";
    eventually("the awake ones are saved", async || {
        SqlConnection::open(cluster.store_url()).await.number(saves).await == 3
    })
    .await;
    match is_killed {
        true => cluster.node_mut(0).kill(),
        false => stop(&mut cluster, 0).await,
    }
    lose_modules(&cluster).await;
    cluster.restart(0).await;
    let next = publish(&cluster, 2, "next").await;
    let [ended, upgraded, resumed] = &pairs[..] else {
        unreachable!()
    };

    for id in ended {
        command(&cluster, 0, &format!("match end {id}")).await;
        has_status(&cluster, id, "ended").await;
    }
    let refused = async |id: &str, force: bool, way_out: &str| {
        eventually(way_out, async || {
            let (status, answer) = upgrade(&cluster, id, force).await;
            assert_ne!(status, 200);
            answer.to_string().contains(way_out)
        })
        .await;
    };
    let [journalled, id] = upgraded;
    refused(journalled, true, "no other version can read").await;
    refused(id, false, &format!("rookery match upgrade --force {id}")).await;
    command(&cluster, 0, &format!("match upgrade --force {id}")).await;
    plays(&cluster, &ana, id, &next).await;
    refused(&refusing, true, "does not load its state").await;
    assert_eq!(cluster.ops(0).match_view(&refusing).await["digest"], lost);
    assert_eq!(publish(&cluster, 1, "lost").await, lost);
    for id in resumed.iter().chain([journalled]) {
        plays(&cluster, &ana, id, &lost).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn parked_and_sleeping_matches_without_their_version_are_ended_upgraded_or_resumed() {
    commands_free_them(false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_matches_of_a_dead_node_wait_for_their_version_and_are_ended_upgraded_or_resumed() {
    commands_free_them(true).await;
}
