//! Certificates by ACME on real nodes: against Pebble, and against a mock for what Debian's Pebble lacks.

mod handshake;
mod mock;
mod pebble;
mod with_mock;
mod with_pebble;

use std::net::SocketAddr;
use std::path::Path;

use rookery_tests::harness::{Builder, NodeProcess, NodeSpec, TestCluster, rookery_binary, until};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

const NAME: &str = "play.test";

/// The configuration keys and values that make a node use an ACME certificate authority.
type Settings = Vec<(&'static str, String)>;

fn settings(directory: String) -> Settings {
    vec![
        ("tls.acme.directory", directory),
        ("tls.acme.domains", NAME.into()),
        ("listen.http", "127.0.0.1:0".into()),
    ]
}

fn lone(name: &str, dir: &Path, settings: Settings) -> NodeSpec {
    let mut spec = NodeSpec::new(name, dir);
    for (key, value) in settings {
        spec.set(key, value);
    }
    spec
}

fn several(nodes: usize, settings: Settings) -> Builder {
    settings
        .into_iter()
        .fold(TestCluster::builder(nodes), |builder, (key, value)| {
            builder.set(key, value)
        })
}

async fn start(spec: &NodeSpec) -> NodeProcess {
    let mut node = spec.spawn();
    node.ready().await;
    node
}

async fn restart(node: &mut NodeProcess) {
    *node = node.restart();
    node.ready().await;
}

fn reload(node: &NodeProcess) {
    kill_process(Pid::from_raw(node.pid() as i32).unwrap(), Signal::HUP).unwrap();
}

fn loopback(port: u16) -> SocketAddr {
    ([127, 0, 0, 1], port).into()
}

async fn view(node: &NodeProcess) -> Value {
    node.ops().get("/v1/cluster").await.1["certificates"][0].take()
}

/// Waits until the node reports a certificate failure that contains `words`, and returns the time of its next attempt.
async fn failure(node: &NodeProcess, words: &str) -> u64 {
    until(words, async || {
        let view = view(node).await;
        view["next_order_at"]
            .as_u64()
            .filter(|_| view["failures"].to_string().contains(words))
    })
    .await
}

async fn status(node: &NodeProcess) -> String {
    let mut command = tokio::process::Command::new(rookery_binary());
    command.args(["status", "--ops", &format!("http://{}", node.ops_address())]);
    String::from_utf8(command.output().await.unwrap().stdout).unwrap()
}
