use base64::Engine as _;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use jsonwebtoken::{EncodingKey, Header};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};

use super::*;

/// A test token issuer with one signing key.
pub(crate) struct Signer {
    algorithm: Algorithm,
    sign: EncodingKey,
    pem: String,
    pub(crate) jwk: Value,
}

fn pem(prefix: &[u8], key: &[u8]) -> String {
    let body = BASE64_STANDARD.encode([prefix, key].concat());
    format!("-----BEGIN PUBLIC KEY-----\n{body}\n-----END PUBLIC KEY-----\n")
}

pub(crate) fn ed25519() -> Signer {
    let document = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).unwrap();
    let pair = Ed25519KeyPair::from_pkcs8(document.as_ref()).unwrap();
    let public = pair.public_key().as_ref();
    Signer {
        algorithm: Algorithm::EdDSA,
        sign: EncodingKey::from_ed_der(document.as_ref()),
        pem: pem(
            &[0x30, 0x2a, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0x00],
            public,
        ),
        jwk: json!({"kty": "OKP", "crv": "Ed25519", "kid": "ed", "x": BASE64_URL_SAFE_NO_PAD.encode(public)}),
    }
}

/// Returns a signer with one of the two RS256 test keys, chosen by `number`.
pub(crate) fn rsa(number: u32) -> Signer {
    let keys: [&[u8]; 2] = [
        include_bytes!("../../../../tests/keys/rsa-1.der"),
        include_bytes!("../../../../tests/keys/rsa-2.der"),
    ];
    let der = keys[number as usize % 2];
    let public = ring::rsa::PublicKeyComponents::<Vec<u8>>::from(ring::rsa::KeyPair::from_der(der).unwrap().public());
    let [n, e] = [public.n, public.e].map(|number| BASE64_URL_SAFE_NO_PAD.encode(number));
    Signer {
        algorithm: Algorithm::RS256,
        sign: EncodingKey::from_rsa_der(der),
        pem: String::new(),
        jwk: json!({"kty": "RSA", "alg": "RS256", "use": "sig", "n": n, "e": e}),
    }
}

fn p256() -> Signer {
    let random = SystemRandom::new();
    let document = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &random).unwrap();
    let pair = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, document.as_ref(), &random).unwrap();
    let public = pair.public_key().as_ref();
    let prefix = [
        0x30, 0x59, 0x30, 0x13, 0x06, 0x07, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x02, 0x01, 0x06, 0x08, 0x2a, 0x86, 0x48,
        0xce, 0x3d, 0x03, 0x01, 0x07, 0x03, 0x42, 0x00,
    ];
    Signer {
        algorithm: Algorithm::ES256,
        sign: EncodingKey::from_ec_der(document.as_ref()),
        pem: pem(&prefix, public),
        jwk: json!({"kty": "EC", "crv": "P-256", "kid": "ec", "x": BASE64_URL_SAFE_NO_PAD.encode(&public[1..33]),
            "y": BASE64_URL_SAFE_NO_PAD.encode(&public[33..])}),
    }
}

impl Signer {
    pub(crate) fn token(&self, kid: Option<&str>, claims: &Value) -> String {
        let mut header = Header::new(self.algorithm);
        header.kid = kid.map(str::to_owned);
        jsonwebtoken::encode(&header, claims, &self.sign).unwrap()
    }
}

fn open(published: &str) -> Result<KeySet, String> {
    KeySet::read(published.as_bytes())
}

fn subject(claims: &Value) -> Result<Subject, Misfit> {
    let options = ExternalOptions {
        key: KeySource::File("key".into()),
        issuer: "https://id.example".into(),
        audience: "rookery".into(),
    };
    Subject::of(claims, &options)
}

pub(crate) fn claims() -> Value {
    json!({"iss": "https://id.example", "sub": "u-17", "preferred_username": "Ana", "exp": 4_000_000_000u64, "aud": "rookery"})
}

fn with(key: &str, value: Value) -> Value {
    let mut claims = claims();
    claims[key] = value;
    claims
}

#[test]
fn a_token_of_the_issuer_counts_by_pem_and_by_key_set() {
    for issuer in [ed25519(), p256()] {
        let set = json!({"keys": [issuer.jwk]}).to_string();
        for (file, kid) in [
            (&issuer.pem, None),
            (&issuer.pem, Some("any")),
            (&set, None),
            (&set, issuer.jwk["kid"].as_str()),
        ] {
            let keys = open(file).unwrap();
            let subject = subject(&keys.claims(&issuer.token(kid, &claims())).unwrap()).unwrap();
            assert_eq!(
                (subject.subject.as_str(), subject.name.as_deref()),
                ("u-17", Some("Ana"))
            );
        }
    }
}

#[test]
fn a_key_set_is_searched_by_key_id() {
    let (ed, ec) = (ed25519(), p256());
    let keys = open(&json!({"keys": [ed.jwk, ec.jwk]}).to_string()).unwrap();
    assert!(keys.claims::<Value>(&ed.token(Some("ed"), &claims())).is_ok());
    assert!(keys.claims::<Value>(&ec.token(Some("ec"), &claims())).is_ok());
    // A token need not name its key.
    assert!(keys.claims::<Value>(&ec.token(None, &claims())).is_ok());
    assert_eq!(
        keys.claims::<Value>(&ec.token(Some("ed"), &claims())),
        Err(CheckError::Invalid(TokenError::Forged))
    );
    for token in [ec.token(Some("new"), &claims()), ed25519().token(None, &claims())] {
        assert_eq!(keys.claims::<Value>(&token), Err(CheckError::UnknownKey));
    }
}

#[test]
fn all_keys_count_that_have_no_id_and_those_of_unknown_kinds_are_skipped() {
    let (old, new, ec) = (ed25519(), ed25519(), p256());
    let without_id = |signer: &Signer| {
        let mut jwk = signer.jwk.clone();
        jwk.as_object_mut().unwrap().remove("kid");
        jwk["alg"] = json!("an algorithm of tomorrow");
        jwk
    };
    let set = json!({"keys": [
        {"kty": "AKP", "alg": "ML-DSA-65", "pub": "AAAA"},
        {"kty": "OKP", "crv": "X25519", "x": "AAAA", "kid": "encryption"},
        {"kty": "EC", "crv": "secp256k1", "x": "AAAA", "y": "AAAA"},
        {"kty": "oct", "k": "c2VjcmV0"},
        "not even an object",
        without_id(&old), without_id(&new), without_id(&ec),
    ]});
    let both = format!("{}{}", old.pem, new.pem);
    for published in [set.to_string(), both] {
        let keys = open(&published).unwrap();
        for signer in [&old, &new] {
            for kid in [None, Some("any")] {
                assert!(
                    keys.claims::<Value>(&signer.token(kid, &claims())).is_ok(),
                    "{published}"
                );
            }
        }
    }
    // A single key, as some tools write it.
    assert!(
        open(&new.jwk.to_string())
            .unwrap()
            .claims::<Value>(&new.token(None, &claims()))
            .is_ok()
    );
}

#[test]
fn keys_are_read_in_every_form_in_which_they_are_saved() {
    let signer = ed25519();
    let set = serde_json::to_string_pretty(&json!({"keys": [signer.jwk]})).unwrap();
    for published in [&signer.pem, &set] {
        for (form, bytes) in rookery_config::text::as_saved(published) {
            let keys = KeySet::read(&bytes).unwrap_or_else(|problem| panic!("{form}: {problem}"));
            assert!(keys.claims::<Value>(&signer.token(None, &claims())).is_ok(), "{form}");
        }
    }
}

#[test]
fn what_another_issuer_did_not_say_is_refused() {
    let issuer = ed25519();
    let keys = open(&issuer.pem).unwrap();
    let refused = |claims: &Value| match keys.claims::<Value>(&issuer.token(None, claims)) {
        Err(CheckError::Invalid(error)) => error,
        other => panic!("{other:?}"),
    };
    assert_eq!(refused(&with("exp", json!(1_000_000_000))), TokenError::Expired);
    assert_eq!(refused(&with("exp", Value::Null)), TokenError::Malformed);
    assert_eq!(
        keys.claims::<Value>(&ed25519().token(None, &claims())),
        Err(CheckError::UnknownKey)
    );
    // The public key does not count as a shared secret, whatever the token's header says.
    let public = EncodingKey::from_secret(issuer.pem.as_bytes()).unwrap();
    let forged = jsonwebtoken::encode(&Header::new(Algorithm::HS256), &claims(), &public).unwrap();
    assert_eq!(keys.claims::<Value>(&forged), Err(CheckError::UnknownKey));
}

#[test]
fn a_token_must_name_the_issuer_this_game_and_a_player() {
    for (claim, value, expected) in [
        ("iss", json!("https://other.example"), "issuer"),
        ("iss", Value::Null, "issuer"),
        ("aud", json!("chess"), "audience"),
        ("aud", json!([]), "audience"),
        ("aud", Value::Null, "audience"),
        ("aud", json!(["chess", "rookery"]), "u-17"),
        ("sub", json!(17), "17"),
        ("sub", json!(1e30), "subject"),
        ("sub", Value::Null, "subject"),
        ("sub", json!(""), "subject"),
        ("sub", json!("x".repeat(300)), "subject"),
        ("sub", json!("u\u{0}17"), "subject"),
    ] {
        let outcome = subject(&with(claim, value.clone()));
        let outcome = outcome.map_or_else(|misfit| misfit.reason.to_owned(), |subject| subject.subject);
        assert_eq!(outcome, expected, "{claim}: {value}");
    }
}

#[test]
fn a_key_file_that_holds_no_public_key_is_named() {
    let shared = json!({"keys": [{"kty": "oct", "k": "c2VjcmV0", "kid": "s"}]}).to_string();
    let private = ed25519().pem.replace("PUBLIC", "PRIVATE");
    let damaged = pem(&[0x30, 0x2a, 0x30, 0x05], b"");
    for file in [
        "",
        "no key",
        "{}",
        r#"{"keys":[]}"#,
        shared.as_str(),
        private.as_str(),
        damaged.as_str(),
    ] {
        let problem = open(file).map(|_| ()).unwrap_err();
        assert!(!problem.is_empty());
    }
}

#[test]
fn a_key_on_another_curve_is_refused() {
    let secp256k1 = [
        0x30, 0x56, 0x30, 0x10, 0x06, 0x07, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x02, 0x01, 0x06, 0x05, 0x2b, 0x81, 0x04,
        0x00, 0x0a, 0x03, 0x42, 0x00,
    ];
    let problem = open(&pem(&secp256k1, &[4; 65])).map(|_| ()).unwrap_err();
    assert!(problem.contains("is not of RSA, P-256"), "{problem}");
}

#[test]
fn a_short_key_of_rsa_is_refused() {
    let mut short = rsa(1).jwk;
    short["n"] = BASE64_URL_SAFE_NO_PAD
        .encode([vec![0; 128], vec![0xc1; 128]].concat())
        .into();
    let prefix = [
        0x30, 0x81, 0x9f, 0x30, 0x0d, 0x06, 0x09, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01, 0x01, 0x05, 0x00,
        0x03, 0x81, 0x8d, 0x00, 0x30, 0x81, 0x89, 0x02, 0x81, 0x81, 0x00,
    ];
    let key = [&[0xc1; 128][..], &[0x02, 0x03, 0x01, 0x00, 0x01]].concat();
    for file in [short.to_string(), pem(&prefix, &key)] {
        let problem = open(&file).map(|_| ()).unwrap_err();
        assert!(problem.contains("2048 bits"), "{problem}");
    }
    // Beside a good key it is skipped.
    let keys = open(&(pem(&prefix, &key) + &ed25519().pem)).unwrap();
    assert_eq!(keys.len(), 1);
}

#[test]
fn a_damaged_key_does_not_hide_the_next_one() {
    for (issuer, len) in [(p256(), 32), (ed25519(), 5)] {
        let mut damaged = issuer.jwk.clone();
        damaged["x"] = BASE64_URL_SAFE_NO_PAD.encode(vec![1; len]).into();
        let keys = open(&json!({"keys": [damaged, issuer.jwk]}).to_string()).unwrap();
        assert_eq!(
            keys.claims::<Value>(&issuer.token(None, &claims())).unwrap()["sub"],
            "u-17"
        );
    }
}
