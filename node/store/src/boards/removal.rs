//! Removes scores, a bounded number in each transaction: those of an owner, of old periods, or of a whole board.
//!
//! A removal skips the scores that a commit has locked, and says that some are left. So it never waits for a commit, and cannot deadlock
//! with one.

use std::ops::Range;

use rookery_boxed::boxed;
use rookery_rules::boards::place;
use serde::{Deserialize, Serialize};

use super::bans::placed;
use super::definitions::ANY_SCORE;
use super::{Board, Ranking, write_moves};
use crate::sql::{Arg, Sql, Transaction, args};
use crate::{News, Store, StoreError};

/// The maximum number of scores that one transaction removes.
const REMOVED_AT_ONCE: u32 = 1_000;

/// The outcome of one step of a removal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removal {
    pub removed: u64,
    /// Whether scores are left for another step.
    pub more: bool,
}

/// Builds a statement that deletes the scores selected by the given SQL fragments (the `where` clause and what follows it).
macro_rules! remove {
    ($($which:expr),*) => {
        Sql {
            sqlite: concat!("delete from board_scores where rowid in (select rowid from board_scores ", $($which),*, ") returning place"),
            postgres: concat!(
                "delete from board_scores where ctid = any (array(select ctid from board_scores ",
                $($which),*,
                " for update skip locked)) returning place"
            ),
        }
    };
}

/// Expands to a `where` clause that selects owner $3's scores in period $4 and bucket $5. A null period or bucket matches all.
macro_rules! of_owner {
    () => {
        "where namespace = $1 and board = $2 and owner = $3 and period = coalesce($4, period) and bucket = coalesce($5, bucket)"
    };
}

const REMOVE_RANGE: Sql =
    remove!("where place >= (select $1) and place < (select $2) order by place limit (select $3)");
const REMOVE_OWNER: Sql = remove!(of_owner!(), " order by period limit (select $6)");
const ANY_OF_OWNER: Sql = Sql::both(concat!(
    "select 1 from board_scores ",
    of_owner!(),
    " order by period limit 1"
));

#[boxed]
impl Store {
    /// Removes a batch of an owner's scores from a leaderboard. `period` and `bucket` narrow the removal, and `None` means all.
    pub async fn remove_scores(
        &self,
        board: &Board,
        owner: &str,
        period: Option<&Ranking<'_>>,
        bucket: Option<&str>,
    ) -> Result<Removal, StoreError> {
        let period = period.map(|ranking| ranking.period);
        let which = args![board.namespace.as_str(), board.name.as_str(), owner, period, bucket];
        self.remove_of_owner(which).await
    }

    #[near]
    async fn remove_of_owner(&self, which: Vec<Arg>) -> Result<Removal, StoreError> {
        let removal = self.write("remove_scores", async |transaction| {
            remove(transaction, &REMOVE_OWNER, &ANY_OF_OWNER, which).await
        });
        self.noted(removal.await)
    }

    /// Removes scores of a board, whatever their period and bucket.
    #[near]
    pub async fn clear_board(&self, board: &Board) -> Result<Removal, StoreError> {
        let which = bounds(place::of_board(&board.namespace, &board.name));
        let removal = self.write("remove_scores", async |transaction| {
            remove(transaction, &REMOVE_RANGE, &ANY_SCORE, which).await
        });
        self.noted(removal.await)
    }

    /// Removes scores of the periods that a board no longer keeps.
    #[near]
    pub async fn sweep_board(&self, board: &Board) -> Result<Removal, StoreError> {
        let Some(expired) = board.expired() else {
            return Ok(Removal::default());
        };
        let aside = |place| placed(&board.namespace, &board.name, place, true);
        let of_banned = aside(&expired.start)..aside(&expired.end);
        for which in [expired, of_banned].map(bounds) {
            if !self.read("sweep", &ANY_SCORE, which.clone()).await?.is_empty() {
                let removal = self.write_by_age("sweep", async |transaction| {
                    remove(transaction, &REMOVE_RANGE, &ANY_SCORE, which).await
                });
                return self.noted(removal.await);
            }
        }
        Ok(Removal::default())
    }

    fn noted(&self, removal: Result<Removal, StoreError>) -> Result<Removal, StoreError> {
        let news = News {
            scores_moved: removal.as_ref().is_ok_and(|removal| removal.removed > 0),
            ..News::default()
        };
        news.send(&self.inner.news);
        removal
    }
}

fn bounds(places: Range<Vec<u8>>) -> Vec<Arg> {
    args![places.start, places.end]
}

/// Runs `statement` to delete a batch of scores, with the batch limit as its last argument, and `any_left` to check for more.
async fn remove(
    transaction: &mut Transaction,
    statement: &Sql,
    any_left: &Sql,
    which: Vec<Arg>,
) -> Result<Removal, StoreError> {
    let limited = [which.clone(), args![REMOVED_AT_ONCE]].concat();
    let mut moves = Vec::new();
    for row in transaction.rows(statement, limited).await? {
        moves.push((row.get("place")?, -1));
    }
    write_moves(transaction, &moves).await?;
    Ok(Removal {
        removed: moves.len() as u64,
        more: transaction.row(any_left, which).await?.is_some(),
    })
}
