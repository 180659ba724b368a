//! Another account of a node's machine is no operator, and cannot read the node's files.

use std::fs::Permissions;
use std::net::SocketAddr;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use rookery_tests::harness::NodeSpec;
use serde_json::json;

/// Accounts that every Debian has, each with a group of its name.
const DAEMON: u32 = 1;
const BIN: u32 = 2;

/// Sends a request as this user, and returns the whole answer.
async fn ask(user: u32, to: SocketAddr, request: &str, token: &str) -> String {
    let script =
        r#"exec 3<>"/dev/tcp/$0/$1"; printf '%s HTTP/1.0\r\nauthorization: Bearer %s\r\n\r\n' "$2" "$3" >&3; cat <&3"#;
    let mut bash = tokio::process::Command::new("bash");
    bash.args([
        "-c",
        script,
        &to.ip().to_string(),
        &to.port().to_string(),
        request,
        token,
    ]);
    String::from_utf8(bash.uid(user).gid(user).current_dir("/").output().await.unwrap().stdout).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root"]
async fn without_a_token_only_the_nodes_user_and_its_group_are_operators() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = NodeSpec::new("node", dir.path())
        .variable("ROOKERY_DEFAULT_OPS_GROUP", "daemon")
        .spawn();
    let ops = node.ready().await.ops_address();
    let refusal = ask(BIN, ops, "GET /v1/cluster", "").await;
    assert!(refusal.contains("the account bin is no operator"), "{refusal}");
    let (_, made) = (node
        .ops()
        .post("/v1/operators", json!({"name": "ben", "classes": ["view"]})))
    .await;
    for (user, request, token, status) in [
        (0, "GET /v1/cluster", "", "200"),
        (DAEMON, "GET /v1/cluster", "", "200"),
        (BIN, "GET /v1/cluster", made["token"].as_str().unwrap(), "200"),
        (BIN, "GET /v1/cluster", "guessed", "401"),
        (BIN, "POST /v1/cluster/rebalance", "", "401"),
        (BIN, "POST /metrics", "", "401"),
        (BIN, "GET /metrics", "", "200"),
        (BIN, "GET /healthz", "", "200"),
        (BIN, "GET /readyz", "", "200"),
        (54_321, "GET /v1/cluster", "", "401"),
    ] {
        let answer = ask(user, ops, request, token).await;
        assert_eq!(answer.split(' ').nth(1), Some(status), "{user} {request}: {answer}");
    }
}

/// The names of the folder and of its entries to which other users have any right.
fn open_to_others(dir: &Path) -> Vec<String> {
    let paths = dir
        .read_dir()
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .chain([dir.into()]);
    let open = paths.filter(|path| path.metadata().is_ok_and(|found| found.mode() & 0o077 != 0));
    open.map(|path| path.file_name().unwrap().display().to_string())
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_nodes_files_are_private_and_a_shared_folder_keeps_its_mode() {
    let root = tempfile::tempdir().unwrap();
    let (spec, dir) = (NodeSpec::new("node", root.path()), root.path().join("node"));
    let run = async || {
        let mut node = spec.spawn();
        node.ready().await;
        assert!(dir.join("rookery.db-wal").exists());
        node.kill();
        open_to_others(&dir)
    };
    let open_as_0_5_0 = || {
        std::fs::create_dir_all(dir.join("recordings")).unwrap();
        let entries = dir.read_dir().unwrap().map(|entry| entry.unwrap().path());
        for path in entries.filter(|path| !path.is_symlink()).chain([dir.clone()]) {
            let mode = if path.is_dir() { 0o755 } else { 0o644 };
            std::fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
        }
    };
    assert_eq!(run().await, [""; 0]);
    open_as_0_5_0();
    assert_eq!(run().await, [""; 0]);
    std::fs::write(dir.join("notes.txt"), "").unwrap();
    open_as_0_5_0();
    assert_eq!(run().await, ["notes.txt", "node"]);
}
