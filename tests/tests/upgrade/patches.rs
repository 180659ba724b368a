//! A script of this version that puts patches of synced state and takes inputs as records moves to the released version and back.

use rookery_tests::harness::placed::{create_on, move_to, output, seated};
use rookery_tests::harness::{TestCluster, publish_script, rookery_binary};
use serde_json::json;

use super::released::{Released, printed};

/// A match script that answers each input with the sum of the synced rows that the node holds, and changes one row.
const SCRIPT: &str = r#"import { t } from "rookery";
const State = t.struct({ trees: t.map(t.int(), t.struct({ x: t.int().smooth() })).history(2000) });
export default class {
  static manifest = { name: "trees", durability: "memory" };
  static schema = State;
  static inputs = t.tagged({ move: t.struct({ by: t.int() }) });
  state = State.create({ trees: new Map(Array.from({ length: 100 }, (_, key) => [key, { x: 0 }])) });
  join() { this.state.trees.set(100, { x: 0 }); }
  message(ctx, seat, { by }) {
    const sum = [...this.state.trees.keys()].reduce((sum, key) => sum + ctx.asSeen("trees", key).x, 0);
    this.state.trees.get(sum).x += by;
    ctx.send(seat, { sum });
  }
}"#;

/// The index of the node that runs this version. `THEN` is the node that runs the released version.
const NOW: usize = 0;
const THEN: usize = 1;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn a_match_that_puts_patches_moves_between_both_versions() {
    let (released, dir) = (Released::find(), tempfile::tempdir().expect("a directory"));
    let cluster = TestCluster::builder(2).program_on(THEN, &released.program());
    let cluster = cluster.start().await;
    let script = dir.path().join("match.js");
    std::fs::write(&script, SCRIPT).expect("it is written");
    publish_script(&cluster, &script).await;
    let id = create_on(&cluster, "trees", NOW).await;
    let player = seated(&cluster, THEN, &id).await;
    let file = dir.path().join("trees.recording").display().to_string();
    for (round, owner) in [NOW, THEN, NOW].into_iter().enumerate() {
        move_to(&cluster, &id, owner).await;
        for sum in round * 5..round * 5 + 5 {
            player.send(&id, sum as u64 + 1, json!({"type": "move", "by": 1})).await;
            let answer = output(&player, &id, |data| data.get("sum").is_some()).await;
            assert_eq!(answer["sum"], sum, "on node {owner}");
        }
        let ops = format!("http://{}", cluster.node(owner).ops_address());
        let export = ["match", "export", &id, "--out", &file, "--ops", &ops];
        printed(rookery_binary(), &export).await;
        printed(rookery_binary(), &["match", "replay", &file, "--diff"]).await;
    }
}
