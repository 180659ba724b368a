//! Tests datagrams alongside the WebSocket on real nodes. Using them must lose no game messages, and a connection without a ticket gets
//! nothing.

mod playing;
mod tickets;

use rookery_tests::harness::{Builder, TestCluster};

const ON_DATAGRAMS: &str = "rookery_sessions_by_transport{transport=\"datagrams\"}";

fn with_datagrams(nodes: usize) -> Builder {
    TestCluster::builder(nodes).set("listen.datagrams", "127.0.0.1:0")
}

async fn metric(cluster: &TestCluster, node: usize, sample: &str) -> f64 {
    cluster.ops(node).metric(sample).await.expect(sample)
}

fn connections(outcome: &str) -> String {
    format!("rookery_datagram_connections_total{{outcome=\"{outcome}\"}}")
}
