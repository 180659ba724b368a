//! Operators' named tokens. Only their hashes are stored.

use rookery_boxed::boxed;
use serde::{Deserialize, Serialize};

use super::sql::{Sql, args};
use super::{Store, StoreError};

/// The most named tokens. Every node has a copy of all of them.
pub const OPERATORS_MAX: u64 = 1_000;

const ADD: Sql = Sql::both(
    "insert into operator_tokens (name, hash, classes, created_at, expires_at)
     select $1, $2, $3, $4, $5 where (select count(*) from operator_tokens) < $6 and not exists (select 1 from modders where name = $1)
     on conflict do nothing",
);

const FIND: Sql =
    Sql::both("select name from operator_tokens where name = $1 union all select name from modders where name = $1");

const LIST: Sql = Sql::both("select name, hash, classes, created_at, expires_at from operator_tokens");

const REMOVE: Sql = Sql::both("delete from operator_tokens where name = $1");

/// A named token. Times are Unix milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperatorRow {
    pub name: String,
    pub hash: String,
    /// The token's permission classes, as a comma-separated list of names.
    pub classes: String,
    pub created_at: u64,
    pub expires_at: Option<u64>,
}

impl OperatorRow {
    /// This token's contribution to the sum that the change poll reports for [`Watched::Operators`](crate::Watched::Operators). The
    /// creation time is enough, because a token never changes.
    pub fn mark(&self) -> u64 {
        self.created_at + 1
    }
}

/// The outcome of [`Store::add_operator`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum OperatorAdded {
    Added,
    /// The name is already used by a token, even an expired one, or by a modder.
    Taken,
    /// There are [`OPERATORS_MAX`] tokens.
    TooMany,
}

#[boxed]
impl Store {
    /// Stores a token under a name that is free.
    #[near]
    pub async fn add_operator(&self, row: &OperatorRow) -> Result<OperatorAdded, StoreError> {
        let (name, hash, classes) = (&*row.name, &*row.hash, &*row.classes);
        let values = args![name, hash, classes, row.created_at, row.expires_at, OPERATORS_MAX];
        self.write("write_operator", async |transaction| {
            if transaction.change(&ADD, values).await? > 0 {
                return Ok(OperatorAdded::Added);
            }
            Ok(match transaction.row(&FIND, args![name]).await? {
                Some(_) => OperatorAdded::Taken,
                None => OperatorAdded::TooMany,
            })
        })
        .await
    }

    /// Returns all tokens by name, with the expired ones.
    pub async fn list_operators(&self) -> Result<Vec<OperatorRow>, StoreError> {
        let mut operators = Vec::new();
        for row in self.read("list_operators", &LIST, args![]).await? {
            operators.push(OperatorRow {
                name: row.get("name")?,
                hash: row.get("hash")?,
                classes: row.get("classes")?,
                created_at: row.unsigned("created_at")?,
                expires_at: row.get::<Option<i64>>("expires_at")?.map(i64::cast_unsigned),
            });
        }
        operators.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(operators)
    }

    /// Deletes a token. Returns whether it existed.
    #[near]
    pub async fn remove_operator(&self, name: &str) -> Result<bool, StoreError> {
        self.write("write_operator", async |transaction| {
            Ok(transaction.change(&REMOVE, args![name]).await? > 0)
        })
        .await
    }
}
