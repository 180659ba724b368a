//! Worlds beside a node of the released version: an ordinary one has one seat for each player, and a consistent one waits or stays away from it.

use rookery_tests::harness::placed::{move_to, output, pair};
use rookery_tests::harness::{Account, Client, Encoding, TestCluster, eventually, publish_script, until};
use serde_json::json;

use super::released::Released;

async fn cluster(is_consistent: bool) -> TestCluster {
    let released = Released::find();
    let builder = TestCluster::builder(2)
        .short_timing()
        .program_on(0, &released.program());
    let builder = builder
        .set("worlds.w.zones.cave", "tally")
        .set("worlds.w.zones.town", "tally");
    let cluster = builder.set_on(1, "worlds.w.consistent", is_consistent).start().await;
    cluster.ops(0).publish(&released.component("tally")).await;
    eventually("the world is online", async || {
        cluster.ops(1).get("/v1/worlds").await.1["worlds"][0]["online"] == true
    })
    .await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn a_player_who_has_entered_through_the_released_node_keeps_their_one_seat() {
    let mut cluster = cluster(false).await;
    let account = Account::guest(cluster.node(0).client_address()).await;
    let device = async |address| Client::open(address, Encoding::Json, &account).await;
    let (old, new) = (cluster.node(0).client_address(), cluster.node(1).client_address());
    let (first, second) = (device(old).await, device(new).await);
    let town = until("she enters", async || {
        first
            .ask("world.enter", json!({"world": "w", "zone": "town"}))
            .await
            .ok()
    });
    let town = town.await["match"].as_str().unwrap().to_owned();
    // With both zones on one node the leader moves the cave, and on the released node a join asks for no place.
    move_to(&cluster, "w/town", 0).await;
    move_to(&cluster, "w/cave", 1).await;
    assert_eq!(second.join("w/cave").await.unwrap_err().code, "match.too_many");
    assert_eq!(
        second.ask("world.enter", json!({"world": "w"})).await.unwrap()["match"],
        town
    );
    // Her zone is found right after a move too.
    for node in [1, 0, 1, 0] {
        move_to(&cluster, "w/town", node).await;
        let code = until("the world is online", async || {
            let entered = second.ask("world.enter", json!({"world": "w", "zone": "cave"})).await;
            Some(entered.unwrap_err().code).filter(|code| code != "world.not_online")
        });
        assert_eq!(code.await, "match.too_many");
    }

    cluster.node_mut(0).terminate();
    cluster.node_mut(0).exited(std::time::Duration::from_secs(30)).await;
    assert_eq!(second.join("w/cave").await.unwrap_err().code, "match.too_many");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn a_consistent_world_waits_for_the_released_node_to_leave_and_is_never_given_to_it() {
    let mut cluster = cluster(true).await;
    let (ana, enter) = (cluster.node(1).guest(Encoding::Json).await, json!({"world": "w"}));
    let refused = ana.ask("world.enter", enter.clone()).await.unwrap_err();
    assert!(
        refused.code == "world.not_online" && refused.message.contains("node-1"),
        "{refused:?}"
    );

    cluster.node_mut(0).terminate();
    cluster.node_mut(0).exited(std::time::Duration::from_secs(30)).await;
    let cave = until("she enters", async || ana.ask("world.enter", enter.clone()).await.ok()).await;
    let cave = cave["match"].as_str().unwrap();
    let mut database = rookery_tests::harness::SqlConnection::open(cluster.store_url()).await;
    while database
        .number("select count(*) from journals where after_event = 0")
        .await
        < 2
    {
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }

    cluster.restart(0).await;
    cluster.settled().await;
    let eve = cluster.node(0).guest(Encoding::Json).await;
    assert_eq!(eve.join(cave).await.unwrap_err().code, "unavailable");
    let (status, _) = cluster
        .ops(1)
        .post(&format!("/v1/matches/{cave}/move"), json!({"to": "node-1"}))
        .await;
    assert_ne!(status, 200);
    cluster.node_mut(1).kill();
    // Longer than the lease and a take-over.
    tokio::time::sleep(std::time::Duration::from_secs(8)).await;
    assert_eq!(
        database
            .number("select count(*) from matches where kind = 'zone' and owner = 'node-2' and ended_at is null")
            .await,
        2
    );
    cluster.restart(1).await;
    eventually("the zone is restored", async || {
        cluster.ops(1).match_view(cave).await["players"] == 1
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn a_commit_without_a_key_is_not_made_while_the_released_node_may_repeat_it() {
    const SHOP: &str = r#"export default class {
      static manifest = { name: "shop", durability: "replicated", backend: true };
      async message(ctx, seat) {
        ctx.send(seat, await ctx.commit().add(null, "gold", 1).then(() => "made", (error) => error.message));
      }
    }"#;
    let builder = TestCluster::builder(2).program_on(1, &Released::find().program());
    let cluster = builder.start().await;
    let file = cluster.dir().join("match.js");
    std::fs::write(&file, SHOP).unwrap();
    publish_script(&cluster, file).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let id = ana.create("shop").await;
    move_to(&cluster, &id, 0).await;
    assert_eq!(pair(&cluster, 0, &id).await, (0, 1));
    ana.join(&id).await.unwrap();
    ana.send_unnumbered(&id, json!(1)).await;
    let said = output(&ana, &id, |data| data.is_string()).await.to_string();
    assert!(said.contains("unavailable"), "{said}");
}
