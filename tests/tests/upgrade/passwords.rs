//! The released version knows no passwords of rooms. Nobody gets a seat through it without one, and it runs no such room.

use std::time::Duration;

use rookery_tests::harness::{Encoding, TestCluster};
use serde_json::json;

use super::released::Released;

const SCRIPT: &str = r#"export default class {
  static manifest = { name: "den", durability: "stored", maxSpectators: 1 };
  message(ctx, seat, go) { if (typeof go === "string") ctx.mail.transfer(1, seat, go, {}); }
  answer(ctx, request, { error }) { ctx.publish("transfer", error); }
}"#;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn a_released_node_that_returns_lets_nobody_into_a_room_with_a_password() {
    let released = Released::find();
    let mut cluster = TestCluster::builder(1).short_timing().start().await;
    cluster.ops(0).publish(&released.build(SCRIPT)).await;
    let (ana, room) = (
        cluster.node(0).guest(Encoding::Json).await,
        json!({"module": "den", "password": "right"}),
    );
    let den = ana.create_with(room.clone()).await.unwrap();

    let mut old = cluster.newcomer("old").program(&released.program()).spawn();
    old.ready().await;
    cluster.adopt(old);
    cluster.settled().await;
    ana.ask("match.join", json!({"match": den, "password": "right"}))
        .await
        .unwrap();
    let eve = cluster.node(1).guest(Encoding::Json).await;
    for role in ["player", "spectator"] {
        eve.ask("match.join", json!({"match": den, "role": role}))
            .await
            .unwrap_err();
    }
    let other = eve.ask("match.quick", json!({"module": "den"})).await.unwrap();
    assert_ne!(other["match"], den);
    eve.send_unnumbered(other["match"].as_str().unwrap(), json!(den)).await;
    eve.push_where("the refused transfer", |push| push["data"] == "refused")
        .await;
    assert_eq!(ana.create_with(room).await.unwrap_err().details["node"], "old");
    let path = format!("/v1/matches/{den}");
    let moved = cluster.ops(0).post(&format!("{path}/move"), json!({"to": "old"})).await;
    assert!(format!("{moved:?}").contains("too old"), "{moved:?}");
    assert!(cluster.ops(0).match_view(&den).await["backup"].is_null());

    // It is the only node that could continue the room from its save.
    cluster.node_mut(0).kill();
    for _ in 0..120 {
        if eve.join(&den).await.unwrap_err().code == "match.closed" {
            return;
        }
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
    panic!("the room has not ended");
}
