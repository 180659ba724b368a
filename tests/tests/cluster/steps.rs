//! Tests a jump of the database's clock, as when its machine is resumed or its time is set. Nothing that is held under a lease may be lost.

use std::time::Duration;

use rookery_tests::harness::{Client, Encoding, TestCluster, counter, eventually, ledger, until};
use serde_json::{Value, json};
use sqlx::Connection;

/// A wait that is longer than a node's lease plus two scans for matches whose owner's lease has expired.
const A_LEASE_AND_MORE: Duration = Duration::from_secs(13);
const A_SHORT_LEASE_AND_MORE: Duration = Duration::from_secs(8);

/// Sets the clock of the cluster's database an hour ahead of the time of day.
async fn step_forward(cluster: &TestCluster) {
    let url = cluster.store_url();
    let set = if url.starts_with("sqlite:") {
        let mut connection = sqlx::SqliteConnection::connect(url).await.unwrap();
        let sql = "pragma busy_timeout = 30000; begin immediate; drop view clock;
                   create view clock as select cast(round(unixepoch('subsec') * 1000) as integer) + 3600000 as now_ms;
                   commit";
        sqlx::raw_sql(sql).execute(&mut connection).await.map(|_| ())
    } else {
        let mut connection = sqlx::PgConnection::connect(url).await.unwrap();
        let sql = "create or replace view clock as
                       select (extract(epoch from clock_timestamp()) * 1000)::bigint + 3600000 as now_ms";
        sqlx::raw_sql(sql).execute(&mut connection).await.map(|_| ())
    };
    set.unwrap();
}

/// Returns the owner and epoch of each of these matches and of each zone.
async fn owners(cluster: &TestCluster, matches: &[String]) -> Vec<Value> {
    let ops = cluster.ops(0);
    let mut owners = Vec::new();
    for game_match in matches {
        let view = ops.match_view(game_match).await;
        owners.push(json!([view["match"], view["status"], view["owner"], view["epoch"]]));
    }
    owners
}

async fn zones(cluster: &TestCluster) -> Vec<String> {
    let (_, body) = cluster.ops(0).get("/v1/worlds").await;
    let zones = body["worlds"][0]["zones"].as_array().unwrap().clone();
    zones
        .iter()
        .filter_map(|zone| zone["match"].as_str().map(str::to_owned))
        .collect()
}

async fn nobody_loses_anything(cluster: TestCluster, a_lease_and_more: Duration) {
    let nodes = cluster.nodes().len();
    cluster.publish("echo").await;
    cluster.ops(0).publish(counter()).await;
    cluster.ops(0).publish(ledger()).await;
    let ana: Client = cluster.node(0).guest(Encoding::Json).await;
    let mut matches = vec![
        ana.create("ledger").await,
        ana.create("ledger").await,
        ana.create("echo").await,
    ];
    for name in ["hall", "inn", "square"] {
        let fields = json!({"module": "echo", "name": name});
        matches.push(ana.create_with(fields).await.unwrap());
    }
    matches.extend(
        until("the zones run", async || {
            let zones = zones(&cluster).await;
            (zones.len() == 2).then_some(zones)
        })
        .await,
    );
    let hall = matches[3].clone();
    ana.join(&hall).await.unwrap();
    // The nodes have known the clock for longer than a lease, as they mostly have.
    tokio::time::sleep(a_lease_and_more).await;
    let before = owners(&cluster, &matches).await;
    assert!(before.iter().all(|owner| owner[1] == "running"), "{before:?}");

    step_forward(&cluster).await;
    tokio::time::sleep(a_lease_and_more).await;
    assert_eq!(owners(&cluster, &matches).await, before);
    ana.send(&hall, 1, json!("all: still here")).await;
    assert_eq!(ana.push_of("match.data").await["data"], "all: still here");
    for index in 0..nodes {
        let ops = cluster.ops(index);
        eventually("the step is counted", async || {
            ops.metric("rookery_store_clock_steps_total").await == Some(1.0)
        })
        .await;
        assert_eq!(ops.metric("rookery_matches_lost_total").await, Some(0.0));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_alone_takes_nothing_from_itself_when_the_clock_steps() {
    let builder = TestCluster::builder(1)
        .short_timing()
        .set("worlds.w.zones.one", "counter")
        .set("worlds.w.zones.two", "counter");
    nobody_loses_anything(builder.start().await, A_SHORT_LEASE_AND_MORE).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn every_match_and_zone_stays_where_it_is_when_the_databases_clock_steps() {
    // Evening out the nodes would move matches at about the time of the step.
    let builder = TestCluster::builder(2)
        .set("cluster.rebalance", false)
        .set("worlds.w.zones.one", "counter")
        .set("worlds.w.zones.two", "counter");
    let builder = builder.postgres();
    nobody_loses_anything(builder.start().await, A_LEASE_AND_MORE).await;
}
