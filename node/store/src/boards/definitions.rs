//! Stores the definitions of leaderboards. They are written in the transaction that makes a module version current. If that version no
//! longer declares a board, the definition stays, because older versions may still submit to it.
//!
//! Invariant: `keep`, `order` and `period` change only while a board has no score. A commit holds a shared lock on the definitions that it
//! uses, and a change looks for scores after it has locked the definition.

use std::collections::BTreeMap;

use rookery_boxed::boxed;
use rookery_rules::boards::place;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{Board, Definition, Period};
use crate::sql::{Arg, Row, Sql, Transaction, args};
use crate::{Store, StoreError};

/// The maximum number of leaderboards in one namespace.
pub const BOARDS_MAX: usize = 1_000;

/// The boards that a module declares, in its namespace.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Definitions {
    pub namespace: String,
    pub boards: BTreeMap<String, Definition>,
}

/// Why a module's boards were not defined. Nothing was written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum BoardRefusal {
    /// The board has scores that were kept under another definition.
    Contradicts { board: String, stored: Definition },
    /// The namespace would have more than [`BOARDS_MAX`].
    TooMany,
}

macro_rules! read {
    ($rest:literal) => {
        Sql::both(concat!(
            "select namespace, board, keep, ordering, period, initial, (select now_ms from clock) as now_ms from boards ",
            $rest
        ))
    };
}

const READ: Sql = read!("where namespace = $1 and board = $2");
const READ_NAMESPACE: Sql = read!("where namespace = $1");
const LIST: Sql = read!("");

/// Locks a leaderboard's definition, which waits for all running commits that use the board.
const LOCK: Sql = Sql {
    sqlite: "select 1 from boards where namespace = $1 and board = $2",
    postgres: "select 1 from boards where namespace = $1 and board = $2 for update",
};

pub(super) const ANY_SCORE: Sql = Sql::both(
    "select place from board_scores where place >= (select $1) and place < (select $2) order by place limit 1",
);

const INSERT: Sql = Sql::both(
    "insert into boards (namespace, board, keep, ordering, period, initial) values ($1, $2, $3, $4, $5, $6)
     on conflict do nothing",
);

const UPDATE: Sql = Sql::both(
    "update boards set keep = $3, ordering = $4, period = $5, initial = $6 where namespace = $1 and board = $2",
);

const UPDATE_INITIAL: Sql = Sql::both("update boards set initial = $3 where namespace = $1 and board = $2");

const DELETE: Sql = Sql::both("delete from boards where namespace = $1 and board = $2");

#[boxed]
impl Store {
    /// Returns a board, with the database's time.
    #[near]
    pub async fn find_board(&self, namespace: &str, name: &str) -> Result<Option<Board>, StoreError> {
        let rows = self.read("read_board", &READ, args![namespace, name]).await?;
        rows.first().map(board_of).transpose()
    }

    /// Returns all boards, by namespace and name.
    pub async fn list_boards(&self) -> Result<Vec<Board>, StoreError> {
        let rows = self.read("read_board", &LIST, args![]).await?;
        let mut boards = rows.iter().map(board_of).collect::<Result<Vec<_>, _>>()?;
        boards.sort_by(|a, b| (&a.namespace, &a.name).cmp(&(&b.namespace, &b.name)));
        Ok(boards)
    }

    /// Stores the definitions of the given leaderboards that do not exist yet. Existing definitions are left unchanged.
    #[near]
    pub async fn add_boards(&self, definitions: &Definitions) -> Result<(), StoreError> {
        self.write("write_board", async |transaction| {
            for (name, definition) in &definitions.boards {
                let columns = columns(&definitions.namespace, name, definition);
                transaction.change(&INSERT, columns).await?;
            }
            Ok(())
        })
        .await
    }

    /// Removes the definition of a board that has no score. Returns whether the board is gone.
    #[near]
    pub async fn forget_board(&self, namespace: &str, name: &str) -> Result<bool, StoreError> {
        self.write("write_board", async |transaction| {
            let is_empty = lock_if_empty(transaction, namespace, name).await?;
            if is_empty {
                transaction.change(&DELETE, args![namespace, name]).await?;
            }
            Ok(is_empty)
        })
        .await
    }
}

/// Writes a module's definitions, all or none.
pub(crate) async fn define(
    transaction: &mut Transaction,
    definitions: &Definitions,
) -> Result<Result<(), BoardRefusal>, StoreError> {
    let (namespace, boards) = (definitions.namespace.as_str(), &definitions.boards);
    if boards.is_empty() {
        return Ok(Ok(()));
    }
    let mut stored = BTreeMap::new();
    for row in transaction.rows(&READ_NAMESPACE, args![namespace]).await? {
        let board = board_of(&row)?;
        stored.insert(board.name, board.definition);
    }
    let added = boards.keys().filter(|name| !stored.contains_key(*name)).count();
    if added > 0 && stored.len() + added > BOARDS_MAX {
        return Ok(Err(BoardRefusal::TooMany));
    }
    let mut writes = Vec::new();
    for (name, definition) in boards {
        match stored.get(name) {
            None => writes.push((INSERT, columns(namespace, name, definition))),
            Some(stored) if stored == definition => {}
            Some(stored) if stored.agrees_with(definition) => {
                writes.push((UPDATE_INITIAL, args![namespace, name.as_str(), definition.initial]));
            }
            Some(&stored) => {
                if !lock_if_empty(transaction, namespace, name).await? {
                    let board = name.clone();
                    return Ok(Err(BoardRefusal::Contradicts { board, stored }));
                }
                writes.push((UPDATE, columns(namespace, name, definition)));
            }
        }
    }
    for (statement, args) in writes {
        transaction.change(&statement, args).await?;
    }
    Ok(Ok(()))
}

/// Returns whether a leaderboard has no scores. If so, its definition stays locked, so no score can be added until the transaction ends.
async fn lock_if_empty(transaction: &mut Transaction, namespace: &str, name: &str) -> Result<bool, StoreError> {
    let places = place::of_board(namespace, name);
    let places = args![places.start, places.end];
    // The commits of a board that is in use are not held up.
    if transaction.row(&ANY_SCORE, places.clone()).await?.is_some() {
        return Ok(false);
    }
    transaction.rows(&LOCK, args![namespace, name]).await?;
    Ok(transaction.row(&ANY_SCORE, places).await?.is_none())
}

fn columns(namespace: &str, name: &str, definition: &Definition) -> Vec<Arg> {
    args![
        namespace,
        name,
        definition.keep.as_str(),
        definition.order.as_str(),
        definition.period.map(Period::as_str),
        definition.initial,
    ]
}

/// Reads a row of `boards` that also has `now_ms`.
pub(crate) fn board_of(row: &Row) -> Result<Board, StoreError> {
    Ok(Board {
        namespace: row.get("namespace")?,
        name: row.get("board")?,
        definition: Definition {
            keep: word(row, "keep")?,
            order: word(row, "ordering")?,
            period: word(row, "period")?,
            initial: row.get("initial")?,
        },
        now_ms: row.get("now_ms")?,
    })
}

fn word<T: DeserializeOwned>(row: &Row, column: &'static str) -> Result<T, StoreError> {
    serde_json::from_value(row.get::<Option<String>>(column)?.into()).map_err(|_| StoreError::Damaged { column })
}
