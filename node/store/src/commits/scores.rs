//! Locks and writes the scores of commits. A transaction locks only the scores that it names, and shares its lock on their boards'
//! definitions, so commits to one board wait for each other only where they have an owner in common.

use std::collections::{BTreeMap, BTreeSet};

use rookery_rules::commit::Commit;
use rookery_rules::scores::{Key, Score, Scores};

use super::News;
use crate::StoreError;
use crate::boards::bans::{bans, placed};
use crate::boards::{board_of, write_moves};
use crate::sanctions::in_force;
use crate::sql::{Arg, Row, Sql, Transaction};
use crate::tombstones::Excluded;

/// Reads leaderboard definitions, with a shared lock that keeps them from changing. Each input row is `[namespace, board]`.
const BOARDS: Sql = Sql {
    sqlite: "select b.*, (select now_ms from clock) as now_ms
             from json_each($1) as r cross join boards b on b.namespace = r.value ->> 0 and b.board = r.value ->> 1",
    postgres:
        "select b.*, (select now_ms from clock) as now_ms from jsonb_array_elements($1::jsonb) as r (v), lateral (
                   select * from boards where namespace = r.v ->> 0 and board = r.v ->> 1 for key share) as b",
};

/// Locks scores in the order of the input rows, each a [`Key`]. A missing score gets a placeholder row without a sort key (`place`), which
/// the transaction later updates or deletes.
const LOCK: Sql = Sql {
    sqlite: concat!(
        "insert into board_scores (namespace, board, owner, period, bucket, score, at)
         select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, r.value ->> 4, 0, 0 from json_each($1) as r where true
         on conflict (namespace, board, owner, period, bucket) do update set at = board_scores.at
         returning *, ",
        bans!("board_scores.owner")
    ),
    postgres: concat!(
        "insert into board_scores (namespace, board, owner, period, bucket, score, at)
         select r.v ->> 0, r.v ->> 1, r.v ->> 2, (r.v ->> 3)::bigint, r.v ->> 4, 0, 0
         from jsonb_array_elements($1::jsonb) with ordinality as r (v, no) order by no
         on conflict (namespace, board, owner, period, bucket) do update set at = board_scores.at
         returning *, ",
        bans!("board_scores.owner")
    ),
};

/// Inserts or updates scores. Each input row is `[namespace, board, owner, period, bucket, score, at, data, place]`.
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

/// Deletes scores. Each input row is a [`Key`].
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

/// Scores as they were when they were locked.
#[derive(Default)]
pub(super) struct Stored {
    scores: BTreeMap<Key, Option<Score>>,
    /// The owners of the locked scores who are banned.
    banned: BTreeSet<String>,
}

impl Stored {
    /// Adds a score that a function has listed, unless it is locked.
    pub(super) fn load(&mut self, row: &Row, scores: &mut Scores) -> Result<(), StoreError> {
        if let Some((key, score)) = score_of(row)? {
            scores.draft.load(key.clone(), Some(score.clone()));
            self.scores.entry(key).or_insert(Some(score));
        }
        Ok(())
    }

    /// Returns the score with its sort key (`place`) set outside the ranking if its owner is banned, and inside it otherwise.
    fn placed(&self, (namespace, board, owner, ..): &Key, score: &Score) -> Score {
        Score {
            place: placed(namespace, board, &score.place, self.banned.contains(owner)),
            ..score.clone()
        }
    }
}

pub(super) async fn lock(transaction: &mut Transaction, commits: &[&Commit]) -> Result<(Scores, Stored), StoreError> {
    let (names, mut scores) = (Scores::boards_of(commits), Scores::default());
    if !names.is_empty() {
        for row in transaction.rows(&BOARDS, vec![Arg::list(names)]).await? {
            let board = board_of(&row)?;
            scores
                .boards
                .insert((board.namespace.clone(), board.name.clone()), board);
        }
    }
    let stored = lock_scores(transaction, scores.named_by(commits)).await?;
    scores.draft = stored.scores.clone().into();
    Ok((scores, stored))
}

/// Locks and reads the scores with the given keys. The caller passes `None` as each value, and scores that exist are filled in.
async fn lock_scores(
    transaction: &mut Transaction,
    scores: BTreeMap<Key, Option<Score>>,
) -> Result<Stored, StoreError> {
    let mut stored = Stored {
        scores,
        ..Stored::default()
    };
    if !stored.scores.is_empty() {
        for row in transaction.rows(&LOCK, vec![Arg::list(stored.scores.keys())]).await? {
            if row.unsigned("bans")? > 0 {
                stored.banned.insert(row.get("owner")?);
            }
            stored
                .scores
                .extend(score_of(&row)?.map(|(key, score)| (key, Some(score))));
        }
    }
    Ok(stored)
}

/// Decodes a row of `board_scores`. `None` for a placeholder.
fn score_of(row: &Row) -> Result<Option<(Key, Score)>, StoreError> {
    let Some(place) = row.get("place")? else {
        return Ok(None);
    };
    let (namespace, board, owner) = (row.get("namespace")?, row.get("board")?, row.get("owner")?);
    let key = (namespace, board, owner, row.get("period")?, row.get("bucket")?);
    let score = Score {
        score: row.get("score")?,
        at_ms: row.get("at")?,
        data: row.get("data")?,
        place,
    };
    Ok(Some((key, score)))
}

/// Moves scores out of or back into their rankings, by whether their owners are banned. A commit does so for the scores it changes.
pub(crate) async fn settle(transaction: &mut Transaction, keys: Vec<Key>, news: &mut News) -> Result<(), StoreError> {
    let owners = keys.iter().map(|(_, _, owner, ..)| owner.clone()).collect();
    let erased = Excluded::erased(transaction, owners).await?;
    let stored = lock_scores(transaction, keys.into_iter().map(|key| (key, None)).collect()).await?;
    let mut settled = stored.scores.clone();
    for (key, score) in &mut settled {
        *score = score.as_ref().map(|score| stored.placed(key, score));
    }
    let scores = Scores {
        draft: settled.into(),
        ..Scores::default()
    };
    write(transaction, (scores, stored), &erased, news).await
}

pub(super) async fn write(
    transaction: &mut Transaction,
    (scores, stored): (Scores, Stored),
    erased: &Excluded,
    news: &mut News,
) -> Result<(), StoreError> {
    let (mut changed, mut absent, mut moves) = (Vec::new(), Vec::new(), Vec::new());
    for (key @ (namespace, board, owner, period, bucket), score) in scores.draft.rows() {
        let was = stored.scores[key].as_ref();
        let now = match if erased.has(owner) { was } else { score.as_ref() } {
            None => {
                absent.push(key);
                continue;
            }
            Some(score) if was == Some(score) => continue,
            Some(score) => stored.placed(key, score),
        };
        if was.map(|was| &was.place) != Some(&now.place) {
            moves.extend(was.map(|was| (was.place.clone(), -1)));
            moves.push((now.place.clone(), 1));
        }
        let (score, at_ms, data, place) = (now.score, now.at_ms, now.data, hex::encode(&now.place));
        changed.push((namespace, board, owner, period, bucket, score, at_ms, data, place));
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
