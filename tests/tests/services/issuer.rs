//! Tests players whose tokens come from an external issuer. A player whom the issuer refuses is disconnected within a bounded time, and the
//! others keep playing.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use jsonwebtoken::{Algorithm, EncodingKey, Header};
use rookery_client::{Event, Rookery, TokenSource};
use rookery_protocol::PlayerId;
use rookery_tests::harness::{Builder, Client, Encoding, SqlConnection, TestCluster, Tokens, Trouble, eventually};
use serde_json::{Value, json};

const SECRET: &str = "a secret that the test signs old tokens with";

struct Issuer {
    key: EncodingKey,
    published: tempfile::NamedTempFile,
}

impl Issuer {
    fn new() -> Self {
        let pair = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let published = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(published.path(), pair.public_key_pem()).unwrap();
        let key = EncodingKey::from_ec_der(&pair.serialize_der());
        Self { key, published }
    }

    fn cluster(&self, nodes: usize) -> Builder {
        TestCluster::builder(nodes)
            .set("cluster.secret", SECRET)
            .set("auth.registration", "external")
            .set("auth.issuer", "https://id.example")
            .set("auth.audience", "game")
            .set("auth.key", self.published.path().display())
    }

    /// Returns a token that nodes accept for `accepted_s` more seconds, including the minute of clock skew that they allow.
    fn token(&self, accepted_s: u64) -> String {
        self.sign(&json!({"iss": "https://id.example", "aud": "game", "sub": "ana", "exp": unix_s() + accepted_s - 60}))
    }

    fn sign(&self, claims: &Value) -> String {
        jsonwebtoken::encode(&Header::new(Algorithm::ES256), claims, &self.key).unwrap()
    }
}

fn unix_s() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs()
}

async fn resume(cluster: &TestCluster, node: usize, token: &Value) -> Result<Client, Trouble> {
    let open = json!({"resume": {"token": token}});
    Client::try_open_with(cluster.node(node).client_address(), Encoding::Json, open).await
}

fn code(opened: Result<Client, Trouble>) -> String {
    match opened {
        Err(Trouble::Refused(refused)) => refused.code,
        other => format!("{other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resume_token_of_the_released_version_opens_and_its_successors_end_a_day_after_it_was_issued() {
    let issuer = Issuer::new();
    let cluster = issuer.cluster(1).start().await;
    let (issued_s, began) = (unix_s() - 86_400 + 4, Instant::now());
    let released = Tokens::of_cluster(SECRET.as_bytes()).resume_for(PlayerId::from_u128(7), issued_s, 86_400);
    let mut session = resume(&cluster, 0, &released.into()).await.expect("the token is valid");
    session = resume(&cluster, 0, &session.opened()["resume_token"]).await.unwrap();
    tokio::time::sleep_until((began + Duration::from_secs(4)).into()).await;
    let token = &session.opened()["resume_token"];
    assert_eq!(code(resume(&cluster, 0, token).await), "unauthenticated");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_player_without_a_new_token_loses_the_connection_and_resumes_on_no_node() {
    let issuer = Issuer::new();
    let cluster = issuer.cluster(2).set("auth.reauthenticate_after", "4s").start().await;
    let open = json!({"token": issuer.token(60)});
    let first = Client::open_with(cluster.node(0).client_address(), Encoding::Json, open).await;
    let second = resume(&cluster, 1, &first.opened()["resume_token"]).await.unwrap();
    let closed = second.closed().await;
    assert_eq!((closed.code, &*closed.reason), (Some(1008), "sign_in_expired"));
    assert_eq!(cluster.ops(1).metric("rookery_sign_ins_expired_total").await, Some(1.0));
    for (node, session) in [(0, &second), (1, &second), (1, &first)] {
        let token = &session.opened()["resume_token"];
        assert_eq!(code(resume(&cluster, node, token).await), "unauthenticated");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_gets_new_tokens_plays_on_and_misses_nothing() {
    let issuer = Arc::new(Issuer::new());
    let cluster = issuer.cluster(1).set("auth.reauthenticate_after", "4s").start().await;
    cluster.publish("echo").await;
    let asked = Arc::new(AtomicUsize::new(0));
    let tokens: TokenSource = Arc::new({
        let asked = Arc::clone(&asked);
        move || {
            // The first token has expired when the sign-in does.
            let token = issuer.token(if asked.fetch_add(1, Ordering::Relaxed) == 0 {
                2
            } else {
                600
            });
            Box::pin(async { Ok(token) })
        }
    });
    let url = format!("http://{}", cluster.node(0).client_address());
    let game = Rookery::connect(url).tokens(tokens).await.unwrap();
    let seat = game
        .join(&game.create("echo", json!({})).await.unwrap(), ())
        .await
        .unwrap();
    for number in 1..=60 {
        seat.submit(json!({"all": number})).await.unwrap().await.unwrap();
        loop {
            match seat.next().await.expect("the match goes on") {
                Event::Data { data, .. } => break assert_eq!(data.json()["all"], number),
                Event::Reset { .. } | Event::Over(_) => panic!("something is missing before {number}"),
                Event::Seated(_) | Event::Value { .. } | Event::Players(_) | Event::Waiting(_) | Event::Moved(_) => {}
            }
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    assert_eq!(asked.load(Ordering::Relaxed), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ban_stops_the_issuers_tokens_and_an_erasure_makes_a_new_player() {
    let issuer = Issuer::new();
    let cluster = issuer.cluster(2).start().await;
    let open = async |node| {
        let open = json!({"token": issuer.token(600)});
        Client::try_open_with(cluster.node(node).client_address(), Encoding::Json, open).await
    };
    let session = open(1).await.unwrap();
    let (ops, path) = (cluster.ops(0), format!("/v1/players/{}", session.player()));
    assert_eq!(ops.put(&format!("{path}/ban"), r#"{"reason":"spam"}"#).await.0, 200);
    assert_eq!(session.closed().await.reason, "banned");
    for node in 0..2 {
        assert_eq!(code(open(node).await), "forbidden");
    }
    assert_eq!(ops.delete(&path).await.1["done"], true);
    assert_ne!(open(0).await.unwrap().player(), session.player());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_player_whose_account_is_lost_gets_it_back_with_the_next_session() {
    let issuer = Issuer::new();
    let mut cluster = issuer.cluster(1).start().await;
    let open = async |cluster: &TestCluster| {
        let open = json!({"token": issuer.token(600)});
        Client::open_with(cluster.node(0).client_address(), Encoding::Json, open).await
    };
    let first = open(&cluster).await;
    let path = format!("/v1/players/{}", first.player());
    let mut database = SqlConnection::open(cluster.store_url()).await;
    database.run("delete from credentials; delete from players").await;
    open(&cluster).await;
    eventually("it is back", async || cluster.ops(0).get(&path).await.0 == 200).await;
    cluster.node_mut(0).kill();
    cluster.restart(0).await;
    assert_eq!(open(&cluster).await.player(), first.player(), "it has its subject");

    // A node that has not seen the subject has only the resume token.
    cluster.node_mut(0).kill();
    database.run("delete from credentials; delete from players").await;
    cluster.restart(0).await;
    resume(&cluster, 0, &first.opened()["resume_token"]).await.unwrap();
    eventually("it is back", async || cluster.ops(0).get(&path).await.0 == 200).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_that_is_not_for_this_game_is_refused_with_its_cause_which_is_logged() {
    let issuer = Issuer::new();
    let cluster = issuer.cluster(1).start().await;
    let open = async |iss: &str, aud: Value| {
        let token = issuer.sign(&json!({"iss": iss, "aud": aud, "sub": 17, "exp": unix_s() + 60}));
        Client::try_open_with(
            cluster.node(0).client_address(),
            Encoding::Json,
            json!({"token": token}),
        )
        .await
    };
    for (iss, aud, reason, logged) in [
        ("https://id.example", "chess", "audience", "chess"),
        ("https://other.example", "game", "issuer", "other.example"),
    ] {
        let Err(Trouble::Refused(refused)) = open(iss, aud.into()).await else {
            panic!("{iss} {aud} is not refused");
        };
        assert_eq!(refused.details["reason"], reason, "{refused:?}");
        let is_logged = async || cluster.node(0).log_lines(logged).len() == 1;
        eventually("the refusal is logged", is_logged).await;
    }
    open("https://id.example", json!(["chess", "game"])).await.unwrap();
}
