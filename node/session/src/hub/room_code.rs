//! The short codes of private rooms.
//!
//! A code is its match's name. The store therefore keeps it unique among live matches and frees it when the match ends. Codes are in
//! upper case, and the names that clients choose are not.

use rookery_hosting::create::CreateRequest;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::{MatchId, PlayerId};

use super::Hub;

/// The characters of a room code. No two look alike: it omits 0, O, 1, I and L, and also 2, 5, 6, 8 and U (like Z, S, G, B and V).
const ALPHABET: &[u8; 26] = b"ABCDEFGHJKMNPQRSTVWXYZ3479";

/// The length of a room code, which gives 2 × 10¹¹ codes. With 1,000 live rooms, a session that guesses at the default rate of
/// `limits.control` finds one in 24 days.
const LEN: usize = 8;

/// How many random codes are tried for a new room. With a million live rooms, one try in 200,000 collides.
const DRAWS_MAX: usize = 5;

impl Hub {
    /// Creates a private match under a new code, and returns both.
    ///
    /// # Errors
    /// As [`Matches::create`](rookery_hosting::matches::Matches::create), and `bad_message` for a request with a name.
    pub(crate) async fn create_with_code(
        &self,
        player: PlayerId,
        request: CreateRequest,
    ) -> Result<(MatchId, String), Refusal> {
        if request.name.is_some() {
            let message = "a match has a `name` or a `code`, not both";
            return Err(Refusal::new(ErrorCode::BadMessage, message));
        }
        under_free_code(|code| self.matches().create_with_code(player, request.clone(), code)).await
    }
}

/// Calls `create` with new codes until one is not taken.
async fn under_free_code<F>(mut create: impl FnMut(String) -> F) -> Result<(MatchId, String), Refusal>
where
    F: Future<Output = Result<MatchId, Refusal>>,
{
    for _ in 0..DRAWS_MAX {
        let code = draw();
        match create(code.clone()).await {
            Err(refusal) if refusal.code == ErrorCode::NameTaken => {}
            created => return created.map(|match_id| (match_id, code)),
        }
    }
    Err(Refusal::new(ErrorCode::Unavailable, "no free code was found"))
}

fn draw() -> String {
    let letter = |_| char::from(ALPHABET[rand::random_range(..ALPHABET.len())]);
    (0..LEN).map(letter).collect()
}

/// Normalizes a typed room code, which may have any letter case, spaces, dashes or full-width letters. `None` if it is invalid.
pub(super) fn read(typed: &str) -> Option<String> {
    let is_filler = |c: char| c.is_whitespace() || matches!(c, '-' | '\u{200b}'..='\u{2015}' | '\u{2212}' | '\u{feff}');
    let narrow = |c: char| match c {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(c) - 0xfee0).unwrap_or(c),
        _ => c,
    };
    let letters = typed.chars().map(narrow).filter(|c| !is_filler(*c));
    let code: String = letters.take(LEN + 1).map(|c| c.to_ascii_uppercase()).collect();
    (code.len() == LEN && code.bytes().all(|letter| ALPHABET.contains(&letter))).then_some(code)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::future::ready;

    use super::*;

    #[test]
    fn a_code_is_read_however_people_type_it() {
        for typed in [
            "K7QXM3AB",
            "k7qxm3ab",
            " K7QX M3AB\n",
            "k7qx-m3ab",
            "K7QX\u{2013}M3AB",
            "Ｋ７ＱＸ－Ｍ３ＡＢ",
        ] {
            assert_eq!(read(typed).as_deref(), Some("K7QXM3AB"), "{typed}");
        }
        for typed in ["", "K7QXM3A", "K7QXM3ABC", "K7QXM3A0", "village/square", "K7QXM3é"] {
            assert_eq!(read(typed), None, "{typed}");
        }
    }

    #[test]
    fn drawn_codes_use_the_whole_alphabet_and_read_as_themselves() {
        let codes: Vec<String> = (0..1_000).map(|_| draw()).collect();
        assert!(codes.iter().all(|code| read(code).as_ref() == Some(code)));
        let letters: BTreeSet<u8> = codes.iter().flat_map(|code| code.bytes()).collect();
        assert_eq!(letters.len(), ALPHABET.len());
    }

    #[tokio::test]
    async fn a_code_that_is_taken_is_drawn_again() {
        let taken = || Err(Refusal::new(ErrorCode::NameTaken, "taken"));
        let mut tried = Vec::new();
        let created = under_free_code(|code| {
            tried.push(code);
            ready(if tried.len() < 3 {
                taken()
            } else {
                Ok(MatchId::from_u128(1))
            })
        });
        let (_, code) = created.await.unwrap();
        assert_eq!((&code, tried.iter().collect::<BTreeSet<_>>().len()), (&tried[2], 3));
        let refused = under_free_code(|_| ready(taken())).await.unwrap_err();
        assert_eq!(refused.code, ErrorCode::Unavailable);
    }
}
