//! Counts the scores between two places (sort keys) without reading them all, which is what a rank needs.
//!
//! Marks divide the places of all boards into stretches of about a thousand scores, and each mark stores the size of its stretch. A writer
//! never updates a mark, so no row is hot. Instead it inserts a move (a delta row) for each place that a score takes or leaves. One node at
//! a time folds the moves into the marks, splits stretches that have grown and merges those that have shrunk.
//!
//! Invariant: in every snapshot, a mark's size plus the moves in its stretch is the number of scores in its stretch. So a count is exact
//! whenever folding happens, and whatever the scores are. Only its cost depends on the folding, and that is bounded: with too many moves
//! the first [`COUNTED_MAX`] scores are counted one by one, and a count beyond them is an estimate.
//!
//! The statements' bounds and limits are subqueries, which hides them from PostgreSQL's planner. It would assume that a new period is
//! empty, since its statistics lack it, and would sort the whole period.

use std::collections::BTreeMap;

use rookery_boxed::boxed;
use serde::{Deserialize, Serialize};

use super::Board;
use super::bans::ranked;
use crate::sql::{Arg, Row, Sql, Transaction, args};
use crate::{Store, StoreError};

/// Ranks up to this one are always exact. Higher ones may be estimates.
pub const RANK_EXACT_MAX: u64 = 10_000;

/// The most scores that are counted one by one: enough for the exact ranks, plus the page that may precede a player ranked beyond them.
const COUNTED_MAX: i64 = 10_100;

/// The target number of scores in a stretch (a range of scores with a stored count). A rank query reads one stored count per stretch and
/// the scores of two stretches, which for a million scores are about equally many rows.
const STRETCH: i64 = 1_000;
const STRETCH_MIN: i64 = STRETCH / 4;
const STRETCH_MAX: i64 = STRETCH * 2;

/// The most logged score changes (moves) that one transaction folds into the stored counts. On SQLite it blocks all other writers.
const FOLDED_AT_ONCE: u32 = 1_000;
const SPLITS_AT_ONCE: usize = 4;

/// The sort key of the first mark (the start of a counted range of scores). It precedes all scores and is never removed.
const ORIGIN: &[u8] = &[0];

/// Builds the `with` clause of a statement whose table `ahead` counts the scores from the sort key $1 up to the sort key that `$anchor`
/// selects. `$anchor` may select no row. 10100 is [`COUNTED_MAX`], and 5000 moves are what a node folds in about a tenth of a second.
macro_rules! counting {
    ($anchor:literal) => {
        concat!(
            "with anchor as materialized (",
            $anchor,
            "),
             nearest as materialized (
                 select place,
                     (select m.place from board_marks m where m.place >= (select $1) order by m.place limit 1) as low,
                     (select m.place from board_marks m where m.place <= anchor.place order by m.place desc limit 1) as high
                 from anchor),
             marked as materialized (
                 select case when low < high then low else place end as low, case when low < high then high else place end as high
                 from nearest),
             moved as materialized (
                 select count(*) as moves, coalesce(sum(change), 0) as total from (
                     select change from board_moves where place >= (select low from marked) and place < (select high from marked)
                     order by place limit (select 5000)) as m),
             ahead as materialized (
                 select cast(total
                         + (select coalesce(sum(size), 0) from board_marks
                            where place >= (select low from marked) and place < (select high from marked))
                         + (select count(*) from (
                                select 1 from board_scores where place >= (select $1) and place < (select low from marked)
                                order by place limit (select 10100)) as s)
                         + (select count(*) from (
                                select 1 from board_scores where place >= (select high from marked) and place < (select place from anchor)
                                order by place limit (select 10100)) as s)
                         as bigint) as by_marks,
                     case when moves = 5000 then (select count(*) from (
                         select 1 from board_scores where place >= (select $1) and place < (select place from anchor)
                         order by place limit (select 10100)) as s) end as by_scores
                 from moved) "
        )
    };
}
pub(super) use counting;

const COUNT: Sql = Sql::both(concat!(counting!("select $2 as place"), "select * from ahead"));

/// Inserts moves (logged changes to the count of scores at a sort key). Each input row is `[place, change]`.
const INSERT_MOVES: Sql = Sql {
    sqlite: "insert into board_moves (place, tag, change) select unhex(r.value ->> 0), $2, r.value ->> 1 from json_each($1) as r",
    postgres: "insert into board_moves (place, tag, change)
               select decode(r.v ->> 0, 'hex'), $2, (r.v ->> 1)::bigint from jsonb_array_elements($1::jsonb) as r (v)",
};

/// Takes the lock for folding score changes into the stored counts. Returns no row while another node holds it.
const LOCK: Sql = Sql {
    sqlite: "select 1 from board_marks where place = $1",
    postgres: "select 1 from board_marks where place = $1 for update skip locked",
};

/// Deletes at most $2 moves (logged score changes), from the sort key $1 on. Returns each with the mark of its counted range.
const TAKE_MOVES: Sql = Sql {
    sqlite: "delete from board_moves where (place, tag) in (select place, tag from board_moves where place >= $1 order by place limit $2)
             returning place, change,
                 (select m.place from board_marks m where m.place <= board_moves.place order by m.place desc limit 1) as mark",
    postgres: "delete from board_moves
               where ctid = any (array(select ctid from board_moves where place >= (select $1) order by place limit (select $2)))
               returning place, change,
                   (select m.place from board_marks m where m.place <= board_moves.place order by m.place desc limit 1) as mark",
};

/// Adds to the score counts stored in marks, creating marks that are missing. Each input row is `[place, change]`.
const ADD: Sql = Sql {
    sqlite: "insert into board_marks (place, size) select unhex(r.value ->> 0), r.value ->> 1 from json_each($1) as r where true
             on conflict (place) do update set size = board_marks.size + excluded.size returning place, size",
    postgres: "insert into board_marks (place, size)
               select decode(r.v ->> 0, 'hex'), (r.v ->> 1)::bigint from jsonb_array_elements($1::jsonb) as r (v)
               on conflict (place) do update set size = board_marks.size + excluded.size returning place, size",
};

/// Finds where to split a counted range: the sort key that is $2 scores after the mark $1. Also returns the sum of the unfolded moves
/// between the two, and the next mark.
const CUT: Sql = Sql::both(
    "with cut as materialized (
         select place from board_scores where place >= (select $1) order by place limit 1 offset (select $2))
     select place,
         (select cast(coalesce(sum(change), 0) as bigint) from board_moves m where m.place >= (select $1) and m.place < cut.place) as moved,
         (select m.place from board_marks m where m.place > (select $1) order by m.place limit 1) as next_mark
     from cut",
);

const DELETE_MARKS: Sql = Sql {
    sqlite: "delete from board_marks where place in (select unhex(value) from json_each($1))",
    postgres: "delete from board_marks
               where place = any (array(select decode(v, 'hex') from jsonb_array_elements_text($1::jsonb) as r (v)))",
};

/// The result of folding one batch of logged score changes into the stored rank counts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Folded {
    pub moves: u64,
    /// The sort key at which to continue folding. `None` if the end was reached, or another node is folding.
    pub next: Option<Vec<u8>>,
}

#[boxed]
impl Store {
    /// Whether any logged score change (move) is waiting to be folded into the rank counts.
    pub async fn has_moves(&self) -> Result<bool, StoreError> {
        Ok(self.board_work().await?.has_moves)
    }

    /// Folds a bounded batch of logged score changes into the stored rank counts, from the sort key `from`, or the start if it is empty.
    #[near]
    pub async fn fold_moves(&self, from: &[u8]) -> Result<Folded, StoreError> {
        self.write("fold_scores", async |transaction| fold(transaction, from).await)
            .await
    }

    /// Counts the scores of a board, in all its periods and buckets, but not those of banned players.
    pub async fn count_scores(&self, board: &Board) -> Result<u64, StoreError> {
        let places = ranked(&board.namespace, &board.name);
        let rows = self.read("read_scores", &COUNT, args![places.start, places.end]);
        rows.await?.first().map_or(Ok(0), ahead)
    }
}

/// Reads the count from a row that has the columns of `ahead`.
pub(super) fn ahead(row: &Row) -> Result<u64, StoreError> {
    let by_marks: i64 = row.get("by_marks")?;
    let count = match row.get::<Option<i64>>("by_scores")? {
        None => by_marks,
        Some(counted) if counted < COUNTED_MAX => counted,
        Some(counted) => counted.max(by_marks),
    };
    Ok(count.max(0) as u64)
}

/// Logs that scores have taken or left these sort keys, in the transaction that changes the scores. No sort key may occur twice.
pub(crate) async fn write_moves(transaction: &mut Transaction, moves: &[(Vec<u8>, i64)]) -> Result<(), StoreError> {
    if !moves.is_empty() {
        let rows = Arg::list(moves.iter().map(|(place, change)| (hex::encode(place), change)));
        let tag: i64 = rand::random();
        transaction.change(&INSERT_MOVES, vec![rows, tag.into()]).await?;
    }
    Ok(())
}

async fn fold(transaction: &mut Transaction, from: &[u8]) -> Result<Folded, StoreError> {
    if transaction.row(&LOCK, args![ORIGIN.to_vec()]).await?.is_none() {
        return Ok(Folded::default());
    }
    let from = from.max(ORIGIN).to_vec();
    let taken = transaction.rows(&TAKE_MOVES, args![from, FOLDED_AT_ONCE]).await?;
    let (mut changes, mut last) = (BTreeMap::<Vec<u8>, i64>::new(), Vec::new());
    for row in &taken {
        *changes.entry(row.get("mark")?).or_default() += row.get::<i64>("change")?;
        last = last.max(row.get("place")?);
    }
    if !changes.is_empty() {
        let sizes = add(transaction, changes).await?;
        even_out(transaction, sizes).await?;
    }
    Ok(Folded {
        moves: taken.len() as u64,
        next: (taken.len() == FOLDED_AT_ONCE as usize).then_some(last),
    })
}

/// Adds `changes` to the score counts stored in marks, and returns those marks with their new counts.
async fn add(
    transaction: &mut Transaction,
    changes: BTreeMap<Vec<u8>, i64>,
) -> Result<Vec<(Vec<u8>, i64)>, StoreError> {
    let rows = Arg::list(changes.iter().map(|(place, change)| (hex::encode(place), change)));
    let rows = transaction.rows(&ADD, vec![rows]).await?;
    let mark = |row: &Row| Ok((row.get("place")?, row.get("size")?));
    rows.iter().map(mark).collect()
}

/// Rebalances these counted ranges of scores: splits the large ones, and merges the small ones into their predecessors.
async fn even_out(transaction: &mut Transaction, sizes: Vec<(Vec<u8>, i64)>) -> Result<(), StoreError> {
    let (mut moves, mut joined, mut splits) = (Vec::new(), Vec::new(), 0);
    for (mark, size) in sizes {
        if size < STRETCH_MIN && mark != ORIGIN {
            // Its size becomes a move, which then lies in the stretch before it.
            joined.push(hex::encode(&mark));
            moves.push((mark, size));
            continue;
        }
        let mut rest = Some((mark, size));
        while let Some((mark, size)) = rest.take().filter(|(_, size)| *size > STRETCH_MAX) {
            if splits == SPLITS_AT_ONCE {
                // A move of nothing brings a later fold back here.
                moves.push((mark, 0));
                break;
            }
            splits += 1;
            rest = split(transaction, mark, size).await?;
        }
    }
    if !joined.is_empty() {
        transaction.change(&DELETE_MARKS, vec![Arg::list(joined)]).await?;
    }
    write_moves(transaction, &moves).await
}

/// Splits the first [`STRETCH`] scores off a counted range. Returns the start key and size of the remainder, or `None` if so many scores
/// have left the range meanwhile that nothing remains.
async fn split(transaction: &mut Transaction, mark: Vec<u8>, size: i64) -> Result<Option<(Vec<u8>, i64)>, StoreError> {
    let Some(row) = transaction.row(&CUT, args![mark.clone(), STRETCH]).await? else {
        return Ok(None);
    };
    let cut: Vec<u8> = row.get("place")?;
    if row.get::<Option<Vec<u8>>>("next_mark")?.is_some_and(|next| next <= cut) {
        return Ok(None);
    }
    let rest = size - (STRETCH - row.get::<i64>("moved")?);
    add(transaction, [(mark, -rest), (cut.clone(), rest)].into()).await?;
    Ok(Some((cut, rest)))
}
