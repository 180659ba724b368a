//! Tests that what nodes know about players and services survives a database that loses writes. `cluster/failover.rs` tests the same for
//! matches.

use rookery_tests::harness::placed::command;
use rookery_tests::harness::{Account, Client, Encoding, Ops, SqlConnection, TestCluster, eventually, until};
use serde_json::{Value, json};

async fn auth(cluster: &TestCluster, node: usize, call: &str, token: &str) -> (u16, Value) {
    let (http, path) = (
        Ops::new(cluster.node(node).client_address()),
        format!("/v1/auth/{call}"),
    );
    let answer = async || Some(http.post(&path, json!({"refresh_token": token})).await);
    until("accounts are available", async || {
        answer().await.filter(|(status, _)| *status != 503)
    })
    .await
}

/// Waits until each of these tables has exactly one row that meets its condition.
async fn rows_appear(cluster: &TestCluster, wanted: &[&str]) {
    for rows in wanted {
        eventually(rows, async || {
            let mut sql = SqlConnection::open(cluster.store_url()).await;
            sql.number(&format!("select count(*) from {rows}")).await == 1
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn sign_ins_sign_outs_and_bans_outlive_the_writes_and_the_node_that_made_them() {
    let mut cluster = TestCluster::builder(2).postgres().start().await;
    let [doomed, lasting] = [0, 1].map(|node| cluster.node(node).client_address());
    let guest = Account::guest;
    let (old, left, banned) = (guest(doomed).await, guest(doomed).await, guest(doomed).await);
    command(&cluster, 1, "operator add eve --class view").await;
    let behind = cluster.snapshot().await;

    let mut token = old.refresh_token;
    for _ in 0..3 {
        token = auth(&cluster, 0, "refresh", &token).await.1["refresh_token"]
            .as_str()
            .unwrap()
            .into();
    }
    let leaving = Client::open(lasting, Encoding::Json, &left).await;
    auth(&cluster, 0, "logout", &left.refresh_token).await;
    leaving.closed().await;
    let ban = format!("/v1/players/{}/ban", banned.player);
    assert_eq!(cluster.ops(0).put(&ban, r#"{"reason":"spam"}"#).await.0, 200);
    assert_eq!(cluster.ops(1).delete("/v1/operators/eve").await.0, 200);
    let (new, orphan) = (guest(lasting).await, guest(doomed).await);
    let _playing = Client::open(lasting, Encoding::Json, &orphan).await;

    cluster.node_mut(0).kill();
    cluster.fail_over_to(behind).await;
    assert_eq!(auth(&cluster, 1, "refresh", &left.refresh_token).await.0, 401);
    assert_eq!(auth(&cluster, 1, "refresh", &token).await.0, 200);
    let (orphan, no_operator) = (
        format!("players where id = '{}'", orphan.player),
        "meta where not exists (select from operator_tokens)",
    );
    rows_appear(&cluster, &["revocations", "sanctions", &orphan, no_operator]).await;
    assert_eq!(auth(&cluster, 1, "refresh", &banned.refresh_token).await.0, 403);
    assert_eq!(auth(&cluster, 1, "refresh", &new.refresh_token).await.0, 200);
    assert!(cluster.ops(1).metric("rookery_access_rewritten_total").await >= Some(4.0));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn chat_notifications_content_parties_and_queues_go_on() {
    let cluster = TestCluster::builder(1)
        .postgres()
        .set("queues.duel.module", "duel")
        .start()
        .await;
    cluster.publish("duel").await;
    let (node, ops) = (cluster.node(0), cluster.ops(0));
    let (ana, ben, cleo) = (
        node.guest(Encoding::Json).await,
        node.guest(Encoding::Json).await,
        node.guest(Encoding::Json).await,
    );
    let code = ben.ask("party.create", json!({})).await.unwrap()["code"].take();
    ana.ask("channel.join", json!({"channel": "room:inn"})).await.unwrap();
    let behind = cluster.snapshot().await;
    let is_heard_as = async |number: u64| {
        ana.ask("channel.send", json!({"channel": "room:inn", "text": "hi"}))
            .await
            .unwrap();
        assert_eq!(ana.push_of("channel.message").await["message"], number);
        ops.post(
            &format!("/v1/players/{}/notifications", ana.player()),
            json!({"kind": "gift"}),
        )
        .await;
        assert_eq!(ana.push_of("notification.received").await["number"], number);
    };
    let party_has = async |count| {
        ben.push_where("the party", |push| {
            push["members"].as_array().map(Vec::len) == Some(count)
        })
        .await
    };
    is_heard_as(1).await;
    cleo.ask("party.join", json!({"code": code})).await.unwrap();
    party_has(2).await;
    ana.ask("queue.join", json!({"queue": "duel"})).await.unwrap();
    assert_eq!(ops.put("/v1/content/items/lost", "1").await.0, 200);
    // Another value has got the same version before the node looks.
    let overtake = "update content_state set last = 1; insert into content (collection, key, content_type, value, version, updated_at)
                    values ('items', 'new', 'application/json', '2', 1, 0)";
    SqlConnection::open(behind.url()).await.run(overtake).await;

    cluster.fail_over_to(behind).await;
    ana.push_of("queue.expired").await;
    party_has(1).await;
    rows_appear(&cluster, &["channels where last = 1", "inboxes where last = 1"]).await;
    is_heard_as(2).await;
    eventually("the content is the database's", async || {
        (
            ops.get("/v1/content/items/lost").await.0,
            ops.get("/v1/content/items/new").await.0,
        ) == (404, 200)
    })
    .await;
}
