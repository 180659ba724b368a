use std::sync::atomic::{AtomicUsize, Ordering};

use axum::Router;
use axum::http::StatusCode;
use axum::routing::get;
use serde_json::json;

use super::super::external::tests::{Signer, claims, ed25519};
use super::*;

const INTERVALS: RefreshIntervals = RefreshIntervals {
    file: Duration::from_millis(20),
    url: Duration::from_millis(400),
    after_failure: Duration::from_millis(20),
    unknown_key: Duration::ZERO,
};

const NEVER: Duration = Duration::from_secs(3_600);

/// Publishes the keys of an issuer on a local port.
struct Publisher {
    url: String,
    published: Arc<Mutex<(StatusCode, String)>>,
    asked: Arc<AtomicUsize>,
}

impl Publisher {
    async fn start(keys: &[&Signer]) -> Self {
        let published = Arc::new(Mutex::new((StatusCode::OK, set(keys))));
        let asked = Arc::new(AtomicUsize::new(0));
        let (publishing, counting) = (Arc::clone(&published), Arc::clone(&asked));
        let answer = move || {
            counting.fetch_add(1, Ordering::Relaxed);
            std::future::ready(publishing.lock().clone())
        };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/jwks", listener.local_addr().unwrap());
        let routes = Router::new().route("/jwks", get(answer));
        tokio::spawn(async move { axum::serve(listener, routes).await });
        Self { url, published, asked }
    }

    fn publish(&self, status: StatusCode, text: impl Into<String>) {
        *self.published.lock() = (status, text.into());
    }

    fn asked(&self) -> usize {
        self.asked.load(Ordering::Relaxed)
    }
}

/// Returns the JSON key set (JWKS) of these signers. If two have the same key id, verification tries both keys.
fn set(keys: &[&Signer]) -> String {
    json!({"keys": keys.iter().map(|signer| &signer.jwk).collect::<Vec<_>>()}).to_string()
}

fn named(name: &str) -> Signer {
    let mut signer = ed25519();
    signer.jwk["kid"] = json!(name);
    signer
}

fn token(signer: &Signer) -> String {
    signer.token(signer.jwk["kid"].as_str(), &claims())
}

async fn open(key: &str, intervals: RefreshIntervals) -> Result<Arc<Issuer>, KeyError> {
    let options = ExternalOptions {
        key: key.parse().unwrap(),
        issuer: "https://id.example".into(),
        audience: "rookery".into(),
    };
    let failures = IntCounter::new("failures", "not exported").unwrap();
    Issuer::open(options, intervals, failures).await
}

async fn eventually(what: &str, is_so: impl AsyncFn() -> bool) {
    let until = Instant::now() + Duration::from_secs(20);
    while !is_so().await {
        assert!(Instant::now() < until, "never: {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test]
async fn a_file_that_changes_counts_without_a_restart_and_a_broken_one_does_not() {
    let (old, new) = (named("old"), named("new"));
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), set(&[&old])).unwrap();
    let issuer = open(&file.path().display().to_string(), INTERVALS).await.unwrap();
    tokio::spawn(Arc::clone(&issuer).run(CancellationToken::new()));
    assert!(issuer.check(&token(&old)).await.is_ok());
    std::fs::write(file.path(), "{\"keys\": [").unwrap();
    eventually("the failure is counted", async || issuer.failures.get() > 0).await;
    assert!(issuer.check(&token(&old)).await.is_ok());
    std::fs::write(file.path(), set(&[&new])).unwrap();
    eventually("the new key counts", async || issuer.check(&token(&new)).await.is_ok()).await;
    assert!(issuer.check(&token(&old)).await.is_err());
}

#[tokio::test]
async fn a_token_by_a_new_key_is_good_at_once() {
    let (old, new) = (named("old"), named("new"));
    let publisher = Publisher::start(&[&old]).await;
    let intervals = RefreshIntervals {
        url: NEVER,
        ..INTERVALS
    };
    let issuer = open(&publisher.url, intervals).await.unwrap();
    tokio::spawn(Arc::clone(&issuer).run(CancellationToken::new()));
    assert!(issuer.check(&token(&old)).await.is_ok());
    publisher.publish(StatusCode::OK, set(&[&old, &new]));
    assert!(issuer.check(&token(&new)).await.is_ok());
    assert!(issuer.check(&token(&old)).await.is_ok());
    assert_eq!(publisher.asked(), 2);
}

#[tokio::test]
async fn unknown_keys_do_not_make_us_ask_all_the_time() {
    let publisher = Publisher::start(&[&named("old")]).await;
    let intervals = RefreshIntervals {
        url: NEVER,
        unknown_key: NEVER,
        ..INTERVALS
    };
    let issuer = open(&publisher.url, intervals).await.unwrap();
    tokio::spawn(Arc::clone(&issuer).run(CancellationToken::new()));
    for _ in 0..50 {
        let refused = issuer.check(&token(&named("forged"))).await;
        assert!(
            matches!(refused, Err(AuthError::Token(TokenError::Forged))),
            "{refused:?}"
        );
    }
    assert_eq!(publisher.asked(), 1);
}

#[tokio::test]
async fn the_last_good_keys_stay_while_the_source_is_away() {
    let (old, new) = (named("old"), named("new"));
    let publisher = Publisher::start(&[&old]).await;
    let issuer = open(&publisher.url, INTERVALS).await.unwrap();
    tokio::spawn(Arc::clone(&issuer).run(CancellationToken::new()));
    for (status, text) in [
        (StatusCode::SERVICE_UNAVAILABLE, "try later".to_owned()),
        (StatusCode::OK, "<html>sign in to this network</html>".to_owned()),
        (StatusCode::OK, " ".repeat(2 << 20)),
    ] {
        let failed = issuer.failures.get();
        publisher.publish(status, text);
        eventually("the failure is counted", async || issuer.failures.get() > failed + 1).await;
        assert!(issuer.check(&token(&old)).await.is_ok());
    }
    publisher.publish(StatusCode::OK, set(&[&new]));
    eventually("the new key counts", async || issuer.check(&token(&new)).await.is_ok()).await;
}

#[tokio::test]
async fn a_node_starts_without_the_issuer_and_takes_its_players_when_it_answers() {
    let signer = named("one");
    let publisher = Publisher::start(&[]).await;
    let issuer = open(&publisher.url, INTERVALS).await.unwrap();
    let refused = issuer.check_now(&token(&signer));
    assert_eq!(refused, Err(CheckError::UnknownKey));
    tokio::spawn(Arc::clone(&issuer).run(CancellationToken::new()));
    let refused = issuer.check(&token(&signer)).await.unwrap_err();
    assert_eq!(refused.refusal().code.as_str(), "unavailable");
    publisher.publish(StatusCode::OK, set(&[&signer]));
    eventually("the key counts", async || issuer.check(&token(&signer)).await.is_ok()).await;
    // A wrong file will not repair itself.
    let file = tempfile::NamedTempFile::new().unwrap();
    let problem = open(&file.path().display().to_string(), INTERVALS).await.err().unwrap();
    assert!(
        problem.to_string().contains("must be a JWKS or a PEM file"),
        "{problem}"
    );
}

#[test]
fn a_source_that_fails_is_asked_ever_more_rarely() {
    let url: KeySource = "https://id.example/jwks".parse().unwrap();
    let waits = [0, 1, 2, 3, 40].map(|failed| RefreshIntervals::default().wait(&url, failed).as_secs());
    assert_eq!(waits, [300, 5, 10, 20, 300]);
}
