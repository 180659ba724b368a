//! Tests that this version reads everything in a database that the released version filled, and that the released version still does
//! afterwards, so that an upgrade can be rolled back. Also tests the stored database dumps of earlier releases.

use std::collections::BTreeMap;
use std::time::Duration;

use rookery_tests::harness::{Builder, Encoding, NodeProcess, NodeSpec, TestCluster, rookery_binary};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::comparison::Comparison;
use super::conversation::{Conversation, Said};
use super::kept::{Kept, now_ms, renewed};
use super::released::{self, Released, share_compiled};

const FILLED: &str = "filled.txt";
const SEEN: &str = "seen.txt";
const PLAYED_ON: &str = "played_on.txt";

/// The settings of the node that fills a database. It has its own cluster secret, so that the stored tokens do not depend on the harness's
/// secret.
const SETTINGS: [(&str, &str); 20] = [
    ("cluster.secret", "the secret of a cluster whose database is kept"),
    ("cluster.profile", "lan"),
    ("auth.renames", "1"),
    ("modules.duel.record", "all"),
    ("reads.top.module", "tally"),
    ("reads.top.cache", "0s"),
    ("queues.duel.module", "duel"),
    ("queues.duel.match_on", "mode"),
    ("queues.duel.expires", "1h"),
    ("worlds.town.zones.square", "counter"),
    ("worlds.town.zones.mill", "counter"),
    ("worlds.plain.entry", "yard"),
    ("worlds.plain.zones.yard", "farm"),
    ("worlds.plain.zones.field", "farm"),
    ("worlds.plain.zones.heath", "farm"),
    ("worlds.vale.consistent", "true"),
    ("worlds.vale.entry", "yard"),
    ("worlds.vale.zones.yard", "farm"),
    ("worlds.vale.zones.field", "farm"),
    // A sleeper ages with the date, and must not have ended when its seats have lapsed.
    ("matches.empty_after", "36500d"),
];

/// The response fields whose values may differ on each read: sessions and their tokens, values that change on their own, and human-readable
/// messages.
const OF_THE_MOMENT: &[&str] = &[
    "id",
    "session",
    "access_token",
    "refresh_token",
    "resume_token",
    "nodes",
    "url",
    "resumed",
    "seq",
    "now",
    "retry_ms",
    "waited_ms",
    "oldest_ms",
    "estimate_ms",
    "next_at",
    "former",
    "epoch",
    "state_hash",
    "usage",
    "stored_bytes",
    "compiled",
    "matches",
    "message",
    "count",
    "lives",
    "adds",
];

/// Parts of the lines of `seen.txt` about saved matches that are awake and no zones. These wait while the released version runs.
const WAITING: [&str; 7] = [
    "the-ledger",
    "the-tally",
    "the-den",
    "the-wait",
    "pia.ledger.book",
    "match.data \"by\"",
    "match.data \"share\"",
];

const GONE_WITHIN: Duration = Duration::from_secs(40);

/// The settings, tokens and answers that are kept beside the dump of a database.
#[derive(Serialize, Deserialize)]
pub(super) struct Beside {
    /// When the node that filled the database had stopped.
    kept_at_ms: u64,
    node: String,
    settings: BTreeMap<String, String>,
    /// The tokens and ids that the scripts name.
    told: BTreeMap<String, Value>,
    /// The answers that the release gave to `seen.txt` before it stopped.
    seen: Vec<Said>,
}

impl Beside {
    /// Of a cluster whose only node has ended. Of what was `told`, it keeps the tokens and what the `later` scripts name.
    pub(super) fn new(
        cluster: &TestCluster,
        settings: &[(&str, &str)],
        mut told: BTreeMap<String, Value>,
        later: &str,
        seen: Vec<Said>,
    ) -> Self {
        told.retain(|key, _| key.ends_with(".token") || later.contains(&format!("${key}")));
        Self {
            kept_at_ms: now_ms(),
            node: cluster.node(0).name().into(),
            settings: settings
                .iter()
                .map(|&(key, value)| (key.into(), value.into()))
                .collect(),
            told,
            seen,
        }
    }

    /// Writes this and the cluster's database into a folder.
    pub(super) async fn keep(&self, cluster: &TestCluster, kept: &Kept, folder: &str) {
        kept.write_json(&format!("{folder}/beside.json"), self);
        kept.write_database(&format!("{folder}/database.sql"), cluster.store_url())
            .await;
    }

    /// Loads a kept folder into the database of a cluster without nodes, and starts this version on it. Returns what the release saw,
    /// the node, and the conversation as it was left.
    pub(super) async fn open(place: &TestCluster, kept: &Kept, folder: &str) -> (Vec<Said>, NodeProcess, Conversation) {
        let beside: Self = kept.json(&format!("{folder}/beside.json"));
        kept.load_database(&format!("{folder}/database.sql"), place.store_url(), beside.kept_at_ms)
            .await;
        let mut spec = NodeSpec::new(&beside.node, place.dir());
        share_compiled(&mut spec, place.dir());
        for (key, value) in &beside.settings {
            spec.set(key, value);
        }
        let mut node = spec.set("store.url", place.store_url()).spawn();
        node.ready().await;

        let secret = beside.settings["cluster.secret"].as_bytes();
        let mut conversation = Conversation::default();
        conversation.told = beside.told;
        for (key, told) in &mut conversation.told {
            if let Some(purpose) = ["access", "resume"]
                .iter()
                .find(|purpose| key.ends_with(&format!(".{purpose}_token")))
            {
                *told = renewed(told.as_str().expect("a token"), purpose, secret, beside.kept_at_ms).into();
            }
        }
        (beside.seen, node, conversation)
    }
}

async fn stop(cluster: &mut TestCluster) {
    cluster.node_mut(0).terminate();
    let ended = cluster.node_mut(0).exited(GONE_WITHIN).await;
    assert_eq!(ended.code(), Some(0));
}

/// Ends the only node and starts it again as this version or as the released one.
async fn restart(cluster: &mut TestCluster, program: &std::path::Path) {
    stop(cluster).await;
    cluster.node_mut(0).next_life().program(program);
    cluster.restart(0).await;
}

/// Returns the last count that a zone reported in these responses.
fn count(seen: &[Said]) -> u64 {
    let mut counts = seen.iter().filter_map(|said| said.heard["data"]["count"].as_u64());
    counts.next_back().expect("a zone said how far it is")
}

fn assert_all_is_there(whose: &str, then: &[Said], now: &[Said]) {
    assert_eq!(then.len(), now.len(), "{whose}: another script");
    let mut comparison = Comparison::of_the_same(OF_THE_MOMENT);
    for (then, now) in then.iter().zip(now) {
        comparison.compare(&format!("{whose}: {}", then.line), &timeless(then), &timeless(now));
    }
    comparison.assert_nothing_is_lost();
    assert!(
        count(now) > count(then),
        "{whose}: the zone went on from {} to {}",
        count(then),
        count(now)
    );
}

/// Returns a response with its changing values zeroed: a match's clock, and the zones' player counts, which lag by up to a second. Fixed
/// times, such as when a line was written or a match ended, are kept.
fn timeless(said: &Said) -> Value {
    let mut heard = said.heard.clone();
    match heard["type"].as_str() {
        Some("match.joined") => heard["at"] = 0.into(),
        Some("match.data") => {
            heard["at"] = 0.into();
            if let Some(at) = heard["data"].get_mut("at") {
                *at = 0.into();
            }
        }
        Some("world.listed") => {
            let worlds = heard["worlds"].as_array_mut().into_iter().flatten();
            let zones = worlds.filter_map(|world| world["zones"].as_array_mut()).flatten();
            zones.for_each(|zone| zone["players"] = 0.into());
        }
        _ => {}
    }
    heard
}

pub(super) fn assert_nothing_is_refused(all: &[Said]) {
    for said in all {
        assert_ne!(said.heard["type"], "error", "{}: {}", said.line, said.heard);
        assert!(said.heard["http"].as_u64() < Some(400), "{}: {}", said.line, said.heard);
    }
}

/// Has a node of the released version fill its database, and saves a dump in `folder`. Then starts the two versions on that database in
/// turn.
async fn check(builder: Builder, folder: &str) {
    let released = Released::find();
    let builder = SETTINGS
        .iter()
        .fold(builder, |builder, (key, value)| builder.set(key, value));
    let mut cluster = builder.program_on(0, &released.program()).start().await;
    let mut conversation = Conversation::with(&released);
    assert_nothing_is_refused(
        &conversation
            .play(released::beside(FILLED), cluster.node(0), Encoding::Json)
            .await,
    );
    let left = conversation
        .play(released::beside(SEEN), cluster.node(0), Encoding::Json)
        .await;
    stop(&mut cluster).await;
    keep(&cluster, conversation.told.clone(), left.clone(), folder).await;
    let mut play =
        async |script, cluster: &TestCluster| conversation.play(script, cluster.node(0), Encoding::Json).await;

    cluster.node_mut(0).next_life().program(rookery_binary());
    cluster.restart(0).await;
    let seen = play(released::beside(SEEN), &cluster).await;
    assert_all_is_there("this version", &left, &seen);

    restart(&mut cluster, &released.program()).await;
    let goes_back = |line: &str| !WAITING.iter().any(|part| line.contains(part));
    let script = Vec::from_iter(released::beside(SEEN).lines().filter(|line| goes_back(line))).join("\n");
    let seen_by_then = play(script.leak(), &cluster).await;
    let gone_back = Vec::from_iter(left.iter().filter(|said| goes_back(&said.line)).cloned());
    // Against its own answers: it does not know the fields that this version adds.
    assert_all_is_there("the released version after this one", &gone_back, &seen_by_then);
    assert!(
        count(&seen_by_then) > count(&seen),
        "the zone went back with the version"
    );

    restart(&mut cluster, rookery_binary()).await;
    assert_nothing_is_refused(&play(released::beside(PLAYED_ON), &cluster).await);
}

/// Writes the database of a stopped cluster into this folder, with the scripts that fit it.
async fn keep(cluster: &TestCluster, told: BTreeMap<String, Value>, seen: Vec<Said>, folder: &str) {
    let kept = Kept::to_write();
    let later = [SEEN, PLAYED_ON].map(released::beside).concat();
    let beside = Beside::new(cluster, &SETTINGS, told, &later, seen);
    beside.keep(cluster, &kept, folder).await;
    for name in [FILLED, SEEN, PLAYED_ON] {
        kept.write(name, released::beside(name));
    }
}

/// Starts this version on the database dump that is kept in `folder`. `empty` builds a cluster without nodes, which only provides the empty
/// database.
async fn check_kept(empty: Builder, kept: &Kept, folder: &str) {
    let place = empty.start().await;
    let (seen, node, mut conversation) = Beside::open(&place, kept, folder).await;
    let mut play = async |script| conversation.play(kept.text(script).leak(), &node, Encoding::Json).await;
    assert_all_is_there(&kept.path(folder), &seen, &play(SEEN).await);
    assert_nothing_is_refused(&play(PLAYED_ON).await);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn a_sqlite_database_of_the_released_version_is_all_there_and_can_go_back() {
    check(TestCluster::builder(1), "sqlite").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL, released"]
async fn a_postgresql_database_of_the_released_version_is_all_there_and_can_go_back() {
    check(TestCluster::builder(1).postgres(), "postgres").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_kept_sqlite_database_is_all_there() {
    for kept in Kept::all() {
        check_kept(TestCluster::builder(0), &kept, "sqlite").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn every_kept_postgresql_database_is_all_there() {
    let empty = TestCluster::builder(0).postgres();
    for kept in Kept::all() {
        check_kept(empty.clone(), &kept, "postgres").await;
    }
}
