//! Version 0.2.0 knows the rows of synced state by their keys alone. A match does so too for as long as a node of that version has
//! its copy, and tells rows apart afterwards.

use rookery_tests::harness::placed::{create_on, move_to, output, pair, seated};
use rookery_tests::harness::{Client, TestCluster, eventually, publish_script, rookery_binary};
use serde_json::json;

use super::released::{Released, printed};

/// Each input replaces the ball by one of the same values, which is a step only where rows are told apart, and answers with the number of
/// its own output. That depends on all steps before it.
const SCRIPT: &str = r#"import { t } from "rookery";
const State = t.struct({ balls: t.map(t.struct({ x: t.int().smooth() })).history(2000) });
export default class {
  static manifest = { name: "balls", durability: "replicated" };
  static schema = State;
  state = State.create();
  message(ctx, seat) {
    this.state.balls.clear();
    this.state.balls.set("ball", { x: 1 });
    ctx.send(seat, { served: true });
  }
}"#;

/// The node of this version, and that of 0.2.0.
const NOW: usize = 0;
const THEN: usize = 1;

/// Serves three times, and returns whether the last one made a step. Fails if the match is reset or lost.
async fn tells_rows_apart(player: &Client, id: &str) -> bool {
    let mut seqs = Vec::new();
    for _ in 0..3 {
        player.send_unnumbered(id, json!({})).await;
        let is_loss = |kind: &str| ["match.reset", "match.lost", "match.failed"].contains(&kind);
        let push = player.push_where("the answer", |push| {
            push["type"].as_str().is_some_and(is_loss) || push["data"]["served"] == true
        });
        let push = push.await;
        assert_eq!(push["type"], "match.data", "{push}");
        seqs.extend(push["seq"].as_u64());
    }
    seqs[2] - seqs[1] == 2
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs earlier"]
async fn rows_are_told_apart_only_while_no_earlier_node_has_a_copy() {
    let (earlier, dir) = (Released::earlier(), tempfile::tempdir().expect("a directory"));
    let mut cluster = TestCluster::builder(2)
        .program_on(THEN, &earlier.program())
        .start()
        .await;
    let script = dir.path().join("match.js");
    std::fs::write(&script, SCRIPT).expect("it is written");
    publish_script(&cluster, &script).await;
    let id = create_on(&cluster, "balls", NOW).await;
    assert_eq!(pair(&cluster, NOW, &id).await, (NOW, THEN));
    // The player's gateway is of 0.2.0.
    let player = seated(&cluster, THEN, &id).await;
    let file = dir.path().join("balls.recording").display().to_string();
    for (n, owner) in (1..).zip([NOW, THEN, NOW]) {
        // The next owner replays the records that it has got as the backup.
        move_to(&cluster, &id, owner).await;
        assert_eq!(pair(&cluster, NOW, &id).await, (owner, 1 - owner));
        // A move may lose an unnumbered input, so a numbered one waits for its end.
        player.send(&id, n, json!({})).await;
        output(&player, &id, |data| data["served"] == true).await;
        assert!(!tells_rows_apart(&player, &id).await, "on node {owner}");
        let ops = format!("http://{}", cluster.node(owner).ops_address());
        printed(
            rookery_binary(),
            &["match", "export", &id, "--out", &file, "--ops", &ops],
        )
        .await;
        printed(rookery_binary(), &["match", "replay", &file, "--diff"]).await;
    }

    let player = seated(&cluster, NOW, &id).await;
    cluster.node_mut(THEN).kill();
    eventually("rows are told apart", async || tells_rows_apart(&player, &id).await).await;
    let ops = format!("http://{}", cluster.node(NOW).ops_address());
    printed(
        rookery_binary(),
        &["match", "export", &id, "--out", &file, "--ops", &ops],
    )
    .await;
    printed(rookery_binary(), &["match", "replay", &file, "--diff"]).await;
}
