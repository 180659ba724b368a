//! A node without any configuration finds what the released version, or an earlier one, left in its data directory: the database, the
//! key that signs tokens, and the recordings of matches that failed.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use rookery_tests::harness::{Account, Client, Encoding, NodeSpec, eventually, rookery_binary};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::conversation::http;
use super::kept::{Kept, names_in, now_ms, renewed, write};
use super::released::{Released, printed};

/// The node's name, which is also that of its data directory.
const NODE: &str = "rook";

const GONE_WITHIN: Duration = Duration::from_secs(40);

/// The facts that are kept with a data directory.
#[derive(Serialize, Deserialize)]
struct Beside {
    /// When the node that wrote the data directory had stopped.
    kept_at_ms: u64,
    player: String,
    access_token: String,
    /// The id of a match that failed.
    failed: String,
    /// The output of the release when it replayed that match.
    replayed: String,
}

/// Exports a match from a node and replays it, both with this program.
async fn replayed(program: &Path, ops: SocketAddr, target: &str, dir: &Path) -> String {
    let (file, ops) = (
        dir.join("failed.recording").display().to_string(),
        format!("http://{ops}"),
    );
    printed(program, &["match", "export", target, "--out", &file, "--ops", &ops]).await;
    printed(program, &["match", "replay", &file]).await
}

/// Runs a node of the released version below `dir` until a match has failed there.
async fn leave(released: &Released, dir: &Path) -> Beside {
    let mut node = NodeSpec::new(NODE, dir).program(&released.program()).spawn();
    node.ready().await;
    node.ops().publish(&released.component("hostile")).await;
    let account = Account::guest(node.client_address()).await;
    let ana = Client::open(node.client_address(), Encoding::Json, &account).await;
    let failed = ana.create("hostile").await;
    ana.join(&failed).await.unwrap();
    ana.send_unnumbered(&failed, json!({"do": "trap", "in": "tick"})).await;
    ana.push_of("match.failed").await;
    let path = format!("/v1/matches/{failed}/recording");
    eventually("the record and the recording are written", async || {
        let (status, _) = http("GET", node.ops_address(), &path, None, Vec::new()).await;
        status == 200 && node.ops().match_view(&failed).await["status"] == "failed"
    })
    .await;
    let replayed = replayed(&released.program(), node.ops_address(), &failed, dir).await;
    node.terminate();
    node.exited(GONE_WITHIN).await;
    Beside {
        kept_at_ms: now_ms(),
        player: account.player,
        access_token: account.access_token,
        failed,
        replayed,
    }
}

/// Starts this version on the data directory below `dir`, and asserts that it finds everything that the release left there.
async fn assert_all_is_found(dir: &Path, beside: &Beside) {
    let mut node = NodeSpec::new(NODE, dir).spawn();
    node.ready().await;
    let open = json!({"token": beside.access_token});
    let again = Client::open_with(node.client_address(), Encoding::Json, open).await;
    assert_eq!(again.player(), beside.player);
    let now = replayed(rookery_binary(), node.ops_address(), &beside.failed, dir).await;
    assert_eq!(now.lines().last(), beside.replayed.lines().last());
}

fn database_url(data: &Path) -> String {
    format!("sqlite://{}", data.join("rookery.db").display())
}

/// Copies the token signing key, and the recordings that are not in the database, between data directories.
fn copy_files(from: &Path, to: &Path) {
    let recordings = names_in(&from.join("recordings")).into_iter();
    for file in recordings
        .map(|name| format!("recordings/{name}"))
        .chain(["auth.key".into()])
    {
        write(&to.join(&file), &std::fs::read(from.join(&file)).expect("it is there"));
    }
}

async fn check_kept(kept: &Kept) {
    let dir = tempfile::tempdir().expect("a directory");
    let data = dir.path().join(NODE);
    let mut beside: Beside = kept.json("directory/beside.json");
    copy_files(kept.path("directory").as_ref(), &data);
    kept.load_database("directory/database.sql", &database_url(&data), beside.kept_at_ms)
        .await;
    let key = kept.bytes("directory/auth.key");
    beside.access_token = renewed(&beside.access_token, "access", &key, beside.kept_at_ms);
    assert_all_is_found(dir.path(), &beside).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn a_node_without_any_configuration_finds_what_the_released_version_left_in_its_directory() {
    let released = Released::find();
    let dir = tempfile::tempdir().expect("a directory");
    let beside = leave(&released, dir.path()).await;
    let (kept, data) = (Kept::to_write(), dir.path().join(NODE));
    kept.write_json("directory/beside.json", &beside);
    kept.write_database("directory/database.sql", &database_url(&data))
        .await;
    copy_files(&data, kept.path("directory").as_ref());
    assert_all_is_found(dir.path(), &beside).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_any_configuration_finds_what_is_in_every_kept_directory() {
    for kept in Kept::all() {
        check_kept(&kept).await;
    }
}
