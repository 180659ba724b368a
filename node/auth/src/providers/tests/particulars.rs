//! Tests of rules that are specific to one sign-in provider, and of account rules that apply to all providers.

use parking_lot::Mutex;
use rookery_base::metrics::JobOutcome;
use rookery_store::Player;

use super::mock::ticket;
use super::*;
use crate::{Admitted, Applicant, Decided, Gates, Passed};

fn with(mut proof: Value, field: &str, value: &str) -> Value {
    proof[field] = value.into();
    proof
}

#[tokio::test]
async fn the_claims_of_an_id_token_are_checked() {
    let keys = "openid.issuer_aliases = 'old.example'\napple.require_nonce = true";
    let node = Node::start(Setup {
        keys,
        ..Setup::default()
    })
    .await;
    let hash = "BA7816BF8F01CFEA414140DE5DAE2223B00361A396177A9CB410FF61F20015AD";
    for (provider, claims, nonce, reason) in [
        ("google", json!({"iss": "accounts.google.com"}), "", ""),
        ("google", json!({"iss": "https://appleid.apple.com"}), "", "issuer"),
        ("google", json!({"iss": null}), "", "issuer"),
        ("google", json!({"aud": "web", "azp": "android"}), "", ""),
        ("openid", json!({"iss": "old.example"}), "", ""),
        ("openid", json!({"aud": ["other", "web"], "azp": "web"}), "", ""),
        (
            "openid",
            json!({"aud": ["other", "web"], "azp": "other"}),
            "",
            "audience",
        ),
        ("openid", json!({"aud": null}), "", "audience"),
        ("openid", json!({"exp": null}), "", "malformed"),
        ("openid", json!({"nbf": 4_000_000_000u64}), "", "malformed"),
        ("openid", json!({"sub": ""}), "", "malformed"),
        ("openid", json!({"sub": "a\0"}), "", "malformed"),
        ("openid", json!({"nonce": "abc"}), "abc", ""),
        ("openid", json!({"nonce": hash}), "abc", ""),
        ("openid", json!({"nonce": "abc"}), "abd", "nonce"),
        ("openid", json!({}), "abc", "nonce"),
        ("apple", json!({"nonce": hash}), "abc", ""),
        ("apple", json!({"nonce": hash}), hash, "nonce"),
        ("apple", json!({"nonce": hash}), "", "nonce"),
    ] {
        let answer = node
            .sign_in(with(node.mock.id_token(provider, "17", claims.clone()), "nonce", nonce))
            .await;
        let expected = if reason.is_empty() {
            "200".into()
        } else {
            format!("401 unauthenticated {reason}")
        };
        assert_eq!(outcome(&answer), expected, "{provider} {claims} {nonce}");
    }
}

#[tokio::test]
async fn equal_subjects_and_addresses_of_two_providers_are_two_players() {
    let node = Node::start(Setup::default()).await;
    let claims = json!({"email": "ana@example.net", "email_verified": true});
    for provider in ["google", "openid"] {
        assert_eq!(
            node.sign_in(node.mock.id_token(provider, "17", claims.clone())).await["created"],
            true
        );
    }
}

#[tokio::test]
async fn a_real_name_an_address_or_a_telephone_number_does_not_become_a_name() {
    let node = Node::start(Setup::default()).await;
    for (subject, (claims, expected)) in (0..).zip([
        (json!({"preferred_username": "kd@corp.example"}), "player-"),
        (json!({"preferred_username": "Kim <KD＠corp.example>"}), "player-"),
        (json!({"preferred_username": "kd@corp", "email": "KD@corp"}), "player-"),
        (json!({"preferred_username": "+1 (555) 010-0199"}), "player-"),
        (json!({"name": "kd@corp.example", "preferred_username": "kd"}), "kd"),
        (json!({"preferred_username": "D@ve", "email": ""}), "D@ve"),
        (json!({"name": "Kim Doe", "given_name": "Kim"}), "player-"),
        (json!({"name": "Kim Doe", "preferred_username": "rook"}), "rook"),
        (json!({"name": "Kim Doe", "preferred_username": "kim.doe"}), "player-"),
        (json!({"family_name": "Doe", "preferred_username": "KDoe"}), "player-"),
    ]) {
        let answer = node
            .sign_in(node.mock.id_token("openid", &format!("{subject}"), claims.clone()))
            .await;
        let name = answer["name"].as_str().unwrap();
        assert!(name.starts_with(expected) && !name.contains("corp"), "{claims}: {name}");
    }
}

#[tokio::test]
async fn a_player_of_a_transferred_app_keeps_their_account() {
    let node = Node::start(Setup::default()).await;
    for (provider, is_kept) in [("apple", true), ("openid", false)] {
        let before = node.sign_in(node.good(provider, "transfer")).await["player"].take();
        assert!(!before.is_null(), "{provider}");
        let after = node.mock.id_token(provider, "new", json!({"transfer_sub": "transfer"}));
        // Apple leaves the claim out after 60 days.
        for proof in [after.clone(), after, node.good(provider, "new")] {
            assert_eq!(node.sign_in(proof).await["player"] == before, is_kept, "{provider}");
        }
    }
}

#[tokio::test]
async fn an_issuer_with_tenants_signs_in_the_players_of_each() {
    let node = Node::start(Setup::default()).await;
    let sign_in = async |provider, named: &str, tenant: Value| {
        let claims = json!({"iss": format!("{}/entra/{named}/v2.0", node.mock.url), "tid": tenant});
        node.sign_in(node.mock.id_token(provider, "17", claims)).await
    };
    for (tenant, is_new) in [("0a-1", true), ("0b-2", true), ("0a-1", false)] {
        assert_eq!(sign_in("entra", tenant, tenant.into()).await["created"], is_new);
    }
    for (provider, named, tenant) in [
        ("entra", "0a-1", json!("0b-2")),
        ("entra", "0a-1", Value::Null),
        ("entra", "{tenantid}", json!("{tenantid}")),
        ("openid", "0a-1", json!("0a-1")),
    ] {
        assert_eq!(
            outcome(&sign_in(provider, named, tenant).await),
            "401 unauthenticated issuer"
        );
    }
}

#[tokio::test]
async fn a_provider_that_has_asked_for_a_pause_is_not_asked() {
    let node = Node::start(Setup::default()).await;
    let sign_in = async |subject| outcome(&node.sign_in(node.good("discord", subject)).await);
    *node.mock.fault.lock() = Some(Fault::Limited("user"));
    assert_eq!(sign_in("1").await, "503 unavailable");
    *node.mock.fault.lock() = None;
    assert_eq!([sign_in("1").await, sign_in("2").await], ["503 unavailable", "200"]);
    *node.mock.fault.lock() = Some(Fault::Limited("global"));
    for subject in ["3", "4", "5"] {
        assert_eq!(sign_in(subject).await, "503 unavailable");
    }
    assert_eq!(node.mock.count("/discord"), 3);
}

#[tokio::test]
async fn steam_refuses_whom_the_operator_names() {
    let node = Node::start(Setup::default()).await;
    let keys = "steam.refuse = ['vac_ban', 'not_owned']";
    let strict = node
        .beside(Setup {
            keys,
            ..Setup::default()
        })
        .await;
    for (node, steam_id, state, expected) in [
        (&node, "17", "publisherbanned", "403 forbidden publisher_ban"),
        (&node, "0", "vacbanned", "200"),
        (&strict, "17", "publisherbanned", "200"),
        (&strict, "17", "vacbanned", "403 forbidden vac_ban"),
        (&strict, "0", "", "403 forbidden not_owned"),
    ] {
        assert_eq!(outcome(&node.sign_in(ticket(steam_id, "game", state)).await), expected);
    }
    assert_eq!(node.mock.count(SECRET), 0, "no URL has the key");
}

#[tokio::test]
async fn an_activitys_code_gives_the_client_discords_access_token() {
    let node = Node::start(Setup::default()).await;
    let code = |code: &str| json!({"provider": " Discord", "code": code});
    let signed_in = node.sign_in(code("17")).await;
    assert_eq!(
        (&signed_in["provider_token"], &signed_in["name"]),
        (&json!("17.1234"), &json!("ana_d"))
    );
    assert_eq!(
        node.sign_in(node.good("discord", "17")).await["player"],
        signed_in["player"]
    );
    assert_eq!(
        node.call("link", &node.guest(json!({})).await, code("18")).await["provider_token"],
        "18.1234"
    );
    assert_eq!(
        outcome(&node.sign_in(code("used")).await),
        "401 unauthenticated rejected"
    );
    assert_eq!(
        outcome(&node.sign_in(node.good("discord", "")).await),
        "401 unauthenticated scope"
    );
}

#[tokio::test]
async fn apples_refresh_token_is_revoked_after_unlinking_also_through_an_outage() {
    let node = Node::start(Setup::default()).await;
    let proof = |code: &str| with(node.good("apple", "17"), "code", code);
    for code in ["used", "18"] {
        assert_eq!(
            outcome(&node.sign_in(proof(code)).await),
            "401 unauthenticated rejected"
        );
    }
    let ana = node.sign_in(proof("17")).await;
    assert!(!ana.to_string().contains("refresh-17"));
    let other_node = Providers::new(&node.config, Arc::clone(&node.metrics));
    let revoke = async || other_node.revoke_next(&node.store, 0).await.unwrap();
    assert_eq!(revoke().await, None);

    node.call("link", &ana, json!({"device": "phone"})).await;
    assert_eq!(
        listed(&node.call("unlink", &ana, json!({"provider": "apple"})).await),
        ["device"]
    );
    *node.mock.fault.lock() = Some(Fault::Status(503));
    assert_eq!(revoke().await, Some(JobOutcome::Retried));
    *node.mock.fault.lock() = None;
    assert_eq!((revoke().await, revoke().await), (Some(JobOutcome::Done), None));
    assert_eq!(*node.mock.revoked.lock(), ["refresh_token refresh-17"]);
}

#[tokio::test]
async fn devices_are_linked_and_unlinked_and_wrong_calls_say_why() {
    let node = Node::start(Setup::default()).await;
    let (ana, ben) = (
        node.guest(json!({})).await,
        node.guest(json!({"device": "tablet"})).await,
    );
    assert_eq!(
        listed(&node.call("link", &ana, json!({"device": "phone"})).await),
        ["device"]
    );
    assert_eq!(node.guest(json!({"device": "phone"})).await["player"], ana["player"]);
    for (call, tokens, body, expected) in [
        ("link", &ben, json!({"device": "phone"}), "409 account.conflict taken"),
        ("link", &ben, json!({}), "400 bad_message"),
        ("link", &ben, json!({"device": ""}), "400 bad_message"),
        ("link", &Value::Null, node.good("steam", "17"), "401 unauthenticated"),
        ("unlink", &ben, json!({}), "400 bad_message"),
        (
            "unlink",
            &ben,
            json!({"devices": true}),
            "409 account.conflict last_credential",
        ),
        ("unlink", &ben, json!({"provider": "steam"}), "200"),
        ("unlink", &ben, json!({"provider": "stem"}), "400 provider.unknown"),
        ("credentials", &Value::Null, json!({}), "401 unauthenticated"),
    ] {
        assert_eq!(
            outcome(&node.call(call, tokens, body.clone()).await),
            expected,
            "{call} {body}"
        );
    }
    let unknown = node.sign_in(json!({"provider": "stem", "token": "00"})).await;
    assert_eq!(
        unknown["details"]["providers"],
        json!([
            "apple",
            "crazygames",
            "discord",
            "entra",
            "google",
            "jwt",
            "openid",
            "steam",
            "telegram"
        ])
    );
    node.call("link", &ana, node.good("steam", "17")).await;
    assert_eq!(
        listed(&node.call("unlink", &ana, json!({"devices": true})).await),
        ["provider steam 17"]
    );
    assert_ne!(node.guest(json!({"device": "phone"})).await["player"], ana["player"]);
}

#[tokio::test]
async fn closed_registration_lets_players_return_and_link_but_opens_no_account() {
    let open = Node::start(Setup::default()).await;
    let ana = open.sign_in(open.good("steam", "17")).await;
    let policy = Policy::Closed;
    let node = open
        .beside(Setup {
            policy,
            ..Setup::default()
        })
        .await;
    assert_eq!(outcome(&node.sign_in(node.good("google", "17")).await), "403 forbidden");
    assert_eq!(
        outcome(&node.call("link", &ana, node.good("google", "17")).await),
        "200"
    );
    assert_eq!(node.sign_in(node.good("google", "17")).await["player"], ana["player"]);
}

/// Mock gates that refuse the name `Rude` and every sign-in of `Kim`.
#[derive(Default)]
struct Strict(Mutex<Vec<(&'static str, bool)>>);

fn passed(is_allowed: bool) -> Passed {
    Box::pin(async move {
        is_allowed
            .then_some(())
            .ok_or_else(|| Refusal::new(ErrorCode::Forbidden, "no"))
    })
}

impl Gates for Strict {
    fn sign_in(self: Arc<Self>, player: Player, method: &'static str, is_new: bool) -> Passed {
        self.0.lock().push((method, is_new));
        passed(player.name != "Kim")
    }

    fn name(self: Arc<Self>, _: Option<Player>, name: String) -> Passed {
        passed(name != "Rude")
    }

    fn open(self: Arc<Self>, applicant: Applicant) -> Decided {
        Box::pin(async move {
            if applicant.is_name_chosen {
                match Arc::clone(&self).name(None, applicant.account.name.clone()).await {
                    Err(refusal) if refusal.code == ErrorCode::Forbidden => return Ok(Admitted::NameRefused(refusal)),
                    passed => passed?,
                }
            }
            self.sign_in(applicant.player(), applicant.method, true).await?;
            Ok(Admitted::Passed)
        })
    }
}

#[tokio::test]
async fn gates_hold_but_a_refused_name_keeps_nobody_out() {
    let (node, gates) = (Node::start(Setup::default()).await, Arc::new(Strict::default()));
    let named = |subject: &str, wish: &str, name: &str| {
        with(
            node.mock
                .id_token("google", subject, json!({"preferred_username": name})),
            "name",
            wish,
        )
    };
    assert_eq!(node.sign_in(named("0", "Kim", "")).await["name"], "Kim");
    node.accounts.set_gates(Arc::clone(&gates) as _);
    for (subject, wish, name, expected) in [
        ("1", "Ana", "Ana Lee", "Ana"),
        ("1", "Another", "Ana Lee", "Ana"),
        ("2", "Rude", "Ben", "Ben"),
        ("3", "a\u{202e}b", "Rude", "player-"),
        ("4", "", &"x".repeat(33), "player-"),
    ] {
        let answer = node.sign_in(named(subject, wish, name)).await;
        assert!(
            answer["name"].as_str().is_some_and(|name| name.starts_with(expected)),
            "{answer}"
        );
    }
    assert_eq!(gates.0.lock()[..2], [("register", true), ("login", false)]);
    for subject in ["0", "5"] {
        assert_eq!(outcome(&node.sign_in(named(subject, "Kim", "")).await), "403 forbidden");
    }
    assert_eq!(node.sign_in(named("5", "Zoe", "")).await["created"], true);
}

#[tokio::test]
async fn a_provider_that_hangs_takes_a_bounded_number_of_requests_and_delays_no_other() {
    let node = Node::start(Setup::default()).await;
    let google = node.good("google", "17");
    let providers = Providers::new(&node.config, Arc::clone(&node.metrics));
    let proof = |proof: &Value| serde_json::from_value::<Proof>(proof.clone()).unwrap();
    let steam = providers.find("steam").unwrap();
    let turns = steam
        .running
        .acquire_many(u32::try_from(RUNNING_MAX).unwrap())
        .await
        .unwrap();
    let mut waiting = Box::pin(providers.verify("steam", proof(&node.good("steam", "17"))));
    assert!(
        tokio::time::timeout(Duration::from_millis(50), &mut waiting)
            .await
            .is_err()
    );
    assert_eq!(node.mock.count("/steam"), 0);
    let _places = steam
        .admitted
        .try_acquire_many(u32::try_from(ADMITTED_MAX - 1).unwrap())
        .unwrap();
    drop(turns);
    let refused = providers.verify("steam", proof(&node.good("steam", "18"))).await;
    assert_eq!(refused.err().unwrap().refusal().code, ErrorCode::Unavailable);
    assert!(providers.verify("google", proof(&google)).await.is_ok());
    assert!(waiting.await.is_ok());
}
