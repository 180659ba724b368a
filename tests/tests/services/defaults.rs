//! A game that is written in the plain way and deployed, under default settings: it loses nothing, and opens nothing by itself.

use std::process::Command;

use futures_util::future::join_all;
use rookery_tests::harness::{
    Account, Builder, Client, Encoding, Ops, Refused, TestCluster, eventually, rookery_binary,
};
use serde_json::{Value, json};

const FAIR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/guests/fair/match.ts");
const GATES: &str = "[backend]\ngates = 'fair'\n";
const TOKEN: &str = "the-token-of-this-test-of-hooks";

/// Runs the binary in the cluster's folder, against its first node. Returns what it prints if it fails.
async fn run(cluster: &TestCluster, arguments: &[&str]) -> Result<(), String> {
    let mut command = Command::new(rookery_binary());
    command.args(arguments).current_dir(cluster.dir());
    command.env("ROOKERY_OPS_URL", format!("http://{}", cluster.node(0).ops_address()));
    let output = tokio::task::spawn_blocking(move || command.output()).await;
    let output = output.unwrap().unwrap();
    (output.status.success().then_some(())).ok_or_else(|| String::from_utf8(output.stderr).unwrap())
}

async fn deploy(cluster: &TestCluster, settings: &str, options: &[&str]) -> Result<(), String> {
    if !cluster.dir().join("fair.wasm").exists() {
        run(cluster, &["build", FAIR, "--no-compile", "--out", "fair.wasm"]).await?;
    }
    std::fs::write(cluster.dir().join("world.toml"), settings).unwrap();
    run(cluster, &[&["deploy", "fair.wasm", "--no-page"], options].concat()).await
}

/// Starts nodes whose own configuration has no gates, and deploys the game with these further settings.
async fn with_game(builder: Builder, settings: &str) -> TestCluster {
    let cluster = builder.set("limits.accounts", "1000/s burst 1000").start().await;
    deploy(&cluster, &format!("{settings}\n{GATES}"), &[]).await.unwrap();
    cluster
}

async fn guests<const N: usize>(cluster: &TestCluster) -> [Client; N] {
    let nodes = cluster.nodes().iter().cycle().take(N);
    let mut clients = join_all(nodes.map(|node| node.guest(Encoding::Json))).await.into_iter();
    std::array::from_fn(|_| clients.next().unwrap())
}

async fn call(player: &Client, function: &str, data: Value) -> Result<Value, Refused> {
    let fields = json!({"module": "fair", "function": function, "data": data});
    Ok(player.ask("function.call", fields).await?["data"].take())
}

async fn counter(cluster: &TestCluster, place: &str, name: &str) -> Value {
    cluster.ops(0).get(&format!("/v1/counters/{place}")).await.1["counters"][name].take()
}

async fn order(player: &Client, id: &str, data: Value) -> Result<Value, Refused> {
    player.ask("match.send", json!({"match": id, "data": data})).await
}

async fn logs(cluster: &TestCluster, text: &str) {
    eventually(text, async || cluster.node(0).log().contains(text)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_that_would_change_fails_and_is_named() {
    let cluster = with_game(TestCluster::builder(1), "").await;
    let [ana] = guests(&cluster).await;
    let id = ana.create("fair").await;
    ana.join(&id).await.unwrap();
    for (data, reason) in [("store", "trap"), ("overflow", "trap"), ("x", "misfit")] {
        let refused = order(&ana, &id, json!(data)).await.unwrap_err();
        assert_eq!(
            (&*refused.code, &refused.details["reason"]),
            ("match.input_failed", &json!(reason))
        );
    }
    logs(&cluster, "`bag` in the value of put bags/ana must be JSON").await;
    logs(&cluster, "state.pot is 3000000000").await;

    order(&ana, &id, json!("tell")).await.unwrap();
    let told = ana.push_where("a message", |push| push["data"].is_object() && push["data"]["pot"] != 0);
    assert_eq!(told.await["data"], json!({"told": true}));
    logs(&cluster, "send has sent nothing: `at` in the message").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_call_pays_all_rewards_and_a_refused_join_keeps_no_fee() {
    let cluster = with_game(TestCluster::builder(1), "").await;
    let [ana] = guests(&cluster).await;
    call(&ana, "redeem", json!("welcome")).await.unwrap();
    let id = ana.create("fair").await;
    let join = async |when| ana.ask("match.join", json!({"match": id, "ctx": when})).await;
    assert_eq!(join("at once").await.unwrap_err().code, "match.refused");
    join("later").await.unwrap();
    ana.push_of("match.kicked").await;
    let ledger = format!("/v1/ledger/fair?owner={}&name=gems", ana.player());
    let amounts = async || {
        let lines = cluster.ops(0).get(&ledger).await.1["lines"].take();
        Vec::from_iter(
            lines
                .as_array()
                .unwrap()
                .iter()
                .map(|line| line["amount"].as_i64().unwrap()),
        )
    };
    eventually("the fee is back", async || amounts().await == [2, -2, 5]).await;
    assert_eq!(counter(&cluster, "fair", "fees").await, 0);

    ana.join(&id).await.unwrap();
    ana.send_unnumbered(&id, json!("reward")).await;
    ana.push_of("match.ended").await;
    eventually("all are paid", async || {
        counter(&cluster, "fair", "rewards").await == 300
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_receipt_is_one_players_and_an_order_has_all_its_digits() {
    let mut builder = TestCluster::builder(1);
    for (key, value) in [("module", "fair"), ("check", "token"), ("secret", TOKEN)] {
        builder = builder.set(&format!("hooks.paid.{key}"), value);
    }
    let cluster = with_game(builder, "[hooks.paid]").await;
    let [ana, ben] = guests(&cluster).await;
    for _repeat in 0..2 {
        let voucher = call(&ana, "redeem", json!("receipt-1")).await.unwrap();
        assert_eq!(voucher, format!("the voucher of {}", ana.player()));
    }
    let refused = call(&ben, "redeem", json!("receipt-1")).await.unwrap_err();
    assert!(format!("{refused:?}").contains("used by another player"), "{refused:?}");
    assert_eq!(
        counter(&cluster, &format!("fair?owner={}", ana.player()), "gems").await,
        5
    );

    let provider = Ops::new(cluster.node(0).client_address()).with_token(TOKEN);
    for order in [9_007_199_254_740_995_u64, 9_007_199_254_740_997] {
        let answer = provider.post("/v1/hooks/paid", json!({"order": order})).await;
        assert_eq!(answer, (200, json!(order.to_string())));
    }
    assert_eq!(counter(&cluster, "fair", "orders").await, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn two_of_eight_get_the_two_places() {
    two_of_eight(TestCluster::builder(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn two_of_eight_get_the_two_places_on_postgresql() {
    two_of_eight(TestCluster::builder(2).postgres()).await;
}

async fn two_of_eight(builder: Builder) {
    let cluster = with_game(builder, "").await;
    let [star, players @ ..] = guests::<9>(&cluster).await;
    for function in ["enter", "befriend"] {
        let answers = join_all(
            players
                .iter()
                .map(|player| call(player, function, json!(star.player()))),
        )
        .await;
        let refusals = Vec::from_iter(
            answers
                .into_iter()
                .filter_map(Result::err)
                .map(|why| why.details["reason"].clone()),
        );
        assert_eq!(refusals, ["full"; 6], "{function}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deploy_brings_gates_and_namespaces_or_fails() {
    let mut cluster = with_game(TestCluster::builder(1), "modules.fair.namespace = 'bank'").await;
    let accounts = Ops::new(cluster.node(0).client_address());
    assert_eq!(accounts.post("/v1/auth/guest", json!({"name": "admin"})).await.0, 403);
    let [ana] = guests(&cluster).await;
    ana.ask("channel.join", json!({"channel": "room:hall"})).await.unwrap();
    let line = json!({"channel": "room:hall", "text": "darn"});
    ana.ask("channel.send", line).await.unwrap();
    assert_eq!(ana.push_of("channel.message").await["text"], "****");
    call(&ana, "redeem", json!("welcome")).await.unwrap();
    assert_eq!(
        counter(&cluster, &format!("bank?owner={}", ana.player()), "gems").await,
        5
    );

    let kept = format!("modules.fair.namespace = 'bank'\n{GATES}");
    let studio = format!("{kept}[endpoints.studio]\nurl = 'https://example.net'\n");
    for (settings, why) in [
        ("modules.fair.namespace = 'bank'", "nothing would call the gate `chat`"),
        (&studio, "the nodes lack endpoints.studio"),
        (&format!("{kept}[hooks.paid]"), "the nodes lack hooks.paid"),
        (GATES, r#"no longer see what is stored in "bank""#),
    ] {
        let printed = deploy(&cluster, settings, &[]).await.unwrap_err();
        assert!(printed.contains(why), "{printed}");
    }
    deploy(&cluster, &format!("{studio}dev_only = true"), &[])
        .await
        .unwrap();
    deploy(&cluster, GATES, &["--force"]).await.unwrap();
    call(&ana, "redeem", json!("again")).await.unwrap();
    let (_, back) = (cluster.ops(0).post("/v1/releases/rollback", json!({"id": "12345678"}))).await;
    assert!(back["warnings"].to_string().contains("no longer see"), "{back}");

    // The release is not signed, so the node refuses it. Its gate cannot run, and admits nobody.
    cluster.node_mut(0).kill();
    let key = "11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo=";
    cluster.node_mut(0).next_life().set("modules.keys", key);
    cluster.restart(0).await;
    let accounts = Ops::new(cluster.node(0).client_address());
    assert_ne!(accounts.post("/v1/auth/guest", json!({"name": "admin"})).await.0, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_matched_game_seats_no_stranger_unless_its_queue_is_open() {
    let queues = "[queues]\nranked.module = 'fair'\ncasual = { module = 'fair', open = true }";
    let cluster = with_game(TestCluster::builder(1), queues).await;
    let matched = async |queue| {
        let pair: [Client; 2] = guests(&cluster).await;
        for player in &pair {
            player.ask("queue.join", json!({"queue": queue})).await.unwrap();
        }
        let id = pair[0].push_of("queue.matched").await["match"].take();
        pair[0].join(id.as_str().unwrap()).await.unwrap();
        (id.as_str().unwrap().to_owned(), pair)
    };
    let ((ranked, [_ana, ben]), [stranger, viewer]) = (matched("ranked").await, guests(&cluster).await);
    let refused = stranger.join(&ranked).await.unwrap_err();
    assert!(refused.code == "match.closed" && refused.message.contains("`open = true`"));
    let quick = stranger.ask("match.quick", json!({"module": "fair"})).await.unwrap();
    assert_ne!(quick["match"], ranked);
    ben.join(&ranked).await.unwrap();
    let watching = json!({"match": ranked, "role": "spectator"});
    viewer.ask("match.join", watching).await.unwrap();

    let (casual, _pair) = matched("casual").await;
    stranger.join(&casual).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guest_creates_no_match_of_a_zone_and_reads_only_what_is_declared() {
    let cluster = with_game(TestCluster::builder(1), "worlds.isle.zones.bay = 'fair'").await;
    let address = cluster.node(0).client_address();
    let account = Account::guest(address).await;
    let ana = Client::open(address, Encoding::Json, &account).await;
    let refused = ana.create_with(json!({"module": "fair"})).await.unwrap_err();
    assert_eq!(refused.code, "forbidden");

    call(&ana, "hide", Value::Null).await.unwrap();
    let place = |collection, key| json!({"module": "fair", "collection": collection, "key": key});
    assert_eq!(
        ana.ask("storage.get", place("bag", "rope")).await.unwrap()["value"],
        "hemp"
    );
    for request in ["storage.get", "storage.list"] {
        let refused = ana.ask(request, place("puzzle", "solution")).await.unwrap_err();
        assert!(refused.message.contains(r#"`readable: ["puzzle"]`"#), "{refused:?}");
    }
    let values = |(_, export): (u16, Value)| {
        Vec::from_iter(
            export["storage"]
                .as_array()
                .unwrap()
                .iter()
                .map(|row| row["value"].clone()),
        )
    };
    let own = Ops::new(address).with_token(&account.access_token);
    assert_eq!(values(own.post("/v1/auth/export", json!({})).await), ["hemp"]);
    let whole = cluster
        .ops(0)
        .get(&format!("/v1/players/{}/export", ana.player()))
        .await;
    assert_eq!(values(whole), ["hemp", "swordfish"]);
}
