//! Derives and resolves a match's watch link: a public alias that does not reveal the match's id. It has the form of an id, so that frames
//! can carry it. It is the id's timestamp with the highest bit set, and 80 bits of the id's hash in place of its 80 random bits.

use ring::digest::{SHA256, digest};
use rookery_hosting::modules::unavailable;
use rookery_protocol::MatchId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_session::hub::Hub;
use rookery_store::{MatchRow, StoreError};

/// The timestamp bit that tells a watch link from a match id. No real id has this bit set before the year 6429.
const IS_LINK: u64 = 1 << 47;

pub(crate) fn link_of(id: MatchId) -> MatchId {
    let hash = digest(&SHA256, format!("rookery watch {id}").as_bytes());
    let bits = hash.as_ref().first_chunk().expect("a hash has 32 bytes");
    MatchId::from_parts(id.unix_ms() | IS_LINK, u128::from_be_bytes(*bits))
}

/// Parses a match's watch link. If the text is a match id, returns the link for that id.
pub(crate) fn parse(text: &str) -> Result<MatchId, Refusal> {
    let id: MatchId = trimmed(text).parse().map_err(|_| not_found())?;
    Ok(if id.unix_ms() & IS_LINK == 0 { link_of(id) } else { id })
}

/// Finds a match by its link, id, name or room code.
pub(crate) async fn find(hub: &Hub, target: &str) -> Result<MatchRow, Refusal> {
    let row = read_row(hub, trimmed(target)).await;
    row.map_err(|error| unavailable(&error))?.ok_or_else(not_found)
}

async fn read_row(hub: &Hub, target: &str) -> Result<Option<MatchRow>, StoreError> {
    let Some(link) = target.parse().ok().filter(|id: &MatchId| id.unix_ms() & IS_LINK != 0) else {
        return hub.row_named(target).await;
    };
    let [first, last] = [0, u128::MAX].map(|random| MatchId::from_parts(link.unix_ms() & !IS_LINK, random));
    let store = hub.context().store();
    let ids = store.match_ids_between(first, last).await?;
    match ids.into_iter().find(|id| link_of(*id) == link) {
        Some(id) => store.read_match(id).await,
        None => Ok(None),
    }
}

fn trimmed(text: &str) -> &str {
    text.trim_matches(|c: char| c.is_whitespace() || matches!(c, '\u{200b}'..='\u{200f}' | '\u{feff}'))
}

pub(crate) fn not_found() -> Refusal {
    Refusal::new(ErrorCode::MatchNotFound, "there is no such match")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_that_people_have_shared_stay_the_same_and_are_read_as_pasted() {
        let id = "01k5zq8e000123456789abcdef";
        let link = link_of(id.parse().unwrap());
        assert_eq!(link.to_string(), "41k5zq8e003cdn1xvsv1547eje");
        for pasted in [
            id.into(),
            link.to_string().to_uppercase(),
            format!("\u{feff} {link}\r\n"),
        ] {
            assert_eq!(parse(&pasted), Ok(link), "{pasted:?}");
        }
    }
}
