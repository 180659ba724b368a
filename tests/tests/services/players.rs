//! Operators find, ban, mute and erase players on a cluster, and players export and erase themselves.

use std::net::SocketAddr;
use std::process::Command;

use rookery_client::{LinkState, Rookery};
use rookery_tests::harness::{Account, Client, Encoding, Ops, TestCluster, Trouble, eventually, rookery_binary, until};
use serde_json::{Value, json};
use sqlx::Connection;

/// Runs `rookery player …` against the first node, and returns what it prints.
async fn player(cluster: &TestCluster, arguments: &[&str]) -> String {
    let mut command = Command::new(rookery_binary());
    let ops = cluster.node(0).ops_address().to_string();
    command.arg("player").args(arguments).args(["--ops", &ops]);
    let output = tokio::task::spawn_blocking(move || command.output())
        .await
        .unwrap()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

async fn sign_in(address: SocketAddr, call: &str, body: Value) -> Result<Account, Value> {
    let (status, answer) = Ops::new(address).post(&format!("/v1/auth/{call}"), body).await;
    let text = |field: &str| answer[field].as_str().unwrap_or_default().to_owned();
    let (player, access_token, refresh_token) = (text("player"), text("access_token"), text("refresh_token"));
    (status == 200)
        .then_some(Account {
            player,
            access_token,
            refresh_token,
        })
        .ok_or(answer)
}

async fn refusal_of_open(address: SocketAddr, open: Value) -> (String, Value) {
    match Client::try_open_with(address, Encoding::Json, open).await {
        Err(Trouble::Refused(refused)) => (refused.code, refused.details),
        other => panic!("{other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ban_ends_sessions_everywhere_and_stops_every_token_until_it_is_lifted() {
    let mut cluster = TestCluster::start(2).await;
    let there = cluster.node(1).client_address();
    let device = json!({"device": "phone", "name": "Änne"});
    let ana = sign_in(there, "guest", device.clone()).await.unwrap();
    let id = ana.player.as_str();
    let session = Client::open(there, Encoding::MsgPack, &ana).await;
    cluster.publish("echo").await;
    let game = session.create("echo").await;
    session.join(&game).await.unwrap();
    let line = json!({"channel": "room:lobby", "text": "first\nsecond"});
    session.ask("channel.send", line.clone()).await.unwrap();

    assert!(player(&cluster, &["list", "äN"]).await.contains(id));
    let shown = player(&cluster, &["show", id]).await;
    assert!(
        shown.contains(&format!("on {} since", cluster.node(1).name())) && shown.contains(&game),
        "{shown}"
    );
    assert!(player(&cluster, &["chat", id]).await.contains("first second"));
    assert!(player(&cluster, &["context", "room:lobby", "1"]).await.contains("Änne"));
    player(
        &cluster,
        &["put", id, "deck", "one", "18446744073709551617", "--if-version", ""],
    )
    .await;
    assert!(
        player(&cluster, &["storage", id, "--json"])
            .await
            .contains("18446744073709551617")
    );
    let stale = format!("/v1/players/{id}/storage?collection=deck&key=one&version=0");
    assert_eq!(cluster.ops(0).delete(&stale).await.0, 409);
    player(&cluster, &["unset", id, "deck", "one"]).await;

    player(&cluster, &["mute", id, "--reason", "spam"]).await;
    let muted = session.ask("channel.send", line.clone()).await.unwrap_err();
    assert_eq!((&*muted.code, &muted.details["reason"]), ("forbidden", &json!("spam")));
    player(&cluster, &["unmute", id]).await;
    session.ask("channel.send", line).await.unwrap();

    let client = Rookery::connect(format!("http://{there}"))
        .token(ana.access_token.clone())
        .unwrap();
    client.request("session.ping", json!({})).await.unwrap();
    let imposed = player(&cluster, &["ban", id, "--reason", "cheating", "--for", "7d", "--json"]).await;
    let until_ms = serde_json::from_str::<Value>(&imposed).unwrap()["until"]
        .as_u64()
        .unwrap();
    let details = json!({"banned": true, "reason": "cheating", "until": until_ms});
    assert_eq!(session.push_of("error").await["details"], details);
    assert_eq!(session.closed().await.reason, "banned");
    let why = until("the client stops", async || client.status().why).await;
    assert_eq!(
        (client.status().link, why.reason()),
        (LinkState::Offline, Some("cheating"))
    );
    eventually("the seat is free", async || {
        cluster.ops(0).match_view(&game).await["players"] == 0
    })
    .await;
    assert_eq!(cluster.ops(0).metric("rookery_bans_total").await, Some(1.0));

    cluster.add("late").await;
    let late = cluster.node(2).client_address();
    let resume = json!({"resume": {"token": session.opened()["resume_token"]}});
    for open in [json!({"token": ana.access_token}), resume] {
        assert_eq!(refusal_of_open(late, open).await, ("forbidden".into(), details.clone()));
    }
    let refresh = json!({"refresh_token": ana.refresh_token});
    for (call, body) in [("refresh", refresh.clone()), ("guest", device)] {
        assert_eq!(sign_in(late, call, body).await.unwrap_err()["details"], details);
    }
    assert_eq!(client.delete_account().await.unwrap_err().reason(), Some("cheating"));

    player(&cluster, &["unban", id]).await;
    let back = sign_in(there, "refresh", refresh).await.unwrap();
    let open = async || {
        Client::try_open_with(there, Encoding::Json, json!({"token": back.access_token}))
            .await
            .ok()
    };
    let session = until("the player is let in", open).await;
    assert_eq!(session.player(), id);
    assert_eq!(player(&cluster, &["disconnect", id]).await.trim(), "sessions ended: 1");
    assert_eq!(session.closed().await.reason, "disconnected");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_node_without_its_database_refuses_banned_and_erased_players() {
    let cluster = TestCluster::builder(2).postgres().start().await;
    let there = cluster.node(1).client_address();
    let (ana, ben, cid) = tokio::join!(Account::guest(there), Account::guest(there), Account::guest(there));
    let banned = Client::open(there, Encoding::Json, &ana).await;
    let erased = Client::open(there, Encoding::Json, &ben).await;
    player(&cluster, &["ban", &ana.player, "--reason", "spam"]).await;
    player(&cluster, &["erase", &ben.player]).await;
    tokio::join!(banned.closed(), erased.closed());

    let _outage = cluster.take_store().await;
    eventually("the node notices", async || {
        cluster.ops(1).metric("rookery_store_up").await == Some(0.0)
    })
    .await;
    for (account, code) in [(ana, "forbidden"), (ben, "unauthenticated")] {
        let open = json!({"token": account.access_token});
        assert_eq!(refusal_of_open(there, open).await.0, code);
    }
    assert_eq!(Client::open(there, Encoding::Json, &cid).await.player(), cid.player);
}

#[tokio::test(flavor = "multi_thread")]
async fn players_are_exported_and_erased_by_operators_and_by_themselves() {
    let cluster = TestCluster::start(1).await;
    let (address, ops) = (cluster.node(0).client_address(), cluster.ops(0));
    let named = json!({"name": "Ana", "password": "correct horse"});
    let ana = sign_in(address, "register", named.clone()).await.unwrap();
    let session = Client::open(address, Encoding::Json, &ana).await;
    let value = json!({"collection": "deck", "key": "one", "value": null});
    session.ask("storage.put", value).await.unwrap();
    let document: Value = serde_json::from_str(&player(&cluster, &["export", &ana.player]).await).unwrap();
    assert_eq!(
        (&document["name"], &document["storage"][0]["key"]),
        (&json!("Ana"), &json!("one"))
    );
    assert!(!document.to_string().contains("argon2"));
    player(&cluster, &["ban", &ana.player, "--reason", "spam"]).await;
    assert_eq!(
        sign_in(address, "login", named.clone()).await.unwrap_err()["code"],
        "forbidden"
    );

    for _ in 0..2 {
        player(&cluster, &["erase", &ana.player]).await;
    }
    let (status, gone) = ops.get(&format!("/v1/players/{}", ana.player)).await;
    assert!(status == 404 && gone["details"]["erased_at"].is_u64(), "{gone}");
    assert_eq!(
        refusal_of_open(address, json!({"token": ana.access_token})).await.0,
        "unauthenticated"
    );
    assert_ne!(sign_in(address, "register", named).await.unwrap().player, ana.player);

    let ben = Rookery::connect(format!("http://{address}"))
        .guest("Ben")
        .await
        .unwrap();
    let token = json!({"token": ben.status().account.access_token});
    let elsewhere = Client::open_with(address, Encoding::Json, token).await;
    assert_eq!(ben.export_account().await.unwrap()["name"], "Ben");
    ben.delete_account().await.unwrap();
    assert_eq!(elsewhere.closed().await.reason, "signed_out");
    assert_eq!(ops.get("/v1/players?query=ben").await.1["players"], json!([]));
    assert_eq!(ops.metric("rookery_players_erased_total").await, Some(2.0));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_leader_finishes_an_erasure_that_was_cut_off_and_erases_guests_who_stay_away() {
    let mut cluster = TestCluster::builder(1)
        .short_timing()
        .set("auth.guests_expire_after", "2d")
        .start()
        .await;
    cluster.node_mut(0).kill();
    let mut database = sqlx::SqliteConnection::connect(cluster.store_url()).await.unwrap();
    let planted = "update seen_since set at = 1;
        insert into players (id, name, created_at) values ('00000000000000000000000001', 'Cid', 1);
        insert into erased_players (player, cause, erased_at, due_at) values ('00000000000000000000000002', 'player', 1, 1);
        insert into counters values ('game', '00000000000000000000000001', 'gold', 1, 1), ('game', '00000000000000000000000002', 'gold', 1, 1)";
    sqlx::raw_sql(planted).execute(&mut database).await.unwrap();
    cluster.restart(0).await;
    eventually("nothing is left", async || {
        let left = sqlx::query("select 1 from counters union all select 1 from players");
        left.fetch_all(&mut database).await.unwrap().is_empty()
    })
    .await;
    assert_eq!(cluster.ops(0).metric("rookery_guests_expired_total").await, Some(1.0));
}
