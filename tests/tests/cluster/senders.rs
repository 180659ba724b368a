//! Tests which senders a match accepts mail and transfers from, and what it learns about them. `keep` (tests/guests/keep) accepts only its
//! own namespace, and the courier belongs to another game.

use rookery_tests::harness::placed::{create_on, metric_becomes, seated};
use rookery_tests::harness::{Client, Encoding, TestCluster, courier, publish_script, until};
use serde_json::{Value, json};

const KEEP: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/guests/keep/match.ts");

async fn heard(player: &Client, key: &str) -> Value {
    let fits = |push: &Value| push["type"] == "match.data" && !push["data"][key].is_null();
    player.push_where(key, fits).await["data"][key].clone()
}

/// A player in a zone, and the zone's id.
async fn entered(cluster: &TestCluster, zone: &str) -> (Client, String) {
    let player = cluster.node(0).guest(Encoding::Json).await;
    let joined = until("the zone runs", async || player.join(zone).await.ok()).await;
    (player, joined["match"].as_str().unwrap().to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_zone_takes_its_own_world_and_a_stranger_gets_its_player_back() {
    let cluster = TestCluster::builder(2)
        .set("modules.courier.create", "clients")
        .set("worlds.isle.zones.keep", "keep")
        .set("worlds.isle.zones.inn", "courier")
        .set("worlds.moor.zones.inn", "courier");
    let cluster = cluster.start().await;
    cluster.ops(0).publish(courier()).await;
    publish_script(&cluster, KEEP).await;
    let (guard, keep) = entered(&cluster, "isle/keep").await;
    assert_eq!(heard(&guard, "came").await, json!({}));

    let owner = cluster.index_of(cluster.ops(0).match_view(&keep).await["owner"].as_str().unwrap());
    let elsewhere = create_on(&cluster, "courier", 1 - owner).await;
    let strangers = [
        (seated(&cluster, 0, &elsewhere).await, elsewhere),
        entered(&cluster, "moor/inn").await,
    ];
    for (stranger, from) in &strangers {
        assert_eq!(heard(stranger, "here").await, 0);
        stranger
            .send_unnumbered(from, json!({"tell": "isle/keep", "text": "1"}))
            .await;
        assert_eq!(heard(stranger, "error").await, "Refused");
        stranger
            .send_unnumbered(from, json!({"take": 1_000_000, "go": "isle/keep"}))
            .await;
        assert_eq!(heard(stranger, "here").await, 1_000_000, "the player is back");
    }
    metric_becomes(
        &cluster,
        owner,
        "rookery_match_mail_refused_total{module=\"keep\"}",
        4.0,
    )
    .await;

    let (neighbour, inn) = entered(&cluster, "isle/inn").await;
    let order = json!({"tell": "isle/keep", "text": "1", "go": "isle/keep"});
    neighbour.send_unnumbered(&inn, order).await;
    let sender = json!({"from": inn, "module": "courier"});
    assert_eq!(heard(&guard, "mail").await, sender);
    assert_eq!(heard(&guard, "came").await, sender);

    // A module that was built before senders had modules gets the id alone.
    guard.send_unnumbered(&keep, json!({"tell": "moor/inn"})).await;
    assert_eq!(heard(&strangers[1].0, "from").await, keep.as_str());
    neighbour.push_of("match.moved").await;
    neighbour.send_unnumbered(&keep, json!({"go": "nowhere"})).await;
    assert_eq!(heard(&guard, "came").await, json!({"from": keep, "module": "keep"}));
}

#[tokio::test(flavor = "multi_thread")]
async fn modules_of_one_namespace_accept_each_other() {
    let cluster = TestCluster::builder(1)
        .set("modules.keep.namespace", "courier")
        .start()
        .await;
    cluster.ops(0).publish(courier()).await;
    publish_script(&cluster, KEEP).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let [keep, from] = [ana.create("keep").await, ana.create("courier").await];
    let forged = json!({"match": keep, "data": {"from": from, "from-module": "courier"}});
    ana.ask("match.join", forged).await.unwrap();
    assert_eq!(heard(&ana, "came").await, json!({}));
    ana.join(&from).await.unwrap();
    ana.send_unnumbered(&from, json!({"tell": keep, "text": "1"})).await;
    assert_eq!(heard(&ana, "mail").await, json!({"from": from, "module": "courier"}));
}
