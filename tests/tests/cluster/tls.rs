//! Tests replacing a running node's TLS certificate for players, by changing the files alone or with SIGHUP, which must not stop the node.
//! Also tests `rookery load` over TLS.

use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use rcgen::{CertificateParams, KeyPair};
use rookery_tests::harness::{NodeProcess, NodeSpec, bundled, eventually, rookery_binary};
use rustls::pki_types::CertificateDer;
use rustls::{ClientConfig, ClientConnection, RootCertStore};

/// Generates a certificate and key for `localhost` and 127.0.0.1 that expires in the year `ends`.
fn certificate(ends: i32) -> (rcgen::Certificate, KeyPair) {
    let key = KeyPair::generate().unwrap();
    let mut params = CertificateParams::new(["localhost", "127.0.0.1"].map(String::from)).unwrap();
    params.not_before = rcgen::date_time_ymd(2020, 1, 1);
    params.not_after = rcgen::date_time_ymd(ends, 1, 1);
    (params.self_signed(&key).unwrap(), key)
}

fn write(dir: &Path, certificate: &str, key: &KeyPair) {
    std::fs::write(dir.join("tls.crt"), certificate).unwrap();
    std::fs::write(dir.join("tls.key"), key.serialize_pem()).unwrap();
}

/// Whether a client that trusts only this certificate can connect to the node.
async fn shows(node: SocketAddr, certificate: &CertificateDer<'static>) -> bool {
    let mut roots = RootCertStore::empty();
    roots.add(certificate.clone()).unwrap();
    let provider = Arc::new(rookery_gossip::crypto_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let handshake = move || {
        let mut client = ClientConnection::new(Arc::new(config), "localhost".try_into().unwrap()).unwrap();
        let mut stream = TcpStream::connect(node).unwrap();
        while client.is_handshaking() {
            if client.complete_io(&mut stream).is_err() {
                return false;
            }
        }
        true
    };
    tokio::task::spawn_blocking(handshake).await.unwrap()
}

fn hang_up(node: &NodeProcess) {
    let sent = Command::new("kill").args(["-HUP", &node.pid().to_string()]).status();
    assert!(sent.unwrap().success());
}

#[tokio::test(flavor = "multi_thread")]
async fn renewed_certificates_are_shown_within_seconds_and_a_broken_pair_is_not() {
    let dir = tempfile::tempdir().unwrap();
    let (first, first_key) = certificate(2090);
    write(dir.path(), &first.pem(), &first_key);
    let mut spec = NodeSpec::new("node", dir.path());
    spec.set("tls.cert", dir.path().join("tls.crt").display())
        .set("tls.key", dir.path().join("tls.key").display());
    let mut node = spec.spawn();
    let players = node.ready().await.client_address();
    let ops = node.ops();
    let ends = async || ops.metric("rookery_tls_certificate_expiry_timestamp_seconds").await;
    assert!(shows(players, first.der()).await);
    assert_eq!(ends().await, Some(3_786_912_000.0), "2090-01-01");

    let (second, second_key) = certificate(2091);
    write(dir.path(), &second.pem(), &second_key);
    eventually("the renewed certificate is shown", async || {
        shows(players, second.der()).await
    })
    .await;
    assert_eq!(ends().await, Some(3_818_448_000.0), "2091-01-01");

    // The certificate of one pair with the key of another, and one that is over.
    let (third, third_key) = certificate(2092);
    write(dir.path(), &third.pem(), &second_key);
    let refused = "the players' changed certificate is not used";
    eventually("it is said", async || !node.log_lines(refused).is_empty()).await;
    assert!(shows(players, second.der()).await);
    let (old, old_key) = certificate(2021);
    write(dir.path(), &old.pem(), &old_key);
    eventually("it is said too", async || node.log_lines(refused).len() == 2).await;
    assert!(shows(players, second.der()).await);

    write(dir.path(), &third.pem(), &third_key);
    hang_up(&node);
    eventually("it is shown", async || shows(players, third.der()).await).await;
    assert_eq!(node.log_lines(refused).len(), 2, "each was said once");
    assert!(node.try_exited().is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_load_generator_plays_over_tls_if_it_trusts_the_certificate() {
    let dir = tempfile::tempdir().unwrap();
    let (shown, key) = certificate(2090);
    write(dir.path(), &shown.pem(), &key);
    std::fs::write(dir.path().join("other.crt"), certificate(2090).0.pem()).unwrap();
    let mut spec = NodeSpec::new("node", dir.path());
    spec.set("tls.cert", dir.path().join("tls.crt").display())
        .set("tls.key", dir.path().join("tls.key").display());
    let mut node = spec.spawn();
    let url = format!("https://{}", node.ready().await.client_address());
    node.ops().publish(bundled("echo")).await;
    for (trusted, complaint) in [("tls.crt", None), ("other.crt", Some("SSL_CERT_FILE"))] {
        // A payload takes more than one read of the socket.
        let arguments = "load fanout --connections 4 --room-size 2 --rate 20 --payload 8000 --seconds 0.5 --warmup 0";
        let mut command = tokio::process::Command::new(rookery_binary());
        command.args(arguments.split(' ')).args(["--url", &url]);
        let output = command
            .env("SSL_CERT_FILE", dir.path().join(trusted))
            .output()
            .await
            .unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.success(), complaint.is_none(), "{output:?}");
        assert!(said.contains(complaint.unwrap_or_default()), "{said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sighup_names_the_keys_that_need_a_restart_and_ends_no_node() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("rookery.toml");
    std::fs::write(&file, "[limits]\nframe = '64KiB'\n").unwrap();
    let mut spec = NodeSpec::new("node", dir.path());
    spec.argument("--config").argument(file.display());
    let mut node = spec.spawn();
    node.ready().await;
    std::fs::write(&file, "[limits]\nframe = '128KiB'\n").unwrap();
    hang_up(&node);
    let named = async || !node.log_lines("limits.frame").is_empty();
    eventually("the changed key is named", named).await;
    std::fs::write(&file, "[limits]\nframes = 1\n").unwrap();
    hang_up(&node);
    let faulty = async || !node.log_lines("could not start again").is_empty();
    eventually("a faulty file is told of", faulty).await;
    assert_eq!(node.ops().get_text("/readyz").await.unwrap().0, 200);
    assert!(node.try_exited().is_none());
}
