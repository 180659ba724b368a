//! Stores the audit log of operators' requests. An entry's id is a ULID of its time, so the primary key gives both order and age.
//!
//! No write restores what a player's erasure has removed. An entry that names a nonexistent player is stored without its path and detail,
//! and a later write to an entry that names a player sets only its status.

use rookery_boxed::boxed;
use ulid::Ulid;

use super::sql::{Arg, Sql, args};
use super::{Store, StoreError};

/// The most rows that one sweep deletes.
const SWEEP_LEN_MAX: u64 = 1_000;

macro_rules! append {
    ($rows:literal, $int:literal, $lock:literal) => {
        concat!(
            "insert into audit (id, at, operator, node, method, route, player, path, detail, status)
             select v ->> 0, (v ->> 1)", $int, ", v ->> 2, v ->> 3, v ->> 4, v ->> 5, v ->> 6,
                    case when is_whole then v ->> 7 else v ->> 5 end, case when is_whole then v ->> 8 end, (v ->> 9)", $int, "
             from (select r.value as v,
                          r.value ->> 6 is null or exists (select 1 from players as p where p.id = r.value ->> 6", $lock, ") as is_whole
                   from ", $rows, ") as entries where true
             on conflict (id) do update set status = excluded.status,
                 detail = case when audit.player is null then excluded.detail else audit.detail end
             where audit.status is null"
        )
    };
}

/// Inserts audit entries, or completes existing ones. On PostgreSQL it locks the named player's row, so that it waits for an erasure that
/// has deleted the player but not committed yet.
const APPEND: Sql = Sql {
    sqlite: append!("json_each($1) as r", "", ""),
    postgres: append!(
        "jsonb_array_elements($1::jsonb) as r (value)",
        "::bigint",
        " for key share"
    ),
};

macro_rules! read {
    ($filter:literal) => {
        Sql::both(concat!(
            "select id, at, operator, node, method, route, player, path, detail, status from audit where id < $1",
            $filter,
            " order by id desc limit $2"
        ))
    };
}

const READ: Sql = read!("");
const READ_OF_OPERATOR: Sql = read!(" and operator = $3");
/// Reads the audit entries about one player. A player has few entries, so the operator is only applied as a filter.
const READ_OF_PLAYER: Sql = read!(" and player = $3 and ($4 is null or operator = $4)");

/// Deletes old audit entries. An entry must be old by both the node's clock and the database's, so that one wrong clock deletes nothing.
const SWEEP: Sql = Sql {
    sqlite: "delete from audit where id in (select id from audit where id < $1 order by id limit $3)
                 and at < (select now_ms from clock) - $2",
    postgres: "delete from audit where id = any (array(select id from audit where id < $1 order by id limit $3 for update skip locked))
                   and at < (select now_ms from clock) - $2",
};

/// One request of an operator.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuditRow {
    pub id: String,
    /// When the request was made, in Unix milliseconds.
    pub at: u64,
    pub operator: String,
    pub node: String,
    pub method: String,
    /// The route's pattern as it is declared, with its parameters in braces.
    pub route: String,
    pub player: Option<String>,
    pub path: String,
    /// The details of the request, as a JSON object.
    pub detail: Option<String>,
    /// The HTTP status of the response. `None` until the request is answered.
    pub status: Option<u16>,
}

/// Selects a page of the audit log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuditQuery {
    pub operator: Option<String>,
    pub player: Option<String>,
    /// Selects only entries with an id below this one.
    pub before: Option<String>,
    pub limit: u32,
}

#[boxed]
impl Store {
    /// Adds entries, or completes those that have no status yet. Their ids must differ.
    pub async fn append_audit(&self, rows: &[&AuditRow]) -> Result<(), StoreError> {
        let rows = Arg::list(rows.iter().map(|row| {
            let AuditRow {
                id,
                at,
                operator,
                node,
                method,
                route,
                player,
                path,
                detail,
                status,
            } = row;
            (id, at, operator, node, method, route, player, path, detail, status)
        }));
        self.write_audit(rows).await
    }

    #[near]
    async fn write_audit(&self, rows: Arg) -> Result<(), StoreError> {
        self.write("append_audit", async |transaction| {
            transaction.change(&APPEND, vec![rows]).await.map(|_| ())
        })
        .await
    }

    /// Returns entries, the newest first.
    pub async fn read_audit(&self, query: AuditQuery) -> Result<Vec<AuditRow>, StoreError> {
        let (before, limit) = (query.before.unwrap_or_else(|| "~".into()), query.limit);
        let (sql, args) = match (query.player, query.operator) {
            (Some(player), operator) => (READ_OF_PLAYER, args![before, limit, player, operator]),
            (None, Some(operator)) => (READ_OF_OPERATOR, args![before, limit, operator]),
            (None, None) => (READ, args![before, limit]),
        };
        let mut entries = Vec::new();
        for row in self.read("read_audit", &sql, args).await? {
            entries.push(AuditRow {
                id: row.get("id")?,
                at: row.unsigned("at")?,
                operator: row.get("operator")?,
                node: row.get("node")?,
                method: row.get("method")?,
                route: row.get("route")?,
                player: row.get("player")?,
                path: row.get("path")?,
                detail: row.get("detail")?,
                status: row.get::<Option<i64>>("status")?.map(|status| status as u16),
            });
        }
        Ok(entries)
    }

    /// Deletes some of the entries that are older than `keep_ms`. Returns whether more may be left.
    #[near]
    pub async fn sweep_audit(&self, now_ms: u64, keep_ms: u64) -> Result<bool, StoreError> {
        let keep_ms = keep_ms.min(now_ms);
        let before = Ulid::from_parts(now_ms - keep_ms, 0).to_string().to_ascii_lowercase();
        self.write("sweep_audit", async |transaction| {
            Ok(transaction
                .change(&SWEEP, args![before, keep_ms, SWEEP_LEN_MAX])
                .await?
                == SWEEP_LEN_MAX)
        })
        .await
    }
}
