//! Tests matches that each end with a reward, a score and a webhook, while nodes are killed, the database is cut off and answers to COMMIT
//! are lost. Half of the matches are `replicated` and half `stored`. Afterwards the match records, the counter ledger, the leaderboards and
//! the webhook receiver must agree exactly.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::body::Bytes;
use axum::http::HeaderMap;
use rookery_test_proxy::Trouble;
use rookery_tests::harness::{Ops, TestCluster, publish_script, until_within};
use serde_json::{Value, json};
use sqlx::{Connection, PgConnection};

use super::crowd::three_nodes;
use super::report::{self, seconds, size};

const SCRIPT: &str = include_str!("../../guests/prize/match.ts");
const SECRET: &str = "whsec_cHJpemVzLXByaXplcy1wcml6ZXMtcHJpemVz";
const MODULES: [&str; 2] = ["prize", "kept"];
const CREATORS: usize = 20;

/// For each match, the `webhook-id` of each delivery that was verified.
type Verified = Arc<Mutex<BTreeMap<String, Vec<String>>>>;

/// The matches whose creation was answered.
type Created = Arc<Mutex<BTreeSet<String>>>;

async fn receiver() -> (String, Verified) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (url, verified) = (
        format!("http://{}/", listener.local_addr().unwrap()),
        Verified::default(),
    );
    let noted = Arc::clone(&verified);
    let receive = async move |headers: HeaderMap, body: Bytes| {
        standardwebhooks::Webhook::new(SECRET)
            .unwrap()
            .verify(&body, &headers)
            .unwrap();
        let body: Value = serde_json::from_slice(&body).unwrap();
        let (game_match, id) = (
            body["data"]["match"].as_str().unwrap(),
            headers["webhook-id"].to_str().unwrap(),
        );
        noted
            .lock()
            .unwrap()
            .entry(game_match.into())
            .or_default()
            .push(id.into());
    };
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(receive)).into_future());
    (url, verified)
}

/// Creates matches on random nodes until `left` is used up. A request that fails may have created one too.
async fn create(nodes: Arc<Mutex<Vec<SocketAddr>>>, left: Arc<AtomicUsize>, created: Created) {
    while let Ok(no) = left.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1)) {
        let request = json!({"module": MODULES[no % 2], "params": {"winner": format!("player {}", no % 97)}});
        let id = loop {
            tokio::time::sleep(Duration::from_millis(rand::random_range(0..400))).await;
            let node = nodes.lock().unwrap()[rand::random_range(0..3)];
            if let Ok((200, answer)) = Ops::new(node).post_text("/v1/matches", request.clone()).await {
                break serde_json::from_str::<Value>(&answer).unwrap()["match"]
                    .as_str()
                    .unwrap()
                    .to_owned();
            }
        };
        created.lock().unwrap().insert(id);
    }
}

/// Fails if a match is lost whose creator was told that it exists. `logs` are those of nodes that have died.
async fn none_is_lost(cluster: &TestCluster, database: &mut PgConnection, created: &Created, logs: &[String]) {
    let lost = "select concat_ws(' ', id, module, status, reason, epoch, owner, backup, created_at), 0::bigint
                from matches where status in ('lost', 'failed')";
    for row in pairs(database, lost).await.keys() {
        if created.lock().unwrap().contains(&row[..26]) {
            let logs = logs
                .iter()
                .cloned()
                .chain(cluster.nodes().iter().map(|node| node.log()));
            let logs = logs.collect::<Vec<_>>().join("\n");
            let lines: Vec<_> = logs.lines().filter(|line| line.contains(&row[..26])).collect();
            panic!("{row}: {lines:#?}");
        }
    }
}

async fn pairs(database: &mut PgConnection, query: &'static str) -> BTreeMap<String, i64> {
    let rows: Vec<(String, i64)> = sqlx::query_as(query).fetch_all(database).await.unwrap();
    rows.into_iter().collect()
}

/// Asserts that no match is half committed right now: each has either ended with both its ledger entry and its score, or has neither.
async fn none_is_half_done(database: &mut PgConnection) {
    let torn = "select m.id, 0::bigint from matches m
                left join ledger l on l.source = 'match:' || m.id
                left join board_scores s on s.board = 'paid' and s.owner = m.id
                where (m.status = 'ended') <> (l.source is not null) or (m.status = 'ended') <> (s.owner is not null)";
    assert_eq!(pairs(database, torn).await, BTreeMap::new());
}

async fn wait_for_backups(cluster: &TestCluster, database: &mut PgConnection) {
    cluster.settled().await;
    let stranded = "select concat_ws(' ', m.id, module, status, epoch, owner, owner_generation, backup, backup_generation), 0::bigint
                    from matches m where ended_at is null and created_at < (select now_ms - 3000 from clock) and (
                        not exists (select 1 from nodes n where (n.name, n.generation) = (m.owner, m.owner_generation))
                        or not exists (select 1 from nodes n where (n.name, n.generation) = (m.backup, m.backup_generation)))";
    for _ in 0..600 {
        if pairs(database, stranded).await.is_empty() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let rows = pairs(database, stranded).await;
    let first = rows.keys().next().map_or("", |row| &row[..26]);
    let lines: Vec<_> = cluster.nodes().iter().map(|node| node.log_lines(first)).collect();
    panic!("matches are without two living nodes: {rows:#?} {lines:#?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn prizes_are_paid_once_and_with_the_end() {
    let (url, verified) = receiver().await;
    let builder = three_nodes().postgres().set("modules.kept.namespace", "prize");
    let builder = builder
        .set("endpoints.studio.url", url)
        .set("endpoints.studio.private", true);
    let builder = builder.set("endpoints.studio.secret", SECRET);
    let mut cluster = size(builder.clone().short_timing(), builder).start().await;
    let mut lines = Vec::new();
    for node in 0..3 {
        lines.push(cluster.restart_behind_proxy(node, Duration::ZERO).await);
    }
    for (name, durability) in MODULES.into_iter().zip(["replicated", "stored"]) {
        let (file, script) = (cluster.dir().join("match.ts"), SCRIPT.replace("replicated", durability));
        std::fs::write(&file, script.replace("\"prize\"", &format!("{name:?}"))).unwrap();
        publish_script(&cluster, file).await;
    }
    let mut database = PgConnection::connect(cluster.store_url()).await.unwrap();
    let nodes = Arc::new(Mutex::new(
        cluster
            .nodes()
            .iter()
            .map(|node| node.ops_address())
            .collect::<Vec<_>>(),
    ));
    let left = Arc::new(AtomicUsize::new(size(200, 10_000)));
    let (created, mut logs) = (Created::default(), Vec::new());
    let creators = (0..CREATORS).map(|_| tokio::spawn(create(nodes.clone(), left.clone(), created.clone())));
    let creators: Vec<_> = creators.collect();

    let trouble = |trouble| lines.iter().for_each(|line| line.set(trouble));
    let mut kills = 0;
    while kills == 0 || size(false, left.load(Ordering::Relaxed) > 0) {
        seconds(1, 6).await;
        trouble(Some(
            [Trouble::LosesAnswers, Trouble::LosesAnswers, Trouble::WithholdsAnswers][kills % 3],
        ));
        seconds(1, 3).await;
        let victim = rand::random_range(0..3);
        // Every other node dies while the database is away, with ends that it could not write.
        if kills % 2 == 0 {
            trouble(Some([Trouble::Closed, Trouble::Silent][kills / 2 % 2]));
            seconds(1, 3).await;
        }
        cluster.node_mut(victim).kill();
        kills += 1;
        seconds(1, 2).await;
        none_is_half_done(&mut database).await;
        trouble(None);
        seconds(0, 2).await;
        let seed = cluster.node((victim + 1) % 3).peer_address();
        cluster.node_mut(victim).next_life().set("cluster.seeds", seed);
        logs.push(cluster.node(victim).log());
        cluster.restart(victim).await;
        nodes.lock().unwrap()[victim] = cluster.node(victim).ops_address();
        wait_for_backups(&cluster, &mut database).await;
        none_is_lost(&cluster, &mut database, &created, &logs).await;
    }
    futures_util::future::try_join_all(creators).await.unwrap();
    let created = created.lock().unwrap().clone();
    let open = "select count(*) + (select count(*) from jobs) from matches where ended_at is null";
    until_within(
        Duration::from_secs(120),
        "all matches are over, and all webhooks delivered",
        async || {
            let mut database = PgConnection::connect(cluster.store_url()).await.unwrap();
            let open: i64 = sqlx::query_scalar(open).fetch_one(&mut database).await.unwrap();
            (open == 0).then_some(())
        },
    )
    .await;

    none_is_half_done(&mut database).await;
    let ended = pairs(
        &mut database,
        "select id, 1::bigint from matches where status = 'ended'",
    )
    .await;
    let missing: Vec<_> = created.iter().filter(|id| !ended.contains_key(*id)).collect();
    let others = "select concat(status, ': ', reason), count(*) from matches where status <> 'ended' group by 1";
    let others = pairs(&mut database, others).await;
    assert!(
        missing.is_empty(),
        "{} did not end, first {:?}; {others:?}",
        missing.len(),
        missing[0]
    );
    for of_match in [
        "select substr(source, 7), sum(amount)::bigint / 10 from ledger group by 1",
        "select owner, score from board_scores where board = 'paid'",
    ] {
        assert!(pairs(&mut database, of_match).await == ended, "{of_match}");
    }
    let wins = "select convert_from(outcome, 'utf8')::json ->> 'winner', count(*) from matches where status = 'ended' group by 1";
    let wins = pairs(&mut database, wins).await;
    for of_player in [
        "select owner, value / 10 from counters",
        "select owner, count(*) from ledger group by 1",
        "select owner, score from board_scores where board = 'wins'",
    ] {
        assert_eq!(pairs(&mut database, of_player).await, wins, "{of_player}");
    }
    let verified = verified.lock().unwrap();
    assert!(
        verified.keys().eq(ended.keys()),
        "each match has its webhook, and no other has one"
    );
    assert!(
        verified.values().all(|ids| ids.iter().all(|id| *id == ids[0])),
        "a repeat has the same id"
    );
    let repeats = verified.values().map(Vec::len).sum::<usize>() - verified.len();
    println!("rows of matches whose creation had failed, and that never ran: {others:?}");
    let counts = [created.len(), ended.len(), kills, kills.div_ceil(2), repeats];
    report::row("prizes", &counts.map(|count| count.to_string()));
}
