//! Tests of the account routes with sign-in providers, against mock providers on loopback.

mod mock;
mod particulars;
mod platforms;

use std::num::NonZeroU32;

use axum::body::Body;
use axum::http::Request;
use rookery_config::{Config, Sources};
use rookery_store::{Store, StoreOptions};
use serde_json::{Value, json};
use tower::ServiceExt;

use self::mock::{BOT, Fault, Flaw, Mock, SECRET};
use super::*;
use crate::{Accounts, AuthOptions, Policy, TokenKeys};

/// The account service of one node, configured with a sign-in provider of each kind.
struct Node {
    mock: Arc<Mock>,
    accounts: Arc<Accounts>,
    store: Store,
    metrics: Arc<Metrics>,
    config: ProvidersSection,
    directory: Arc<tempfile::TempDir>,
}

struct Setup {
    policy: Policy,
    intervals: RefreshIntervals,
    answer_within: Duration,
    /// Extra configuration keys for the `[providers]` section.
    keys: &'static str,
}

impl Default for Setup {
    fn default() -> Self {
        let mut intervals = RefreshIntervals::default();
        intervals.after_failure = Duration::ZERO;
        intervals.unknown_key = Duration::from_secs(600);
        Self {
            policy: Policy::Open,
            intervals,
            answer_within: Duration::from_secs(30),
            keys: "",
        }
    }
}

impl Node {
    async fn start(setup: Setup) -> Self {
        Self::open(Mock::start().await, Arc::new(tempfile::tempdir().unwrap()), setup).await
    }

    /// Starts another node on the same database.
    async fn beside(&self, setup: Setup) -> Self {
        Self::open(Arc::clone(&self.mock), Arc::clone(&self.directory), setup).await
    }

    async fn open(mock: Arc<Mock>, directory: Arc<tempfile::TempDir>, setup: Setup) -> Self {
        let (url, key) = (&mock.url, mock.apple_key.serialize_pem());
        let mut text = format!(
            "[providers]\nopenid.issuer = '{url}/openid'\n\
             apple.secret = {key:?}\napple.team_id = 'TEAM'\napple.key_id = 'KEY'\n\
             steam.app_id = 480\nsteam.identity = 'game'\nsteam.secret = '{SECRET}'\n\
             discord.client_id = '1234'\ndiscord.secret = '{SECRET}'\n\
             jwt.key = '{url}/all/keys'\ntelegram.secret = '{BOT}'\n\
             crazygames.key = '{url}/crazygames/publicKey.json'\ncrazygames.client_id = '20267'\n{}\n",
            setup.keys
        );
        for kind in ["openid", "google", "apple", "steam", "discord"] {
            text += &format!("{kind}.kind = '{kind}'\n{kind}.url = '{url}/{kind}'\n");
        }
        text += &format!("entra.kind = 'openid'\nentra.issuer = '{url}/entra/common/v2.0'\n");
        for kind in ["openid", "google", "apple", "entra", "jwt"] {
            text += &format!("{kind}.client_id = ['web', 'ios']\n");
        }
        let config = loaded(&text);
        let database = format!("sqlite://{}/rookery.db", directory.path().display());
        let store = Store::open(&database, StoreOptions::default()).await.unwrap();
        let options = AuthOptions {
            keys: TokenKeys::of_cluster(&[3; 32], None),
            policy: setup.policy,
            quota: governor::Quota::per_second(NonZeroU32::new(10_000).unwrap()),
            rate_limited: prometheus::IntCounter::new("refused", "not exported").unwrap(),
        };
        let (accounts, metrics) = (Accounts::open(store.clone(), options).await.unwrap(), Metrics::new());
        accounts.set_providers(Providers::with_times(
            &config,
            Arc::clone(&metrics),
            setup.intervals,
            setup.answer_within,
        ));
        Self {
            mock,
            accounts,
            store,
            metrics,
            config,
            directory,
        }
    }

    /// Calls `/v1/auth/{call}` as the player who has these tokens, if any. Returns the response body with the HTTP status added as
    /// `status`.
    async fn call(&self, call: &str, tokens: &Value, body: Value) -> Value {
        let mut request = Request::post(format!("/v1/auth/{call}"));
        if let Some(token) = tokens["access_token"].as_str() {
            request = request.header("authorization", format!("Bearer {token}"));
        }
        let request = request.body(Body::from(body.to_string())).unwrap();
        let response = crate::routes(Arc::clone(&self.accounts))
            .oneshot(request)
            .await
            .unwrap();
        let status = response.status().as_u16();
        let body = axum::body::to_bytes(response.into_body(), 1 << 20).await.unwrap();
        assert!(!String::from_utf8_lossy(&body).contains(SECRET));
        let mut answer: Value = serde_json::from_slice(&body).unwrap();
        answer["status"] = status.into();
        answer
    }

    async fn guest(&self, body: Value) -> Value {
        self.call("guest", &Value::Null, body).await
    }

    async fn sign_in(&self, proof: Value) -> Value {
        self.call("provider", &Value::Null, proof).await
    }

    fn good(&self, provider: &str, subject: &str) -> Value {
        self.mock.proof(provider, subject, Flaw::None)
    }

    fn counted(&self, kind: &str, outcome: &str) -> u32 {
        let sample = format!("rookery_provider_checks_total{{kind=\"{kind}\",outcome=\"{outcome}\"}} ");
        let text = self.metrics.render();
        text.lines()
            .find_map(|line| line.strip_prefix(&sample))
            .unwrap()
            .parse()
            .unwrap()
    }
}

/// Reads a configuration as a node does, with the defaults of each kind.
fn loaded(text: &str) -> ProvidersSection {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    let sources = Sources {
        file: Some(file.path().into()),
        environment: Vec::new(),
        flags: Vec::new(),
    };
    Config::load(sources).unwrap().providers
}

/// The status of an answer, with the code and the reason of a refusal.
fn outcome(answer: &Value) -> String {
    let words = [&answer["code"], &answer["details"]["reason"]].map(|word| word.as_str().unwrap_or_default());
    format!("{} {}", answer["status"], words.join(" ")).trim().to_owned()
}

/// The credentials in an answer, sorted.
fn listed(answer: &Value) -> Vec<String> {
    let credentials = answer["credentials"].as_array().unwrap_or_else(|| panic!("{answer}"));
    let shown = |held: &Value| {
        ["kind", "provider", "subject"]
            .iter()
            .filter_map(|field| held[field].as_str())
            .collect::<Vec<_>>()
            .join(" ")
    };
    let mut shown: Vec<String> = credentials.iter().map(shown).collect();
    shown.sort();
    shown
}

/// Generates a module of tests for each provider: the common cases, plus the cases listed for that provider.
macro_rules! for_providers {
    ($($provider:ident: $cases:tt)*) => { $(for_providers!(@one $provider $cases);)* };
    (@one $provider:ident [$($case:ident)*]) => {
        mod $provider {
            for_providers!(@tests $provider
                a_subject_is_one_player_on_every_node
                linking_keeps_the_account_and_reports_conflicts
                a_wrong_audience_and_an_expired_token_are_refused
                $($case)*
            );
        }
    };
    (@tests $provider:ident $($case:ident)*) => {
        $(#[tokio::test]
        async fn $case() {
            super::$case(stringify!($provider)).await;
        })*
    };
}

for_providers! {
    openid: [a_provider_that_is_down_is_unavailable_until_it_is_back rotated_keys_are_fetched_and_withdrawn_ones_stop_counting]
    google: [a_provider_that_is_down_is_unavailable_until_it_is_back rotated_keys_are_fetched_and_withdrawn_ones_stop_counting]
    apple: [a_provider_that_is_down_is_unavailable_until_it_is_back rotated_keys_are_fetched_and_withdrawn_ones_stop_counting]
    jwt: [a_provider_that_is_down_is_unavailable_until_it_is_back rotated_keys_are_fetched_and_withdrawn_ones_stop_counting]
    steam: [a_provider_that_is_down_is_unavailable_until_it_is_back]
    discord: [a_provider_that_is_down_is_unavailable_until_it_is_back]
    telegram: []
}

async fn a_subject_is_one_player_on_every_node(provider: &str) {
    let a = Node::start(Setup::default()).await;
    let b = a.beside(Setup::default()).await;
    assert_eq!(a.mock.count(""), 0, "nothing is fetched before it is needed");
    let (one, two) = tokio::join!(a.sign_in(a.good(provider, "17")), b.sign_in(a.good(provider, "17")));
    assert_eq!((outcome(&one), &one["player"]), ("200".into(), &two["player"]));
    assert_ne!(one["created"], two["created"]);
    let again = b.sign_in(a.good(provider, "17")).await;
    assert_eq!((&again["player"], &again["created"]), (&one["player"], &json!(false)));
    let identity = a
        .accounts
        .authenticate(again["access_token"].as_str().unwrap())
        .await
        .unwrap();
    assert_eq!(json!(identity.player), one["player"]);
    let other = a.sign_in(a.good(provider, "18")).await;
    assert_eq!(
        (&other["created"], other["player"] == one["player"]),
        (&json!(true), false)
    );
    assert_eq!(a.counted(provider, "accepted"), 2);
}

async fn linking_keeps_the_account_and_reports_conflicts(provider: &str) {
    let node = Node::start(Setup::default()).await;
    let ana = node.guest(json!({"device": "phone", "name": "Ana"})).await;
    let both = ["device".to_owned(), format!("provider {provider} 17")];
    for _repeat in 0..2 {
        assert_eq!(listed(&node.call("link", &ana, node.good(provider, "17")).await), both);
    }
    let signed_in = node.sign_in(node.good(provider, "17")).await;
    assert_eq!(
        (&signed_in["player"], &signed_in["name"]),
        (&ana["player"], &json!("Ana"))
    );

    let ben = node.guest(json!({})).await;
    let taken = node.call("link", &ben, node.good(provider, "17")).await;
    assert_eq!(outcome(&taken), "409 account.conflict taken");
    let second = node.call("link", &ana, node.good(provider, "18")).await;
    assert_eq!(outcome(&second), "409 account.conflict has_other");
    assert_eq!(listed(&node.call("credentials", &ana, json!({})).await), both);
    assert!(listed(&node.call("credentials", &ben, json!({})).await).is_empty());

    let unlink = json!({"provider": provider});
    assert_eq!(listed(&node.call("unlink", &ana, unlink.clone()).await), ["device"]);
    assert_eq!(
        outcome(&node.call("link", &ben, node.good(provider, "17")).await),
        "200"
    );
    assert_eq!(
        outcome(&node.call("unlink", &ben, unlink).await),
        "409 account.conflict last_credential"
    );
    assert_eq!(node.sign_in(node.good(provider, "17")).await["player"], ben["player"]);
}

async fn a_wrong_audience_and_an_expired_token_are_refused(provider: &str) {
    let node = Node::start(Setup::default()).await;
    let guest = node.guest(json!({})).await;
    let reasons = match provider {
        "steam" => ["rejected", "rejected"],
        "discord" => ["audience", "rejected"],
        "telegram" => ["signature", "expired"],
        _ => ["audience", "expired"],
    };
    let flawed = [Flaw::Audience, Flaw::Expired].map(|flaw| node.mock.proof(provider, "17", flaw));
    let garbage = (
        json!({"provider": provider, "token": "no\r\ntoken&key=\0"}),
        "malformed",
    );
    for (proof, reason) in flawed.into_iter().zip(reasons).chain([garbage]) {
        for call in ["provider", "link"] {
            let refused = node.call(call, &guest, proof.clone()).await;
            assert_eq!(outcome(&refused), format!("401 unauthenticated {reason}"), "{refused}");
            assert_eq!(refused["details"]["provider"], provider);
        }
    }
    assert_eq!(node.counted(provider, "refused"), 6);
    assert_eq!(
        outcome(&node.sign_in(json!({"provider": provider})).await),
        "400 bad_message"
    );
    assert!(listed(&node.call("credentials", &guest, json!({})).await).is_empty());
}

async fn a_provider_that_is_down_is_unavailable_until_it_is_back(provider: &str) {
    let node = Node::start(Setup::default()).await;
    for fault in [
        Fault::Status(503),
        Fault::Status(429),
        Fault::Status(403),
        Fault::Redirect,
        Fault::Endless,
        Fault::NotJson,
    ] {
        *node.mock.fault.lock() = Some(fault);
        let refused = node.sign_in(node.good(provider, "17")).await;
        assert_eq!(
            (outcome(&refused), &refused["retry"]),
            ("503 unavailable".into(), &json!(true)),
            "{fault:?}"
        );
    }
    assert_eq!(
        (node.mock.count("/moved"), node.counted(provider, "unavailable")),
        (0, 6)
    );
    *node.mock.fault.lock() = Some(Fault::Silent);
    let answer_within = Duration::from_millis(100);
    let hasty = node
        .beside(Setup {
            answer_within,
            ..Setup::default()
        })
        .await;
    assert_eq!(
        outcome(&hasty.sign_in(node.good(provider, "17")).await),
        "503 unavailable"
    );
    *node.mock.fault.lock() = None;
    assert_eq!(node.sign_in(node.good(provider, "17")).await["created"], true);
}

async fn rotated_keys_are_fetched_and_withdrawn_ones_stop_counting(provider: &str) {
    let node = Node::start(Setup::default()).await;
    let mut setup = Setup::default();
    setup.intervals.url = Duration::ZERO;
    let forgetful = node.beside(setup).await;
    let old = node.good(provider, "17");
    let player = node.sign_in(old.clone()).await["player"].clone();
    assert_eq!(forgetful.sign_in(old.clone()).await["player"], player);

    // The last good keys stay in use, but a new key cannot be told from a forged one.
    node.mock.rotate();
    *node.mock.fault.lock() = Some(Fault::Status(500));
    assert_eq!(forgetful.sign_in(old.clone()).await["player"], player);
    assert_eq!(
        outcome(&node.sign_in(node.good(provider, "17")).await),
        "503 unavailable"
    );
    *node.mock.fault.lock() = None;
    assert_eq!(
        outcome(&forgetful.sign_in(old.clone()).await),
        "401 unauthenticated signature"
    );
    assert_eq!(node.sign_in(node.good(provider, "17")).await["player"], player);

    let fetched = node.mock.count("/keys");
    for _ in 0..3 {
        assert_eq!(
            outcome(&node.sign_in(old.clone()).await),
            "401 unauthenticated signature"
        );
    }
    assert_eq!(
        node.mock.count("/keys"),
        fetched,
        "unknown keys do not cause a fetch each"
    );
}
