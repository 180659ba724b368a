//! Makes players' tokens under any cluster secret and for any time, which no node does on request.
//!
//! It shares no code with the server, so it also pins the token format.

use jsonwebtoken::{EncodingKey, Header};
use ring::hkdf;
use rookery_protocol::{PlayerId, SessionId};
use serde_json::{Value, json};

/// Signs tokens as the nodes of a cluster with this secret do.
#[derive(Debug)]
pub struct Tokens([u8; 32]);

impl Tokens {
    pub fn of_cluster(secret: &[u8]) -> Self {
        Self(derive(secret, b"rookery tokens 1"))
    }

    /// Returns an access token that is valid for an hour from `issued_s`.
    pub fn access(&self, player: PlayerId, issued_s: u64) -> String {
        self.sign(b"access", &claims(player, issued_s))
    }

    /// Returns a resume token that is valid for an hour from `issued_s`.
    pub fn resume(&self, player: PlayerId, issued_s: u64) -> String {
        self.resume_for(player, issued_s, 3_600)
    }

    /// Returns a resume token that is valid for `valid_s` seconds from `issued_s`. It lacks the time of sign-in, as those of release 0.1.0
    /// do.
    pub fn resume_for(&self, player: PlayerId, issued_s: u64, valid_s: u64) -> String {
        let mut claims = claims(player, issued_s);
        claims["exp"] = json!(issued_s + valid_s);
        claims["sid"] = json!(SessionId::from_u128(1));
        claims["att"] = json!(1);
        self.sign(b"resume", &claims)
    }

    fn sign(&self, purpose: &[u8], claims: &Value) -> String {
        let key = EncodingKey::from_secret(&derive(&self.0, purpose)).expect("it is not empty");
        jsonwebtoken::encode(&Header::default(), claims, &key).expect("claims are plain data")
    }
}

fn claims(player: PlayerId, issued_s: u64) -> Value {
    json!({"sub": player, "name": "ana", "iat": issued_s, "exp": issued_s + 3_600})
}

fn derive(secret: &[u8], purpose: &[u8]) -> [u8; 32] {
    let mut key = [0; 32];
    let extracted = hkdf::Salt::new(hkdf::HKDF_SHA256, b"rookery").extract(secret);
    let filled = extracted
        .expand(&[purpose], hkdf::HKDF_SHA256)
        .and_then(|output| output.fill(&mut key));
    filled.expect("one block of output is always allowed");
    key
}
