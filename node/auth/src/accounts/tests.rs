mod losses;
mod passwords;

use std::num::NonZeroU32;

use rookery_store::StoreOptions;

use super::*;

/// Two nodes of one cluster with one database.
struct Cluster {
    nodes: Vec<Arc<Accounts>>,
    _directory: tempfile::TempDir,
}

impl Cluster {
    async fn start(policy: Policy) -> Self {
        let keys = || TokenKeys::of_cluster(&[3; 32], None);
        Self::start_with(policy, [keys(), keys()]).await
    }

    async fn start_with(policy: Policy, keys: [TokenKeys; 2]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let url = format!("sqlite://{}/rookery.db", directory.path().display());
        let mut nodes = Vec::new();
        for keys in keys {
            let store = Store::open(&url, StoreOptions::default()).await.unwrap();
            let options = AuthOptions {
                keys,
                policy: policy.clone(),
                quota: Quota::per_second(NonZeroU32::new(20).unwrap()).allow_burst(NonZeroU32::new(5).unwrap()),
                rate_limited: prometheus::IntCounter::new("refused", "not exported").unwrap(),
            };
            nodes.push(Accounts::open(store, options).await.unwrap());
        }
        Self {
            nodes,
            _directory: directory,
        }
    }
}

fn code(error: AuthError) -> &'static str {
    error.refusal().code.as_str()
}

#[tokio::test]
async fn the_same_device_is_the_same_player_on_every_node() {
    let cluster = Cluster::start(Policy::Open).await;
    let first = cluster.nodes[0].guest(Some("phone"), None).await.unwrap();
    let second = cluster.nodes[1].guest(Some("phone"), None).await.unwrap();
    assert_eq!(first.player, second.player);
    assert!(first.player.name.starts_with("guest-"), "{}", first.player.name);
    assert_ne!(first.refresh_token, second.refresh_token);
    assert_ne!(
        cluster.nodes[0].guest(Some("tablet"), None).await.unwrap().player.id,
        first.player.id
    );
    assert_ne!(
        cluster.nodes[0].guest(None, None).await.unwrap().player.id,
        first.player.id
    );
    let named = cluster.nodes[0].guest(Some("phone"), Some("  Ana ")).await.unwrap();
    assert_eq!((named.player.id, named.player.name.as_str()), (first.player.id, "Ana"));
    assert_eq!(
        cluster.nodes[1].guest(Some("phone"), None).await.unwrap().player.name,
        "Ana"
    );
}

#[tokio::test]
async fn a_token_counts_on_every_node_until_the_sign_in_ends() {
    let cluster = Cluster::start(Policy::Open).await;
    let [a, b] = &cluster.nodes[..] else { unreachable!() };
    let shutdown = CancellationToken::new();
    let task = tokio::spawn(b.clone().run(shutdown.clone()));
    let tickets = a.guest(None, Some("Ana")).await.unwrap();
    let identity = b.authenticate(&tickets.access_token).await.unwrap();
    assert_eq!((identity.player, identity.name.as_str()), (tickets.player.id, "Ana"));
    let resume = b.resume_token(&crate::token::ResumeToken {
        session: rookery_protocol::SessionId::from_parts(1, 2),
        identity: identity.clone(),
        attachment: 7,
        node: None,
    });
    let lifetime = Duration::from_secs(3600);
    let admission = a.identify_session(None, Some(&resume), lifetime).await.unwrap();
    assert_eq!(admission.resumed.unwrap().attachment, 7);

    a.logout(&tickets.refresh_token).await.unwrap();
    assert_eq!(a.verify(&tickets.access_token), Err(TokenError::Revoked));
    let until = Instant::now() + Duration::from_secs(10);
    while !b.is_revoked(&identity) {
        assert!(Instant::now() < until, "the other node never heard of it");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(b.verify(&tickets.access_token), Err(TokenError::Revoked));
    assert!(b.identify_session(None, Some(&resume), lifetime).await.is_err());
    assert_eq!(
        code(b.refresh(&tickets.refresh_token).await.unwrap_err()),
        "unauthenticated"
    );
    shutdown.cancel();
    task.await.unwrap();
    // A node that starts later reads it at once.
    a.read_revocations(0).await.unwrap();
    assert!(a.is_revoked(&identity));
}

#[tokio::test]
async fn a_registered_player_signs_in_by_password_only() {
    let cluster = Cluster::start(Policy::Open).await;
    let [a, b] = &cluster.nodes[..] else { unreachable!() };
    let registered = a.register("Ana", "correct horse", UNKNOWN_ADDRESS).await.unwrap();
    assert_eq!(
        b.login("ana ", "correct horse", UNKNOWN_ADDRESS).await.unwrap().player,
        registered.player
    );
    assert_eq!(
        code(
            b.register("ANA", "another password", UNKNOWN_ADDRESS)
                .await
                .unwrap_err()
        ),
        "name.taken"
    );
    let wrong = b.login("Ana", "wrong password", UNKNOWN_ADDRESS).await.unwrap_err();
    let unknown = b.login("Bob", "correct horse", UNKNOWN_ADDRESS).await.unwrap_err();
    assert_eq!(wrong.to_string(), unknown.to_string());
    assert_eq!(code(wrong), "unauthenticated");
}

#[tokio::test]
async fn a_guest_gets_a_name_and_a_password_and_stays_the_same_player() {
    let cluster = Cluster::start(Policy::Open).await;
    let [a, b] = &cluster.nodes[..] else { unreachable!() };
    let guest = a.guest(Some("phone"), None).await.unwrap();
    let ben = a.register("Ben", "correct horse", UNKNOWN_ADDRESS).await.unwrap();

    let token = &guest.access_token;
    assert_eq!(
        code(
            b.claim(token, "bEN", "correct horse", UNKNOWN_ADDRESS)
                .await
                .unwrap_err()
        ),
        "name.taken"
    );
    assert_eq!(
        code(b.claim(token, "Ana", "short", UNKNOWN_ADDRESS).await.unwrap_err()),
        "bad_message"
    );
    assert_eq!(
        code(b.claim("x", "Ana", "correct horse", UNKNOWN_ADDRESS).await.unwrap_err()),
        "unauthenticated"
    );
    let named = b.claim(token, "Ana", "correct horse", UNKNOWN_ADDRESS).await.unwrap();
    assert_eq!((named.player.id, named.player.name.as_str()), (guest.player.id, "Ana"));
    // The answer may have been lost.
    let again = a.claim(token, "Ana", "correct horse", UNKNOWN_ADDRESS).await.unwrap();
    assert_eq!(again.player, named.player);
    for (token, name) in [(token, "Ana"), (token, "Zoe"), (&ben.access_token, "Zoe")] {
        let refused = a
            .claim(token, name, "another password", UNKNOWN_ADDRESS)
            .await
            .unwrap_err();
        assert_eq!(code(refused), "forbidden", "{name}");
    }

    assert_eq!(
        a.login("ana", "correct horse", UNKNOWN_ADDRESS).await.unwrap().player,
        named.player
    );
    assert_eq!(
        code(a.register("ANA", "correct horse", UNKNOWN_ADDRESS).await.unwrap_err()),
        "name.taken"
    );
    // The device still signs in, and does not rename the player any more.
    let by_device = a.guest(Some("phone"), Some("Ben")).await.unwrap();
    assert_eq!(by_device.player, named.player);
    assert_eq!(a.refresh(&guest.refresh_token).await.unwrap().player, named.player);
}

#[tokio::test]
async fn of_two_names_that_a_guest_asks_for_at_once_one_counts() {
    let cluster = Cluster::start(Policy::Open).await;
    let [a, b] = &cluster.nodes[..] else { unreachable!() };
    let guest = a.guest(None, None).await.unwrap();
    let claims = tokio::join!(
        a.claim(&guest.access_token, "Ana", "correct horse", UNKNOWN_ADDRESS),
        b.claim(&guest.access_token, "Zoe", "correct horse", UNKNOWN_ADDRESS)
    );
    let (won, lost) = match claims {
        (Ok(won), Err(lost)) | (Err(lost), Ok(won)) => (won, lost),
        both => panic!("{both:?}"),
    };
    assert_eq!(code(lost), "forbidden");
    let other = if won.player.name == "Ana" { "Zoe" } else { "Ana" };
    assert!(
        a.register(other, "correct horse", UNKNOWN_ADDRESS).await.is_ok(),
        "the name stays free"
    );
}

#[tokio::test]
async fn a_lost_answer_to_a_refresh_is_told_again_by_a_node_that_signs_with_the_next_secret() {
    let (old, new) = ([3; 32], [4; 32]);
    let keys = [
        TokenKeys::of_cluster(&old, Some(&new)),
        TokenKeys::of_cluster(&new, Some(&old)),
    ];
    let cluster = Cluster::start_with(Policy::Open, keys).await;
    for (asked, asked_again) in [(0, 1), (1, 0)] {
        let [asked, asked_again] = [&cluster.nodes[asked], &cluster.nodes[asked_again]];
        let first = asked.guest(None, None).await.unwrap();
        let second = asked.refresh(&first.refresh_token).await.unwrap();
        let again = asked_again.refresh(&first.refresh_token).await.unwrap();
        assert_eq!(again.refresh_token, second.refresh_token);
        // Refreshing continues from there, on either node.
        let third = asked_again.refresh(&second.refresh_token).await.unwrap();
        assert!(asked.refresh(&third.refresh_token).await.is_ok());
    }
}

#[tokio::test]
async fn a_refresh_token_that_is_shown_again_later_ends_the_sign_in() {
    let cluster = Cluster::start(Policy::Open).await;
    let [a, b] = &cluster.nodes[..] else { unreachable!() };
    let first = a.guest(Some("phone"), None).await.unwrap();
    let second = b.refresh(&first.refresh_token).await.unwrap();
    assert_eq!(second.player, first.player);
    // The answer was lost, and the client asks again on another node.
    assert_eq!(
        a.refresh(&first.refresh_token).await.unwrap().refresh_token,
        second.refresh_token
    );
    let third = a.refresh(&second.refresh_token).await.unwrap();
    assert!(a.verify(&third.access_token).is_ok());
    assert_eq!(
        code(a.refresh(&first.refresh_token).await.unwrap_err()),
        "unauthenticated"
    );
    assert_eq!(a.verify(&third.access_token), Err(TokenError::Revoked));
    assert_eq!(
        code(b.refresh(&third.refresh_token).await.unwrap_err()),
        "unauthenticated"
    );
}

#[tokio::test]
async fn a_closed_server_knows_its_players_and_takes_no_new_ones() {
    let cluster = Cluster::start(Policy::Open).await;
    let guest = cluster.nodes[0].guest(Some("phone"), None).await.unwrap();
    cluster.nodes[0]
        .register("Ana", "correct horse", UNKNOWN_ADDRESS)
        .await
        .unwrap();
    let options = AuthOptions {
        keys: TokenKeys::of_cluster(&[3; 32], None),
        policy: Policy::Closed,
        quota: Quota::per_second(NonZeroU32::MIN),
        rate_limited: prometheus::IntCounter::new("refused", "not exported").unwrap(),
    };
    let closed = Accounts::open(cluster.nodes[0].store.clone(), options).await.unwrap();
    assert_eq!(closed.guest(Some("phone"), None).await.unwrap().player, guest.player);
    closed.login("Ana", "correct horse", UNKNOWN_ADDRESS).await.unwrap();
    closed.refresh(&guest.refresh_token).await.unwrap();
    for refused in [
        closed.guest(Some("tablet"), None).await,
        closed.guest(None, None).await,
        closed.register("Bob", "correct horse", UNKNOWN_ADDRESS).await,
    ] {
        assert_eq!(code(refused.unwrap_err()), "forbidden");
    }
}

#[tokio::test]
async fn a_subject_of_another_issuer_is_one_player_on_every_node() {
    use jsonwebtoken::{Algorithm, EncodingKey, Header};
    use ring::signature::{Ed25519KeyPair, KeyPair};
    let document = Ed25519KeyPair::generate_pkcs8(&ring::rand::SystemRandom::new()).unwrap();
    let pair = Ed25519KeyPair::from_pkcs8(document.as_ref()).unwrap();
    let x = base64::Engine::encode(&base64::prelude::BASE64_URL_SAFE_NO_PAD, pair.public_key());
    let file = tempfile::NamedTempFile::new().unwrap();
    let set = serde_json::json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "x": x}]});
    std::fs::write(file.path(), set.to_string()).unwrap();
    let cluster = Cluster::start(Policy::External {
        issuer: ExternalOptions {
            key: rookery_config::KeySource::File(file.path().to_owned()),
            issuer: "https://id.example".into(),
            audience: "game".into(),
        },
        failures: prometheus::IntCounter::new("failed", "not exported").unwrap(),
    })
    .await;
    let token = |subject: &str, name: &str| {
        let claims = serde_json::json!({"iss": "https://id.example", "aud": "game", "sub": subject, "name": "Kim Lee",
            "preferred_username": name, "exp": 4_000_000_000u64});
        jsonwebtoken::encode(
            &Header::new(Algorithm::EdDSA),
            &claims,
            &EncodingKey::from_ed_der(document.as_ref()),
        )
        .unwrap()
    };
    let [a, b] = &cluster.nodes[..] else { unreachable!() };
    let ana = a.authenticate(&token("1", "Ana")).await.unwrap();
    assert_eq!(ana.name, "Ana");
    assert_eq!(b.authenticate(&token("1", "Ana")).await.unwrap(), ana);
    assert_eq!(a.authenticate(&token("1", "Ana")).await.unwrap(), ana);
    let bob = a.authenticate(&token("2", "\u{202e}boB")).await.unwrap();
    assert_ne!(bob.player, ana.player);
    assert!(bob.name.starts_with("guest-"), "{}", bob.name);
    for refused in [
        a.guest(None, None).await,
        a.register("Ana", "correct horse", UNKNOWN_ADDRESS).await,
        a.login("Ana", "correct horse", UNKNOWN_ADDRESS).await,
    ] {
        assert_eq!(code(refused.unwrap_err()), "forbidden");
    }
    assert_eq!(code(a.authenticate("x.y.z").await.unwrap_err()), "unauthenticated");
}

#[tokio::test]
async fn an_address_is_limited_and_others_are_not() {
    let cluster = Cluster::start(Policy::Open).await;
    let accounts = &cluster.nodes[0];
    let v4 = |text: &str| text.parse::<IpAddr>().unwrap();
    for _ in 0..5 {
        accounts.admit(v4("10.0.0.1")).unwrap();
    }
    match accounts.admit(v4("::ffff:10.0.0.1")) {
        Err(AuthError::RateLimited { retry }) => assert!(retry <= Duration::from_millis(50), "{retry:?}"),
        other => panic!("{other:?}"),
    }
    accounts.admit(v4("10.0.0.2")).unwrap();
    // The network of one subscriber counts as one address.
    for host in 0..5 {
        accounts.admit(v4(&format!("2001:db8:0:1::{host}"))).unwrap();
    }
    accounts.admit(v4("2001:db8:0:1::ffff")).unwrap_err();
    accounts.admit(v4("2001:db8:0:2::1")).unwrap();
}

#[tokio::test]
async fn an_accent_in_either_form_signs_in_to_one_account() {
    let cluster = Cluster::start(Policy::Open).await;
    let accounts = &cluster.nodes[0];
    let registered = accounts
        .register("Zoe\u{308}", "correct hörse", UNKNOWN_ADDRESS)
        .await
        .unwrap();
    assert_eq!(registered.player.name, "Zoë");
    for (name, password) in [
        ("Zoë", "correct hörse"),
        ("zoe\u{308}", "correct ho\u{308}rse"),
        (" ZOË ", "correct ho\u{308}rse"),
    ] {
        let signed_in = accounts.login(name, password, UNKNOWN_ADDRESS).await.unwrap();
        assert_eq!(signed_in.player, registered.player, "{name:?}");
    }
    for name in ["Zoë", "ZOE\u{308}"] {
        let taken = accounts
            .register(name, "another password", UNKNOWN_ADDRESS)
            .await
            .unwrap_err();
        assert_eq!(code(taken), "name.taken", "{name:?}");
    }
    let guest = accounts.guest(None, Some("Zoe\u{308}  K")).await.unwrap();
    assert_eq!(guest.player.name, "Zoë K");
}

/// Accounts as version 466f255 stored them: the name in lower case, in the form in which it was typed.
#[tokio::test]
async fn accounts_of_earlier_versions_sign_in_also_where_two_names_are_one_now() {
    let cluster = Cluster::start(Policy::Open).await;
    let accounts = &cluster.nodes[0];
    let mut players = Vec::new();
    for (key, password) in [
        ("zoë", "of the composed"),
        ("zoe\u{308}", "of the decomposed"),
        ("bjo\u{308}rn", "of a Mac"),
        ("a  b", "of two spaces"),
        ("\u{2800}", "of nothing visible"),
    ] {
        let opening = Opening {
            player: new_player().unwrap(),
            name: key.to_owned(),
            rename: false,
            credential: Some(NewCredential {
                kind: CredentialKind::Password,
                key: key.to_owned(),
                secret: Some(accounts.hash_password(password.into(), UNKNOWN_ADDRESS).await.unwrap()),
            }),
            on_existing: OnExisting::Refuse,
        };
        players.push(accounts.open_account(opening).await.unwrap().player);
    }
    for (typed, password, player) in [
        ("Zoë", "of the composed", 0),
        ("Zoe\u{308}", "of the decomposed", 1),
        // From a keyboard that writes the other form.
        ("Zoë", "of the decomposed", 1),
        ("Zoe\u{308}", "of the composed", 0),
        ("Björn", "of a Mac", 2),
        ("A  B", "of two spaces", 3),
        ("\u{2800}", "of nothing visible", 4),
    ] {
        let signed_in = accounts.login(typed, password, UNKNOWN_ADDRESS).await;
        assert_eq!(signed_in.unwrap().player, players[player], "{typed:?} {password}");
    }
    let taken = accounts
        .register("Björn", "another password", UNKNOWN_ADDRESS)
        .await
        .unwrap_err();
    assert_eq!(code(taken), "name.taken");
}

#[tokio::test]
async fn a_placeholder_is_no_device() {
    let cluster = Cluster::start(Policy::Open).await;
    let accounts = &cluster.nodes[0];
    let player = async |device| accounts.guest(Some(device), None).await.unwrap().player.id;
    for device in [
        "null",
        " NULL\r\n",
        "n/a",
        "[object Object]",
        "00000000-0000-0000-0000-000000000000",
        "FF:FF:FF:FF:FF:FF",
        "02:00:00:00:00:00",
        "9774D56D682E549C",
        "???",
    ] {
        let first = player(device).await;
        assert_ne!(first, player(device).await, "{device}");
        let holder = Holder {
            player: first,
            sign_in: String::new(),
        };
        assert_eq!(
            code(accounts.link_device(&holder, device).await.unwrap_err()),
            "bad_message"
        );
    }
    for device in ["nullable", "00000000-0000-0000-0000-000000000001", "ab"] {
        assert_eq!(player(device).await, player(device).await, "{device}");
    }
}

#[tokio::test]
async fn a_name_is_one_in_every_case_also_if_an_earlier_version_has_stored_it() {
    let cluster = Cluster::start(Policy::Open).await;
    let (accounts, password) = (&cluster.nodes[0], "correct horse");
    let new = accounts
        .register("Straße", password, UNKNOWN_ADDRESS)
        .await
        .unwrap()
        .player;
    let opening = Opening {
        player: new_player().unwrap(),
        name: "Großfuß".into(),
        rename: false,
        credential: Some(NewCredential {
            kind: CredentialKind::Password,
            key: "großfuß".into(),
            secret: Some(accounts.hash_password(password.into(), UNKNOWN_ADDRESS).await.unwrap()),
        }),
        on_existing: OnExisting::Refuse,
    };
    let old = accounts.open_account(opening).await.unwrap().player;
    for (typed, player) in [
        ("STRASSE", &new),
        ("Straße", &new),
        ("GROSSFUSS", &old),
        ("Großfuß", &old),
    ] {
        assert_eq!(
            &accounts.login(typed, password, UNKNOWN_ADDRESS).await.unwrap().player,
            player
        );
        assert_eq!(
            code(accounts.register(typed, password, UNKNOWN_ADDRESS).await.unwrap_err()),
            "name.taken"
        );
    }
}
