//! Leaderboards: what a board is, which score it keeps, and which of its scores are ranked together. `scores` has the operation.

mod period;
pub mod place;

use std::ops::Range;

use rookery_protocol::client::{LeaderboardEntry, LeaderboardPage};
use serde::{Deserialize, Serialize};

pub use self::period::Period;
use crate::op::{self, NAME_BYTES_MAX, Rejection, WHOLE_MAX};

/// The longest name of a board.
const BOARD_BYTES_MAX: usize = 64;

/// Which score a board keeps of those that an owner submits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Keep {
    #[default]
    Best,
    Latest,
    Sum,
}

/// Which scores rank first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Order {
    #[default]
    High,
    Low,
}

/// The rules of a board, as a module declares them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Definition {
    pub keep: Keep,
    pub order: Order,
    /// How often the leaderboard resets. `None` if it never does.
    pub period: Option<Period>,
    /// The score of an owner who has none, and the start of a sum.
    pub initial: Option<i64>,
}

/// A leaderboard and its definition, as read from the database at one moment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Board {
    pub namespace: String,
    pub name: String,
    pub definition: Definition,
    /// The database's time when the board was read.
    pub now_ms: i64,
}

/// The scores that are ranked together: those of one bucket in one period of a board.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Ranking<'a> {
    pub board: &'a Board,
    /// When the period begins; 0 on a board without periods.
    pub period: i64,
    pub bucket: &'a str,
}

impl<'a> Ranking<'a> {
    /// Rebuilds a ranking from its period start and bucket, which must come from a ranking of this board.
    pub fn new(board: &'a Board, (period, bucket): (i64, &'a str)) -> Self {
        Self { board, period, bucket }
    }
}

/// The error for a requested period that a leaderboard does not have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NoPeriod {
    #[error("the board has no periods, so period must be 0")]
    Timeless,
    #[error("period must be from 0 (the current one) to -{kept}: older ones are not kept")]
    NotKept { kept: i64 },
}

/// A score as a function has read it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeenScore {
    pub board: String,
    pub owner: String,
    /// When the period that was read begins.
    pub period: i64,
    pub bucket: String,
    /// The score, or else the board's `initial`.
    pub score: Option<i64>,
}

/// A board in a module's manifest.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object such as { keep: \"sum\" }")]
struct Rules {
    keep: Option<Keep>,
    order: Option<Order>,
    period: Option<Period>,
    initial: Option<i64>,
}

impl Keep {
    /// Returns the name of this variant as used in module declarations and in the database.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Best => "best",
            Self::Latest => "latest",
            Self::Sum => "sum",
        }
    }
}

impl Order {
    /// Returns the name of this variant as used in module declarations and in the database.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::High => "high",
            Self::Low => "low",
        }
    }
}

impl Definition {
    /// Reads a board of a module's manifest. The error is for the author.
    pub fn declared(rules: &serde_json::Value) -> Result<Self, String> {
        let rules = Rules::deserialize(rules).map_err(|error| error.to_string())?;
        if (rules.initial).is_some_and(|initial| !(-WHOLE_MAX..=WHOLE_MAX).contains(&initial)) {
            return Err(format!("initial is between -{WHOLE_MAX} and {WHOLE_MAX}"));
        }
        Ok(Self {
            keep: rules.keep.unwrap_or_default(),
            order: rules.order.unwrap_or_default(),
            period: rules.period,
            initial: rules.initial,
        })
    }

    /// Returns an owner's score after a submission, or none if the board ignores the submission. A sum stops at [`WHOLE_MAX`].
    pub fn after(&self, held: Option<i64>, submitted: i64) -> Option<i64> {
        let score = match (self.keep, self.order, held) {
            (Keep::Best, Order::High, Some(held)) if submitted <= held => return None,
            (Keep::Best, Order::Low, Some(held)) if submitted >= held => return None,
            (Keep::Best | Keep::Latest, ..) => submitted,
            (Keep::Sum, ..) => held.or(self.initial).unwrap_or(0).saturating_add(submitted),
        };
        Some(score.clamp(-WHOLE_MAX, WHOLE_MAX))
    }

    /// Whether scores that were kept under one of the definitions mean the same under the other.
    pub fn agrees_with(&self, other: &Self) -> bool {
        (self.keep, self.order, self.period) == (other.keep, other.order, other.period)
    }
}

impl std::fmt::Display for Definition {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (keep, order) = (self.keep.as_str(), self.order.as_str());
        match self.period {
            Some(period) => write!(formatter, "keep {keep}, order {order}, period {}", period.as_str()),
            None => write!(formatter, "keep {keep}, order {order}, no period"),
        }
    }
}

impl Board {
    /// Returns the ranking of a bucket in the current period (0), the one before (-1), and so on.
    pub fn ranking<'a>(&'a self, bucket: &'a str, period: i64) -> Result<Ranking<'a>, NoPeriod> {
        let period = match self.definition.period {
            None if period == 0 => 0,
            None => return Err(NoPeriod::Timeless),
            Some(length) if (-length.kept()..=0).contains(&period) => length.start(self.now_ms, period),
            Some(length) => return Err(NoPeriod::NotKept { kept: length.kept() }),
        };
        Ok(Ranking {
            board: self,
            period,
            bucket,
        })
    }

    /// Converts a request's `period` into an offset from the current period. For a job that was due at `due_ms`, negative periods count
    /// from that time, so that a job that closes a period still reads the right one if it runs late. 0 is always the current period.
    pub fn period_for(&self, period: i64, due_ms: Option<u64>) -> i64 {
        let (Some(length), Some(due_ms), ..0) = (self.definition.period, due_ms, period) else {
            return period;
        };
        let late = (0..length.kept()).take_while(|back| length.start(self.now_ms, -back) > due_ms as i64);
        period.saturating_sub(late.count() as i64)
    }

    /// Returns the ranking of a bucket in the period that contains the time `at_ms`.
    pub(crate) fn ranking_at<'a>(&'a self, bucket: &'a str, at_ms: i64) -> Ranking<'a> {
        Ranking {
            board: self,
            period: self.definition.period.map_or(0, |length| length.start(at_ms, 0)),
            bucket,
        }
    }
}

impl Ranking<'_> {
    /// Returns the condition that an owner still has the score that was read.
    pub fn seen(&self, owner: &str, score: Option<i64>) -> SeenScore {
        SeenScore {
            board: self.board.name.clone(),
            owner: owner.to_owned(),
            period: self.period,
            bucket: self.bucket.to_owned(),
            score,
        }
    }

    /// Returns a page of these entries. It has a cursor if more follow them.
    pub fn page(&self, entries: Vec<LeaderboardEntry>, has_more: bool) -> LeaderboardPage {
        let (length, last) = (self.board.definition.period, entries.last().filter(|_| has_more));
        LeaderboardPage {
            from: length.map(|_| self.period as u64),
            until: length.map(|length| length.start(self.period, 1) as u64),
            cursor: last.map(|last| self.cursor(last.score, last.at as i64, &last.owner)),
            entries,
        }
    }
}

/// Returns the index range of `limit` entries out of `len` that is centered on the entry `own`, as far as the ends allow.
pub fn around(own: usize, len: usize, limit: u32) -> Range<usize> {
    let limit = len.min(limit as usize);
    let first = own.saturating_sub((limit - 1) / 2).min(len - limit);
    first..first + limit
}

/// Checks that a text can be the name of a board.
pub fn check_name(board: &str) -> Result<(), Rejection> {
    op::check_text("a leaderboard's name", board, 1..=BOARD_BYTES_MAX)
}

/// Checks that a text can be the owner of a score.
pub fn check_owner(owner: &str) -> Result<(), Rejection> {
    op::check_text("the owner of a score", owner, 1..=NAME_BYTES_MAX)
}

/// Checks that a text can be a bucket.
pub fn check_bucket(bucket: &str) -> Result<(), Rejection> {
    op::check_text("a bucket", bucket, 0..=NAME_BYTES_MAX)
}

/// Returns the refusal of a request that names a board which does not exist.
pub fn not_found(namespace: &str, board: &str) -> Rejection {
    let message = format!("{namespace} has no leaderboard {board}: a module must declare it in `leaderboards`");
    Rejection::new("not_found", message)
}
