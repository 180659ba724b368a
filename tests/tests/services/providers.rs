//! Sign-in providers on real nodes, from their configuration to the Rust client. The crate `auth` tests each provider's rules.

use std::sync::{Arc, Mutex};

use axum::extract::RawQuery;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::{get, post};
use axum::{Json, Router};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use ring::hmac;
use rookery_client::{Proof, Rookery};
use rookery_tests::harness::{TestCluster, until};
use serde_json::json;

const STEAM_KEY: &str = "0123456789ABCDEF-publisher";

/// Serves mocks of Apple and Steam on loopback. Returns the URL, an ID token, and the form bodies of the revocation requests that arrive.
async fn mock() -> (String, String, Arc<Mutex<Vec<String>>>) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let der = include_bytes!("../../keys/rsa-1.der");
    let public = ring::rsa::PublicKeyComponents::<Vec<u8>>::from(ring::rsa::KeyPair::from_der(der).unwrap().public());
    let [n, e] = [public.n, public.e].map(|number| BASE64_URL_SAFE_NO_PAD.encode(number));
    let claims = json!({"iss": "https://appleid.apple.com", "sub": "001.ana", "aud": "net.example.game", "exp": 4_000_000_000u64});
    let key = EncodingKey::from_rsa_der(der);
    let id_token = jsonwebtoken::encode(&Header::new(Algorithm::RS256), &claims, &key).unwrap();
    let revoked: Arc<Mutex<Vec<String>>> = Arc::default();
    let revoke = {
        let revoked = Arc::clone(&revoked);
        move |form: String| async move { revoked.lock().unwrap().push(form) }
    };
    let steam = async |RawQuery(query): RawQuery, headers: HeaderMap| {
        let is_ours = headers["x-webapi-key"] == STEAM_KEY && query.unwrap() == "appid=480&ticket=14ab&identity=game";
        let answer = json!({"response": {"params": {"result": "OK", "steamid": "76561190000000001"}}});
        is_ours.then_some(Json(answer)).ok_or(StatusCode::FORBIDDEN)
    };
    let routes = Router::new()
        .route(
            "/auth/keys",
            get(Json(json!({"keys": [{"kty": "RSA", "alg": "RS256", "n": n, "e": e}]}))),
        )
        .route(
            "/auth/token",
            post(Json(json!({"id_token": id_token, "refresh_token": "kept"}))),
        )
        .route("/auth/revoke", post(revoke))
        .route("/ISteamUserAuth/AuthenticateUserTicket/v1/", get(steam));
    tokio::spawn(async move { axum::serve(listener, routes).await });
    (url, id_token, revoked)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guest_links_providers_and_returns_with_them_on_another_node() {
    let (url, id_token, revoked) = mock().await;
    let apple_key = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(
        apple_key.path(),
        rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
            .unwrap()
            .serialize_pem(),
    )
    .unwrap();
    let cluster = TestCluster::builder(2)
        .set("providers.apple.url", &url)
        .set("providers.apple.client_id", "net.example.web,net.example.game")
        .set("providers.apple.team_id", "TEAM")
        .set("providers.apple.key_id", "KEY")
        .set("providers.apple.secret_file", apple_key.path().display())
        .set("providers.steam.url", &url)
        .set("providers.steam.app_id", 480)
        .set("providers.steam.identity", "game")
        .set("providers.steam.secret", STEAM_KEY)
        .start()
        .await;
    let connect = |node: usize| Rookery::connect(format!("http://{}", cluster.node(node).client_address()));
    let apple = Proof {
        code: Some("once".into()),
        ..Proof::token(id_token)
    };
    let guest = connect(0).guest("Ana").await.unwrap();
    let deck = json!({"collection": "deck", "key": "one", "value": [1, 2]});
    guest.request("storage.put", deck.clone()).await.unwrap();
    guest.link("apple", &apple).await.unwrap();
    guest.link("steam", &Proof::token("14ab")).await.unwrap();

    let (ana, signed_in) = connect(1).sign_in("steam", &Proof::token("14ab")).await.unwrap();
    assert_eq!((&*signed_in.name, signed_in.created), ("Ana", false));
    assert_eq!(ana.request("storage.get", deck).await.unwrap()["value"], json!([1, 2]));
    let conflict = connect(1)
        .guest("Ben")
        .await
        .unwrap()
        .link("apple", &apple)
        .await
        .unwrap_err();
    assert_eq!(
        (conflict.code.as_str(), conflict.reason()),
        ("account.conflict", Some("taken"))
    );

    assert_eq!(ana.unlink("apple").await.unwrap().len(), 1);
    let form = until("the token is revoked", async || revoked.lock().unwrap().pop()).await;
    assert!(
        form.starts_with("client_id=net.example.game&") && form.contains("&token=kept&"),
        "{form}"
    );

    let refused = connect(1).sign_in("steam", &Proof::token("ff")).await.unwrap_err();
    assert_eq!(refused.code.as_str(), "unavailable");
    let sample = r#"rookery_provider_checks_total{kind="steam",outcome="unavailable"}"#;
    assert_eq!(cluster.ops(1).metric(sample).await, Some(1.0));
    let node = cluster.node(1);
    until("the operator is told", async || {
        node.log_lines("status 403; check the provider's secret").pop()
    })
    .await;
    assert!(!node.log().contains(STEAM_KEY));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_player_of_crazygames_links_telegram_and_returns_with_it() {
    let made: serde_json::Value = serde_json::from_str(include_str!("../../keys/platforms.json")).unwrap();
    let proof = |pointer: &str| Proof::token(made.pointer(pointer).unwrap().as_str().unwrap());
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/publicKey.json", listener.local_addr().unwrap());
    let routes = Router::new().route(
        "/publicKey.json",
        get(Json(json!({"publicKey": made["public"]["pkcs1"]}))),
    );
    tokio::spawn(async move { axum::serve(listener, routes).await });
    let cluster = TestCluster::builder(1)
        .set("providers.crazygames.client_id", "20267")
        .set("providers.crazygames.key", url)
        .set("providers.telegram.secret", "1234:mock-bot-token")
        .start()
        .await;
    let connect = || Rookery::connect(format!("http://{}", cluster.node(0).client_address()));
    let (player, first) = connect()
        .sign_in("crazygames", &proof("/crazygames/good"))
        .await
        .unwrap();
    assert_eq!((&*first.name, first.created), ("RustyCake.ZU9H", true));
    let refused = connect()
        .sign_in("crazygames", &proof("/crazygames/other_game"))
        .await
        .unwrap_err();
    assert_eq!(refused.reason(), Some("audience"));

    let sign = |key: &[u8], text: &str| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes());
    let fields = format!("auth_date={}&user={{\"id\":7}}", jsonwebtoken::get_current_timestamp());
    let hash = sign(
        sign(b"WebAppData", "1234:mock-bot-token").as_ref(),
        &fields.replace('&', "\n"),
    );
    let hash: String = hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    let init_data = Proof::token(format!("{fields}&hash={hash}"));
    player.link("telegram", &init_data).await.unwrap();
    let (_, again) = connect().sign_in("telegram", &init_data).await.unwrap();
    assert_eq!((again.name, again.created), (first.name, false));
}
