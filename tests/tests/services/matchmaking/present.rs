//! Tests that only connected players are matched, and that a player who waits for an opponent is told when the opponent does not show up.

use std::time::Duration;

use rookery_tests::harness::{Account, Client, Encoding, PATIENCE, SqlConnection, eventually};
use serde_json::json;
use sqlx::Connection as _;

use super::{duels, hears, queue};

/// How long to wait to be sure that a ticket is not matched: five scans of the matchmaker's pool.
const A_WHILE: Duration = Duration::from_secs(1);

async fn is_not_matched(client: &Client) {
    let until = tokio::time::Instant::now() + A_WHILE;
    while let Ok(push) = client
        .next_push_within(until.saturating_duration_since(tokio::time::Instant::now()))
        .await
    {
        let push = push.expect("the connection is open");
        assert_ne!(push["type"], "queue.matched", "{push}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn who_has_closed_the_session_is_not_matched_before_they_are_back() {
    let cluster = duels(2).start().await;
    cluster.publish("duel").await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let ticket = queue(&ana, "duel", json!({})).await;
    ana.ask("session.close", json!({})).await.unwrap();
    // The store hears of it behind the answer.
    let mut store = sqlx::SqliteConnection::connect(cluster.store_url()).await.unwrap();
    eventually("the store misses her", async || {
        let seen_at = sqlx::query_scalar::<_, i64>("select seen_at from tickets");
        seen_at.fetch_one(&mut store).await.unwrap() == 0
    })
    .await;
    let ben = cluster.node(1).guest(Encoding::Json).await;
    queue(&ben, "duel", json!({})).await;
    is_not_matched(&ben).await;
    // The ticket is still hers.
    let back = json!({"resume": {"token": ana.opened()["resume_token"]}});
    let ana = Client::open_with(cluster.node(0).client_address(), Encoding::Json, back).await;
    let matched = hears(&ana, "queue.matched", |_| true).await;
    assert_eq!(matched["ticket"], ticket);
    hears(&ben, "queue.matched", |told| told["match"] == matched["match"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn who_is_told_that_they_wait_already_is_matched_with_that_ticket() {
    let cluster = duels(2).start().await;
    cluster.publish("duel").await;
    let account = Account::guest(cluster.node(0).client_address()).await;
    let open = |node| Client::open(cluster.node(node).client_address(), Encoding::Json, &account);
    let (ana, elsewhere) = (open(0).await, open(1).await);
    tokio::time::sleep(Duration::from_millis(300)).await;
    // Node 0 knows nothing of this ticket, as after a request that the store answered too late.
    let ticket = queue(&elsewhere, "duel", json!({})).await;
    elsewhere.ask("session.close", json!({})).await.unwrap();
    tokio::time::sleep(Duration::from_millis(600)).await;
    let refused = ana.ask("queue.join", json!({"queue": "duel"})).await.unwrap_err();
    assert_eq!(refused.code, "queue.already_waiting");
    let ben = cluster.node(1).guest(Encoding::Json).await;
    queue(&ben, "duel", json!({})).await;
    assert_eq!(hears(&ana, "queue.matched", |_| true).await["ticket"], ticket);
}

#[tokio::test(flavor = "multi_thread")]
async fn who_leaves_the_queue_when_matched_already_leaves_a_free_seat() {
    let cluster = duels(2).set("queues.duel.open", true).start().await;
    cluster.publish("duel").await;
    let [ana, ben, cleo] = [0, 1, 1].map(|node| cluster.node(node).guest(Encoding::Json));
    let (ana, ben, cleo) = (ana.await, ben.await, cleo.await);
    queue(&ana, "duel", json!({})).await;
    let ticket = queue(&ben, "duel", json!({})).await;
    let target = hears(&ana, "queue.matched", |_| true).await["match"].clone();
    let target = target.as_str().unwrap();
    ana.join(target).await.unwrap();
    assert_eq!(cleo.join(target).await.unwrap_err().code, "match.full");
    ben.ask("queue.leave", json!({"ticket": ticket})).await.unwrap();
    // Without a word from ben it is free after 30 s.
    let free = tokio::time::timeout(Duration::from_secs(10), async {
        eventually("the seat is free", async || cleo.join(target).await.is_ok()).await;
    });
    free.await.expect("at once");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_party_s_leader_hears_whom_the_queue_waits_for() {
    // The party must not fill a match, or it can be matched before its leader has left the queue.
    let cluster = duels(2)
        .set("queues.trio.module", "echo")
        .set("queues.trio.min_players", 3)
        .set("queues.trio.max_players", 3)
        .start()
        .await;
    cluster.publish("echo").await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let ben = cluster.node(1).guest(Encoding::MsgPack).await;
    let party = ana.ask("party.create", json!({})).await.unwrap();
    ben.ask("party.join", json!({"code": party["code"]})).await.unwrap();
    let asked = json!({"queue": "trio", "party": party["code"]});
    let joined = ana.ask("queue.join", asked.clone()).await.unwrap();
    assert_eq!(joined.get("absent"), None, "both are here");
    ana.ask("queue.leave", json!({"ticket": joined["ticket"]}))
        .await
        .unwrap();
    ben.ask("session.close", json!({})).await.unwrap();
    eventually("ben is missed", async || {
        let joined = ana.ask("queue.join", asked.clone()).await.unwrap();
        ana.ask("queue.leave", json!({"ticket": joined["ticket"]}))
            .await
            .unwrap();
        joined["absent"] == json!([ben.player()])
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tickets_that_wait_or_are_matched_outlast_a_stop_that_is_longer_than_their_time() {
    let mut cluster = duels(1)
        .set("queues.duel.module", "arena")
        .set("queues.duel.max_players", 4)
        .set("queues.duel.min_players", 4)
        .start()
        .await;
    cluster.publish("arena").await;
    let mut players = Vec::new();
    for _ in 0..6 {
        players.push(cluster.node(0).guest(Encoding::Json).await);
    }
    let party = players[0].ask("party.create", json!({})).await.unwrap();
    players[1]
        .ask("party.join", json!({"code": party["code"]}))
        .await
        .unwrap();
    let waiting = queue(&players[0], "duel", json!({"mode": "rare"})).await;
    let mut matched = String::new();
    for player in &players[2..] {
        matched = queue(player, "duel", json!({"mode": "usual"})).await;
    }
    hears(&players[5], "queue.matched", |_| true).await;
    let mut database = SqlConnection::open(cluster.store_url()).await;
    let running = "select count(*) from matches where status = 'running'";
    eventually("their match runs", async || database.number(running).await == 1).await;
    cluster.node_mut(0).terminate();
    cluster.node_mut(0).exited(PATIENCE).await;
    // The stop lasts 75 s. One player had closed the session before, and that ticket shows when a sweep has run.
    let aging = format!(
        "update tickets set created_at = created_at - 75000, seen_at = seen_at - 75000, expires_at = expires_at - 75000,
             matched_at = matched_at - 75000;
         update party_members set seen_at = seen_at - 75000;
         update matches set started_at = started_at - 75000;
         update tickets set state = 'waiting', match_id = null, seen_at = 0 where player = '{}'",
        players[2].player()
    );
    database.run(&aging).await;

    cluster.restart(0).await;
    let expired = "select count(*) from tickets where state = 'expired'";
    eventually("the tickets are swept", async || database.number(expired).await > 0).await;
    assert_eq!(database.number(expired).await, 1);
    for (player, ticket) in [(0, &waiting), (5, &matched)] {
        let back = json!({"resume": {"token": players[player].opened()["resume_token"]}});
        let back = Client::open_with(cluster.node(0).client_address(), Encoding::Json, back).await;
        back.ask("queue.status", json!({"ticket": ticket})).await.unwrap();
        let renewed = format!(
            "select count(*) from tickets where id = '{waiting}' and expires_at > seen_at + 15000 and seen_at > created_at + 75000"
        );
        eventually("the stop does not count against the party's ticket", async || {
            database.number(&renewed).await == 1
        })
        .await;
    }
}
