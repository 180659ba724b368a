//! The settings that `rookery deploy` brings to running nodes: queues, worlds, public reads and who creates matches.

use std::process::Command;

use rookery_tests::harness::{SqlConnection, counter, rookery_binary};

use super::*;

/// A game script that tells each joining player how many have joined, and asks the queue for one more player after every input.
const SCRIPT: &str = r#"
export const functions = { one: () => 1, two: () => 2 };
export default class {
  static manifest = { name: "game", maxPlayers: 8 };
  came = 0;
  join(ctx, { seat }) { ctx.send(seat, { came: ++this.came }); }
  message(ctx) { ctx.openBackfill(1); }
}"#;

/// A deploy needs a queue for this.
const GATE: &str = r#"
export const gates = {
  ticket(ctx, { properties }) {
    if (properties?.cheat) throw new Refusal("no cheats");
  },
};"#;

/// Runs the binary in the cluster's folder, against its first node, and returns all that it prints.
async fn try_command(cluster: &TestCluster, line: &str) -> Result<String, String> {
    let mut command = Command::new(rookery_binary());
    command.args(line.split(' ')).current_dir(cluster.dir());
    command.env("ROOKERY_OPS_URL", format!("http://{}", cluster.node(0).ops_address()));
    let output = tokio::task::spawn_blocking(move || command.output()).await;
    let output = output.unwrap().unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    if output.status.success() {
        Ok(printed)
    } else {
        Err(printed)
    }
}

async fn command(cluster: &TestCluster, line: &str) -> String {
    try_command(cluster, line).await.unwrap()
}

async fn deploy(cluster: &TestCluster, settings: &str) -> String {
    try_deploy(cluster, settings).await.unwrap()
}

async fn try_deploy(cluster: &TestCluster, settings: &str) -> Result<String, String> {
    let (file, gate) = match settings.contains("[queues.") {
        true => ("gated.wasm", GATE),
        false => ("game.wasm", ""),
    };
    if !cluster.dir().join(file).exists() {
        std::fs::write(cluster.dir().join("match.js"), [SCRIPT, gate].concat()).unwrap();
        command(cluster, &format!("build match.js --no-compile --out {file}")).await;
    }
    std::fs::write(cluster.dir().join("world.toml"), settings).unwrap();
    try_command(cluster, &format!("deploy {file} --config world.toml --no-page")).await
}

/// Connects `N` new guests, round-robin over the nodes.
async fn guests<const N: usize>(cluster: &TestCluster) -> [Client; N] {
    let nodes = cluster.nodes().iter().cycle().take(N);
    let mut clients = futures_util::future::join_all(nodes.map(|node| node.guest(Encoding::Json)))
        .await
        .into_iter();
    std::array::from_fn(|_| clients.next().unwrap())
}

/// Activates a game release directly in the database, like a node that dies before it has told the others.
async fn activate_unannounced(cluster: &TestCluster, number: u32) {
    let change = format!("update release_state set active = {number}, activated = mark + 1, mark = mark + 1");
    SqlConnection::open(cluster.store_url()).await.run(&change).await;
}

/// Returns the TOML for these queues, each given as its name and extra keys. Their tickets do not expire during a test.
fn queues(all: &[(&str, &str)]) -> String {
    let table = |(name, keys): &(&str, &str)| format!("[queues.{name}]\nmodule = 'game'\nexpires = '1h'\n{keys}\n");
    all.iter().map(table).collect()
}

async fn listed(cluster: &TestCluster, node: usize) -> Vec<Value> {
    let (_, view) = cluster.ops(node).get("/v1/queues").await;
    let queues = view["queues"].as_array().unwrap();
    queues.iter().map(|queue| queue["queue"].clone()).collect()
}

async fn state(client: &Client, ticket: &str) -> Value {
    client.ask("queue.status", json!({"ticket": ticket})).await.unwrap()["state"].take()
}

async fn match_of(client: &Client, ticket: &str) -> String {
    let matched = hears(client, "queue.matched", |push| push["ticket"] == ticket).await;
    matched["match"].as_str().unwrap().to_owned()
}

async fn expires(client: &Client, ticket: &str) {
    hears(client, "queue.expired", |push| push["ticket"] == ticket).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn queues_come_change_and_go_on_one_node() {
    come_change_and_go(TestCluster::builder(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn queues_come_change_and_go_on_three_nodes_on_postgresql() {
    come_change_and_go(TestCluster::builder(3).postgres()).await;
}

async fn come_change_and_go(builder: Builder) {
    const THREE: &str = "min_players = 3\nmax_players = 3";
    let mut cluster = builder.start().await;
    let last = cluster.nodes().len() - 1;
    // Their sessions are older than any queue.
    let [ana, ben, cleo, dan, eva, finn] = &guests(&cluster).await;
    assert_eq!(
        refused(ana, "queue.join", json!({"queue": "same"})).await,
        "queue.unknown"
    );

    deploy(
        &cluster,
        &queues(&[("same", ""), ("shrinks", THREE), ("teams", THREE), ("goes", "")]),
    )
    .await;
    let cheat = json!({"queue": "same", "properties": {"cheat": true}});
    assert_eq!(refused(cleo, "queue.join", cheat).await, "forbidden");
    let pair = [
        queue(ana, "shrinks", json!({})).await,
        queue(ben, "shrinks", json!({})).await,
    ];
    let stays = queue(cleo, "same", json!({})).await;
    let ends = queue(dan, "goes", json!({})).await;
    let code = eva.ask("party.create", json!({})).await.unwrap()["code"].take();
    finn.ask("party.join", json!({"code": code})).await.unwrap();
    eva.ask("queue.join", json!({"queue": "teams", "party": code}))
        .await
        .unwrap();
    assert!(cluster.ops(last).metrics().await.contains(r#"queue="goes""#));

    deploy(
        &cluster,
        &queues(&[("same", ""), ("shrinks", ""), ("teams", "teams = 2"), ("new", "")]),
    )
    .await;
    assert_eq!(match_of(ana, &pair[0]).await, match_of(ben, &pair[1]).await);
    expires(dan, &ends).await;
    eva.push_of("queue.expired").await;
    finn.push_of("queue.expired").await;
    assert_eq!(state(cleo, &stays).await, "waiting");
    assert_eq!(listed(&cluster, last).await, ["new", "same", "shrinks", "teams"]);
    assert_eq!(
        refused(finn, "queue.join", json!({"queue": "goes"})).await,
        "queue.unknown"
    );
    assert!(!cluster.ops(last).metrics().await.contains(r#"queue="goes""#));

    // A match of the new queue gets a third player by backfill.
    queue(eva, "new", json!({})).await;
    let running = match_of(finn, &queue(finn, "new", json!({})).await).await;
    finn.join(&running).await.unwrap();
    finn.send_unnumbered(&running, json!("more")).await;
    let account = Account::guest(cluster.node(0).client_address()).await;
    let third = Client::open(cluster.node(0).client_address(), Encoding::Json, &account).await;
    assert_eq!(match_of(&third, &queue(&third, "new", json!({})).await).await, running);
    third.join(&running).await.unwrap();

    // The search still leads back to that match when its queue is gone.
    command(&cluster, "deploy --rollback").await;
    let again = Client::open(cluster.node(0).client_address(), Encoding::Json, &account).await;
    let led = again.ask("queue.join", json!({"queue": "new", "resume": true})).await;
    assert_eq!(led.unwrap_err().details["match"], running);
    queue(dan, "same", json!({})).await;
    match_of(cleo, &stays).await;
    assert_eq!(cluster.ops(last).metric("rookery_settings_differing").await, Some(0.0));

    cluster.node_mut(last).kill();
    cluster.restart(last).await;
    assert_eq!(listed(&cluster, last).await, ["goes", "same", "shrinks", "teams"]);
    let players = guests::<3>(&cluster).await;
    queue(&players[0], "goes", json!({})).await;
    match_of(&players[2], &queue(&players[2], "goes", json!({})).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_was_not_told_of_a_release_refuses_nobody_and_leaves_nobody_waiting() {
    let mut cluster = TestCluster::builder(1).set("queues.reserve", "500ms").start().await;
    let account = Account::guest(cluster.node(0).client_address()).await;
    let ana = Client::open(cluster.node(0).client_address(), Encoding::Json, &account).await;
    deploy(&cluster, &queues(&[("duel", "")])).await;
    deploy(&cluster, "").await;
    for _ in 0..2 {
        activate_unannounced(&cluster, 1).await;
        let ticket = queue(&ana, "duel", json!({})).await;
        activate_unannounced(&cluster, 2).await;
        expires(&ana, &ticket).await;
    }
    eventually("the node is idle", async || {
        cluster.node(0).log().contains("the matchmaker rests")
    })
    .await;
    activate_unannounced(&cluster, 1).await;
    let ticket = queue(&ana, "duel", json!({})).await;
    let is_formed = async || cluster.ops(0).metric(r#"rookery_tickets{queue="duel"}"#).await == Some(1.0);
    eventually("the queue is served again", is_formed).await;

    cluster.node_mut(0).kill();
    activate_unannounced(&cluster, 2).await;
    cluster.restart(0).await;
    let ana = Client::open(cluster.node(0).client_address(), Encoding::Json, &account).await;
    assert_eq!(state(&ana, &ticket).await, "expired");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_queue_in_a_nodes_own_file_wins_and_keeps_its_tickets() {
    let builder = TestCluster::builder(2).set_on(0, "queues.own.module", "game");
    let cluster = builder.set("queues.both.module", "game").start().await;
    let [ana, ben, cleo, dan] = &guests(&cluster).await;
    let printed = deploy(
        &cluster,
        &queues(&[("own", ""), ("both", "min_players = 3\nmax_players = 3")]),
    )
    .await;
    assert!(printed.contains("overrides queues.both"), "{printed}");
    queue(cleo, "both", json!({})).await;
    match_of(dan, &queue(dan, "both", json!({})).await).await;

    let ticket = queue(ben, "own", json!({})).await;
    deploy(&cluster, "").await;
    assert_eq!(listed(&cluster, 1).await, ["both"]);
    assert_eq!(state(ben, &ticket).await, "waiting");
    queue(ana, "own", json!({})).await;
    match_of(ben, &ticket).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn worlds_reads_and_the_right_to_create_follow_the_release_and_no_zone_ends() {
    let cluster = TestCluster::start(2).await;
    let read = async || {
        let client_port = rookery_tests::harness::Ops::new(cluster.node(1).client_address());
        client_port.get("/v1/reads/best").await
    };
    let enter = async |zone: &str| {
        let player = cluster.node(1).guest(Encoding::Json).await;
        // On a busy machine the first leader may take longer than a request waits.
        let entered = async || match player.ask("world.enter", json!({"world": "isle", "zone": zone})).await {
            Ok(_) => true,
            Err(refused) if refused.code == "world.not_online" => false,
            Err(refused) => panic!("{refused:?}"),
        };
        eventually("the zone is entered", entered).await;
        let greeting = player.push_where("a greeting", |push| push["data"]["came"].is_number());
        greeting.await["data"]["came"].take()
    };
    let ana = cluster.node(1).guest(Encoding::Json).await;
    let first = "worlds.isle.zones.bay = 'game'\nreads.best = { module = 'game', function = 'one', cache = '1h' }\n";
    deploy(&cluster, first).await;
    assert_eq!((enter("bay").await, read().await), (json!(1), (200, json!(1))));
    assert_eq!(
        refused(&ana, "match.create", json!({"module": "game"})).await,
        "forbidden"
    );
    ana.ask("channel.join", json!({"channel": "world:isle"})).await.unwrap();

    deploy(
        &cluster,
        &(first.replace("'one'", "'two'") + "worlds.isle.zones.cave = 'game'\nmodules.game.create = 'clients'"),
    )
    .await;
    assert_eq!((enter("cave").await, read().await), (json!(1), (200, json!(2))));
    ana.create("game").await;

    deploy(&cluster, "").await;
    eventually("the read is gone", async || read().await.0 == 404).await;
    assert_eq!(
        refused(&ana, "world.enter", json!({"world": "isle"})).await,
        "world.not_found"
    );
    command(&cluster, "deploy --rollback").await;
    assert_eq!(enter("bay").await, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn settings_that_do_not_fit_their_modules_are_refused() {
    let builder = TestCluster::builder(1).set("queues.own.module", "game");
    let cluster = builder.set("queues.own.max_players", "9").start().await;
    for (settings, why) in [
        (queues(&[("duel", "max_players = 9")]), "queues.duel.max_players is 9"),
        (
            "modules.gmae.create = 'server'".into(),
            "modules.gmae.create: the module",
        ),
    ] {
        let printed = try_deploy(&cluster, &settings).await.unwrap_err();
        assert!(printed.contains(why), "{printed}");
        assert_eq!(listed(&cluster, 0).await, ["own"]);
    }
    let printed = deploy(&cluster, &queues(&[("duel", "max_players = 8")])).await;
    assert!(printed.contains("queues.own.max_players is 9"), "{printed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_lets_clients_create_wins() {
    let cluster = TestCluster::builder(1)
        .set("modules.game.create", "clients")
        .start()
        .await;
    let printed = deploy(&cluster, "modules.game.create = 'server'").await;
    assert!(printed.contains("overrides modules.game.create"), "{printed}");
    let [ana] = guests(&cluster).await;
    ana.create("game").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_zone_that_does_not_start_leaves_its_world_open() {
    let cluster = TestCluster::start(1).await;
    cluster.ops(0).publish(counter()).await;
    let zones = "[worlds.isle.zones]\nbay = 'counter'\ncave = { module = 'counter', params.refuse = 'no gate' }";
    deploy(&cluster, zones).await;
    let [ana, ben] = &guests(&cluster).await;
    let at = |zone: &str| json!({"world": "isle", "zone": zone});
    eventually("the other zone is entered", async || {
        ana.ask("world.enter", at("bay")).await.is_ok()
    })
    .await;
    eventually("the reason is told", async || {
        let refused = ben.ask("world.enter", at("cave")).await.unwrap_err();
        assert_eq!(refused.code, "world.not_online");
        refused.details["why"].as_str().unwrap().contains("no gate")
    })
    .await;
}
