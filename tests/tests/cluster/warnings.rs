//! Tests the diagnostics for operators and authors: old data after an upgrade, the zone that holds a player, and the error that a failed
//! `start` threw.

use rookery_tests::harness::{Encoding, TestCluster, until};
use serde_json::json;

use crate::cluster::rolling_back::rookery;

/// A match script whose state refers to an entry of a constant table. Any input transfers its sender to the zone `w/cave`.
const LAND: &str = r#"
const MONSTERS = [{ name: "rat", hp: HP }];
export const functions = {
  async open(ctx) {
    return await ctx.createMatch({ params: { broken: true } }).catch((error) => error.message);
  },
};
export default class {
  static manifest = { name: "land", version: "HP.0.0", durability: "stored" };
  start(ctx, { params }) {
    if (params?.broken) throw new Error("no such map");
    this.monster = MONSTERS[0];
  }
  message(ctx, seat) { ctx.mail.transfer(1, seat, "w/cave", {}); }
  answer() {}
}"#;

async fn publish(cluster: &TestCluster, hp: &str) {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("match.js");
    std::fs::write(&file, LAND.replace("HP", hp)).unwrap();
    succeed(cluster, &["module", "publish", file.to_str().unwrap()]).await;
}

async fn succeed(cluster: &TestCluster, arguments: &[&str]) -> String {
    let (has_succeeded, said) = rookery(arguments, Some(cluster)).await;
    assert!(has_succeeded, "{said}");
    said
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_says_that_a_match_keeps_old_rows() {
    let cluster = TestCluster::start(1).await;
    publish(&cluster, "1").await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let (one, other) = (ana.create("land").await, ana.create("land").await);
    for game_match in [&one, &other] {
        ana.join(game_match).await.unwrap();
    }
    publish(&cluster, "2").await;

    let warning = |id: &str| format!("warning: match {id}: this version has changed or lacks");
    let said = succeed(&cluster, &["match", "upgrade", &one]).await;
    assert!(said.contains(&warning(&one)), "{said}");
    let said = succeed(&cluster, &["match", "upgrade", &one]).await;
    assert!(!said.contains("warning"), "{said}");
    let said = succeed(&cluster, &["match", "upgrade", "--all", "--wait", "10ms"]).await;
    assert!(
        said.contains(&warning(&other)) && said.contains("1 with warnings"),
        "{said}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn operators_see_the_zone_of_a_player_and_are_warned_when_they_edit_a_value() {
    let builder = TestCluster::builder(1).set("worlds.w.zones.town", "land");
    let cluster = builder.set("worlds.w.zones.cave", "land").start().await;
    publish(&cluster, "1").await;
    let (ana, ops) = (cluster.node(0).guest(Encoding::Json).await, cluster.ops(0));
    let id = ana.opened()["player"].as_str().unwrap().to_owned();
    let put = ["player", "put", &id, "bag", "gold", "5", "--module", "land"];
    assert!(!succeed(&cluster, &put).await.contains("warning"));

    let town = until("the world is online", async || {
        ana.ask("world.enter", json!({"world": "w", "zone": "town"})).await.ok()
    })
    .await;
    let town = town["match"].as_str().unwrap();
    ana.send(town, 1, json!("door")).await;
    let cave = ana.push_of("match.moved").await["to"].clone();
    let view = until("the player is in the cave", async || {
        let (_, view) = ops.get(&format!("/v1/players/{id}")).await;
        (view["places"] == json!([{"world": "w", "zone": "cave", "match": cave}])).then_some(view)
    })
    .await;
    assert_eq!(view["matches"].as_array().unwrap().len(), 1, "{view}");
    let said = succeed(&cluster, &["player", "show", &id]).await;
    assert!(said.contains("w/cave") && !said.contains(town), "{said}");

    let unset = ["player", "unset", &id, "bag", "gold", "--module", "land"];
    for command in [&put[..], &unset[..]] {
        let said = succeed(&cluster, command).await;
        assert!(said.contains("warning: the player is in the zone w/cave"), "{said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn functions_and_operators_learn_what_a_start_has_thrown_and_players_do_not() {
    let cluster = TestCluster::start(1).await;
    publish(&cluster, "1").await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let called = ana
        .ask("function.call", json!({"module": "land", "function": "open"}))
        .await;
    let called = called.unwrap().to_string();
    assert!(called.contains("no such map"), "{called}");

    let broken = json!({"module": "land", "params": {"broken": true}});
    let (_, refusal) = cluster.ops(0).post("/v1/matches", broken.clone()).await;
    assert!(
        refusal["details"]["cause"].to_string().contains("no such map"),
        "{refusal}"
    );
    let refused = ana.ask("match.create", broken).await.unwrap_err();
    assert_eq!(refused.details, json!({"reason": "trap"}));
}
