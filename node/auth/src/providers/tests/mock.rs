//! A mock server on loopback for every kind of sign-in provider. Each is served under its name as the path, and follows the provider's
//! documentation.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use axum::{Json, Router};
use jsonwebtoken::{Algorithm, DecodingKey, Validation};
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::external::tests::{Signer, rsa};

/// Steam's publisher key and Discord's client secret.
pub(super) const SECRET: &str = "hidden-secret";

/// The token of the game's Telegram bot.
pub(super) const BOT: &str = "1234:hidden-secret";

#[derive(Debug, Clone, Copy)]
pub(super) enum Fault {
    Status(u16),
    /// Answers with status 429, a `retry-after` of one minute, and this `x-ratelimit-scope`.
    Limited(&'static str),
    Silent,
    Redirect,
    Endless,
    NotJson,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Flaw {
    None,
    Audience,
    Expired,
}

pub(super) struct Mock {
    pub(super) url: String,
    pub(super) apple_key: rcgen::KeyPair,
    pub(super) fault: Mutex<Option<Fault>>,
    /// The path and query of every request.
    pub(super) asked: Mutex<Vec<String>>,
    pub(super) revoked: Mutex<Vec<String>>,
    /// If set, the mock's CrazyGames URL serves this instead of its usual response.
    pub(super) published: Mutex<Option<String>>,
    key: Mutex<(u32, Signer)>,
}

impl Mock {
    pub(super) async fn start() -> Arc<Self> {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mock = Arc::new(Self {
            url: format!("http://{}", listener.local_addr().unwrap()),
            apple_key: rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(),
            fault: Mutex::default(),
            asked: Mutex::default(),
            revoked: Mutex::default(),
            published: Mutex::default(),
            key: Mutex::new((1, rsa(1))),
        });
        let routes = Router::new().fallback(answer).with_state(Arc::clone(&mock));
        tokio::spawn(async move { axum::serve(listener, routes).await });
        mock
    }

    /// Publishes a new key in the place of the present one.
    pub(super) fn rotate(&self) {
        let mut key = self.key.lock();
        *key = (key.0 + 1, rsa(key.0 + 1));
    }

    pub(super) fn count(&self, part: &str) -> usize {
        self.asked.lock().iter().filter(|asked| asked.contains(part)).count()
    }

    pub(super) fn issuer(&self, provider: &str) -> String {
        match provider {
            "google" => "https://accounts.google.com".into(),
            "apple" => "https://appleid.apple.com".into(),
            _ => format!("{}/openid/", self.url),
        }
    }

    /// Returns a request with an ID token that has these claims in the place of the usual ones.
    pub(super) fn id_token(&self, provider: &str, subject: &str, changed: Value) -> Value {
        let now = jsonwebtoken::get_current_timestamp();
        let mut claims =
            json!({"iss": self.issuer(provider), "sub": subject, "aud": "ios", "iat": now, "exp": now + 600});
        claims
            .as_object_mut()
            .unwrap()
            .extend(changed.as_object().unwrap().clone());
        let key = self.key.lock();
        json!({"provider": provider, "token": key.1.token(Some(&key.0.to_string()), &claims)})
    }

    /// Returns the body of a sign-in or link request for this provider and subject, with the given flaw in its token.
    pub(super) fn proof(&self, provider: &str, subject: &str, flaw: Flaw) -> Value {
        let telegram = |bot: &str, age_s: u64| {
            let launched_s = jsonwebtoken::get_current_timestamp() - age_s;
            json!({"provider": provider, "token": init_data(bot, &format!(r#"{{"id":{subject}}}"#), launched_s)})
        };
        match (provider, flaw) {
            ("telegram", Flaw::None) => telegram(BOT, 0),
            ("telegram", Flaw::Audience) => telegram("5678:another", 0),
            ("telegram", Flaw::Expired) => telegram(BOT, 90_000),
            ("steam", Flaw::None) => ticket(subject, "game", ""),
            ("steam", Flaw::Audience) => ticket(subject, "another service", ""),
            ("steam", Flaw::Expired) => ticket(subject, "game", "expired"),
            ("discord", Flaw::None) => json!({"provider": provider, "token": format!("{subject}.1234")}),
            ("discord", Flaw::Audience) => json!({"provider": provider, "token": format!("{subject}.5678")}),
            ("discord", Flaw::Expired) => json!({"provider": provider, "token": "expired"}),
            (_, Flaw::None) => self.id_token(provider, subject, json!({})),
            (_, Flaw::Audience) => self.id_token(provider, subject, json!({"aud": "another game"})),
            (_, Flaw::Expired) => self.id_token(
                provider,
                subject,
                json!({"exp": jsonwebtoken::get_current_timestamp() - 120}),
            ),
        }
    }

    fn is_apple_client(&self, form: &HashMap<String, String>) -> bool {
        let mut validation = Validation::new(Algorithm::ES256);
        validation.set_audience(&["https://appleid.apple.com"]);
        validation.set_issuer(&["TEAM"]);
        let key = DecodingKey::from_ec_der(self.apple_key.public_key_raw());
        let secret = jsonwebtoken::decode::<Value>(&form["client_secret"], &key, &validation);
        let is_ours =
            secret.is_ok_and(|secret| secret.header.kid.as_deref() == Some("KEY") && secret.claims["sub"] == "ios");
        is_ours && form["client_id"] == "ios"
    }
}

/// Returns the `initData` of a Mini App. `user` is JSON.
pub(super) fn init_data(bot: &str, user: &str, launched_s: u64) -> String {
    let signed = format!("auth_date={launched_s}\nuser={user}");
    let hash = ring::hmac::sign(&crate::providers::telegram::signing_key(bot), signed.as_bytes());
    let hash: String = hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    let user: String = url::form_urlencoded::byte_serialize(user.as_bytes()).collect();
    format!("user={user}&auth_date={launched_s}&hash={hash}")
}

/// Returns a request with a Steam ticket. `state` is `expired`, `vacbanned`, `publisherbanned` or empty.
pub(super) fn ticket(steam_id: &str, identity: &str, state: &str) -> Value {
    let hex: String = format!("{steam_id}|{identity}|{state}")
        .bytes()
        .map(|byte| format!("{byte:02X}"))
        .collect();
    json!({"provider": "steam", "token": hex})
}

async fn answer(State(mock): State<Arc<Mock>>, uri: Uri, headers: HeaderMap, body: String) -> Response {
    mock.asked.lock().push(uri.to_string());
    let fault = *mock.fault.lock();
    match fault {
        None => {}
        Some(Fault::Status(status)) => return StatusCode::from_u16(status).unwrap().into_response(),
        Some(Fault::Limited(scope)) => {
            let headers = [("retry-after", "60"), ("x-ratelimit-scope", scope)];
            return (StatusCode::TOO_MANY_REQUESTS, headers).into_response();
        }
        Some(Fault::Silent) => tokio::time::sleep(Duration::from_secs(60)).await,
        Some(Fault::Redirect) => return Redirect::temporary("/moved").into_response(),
        Some(Fault::Endless) => return " ".repeat(1 << 20).into_response(),
        Some(Fault::NotJson) => return "<html>".into_response(),
    }
    let fields = url::form_urlencoded::parse(uri.query().unwrap_or(&body).as_bytes());
    let form: HashMap<String, String> = fields.into_owned().collect();
    let header = |name: &str| headers.get(name).map_or("", |value| value.to_str().unwrap());
    let (provider, path) = uri.path()[1..].split_once('/').unwrap_or_default();
    let (status, json) = match (provider, path) {
        ("apple", ".well-known/openid-configuration") => return Redirect::temporary("/moved").into_response(),
        ("entra", "common/v2.0/.well-known/openid-configuration") => (
            200,
            json!({"issuer": format!("{}/entra/{{tenantid}}/v2.0", mock.url), "jwks_uri": format!("{}/all/keys", mock.url)}),
        ),
        (_, ".well-known/openid-configuration") => (
            200,
            json!({"issuer": mock.issuer(provider), "jwks_uri": format!("{}/all/keys", mock.url)}),
        ),
        ("crazygames", "publicKey.json") => {
            let usual = || json!({"publicKey": super::platforms::made("/public/pkcs1")}).to_string();
            return mock.published.lock().clone().unwrap_or_else(usual).into_response();
        }
        ("all", "keys") | ("apple", "auth/keys") => {
            let key = mock.key.lock();
            let mut jwk = key.1.jwk.clone();
            jwk["kid"] = key.0.to_string().into();
            (200, json!({"keys": [jwk]}))
        }
        ("apple", _) if !mock.is_apple_client(&form) => (400, json!({"error": "invalid_client"})),
        ("apple", "auth/token") | ("discord", "oauth2/token")
            if form["code"] == "used" || form["grant_type"] != "authorization_code" =>
        {
            (400, json!({"error": "invalid_grant"}))
        }
        ("apple", "auth/token") => {
            let id_token = &mock.id_token("apple", &form["code"], json!({}))["token"];
            (
                200,
                json!({"access_token": "a", "id_token": id_token, "refresh_token": format!("refresh-{}", form["code"])}),
            )
        }
        ("apple", "auth/revoke") => {
            mock.revoked
                .lock()
                .push(format!("{} {}", form["token_type_hint"], form["token"]));
            return StatusCode::OK.into_response();
        }
        ("steam", _) if header("x-webapi-key") != SECRET || form["appid"] != "480" => (403, Value::Null),
        ("steam", "ISteamUserAuth/AuthenticateUserTicket/v1/") => (200, json!({"response": steam_ticket(&form)})),
        ("steam", "ISteamUser/CheckAppOwnership/v4/") => {
            (200, json!({"appownership": {"ownsapp": form["steamid"] != "0"}}))
        }
        ("discord", "oauth2/token") if form["client_id"] != "1234" || form["client_secret"] != SECRET => {
            (401, json!({"error": "invalid_client"}))
        }
        ("discord", "oauth2/token") => (
            200,
            json!({"access_token": format!("{}.1234", form["code"]), "token_type": "Bearer"}),
        ),
        ("discord", "oauth2/@me") => match header("authorization")
            .strip_prefix("Bearer ")
            .and_then(|token| token.split_once('.'))
        {
            Some(("", application)) => (200, json!({"application": {"id": application}, "scopes": []})),
            Some((id, application)) => (
                200,
                json!({"application": {"id": application}, "user": {"id": id, "username": "ana_d", "global_name": null}}),
            ),
            None => (401, json!({"message": "401: Unauthorized", "code": 0})),
        },
        _ => (404, Value::Null),
    };
    (StatusCode::from_u16(status).unwrap(), Json(json)).into_response()
}

fn steam_ticket(query: &HashMap<String, String>) -> Value {
    let byte = |pair: &[u8]| char::from(u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap());
    let ticket: String = query["ticket"].as_bytes().chunks(2).map(byte).collect();
    match ticket.split('|').collect::<Vec<_>>()[..] {
        // Without the parameter Steam accepts any identity.
        [steam_id, identity, state]
            if state != "expired" && query.get("identity").is_none_or(|asked| asked == identity) =>
        {
            json!({"params": {
                "result": "OK", "steamid": steam_id, "ownersteamid": "lender",
                "vacbanned": state == "vacbanned", "publisherbanned": state == "publisherbanned",
            }})
        }
        _ => json!({"error": {"errorcode": 101, "errordesc": "Invalid ticket"}}),
    }
}
