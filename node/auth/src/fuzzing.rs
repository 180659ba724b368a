//! Entry points to tokens and account calls for the fuzz targets in `tests/fuzz`.

use std::sync::LazyLock;
use std::time::Duration;

use axum::http::HeaderMap;
use base64::Engine as _;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use jsonwebtoken::Algorithm;
use ring::hmac;
use ring::signature::{Ed25519KeyPair, KeyPair};
use rookery_config::KeySource;

use super::accounts::check_password;
use super::external::{ExternalOptions, KeySet, Subject};
use super::http::{GuestRequest, LogoutRequest, PasswordRequest, RefreshRequest, bearer, read_object};
use super::key::{TokenKeys, derive};
use super::name::display;
use super::providers::telegram;
use super::token::{RefreshToken, Tokens};

/// The time at which tokens are checked, in Unix seconds.
const NOW_S: u64 = 1_800_000_000;

struct Keys {
    tokens: Tokens,
    access: hmac::Key,
    resume: hmac::Key,
    external: KeySet,
    issuer: Ed25519KeyPair,
}

static KEYS: LazyLock<Keys> = LazyLock::new(|| {
    let keys = TokenKeys::of_cluster(b"a secret of thirty-two bytes....", None);
    let key = |purpose: &[u8]| hmac::Key::new(hmac::HMAC_SHA256, &derive(&keys.current, purpose));
    let issuer = Ed25519KeyPair::from_seed_unchecked(&[7; 32]).expect("a seed has 32 bytes");
    let pem = pem_of(issuer.public_key().as_ref());
    Keys {
        access: key(b"access"),
        resume: key(b"resume"),
        tokens: Tokens::new(&keys),
        external: KeySet::read(pem.as_bytes()).expect("this is a key"),
        issuer,
    }
});

fn options() -> ExternalOptions {
    ExternalOptions {
        key: KeySource::File("key.pem".into()),
        issuer: "https://issuer.example".into(),
        audience: "game".into(),
    }
}

fn pem_of(ed25519: &[u8]) -> String {
    let prefix = [0x30, 0x2a, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0x00];
    let body = BASE64_STANDARD.encode([&prefix[..], ed25519].concat());
    format!("-----BEGIN PUBLIC KEY-----\n{body}\n-----END PUBLIC KEY-----\n")
}

/// Fuzz target: checks the text as each kind of token. If it has two lines, they are also used as the header and claims of a validly signed
/// token, which mutations alone would never produce.
pub fn token(text: &str) {
    let keys = &*KEYS;
    any_token(text);
    let Some((header, claims)) = text.split_once('\n') else {
        return;
    };
    let body = [header, claims]
        .map(|part| BASE64_URL_SAFE_NO_PAD.encode(part))
        .join(".");
    let with = |signature: &[u8]| format!("{body}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature));
    let access = with(hmac::sign(&keys.access, body.as_bytes()).as_ref());
    let resume = with(hmac::sign(&keys.resume, body.as_bytes()).as_ref());
    let external = with(keys.issuer.sign(body.as_bytes()).as_ref());
    if let Ok(identity) = keys.tokens.check_access(&access, NOW_S) {
        let again = keys.tokens.access(&identity, NOW_S);
        assert_eq!(keys.tokens.check_access(&again, NOW_S).ok(), Some(identity));
    }
    if let Ok(resumed) = keys.tokens.check_resume(&resume, NOW_S) {
        let again = keys.tokens.resume(&resumed, NOW_S);
        assert_eq!(keys.tokens.check_resume(&again, NOW_S).ok(), Some(resumed));
    }
    if let Ok(claims) = keys.external.claims(&external)
        && let Ok(subject) = Subject::of(&claims, &options())
    {
        assert_eq!(subject.issuer, "https://issuer.example");
        assert!(!subject.subject.is_empty());
    }
    assert!(keys.tokens.check_access(&resume, NOW_S).is_err(), "a key too many");
    assert!(keys.tokens.check_resume(&access, NOW_S).is_err(), "a key too many");
    for foreign in [&access, &resume] {
        assert!(
            keys.external.claims::<serde_json::Value>(foreign).is_err(),
            "a key too many"
        );
    }
}

/// Checks a text that has no valid signature.
fn any_token(text: &str) {
    let keys = &*KEYS;
    let checked = (
        keys.tokens.check_access(text, NOW_S).is_ok(),
        keys.tokens.check_resume(text, NOW_S).is_ok(),
    );
    assert_ne!(checked, (true, true), "one token for two purposes");
    drop(keys.external.claims::<serde_json::Value>(text));
    if let Ok(refresh) = RefreshToken::parse(text) {
        assert_eq!(refresh.to_text(), text);
        let next = keys.tokens.refresh.successor(&refresh);
        assert_eq!(RefreshToken::parse(&next.to_text()).ok(), Some(next));
        assert_ne!(refresh.hash(), text);
    }
}

/// The seed corpus for fuzzing tokens: tokens of every kind, both as header and claims and as encoded text.
pub fn token_seeds() -> Vec<String> {
    let ours = r#"{"typ":"JWT","alg":"HS256"}"#;
    let theirs = r#"{"typ":"JWT","alg":"EdDSA","kid":"ed"}"#;
    let (player, session) = ("01hf7yat010000000000000008", "01hf7yat020000000000000009");
    let identity =
        format!(r#""sub":"{player}","name":"Ana","fam":"AAAAAAAAAAAAAAAAAAAAAA","iat":1700000000,"exp":1900000000"#);
    let external = r#"{"iss":"https://issuer.example","aud":["game"],"sub":"u-1","preferred_username":"Ana","nbf":1,"exp":9999999999}"#;
    let refresh = format!("{}.{}", "A".repeat(22), "b".repeat(43));
    vec![
        format!("{ours}\n{{{identity}}}"),
        format!("{ours}\n{{\"sid\":\"{session}\",\"att\":3,{identity}}}"),
        format!("{theirs}\n{external}"),
        refresh,
        "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.AAAA".into(),
    ]
}

/// Fuzz target: parses the bytes as the body of each account call.
pub fn body(body: &[u8]) {
    let name = |name: &str| {
        if let Ok(checked) = display(name) {
            assert_eq!(display(&checked).ok(), Some(checked));
        }
    };
    if let Ok(request) = read_object::<GuestRequest>(body) {
        request.name.iter().chain(&request.device).for_each(|text| name(text));
    }
    if let Ok(request) = read_object::<PasswordRequest>(body) {
        name(&request.name);
        drop(check_password(&request.password));
    }
    if let Ok(request) = read_object::<RefreshRequest>(body) {
        any_token(&request.refresh_token);
    }
    if let Ok(request) = read_object::<LogoutRequest>(body) {
        request.refresh_token.iter().for_each(|token| any_token(token));
    }
}

/// Checks the token in the headers of an account call.
pub fn headers(headers: &HeaderMap) {
    bearer(headers).into_iter().for_each(any_token);
}

/// Fuzz target: parses the bytes as an external issuer's key file.
pub fn key_file(text: &[u8]) {
    drop(KeySet::read(text));
}

/// The seed corpus for fuzzing key files, in PEM and as a JWKS.
pub fn key_file_seeds() -> Vec<String> {
    let public = KEYS.issuer.public_key().as_ref();
    let x = BASE64_URL_SAFE_NO_PAD.encode(public);
    vec![
        pem_of(public),
        format!(r#"{{"keys":[{{"kty":"OKP","crv":"Ed25519","kid":"ed","x":"{x}"}}]}}"#),
        r#"{"keys":[{"kty":"RSA","n":"AQAB","e":"AQAB"},{"kty":"EC","crv":"P-256","x":"AQ","y":"AQ"}]}"#.into(),
    ]
}

/// Fuzz target: parses the input as the key of a `jwt` provider, and as Telegram's `initData`. Its lines are also used as the fields of
/// validly signed `initData`, which mutations alone would never produce.
pub fn provider(input: &[u8]) {
    const BOT: &str = "1:fuzzing";
    for algorithm in [Algorithm::RS256, Algorithm::ES256, Algorithm::ES384, Algorithm::EdDSA] {
        let token = [&format!(r#"{{"alg":"{algorithm:?}"}}"#), "{}", &"s".repeat(64)];
        let token = token.map(|part| BASE64_URL_SAFE_NO_PAD.encode(part)).join(".");
        if let Ok(keys) = KeySet::of_platform(input, algorithm) {
            assert!(keys.claims::<serde_json::Value>(&token).is_err());
        }
    }
    assert!(
        KeySet::of_platform(input, Algorithm::HS256).is_err(),
        "a published secret"
    );
    let Ok(text) = std::str::from_utf8(input) else { return };
    let check = |init_data: &str, bot: &str| telegram::check(init_data, bot, Duration::from_secs(60), NOW_S);
    drop(check(text, BOT));
    let hash = hmac::sign(&telegram::signing_key(BOT), input);
    let hash: String = hex::encode(hash);
    let signed = url::form_urlencoded::Serializer::new(String::new())
        .extend_pairs(text.split('\n').map(|line| line.split_once('=').unwrap_or((line, ""))))
        .append_pair("hash", &hash)
        .finish();
    if let Ok(verified) = check(&signed, BOT) {
        assert!(text.contains(&verified.subject));
    }
    assert!(check(&signed, "2:fuzzing").is_err(), "another bot's data");
}

/// The seed corpus for fuzzing providers: platforms' keys, and the fields of Telegram's `initData`.
pub fn provider_seeds() -> Vec<String> {
    let pem = pem_of(KEYS.issuer.public_key().as_ref());
    let mut seeds = key_file_seeds();
    seeds.extend([
        serde_json::json!({"publicKey": pem}).to_string(),
        format!("auth_date={NOW_S}\nsignature=AA\nuser={{\"id\":7,\"first_name\":\"Ana\"}}"),
        format!("user=%7B%22id%22%3A7%7D&auth_date={NOW_S}&hash={}", "ab".repeat(32)),
    ]);
    seeds
}
