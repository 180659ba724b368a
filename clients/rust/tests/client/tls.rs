use std::sync::Arc;

use rookery_client::Rookery;
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use serde_json::json;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

use super::loopback::{Server, joins, opens};

const NAME: &str = "client::tls::players_come_over_tls_when_the_system_trusts_the_server";
/// The environment variable that passes the server's URL to the client's process.
const URL: &str = "ROOKERY_TEST_TLS_URL";

/// Tests a connection over TLS. The client runs in a process of its own, because the trusted certificates are read from the environment.
#[tokio::test]
async fn players_come_over_tls_when_the_system_trusts_the_server() {
    if let Ok(url) = std::env::var(URL) {
        let game = Rookery::connect(url).guest("Ana").await.unwrap();
        let duel = game.quick("x", ()).await.unwrap();
        assert_eq!(duel.id(), "m");
        return game.close().await;
    }
    let server = Server::start(|connection, asked| match asked["type"] == "match.quick" {
        true => vec![joins(asked)],
        false => opens(connection, asked),
    })
    .await;
    let certified = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let url = format!("https://localhost:{}", terminate_tls(&server, &certified).await);
    let folder = tempfile::tempdir().unwrap();
    let trusted = folder.path().join("trusted.pem");
    std::fs::write(&trusted, certified.cert.pem()).unwrap();
    for (trusts, pem) in [(true, trusted), (false, folder.path().join("none.pem"))] {
        let mut client = tokio::process::Command::new(std::env::current_exe().unwrap());
        client.args(["--exact", NAME]).env(URL, &url).env("SSL_CERT_FILE", pem);
        client.env("SSL_CERT_DIR", folder.path().join("none"));
        let output = client.output().await.unwrap();
        let said = String::from_utf8_lossy(&output.stdout).into_owned();
        assert_eq!(output.status.success(), trusts, "{said}");
        assert!(said.contains("1 test"), "{said}");
    }
    let calls = server.heard.lock().unwrap().accounts.clone();
    assert_eq!(calls, [json!({"name": "Ana"})].map(|body| format!("guest {body}")));
}

/// Starts a TLS-terminating proxy with this certificate in front of the server, and returns its port.
async fn terminate_tls(server: &Server, certified: &rcgen::CertifiedKey<rcgen::KeyPair>) -> u16 {
    let key = PrivateKeyDer::try_from(certified.signing_key.serialize_der()).unwrap();
    let config = ServerConfig::builder_with_provider(Arc::new(rookery_datagrams::crypto_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![certified.cert.der().clone()], key)
        .unwrap();
    let acceptor = TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (port, behind) = (listener.local_addr().unwrap().port(), server.address);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let acceptor = acceptor.clone();
            tokio::spawn(async move {
                // A client that does not trust the certificate goes away.
                if let Ok(mut outside) = acceptor.accept(stream).await {
                    let mut inside = TcpStream::connect(behind).await.unwrap();
                    let _ = tokio::io::copy_bidirectional(&mut outside, &mut inside).await;
                }
            });
        }
    });
    port
}
