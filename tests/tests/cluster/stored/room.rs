//! A node that has no room for another match: new ones go elsewhere, and those that the node has to take over wait.

use rookery_tests::harness::{Encoding, TestCluster, eventually};
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use serde_json::json;

use super::{add, ledger_cluster, ledger_on, saved_after, saves, view};

/// An amount of free address space that is too small for a match, which needs 4 GiB. Nothing else that a node does needs this much.
const TOO_LITTLE: u64 = 2 << 30;

/// Limits a process's address space to its current size plus `more` bytes. `None` lifts the limit.
fn limit_addresses(pid: u32, more: Option<u64>) {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let size = status.lines().find_map(|line| line.strip_prefix("VmSize:")).unwrap();
    let kib: u64 = size.trim().trim_end_matches(" kB").parse().unwrap();
    let limit = Rlimit {
        current: more.map(|more| (kib << 10) + more),
        maximum: None,
    };
    let pid = Pid::from_raw(pid as i32).unwrap();
    prlimit(Some(pid), Resource::As, limit).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_match_waits_while_the_system_has_no_memory_for_it_and_then_goes_on() {
    let mut cluster = ledger_cluster(2).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let game_match = ledger_on(&cluster, &ana, 1).await;
    ana.join(&game_match).await.unwrap();
    add(&ana, &game_match, 1, 42).await;
    let before = saves(&cluster, 1).await;
    saved_after(&cluster, 1, before + 2.0).await;

    let heir = cluster.node(0).pid();
    limit_addresses(heir, Some(TOO_LITTLE));
    cluster.node_mut(1).kill();
    eventually("the heir cannot take it", async || {
        !cluster.node(0).log_lines("no memory or mappings left").is_empty()
    })
    .await;
    let shown = cluster.ops(0).match_view(&game_match).await;
    assert_eq!(shown["status"], "starting", "nobody gives it up: {shown}");

    limit_addresses(heir, None);
    ana.push_of("match.reset").await;
    assert_eq!(view(&ana, &game_match).await["sum"], 42);
}

#[tokio::test(flavor = "multi_thread")]
async fn new_matches_go_where_there_is_room_and_are_refused_when_there_is_none() {
    let builder = TestCluster::builder(2)
        .set_on(0, "limits.matches", 2)
        .set_on(1, "limits.matches", 4);
    let cluster = builder.start().await;
    cluster.publish("echo").await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let mut here = 0;
    for _ in 0..5 {
        let game_match = ana.create("echo").await;
        let owner = cluster.ops(0).match_view(&game_match).await["owner"].clone();
        here += u32::from(owner == cluster.node(0).name());
    }
    assert!(here <= 2, "{here} on a node that takes two");
    let refused = async || ana.create_with(json!({"module": "echo"})).await.err();
    eventually("both are full", async || refused().await.is_some()).await;
    let refused = refused().await.unwrap();
    assert_eq!(refused.code, "unavailable");
    assert!(refused.message.contains("vm.max_map_count"), "{}", refused.message);
}
