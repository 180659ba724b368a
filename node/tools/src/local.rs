//! A cluster of node processes on loopback, for `rookery demo` and `rookery dev`: its ports and configuration, and the signals that end it.

pub(super) mod process;

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use rookery_platform::signals::{Signal, Signals};
use serde_json::Value;
use tokio::time::Instant;

use crate::operator::OpsClient;

/// How long to wait for worlds to come online. Nine zones start within a second or two after their module is published.
const WORLDS_TIMEOUT: Duration = Duration::from_secs(15);
pub(super) const ASK_EVERY: Duration = Duration::from_millis(100);

/// The ports of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Ports {
    pub(super) client: u16,
    pub(super) peer: u16,
    pub(super) ops: u16,
}

impl Ports {
    pub(super) fn of(first: u16, index: u16) -> Self {
        let client = first + 10 * index;
        Self {
            client,
            peer: client + 1,
            ops: client + 2,
        }
    }

    /// Finds ports that are currently free, for this many nodes.
    pub(super) fn any(nodes: u16) -> std::io::Result<Vec<Self>> {
        let (any, mut held) = ((Ipv4Addr::LOCALHOST, 0), Vec::new());
        let one = |_| {
            let (client, peer, ops) = (TcpListener::bind(any)?, UdpSocket::bind(any)?, TcpListener::bind(any)?);
            let ports = Self {
                client: client.local_addr()?.port(),
                peer: peer.local_addr()?.port(),
                ops: ops.local_addr()?.port(),
            };
            held.push((client, peer, ops));
            Ok(ports)
        };
        (0..nodes).map(one).collect()
    }

    pub(super) fn client_url(self) -> String {
        format!("http://127.0.0.1:{}", self.client)
    }

    pub(super) fn ops_client(self, token: Option<String>) -> OpsClient {
        let url = format!("http://127.0.0.1:{}", self.ops);
        OpsClient::new(&url, token).expect("an address of loopback is a good URL")
    }
}

/// Gives all worlds some time to come online, and returns whether they are.
pub(super) async fn wait_for_worlds(ops: OpsClient) -> anyhow::Result<bool> {
    let deadline = Instant::now() + WORLDS_TIMEOUT;
    loop {
        let ops = ops.clone();
        let asked = tokio::task::spawn_blocking(move || ops.get::<Value>("/v1/worlds")).await?;
        let offline = match asked {
            Ok(view) => view["worlds"]
                .as_array()
                .is_some_and(|worlds| worlds.iter().any(|world| world["online"] != true)),
            // This node does not run worlds.
            Err(_) => false,
        };
        if !offline || Instant::now() >= deadline {
            return Ok(!offline);
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
}

/// The configuration of node `index`, as environment variables.
pub(super) fn environment(ports: &[Ports], index: u16, secret: &str, directory: &Path) -> Vec<(&'static str, String)> {
    let own = ports[usize::from(index)];
    let address = |port: u16| format!("127.0.0.1:{port}");
    let others = ports
        .iter()
        .filter(|ports| **ports != own)
        .map(|ports| address(ports.peer));
    let name = process::name(index);
    vec![
        ("ROOKERY_NODE__DATA_DIR", directory.join(&name).display().to_string()),
        ("ROOKERY_NODE__NAME", name),
        ("ROOKERY_CLUSTER__SECRET", secret.into()),
        ("ROOKERY_CLUSTER__SEEDS", others.collect::<Vec<_>>().join(",")),
        ("ROOKERY_CLUSTER__PROFILE", "lan".into()),
        // The demo and the playground show players on the nodes that they chose.
        ("ROOKERY_CLUSTER__DIRECT", "false".into()),
        // The next run begins with fresh matches.
        ("ROOKERY_MATCHES__PARKED_FOR", "0s".into()),
        // The file may be that of the public server.
        ("ROOKERY_TLS__ACME__DOMAINS", "[]".into()),
        ("ROOKERY_LISTEN__HTTP", "off".into()),
        ("ROOKERY_LISTEN__CLIENT", address(own.client)),
        // Any free port: the offer names it.
        ("ROOKERY_LISTEN__DATAGRAMS", address(0)),
        ("ROOKERY_LISTEN__PEER", address(own.peer)),
        ("ROOKERY_LISTEN__OPS", address(own.ops)),
        (
            "ROOKERY_STORE__URL",
            format!("sqlite://{}", directory.join("rookery.db").display()),
        ),
    ]
}

/// Reports a port that is in use before any process is started.
pub(super) fn check_free(ports: Ports) -> anyhow::Result<()> {
    let address = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let taken = |port: u16| format!("port {port} is taken; end what uses it, or choose another first port with --port");
    for port in [ports.client, ports.ops] {
        TcpListener::bind(address(port)).with_context(|| taken(port))?;
    }
    UdpSocket::bind(address(ports.peer)).with_context(|| taken(ports.peer))?;
    Ok(())
}

/// Listens for the signals that end the command. The nodes are in their own process groups, so a terminal's Ctrl-C reaches only this
/// process. It therefore knows why the nodes end.
pub(super) fn listen_for_stop() -> std::io::Result<Signals> {
    Signals::listen(&[Signal::Interrupt, Signal::Terminate, Signal::TerminalClosed])
}
