//! Zones whose node was killed go on in this version: ordinary ones from their saves, and consistent ones from their journals. The node is
//! of the released version, or of one whose files are kept.

use std::collections::BTreeSet;

use rookery_tests::harness::{Builder, Encoding, SqlConnection, TestCluster, until};
use serde_json::json;

use super::conversation::Conversation;
use super::databases::{Beside, assert_nothing_is_refused};
use super::kept::Kept;
use super::released::{Released, beside};

/// The first format with consistent worlds.
const FIRST_FORMAT: u32 = 19;

const FILLED: &str = "killed/filled.txt";
const PLAYED_ON: &str = "killed/played_on.txt";

const SETTINGS: [(&str, &str); 10] = [
    ("cluster.secret", "the secret of a cluster whose database is kept"),
    ("cluster.profile", "lan"),
    ("cluster.timing", "short"),
    ("worlds.plain.entry", "yard"),
    ("worlds.plain.zones.yard", "farm"),
    ("worlds.plain.zones.field", "farm"),
    ("worlds.vale.consistent", "true"),
    ("worlds.vale.entry", "yard"),
    ("worlds.vale.zones.yard", "farm"),
    ("worlds.vale.zones.field", "farm"),
];

/// Has a node of the released version fill its database, kills it, and keeps the database in `folder`.
async fn fill_and_kill(builder: Builder, kept: &Kept, folder: &str) {
    let released = Released::find();
    let builder = SETTINGS
        .iter()
        .fold(builder, |builder, (key, value)| builder.set(key, value));
    let mut cluster = builder.program_on(0, &released.program()).start().await;
    let mut conversation = Conversation::with(&released);
    assert_nothing_is_refused(&conversation.play(beside(FILLED), cluster.node(0), Encoding::Json).await);

    let mut sql = SqlConnection::open(cluster.store_url()).await;
    for zone in ["plain/yard", "plain/field"] {
        // The first save from now on may have been taken before the last input. A zone is saved only after an event.
        let (ops, mut saves) = (cluster.ops(0), BTreeSet::new());
        let id = ops.match_view(zone).await["match"].as_str().expect("an id").to_owned();
        let saved = format!("select coalesce(max(event), 0) from saves where match_id = '{id}'");
        until("the zone is saved twice more", async || {
            ops.post(&format!("/v1/matches/{id}/signal"), json!({"data": 1})).await;
            saves.insert(sql.number(&saved).await);
            (saves.len() > 2).then_some(())
        })
        .await;
    }
    cluster.node_mut(0).kill();
    let records = sql.number("select count(*) from journals where after_event > 0").await;
    assert!(
        records > 0,
        "the journals have only bases, so nothing would be replayed"
    );

    let kept_beside = Beside::new(&cluster, &SETTINGS, conversation.told, beside(PLAYED_ON), Vec::new());
    kept_beside.keep(&cluster, kept, folder).await;
    for name in [FILLED, PLAYED_ON] {
        kept.write(name, beside(name));
    }
}

/// Starts this version on the kept database of this folder. `empty` is of a cluster without nodes: it gives the database.
async fn play_on(empty: Builder, kept: &Kept, folder: &str) {
    let place = empty.start().await;
    let (_, node, mut conversation) = Beside::open(&place, kept, folder).await;
    // Each line states what it expects.
    conversation
        .play(kept.text(PLAYED_ON).leak(), &node, Encoding::Json)
        .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn zones_of_a_killed_node_of_the_released_version_go_on_from_sqlite() {
    let kept = Kept::to_write();
    fill_and_kill(TestCluster::builder(1), &kept, "killed/sqlite").await;
    play_on(TestCluster::builder(0), &kept, "killed/sqlite").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL, released"]
async fn zones_of_a_killed_node_of_the_released_version_go_on_from_postgresql() {
    let kept = Kept::to_write();
    fill_and_kill(TestCluster::builder(1).postgres(), &kept, "killed/postgres").await;
    play_on(TestCluster::builder(0).postgres(), &kept, "killed/postgres").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn kept_zones_of_a_killed_node_go_on_from_sqlite() {
    for kept in Kept::since(FIRST_FORMAT) {
        play_on(TestCluster::builder(0), &kept, "killed/sqlite").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn kept_zones_of_a_killed_node_go_on_from_postgresql() {
    for kept in Kept::since(FIRST_FORMAT) {
        play_on(TestCluster::builder(0).postgres(), &kept, "killed/postgres").await;
    }
}
