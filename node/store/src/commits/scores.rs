//! Scores in commits. A transaction locks only the scores that it names, and shares its lock on their boards' definitions, so commits to
//! one board wait for each other only where they have an owner in common.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use super::draft::Draft;
use super::op;
use super::{Commit, Json, News, Op, Rejection, Seen};
use crate::StoreError;
use crate::boards::{self, Board, SeenScore, board_of, write_moves};
use crate::sql::{Arg, Sql, Transaction};
use crate::text::hex;
use crate::tombstones::Excluded;

/// A page of 100 entries then fits into a session's outbox several times.
const DATA_BYTES_MAX: usize = 1 << 10;

/// Returns the boards, each `[namespace, board]`, and keeps their rules from changing.
const BOARDS: Sql = Sql {
    sqlite: "select b.*, (select now_ms from clock) as now_ms
             from json_each($1) as r cross join boards b on b.namespace = r.value ->> 0 and b.board = r.value ->> 1",
    postgres:
        "select b.*, (select now_ms from clock) as now_ms from jsonb_array_elements($1::jsonb) as r (v), lateral (
                   select * from boards where namespace = r.v ->> 0 and board = r.v ->> 1 for key share) as b",
};

/// Locks scores in the order of the rows, each a [`Key`]. An absent one gets a row without a place, which the transaction changes or
/// deletes.
const LOCK: Sql = Sql {
    sqlite: "insert into board_scores (namespace, board, owner, period, bucket, score, at)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, r.value ->> 4, 0, 0 from json_each($1) as r where true
             on conflict (namespace, board, owner, period, bucket) do update set at = board_scores.at
             returning *",
    postgres: "insert into board_scores (namespace, board, owner, period, bucket, score, at)
               select r.v ->> 0, r.v ->> 1, r.v ->> 2, (r.v ->> 3)::bigint, r.v ->> 4, 0, 0
               from jsonb_array_elements($1::jsonb) with ordinality as r (v, no) order by no
               on conflict (namespace, board, owner, period, bucket) do update set at = board_scores.at
               returning *",
};

/// Each row `[namespace, board, owner, period, bucket, score, at, data, place]`.
const WRITE: Sql = Sql {
    sqlite: "insert into board_scores (namespace, board, owner, period, bucket, score, at, data, place)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, r.value ->> 4, r.value ->> 5, r.value ->> 6,
                 r.value ->> 7, unhex(r.value ->> 8)
             from json_each($1) as r where true
             on conflict (namespace, board, owner, period, bucket) do update
             set score = excluded.score, at = excluded.at, data = excluded.data, place = excluded.place",
    postgres: "insert into board_scores (namespace, board, owner, period, bucket, score, at, data, place)
               select r.v ->> 0, r.v ->> 1, r.v ->> 2, (r.v ->> 3)::bigint, r.v ->> 4, (r.v ->> 5)::bigint, (r.v ->> 6)::bigint,
                   r.v ->> 7, decode(r.v ->> 8, 'hex')
               from jsonb_array_elements($1::jsonb) as r (v)
               on conflict (namespace, board, owner, period, bucket) do update
               set score = excluded.score, at = excluded.at, data = excluded.data, place = excluded.place",
};

/// Each row a [`Key`].
const DELETE: Sql = Sql {
    sqlite: "delete from board_scores where rowid in (
                 select s.rowid from json_each($1) as r cross join board_scores s
                 where s.namespace = r.value ->> 0 and s.board = r.value ->> 1 and s.owner = r.value ->> 2
                     and s.period = r.value ->> 3 and s.bucket = r.value ->> 4)",
    postgres: "delete from board_scores where ctid = any (array(
                   select s.ctid from jsonb_array_elements($1::jsonb) as r (v), lateral (
                       select ctid from board_scores
                       where namespace = r.v ->> 0 and board = r.v ->> 1 and owner = r.v ->> 2
                           and period = (r.v ->> 3)::bigint and bucket = r.v ->> 4 limit 1) as s))",
};

/// The operation `submit`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Submit {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    board: String,
    pub(super) owner: String,
    score: i64,
    bucket: Option<String>,
    data: Option<Json>,
}

/// A namespace, a board, an owner, a period and a bucket.
type Key = (String, String, String, i64, String);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Score {
    score: i64,
    at_ms: i64,
    data: Option<String>,
    place: Vec<u8>,
}

/// The locked scores of a transaction.
pub(super) struct Scores {
    boards: BTreeMap<(String, String), Board>,
    /// As they were when they were locked.
    stored: BTreeMap<Key, Option<Score>>,
    draft: Draft<Key, Option<Score>>,
}

impl Submit {
    pub(super) fn read(json: &str) -> Result<Self, Rejection> {
        let submit: Self = op::read(json)?;
        boards::check_name(&submit.board)?;
        boards::check_owner(&submit.owner)?;
        boards::check_bucket(submit.bucket())?;
        op::check_whole("a score", submit.score)?;
        if (submit.data.as_ref()).is_some_and(|data| data.get().len() > DATA_BYTES_MAX) {
            let message = format!("the data of a score is at most {DATA_BYTES_MAX} bytes of JSON");
            return Err(Rejection::invalid(message));
        }
        Ok(submit)
    }

    fn bucket(&self) -> &str {
        self.bucket.as_deref().unwrap_or_default()
    }

    fn key_in(&self, board: &Board, commit: &Commit) -> Key {
        let period = board.ranking_at(self.bucket(), time_of(commit, board)).period();
        let (namespace, name) = (board.namespace.clone(), board.name.clone());
        (namespace, name, self.owner.clone(), period, self.bucket().to_owned())
    }
}

impl SeenScore {
    fn key_in(&self, commit: &Commit) -> Key {
        let seen = self.clone();
        (
            commit.namespace.clone(),
            seen.board,
            seen.owner,
            seen.period,
            seen.bucket,
        )
    }
}

/// The time of a commit, however long it has waited. A node whose clock is ahead must not write to a period that nobody can read yet.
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
    pub(super) async fn lock(transaction: &mut Transaction, commits: &[&Commit]) -> Result<Self, StoreError> {
        let mut names = BTreeSet::new();
        for commit in commits {
            names.extend(submits(commit).map(|submit| (&commit.namespace, &submit.board)));
            names.extend(reads(commit).map(|seen| (&commit.namespace, &seen.board)));
        }
        let mut boards = BTreeMap::new();
        if !names.is_empty() {
            for row in transaction.rows(&BOARDS, vec![Arg::list(names)]).await? {
                let board = board_of(&row)?;
                boards.insert((board.namespace.clone(), board.name.clone()), board);
            }
        }
        let mut stored = BTreeMap::new();
        for commit in commits {
            for submit in submits(commit) {
                let board = boards.get(&(commit.namespace.clone(), submit.board.clone()));
                stored.extend(board.map(|board| (submit.key_in(board, commit), None)));
            }
            stored.extend(reads(commit).map(|seen| (seen.key_in(commit), None)));
        }
        if !stored.is_empty() {
            for row in transaction.rows(&LOCK, vec![Arg::list(stored.keys())]).await? {
                let Some(place) = row.get("place")? else { continue };
                let (namespace, board) = (row.get("namespace")?, row.get("board")?);
                let key = (
                    namespace,
                    board,
                    row.get("owner")?,
                    row.get("period")?,
                    row.get("bucket")?,
                );
                let score = Score {
                    score: row.get("score")?,
                    at_ms: row.get("at")?,
                    data: row.get("data")?,
                    place,
                };
                stored.insert(key, Some(score));
            }
        }
        let draft = stored.clone().into();
        Ok(Self { boards, stored, draft })
    }

    pub(super) fn holds(&self, commit: &Commit, seen: &SeenScore) -> bool {
        let board = self.boards.get(&(commit.namespace.clone(), seen.board.clone()));
        let held = self.draft.rows()[&seen.key_in(commit)].as_ref().map(|held| held.score);
        board.is_some_and(|board| held.or(board.definition.initial) == seen.score)
    }

    pub(super) fn apply(&mut self, commit: &Commit, submit: &Submit) -> Result<Value, Rejection> {
        let Some(board) = self.boards.get(&(commit.namespace.clone(), submit.board.clone())) else {
            return Err(boards::not_found(&commit.namespace, &submit.board));
        };
        let key = submit.key_in(board, commit);
        let held = self.draft.rows()[&key].as_ref().map(|held| (held.score, held.at_ms));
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
            data: submit.data.as_ref().map(|data| data.get().to_owned()),
            place: ranking.place(score, at_ms, &submit.owner),
        };
        self.draft.set(key, Some(kept));
        Ok(json!({ "score": score }))
    }

    pub(super) fn keep(&mut self) {
        self.draft.keep();
    }

    pub(super) fn undo(&mut self) {
        self.draft.undo();
    }

    pub(super) async fn write(
        self,
        transaction: &mut Transaction,
        erased: &Excluded,
        news: &mut News,
    ) -> Result<(), StoreError> {
        let (mut changed, mut absent, mut moves) = (Vec::new(), Vec::new(), Vec::new());
        for (key @ (namespace, board, owner, period, bucket), score) in self.draft.rows() {
            let was = self.stored[key].as_ref();
            let score = if erased.has(owner) { was } else { score.as_ref() };
            let Some(
                now @ Score {
                    score,
                    at_ms,
                    data,
                    place,
                },
            ) = score
            else {
                absent.push(key);
                continue;
            };
            if was != Some(now) {
                changed.push((namespace, board, owner, period, bucket, score, at_ms, data, hex(place)));
            }
            if was.map(|was| &was.place) != Some(place) {
                moves.extend(was.map(|was| (was.place.clone(), -1)));
                moves.push((place.clone(), 1));
            }
        }
        if !changed.is_empty() {
            transaction.change(&WRITE, vec![Arg::list(changed)]).await?;
        }
        if !absent.is_empty() {
            transaction.change(&DELETE, vec![Arg::list(absent)]).await?;
        }
        news.scores_moved |= !moves.is_empty();
        write_moves(transaction, &moves).await
    }
}
