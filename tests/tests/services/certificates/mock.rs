//! A mock ACME certificate authority with renewal information, profiles and rate limits. It checks no signatures, and the test decides
//! whether validations succeed.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, UNIX_EPOCH};

use axum::Json;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use rcgen::{CertificateParams, Issuer, KeyPair, PublicKeyData, SignatureAlgorithm};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::{Settings, settings};

pub(super) struct Mock(Arc<Mutex<Books>>);

#[derive(Default)]
pub(super) struct Books {
    base: String,
    orders: Vec<Order>,
    /// The payloads of all requests for an order.
    pub(super) asked: Vec<Value>,
    pub(super) accounts: usize,
    pub(super) issued: usize,
    pub(super) failed_validations: usize,
    /// The mock advises immediate renewal until it has issued this many certificates.
    pub(super) wants_issued: usize,
    /// The mock treats accounts with a number below this as unknown.
    pub(super) forgotten: usize,
    /// If set, the mock rejects the first account's orders as `unauthorized` with this text.
    pub(super) barred: Option<String>,
    pub(super) is_replaced: bool,
    pub(super) lacks_dns: bool,
    /// Whether finalized orders stay `processing`.
    pub(super) is_slow: bool,
    /// If set, the mock refuses orders with this `Retry-After` header.
    pub(super) limited: Option<&'static str>,
    /// The lifetime of the certificates that the mock issues. `None` means 90 days.
    pub(super) lifetime: Option<Duration>,
    /// Whether the mock accepts requests for renewal information but never answers them.
    pub(super) advice_hangs: bool,
}

struct Order {
    asked: Value,
    /// The status of the order's only authorization.
    status: &'static str,
    chain: Option<String>,
}

impl Mock {
    pub(super) async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let base = format!("http://{}", listener.local_addr().unwrap());
        let books = Arc::new(Mutex::new(Books {
            base,
            ..Books::default()
        }));
        let mock = Self(Arc::clone(&books));
        let answer = move |uri: Uri, body: String| {
            let mut books = books.lock().unwrap();
            let hangs = books.advice_hangs && uri.path().starts_with("/renewal");
            let answer = books.answer(uri.path(), &body);
            async move {
                if hangs {
                    std::future::pending::<()>().await;
                }
                ([("replay-nonce", "n")], answer)
            }
        };
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(answer)).into_future());
        mock
    }

    pub(super) fn books(&self) -> MutexGuard<'_, Books> {
        self.0.lock().unwrap()
    }

    pub(super) fn directory(&self) -> String {
        format!("{}/directory/0", self.books().base)
    }

    pub(super) fn settings(&self) -> Settings {
        settings(self.directory())
    }
}

impl Books {
    fn url(&self, kind: &str, at: usize) -> String {
        format!("{}/{kind}/{at}", self.base)
    }

    fn answer(&mut self, path: &str, body: &str) -> Response {
        let signed: Value = serde_json::from_str(body).unwrap_or_default();
        let [header, payload] = ["protected", "payload"]
            .map(|part| serde_json::from_slice::<Value>(&bytes(&signed[part])).unwrap_or_default());
        if (0..self.forgotten).any(|account| header["kid"] == self.url("account", account)) {
            return refusal(400, "accountDoesNotExist");
        }
        let (kind, at) = path[1..].split_once('/').unwrap();
        let at: usize = at.parse().unwrap_or(0);
        if let Some(detail) = &self.barred
            && kind == "new"
            && header["kid"] == self.url("account", 0)
        {
            let problem = json!({"type": "urn:ietf:params:acme:error:unauthorized", "detail": detail});
            return (StatusCode::FORBIDDEN, Json(problem)).into_response();
        }
        let answer = match kind {
            "directory" => json!({
                "newNonce": self.url("nonce", 0), "newAccount": self.url("register", 0), "newOrder": self.url("new", 0),
                "renewalInfo": self.url("renewal", 0), "meta": {"profiles": {"classic": "", "shortlived": ""}},
            }),
            "register" => {
                self.accounts += 1;
                return [("location", self.url("account", self.accounts - 1))].into_response();
            }
            "new" => return self.new_order(payload),
            "authorization" => json!({
                "identifier": self.orders[at].asked["identifiers"][0], "status": self.orders[at].status,
                "challenges": [self.challenge(at, "tls-alpn-01"), self.challenge(at, "http-01")],
            }),
            "challenge" => {
                let answer = self.challenge(at, "http-01");
                self.orders[at].status = if self.lacks_dns { "invalid" } else { "valid" };
                self.failed_validations += usize::from(self.lacks_dns);
                answer
            }
            "finalize" => {
                self.issued += 1;
                let lifetime = self.lifetime.unwrap_or(Duration::from_secs(90 * 86_400));
                self.orders[at].chain = Some(issue(&self.orders[at].asked, &bytes(&payload["csr"]), lifetime));
                self.order(at)
            }
            "order" => self.order(at),
            "certificate" => return self.orders[at].chain.clone().unwrap().into_response(),
            "renewal" => {
                let year = if self.issued < self.wants_issued { 2000 } else { 2200 };
                let window =
                    json!({"start": format!("{year}-01-01T00:00:00Z"), "end": format!("{year}-01-02T00:00:00Z")});
                json!({"suggestedWindow": window, "explanationURL": "https://ca.test/incident"})
            }
            _ => Value::Null,
        };
        ([("retry-after", "1")], Json(answer)).into_response()
    }

    fn new_order(&mut self, asked: Value) -> Response {
        self.asked.push(asked.clone());
        if let Some(wait) = self.limited {
            return ([("retry-after", wait)], refusal(429, "rateLimited")).into_response();
        }
        if self.is_replaced && asked["replaces"].is_string() {
            return refusal(409, "alreadyReplaced");
        }
        let at = self.orders.len();
        self.orders.push(Order {
            asked,
            status: "pending",
            chain: None,
        });
        ([("location", self.url("order", at))], Json(self.order(at))).into_response()
    }

    fn order(&self, at: usize) -> Value {
        let order = &self.orders[at];
        let status = match (order.status, &order.chain) {
            ("valid", None) => "ready",
            ("valid", Some(_)) if self.is_slow => "processing",
            (status, _) => status,
        };
        json!({
            "status": status, "authorizations": [self.url("authorization", at)], "finalize": self.url("finalize", at),
            "certificate": self.url("certificate", at), "replaces": order.asked["replaces"],
        })
    }

    fn challenge(&self, at: usize, kind: &str) -> Value {
        let status = self.orders[at].status;
        let error = (status == "invalid").then(|| problem("dns"));
        json!({"type": kind, "url": self.url("challenge", at), "token": "t", "status": status, "error": error})
    }
}

fn problem(kind: &str) -> Value {
    json!({"type": format!("urn:ietf:params:acme:error:{kind}"), "detail": "two\nlines"})
}

fn refusal(status: u16, kind: &str) -> Response {
    (StatusCode::from_u16(status).unwrap(), Json(problem(kind))).into_response()
}

fn bytes(text: &Value) -> Vec<u8> {
    BASE64_URL_SAFE_NO_PAD
        .decode(text.as_str().unwrap_or_default())
        .unwrap()
}

fn issue(asked: &Value, request: &[u8], lifetime: Duration) -> String {
    let names = asked["identifiers"]
        .as_array()
        .unwrap()
        .iter()
        .map(|identifier| identifier["value"].as_str().unwrap().to_owned());
    let mut params = CertificateParams::new(names.collect::<Vec<_>>()).unwrap();
    params.not_after = rcgen::date_time_ymd(1970, 1, 1) + UNIX_EPOCH.elapsed().unwrap() + lifetime;
    params.use_authority_key_identifier_extension = true;
    // The key is the request's only bit string of 66 bytes.
    let point = request
        .windows(68)
        .find_map(|window| window.strip_prefix(&[3, 66, 0]))
        .unwrap();
    let issuer = Issuer::new(CertificateParams::default(), KeyPair::generate().unwrap());
    params.signed_by(&Point(point), &issuer).unwrap().pem()
}

struct Point<'a>(&'a [u8]);

impl PublicKeyData for Point<'_> {
    fn der_bytes(&self) -> &[u8] {
        self.0
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        &rcgen::PKCS_ECDSA_P256_SHA256
    }
}
