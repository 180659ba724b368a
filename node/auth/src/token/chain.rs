//! Derives each of a sign-in's refresh tokens from the previous one. No IO.
//!
//! A successor is computed and not random, so that a client that lost the answer can ask again and gets the same one. It is its predecessor
//! under a keyed permutation, which serves as a signature from which the signed token can be recovered. So a token proves by itself that it
//! descends from the one whose hash is in the database, even if the database has lost the rotations between them. Nobody without the key
//! can go along the chain in either direction, and an earlier token descends from no later one.
//!
//! A token's secret has exactly 32 bytes, which leaves no room for a separate signature. The permutation is a Feistel network
//! of four rounds over HMAC-SHA256 (Luby and Rackoff).

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use ring::hmac;

use super::RefreshToken;
use crate::key::{TokenKeys, derive};

const ROUNDS: u8 = 4;

/// How many rotations the database may lose before a refresh token stops being accepted. Clients refresh once an hour, and at each start.
const STEPS_MAX: usize = 256;

/// How many rotations the database may lose before a refresh token stops being accepted, while the cluster's secret is being replaced. Each
/// step may then use either key.
const MIXED_STEPS_MAX: usize = 6;

/// A refresh token's secret, split into the two halves of the Feistel network.
type Halves = [u128; 2];

/// The keys of refresh tokens. The first one signs.
pub(crate) struct Chain(Vec<hmac::Key>);

impl Chain {
    pub(super) fn new(keys: &TokenKeys) -> Self {
        let secrets = std::iter::once(&keys.current).chain(&keys.next);
        Self(
            secrets
                .map(|secret| hmac::Key::new(hmac::HMAC_SHA256, &derive(secret, b"refresh")))
                .collect(),
        )
    }

    pub(crate) fn successor(&self, token: &RefreshToken) -> RefreshToken {
        forward(&self.0[0], token)
    }

    /// Finds the successor of `token` that has this hash. It tries every key and both derivations, since the issuing node may have had
    /// another secret or version.
    pub(crate) fn find_successor(&self, token: &RefreshToken, hash: &str) -> Option<RefreshToken> {
        let mut all = self.0.iter().flat_map(|key| [forward(key, token), plain(key, token)]);
        all.find(|successor| successor.hash() == hash)
    }

    /// Finds the later link in the chain of `token` that has this hash.
    pub(crate) fn find_descendant(&self, token: &RefreshToken, hash: &str) -> Option<RefreshToken> {
        let search = |key| {
            let later = std::iter::successors(Some(forward(key, token)), |token| Some(forward(key, token)));
            later.take(STEPS_MAX).find(|later| later.hash() == hash)
        };
        self.find_successor(token, hash)
            .or_else(|| self.0.iter().find_map(search))
    }

    /// Whether `token` is a later link in the chain than the refresh token with this hash.
    pub(crate) fn descends_from(&self, token: &RefreshToken, hash: &str) -> bool {
        let Some(start) = halves(token) else { return false };
        let search = |keys: &[hmac::Key], steps| {
            let mut level = vec![start];
            (0..steps).any(|_| {
                let before = level
                    .iter()
                    .flat_map(|later| keys.iter().map(|key| back(key, token, *later)));
                level = before.collect();
                level.iter().any(|earlier| with_halves(token, *earlier).hash() == hash)
            })
        };
        search(&self.0, MIXED_STEPS_MAX) || self.0.chunks(1).any(|key| search(key, STEPS_MAX))
    }
}

/// A refresh token's successor as releases up to 0.3.0 derived and stored it: a plain HMAC. Its predecessor cannot be recovered from it.
fn plain(key: &hmac::Key, token: &RefreshToken) -> RefreshToken {
    with_secret(token, hmac::sign(key, token.to_text().as_bytes()).as_ref())
}

fn forward(key: &hmac::Key, token: &RefreshToken) -> RefreshToken {
    // No node has issued such a token, so nobody gets its successor.
    let Some(start) = halves(token) else {
        return plain(key, token);
    };
    let round = |[left, right]: Halves, no| [right, left ^ mask(key, token, no, right)];
    with_halves(token, (0..ROUNDS).fold(start, round))
}

fn back(key: &hmac::Key, token: &RefreshToken, later: Halves) -> Halves {
    (0..ROUNDS).rfold(later, |[left, right], no| [right ^ mask(key, token, no, left), left])
}

/// The round function of the Feistel network. Its input is shorter than any that [`plain`] signs, so the two can share a key.
fn mask(key: &hmac::Key, token: &RefreshToken, round: u8, half: u128) -> u128 {
    let tag = hmac::sign(key, &[token.family.as_bytes(), &[round], &half.to_be_bytes()].concat());
    u128::from_be_bytes(*tag.as_ref().first_chunk().expect("SHA-256 is 32 bytes"))
}

fn halves(token: &RefreshToken) -> Option<Halves> {
    let bytes = BASE64_URL_SAFE_NO_PAD.decode(&token.secret).ok()?;
    Some([*bytes.first_chunk()?, *bytes.last_chunk()?].map(u128::from_be_bytes))
}

fn with_halves(token: &RefreshToken, halves: Halves) -> RefreshToken {
    with_secret(token, halves.map(u128::to_be_bytes).as_flattened())
}

fn with_secret(token: &RefreshToken, secret: &[u8]) -> RefreshToken {
    RefreshToken {
        family: token.family.clone(),
        secret: BASE64_URL_SAFE_NO_PAD.encode(secret),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(8))]
        #[test]
        fn a_token_descends_from_exactly_those_before_it(
            secret: [u8; 32],
            signers in prop::collection::vec(0..2_usize, 1..=MIXED_STEPS_MAX),
            bit in 0..128_u32,
        ) {
            let chain = |current, next| Chain::new(&TokenKeys::of_cluster(&[current; 32], Some(&[next; 32])));
            let (nodes, stranger) = ([chain(1, 2), chain(2, 1)], chain(3, 4));
            let mut tokens = vec![with_secret(&RefreshToken::first().unwrap(), &secret)];
            for (no, signer) in signers.iter().enumerate() {
                tokens.push(nodes[*signer].successor(&tokens[no]));
            }
            for (no, token) in tokens.iter().enumerate() {
                for (stored_no, stored) in tokens.iter().enumerate() {
                    prop_assert_eq!(nodes[0].descends_from(token, &stored.hash()), no > stored_no);
                }
            }
            let [left, right] = halves(&tokens[1]).unwrap();
            let of_another_family = with_halves(&RefreshToken::first().unwrap(), [left, right]);
            for forged in [stranger.successor(&tokens[0]), with_halves(&tokens[1], [left, right ^ 1 << bit]), of_another_family] {
                prop_assert!(!nodes[0].descends_from(&forged, &tokens[0].hash()));
            }
            let far = (0..STEPS_MAX).fold(tokens[0].clone(), |token, _| nodes[1].successor(&token));
            prop_assert!(nodes[0].descends_from(&far, &tokens[0].hash()));
        }
    }
}
