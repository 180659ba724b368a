//! Tests a script's named timers and its class instances on a real node.

use rookery_tests::harness::{Encoding, TestCluster, eventually, until_within};
use serde_json::json;

use super::{BACK_WITHIN, saved_after, saves};
use crate::cluster::rolling_back::rookery;

/// A match script whose timer gets a `Bot` object as its argument and increments the bot's count. The match reports whether the bot in its
/// own field has the same count.
const SCRIPT: &str = r#"
class Bot { turns = 0; think = () => ++this.turns; }
export default class {
  static manifest = { name: "bots", version: "VERSION", durability: "stored" };
  resumed = [];
  start(ctx) { this.bot = new Bot(); ctx.every(50, "turn", this.bot); }
  message() { setInterval(() => {}, 1000); }
  signal(ctx, { topic, reason }) { if (reason === "upgrade" || reason === "restored") this.resumed.push(reason); }
  turn(ctx, bot) {
    ctx.send("everyone", { version: "VERSION", resumed: this.resumed.join(), isSame: bot.think() === this.bot.turns });
  }
}"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_timer_by_name_outlasts_an_upgrade_and_the_death_of_all_nodes() {
    let mut cluster = TestCluster::builder(1).short_timing().start().await;
    let dir = tempfile::tempdir().unwrap();
    let publish = async |cluster: &TestCluster, version: &str| {
        let file = dir.path().join("match.js");
        std::fs::write(&file, SCRIPT.replace("VERSION", version)).unwrap();
        let (is_published, said) = rookery(&["module", "publish", file.to_str().unwrap()], Some(cluster)).await;
        let warning = "match.js:7:15: warning: a pending setInterval stops for good";
        assert!(is_published && said.contains(warning), "{said}");
    };
    publish(&cluster, "1.0.0").await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let game_match = ana.create("bots").await;
    ana.join(&game_match).await.unwrap();

    publish(&cluster, "2.0.0").await;
    let (is_upgraded, said) = rookery(&["match", "upgrade", &game_match], Some(&cluster)).await;
    assert!(is_upgraded, "{said}");
    let turn = ana
        .push_where("a turn", |push| push["data"]["version"] == "2.0.0")
        .await;
    assert_eq!(turn["data"]["isSame"], true);

    saved_after(&cluster, 0, saves(&cluster, 0).await + 2.0).await;
    cluster.node_mut(0).kill();
    cluster.restart(0).await;
    let ben = cluster.node(0).guest(Encoding::Json).await;
    until_within(BACK_WITHIN, "the match is back", async || {
        ben.join(&game_match).await.ok()
    })
    .await;
    let turn = ben
        .push_where("a turn", |push| push["data"]["resumed"] == "upgrade,restored")
        .await;
    assert_eq!(turn["data"]["isSame"], true);
}

/// A match script that only waits for a one-day timer. A joining player receives the match time at which it was restored.
const QUIET: &str = r#"
export default class {
  static manifest = { name: "NAME", version: "1.0.0", durability: "stored" };
  start(ctx) { ctx.setTimer(1, 86_400_000); }
  timer() {}
  message() {}
  signal(ctx, { reason }) { if (reason === "restored") this.restoredMs = ctx.nowMs; }
  join(ctx) { ctx.send("everyone", { restoredMs: this.restoredMs }); }
  SAVE
}"#;

#[tokio::test(flavor = "multi_thread")]
async fn the_clock_of_a_quiet_match_survives_a_move_and_a_crash() {
    const NOTES: &str = "rookery_store_seconds_count{operation=\"run_time\"}";
    let cluster = TestCluster::builder(2).postgres().short_timing();
    let mut cluster = cluster.set("matches.store_every", "400ms").start().await;
    let dir = tempfile::tempdir().unwrap();
    let (ana, mut matches) = (cluster.node(0).guest(Encoding::Json).await, Vec::new());
    for (name, save) in [("state", ""), ("image", "save() { throw new Error(); } load() {}")] {
        let file = dir.path().join("match.js");
        std::fs::write(&file, QUIET.replace("NAME", name).replace("SAVE", save)).unwrap();
        let (is_published, said) = rookery(&["module", "publish", file.to_str().unwrap()], Some(&cluster)).await;
        assert!(is_published, "{said}");
    }
    for name in ["state", "image"] {
        let id = ana.create(name).await;
        for node in cluster.nodes() {
            let (ops, path) = (cluster.ops(0), format!("/v1/matches/{id}/move"));
            eventually("the match has moved", async || {
                ops.post(&path, json!({"to": node.name()})).await.0 == 200
            })
            .await;
        }
        matches.push(id);
    }
    // Notes are at least 300 ms apart.
    let notes = async || cluster.ops(1).metric(NOTES).await.unwrap_or(0.0);
    let before = notes().await;
    eventually("three seconds pass", async || notes().await >= before + 13.0).await;
    cluster.node_mut(0).kill();
    cluster.node_mut(1).kill();
    cluster.restart(0).await;
    cluster.restart(1).await;
    for id in matches {
        let ben = cluster.node(1).guest(Encoding::Json).await;
        until_within(3 * BACK_WITHIN, "the match is back", async || ben.join(&id).await.ok()).await;
        let said = ben
            .push_where("its time", |push| push["data"]["restoredMs"].is_number())
            .await;
        assert!(said["data"]["restoredMs"].as_f64() >= Some(3_000.0), "{said}");
    }
}
