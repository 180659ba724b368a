//! Tests of the provider kinds `jwt` and `telegram`, with tokens that other libraries generated (`tests/keys/README.md`).

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use rookery_config::text;

use super::*;
use crate::external::tests::{ed25519, rsa};
use crate::providers::telegram;

const DAY: Duration = Duration::from_secs(86_400);

/// The `auth_date` in the Telegram `initData` fixture, which another library generated.
const LAUNCHED_S: u64 = 1_800_000_000;

pub(super) fn made(pointer: &str) -> String {
    let all: Value = serde_json::from_str(include_str!("../../../../../tests/keys/platforms.json")).unwrap();
    all.pointer(pointer).and_then(Value::as_str).unwrap().to_owned()
}

/// Returns the configuration of a provider `p` of the kind `jwt`. `keys` holds its TOML settings, separated by `; `.
fn table(keys: &str) -> ProvidersSection {
    let text = format!("[providers.p]\nkind = 'jwt'\n{}", keys.replace("; ", "\n"));
    loaded(&text)
}

fn like_crazygames(key: &str) -> ProvidersSection {
    let claims = "audience_claim = 'gameId'; subject_claim = 'userId'; name_claim = 'username'";
    table(&format!("client_id = '20267'; {claims}; key = {}", json!(key)))
}

/// Verifies `token` with the provider `p`. Returns the subject and the name, or the reason for the refusal.
async fn checked(providers: &Providers, token: &str) -> String {
    let proof = serde_json::from_value(json!({"token": token})).unwrap();
    let verified = providers.ask(&providers.by_name["p"], move |provider, web| {
        provider.verify(web, &proof)
    });
    shown(verified.await)
}

fn shown(verified: Result<Verified, Failure>) -> String {
    match verified {
        Ok(Verified { subject, name, .. }) => format!("{subject} {}", name.unwrap_or_default()).trim().to_owned(),
        Err(Failure::Refused { reason, .. }) => reason.to_owned(),
        Err(other) => format!("{other:?}"),
    }
}

fn open(config: &ProvidersSection) -> Providers {
    assert_eq!(Providers::key_faults(config), [""; 0]);
    Providers::new(config, Metrics::new())
}

const RUSTY: &str = "UOuZBKgjwpY9k4TSBB2NPugbsHD3 RustyCake.ZU9H";

#[tokio::test]
async fn crazygames_token_signs_in_and_no_other_does() {
    let node = Node::start(Setup::default()).await;
    let sign_in = async |token: String| node.sign_in(json!({"provider": "crazygames", "token": token})).await;
    let good = made("/crazygames/good");
    let signed_in = sign_in(good.clone()).await;
    assert_eq!(
        (outcome(&signed_in), &signed_in["name"]),
        ("200".into(), &json!("RustyCake.ZU9H"))
    );
    assert_eq!(
        listed(&node.call("credentials", &signed_in, json!({})).await),
        ["provider crazygames UOuZBKgjwpY9k4TSBB2NPugbsHD3"]
    );
    for (token, reason) in [
        ("expired", "expired"),
        ("endless", "malformed"),
        ("other_game", "audience"),
        ("none", "malformed"),
        ("HS256", "algorithm"),
        ("RS512", "algorithm"),
        ("PS256", "algorithm"),
    ] {
        let refused = sign_in(made(&format!("/crazygames/{token}"))).await;
        assert_eq!(outcome(&refused), format!("401 unauthenticated {reason}"), "{token}");
    }
    assert_eq!(node.mock.count("/publicKey.json"), 1, "the key is kept");
    let claims = good.split('.').nth(1).unwrap();
    let other = String::from_utf8(BASE64_URL_SAFE_NO_PAD.decode(claims).unwrap()).unwrap();
    let altered = good.replace(claims, &BASE64_URL_SAFE_NO_PAD.encode(other.replace("UOuZ", "AOuZ")));
    let unsigned = good[..=good.rfind('.').unwrap()].to_owned();
    for token in [altered, unsigned] {
        assert_eq!(outcome(&sign_in(token).await), "401 unauthenticated signature");
    }
}

#[tokio::test]
async fn a_key_is_read_in_every_form_as_text_from_a_file_and_from_a_url() {
    let mut forms = vec![
        rsa(0).jwk.to_string(),
        json!({"keys": [ed25519().jwk, rsa(1).jwk, rsa(0).jwk]}).to_string(),
    ];
    for pem in ["pkcs1", "spki", "certificate"].map(|form| made(&format!("/public/{form}"))) {
        forms.extend([
            pem.replace('\n', "\\n"),
            pem.replace('\n', " "),
            pem.replace('\n', "\r\n    "),
            pem.lines().filter(|line| !line.starts_with('-')).collect(),
            json!({"note": "any text", "publicKey": pem}).to_string(),
            pem,
        ]);
    }
    forms.push(made("/public/spki").replace("PUBLIC", "RSA PUBLIC"));
    let (token, mock) = (made("/crazygames/good"), Mock::start().await);
    for form in &forms {
        *mock.published.lock() = Some(form.clone());
        for key in [form, &format!("{}/crazygames/publicKey.json?v=2", mock.url)] {
            assert_eq!(checked(&open(&like_crazygames(key)), &token).await, RUSTY, "{key}");
        }
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    for (form, bytes) in [&forms[1], &made("/public/pkcs1")]
        .into_iter()
        .flat_map(|form| text::as_saved(form))
    {
        std::fs::write(&file, bytes).unwrap();
        let providers = open(&like_crazygames(file.path().to_str().unwrap()));
        assert_eq!(checked(&providers, &token).await, RUSTY, "{form}");
    }
}

#[tokio::test]
async fn a_file_is_read_again_for_a_new_key_and_a_chain_counts_by_its_first_certificate() {
    let authority = rcgen::generate_simple_self_signed([]).unwrap();
    let leaf = rcgen::generate_simple_self_signed([]).unwrap();
    let signer = jsonwebtoken::EncodingKey::from_ec_der(&authority.signing_key.serialize_der());
    let claims = json!({"sub": "17", "aud": "game", "exp": 4_000_000_000u64});
    let token = jsonwebtoken::encode(
        &jsonwebtoken::Header::new(jsonwebtoken::Algorithm::ES384),
        &claims,
        &signer,
    )
    .unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, leaf.cert.pem() + &authority.cert.pem()).unwrap();
    let providers = open(&table(&format!(
        "client_id = 'game'; algorithm = 'ES384'; key = {}",
        json!(file.path())
    )));
    assert_eq!(checked(&providers, &token).await, "signature");
    std::fs::write(&file, authority.cert.pem()).unwrap();
    assert_eq!(checked(&providers, &token).await, "17");
}

#[test]
fn a_key_that_cannot_check_the_algorithm_is_a_fault() {
    let spki = made("/public/spki");
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, rcgen::KeyPair::generate().unwrap().serialize_pem()).unwrap();
    for (key, expected) in [
        (
            made("/algorithms/ES256/key"),
            "holds a key for ES256, but `algorithm` is RS256",
        ),
        (spki.replacen("MIIB", "", 1), "damaged"),
        (spki[..200].to_owned(), "damaged"),
        (
            json!({"kty": "oct", "k": "c2VjcmV0"}).to_string(),
            "holds no public key",
        ),
        (json!({"publicKey": ""}).to_string(), "holds no public key"),
        (file.path().display().to_string(), "holds a private key"),
        ("hidden-secret".into(), "cannot be read as a file"),
    ] {
        let faults = Providers::key_faults(&like_crazygames(&key)).concat();
        assert!(
            faults.starts_with("providers.p.key: ") && faults.contains(expected),
            "{key}: {faults}"
        );
        assert!(!faults.contains("hidden"));
    }
}

#[tokio::test]
async fn each_sort_of_algorithm_takes_its_own_tokens_alone() {
    let claims = json!({"sub": "17", "aud": "game", "exp": 4_000_000_000u64});
    let ed = ed25519();
    let mut cases = vec![(
        "eddsa",
        format!("key = {}", json!(ed.jwk.to_string())),
        ed.token(None, &claims),
    )];
    for (algorithm, key) in [
        ("ES256", "key"),
        ("ES384", "key"),
        ("HS256", "secret"),
        ("HS512", "secret"),
    ] {
        let [value, token] = [key, "token"].map(|field| made(&format!("/algorithms/{algorithm}/{field}")));
        cases.push((algorithm, format!("{key} = {}", json!(value)), token));
    }
    for (algorithm, key, _) in &cases {
        let providers = open(&table(&format!("client_id = 'game'; algorithm = '{algorithm}'; {key}")));
        for (signed_with, _, token) in &cases {
            let expected = if signed_with == algorithm { "17" } else { "algorithm" };
            assert_eq!(
                checked(&providers, token).await,
                expected,
                "{signed_with} for {algorithm}"
            );
        }
    }
    let other = open(&table(&format!(
        "client_id = 'game'; algorithm = 'HS256'; secret = '{}'",
        "x".repeat(32)
    )));
    assert_eq!(checked(&other, &made("/algorithms/HS256/token")).await, "signature");
}

#[tokio::test]
async fn claims_name_the_game_the_player_and_the_issuer() {
    let signer = ed25519();
    let key = format!(
        "algorithm = 'EdDSA'; client_id = ['game', '7']; key = {}",
        json!(signer.jwk.to_string())
    );
    for (keys, changed, expected) in [
        ("", json!({"name": "Ana Lee"}), "17"),
        ("name_claim = 'name'", json!({"name": "Ana"}), "17 Ana"),
        (
            "",
            json!({"name": "ana@example.net", "preferred_username": "ana"}),
            "17 ana",
        ),
        ("", json!({"aud": ["other", "game"]}), "17"),
        ("", json!({"aud": ["other", "game"], "azp": "client"}), "17"),
        ("", json!({"aud": ["other", "more"], "azp": "game"}), "audience"),
        ("", json!({"aud": 7}), "17"),
        ("", json!({"aud": "Game"}), "audience"),
        ("", json!({"aud": []}), "audience"),
        ("", json!({"aud": null}), "audience"),
        ("audience_claim = 'app'", json!({}), "audience"),
        ("audience_claim = 'app.ids'", json!({"app": {"ids": [6, 7]}}), "17"),
        ("", json!({"sub": u64::MAX}), "18446744073709551615"),
        ("", json!({"sub": 1e30}), "malformed"),
        ("", json!({"sub": ""}), "malformed"),
        ("", json!({"sub": null}), "malformed"),
        (
            "subject_claim = 'https://a.example/id'",
            json!({"https://a.example/id": "x"}),
            "x",
        ),
        ("subject_claim = 'user.id'", json!({"user": "x"}), "malformed"),
        ("", json!({"nbf": 3_999_999_999u64}), "malformed"),
        ("", json!({"exp": "4000000000"}), "malformed"),
        ("issuer = 'platform'", json!({"iss": "platform"}), "17"),
        ("issuer = 'platform'", json!({"iss": "other"}), "issuer"),
        ("issuer = 'platform'", json!({}), "issuer"),
    ] {
        let mut claims = json!({"sub": "17", "aud": "game", "exp": 4_000_000_000u64});
        claims
            .as_object_mut()
            .unwrap()
            .extend(changed.as_object().unwrap().clone());
        let providers = open(&table(&format!("{key}; {keys}")));
        assert_eq!(
            checked(&providers, &signer.token(None, &claims)).await,
            expected,
            "{keys} {changed}"
        );
    }
}

#[test]
fn the_documented_init_data_is_accepted() {
    // The worked example of docs.telegram-mini-apps.com/platform/init-data (Telegram-Mini-Apps/telegram-apps), with its published token.
    let bot = ["5768337691", "AAGDAe6rjxu1cUgxK4BizYi--Utc3J9v5AU"].join(":");
    let init_data = "user=%7B%22id%22%3A279058397%2C%22first_name%22%3A%22Vladislav%22%2C%22last_name%22%3A%22Kibenko%22%2C%22username\
                     %22%3A%22vdkfrost%22%2C%22language_code%22%3A%22en%22%2C%22is_premium%22%3Atrue%2C%22allows_write_to_pm%22%3Atrue%7D\
                     &chat_instance=-3788475317572404878&chat_type=private&auth_date=1709144340\
                     &hash=371697738012ebd26a111ace4aff23ee265596cd64026c8c3677956a85ca1827";
    assert_eq!(
        shown(telegram::check(init_data, &bot, DAY, 1_709_144_340)),
        "279058397 vdkfrost"
    );
}

#[test]
fn init_data_counts_as_it_was_signed_and_while_it_is_young() {
    const ZOE: &str = "4503599627370495 zoe";
    let (good, bot) = (made("/telegram/init_data"), made("/telegram/bot"));
    let at = |init_data: &str, now_s: u64| shown(telegram::check(init_data, &bot, DAY, now_s));
    for (after_s, expected) in [(-61, "malformed"), (-60, ZOE), (86_400, ZOE), (86_401, "expired")] {
        assert_eq!(at(&good, LAUNCHED_S.strict_add_signed(after_s)), expected, "{after_s}");
    }
    let fields = || good.split('&');
    let without = |key: &str| {
        fields()
            .filter(|field| !field.starts_with(key))
            .collect::<Vec<_>>()
            .join("&")
    };
    let (unsigned, hash) = good.rsplit_once("hash=").unwrap();
    let merged = without("signature=").replace(
        "query_id=AAH%2Bx%2F%3D",
        "query_id=AAH%2Bx%2F%3D%0Asignature=c2lnbmF0dXJl-_",
    );
    for (init_data, expected) in [
        // Telegram's apps write a space as `%20`, and the library as `+`.
        (good.replace('+', "%20"), ZOE),
        (fields().rev().collect::<Vec<_>>().join("&"), ZOE),
        (format!("{unsigned}hash={}", hash.to_uppercase()), ZOE),
        (good.replace("4503599627370495", "4503599627370494"), "signature"),
        (
            good.replace("auth_date=1800000000", "auth_date=1800000001"),
            "signature",
        ),
        (without("signature="), "signature"),
        (format!("{good}&more=1"), "signature"),
        (without("hash="), "malformed"),
        (good[..good.len() - 2].to_owned(), "malformed"),
        (format!("user=%7B%22id%22%3A1%7D&{good}"), "malformed"),
        (format!("{good}&%75ser=%7B%22id%22%3A1%7D"), "malformed"),
        (format!("{good}&hash={hash}"), "malformed"),
        (merged, "malformed"),
        (
            url::form_urlencoded::byte_serialize(good.as_bytes()).collect(),
            "malformed",
        ),
        (format!("{good}{}", "&".repeat(8_192)), "malformed"),
    ] {
        assert_eq!(at(&init_data, LAUNCHED_S), expected, "{init_data}");
    }
    assert_eq!(
        shown(telegram::check(&good, "1235:mock-bot-token", DAY, LAUNCHED_S)),
        "signature"
    );
    for user in ["", "{}", r#"{"id":1.5}"#, r#"{"id":18446744073709551616}"#] {
        assert_eq!(
            at(&mock::init_data(&bot, user, LAUNCHED_S), LAUNCHED_S),
            "malformed",
            "{user}"
        );
    }
}

#[tokio::test]
async fn max_age_is_a_day_unless_it_is_set() {
    let two_hours_ago = jsonwebtoken::get_current_timestamp() - 7_200;
    let proof = json!({"provider": "telegram", "token": mock::init_data(mock::BOT, r#"{"id":17}"#, two_hours_ago)});
    for (keys, expected) in [("", "200"), ("telegram.max_age = '1h'", "401 unauthenticated expired")] {
        let node = Node::start(Setup {
            keys,
            ..Setup::default()
        })
        .await;
        assert_eq!(outcome(&node.sign_in(proof.clone()).await), expected);
    }
}
