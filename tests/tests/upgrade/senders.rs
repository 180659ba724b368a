//! A match whose backup is of 0.2.0 is told nothing, and draws nothing, that the backup would replay differently.

use rookery_tests::harness::placed::{create_on, move_to, pair, seated};
use rookery_tests::harness::{Client, TestCluster, publish_script};
use serde_json::{Value, json};

use super::released::Released;

const KEEP: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/guests/keep/match.ts");

/// The node of this version, and that of 0.2.0.
const NOW: usize = 0;
const THEN: usize = 1;

/// The next output with this key. Fails if the match is reset or lost before.
async fn heard(player: &Client, key: &str) -> Value {
    let is_loss = |push: &Value| {
        ["match.reset", "match.lost", "match.failed"]
            .iter()
            .any(|kind| push["type"] == *kind)
    };
    let push = player
        .push_where(key, |push| is_loss(push) || !push["data"][key].is_null())
        .await;
    assert_eq!(push["type"], "match.data", "{push}");
    push["data"][key].clone()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs earlier"]
async fn an_earlier_backup_follows_refusals_transfers_and_failed_draws_and_an_earlier_sender_is_refused() {
    let earlier = Released::earlier();
    let cluster = TestCluster::builder(2)
        .program_on(THEN, &earlier.program())
        .start()
        .await;
    publish_script(&cluster, KEEP).await;
    let keep = create_on(&cluster, "keep", NOW).await;
    assert_eq!(pair(&cluster, NOW, &keep).await, (NOW, THEN));
    let guard = seated(&cluster, NOW, &keep).await;
    assert_eq!(heard(&guard, "came").await, json!({}));

    let unknown = create_on(&cluster, "keep", THEN).await;
    let stranger = seated(&cluster, THEN, &unknown).await;
    stranger.send_unnumbered(&unknown, json!({"tell": keep})).await;
    assert_eq!(heard(&stranger, "error").await, "refused");

    let own = create_on(&cluster, "keep", NOW).await;
    let friend = seated(&cluster, NOW, &own).await;
    friend.send_unnumbered(&own, json!({"tell": keep, "go": keep})).await;
    assert_eq!(heard(&guard, "mail").await, json!({"from": own, "module": "keep"}));
    assert_eq!(heard(&guard, "came").await, json!({"from": own}));

    guard.send(&keep, 1, json!({"fail": true})).await;
    guard.send(&keep, 2, json!({"draw": true})).await;
    let drawn = heard(&guard, "drawn").await;
    // The older node replays the records that it has got as the backup.
    move_to(&cluster, &keep, THEN).await;
    guard.send(&keep, 3, json!({"draw": true})).await;
    assert_ne!(heard(&guard, "drawn").await, drawn);
}
