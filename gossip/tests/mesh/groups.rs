//! Tests of groups: their membership, broadcasts to them, and the limit on groups per node.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use rookery_gossip::{GroupError, MemberState};

use crate::harness::{Node, NodeOptions, eventually, eventually_for, number};

fn names(nodes: &[Node]) -> BTreeSet<String> {
    nodes.iter().map(|node| node.name().to_string()).collect()
}

fn nodes_of(node: &Node, group: &str) -> BTreeSet<String> {
    node.cluster.nodes(group).iter().map(ToString::to_string).collect()
}

/// Returns the numbers that a node received as broadcasts to `group`, by sender.
fn received(node: &Node, group: &str) -> BTreeMap<String, Vec<u64>> {
    let mut received: BTreeMap<String, Vec<u64>> = BTreeMap::new();
    for (from, name, bytes) in node.inbox.broadcasts() {
        if name == group {
            let number = u64::from_le_bytes(bytes[..8].try_into().unwrap());
            received.entry(from).or_default().push(number);
        }
    }
    received
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_node_finds_and_reaches_the_members_of_many_groups() {
    let nodes = Node::cluster(3, NodeOptions::default()).await;
    let groups: Vec<String> = (0..40).map(|index| format!("room {index}")).collect();
    let memberships: Vec<_> = groups
        .iter()
        .flat_map(|group| nodes[..2].iter().map(|node| node.cluster.join(group).unwrap()))
        .collect();
    for node in &nodes {
        for group in &groups {
            eventually(|| nodes_of(node, group) == names(&nodes[..2])).await;
        }
    }
    let stats = nodes[0].cluster.stats();
    assert_eq!((stats.groups_in_gossip, stats.own_keys), (40, 40));
    // From outside the group and from inside, in order.
    for index in 0..50 {
        for group in &groups {
            assert_eq!(nodes[2].cluster.broadcast(group, &number(index)).copies, 2);
            assert_eq!(nodes[0].cluster.broadcast(group, &number(index)).copies, 1);
        }
    }
    for group in &groups {
        let in_order: Vec<u64> = (0..50).collect();
        eventually(|| received(&nodes[1], group).values().map(Vec::len).sum::<usize>() == 100).await;
        for (_, numbers) in received(&nodes[1], group) {
            assert_eq!(numbers, in_order);
        }
        eventually(|| received(&nodes[0], group).get("n2") == Some(&in_order)).await;
        assert_eq!(received(&nodes[2], group), BTreeMap::new());
    }
    drop(memberships);
    for node in &nodes {
        for group in &groups {
            eventually(|| node.cluster.nodes(group).is_empty()).await;
        }
        // Gossip states an empty group for ten seconds more.
        eventually_for(Duration::from_secs(20), || node.cluster.stats().groups_in_gossip == 0).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_dies_is_in_no_group_any_more() {
    let nodes = Node::cluster(2, NodeOptions::default()).await;
    let more = |name: &str| {
        let options = NodeOptions {
            seeds: vec![nodes[0].addr()],
            ..NodeOptions::default()
        };
        Node::start_apart(name, options)
    };
    let (staying, victim) = (more("stays"), more("victim"));
    let everybody = |count: usize| nodes.iter().all(|node| node.count(MemberState::Ready) == count);
    eventually(|| everybody(4)).await;
    let groups: Vec<String> = (0..40).map(|index| format!("room {index}")).collect();
    let _memberships: Vec<_> = groups
        .iter()
        .flat_map(|group| [&staying, &victim].map(|node| node.cluster.join(group).unwrap()))
        .collect();
    let both: BTreeSet<String> = ["stays", "victim"].map(str::to_owned).into();
    for node in &nodes {
        for group in &groups {
            eventually(|| nodes_of(node, group) == both).await;
        }
    }
    victim.kill();
    let left: BTreeSet<String> = [String::from("stays")].into();
    for node in &nodes {
        for group in &groups {
            eventually(|| nodes_of(node, group) == left).await;
        }
    }
    for group in &groups {
        nodes[0].cluster.broadcast(group, &number(7));
    }
    eventually(|| staying.inbox.broadcasts().len() == groups.len()).await;
    staying.kill();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn more_groups_than_a_node_may_be_in_are_refused() {
    let options = NodeOptions {
        groups_max: 10,
        ..NodeOptions::default()
    };
    let node = Node::start("n0", options).await;
    let mut memberships: Vec<_> = (0..10)
        .map(|index| node.cluster.join(&index.to_string()).unwrap())
        .collect();
    assert!(matches!(
        node.cluster.join("more"),
        Err(GroupError::TooMany { max: 10 })
    ));
    assert!(matches!(node.cluster.join(""), Err(GroupError::Name { .. })));
    assert_eq!(node.cluster.stats().groups_refused_total, 1);
    // One that was left can be joined again.
    memberships.pop();
    assert!(node.cluster.join("9").is_ok());
}

/// Five nodes together join 200 groups a second, and leave each after a second. One group in seven is not left.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn churn_leaves_nothing_behind_and_loses_nothing() {
    let nodes = Node::cluster(5, NodeOptions::default()).await;
    let began = Instant::now();
    let mut staying = Vec::new();
    let mut passing = VecDeque::new();
    let mut index = 0u64;
    while began.elapsed() < Duration::from_secs(2) {
        let due = began.elapsed().as_millis() as u64 / 5;
        while index < due {
            let (node, group) = (&nodes[index as usize % 5], format!("passing {index}"));
            let membership = node.cluster.join(&group).unwrap();
            if index.is_multiple_of(7) {
                staying.push((group, index as usize % 5, membership));
            } else {
                passing.push_back(membership);
            }
            if passing.len() > 200 {
                passing.pop_front();
            }
            index += 1;
        }
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    drop(passing);
    for (group, owner, _) in &staying {
        for node in &nodes {
            eventually(|| node.cluster.nodes(group) == [nodes[*owner].name()]).await;
        }
    }
    let stated = || -> u64 { nodes.iter().map(|node| node.cluster.stats().groups_in_gossip).sum() };
    eventually_for(Duration::from_secs(40), || stated() == staying.len() as u64).await;
    drop(staying);
    eventually_for(Duration::from_secs(40), || stated() == 0).await;
}
