//! Nodes that find each other by DNS, against a DNS server that the test runs.

use std::net::{Ipv4Addr, SocketAddr};

use rookery_mesh_tests::Zone;
use rookery_tests::harness::{NodeProcess, NodeSpec, eventually, free_ports};

/// Configures a node that discovers the rest of its cluster by looking up `names` at the DNS server `server`.
fn node(dir: &tempfile::TempDir, name: &str, server: SocketAddr, names: &[String]) -> NodeSpec {
    let mut spec = NodeSpec::new(name, dir.path());
    spec.set(
        "store.url",
        format!("sqlite://{}", dir.path().join("shared.db").display()),
    )
    .set("cluster.secret", "a secret that only the nodes of this name know")
    .set("cluster.profile", "lan")
    .set("cluster.dns_resolver", server)
    .set("cluster.poll_interval", "1s")
    .set("cluster.dns", names.join(","));
    spec
}

async fn all_see(nodes: &[&NodeProcess], names: &[&str]) {
    for node in nodes {
        let ops = node.ops();
        let what = format!("{} sees {names:?} ready", node.name());
        eventually(&what, async || ops.members("ready").await == names).await;
    }
}

const FAILURES: &str = r#"rookery_discovery_failures_total{source="dns"}"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_name_with_two_addresses_leads_to_both_nodes() {
    let (dir, zone) = (tempfile::tempdir().unwrap(), Zone::default());
    let server = zone.serve().await;
    // The whole of 127/8 is loopback, so two nodes can share a port, as behind a headless Service.
    let port = free_ports(1)[0];
    let addresses = [Ipv4Addr::new(127, 0, 0, 1), Ipv4Addr::new(127, 0, 0, 2)];
    let names = [format!("nodes.test:{port}")];
    let mut nodes = Vec::new();
    for (address, name) in addresses.into_iter().zip(["dns-1", "dns-2"]) {
        zone.address("nodes.test", address);
        let mut spec = node(&dir, name, server, &names);
        spec.set("listen.peer", format!("{address}:{port}"));
        nodes.push(spec.spawn());
    }
    // One that is in no record finds both.
    nodes.push(node(&dir, "dns-3", server, &names).spawn());
    for node in &mut nodes {
        node.ready().await;
    }
    all_see(&nodes.iter().collect::<Vec<_>>(), &["dns-1", "dns-2", "dns-3"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_name_leads_to_hosts_and_ports() {
    let (dir, zone) = (tempfile::tempdir().unwrap(), Zone::default());
    let server = zone.serve().await;
    let mut nodes = Vec::new();
    for name in ["srv-1", "srv-2"] {
        let mut node = node(&dir, name, server, &[]).spawn();
        let port = node.ready().await.peer_address().port();
        zone.service("_rookery._udp.test", &format!("{name}.test"), port);
        zone.address(&format!("{name}.test"), Ipv4Addr::LOCALHOST);
        nodes.push(node);
    }
    let mut third = node(&dir, "srv-3", server, &["_rookery._udp.test".to_owned()]).spawn();
    third.ready().await;
    nodes.push(third);
    all_see(&nodes.iter().collect::<Vec<_>>(), &["srv-1", "srv-2", "srv-3"]).await;
    assert_eq!(nodes[2].ops().metric(FAILURES).await, Some(0.0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_that_never_resolves_is_warned_of_and_one_that_resolves_later_is_found() {
    let (dir, zone) = (tempfile::tempdir().unwrap(), Zone::default());
    let server = zone.serve().await;
    let mut first = node(&dir, "late-1", server, &[]).spawn();
    let port = first.ready().await.peer_address().port();
    let mut second = node(&dir, "late-2", server, &[]);
    second.set("cluster.seeds", first.peer_address());
    let mut second = second.spawn();
    second.ready().await;

    let names = [format!("late.test:{port}"), "never.test:7701".to_owned()];
    let mut third = node(&dir, "late-3", server, &names).spawn();
    // It does not wait for ever for names that lead nowhere.
    third.ready().await;
    all_see(&[&first, &second], &["late-1", "late-2"]).await;
    let ops = third.ops();
    for name in &names {
        let what = format!("the node warns of {name}");
        let line = format!("no peer found source={name}");
        eventually(&what, async || {
            third.log_lines(&line).iter().any(|line| line.contains("WARN"))
        })
        .await;
    }
    eventually("both failures are counted", async || {
        ops.metric(FAILURES).await >= Some(2.0)
    })
    .await;

    zone.address("late.test", Ipv4Addr::LOCALHOST);
    all_see(&[&first, &second, &third], &["late-1", "late-2", "late-3"]).await;
    // The other name goes on failing, and is neither forgotten nor said again and again.
    let counted = ops.metric(FAILURES).await;
    eventually("its failures are still counted", async || {
        ops.metric(FAILURES).await > counted
    })
    .await;
    assert_eq!(third.log_lines("no peer found source=never.test:7701").len(), 1);
}
