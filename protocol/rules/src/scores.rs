//! Applies the commit operation `submit`, which writes a leaderboard score, and determines the score's period and sort position.

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::client::JsonText;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::boards::{self, Board, SeenScore};
use crate::commit::{Commit, Op, Seen};
use crate::draft::Draft;
use crate::op::{self, Rejection};

/// The maximum size of a score's `data`, in bytes. At this size, a page of 100 entries fits into a session's outbox several times.
const DATA_BYTES_MAX: usize = 1 << 10;

/// The commit operation `submit`, which submits a score to a leaderboard.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Submit {
    #[serde(rename = "op", default, skip_serializing)]
    _op: IgnoredAny,
    pub(crate) board: String,
    pub(crate) owner: String,
    score: i64,
    bucket: Option<String>,
    data: Option<JsonText>,
}

/// The key of a score: namespace, board, owner, period and bucket.
pub type Key = (String, String, String, i64, String);

/// The score that a board keeps for an owner.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Score {
    pub score: i64,
    pub at_ms: i64,
    pub data: Option<String>,
    /// The score's sort key within its ranking. See [`boards::place`].
    pub place: Vec<u8>,
}

/// The scores that commits work on, and their leaderboards by namespace and name.
#[derive(Debug, Default)]
pub struct Scores {
    pub boards: BTreeMap<(String, String), Board>,
    pub draft: Draft<Key, Option<Score>>,
}

impl Submit {
    pub(crate) fn read(json: &str) -> Result<Self, Rejection> {
        let submit: Self = op::read(json)?;
        boards::check_name(&submit.board)?;
        boards::check_owner(&submit.owner)?;
        boards::check_bucket(submit.bucket())?;
        op::check_whole("a score", submit.score)?;
        if (submit.data.as_ref()).is_some_and(|data| data.as_str().len() > DATA_BYTES_MAX) {
            let message = format!("the data of a score is at most {DATA_BYTES_MAX} bytes of JSON");
            return Err(Rejection::invalid(message));
        }
        Ok(submit)
    }

    fn bucket(&self) -> &str {
        self.bucket.as_deref().unwrap_or_default()
    }

    fn key_in(&self, board: &Board, commit: &Commit) -> Key {
        let period = board.ranking_at(self.bucket(), time_of(commit, board)).period;
        let (namespace, name) = (board.namespace.clone(), board.name.clone());
        (namespace, name, self.owner.clone(), period, self.bucket().to_owned())
    }
}

impl SeenScore {
    pub(crate) fn key_in(&self, namespace: &str) -> Key {
        let seen = self.clone();
        (namespace.to_owned(), seen.board, seen.owner, seen.period, seen.bucket)
    }
}

/// Returns the timestamp for a commit's scores: when the commit was made, however long it has waited since. It is capped at the board's
/// current time, so that a node with a fast clock cannot write to a period that nobody can read yet.
fn time_of(commit: &Commit, board: &Board) -> i64 {
    board.now_ms.min(commit.at_ms as i64)
}

fn submits(commit: &Commit) -> impl Iterator<Item = &Submit> {
    (commit.ops.iter()).filter_map(|op| {
        if let Op::Submit(submit) = op {
            Some(submit)
        } else {
            None
        }
    })
}

fn reads(commit: &Commit) -> impl Iterator<Item = &SeenScore> {
    (commit.seen.iter()).filter_map(|seen| if let Seen::Score(seen) = seen { Some(seen) } else { None })
}

impl Scores {
    /// The boards that these commits submit to or depend on, each with its namespace.
    pub fn boards_of<'a>(commits: &[&'a Commit]) -> BTreeSet<(&'a String, &'a String)> {
        let mut names = BTreeSet::new();
        for commit in commits {
            names.extend(submits(commit).map(|submit| (&commit.namespace, &submit.board)));
            names.extend(reads(commit).map(|seen| (&commit.namespace, &seen.board)));
        }
        names
    }

    /// Returns the keys of the scores that these commits write or depend on, each mapped to `None`.
    pub fn named_by(&self, commits: &[&Commit]) -> BTreeMap<Key, Option<Score>> {
        let mut named = BTreeMap::new();
        for commit in commits {
            for submit in submits(commit) {
                let board = self.boards.get(&(commit.namespace.clone(), submit.board.clone()));
                named.extend(board.map(|board| (submit.key_in(board, commit), None)));
            }
            named.extend(reads(commit).map(|seen| (seen.key_in(&commit.namespace), None)));
        }
        named
    }

    pub(crate) fn get(&self, key: &Key) -> Option<&Score> {
        self.draft.rows().get(key)?.as_ref()
    }

    pub(crate) fn holds(&self, commit: &Commit, seen: &SeenScore) -> bool {
        let board = self.boards.get(&(commit.namespace.clone(), seen.board.clone()));
        let held = self.get(&seen.key_in(&commit.namespace)).map(|held| held.score);
        board.is_some_and(|board| held.or(board.definition.initial) == seen.score)
    }

    pub(crate) fn apply(&mut self, commit: &Commit, submit: &Submit) -> Result<Value, Rejection> {
        let Some(board) = self.boards.get(&(commit.namespace.clone(), submit.board.clone())) else {
            return Err(boards::not_found(&commit.namespace, &submit.board));
        };
        let key = submit.key_in(board, commit);
        let held = self.get(&key).map(|held| (held.score, held.at_ms));
        let Some(score) = board.definition.after(held.map(|(score, _)| score), submit.score) else {
            return Ok(json!({ "score": held.map(|(score, _)| score) }));
        };
        let ranking = board.ranking_at(submit.bucket(), time_of(commit, board));
        // An owner whose score stays the same keeps its rank among equals.
        let unchanged = held.filter(|(held, _)| *held == score);
        let at_ms = unchanged.map_or(time_of(commit, board), |(_, at_ms)| at_ms);
        let kept = Score {
            score,
            at_ms,
            data: submit.data.as_ref().map(|data| data.as_str().to_owned()),
            place: ranking.place(score, at_ms, &submit.owner),
        };
        self.draft.set(key, Some(kept));
        Ok(json!({ "score": score }))
    }
}
