//! Tests modders and their mods on real nodes. Most tests use tests/guests/puppet, which is named `game` even when it is published as a
//! mod.

mod confinement;
mod lifecycle;
mod quotas;

use std::process::{Command, Output};

use rookery_tests::harness::placed::output;
use rookery_tests::harness::{Builder, Client, Encoding, Ops, Refused, TestCluster, rookery_binary};
use serde_json::{Value, json};

const PUPPET: &str = include_str!("../../guests/puppet/match.js");

fn builder(nodes: usize) -> Builder {
    let unlimited = "100000/s burst 100000";
    TestCluster::builder(nodes)
        .set("limits.accounts", unlimited)
        .set("limits.control", unlimited)
}

/// Runs a command in the cluster's directory.
async fn run(cluster: &TestCluster, arguments: &[&str]) -> Output {
    let mut command = Command::new(rookery_binary());
    command.current_dir(cluster.dir()).args(arguments);
    command.env("ROOKERY_OPS_URL", format!("http://{}", cluster.node(0).ops_address()));
    tokio::task::spawn_blocking(move || command.output())
        .await
        .unwrap()
        .unwrap()
}

/// What a command that must succeed has printed.
async fn said(cluster: &TestCluster, arguments: &[&str]) -> String {
    let output = run(cluster, arguments).await;
    assert!(
        output.status.success(),
        "{arguments:?}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap()
}

/// Builds the puppet as NAME.wasm, with more fields in its manifest.
async fn puppet(cluster: &TestCluster, name: &str, more: &str) -> Vec<u8> {
    let (script, component) = (format!("{name}.js"), format!("{name}.wasm"));
    std::fs::write(
        cluster.dir().join(&script),
        PUPPET.replace("/* more */", &format!(", ...{{ {more} }}")),
    )
    .unwrap();
    said(cluster, &["build", &script, "--out", &component]).await;
    std::fs::read(cluster.dir().join(component)).unwrap()
}

struct Modder {
    token: String,
    ops: Ops,
}

impl Modder {
    async fn add(cluster: &TestCluster, name: &str) -> Self {
        let token = said(cluster, &["operator", "add", name, "--class", "mod"])
            .await
            .trim()
            .to_owned();
        let ops = cluster.ops(0).with_token(&token);
        Self { token, ops }
    }

    async fn publish(&self, component: &[u8]) -> (u16, Value) {
        self.ops.put("/v1/mod/modules", component).await
    }

    async fn with_mod(cluster: &TestCluster, name: &str, component: &[u8]) -> Self {
        let modder = Self::add(cluster, name).await;
        let (status, published) = modder.publish(component).await;
        assert_eq!(status, 200, "{published}");
        modder
    }

    async fn log(&self) -> String {
        self.ops.get("/v1/mod/log").await.1["lines"].to_string()
    }
}

/// A player in a match of the test guest `puppet`, which executes the commands that it is sent.
struct Seated {
    player: Client,
    id: String,
}

impl Seated {
    async fn in_new(cluster: &TestCluster, node: usize, fields: Value) -> Self {
        let player = cluster.node(node).guest(Encoding::Json).await;
        let id = player.create_with(fields).await.unwrap();
        player.join(&id).await.unwrap();
        Self { player, id }
    }

    async fn tell(&self, order: Value) {
        self.player.send_unnumbered(&self.id, order).await;
    }

    async fn next(&self, fits: impl Fn(&Value) -> bool) -> Value {
        output(&self.player, &self.id, fits).await
    }

    /// Sends a command to the puppet match, and returns its result or its error.
    async fn obey(&self, order: Value) -> Value {
        self.tell(order).await;
        let answer = self
            .next(|data| data.get("request").is_none() && (data.get("ok").is_some() || data.get("error").is_some()))
            .await;
        answer.get("ok").unwrap_or(&answer["error"]).clone()
    }

    /// Sends a command that makes the puppet match issue request number 7, and returns the answer to that request.
    async fn answer(&self, order: Value) -> Value {
        self.tell(order).await;
        self.next(|data| data["request"] == 7).await
    }
}

/// Has the puppet module's function `obey` execute a command, and returns the result.
async fn call(player: &Client, module: &str, order: Value) -> Result<Value, Refused> {
    let answer = player
        .ask(
            "function.call",
            json!({"module": module, "function": "obey", "data": order}),
        )
        .await?;
    Ok(answer["data"].get("ok").unwrap_or(&answer["data"]["error"]).clone())
}
