//! Tests nodes that listen on all addresses of a machine with no route to the internet, or with IPv6 only. Both are common in closed
//! networks and container networks.

use std::path::Path;
use std::process::{Command, Stdio};

use rookery_mesh_tests::{Lines, Running};
use rookery_tests::harness::{Namespaces, Network, eventually, rookery_binary};

/// Returns a command that runs `program` in a machine's network namespace.
fn at(network: &Namespaces, machine: usize, program: impl AsRef<std::ffi::OsStr>) -> Command {
    let enter = network.enter(machine);
    let mut command = Command::new(&enter[0]);
    command.args(&enter[1..]).arg(program);
    command
}

fn start(network: &Namespaces, machine: usize, any: &str, seed: &str, dir: &Path) -> (Running, Lines) {
    let mut command = at(network, machine, rookery_binary());
    command.args(["node", "--name", &format!("n{machine}"), "--seeds", seed]);
    let keys = [
        ("LISTEN__PEER", format!("{any}:7701")),
        ("LISTEN__CLIENT", format!("{any}:7700")),
        ("CLUSTER__SECRET", "what the nodes of a closed network share".into()),
        ("NODE__DATA_DIR", dir.join(machine.to_string()).display().to_string()),
        ("STORE__URL", format!("sqlite://{}", dir.join("shared.db").display())),
    ];
    for (key, value) in keys {
        command.env(format!("ROOKERY_{key}"), value);
    }
    let logged = Lines::default();
    let child = command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(logged.stream())
        .spawn()
        .unwrap();
    (Running::new(child), logged)
}

/// Asks the node on `machine` for the ready nodes, and returns their names with their addresses.
fn ready(network: &Namespaces, machine: usize) -> Vec<String> {
    let output = at(network, machine, rookery_binary())
        .args(["status", "--json"])
        .output()
        .unwrap();
    let view: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let nodes = view["nodes"].as_array().into_iter().flatten();
    let ready = nodes.filter(|node| node["state"] == "ready");
    ready
        .map(|node| node["peer"].as_str().unwrap_or_default().to_owned())
        .collect()
}

async fn all_meet(network: &Namespaces, any: &str, addresses: [&str; 2]) {
    let dir = tempfile::tempdir().unwrap();
    let nodes = [0, 1].map(|machine| start(network, machine, any, addresses[0], dir.path()));
    for machine in [0, 1] {
        let what = format!("machine {machine} sees both nodes at their own addresses, listening on {any}");
        eventually(&what, async || ready(network, machine) == addresses).await;
    }
    for (_, logged) in &nodes {
        assert!(!logged.text().contains("advertise.peer"), "{}", logged.text());
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs namespaces"]
async fn nodes_on_all_addresses_of_a_closed_network_tell_each_other_where_they_are() {
    let network = Namespaces::start(2);
    all_meet(&network, "0.0.0.0", ["10.77.0.1:7701", "10.77.0.2:7701"]).await;
    all_meet(&network, "[::]", ["10.77.0.1:7701", "10.77.0.2:7701"]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs namespaces"]
async fn nodes_on_machines_with_ipv6_alone_meet() {
    let network = Namespaces::start(2);
    for machine in [0, 1] {
        for change in [
            "-4 address flush dev eth0",
            "-6 address add fd77::HOST/64 dev eth0 nodad",
        ] {
            let change = change.replace("HOST", &(machine + 1).to_string());
            let done = at(&network, machine, "ip").args(change.split(' ')).status().unwrap();
            assert!(done.success(), "ip {change}");
        }
    }
    all_meet(&network, "[::]", ["[fd77::1]:7701", "[fd77::2]:7701"]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs namespaces, node"]
async fn a_database_at_a_public_address_gets_no_password_without_verified_tls() {
    /// A server that declines TLS, asks for the password in the clear, and prints what it gets.
    const SERVER: &str = r"net.createServer((client) => client.on('error', () => {}).on('data', (bytes) => {
        if (bytes[0] === 0x70) console.error(String(bytes)), client.end();
        else client.write(bytes.length === 8 ? 'N' : 'R\0\0\0\x08\0\0\0\x03');
    })).listen(5432, '0.0.0.0', () => console.error('listening'))";
    let (network, dir, heard) = (Namespaces::start(1), tempfile::tempdir().unwrap(), Lines::default());
    let added = at(&network, 0, "ip")
        .args("address add 203.0.113.5/32 dev lo".split(' '))
        .status();
    assert!(added.unwrap().success());
    let _server = Running::new(
        at(&network, 0, "node")
            .args(["-e", SERVER])
            .stderr(heard.stream())
            .spawn()
            .unwrap(),
    );
    eventually("the server listens", async || heard.text().contains("listening")).await;
    let run = |line: &str, url: &str| {
        let mut command = at(&network, 0, rookery_binary());
        command
            .args(line.split(' '))
            .current_dir(dir.path())
            .env_remove("PGSSLMODE");
        command
            .env("ROOKERY_STORE__URL", format!("postgres://rook:{url}"))
            .env("ROOKERY_STORE__WAIT", "1s");
        let output = command.output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    for (line, place, with) in [
        ("node", "203.0.113.5/db", '?'),
        ("store migrate", "localhost/db?hostaddr=203.0.113.5", '&'),
        // The resolver makes 203.0.113.5 of this name.
        ("doctor", "3405803781/db", '?'),
        ("doctor", "10.77.0.1:1,203.0.113.5/db", '?'),
    ] {
        let said = run(line, &format!("hunter2@{place}"));
        let advice = format!("@{place}{with}sslmode=disable (upgrade step \"database tls\")");
        assert!(said.contains(&advice) && !said.contains("hunter2"), "{line}: {said}");
    }
    for url in ["private@10.77.0.1/db", "chosen@203.0.113.5/db?sslmode=disable"] {
        run("doctor", url);
        eventually(url, async || heard.text().contains(url.split('@').next().unwrap())).await;
    }
    assert!(!heard.text().contains("hunter2"));
}
