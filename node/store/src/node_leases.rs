//! Reads and renews the node leases: which node processes are registered, what each reported with its last renewal, and how its witnesses
//! (the nodes that vouch for it) have voted.
//!
//! Nodes that cannot reach each other still share the database, so this is where they learn which nodes are alive. The rules are in
//! `rookery_ownership::quorum`.

use rookery_boxed::boxed;
use rookery_ownership::quorum::{self, Renewal};
use rookery_protocol::{MatchId, NodeLife, NodeName};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::matches::{MatchRow, columns, match_row};
use super::migrate::MIGRATIONS;
use super::sql::{Row, Sql, args};
use super::{Store, StoreError};

/// What a node writes into its row when it renews its lease.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// The generation of the node process that wrote this report. An earlier Rookery release may have left another's report in the row.
    generation: u64,
    /// Whether the node is in contact with any other node.
    pub hears: bool,
    pub witnesses: Vec<NodeName>,
    /// The node's region. It is stored because gossip forgets an unresponsive node's region, and never tells nodes that start later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
}

/// The lease of one registered node process, as read from the `nodes` table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeLeaseRow {
    pub life: NodeLife,
    /// A value that changes with each renewal of the node's lease.
    pub stamp: u64,
    /// How long ago the node renewed its row, by the database's clock.
    pub silent_ms: u64,
    /// The sequence number of the node's last lease renewal.
    pub renewal: u64,
    /// What the node reported with its last lease renewal. `None` before its first renewal.
    pub report: Option<Report>,
    /// The node's witnesses that have stopped vouching for it since its last lease renewal.
    pub votes: Vec<NodeName>,
}

impl NodeLeaseRow {
    /// Whether the node `name` is a witness for this row's node, and has not yet voted to stop vouching for it.
    pub fn awaits_vote_of(&self, name: &NodeName) -> bool {
        self.witnesses().contains(name) && !self.votes.contains(name)
    }

    pub fn witnesses(&self) -> &[NodeName] {
        self.report.as_ref().map_or(&[], |report| &report.witnesses)
    }
}

/// The outcome of renewing a node's lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Renewed {
    Done,
    /// A later run of this node is registered, or this run was declared dead.
    Superseded,
    /// The database has lost a renewal that it had confirmed: it was restored, or a lagging replica has taken over.
    WentBack,
}

/// The number of live matches that have the same owner and backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PairCount {
    pub owner: NodeLife,
    pub backup: Option<NodeLife>,
    pub matches: u64,
}

/// Builds the statement that renews a node's lease. It never lowers the renewal number, as an abandoned attempt may arrive late.
macro_rules! renew {
    ($further:literal) => {
        concat!(
            "update nodes set renewed_at = (select now_ms from clock), renewal = $4, report = $5, votes = '[]', given_up_at = null
             where name = $1 and generation = $2 and renewal >= $3 and renewal < $4 ",
            $further,
            " returning name"
        )
    };
}

/// Renews a node's lease. PostgreSQL would scan the small `nodes` table instead of its index, so each node would read every row. The extra
/// condition prevents that: it is always true and free to run, but the planner rates it expensive per row and chooses the index.
const RENEW: Sql = Sql {
    sqlite: renew!(""),
    postgres: renew!("and (select count(*) from generate_series(1, 1000) where nodes.renewal < 0) = 0"),
};

/// Reads the schema version, a node's generation, and whether the database is complete. `is_whole` is false while `pg_restore` is running,
/// which shows because it adds foreign keys last.
const STATE: Sql = Sql {
    sqlite: "select schema_version, (select generation from nodes where name = $1) as generation, true as is_whole from meta",
    postgres: "select schema_version::bigint, (select generation from nodes where name = $1) as generation,
            exists (select 1 from pg_constraint where conrelid = 'saves'::regclass and contype = 'f') as is_whole
        from meta",
};

macro_rules! select {
    ($rest:literal) => {
        concat!(
            "select name, generation, renewed_at, (select now_ms from clock) - renewed_at as silent, renewal, report, votes from nodes ",
            $rest
        )
    };
}

const NODE_LEASES: Sql = Sql::both(select!("where renewed_at > 0 order by name"));

const LOCK: Sql = Sql {
    sqlite: select!("where name = $1 and generation = $2 and renewal = $3"),
    postgres: select!("where name = $1 and generation = $2 and renewal = $3 for no key update"),
};

const VOTE: Sql =
    Sql::both("update nodes set votes = $2, given_up_at = case when $3 = 1 then renewed_at end where name = $1");

macro_rules! pairs_of {
    ($owned:literal, $names:literal) => {
        concat!(
            "select owner, owner_generation, backup, backup_generation, count(*) as matches from (
                select id, owner, owner_generation, backup, backup_generation from ",
            $owned,
            " union select id, owner, owner_generation, backup, backup_generation from matches
                where ended_at is null and backup is not null and backup in (",
            $names,
            ")) as m group by owner, owner_generation, backup, backup_generation"
        )
    };
}

/// Counts the live matches of the given nodes by owner and backup. On PostgreSQL it uses `between` instead of `owner =`: when most matches
/// sleep, the planner expects `=` to match them all, but assumes that a range is selective.
const PAIRS_OF: Sql = Sql {
    sqlite: pairs_of!(
        "matches where ended_at is null and owner in (select value from json_each($1))",
        "select value from json_each($1)"
    ),
    postgres: pairs_of!(
        "jsonb_array_elements_text($1::jsonb) as r (v)
         cross join lateral (select * from matches where ended_at is null and owner between r.v and r.v offset 0) as owned",
        "select jsonb_array_elements_text($1::jsonb)"
    ),
};

/// Selects a page of an owner's live matches. On PostgreSQL it uses `between` for the same reason as [`PAIRS_OF`], and `|| ''` keeps the
/// planner from scanning all ids.
const LIVE_OF: Sql = Sql {
    sqlite: concat!(
        "select ",
        columns!(),
        " from matches m where m.owner = $1 and m.owner_generation = $2 and m.ended_at is null and m.id > $3 order by m.id limit $4"
    ),
    postgres: concat!(
        "select ",
        columns!(),
        " from matches m where m.owner between $1 and $1 and m.owner_generation = $2 and m.ended_at is null and m.id || '' > $3
          order by m.id || '' limit $4"
    ),
};

#[boxed]
impl Store {
    /// Renews a node's row with a report. `confirmed` is the number of the last renewal that was answered.
    pub async fn renew_and_report(
        &self,
        life: &NodeLife,
        confirmed: u64,
        renewal: Renewal<NodeName>,
        hears: bool,
    ) -> Result<Renewed, StoreError> {
        let report = Report {
            generation: life.generation,
            hears,
            witnesses: renewal.witnesses,
            region: self.inner.region.get().cloned(),
        };
        let report = json!(report).to_string();
        let args = args![
            life.name.as_str(),
            life.generation,
            confirmed,
            renewal.number,
            report.as_str()
        ];
        let error = match self.write_renewal(&RENEW, args).await {
            Ok(true) => {
                if let Some(enrolled) = self.inner.enrolled.get() {
                    *enrolled.renewal.lock() = (renewal.number, Some(report), rookery_base::clock::boot_ms());
                }
                return Ok(Renewed::Done);
            }
            Ok(false) => None,
            // A dump of an earlier version lacks the columns.
            Err(error @ StoreError::Statement { .. }) => Some(error),
            Err(error) => return Err(error),
        };
        let state = self.read("list_nodes", &STATE, args![life.name.as_str()]).await?;
        let state = state.first().ok_or(StoreError::Busy)?;
        let is_later = state.get::<Option<i64>>("generation")? > Some(life.generation as i64);
        match error {
            _ if !state.get::<bool>("is_whole")? => Err(StoreError::Busy),
            Some(error) if state.unsigned("schema_version")? >= MIGRATIONS.len() as u64 => Err(error),
            None if is_later => Ok(Renewed::Superseded),
            Some(_) | None => Ok(Renewed::WentBack),
        }
    }

    /// Whether the database has an older schema version, and is not in the middle of a restore.
    pub(crate) async fn has_older_schema(&self) -> Result<bool, StoreError> {
        let state = self.read("list_nodes", &STATE, args![""]).await?;
        let state = state.first().ok_or(StoreError::Busy)?;
        Ok(state.get("is_whole")? && state.unsigned("schema_version")? < MIGRATIONS.len() as u64)
    }

    /// Sets the region that renewals report. Only the first call counts.
    pub fn report_region(&self, region: &str) {
        self.inner.region.get_or_init(|| region.to_owned());
    }

    /// Returns the leases of all node processes that have neither shut down cleanly nor been declared dead.
    pub async fn node_leases(&self) -> Result<Vec<NodeLeaseRow>, StoreError> {
        let rows = super::sql::urgently(self.read("list_nodes", &NODE_LEASES, args![])).await?;
        rows.iter().map(node_lease_row).collect()
    }

    /// Records that `witness` has stopped vouching for a node process, unless that node has renewed its lease after renewal number
    /// `renewal`. Returns whether the node's lease is now over.
    pub async fn give_up_node(&self, life: &NodeLife, renewal: u64, witness: &NodeName) -> Result<bool, StoreError> {
        self.write("forget_node", async |transaction| {
            let row = transaction
                .row(&LOCK, args![life.name.as_str(), life.generation, renewal])
                .await?;
            let Some(mut row) = row.as_ref().map(node_lease_row).transpose()? else {
                return Ok(false);
            };
            if row.awaits_vote_of(witness) {
                row.votes.push(witness.clone());
            }
            let is_over = quorum::is_given_up(row.witnesses().len(), row.votes.len());
            let args = args![life.name.as_str(), json!(row.votes).to_string(), i64::from(is_over)];
            transaction.change(&VOTE, args).await?;
            Ok(is_over)
        })
        .await
    }

    /// Counts the live matches of which one of these nodes is the owner or the backup.
    pub async fn count_pairs_of(&self, names: &[&NodeName]) -> Result<Vec<PairCount>, StoreError> {
        let rows = self
            .read("count_matches", &PAIRS_OF, args![json!(names).to_string()])
            .await?;
        let count = |row: &Row| {
            let backup = match row.parse_opt("backup")? {
                Some(name) => Some(NodeLife {
                    name,
                    generation: row.unsigned("backup_generation")?,
                }),
                None => None,
            };
            let owner = NodeLife {
                name: row.parse("owner")?,
                generation: row.unsigned("owner_generation")?,
            };
            Ok(PairCount {
                owner,
                backup,
                matches: row.unsigned("matches")?,
            })
        };
        rows.iter().map(count).collect()
    }

    /// The live matches of an owner after this id, ordered by id.
    pub async fn live_matches_of(
        &self,
        owner: &NodeLife,
        after: Option<MatchId>,
        limit: u32,
    ) -> Result<Vec<MatchRow>, StoreError> {
        let after = after.map(|id| id.to_string()).unwrap_or_default();
        let args = args![owner.name.as_str(), owner.generation, after, limit];
        self.read("list_matches", &LIVE_OF, args)
            .await?
            .iter()
            .map(match_row)
            .collect()
    }
}

fn node_lease_row(row: &Row) -> Result<NodeLeaseRow, StoreError> {
    let life = NodeLife {
        name: row.parse("name")?,
        generation: row.unsigned("generation")?,
    };
    // Without a report a node has no witnesses, and keeps its whole lease.
    let report = row
        .get::<Option<String>>("report")?
        .and_then(|text| serde_json::from_str::<Report>(&text).ok());
    Ok(NodeLeaseRow {
        stamp: row.unsigned("renewed_at")?,
        silent_ms: row.get::<i64>("silent")?.max(0) as u64,
        renewal: row.unsigned("renewal")?,
        report: report.filter(|report| report.generation == life.generation),
        votes: serde_json::from_str(&row.get::<String>("votes")?)
            .map_err(|_| StoreError::Damaged { column: "votes" })?,
        life,
    })
}
