//! Tests that players behind a proxy are rate-limited individually, and that nobody can spoof an address. The tests use the real nginx and
//! HAProxy. Each client connects from its own address in 127.0.0.0/8, all of which is this machine.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use rookery_tests::harness::{
    Account, Client, Encoding, NodeProcess, NodeSpec, Socket, TestCluster, eventually, free_ports, rookery_binary,
};
use rustix::process::{Resource, getrlimit};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};

use super::deploy::{Balancer, balance, haproxy, nginx, serves};

/// How many sign-ins one address makes at once, within the burst of `limits.accounts`. The limit refills so slowly that a slow machine does
/// not change the result.
const SHARE: usize = 10;
const ALLOWANCE: &str = "1/s burst 12";
const CLIENTS: u8 = 50;

/// Signs in a guest from the source address `from`, and returns the HTTP status.
async fn sign_in(from: Ipv4Addr, to: SocketAddr, header: &str) -> u16 {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind((from, 0).into()).unwrap();
    let mut stream = socket.connect(to).await.unwrap();
    let request =
        format!("POST /v1/auth/guest HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-length: 0\r\n{header}\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    let status = answer.split(' ').nth(1).and_then(|status| status.parse().ok());
    status.unwrap_or_else(|| panic!("no answer: {answer:?}"))
}

/// Makes 500 sign-ins from 50 clients, each within its rate limit. Returns how many got a status other than 200.
async fn refused_of_500(to: SocketAddr) -> usize {
    let clients = (1..=CLIENTS).map(|client| async move {
        let mut refused = 0;
        for _ in 0..SHARE {
            refused += usize::from(sign_in(Ipv4Addr::new(127, 1, 0, client), to, "").await != 200);
        }
        refused
    });
    futures_util::future::join_all(clients).await.into_iter().sum()
}

/// Checks that clients within their rate limits are all served, and that a client which exceeds its own is refused.
async fn counts_each_client(to: SocketAddr) {
    assert_eq!(refused_of_500(to).await, 0);
    let greedy = Ipv4Addr::new(127, 2, 0, 1);
    let mut limited = false;
    for _ in 0..10 * SHARE {
        // What a client says of itself counts for nothing.
        limited |= sign_in(greedy, to, "x-forwarded-for: 192.0.2.7\r\n").await == 429;
    }
    assert!(limited, "one client has no more than its own share");
}

async fn behind(program: &str, path: &str, start: impl Fn(&Path, &Path) -> Command) {
    let cluster = TestCluster::builder(3)
        .set("limits.accounts", ALLOWANCE)
        .set("listen.trusted_proxies", "127.0.0.1")
        .start()
        .await;
    let (_balancer, listen) = balance(&cluster, program, path, start).await;
    counts_each_client(listen).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs nginx"]
async fn five_hundred_sign_ins_through_nginx_are_counted_by_player() {
    behind("nginx", "load-balancers/nginx.conf", nginx).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs haproxy"]
async fn five_hundred_sign_ins_through_haproxy_are_counted_by_player() {
    behind("haproxy", "load-balancers/haproxy.cfg", haproxy).await;
}

async fn node(dir: &tempfile::TempDir, settings: &[(&str, &str)]) -> NodeProcess {
    let mut spec = NodeSpec::new("alone", dir.path());
    spec.set("limits.accounts", ALLOWANCE);
    for (key, value) in settings {
        spec.set(key, value);
    }
    let mut node = spec.spawn();
    node.ready().await;
    node
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs haproxy"]
async fn a_proxy_that_passes_tcp_on_names_each_player_by_the_proxy_protocol() {
    for version in ["send-proxy", "send-proxy-v2"] {
        let dir = tempfile::tempdir().unwrap();
        let trusted = [
            ("listen.trusted_proxies", "127.0.0.1"),
            ("listen.proxy_protocol", "true"),
        ];
        let node = node(&dir, &trusted).await;
        let listen = SocketAddr::from(([127, 0, 0, 1], free_ports(1)[0]));
        let file = dir.path().join("haproxy.cfg");
        let players = node.client_address();
        let text = format!(
            "defaults\n mode tcp\n timeout connect 2s\n timeout client 60s\n timeout server 60s\nlisten players\n bind {listen}\n \
             server node {players} check {version}\n"
        );
        std::fs::write(&file, text).unwrap();
        let _balancer = Balancer::start("haproxy", haproxy(&file, dir.path()));
        serves(listen).await;
        counts_each_client(listen).await;
        // Who comes from elsewhere is no proxy, and speaks HTTP at once.
        assert_eq!(sign_in(Ipv4Addr::new(127, 3, 0, 1), players, "").await, 200);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL, haproxy"]
async fn players_come_in_through_haproxy_while_the_database_is_away() {
    let cluster = TestCluster::builder(3).postgres().start().await;
    let (_balancer, listen) = balance(&cluster, "haproxy", "load-balancers/haproxy.cfg", haproxy).await;
    let account = Account::guest(listen).await;
    let outage = cluster.take_store().await;
    for node in 0..3 {
        let ops = cluster.ops(node);
        eventually("the node notices", async || {
            ops.metric("rookery_store_up").await == Some(0.0)
        })
        .await;
    }
    // Longer than HAProxy takes to find a node unfit: it asks every 2 s.
    let began = Instant::now();
    while began.elapsed() < Duration::from_secs(6) {
        let player = Client::open(listen, Encoding::Json, &account).await;
        player.ask("session.ping", json!({"t": 1})).await.unwrap();
    }
    let healthy = async || {
        let mut health = Command::new(rookery_binary());
        health.args(["health", "--ops", &format!("http://{}", cluster.node(0).ops_address())]);
        let ran = tokio::task::spawn_blocking(move || health.output().unwrap())
            .await
            .unwrap();
        (ran.status.code(), String::from_utf8(ran.stdout).unwrap())
    };
    let said = "ready\nnote: the store does not answer\n".to_owned();
    assert_eq!(healthy().await, (Some(0), said));
    outage.end().await;
    eventually("all is as before", async || {
        healthy().await == (Some(0), "ready\n".to_owned())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs nginx"]
async fn nginx_takes_more_players_than_the_usual_limit_of_open_files_has_room_for() {
    let cluster = TestCluster::start(3).await;
    let with_usual_limit = |file: &Path, dir: &Path| {
        let text = std::fs::read_to_string(file).unwrap();
        assert!(text.contains("worker_processes auto;"));
        let text = text.replace("worker_processes auto;", "worker_processes 1;");
        // In a container not even root may pass the hard limit.
        let files = getrlimit(Resource::Nofile).maximum.unwrap_or(u64::MAX).min(131_072);
        let text = text.replace(
            "worker_rlimit_nofile 131072;",
            &format!("worker_rlimit_nofile {files};"),
        );
        std::fs::write(file, text).unwrap();
        let mut shell = Command::new("sh");
        let own = format!("daemon off; error_log stderr; pid {};", dir.join("nginx.pid").display());
        shell.args(["-c", "ulimit -S -n 1024 && exec nginx -c \"$0\" -g \"$1\""]);
        shell.arg(file).arg(own);
        shell
    };
    let path = "load-balancers/nginx.conf";
    let (_balancer, listen) = balance(&cluster, "nginx", path, with_usual_limit).await;
    // Two files each for nginx.
    let mut players = Vec::new();
    for _ in 0..700 {
        players.push(Socket::connect(listen, Encoding::Json).await);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_that_a_balancer_keeps_for_its_next_request_is_still_open_then() {
    let dir = tempfile::tempdir().unwrap();
    let node = node(&dir, &[]).await;
    let mut kept = TcpStream::connect(node.client_address()).await.unwrap();
    let mut silent = TcpStream::connect(node.client_address()).await.unwrap();
    let ask = async |stream: &mut TcpStream| {
        let request = "POST /v1/auth/guest HTTP/1.1\r\nhost: x\r\ncontent-length: 0\r\n\r\n";
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut answer = vec![0; 4096];
        let length = stream.read(&mut answer).await.unwrap();
        String::from_utf8_lossy(&answer[..length]).into_owned()
    };
    assert!(ask(&mut kept).await.starts_with("HTTP/1.1 200 "));
    // Who asks for nothing is given up after 10 s, and by then the other one has been idle for as long.
    let hung_up = tokio::time::timeout(Duration::from_secs(20), silent.read(&mut [0])).await;
    assert_eq!(hung_up.expect("the node hangs up").unwrap_or(0), 0);
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(ask(&mut kept).await.starts_with("HTTP/1.1 200 "));
}

#[tokio::test(flavor = "multi_thread")]
async fn who_is_no_trusted_proxy_cannot_pretend_to_be_many() {
    let dir = tempfile::tempdir().unwrap();
    let node = node(&dir, &[("listen.trusted_proxies", "127.0.0.9")]).await;
    let mut answers = Vec::new();
    for client in 0..5 * SHARE {
        let header = format!("x-forwarded-for: 192.0.2.{client}\r\n");
        answers.push(sign_in(Ipv4Addr::LOCALHOST, node.client_address(), &header).await);
    }
    assert!(answers.contains(&429), "{answers:?}");
    let warned = node.log_lines("name it in listen.trusted_proxies");
    assert_eq!(
        warned.len(),
        1,
        "the operator of a proxy that was forgotten is told once: {warned:?}"
    );
    assert!(warned[0].contains(&IpAddr::from(Ipv4Addr::LOCALHOST).to_string()));
}
