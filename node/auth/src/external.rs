//! Verifies the tokens of an external issuer (`auth.registration = "external"`) with its public keys, from PEM or
//! a JWKS.
//!
//! No IO: `external/source.rs` reads the keys, and `issuer.rs` decides when. The key determines which algorithms are
//! accepted, never the token.

mod claims;
mod platform;
pub(super) mod source;

use jsonwebtoken::jwk::{AlgorithmParameters, EllipticCurve, Jwk, PublicKeyUse};
use jsonwebtoken::{Algorithm, DecodingKey, DecodingKeyKind, Validation};
use rookery_config::{KeySource, text};
use rustls_pki_types::SubjectPublicKeyInfoDer;
use rustls_pki_types::pem::PemObject;
use serde::de::DeserializeOwned;
use serde_json::Value;
use x509_parser::oid_registry::{OID_EC_P256, OID_NIST_EC_P384, OID_PKCS1_RSAENCRYPTION, OID_SIG_ED25519};
use x509_parser::prelude::{FromDer, SubjectPublicKeyInfo};
use x509_parser::public_key::RSAPublicKey;

pub(super) use self::claims::{Misfit, Subject, id};
use super::error::{KeyError, TokenError};
use super::token::TOKEN_LEN_MAX;

const RSA: &[Algorithm] = &[
    Algorithm::RS256,
    Algorithm::RS384,
    Algorithm::RS512,
    Algorithm::PS256,
    Algorithm::PS384,
    Algorithm::PS512,
];

/// How far the issuer's clock may differ from ours. Without it new tokens would not be valid yet on a node whose clock
/// is behind.
pub(super) const LEEWAY_S: u64 = 60;

/// The maximum length of a token's subject. It is limited because the subject becomes part of a database key.
const SUBJECT_LEN_MAX: usize = 255;

/// Which tokens are accepted, and the keys to check them.
#[derive(Debug, Clone)]
pub struct ExternalOptions {
    /// `auth.key`: PEM public keys (RSA, P-256, P-384, Ed25519) or a JWKS.
    pub key: KeySource,
    /// `auth.issuer`: the required `iss`.
    pub issuer: String,
    /// `auth.audience`: what `aud` must contain.
    pub audience: String,
}

impl ExternalOptions {
    /// Validates the issuer's keys if they are in a file; a node does not start without valid ones. Keys at a URL are not fetched here.
    pub fn check_file(&self) -> Result<(), KeyError> {
        let KeySource::File(_) = self.key else { return Ok(()) };
        let keys = source::read(&self.key).and_then(|text| KeySet::read(&text));
        keys.map(drop).map_err(|problem| KeyError::External {
            source_name: self.key.to_string(),
            problem,
        })
    }
}

struct Key {
    id: Option<String>,
    key: DecodingKey,
    validation: Validation,
}

impl Key {
    fn new(id: Option<String>, key: DecodingKey, algorithms: &[Algorithm]) -> Self {
        let mut validation = Validation::new(algorithms[0]);
        validation.algorithms = algorithms.to_vec();
        validation.leeway = LEEWAY_S;
        validation.validate_nbf = true;
        validation.validate_aud = false;
        Self { id, key, validation }
    }
}

/// The keys of an external issuer.
pub(super) struct KeySet {
    keys: Vec<Key>,
}

/// Why a token is not accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CheckError {
    /// None of the known keys has signed the token. The issuer may have published new ones.
    UnknownKey,
    Invalid(TokenError),
}

impl KeySet {
    /// Reads the keys that an issuer publishes. They check a token's signature and times, but neither `iss` nor `aud`.
    ///
    /// # Errors
    /// It has no key that can be used.
    pub(super) fn read(published: &[u8]) -> Result<Self, String> {
        let json = text::decode(published).ok();
        let json = json.and_then(|text| serde_json::from_str::<Value>(&text).ok());
        let found = match json {
            Some(set) => from_set(set)?,
            None => from_pem(&text::pem(published))?,
        };
        let keys = found
            .into_iter()
            .map(|(id, key, algorithms)| Key::new(id, key, algorithms));
        Ok(Self { keys: keys.collect() })
    }

    pub(super) fn len(&self) -> usize {
        self.keys.len()
    }

    /// Checks a token and returns its claims.
    pub(super) fn claims<C: DeserializeOwned>(&self, token: &str) -> Result<C, CheckError> {
        if token.len() > TOKEN_LEN_MAX {
            return Err(CheckError::Invalid(TokenError::Malformed));
        }
        let header = jsonwebtoken::decode_header(token).map_err(|_| CheckError::Invalid(TokenError::Malformed))?;
        // If the token names no known key, the keys without an id are tried. If it names none at all, every key is.
        let is_named = |key: &&Key| header.kid.is_some() && key.id == header.kid;
        let has_named = self.keys.iter().any(|key| is_named(&key));
        let is_candidate = |key: &&Key| match has_named {
            true => is_named(key),
            false => header.kid.is_none() || key.id.is_none(),
        };
        for key in self.keys.iter().filter(is_candidate) {
            if let Some(checked) = check_by(key, token) {
                return checked.map_err(CheckError::Invalid);
            }
        }
        match has_named {
            true => Err(CheckError::Invalid(TokenError::Forged)),
            false => Err(CheckError::UnknownKey),
        }
    }
}

/// Checks a token with one key. None if the key has not signed it.
fn check_by<C: DeserializeOwned>(key: &Key, token: &str) -> Option<Result<C, TokenError>> {
    use jsonwebtoken::errors::ErrorKind;
    match jsonwebtoken::decode::<C>(token, &key.key, &key.validation) {
        Ok(token) => Some(Ok(token.claims)),
        Err(error) => match error.kind() {
            ErrorKind::InvalidSignature | ErrorKind::InvalidAlgorithm => None,
            // A damaged key must not hide the next one.
            ErrorKind::InvalidEcdsaKey | ErrorKind::InvalidEddsaKey => None,
            ErrorKind::ExpiredSignature => Some(Err(TokenError::Expired)),
            _ => Some(Err(TokenError::Malformed)),
        },
    }
}

/// Whether a subject can be part of a key in the store. PostgreSQL cannot store U+0000 in a text.
pub(super) fn is_subject(subject: &str) -> bool {
    !subject.is_empty() && subject.len() <= SUBJECT_LEN_MAX && !subject.contains('\0')
}

type ParsedKey = (Option<String>, DecodingKey, &'static [Algorithm]);

/// The keys of a JWKS, or of a single JWK, that can check signatures. Other kinds are skipped.
fn from_set(set: Value) -> Result<Vec<ParsedKey>, String> {
    let keys = match set {
        Value::Object(mut set) => match set.remove("keys") {
            Some(Value::Array(keys)) => keys,
            Some(_) | None => vec![Value::Object(set)],
        },
        _ => Vec::new(),
    };
    let found: Vec<_> = keys.into_iter().filter_map(from_jwk).collect();
    if found.is_empty() {
        return Err("the key set holds no public key of RSA (2048 bits or more), P-256, P-384 or Ed25519".into());
    }
    Ok(found)
}

fn from_jwk(mut jwk: Value) -> Option<ParsedKey> {
    // The key type determines the algorithms. These fields are removed, because the library rejects a key if they have
    // values that it does not know.
    let fields = jwk.as_object_mut()?;
    fields.remove("alg");
    fields.remove("key_ops");
    let jwk: Jwk = serde_json::from_value(jwk).ok()?;
    if jwk.common.public_key_use == Some(PublicKeyUse::Encryption) {
        return None;
    }
    let algorithms: &[Algorithm] = match &jwk.algorithm {
        AlgorithmParameters::RSA(_) => RSA,
        AlgorithmParameters::EllipticCurve(curve) => match curve.curve {
            EllipticCurve::P256 => &[Algorithm::ES256],
            EllipticCurve::P384 => &[Algorithm::ES384],
            _ => return None,
        },
        AlgorithmParameters::OctetKeyPair(_) => &[Algorithm::EdDSA],
        // Also a shared secret, with which everyone who can read the file could make tokens.
        _ => return None,
    };
    let key = DecodingKey::from_jwk(&jwk).ok()?;
    let is_usable = match key.kind() {
        DecodingKeyKind::RsaModulusExponent { n, .. } => !is_weak(n),
        DecodingKeyKind::SecretOrDer(point) => algorithms != [Algorithm::EdDSA] || point.len() == ED25519_LEN,
    };
    is_usable.then_some((jwk.common.key_id, key, algorithms))
}

/// All public keys of a PEM file. There are two while one replaces the other.
fn from_pem(text: &[u8]) -> Result<Vec<ParsedKey>, String> {
    const WANTED: &str = "must be a JWKS or a PEM file with `BEGIN PUBLIC KEY`";
    let blocks = SubjectPublicKeyInfoDer::pem_slice_iter(text).collect::<Result<Vec<_>, _>>();
    let blocks = blocks.map_err(|_| WANTED.to_owned())?;
    if blocks.is_empty() {
        return Err(WANTED.into());
    }
    let keys = blocks.iter().filter_map(|info| from_key_info(info).transpose());
    match keys.collect::<Result<Vec<_>, _>>()? {
        keys if keys.is_empty() => Err(WEAK.into()),
        keys => Ok(keys),
    }
}

const WEAK: &str = "the public key of RSA has fewer than 2048 bits";
const DAMAGED: &str = "the public key is damaged";

/// Reads a SubjectPublicKeyInfo. None for a weak key, which is skipped as in a key set.
///
/// `DecodingKey::from_ec_pem` would take a key on any curve, which then refuses every token.
fn from_key_info(der: &[u8]) -> Result<Option<ParsedKey>, String> {
    let (_, info) = SubjectPublicKeyInfo::from_der(der).map_err(|_| DAMAGED)?;
    let (kind, key) = (&info.algorithm.algorithm, &*info.subject_public_key.data);
    let curve = info.algorithm.parameters().and_then(|curve| curve.as_oid().ok());
    if *kind == OID_PKCS1_RSAENCRYPTION {
        from_pkcs1(key)
    } else if curve == Some(OID_EC_P256) {
        Ok(Some((None, DecodingKey::from_ec_der(key), &[Algorithm::ES256])))
    } else if curve == Some(OID_NIST_EC_P384) {
        Ok(Some((None, DecodingKey::from_ec_der(key), &[Algorithm::ES384])))
    } else if *kind == OID_SIG_ED25519 && key.len() == ED25519_LEN {
        Ok(Some((None, DecodingKey::from_ed_der(key), &[Algorithm::EdDSA])))
    } else {
        Err("the public key is not of RSA, P-256, P-384 or Ed25519".into())
    }
}

/// Reads a public key of RSA. None for a weak one.
fn from_pkcs1(der: &[u8]) -> Result<Option<ParsedKey>, String> {
    let (_, key) = RSAPublicKey::from_der(der).map_err(|_| DAMAGED)?;
    Ok((!is_weak(key.modulus)).then(|| (None, DecodingKey::from_rsa_der(der), RSA)))
}

/// Whether an RSA modulus is shorter than the 2048 bits that RFC 7518 requires. The JWT library would accept half of that.
fn is_weak(modulus: &[u8]) -> bool {
    modulus.iter().skip_while(|byte| **byte == 0).count() < 2048 / 8
}

/// The length of an Ed25519 public key. It is checked here because the JWT library panics on a shorter key.
const ED25519_LEN: usize = 32;

#[cfg(test)]
pub(super) mod tests;
