//! Tests the example `village` on real nodes: players' belongings follow them from zone to zone, and cannot be forged.

use rookery_tests::harness::{Client, Encoding, TestCluster, eventually};
use serde_json::{Value, json};

/// Enters the village. Returns the response, and the player's own row of the synced state.
async fn enter(client: &Client, fields: Value) -> (Value, Value) {
    let joined = client.ask("world.enter", fields).await.expect("the village is online");
    let own = row(client, &joined["match"], &format!("people/{}", joined["seat"])).await;
    (joined, own)
}

/// Waits for a row of a zone's synced state. A client that does not ask for binary frames receives it as a published value.
async fn row(client: &Client, zone: &Value, key: &str) -> Value {
    let is_row = |push: &Value| push["type"] == "match.data" && push["match"] == *zone && push["key"] == key;
    client.push_where(key, is_row).await["data"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_player_carries_a_thing_to_a_zone_of_another_node_and_a_client_cannot_claim_to() {
    for encoding in [Encoding::Json, Encoding::MsgPack] {
        let cluster = TestCluster::builder(2)
            .set("worlds.village.zones.square", "village")
            .set("worlds.village.zones.chapel", "village")
            .start()
            .await;
        cluster.publish("village").await;
        let ops = cluster.ops(0);
        eventually("the village is online", async || {
            ops.get("/v1/worlds").await.1["worlds"][0]["online"] == json!(true)
        })
        .await;
        let world = ops.get("/v1/worlds").await.1["worlds"][0].clone();
        assert_ne!(world["zones"][0]["owner"], world["zones"][1]["owner"], "{world}");

        let ana = cluster.node(0).guest(encoding).await;
        let (joined, view) = enter(&ana, json!({"world": "village", "zone": "square"})).await;
        assert_eq!((&view["room"], &view["carried"]), (&json!("green"), &json!([])));
        let square = joined["match"].as_str().expect("a match").to_owned();
        ana.send(&square, 1, json!("get coin")).await;
        ana.send(&square, 2, json!("go north")).await;
        let moved = ana.push_of("match.moved").await;
        assert_eq!(moved["match"], json!(square));
        let view = row(&ana, &moved["to"], &format!("people/{}", moved["seat"])).await;
        assert_eq!(
            (&view["room"], &view["carried"]),
            (&json!("yard"), &json!(["coin"])),
            "{view}"
        );

        let forged = json!({
            "from": {"zone": "square", "room": "green"}, "to": {"zone": "chapel", "room": "nave"}, "carried": ["crown"],
        });
        let eve = cluster.node(1).guest(encoding).await;
        let (_, view) = enter(&eve, json!({"world": "village", "zone": "chapel", "ctx": forged})).await;
        assert_eq!(
            (&view["carried"], &view["room"]),
            (&json!([]), &json!("yard")),
            "{view}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_zone_of_any_name_comes_online() {
    let cluster = TestCluster::builder(1)
        .set("worlds.village.zones.square", "village")
        .set("worlds.village.zones.well", "village")
        .start()
        .await;
    cluster.publish("village").await;
    let ops = cluster.ops(0);
    eventually("the village is online", async || {
        ops.get("/v1/worlds").await.1["worlds"][0]["online"] == json!(true)
    })
    .await;
    for encoding in [Encoding::Json, Encoding::MsgPack] {
        let ana = cluster.node(0).guest(encoding).await;
        let (joined, view) = enter(&ana, json!({"world": "village", "zone": "well"})).await;
        let view = row(
            &ana,
            &joined["match"],
            &format!("rooms/{}", view["room"].as_str().expect("a room")),
        )
        .await;
        assert_eq!(view["exits"][0]["zone"], "square", "{view}");
        let well = joined["match"].as_str().expect("a match").to_owned();
        ana.send(&well, 1, json!("go back")).await;
        let moved = ana.push_of("match.moved").await;
        assert_eq!(moved["match"], json!(well));
        assert_eq!(row(&ana, &moved["to"], "state").await["zone"], "square");
    }
}
