//! Deploys through the real nginx and HAProxy, with the files of deploy/load-balancers.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use axum::http::StatusCode;
use axum::routing::get;
use rookery_tests::harness::{bundled, free_ports};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use super::super::deploy::{Balancer, haproxy, nginx, serves};
use super::{Desk, Said};

/// Each load balancer configuration file, with the URL path prefix under which it exposes the node.
const FILES: [(&str, &str); 3] = [("haproxy.cfg", ""), ("nginx.conf", ""), ("nginx-path.conf", "/game")];

/// A balancer with a plain port and one with TLS, whose certificate is `tls.crt` in its folder.
struct Front {
    plain: SocketAddr,
    tls: SocketAddr,
    _balancer: Balancer,
    dir: tempfile::TempDir,
}

impl Front {
    /// Starts a load balancer from `file`, with every node in the file replaced by this one node. The usual timeouts of 60 s are replaced
    /// by `usual`.
    async fn start(file: &str, client: SocketAddr, ops: SocketAddr, usual: &str) -> Self {
        let (dir, ports) = (tempfile::tempdir().unwrap(), free_ports(2));
        let [plain, tls] = [0, 1].map(|at| SocketAddr::from(([127, 0, 0, 1], ports[at])));
        let pair = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let crt = dir.path().join("tls.crt").display().to_string();
        std::fs::write(&crt, pair.cert.pem()).unwrap();
        std::fs::write(format!("{crt}.key"), pair.signing_key.serialize_pem()).unwrap();
        let ours = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/load-balancers");
        let server = format!(
            "listen {plain}; listen {tls} ssl; ssl_certificate {crt}; ssl_certificate_key {crt}.key; proxy_read_timeout 60s"
        );
        let mut text = std::fs::read_to_string(ours.join(file))
            .unwrap()
            .replace("listen 8080", &server)
            .replace("bind :8080", &format!("bind {plain}\n    bind {tls} ssl crt {crt}"))
            .replace(" 60s", &format!(" {usual}"));
        for port in [7700, 7710, 7720] {
            text = text.replace(&format!("127.0.0.1:{port}"), &client.to_string()).replace(
                &format!("check port {}", port + 2),
                &format!("check port {}", ops.port()),
            );
        }
        let path = dir.path().join(file);
        std::fs::write(&path, text).unwrap();
        let command = if file.starts_with("nginx") { nginx } else { haproxy };
        let _balancer = Balancer::start(file, command(&path, dir.path()));
        serves(tls).await;
        Self {
            plain,
            tls,
            _balancer,
            dir,
        }
    }
}

/// Sends the head of a request.
async fn ask(to: SocketAddr, line: &str, headers: &str) -> TcpStream {
    let mut stream = TcpStream::connect(to).await.unwrap();
    let head = format!("{line} HTTP/1.1\r\nhost: x\r\n{headers}\r\n");
    stream.write_all(head.as_bytes()).await.unwrap();
    stream
}

async fn status(stream: TcpStream) -> u16 {
    let mut line = String::new();
    BufReader::new(stream).read_line(&mut line).await.unwrap();
    line.split(' ').nth(1).unwrap().parse().unwrap()
}

/// Starts a node that accepts deploys and mods from behind a proxy. Also returns a token of the class `release`, which is written to the
/// file `token` too.
async fn public_desk() -> (Desk, String) {
    let desk = Desk::with(|spec| {
        spec.set("releases.public", true).set("mods.public", true);
        spec.set("listen.trusted_proxies", "127.0.0.1");
    })
    .await;
    let token = desk.run("operator add ci --class release").await.ok("").out.clone();
    desk.write("token", &token);
    (desk, token.trim().into())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs nginx, haproxy"]
async fn a_client_cannot_claim_tls_through_our_balancers() {
    let (desk, token) = public_desk().await;
    let mut answers = Vec::new();
    for (file, path) in FILES {
        let front = Front::start(file, desk.node.client_address(), desk.node.ops_address(), "60s").await;
        for claim in [
            "",
            "x-forwarded-proto: https\r\n",
            "X-Forwarded-Proto: HTTPS\r\nx-forwarded-proto: https\r\n",
        ] {
            let headers = format!("{claim}authorization: Bearer {token}\r\n");
            for route in ["releases", "mod"] {
                let asked = ask(front.plain, &format!("GET {path}/v1/{route}"), &headers).await;
                answers.push((file, claim, route, status(asked).await));
            }
        }
    }
    answers.retain(|(.., status)| *status != 403);
    assert_eq!(answers, []);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs nginx, haproxy"]
async fn a_deploy_of_full_batches_passes_our_balancers_over_tls() {
    let (desk, _) = public_desk().await;
    for (number, (file, path)) in (1..).zip(FILES) {
        let front = Front::start(file, desk.node.client_address(), desk.node.ops_address(), "60s").await;
        desk.write_site(16 * number);
        let mut deploy = desk.command(&format!(
            "deploy --page site --token-file token --ops https://{}{path}",
            front.tls
        ));
        deploy.env("SSL_CERT_FILE", front.dir.path().join("tls.crt"));
        Said::by(&mut deploy).await.ok("sent 16.0 MiB");
        assert_eq!(desk.active().await, number);
        // Neither a limit of the balancer nor its wait for the body comes before the node's refusal.
        for line in [
            format!("POST {path}/v1/releases/chunks"),
            format!("PUT {path}/v1/mod/modules"),
        ] {
            let asked = ask(front.plain, &line, "content-length: 60000000\r\n").await;
            assert_eq!(status(asked).await, 403, "{file}: {line}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs nginx, haproxy"]
async fn our_balancers_wait_longer_than_usual_for_a_node_that_compiles() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (node, slow) = (listener.local_addr().unwrap(), async || {
        tokio::time::sleep(Duration::from_secs(2)).await
    });
    let routes = axum::Router::new()
        .route("/readyz", get(StatusCode::OK))
        .route("/v1/releases", get(slow))
        .route("/v1/mod/modules", get(slow));
    tokio::spawn(axum::serve(listener, routes).into_future());
    let check = async |(file, path): (&'static str, &'static str)| {
        let front = Front::start(file, node, node, "1s").await;
        let answer = async |route: &str| status(ask(front.plain, &format!("GET {path}/v1/{route}"), "").await).await;
        tokio::join!(answer("releases"), answer("mod/modules"))
    };
    assert_eq!(futures_util::future::join_all(FILES.map(check)).await, [(200, 200); 3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mod_may_take_longer_to_arrive_than_a_players_request() {
    let (desk, _) = public_desk().await;
    let token = desk.run("operator add ana --class mod").await.ok("").out.clone();
    let component = bundled("echo");
    let headers = format!(
        "x-forwarded-proto: https\r\nauthorization: Bearer {}\r\ncontent-length: {}\r\n",
        token.trim(),
        component.len()
    );
    let mut upload = ask(desk.node.client_address(), "PUT /v1/mod/modules", &headers).await;
    // A player's request has 30 s.
    tokio::time::sleep(Duration::from_secs(32)).await;
    upload.write_all(component).await.unwrap();
    assert_eq!(status(upload).await, 200);
}
