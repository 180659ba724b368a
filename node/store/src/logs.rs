//! Stores the logs of matches. Each match's newest lines are kept for as long as its row in `matches` exists.

use std::collections::{BTreeMap, BTreeSet};

use rookery_boxed::boxed;
use rookery_protocol::peer::MatchFailure;
use rookery_protocol::peer::insight::LogLine;
use rookery_protocol::{MatchId, PlayerId};
use serde_json::json;

use super::sql::{Arg, Sql, args};
use super::tombstones::Excluded;
use super::{Store, StoreError};

/// A match's log lines, with the visitor (spectator or refused player) whose calls logged them, if any. Erasing the visitor deletes them.
pub type LogRow = (MatchId, Option<PlayerId>, Vec<LogLine>);

/// The maximum number of log rows of one match. Rows logged by visitors (spectators and refused players) have a separate limit of the same
/// size, so they cannot evict the match's own. The rows' sizes are summed on each append.
const ROWS_MAX: u64 = 500;

/// Appends log rows, skipping matches that are already deleted. Each input row is `[match, last_us, bytes, lines, failure, visitor]`.
const APPEND: Sql = Sql {
    sqlite: "insert into match_logs (match_id, last_us, bytes, lines, failure, visitor)
             select m.id, r.value ->> 1, r.value ->> 2, r.value ->> 3, r.value ->> 4, r.value ->> 5
             from jsonb_each($1) as r join matches m on m.id = r.value ->> 0 where true
             on conflict do nothing",
    postgres: "insert into match_logs (match_id, last_us, bytes, lines, failure, visitor)
               select m.id, (r.v ->> 1)::bigint, (r.v ->> 2)::bigint, r.v ->> 3, r.v ->> 4, r.v ->> 5
               from jsonb_array_elements($1::jsonb) as r (v) join matches m on m.id = r.v ->> 0
               order by m.id
               on conflict do nothing",
};

/// Builds a statement over the `match_logs` rows (aliased as `l`) of the matches in the JSON array `$1`.
macro_rules! of_matches {
    ($before:literal, $after:literal) => {
        Sql {
            sqlite: concat!(
                $before,
                " json_each($1) as r join match_logs l on l.match_id = r.value ",
                $after
            ),
            postgres: concat!(
                $before,
                " jsonb_array_elements_text($1::jsonb) as r (id) join match_logs l on l.match_id = r.id ",
                $after
            ),
        }
    };
}

const TRIM: Sql = of_matches!(
    "delete from match_logs where (match_id, last_us) in (select match_id, last_us from (
         select l.match_id, l.last_us, sum(l.bytes) over newest - l.bytes as newer, row_number() over newest as no from",
    "window newest as (partition by l.match_id, l.visitor is null order by l.last_us desc)) as counted where newer >= $2 or no > $3)"
);

const LAST_FAILURES: Sql = of_matches!(
    "select match_id, failure from (
         select l.match_id, l.failure, row_number() over (partition by l.match_id order by l.last_us desc) as no from",
    "where l.failure is not null) as numbered where no = 1"
);

const READ: Sql = Sql::both("select lines from match_logs where match_id = $1 and last_us > $2 order by last_us");

#[boxed]
impl Store {
    /// Appends lines to the logs of these matches. A match's older lines are deleted once it has `bytes_max` bytes of newer ones.
    pub async fn append_logs(&self, logs: &[(MatchId, Vec<LogLine>)], bytes_max: u64) -> Result<(), StoreError> {
        let rows: Vec<LogRow> = logs.iter().map(|(id, lines)| (*id, None, lines.clone())).collect();
        self.append_log_rows(&rows, bytes_max).await
    }

    /// Appends log lines as [`Store::append_logs`] does. Each row may also name the spectator or refused player whose calls logged it.
    #[near]
    pub async fn append_log_rows(&self, logs: &[LogRow], bytes_max: u64) -> Result<(), StoreError> {
        let row = |(id, visitor, lines): &LogRow| {
            let failure = lines.iter().rev().find_map(|line| line.failure.as_deref());
            let failure = failure.map(|failure| json!(failure).to_string());
            let bytes: usize = lines.iter().map(LogLine::bytes).sum();
            Some((
                *id,
                lines.last()?.at_us,
                bytes,
                json!(lines).to_string(),
                failure,
                *visitor,
            ))
        };
        let ids = Arg::list(BTreeSet::from_iter(logs.iter().map(|(id, ..)| id)));
        let visitors = Vec::from_iter(
            logs.iter()
                .filter_map(|(_, visitor, _)| visitor.map(|id| id.to_string())),
        );
        let mut rows: Vec<_> = logs.iter().filter_map(row).collect();
        self.write("append_logs", async |transaction| {
            let erased = Excluded::erased(transaction, visitors).await?;
            rows.retain(|(.., visitor)| visitor.is_none_or(|visitor| !erased.has_player(visitor)));
            transaction.rows(&APPEND, vec![Arg::list(rows)]).await?;
            let args = [vec![ids], args![bytes_max, ROWS_MAX]].concat();
            transaction.rows(&TRIM, args).await.map(|_| ())
        })
        .await
    }

    /// The lines of a match that were written after this time. A line may come twice, if a write was repeated.
    pub async fn read_log(&self, id: MatchId, after_us: u64) -> Result<Vec<LogLine>, StoreError> {
        let mut lines: Vec<LogLine> = Vec::new();
        let args = args![id.to_string(), after_us.min(i64::MAX as u64)];
        for row in self.read("read_log", &READ, args).await? {
            lines.extend(serde_json::from_str::<Vec<LogLine>>(&row.get::<String>("lines")?).unwrap_or_default());
        }
        lines.retain(|line| line.at_us > after_us);
        lines.sort_by_key(|line| line.at_us);
        Ok(lines)
    }

    /// The last failed call of each of these matches whose log has one.
    pub async fn last_failures(&self, ids: &[MatchId]) -> Result<BTreeMap<MatchId, MatchFailure>, StoreError> {
        let mut failures = BTreeMap::new();
        if ids.is_empty() {
            return Ok(failures);
        }
        for row in self.read("read_log", &LAST_FAILURES, vec![Arg::list(ids)]).await? {
            if let Ok(failure) = serde_json::from_str(&row.get::<String>("failure")?) {
                failures.insert(row.parse("match_id")?, failure);
            }
        }
        Ok(failures)
    }
}
