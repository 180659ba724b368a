//! Three nodes in two regions: matches are formed of players who are near each other, run near them, and stay there.

use rookery_tests::harness::{Client, Encoding, TestCluster, eventually, mirror, until};
use serde_json::{Value, json};

use rookery_tests::harness::placed::{command, pair};

async fn queued(cluster: &TestCluster, node: usize, queue: &str, rtt: Value) -> Client {
    let client = cluster.node(node).guest(Encoding::MsgPack).await;
    client
        .ask("queue.join", json!({"queue": queue, "rtt": rtt}))
        .await
        .unwrap();
    client
}

/// The match that these two players are sent to, and its node.
async fn met(cluster: &TestCluster, players: [&Client; 2]) -> (String, usize) {
    let id = players[0].push_of("queue.matched").await["match"].clone();
    assert_eq!(players[1].push_of("queue.matched").await["match"], id);
    let id = id.as_str().unwrap().to_owned();
    let owner = owner_of(cluster, &id).await;
    (id, owner)
}

async fn owner_of(cluster: &TestCluster, id: &str) -> usize {
    cluster.index_of(cluster.ops(0).match_view(id).await["owner"].as_str().unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn matches_run_in_the_region_of_their_players_and_stay_there() {
    let mut builder = TestCluster::builder(3);
    for (node, region) in ["eu", " EU", "us"].into_iter().enumerate() {
        builder = builder.set_on(node, "node.region", region);
    }
    let builder = builder
        .set("queues.near.module", "mirror")
        .set("queues.near.rtt.widen", "0s");
    let builder = builder
        .set("queues.wide.module", "mirror")
        .set("queues.wide.rtt.every", "100ms");
    let cluster = builder.start().await;
    cluster.ops(0).publish(mirror()).await;
    let asking = cluster.node(2).guest(Encoding::Json).await;
    let listed = asking.ask("region.list", json!({})).await.unwrap();
    let size = |region: &Value| (region["region"].clone(), region["nodes"].as_array().unwrap().len());
    let sizes: Vec<_> = listed["regions"].as_array().unwrap().iter().map(size).collect();
    assert_eq!(sizes, [(json!("eu"), 2), (json!("us"), 1)]);
    assert_eq!(cluster.ops(0).get("/v1/cluster").await.1["nodes"][2]["region"], "us");
    assert!(command(&cluster, 0, "status").await.contains("REGION"));

    // Each is connected to the other region, and the two oldest are far from each other.
    let (in_eu, in_us) = (json!({"eu": 20, "us": 120}), json!({"eu": 140, "US": 30, "moon": 1}));
    let ana = queued(&cluster, 2, "near", in_eu.clone()).await;
    let ben = queued(&cluster, 0, "near", in_us.clone()).await;
    let cem = queued(&cluster, 1, "near", in_us.clone()).await;
    let dan = queued(&cluster, 2, "near", in_eu.clone()).await;
    let (in_america, owner) = met(&cluster, [&ben, &cem]).await;
    assert_eq!(owner, 2);
    let (in_europe, owner) = met(&cluster, [&ana, &dan]).await;
    assert_eq!(pair(&cluster, 0, &in_europe).await, (owner, 1 - owner));
    assert!(
        pair(&cluster, 0, &in_america).await.1 < 2,
        "a far backup is better than none"
    );
    let far = [
        queued(&cluster, 0, "wide", in_eu).await,
        queued(&cluster, 0, "wide", in_us).await,
    ];
    assert_eq!(met(&cluster, far.each_ref()).await.1, 2, "120 ms is less than 140");
    let silent = [
        queued(&cluster, 2, "near", json!({})).await,
        queued(&cluster, 2, "near", json!({})).await,
    ];
    assert_eq!(met(&cluster, silent.each_ref()).await.1, 2);

    let european = cluster.node(0).guest(Encoding::Json).await;
    let mut created = Vec::new();
    for _ in 0..6 {
        assert_eq!(owner_of(&cluster, &asking.create("mirror").await).await, 2);
        created.push(european.create("mirror").await);
        let (owner, backup) = pair(&cluster, 0, created.last().unwrap()).await;
        assert_eq!(owner + backup, 1);
    }
    command(&cluster, 1, "drain --deadline 8s").await;
    for id in &created {
        let left = async || Some(owner_of(&cluster, id).await).filter(|owner| *owner != 1);
        assert_eq!(until("the match has left the node", left).await, 0);
    }
    command(&cluster, 2, "drain --deadline 8s").await;
    eventually("only one region has a node", async || {
        european.ask("region.list", json!({})).await.unwrap()["regions"]
            .as_array()
            .unwrap()
            .len()
            == 1
    })
    .await;
    let stranded = [
        queued(&cluster, 0, "near", json!({"us": 9})).await,
        queued(&cluster, 0, "near", json!({"eu": 9})).await,
    ];
    assert_eq!(met(&cluster, stranded.each_ref()).await.1, 0);
}
