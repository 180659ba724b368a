//! The reads of leaderboards: the modules' requests `leaderboard` and `scores`, and the query that clients and operators make too.

use rookery_protocol::PlayerId;
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::json_of;
use crate::boards::{self, Board, Ranking};
use crate::commit::Seen;
use crate::op::{self, ReadPlayer, Rejection};

/// The entries of a page: when no limit is given, and at most. The store's ranks are exact for pages of up to 100 around an owner.
const PAGE_LEN: u32 = 10;
pub const PAGE_LEN_MAX: u32 = 100;

/// The most owners that one request names.
const OWNERS_MAX: usize = 1_000;

/// A request for one page.
#[derive(Debug, Clone)]
pub struct Query {
    pub board: String,
    pub view: View,
    pub bucket: Option<String>,
    /// 0 is the current period, and -1 the one before.
    pub period: i64,
    pub limit: Option<u32>,
}

/// The entries that a page is made of.
#[derive(Debug, Clone)]
pub enum View {
    Top {
        cursor: Option<String>,
    },
    Around(String),
    Among(Vec<String>),
    /// The player and the player's friends.
    Friends(PlayerId),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AskedPage {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    board: String,
    view: String,
    owner: Option<String>,
    owners: Option<Vec<String>>,
    bucket: Option<String>,
    period: Option<i64>,
    limit: Option<u32>,
    cursor: Option<String>,
}

/// The request `scores`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScoresQuery {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    pub board: String,
    pub owners: Vec<String>,
    bucket: Option<String>,
    period: Option<i64>,
}

impl Query {
    pub(super) fn read(json: &str, players: ReadPlayer) -> Result<Self, Rejection> {
        let asked: AskedPage = op::read(json)?;
        let view = match (&*asked.view, asked.owner, asked.owners, asked.cursor) {
            ("top", None, None, cursor) => View::Top { cursor },
            ("around", Some(owner), None, None) => View::Around(owner),
            ("friends", Some(owner), None, None) => View::Friends(players("owner", &owner)?),
            ("among", None, Some(owners), None) => View::Among(owners),
            _ => {
                let message =
                    "view is top (with or without a cursor), around or friends (with an owner), or among (with owners)";
                return Err(Rejection::invalid(message));
            }
        };
        Ok(Self {
            board: asked.board,
            view,
            bucket: asked.bucket,
            period: asked.period.unwrap_or(0),
            limit: asked.limit,
        })
    }

    /// Checks all that does not depend on the board. Returns the length of the page, and the bucket.
    pub fn check(&self) -> Result<(u32, &str), Rejection> {
        let limit = self.limit.unwrap_or(match self.view {
            View::Top { .. } | View::Around(_) => PAGE_LEN,
            View::Among(_) | View::Friends(_) => PAGE_LEN_MAX,
        });
        if !(1..=PAGE_LEN_MAX).contains(&limit) {
            return Err(Rejection::invalid(format_args!(
                "limit is from 1 to {PAGE_LEN_MAX}, not {limit}"
            )));
        }
        let bucket = self.bucket.as_deref().unwrap_or_default();
        boards::check_bucket(bucket)?;
        match &self.view {
            View::Around(owner) => boards::check_owner(owner)?,
            View::Among(owners) => check_owners(owners)?,
            View::Top { .. } | View::Friends(_) => {}
        }
        Ok((limit, bucket))
    }
}

impl ScoresQuery {
    pub(super) fn read(json: &str) -> Result<Self, Rejection> {
        let asked: Self = op::read(json)?;
        boards::check_bucket(asked.bucket.as_deref().unwrap_or_default())?;
        check_owners(&asked.owners)?;
        Ok(asked)
    }

    /// The ranking that it asks of its board. For a job, earlier periods count from `due_ms`.
    pub fn ranking<'a>(&'a self, board: &'a Board, due_ms: Option<u64>) -> Result<Ranking<'a>, Rejection> {
        let period = board.period_for(self.period.unwrap_or(0), due_ms);
        let ranking = board.ranking(self.bucket.as_deref().unwrap_or_default(), period);
        ranking.map_err(Rejection::invalid)
    }

    /// Answers with each owner's score, or else the board's `initial`.
    pub fn answer(&self, ranking: &Ranking<'_>, scores: &[Option<i64>], seen: &mut Vec<Seen>) -> String {
        let read = self.owners.iter().zip(scores);
        seen.extend(read.map(|(owner, score)| Seen::Score(ranking.seen(owner, *score))));
        json_of(&scores)
    }
}

/// Returns the refusal of a cursor that belongs to no ranking of its board.
pub fn bad_cursor() -> Rejection {
    Rejection::invalid("the cursor is not one that this board has given")
}

fn check_owners(owners: &[String]) -> Result<(), Rejection> {
    if owners.len() > OWNERS_MAX {
        let message = format!("a request names at most {OWNERS_MAX} owners, not {}", owners.len());
        return Err(Rejection::invalid(message));
    }
    owners.iter().try_for_each(|owner| boards::check_owner(owner))
}
