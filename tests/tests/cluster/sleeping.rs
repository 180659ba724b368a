//! Tests sleeping matches: what wakes them, what state they keep, and what operators can do with them. `scripts/chaos realm --sleep` tests
//! them under crashes.

use std::time::Duration;

use rookery_tests::harness::placed::{command, metric_becomes};
use rookery_tests::harness::{
    Account, Client, Encoding, SqlConnection, TestCluster, eventually, publish_script, until,
};
use serde_json::{Value, json};

use super::outcomes::ends_with;

const SLEEPER: &str = include_str!("../../guests/sleeper/match.js");
const DAY_MS: u64 = 86_400_000;

async fn publish(cluster: &TestCluster, source: &str) {
    let file = cluster.dir().join("match.js");
    std::fs::write(&file, source).unwrap();
    publish_script(cluster, file).await;
}

async fn started(nodes: usize) -> TestCluster {
    let cluster = TestCluster::builder(nodes).short_timing().start().await;
    publish(&cluster, SLEEPER).await;
    cluster
}

async fn device(cluster: &TestCluster, node: usize, account: &Account) -> Client {
    Client::open(cluster.node(node).client_address(), Encoding::Json, account).await
}

async fn player(cluster: &TestCluster) -> (Account, Client) {
    let account = Account::guest(cluster.node(0).client_address()).await;
    let client = device(cluster, 0, &account).await;
    (account, client)
}

async fn view(client: &Client, id: &str) -> Value {
    let is_view = |push: &Value| push["match"] == id && push["data"]["diary"].is_array();
    client.push_where("a view", is_view).await["data"].clone()
}

async fn act(client: &Client, id: &str, input: Value) -> Value {
    client
        .ask("match.send", json!({"match": id, "data": input}))
        .await
        .unwrap();
    view(client, id).await
}

async fn visit(client: &Client, id: &str) -> Value {
    client.join(id).await.unwrap();
    view(client, id).await
}

async fn asleep(cluster: &TestCluster, id: &str) -> Value {
    let sleeps = async || Some(cluster.ops(0).match_view(id).await).filter(|view| view["status"] == "sleeping");
    until("the match sleeps", sleeps).await
}

async fn put_down(cluster: &TestCluster, client: &Client, id: &str) -> Value {
    client.ask("match.detach", json!({"match": id})).await.unwrap();
    asleep(cluster, id).await
}

/// Creates a match, sends it these inputs, and lets it fall asleep. Returns its id.
async fn sleeper(cluster: &TestCluster, client: &Client, inputs: &[Value]) -> String {
    let id = client.create("sleeper").await;
    visit(client, &id).await;
    for input in inputs {
        act(client, &id, input.clone()).await;
    }
    put_down(cluster, client, &id).await;
    id
}

/// Waits until a match has woken and fallen asleep again. `before` is its operator API view from before it woke.
async fn asleep_again(cluster: &TestCluster, before: &Value) -> Value {
    let id = before["match"].as_str().unwrap();
    until("the match has woken", async || {
        Some(asleep(cluster, id).await).filter(|now| now["epoch"] != before["epoch"])
    })
    .await
}

async fn skip(cluster: &TestCluster, id: &str, ms: u64) {
    let (status, answer) = cluster
        .ops(0)
        .post(&format!("/v1/matches/{id}/sleep"), json!({"skip_ms": ms}))
        .await;
    assert_eq!(status, 200, "{answer}");
}

async fn mine(client: &Client, fields: Value) -> Value {
    client.ask("match.mine", fields).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_leaves_its_nodes_and_wakes_with_its_seats_for_a_join_on_any_node() {
    let cluster = started(3).await;
    let (account, ana) = player(&cluster).await;
    let id = ana
        .create_with(json!({"module": "sleeper", "name": "table"}))
        .await
        .unwrap();
    let seat = ana.join(&id).await.unwrap()["seat"].clone();
    view(&ana, &id).await;
    assert!(
        command(&cluster, 1, "match show table")
            .await
            .contains("a player is connected")
    );
    ana.ask("session.close", json!({})).await.unwrap();
    for round in 0..6 {
        let before = asleep(&cluster, &id).await;
        assert_eq!(
            (&before["owner"], &before["backup"], &before["players"]),
            (&json!(""), &Value::Null, &json!(1))
        );
        let ana = device(&cluster, round % 3, &account).await;
        let joined = ana.join(if round % 2 == 0 { "table" } else { &id }).await.unwrap();
        assert_eq!((&joined["seat"], &joined["n"]), (&seat, &json!(round)));
        assert!(joined["seq"].as_u64().unwrap() < 1 << 40, "the same incarnation");
        assert_eq!(view(&ana, &id).await["diary"], json!(Vec::from_iter(0..round)));
        ana.send(&id, round as u64 + 1, json!(["note", round])).await;
        view(&ana, &id).await;
    }
    asleep(&cluster, &id).await;
    for (node, role) in (0..3).flat_map(|node| [(node, "owner"), (node, "backup")]) {
        let sample = format!("rookery_matches{{module=\"sleeper\",role=\"{role}\"}}");
        eventually("no node has it", async || {
            cluster.ops(node).metric(&sample).await.unwrap_or(0.0) == 0.0
        })
        .await;
    }
    assert!(command(&cluster, 2, "status").await.contains("1 matches sleep"));
    assert!(command(&cluster, 2, "match list").await.contains("sleeping"));
    assert!(!command(&cluster, 2, "match list --sleeping none").await.contains(&id));
    metric_becomes(&cluster, 2, "rookery_matches_sleeping", 1.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn timers_wake_a_match_through_a_crash_and_repeating_ones_pause() {
    let mut cluster = started(1).await;
    let (account, ana) = player(&cluster).await;
    let id = sleeper(&cluster, &ana, &[json!(["every", 100]), json!(["after", 7_000])]).await;
    let before = asleep(&cluster, &id).await;
    cluster.node_mut(0).kill();
    cluster.restart(0).await;
    let after = asleep_again(&cluster, &before).await;
    assert!(after["sleep"]["wakes_at"].as_u64().unwrap() > after["sleep"]["since"].as_u64().unwrap() + 365 * DAY_MS);
    let seen = visit(&device(&cluster, 0, &account).await, &id).await;
    assert_eq!(seen["diary"], json!(["rang"]));
    let [now_ms, slept_ms, beats] = ["nowMs", "sleptMs", "beats"].map(|field| seen[field].as_u64().unwrap());
    assert!(
        slept_ms > 2_000 && now_ms > 7_000 && beats <= (now_ms - slept_ms) / 100 + 3,
        "{seen}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_that_wakes_only_to_write_leaves_no_answers_in_the_store() {
    let cluster = started(1).await;
    let (_, ana) = player(&cluster).await;
    let id = sleeper(&cluster, &ana, &[]).await;
    let mut database = SqlConnection::open(cluster.store_url()).await;
    for writes in 1..=3 {
        visit(&ana, &id).await;
        act(&ana, &id, json!(["job", DAY_MS])).await;
        put_down(&cluster, &ana, &id).await;
        assert_eq!(database.number("select count(*) from jobs").await, writes);
        eventually("its answer is forgotten", async || {
            database.number("select count(*) from applied_effects").await == 0
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_move_in_a_game_of_days_does_not_wait_for_the_usual_save() {
    let cluster = TestCluster::builder(1).set("matches.store_every", "10m").start().await;
    publish(&cluster, SLEEPER).await;
    let (_, ana) = player(&cluster).await;
    let id = sleeper(&cluster, &ana, &[]).await;
    visit(&ana, &id).await;
    let mut database = SqlConnection::open(cluster.store_url()).await;
    for number in 0..3 {
        let length = "select coalesce(sum(length(bytes)), 0) from journals";
        let before = database.number(length).await;
        act(&ana, &id, json!(["note", number.to_string().repeat(99)])).await;
        eventually("it is saved", async || database.number(length).await > before + 99).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn timers_and_seats_last_for_longer_than_49_days() {
    let cluster = started(1).await;
    let (_, ana) = player(&cluster).await;
    let long = [("after", 100), ("timer", 110), ("timeout", 120)].map(|(kind, days)| json!([kind, days * DAY_MS]));
    let id = sleeper(&cluster, &ana, &long).await;
    metric_becomes(&cluster, 0, "rookery_match_sleeps_total{outcome=\"imaged\"}", 1.0).await;
    for (days, diary) in [
        (99, json!([])),
        (2, json!(["rang"])),
        (20, json!(["rang", "timer 7", "closure"])),
    ] {
        skip(&cluster, &id, days * DAY_MS).await;
        visit(&ana, &id).await;
        assert_eq!(act(&ana, &id, json!(["look"])).await["diary"], diary);
        put_down(&cluster, &ana, &id).await;
    }
    skip(&cluster, &id, 365 * DAY_MS).await;
    assert_eq!(mine(&ana, json!({})).await["matches"][0]["match"], id);
    skip(&cluster, &id, 2 * DAY_MS).await;
    eventually("the seat has lapsed", async || {
        cluster.ops(0).match_view(&id).await["players"] == 0
    })
    .await;
    assert_eq!(mine(&ana, json!({})).await["matches"], json!([]));
    // Its minute without players goes on in its sleep.
    skip(&cluster, &id, 40_000).await;
    skip(&cluster, &id, 20_000).await;
    eventually("the match has ended", async || {
        cluster.ops(0).match_view(&id).await["status"] == "ended"
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_match_has_slept_through_happens_in_order_and_a_spectator_keeps_no_seat() {
    let cluster = started(1).await;
    let ((_, ana), (_, ben)) = (player(&cluster).await, player(&cluster).await);
    let id = sleeper(
        &cluster,
        &ana,
        &[json!(["after", 3 * DAY_MS]), json!(["after", 400 * DAY_MS])],
    )
    .await;
    ben.ask("match.join", json!({"match": id, "role": "spectator"}))
        .await
        .unwrap();
    view(&ben, &id).await;
    put_down(&cluster, &ben, &id).await;
    skip(&cluster, &id, 366 * DAY_MS).await;
    eventually("her seat has lapsed", async || {
        cluster.ops(0).match_view(&id).await["players"] == 0
    })
    .await;
    assert_eq!(ben.join(&id).await.unwrap()["lasting"], true);
    assert_eq!(
        view(&ben, &id).await["diary"],
        json!(["2 timed-out", "rang", "1 timed-out"])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_that_slept_before_writes_were_lost_wakes_as_a_new_incarnation_once() {
    let cluster = started(1).await;
    let (_, ana) = player(&cluster).await;
    let id = sleeper(&cluster, &ana, &[json!(["note", "kept"])]).await;
    let mut database = SqlConnection::open(cluster.store_url()).await;
    database
        .run("insert into write_losses select 1, slept_at, 0, 0 from sleepers")
        .await;
    for _ in 0..2 {
        assert_eq!(ana.join(&id).await.unwrap()["seq"].as_u64().unwrap() >> 40, 1);
        assert_eq!(view(&ana, &id).await["diary"], json!(["kept"]));
        put_down(&cluster, &ana, &id).await;
        assert_eq!(database.number("select incarnation from matches").await, 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn mail_signals_and_jobs_wake_a_match_once_and_in_order_and_lossy_mail_does_not() {
    let cluster = started(2).await;
    let (_, ana) = player(&cluster).await;
    let id = sleeper(&cluster, &ana, &[]).await;
    let (before, sender) = (asleep(&cluster, &id).await, ana.create("sleeper").await);
    visit(&ana, &sender).await;
    for _ in 0..10 {
        act(
            &ana,
            &sender,
            json!(["tell", {"to": id, "text": "lost", "lossy": true}]),
        )
        .await;
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(cluster.ops(0).match_view(&id).await["epoch"], before["epoch"]);

    let lulling = async {
        loop {
            cluster.ops(1).post(&format!("/v1/matches/{id}/sleep"), json!({})).await;
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    let writing = async {
        for number in 0..40 {
            act(&ana, &sender, json!(["tell", {"to": id, "text": number}])).await;
            tokio::time::sleep(Duration::from_millis(number * 7 % 60)).await;
        }
        put_down(&cluster, &ana, &sender).await;
    };
    tokio::select! { _ = lulling => {}, _ = writing => {} }
    assert!(asleep(&cluster, &id).await["epoch"].as_u64().unwrap() > before["epoch"].as_u64().unwrap() + 4);
    command(&cluster, 1, &format!("match signal {id} 40")).await;
    assert_eq!(visit(&ana, &id).await["diary"], json!(Vec::from_iter(0..=40)));

    act(&ana, &id, json!(["job", 3_000])).await;
    asleep_again(&cluster, &put_down(&cluster, &ana, &id).await).await;
    assert_eq!(
        visit(&ana, &id).await["diary"].as_array().unwrap()[41..],
        [json!("job")]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_player_lists_their_games_without_waking_them_and_has_a_bound_of_their_own() {
    let builder = TestCluster::builder(2).set("limits.created_per_player", 2);
    let cluster = builder.set("limits.sleeping_per_player", 4).start().await;
    publish(&cluster, SLEEPER).await;
    let (account, ana) = player(&cluster).await;
    let mut ids = Vec::new();
    for turn in ["a", "b", "c", "d"] {
        ids.insert(0, sleeper(&cluster, &ana, &[json!(["label", turn])]).await);
    }
    assert_eq!(
        ana.create_with(json!({"module": "sleeper"})).await.unwrap_err().code,
        "match.too_many"
    );
    let refusal = ana.ask("match.quick", json!({"module": "sleeper"})).await.unwrap_err();
    assert_eq!(refusal.code, "match.too_many");
    visit(&ana, &ids[1]).await;
    visit(&ana, &ids[2]).await;
    ana.ask("match.leave", json!({"match": ids[2]})).await.unwrap();
    let (before, phone) = (asleep(&cluster, &ids[3]).await, device(&cluster, 1, &account).await);
    let (mut listed, mut cursor) = (Vec::new(), Value::Null);
    loop {
        let page = mine(&phone, json!({"limit": 2, "cursor": cursor, "module": "sleeper"})).await;
        listed.extend(page["matches"].as_array().unwrap().iter().cloned());
        cursor = page["cursor"].clone();
        if cursor.is_null() {
            break;
        }
    }
    let own = |at: usize, turn, status| json!({"match": ids[at], "module": "sleeper", "label": {"turn": turn}, "status": status});
    assert_eq!(
        listed,
        [own(0, "d", "sleeping"), own(1, "c", "running"), own(3, "a", "sleeping")]
    );
    assert_eq!(mine(&phone, json!({"module": "other"})).await["matches"], json!([]));
    assert_eq!(mine(&player(&cluster).await.1, json!({})).await["matches"], json!([]));

    asleep(&cluster, &ids[2]).await;
    let found = phone
        .ask("match.quick", json!({"module": "sleeper", "resume": true}))
        .await
        .unwrap();
    assert!(!ids.iter().any(|id| found["match"] == *id));
    assert_eq!(cluster.ops(0).match_view(&ids[3]).await["epoch"], before["epoch"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn quick_play_leads_back_to_a_sleeper_with_a_short_grace_period() {
    let cluster = TestCluster::start(1).await;
    publish(&cluster, &SLEEPER.replace("graceMs: YEAR_MS", "graceMs: 120_000")).await;
    let ((account, ana), quick) = (player(&cluster).await, json!({"module": "sleeper", "resume": true}));
    let first = ana.ask("match.quick", quick.clone()).await.unwrap();
    drop(ana);
    asleep(&cluster, first["match"].as_str().unwrap()).await;
    let other = player(&cluster)
        .await
        .1
        .ask("match.quick", quick.clone())
        .await
        .unwrap();
    assert_ne!(other["match"], first["match"]);
    let back = device(&cluster, 0, &account)
        .await
        .ask("match.quick", quick)
        .await
        .unwrap();
    assert_eq!((&back["match"], &back["seat"]), (&first["match"], &first["seat"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn quick_play_leads_back_to_a_match_that_falls_asleep_during_the_search() {
    let cluster = TestCluster::builder(2).short_timing().start().await;
    let source = SLEEPER.replace("graceMs: YEAR_MS", "graceMs: 50, comeBack: true");
    publish(&cluster, &source).await;
    let ((account, mut ana), quick) = (player(&cluster).await, json!({"module": "sleeper", "resume": true}));
    let first = ana.ask("match.quick", quick.clone()).await.unwrap();
    let id = first["match"].as_str().unwrap();
    let order = async || cluster.ops(0).post(&format!("/v1/matches/{id}/sleep"), json!({})).await;
    for round in 0..20 {
        drop(ana);
        eventually("the seat has lapsed, and the match sleeps", async || {
            let view = cluster.ops(0).match_view(id).await;
            view["players"] == 0 && order().await.0 == 200
        })
        .await;
        ana = device(&cluster, round % 2, &account).await;
        let lull = tokio::time::timeout(Duration::from_millis(300), async {
            loop {
                order().await;
            }
        });
        let (back, _) = tokio::join!(ana.ask("match.quick", quick.clone()), lull);
        assert_eq!(back.unwrap()["match"], id, "round {round}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_leads_back_at_the_bound_wakes_no_other_sleeper_and_passes_over_one_that_cannot_wake() {
    let builder = TestCluster::builder(1).set("limits.sleeping_per_player", 2);
    let cluster = builder.start().await;
    publish(&cluster, &SLEEPER.replace("maxSpectators: 1", "comeBack: true")).await;
    let (_, ana) = player(&cluster).await;
    let a = sleeper(&cluster, &ana, &[json!(["label", "a"])]).await;
    let b = sleeper(&cluster, &ana, &[json!(["label", "b"])]).await;
    let before = asleep(&cluster, &b).await;
    let quick = async |turn: &str| {
        let search = json!({"module": "sleeper", "resume": true, "label": {"turn": turn}});
        ana.ask("match.quick", search).await
    };
    assert_eq!(quick("c").await.unwrap_err().code, "match.too_many");
    assert_eq!(quick("a").await.unwrap()["match"], a);
    assert_eq!(cluster.ops(0).match_view(&b).await["epoch"], before["epoch"]);

    put_down(&cluster, &ana, &a).await;
    visit(&ana, &b).await;
    act(&ana, &b, json!(["label", "a"])).await;
    act(&ana, &b, json!(["expire", DAY_MS])).await;
    put_down(&cluster, &ana, &b).await;
    skip(&cluster, &b, 2 * DAY_MS).await;
    assert_eq!(quick("a").await.unwrap()["match"], a);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_that_cannot_read_the_sleepers_fails_and_gives_no_second_game() {
    let cluster = TestCluster::builder(1).start().await;
    publish(&cluster, &SLEEPER.replace("maxSpectators: 1", "comeBack: true")).await;
    let (_, ana) = player(&cluster).await;
    let id = sleeper(&cluster, &ana, &[]).await;
    let search = json!({"module": "sleeper", "resume": true});
    let mut sql = SqlConnection::open(cluster.store_url()).await;
    sql.run("alter table sleepers rename column awaited to hidden").await;
    let answer = ana.ask("match.quick", search.clone()).await;
    assert!(answer.is_err(), "{answer:?}");
    sql.run("alter table sleepers rename column hidden to awaited").await;
    assert_eq!(ana.ask("match.quick", search).await.unwrap()["match"], id);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transfer_into_a_sleeper_says_that_the_seat_lasts() {
    let cluster = started(1).await;
    let ((_, ana), (_, ben)) = (player(&cluster).await, player(&cluster).await);
    let (to, from) = (sleeper(&cluster, &ben, &[]).await, ana.create("sleeper").await);
    visit(&ana, &from).await;
    ana.send(&from, 1, json!(["go", to])).await;
    let moved = ana.push_where("the move", |push| push["type"] == "match.moved").await;
    assert_eq!((&moved["to"], &moved["lasting"]), (&json!(to), &json!(true)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_players_list_has_a_match_while_it_wakes_and_falls_asleep() {
    let cluster = started(1).await;
    let (_, ana) = player(&cluster).await;
    let id = sleeper(&cluster, &ana, &[]).await;
    let toss = async {
        for order in ["wake", "sleep"].repeat(150) {
            let path = format!("/v1/matches/{id}/{order}");
            cluster.ops(0).post(&path, json!({})).await;
        }
    };
    let list = async {
        loop {
            match ana.ask("match.mine", json!({})).await {
                Ok(page) => assert_eq!(page["matches"][0]["match"], id),
                Err(refusal) => assert_eq!(refusal.code, "rate_limited"),
            }
        }
    };
    tokio::select! {
        () = toss => {}
        () = list => {}
    }
    assert!(asleep(&cluster, &id).await["epoch"].as_u64() > Some(20));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_wakes_no_sleeper_and_reaches_each_before_its_timer_unless_it_is_rolled_back() {
    let mut cluster = started(1).await;
    let (account, ana) = player(&cluster).await;
    let timed = sleeper(&cluster, &ana, &[json!(["after", DAY_MS])]).await;
    let [refusing, failing, spared] = [
        sleeper(&cluster, &ana, &[json!(["note", "refuses"])]).await,
        sleeper(&cluster, &ana, &[]).await,
        sleeper(&cluster, &ana, &[]).await,
    ];
    let before = asleep(&cluster, &timed).await;
    let second = (SLEEPER.replace("EDITION = 1", "EDITION = 2"))
        .replace("if (this.isUnloadable)", "if (this.diary.includes('refuses'))")
        .replace(
            "if (what === \"note\")",
            "if (what === 'fail') throw new Error('no'); if (what === 'note')",
        );
    publish(&cluster, &second).await;
    assert!(
        command(&cluster, 0, "match upgrade --all --wait 0s")
            .await
            .contains("4 sleep, and are upgraded when they wake")
    );
    let waiting = asleep(&cluster, &timed).await;
    assert!(
        waiting["epoch"] == before["epoch"] && waiting["sleep"]["upgrades_to"].is_string(),
        "{waiting}"
    );

    // Its timer is overdue when it wakes.
    let mut database = SqlConnection::open(cluster.store_url()).await;
    cluster.node_mut(0).kill();
    let due = sleeper_timer_due(&mut database, &timed).await;
    cluster.restart(0).await;
    let ana = device(&cluster, 0, &account).await;
    assert_eq!(asleep_again(&cluster, &due).await["version"], "2.0.0");
    assert_eq!(visit(&ana, &timed).await["diary"], json!(["edition 2"]));

    assert_eq!(visit(&ana, &refusing).await["diary"], json!(["refuses"]));
    assert!(put_down(&cluster, &ana, &refusing).await["sleep"]["upgrades_to"].is_null());

    assert_eq!(visit(&ana, &failing).await["diary"], json!(["edition 2"]));
    put_down(&cluster, &ana, &failing).await;
    skip(&cluster, &failing, DAY_MS).await;
    visit(&ana, &failing).await;
    eventually("it returns to its old version", async || {
        let _ = ana.ask("match.send", json!({"match": failing, "data": ["fail"]})).await;
        cluster.ops(0).match_view(&failing).await["version"] == "1.0.0"
    })
    .await;

    command(&cluster, 0, "module rollback sleeper").await;
    assert_eq!(visit(&ana, &spared).await["diary"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sleepers_upgrade_outlasts_a_crash_at_its_wake_and_a_failed_one_is_shown_until_one_succeeds() {
    let mut cluster = started(1).await;
    let (_, ana) = player(&cluster).await;
    let [refusing, crashing] = [
        sleeper(&cluster, &ana, &[json!(["note", "refuses"])]).await,
        sleeper(&cluster, &ana, &[]).await,
    ];
    let second = SLEEPER.replace("EDITION = 1", "EDITION = 2");
    publish(
        &cluster,
        &second.replace("if (this.isUnloadable)", "if (this.diary.includes('refuses'))"),
    )
    .await;
    command(&cluster, 0, "match upgrade --all --wait 0s").await;
    assert!(!command(&cluster, 0, "status").await.contains("not upgraded"));

    // The node gets as far as the claim.
    let mut database = SqlConnection::open(cluster.store_url()).await;
    database
        .run("create trigger kept before update of digest on matches begin select raise(ignore); end")
        .await;
    command(&cluster, 0, &format!("match wake {crashing}")).await;
    cluster.node_mut(0).kill();
    database.run("drop trigger kept").await;
    cluster.restart(0).await;
    eventually("it is upgraded after all", async || {
        cluster.ops(0).match_view(&crashing).await["version"] == "2.0.0"
    })
    .await;

    command(&cluster, 0, &format!("match wake {refusing}")).await;
    let line = format!("not upgraded: match {refusing} of sleeper");
    eventually("the status has the failure", async || {
        command(&cluster, 0, "status").await.contains(&line)
    })
    .await;
    let has_failed = async || {
        command(&cluster, 0, &format!("match show {refusing}"))
            .await
            .contains("upgrade_failed")
    };
    eventually("the match has the failure", &has_failed).await;
    publish(&cluster, &SLEEPER.replace("EDITION = 1", "EDITION = 3")).await;
    command(&cluster, 0, &format!("match upgrade {refusing}")).await;
    assert!(!has_failed().await);
    asleep(&cluster, &refusing).await;
    assert!(!has_failed().await);
    assert!(!command(&cluster, 0, "status").await.contains("not upgraded"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_version_that_sleepers_are_to_get_stays_and_an_upgrade_fails_for_one_that_cannot_wake() {
    let cluster = started(1).await;
    let (_, ana) = player(&cluster).await;
    let [waiting, damaged] = [sleeper(&cluster, &ana, &[]).await, sleeper(&cluster, &ana, &[]).await];
    publish(&cluster, &SLEEPER.replace("EDITION = 1", "EDITION = 2")).await;
    command(&cluster, 0, "match upgrade --all --wait 0s").await;
    publish(&cluster, &SLEEPER.replace("EDITION = 1", "EDITION = 3")).await;
    let second = asleep(&cluster, &waiting).await["sleep"]["upgrades_to"].take();
    let remove = format!("module remove sleeper@{}", second.as_str().unwrap());
    ends_with(&cluster, &remove, 1, &["rookery match upgrade --all --module sleeper"]).await;

    let mut database = SqlConnection::open(cluster.store_url()).await;
    database
        .run(&format!(
            "update sleepers set state = substr(state, 1, 99) where match_id = '{damaged}'"
        ))
        .await;
    ends_with(&cluster, &format!("match wake {damaged}"), 1, &[]).await;
    let left = format!("match {damaged} keeps its version: it sleeps and cannot be woken");
    ends_with(&cluster, "match upgrade --all --module sleeper", 1, &[&left]).await;
    let removed = async || {
        cluster
            .ops(0)
            .delete(&remove.replace("module remove ", "/v1/modules/"))
            .await
            .0
            == 200
    };
    eventually("no sleeper is to get it any more", removed).await;
}

/// Makes a sleeping match's alarm due now, so that it wakes. Returns the fields of its view that [`asleep_again`] reads.
async fn sleeper_timer_due(database: &mut SqlConnection, id: &str) -> Value {
    database
        .run(&format!("update sleepers set wake_at = 0 where match_id = '{id}'"))
        .await;
    json!({"match": id, "epoch": database.number(&format!("select epoch from matches where id = '{id}'")).await})
}

#[tokio::test(flavor = "multi_thread")]
async fn a_state_that_does_not_load_is_kept_as_an_image_and_one_that_is_damaged_is_reported() {
    let cluster = started(1).await;
    let (_, ana) = player(&cluster).await;
    let kept = sleeper(&cluster, &ana, &[json!(["note", "kept"]), json!(["unloadable"])]).await;
    let damaged = sleeper(&cluster, &ana, &[]).await;
    assert_eq!(visit(&ana, &kept).await["diary"], json!(["kept"]));

    let mut database = SqlConnection::open(cluster.store_url()).await;
    database
        .run(&format!(
            "update sleepers set state = substr(state, 1, 99) where match_id = '{damaged}'"
        ))
        .await;
    for failures in 1..=5 {
        sleeper_timer_due(&mut database, &damaged).await;
        eventually("its alarm fails", async || {
            database.number("select max(failures) from sleepers").await == failures
        })
        .await;
        let again = database
            .number("select count(*) from sleepers where failures > 0 and wake_at > 0")
            .await;
        assert_eq!(again, i64::from(failures < 5));
    }
    assert_eq!(ana.join(&damaged).await.unwrap_err().code, "module.invalid");
    act(&ana, &kept, json!(["tell", {"to": damaged, "text": "hello"}])).await;
    ana.push_where("the refusal", |push| push["data"]["error"] == "refused")
        .await;
    assert!(
        command(&cluster, 0, "status")
            .await
            .contains("1 sleeping matches cannot be woken")
    );
    assert!(
        command(&cluster, 0, "match list --sleeping unwakeable")
            .await
            .contains(&damaged)
    );
    assert!(
        command(&cluster, 0, &format!("match show {damaged}"))
            .await
            .contains("its state cannot be read")
    );
    metric_becomes(&cluster, 0, "rookery_matches_unwakeable", 1.0).await;
    command(&cluster, 0, &format!("match end {damaged}")).await;
    assert_eq!(database.number("select count(*) from sleepers").await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ban_and_an_erasure_take_the_lasting_seats_of_a_player_asleep_or_awake() {
    let cluster = started(2).await;
    let (_, ana) = player(&cluster).await;
    for is_erased in [false, true] {
        let ((_, eve), id) = (player(&cluster).await, sleeper(&cluster, &ana, &[]).await);
        let awake = ana.create("sleeper").await;
        visit(&ana, &awake).await;
        for id in [&id, &awake] {
            visit(&eve, id).await;
            eve.ask("match.detach", json!({"match": id})).await.unwrap();
        }
        let before = asleep(&cluster, &id).await;
        let (status, answer) = match is_erased {
            true => cluster.ops(1).delete(&format!("/v1/players/{}", eve.player())).await,
            false => {
                cluster
                    .ops(1)
                    .put(
                        &format!("/v1/players/{}/ban", eve.player()),
                        json!({"reason": "spam"}).to_string(),
                    )
                    .await
            }
        };
        assert_eq!(status, 200, "{answer}");
        assert_eq!(asleep_again(&cluster, &before).await["players"], 1);
        assert_eq!(visit(&ana, &id).await["diary"], json!(["2 kicked"]));
        assert_eq!(act(&ana, &awake, json!(["look"])).await["diary"], json!(["2 kicked"]));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_world_is_online_while_its_zones_sleep_and_a_plot_sleeps_instead_of_ending() {
    let realm =
        include_str!("../../guests/realm/match.js").replace("graceMs: 60000", "graceMs: 600000, sleepAfterMs: 200");
    let mut builder = TestCluster::builder(1).short_timing();
    for (key, value) in [
        ("town", "realm"),
        ("plot-*.module", "realm"),
        ("cave-*.module", "realm"),
        ("cave-*.empty_after", "6s"),
    ] {
        builder = builder.set(&format!("worlds.w.zones.{key}"), value);
    }
    let mut cluster = builder.set("matches.empty_after", "1s").start().await;
    publish(&cluster, &realm).await;
    let world = async |cluster: &TestCluster| cluster.ops(0).get("/v1/worlds").await.1["worlds"][0].clone();
    eventually("the town sleeps", async || {
        world(&cluster).await["zones"][0]["state"] == "sleeping"
    })
    .await;
    assert_eq!(world(&cluster).await["online"], true);
    metric_becomes(&cluster, 0, "rookery_zones{state=\"sleeping\"}", 1.0).await;

    let (account, ana) = player(&cluster).await;
    let mut zone = ana.ask("world.enter", json!({"world": "w"})).await.unwrap()["match"].clone();
    let mut visited = Vec::new();
    for to in ["plot-1", "cave-1", "town", "plot-1"] {
        ana.ask("match.send", json!({"match": zone, "data": ["spend"]}))
            .await
            .unwrap();
        ana.tell("match.send", json!({"match": zone, "data": ["go", to]})).await;
        let left = std::mem::replace(&mut zone, ana.push_of("match.moved").await["to"].clone());
        asleep(&cluster, left.as_str().unwrap()).await;
        visited.push(zone.as_str().unwrap().to_owned());
    }
    assert_eq!(visited[0], visited[3]);
    eventually("the cave has ended", async || {
        cluster.ops(0).match_view(&visited[1]).await["status"] == "ended"
    })
    .await;

    // She keeps her seat and her gold in a zone that sleeps, is woken, and crashes at once.
    put_down(&cluster, &ana, &visited[0]).await;
    command(&cluster, 0, "match wake w/plot-1").await;
    cluster.node_mut(0).kill();
    cluster.restart(0).await;
    asleep(&cluster, &visited[0]).await;
    let ana = device(&cluster, 0, &account).await;
    assert_eq!(
        ana.ask("world.enter", json!({"world": "w"})).await.unwrap()["match"],
        zone
    );
    ana.tell("match.send", json!({"match": zone, "data": ["look"]})).await;
    assert_eq!(
        ana.push_where("her gold", |push| push["data"]["look"].is_number())
            .await["data"]["look"],
        96
    );
}
