//! Parses and validates leaderboard reads: modules' `leaderboard` and `scores` requests, and the page query clients and operators share.

use rookery_protocol::PlayerId;
use rookery_protocol::client::{LeaderboardEntry, LeaderboardPage};
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::json_of;
use crate::boards::{self, Board, Ranking};
use crate::commit::Seen;
use crate::lists::{Part, Ranked, SeenList, score_item};
use crate::op::{self, ReadPlayer, Rejection};

/// The default and maximum number of entries in a page. The database's ranks are exact for up to 100 entries around a score's owner.
const PAGE_LEN: u32 = 10;
pub const PAGE_LEN_MAX: u32 = 100;

/// The maximum number of score owners that one request may name.
const OWNERS_MAX: usize = 1_000;

/// A request for one page.
#[derive(Debug, Clone)]
pub struct Query {
    pub board: String,
    pub view: View,
    pub bucket: Option<String>,
    /// The leaderboard period to read: 0 is the current one, and -1 the one before.
    pub period: i64,
    pub limit: Option<u32>,
}

/// Selects which leaderboard entries a page contains.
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

    /// Validates the parts of the query that do not depend on the leaderboard's definition. Returns the page size and the bucket.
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

    /// Returns the ranking that the query reads, and the place from which it does. In a job, past periods count back from `due_ms`.
    pub fn start<'a>(&'a self, board: &'a Board, due_ms: Option<u64>) -> Result<(Ranking<'a>, Vec<u8>), Rejection> {
        let bucket = self.bucket.as_deref().unwrap_or_default();
        let ranking = board.ranking(bucket, board.period_for(self.period, due_ms));
        let ranking = ranking.map_err(Rejection::invalid)?;
        if let View::Top { cursor: Some(cursor) } = &self.view {
            return board.after_cursor(bucket, cursor).ok_or_else(bad_cursor);
        }
        let from = ranking.places().start;
        Ok((ranking, from))
    }

    /// Returns the condition that a page, read from [`Query::start`], still has its owners and scores. `owners` are those among whom it
    /// ranks. The ranks around an owner are no part of it, since on a busy board they never rest.
    pub fn seen(
        &self,
        (ranking, mut from): (Ranking<'_>, Vec<u8>),
        mut owners: Option<Vec<String>>,
        page: &LeaderboardPage,
    ) -> Result<Seen, Rejection> {
        let place = |entry: &LeaderboardEntry| ranking.place(entry.score, entry.at as i64, &entry.owner);
        match (&self.view, page.entries.first()) {
            (View::Around(owner), None) => owners = Some(vec![owner.clone()]),
            (View::Around(_), Some(first)) if first.rank > 1 => from = place(first),
            _ => {}
        }
        let goes_on = match self.view {
            View::Top { .. } => page.cursor.is_some(),
            View::Around(_) | View::Among(_) | View::Friends(_) => page.entries.len() == self.check()?.0 as usize,
        };
        let last = page.entries.last().filter(|_| goes_on);
        owners.iter_mut().for_each(|owners| owners.sort());
        let ranked = Ranked {
            board: self.board.clone(),
            period: ranking.period,
            bucket: ranking.bucket.to_owned(),
            owners,
            from,
            below: last.map_or(ranking.places().end, |last| [place(last), vec![0]].concat()),
        };
        let items = page.entries.iter().map(|entry| score_item(&entry.owner, entry.score));
        Ok(Seen::List(SeenList::new(Part::Scores(ranked), &Vec::from_iter(items))))
    }
}

impl ScoresQuery {
    pub(super) fn read(json: &str) -> Result<Self, Rejection> {
        let asked: Self = op::read(json)?;
        boards::check_bucket(asked.bucket.as_deref().unwrap_or_default())?;
        check_owners(&asked.owners)?;
        Ok(asked)
    }

    /// Returns the query's ranking (bucket and period) of `board`. In a job, past periods count back from its due time, `due_ms`.
    pub fn ranking<'a>(&'a self, board: &'a Board, due_ms: Option<u64>) -> Result<Ranking<'a>, Rejection> {
        let period = board.period_for(self.period.unwrap_or(0), due_ms);
        let ranking = board.ranking(self.bucket.as_deref().unwrap_or_default(), period);
        ranking.map_err(Rejection::invalid)
    }

    /// Builds the JSON answer to `scores`: each owner's score, or the board's `initial` for an owner without one.
    pub fn answer(&self, ranking: &Ranking<'_>, scores: &[Option<i64>], seen: &mut Vec<Seen>) -> String {
        let read = self.owners.iter().zip(scores);
        seen.extend(read.map(|(owner, score)| Seen::Score(ranking.seen(owner, *score))));
        json_of(&scores)
    }
}

/// Returns the error for a cursor that does not come from any ranking of the queried leaderboard.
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
