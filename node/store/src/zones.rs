//! The live rows of zones by their names, for worlds. Zones are created, moved and ended like all matches (`matches.rs`).

use rookery_boxed::boxed;
use rookery_protocol::{MatchId, NodeLife};
use serde_json::json;

use super::sql::{Row, Sql, args};
use super::{MatchStatus, Store, StoreError};

/// What worlds need to know of a zone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZoneRow {
    pub name: String,
    pub id: MatchId,
    pub owner: NodeLife,
    pub epoch: u64,
    /// `starting` or `running`.
    pub status: MatchStatus,
}

impl ZoneRow {
    pub fn is_sleeping(&self) -> bool {
        super::matches::row::is_nobody(&self.owner)
    }

    pub fn is_parked(&self) -> bool {
        self.owner.generation == super::matches::row::PARKED_GENERATION && !self.is_sleeping()
    }

    /// This zone's contribution to the sum that the change poll reports for [`Watched::Zones`](crate::Watched::Zones).
    pub fn mark(&self) -> u64 {
        2 * self.epoch + u64::from(self.status == MatchStatus::Running)
    }
}

const ZONES: Sql = Sql {
    sqlite: "select m.name, m.id, m.owner, m.owner_generation, m.epoch, m.status
             from json_each($1) as r join matches m on m.name = r.value and m.ended_at is null
             where m.kind = 'zone' order by m.name",
    postgres: "select m.name, m.id, m.owner, m.owner_generation, m.epoch, m.status
               from jsonb_array_elements_text($1::jsonb) as r (name) join matches m on m.name = r.name and m.ended_at is null
               where m.kind = 'zone' order by m.name",
};

/// Selects the live zones whose name is at least $1 and below $2, in byte order.
const NAMED: Sql = Sql {
    sqlite: "select name, id from matches where kind = 'zone' and ended_at is null and name >= $1 and name < $2",
    postgres: "select name, id from matches
               where kind = 'zone' and ended_at is null and name collate \"C\" >= $1 and name collate \"C\" < $2",
};

const COUNT_NAMED: Sql = Sql {
    sqlite: "select count(*) as zones from matches where kind = 'zone' and ended_at is null and name >= $1 and name < $2",
    postgres: "select count(*) as zones from matches
               where kind = 'zone' and ended_at is null and name collate \"C\" >= $1 and name collate \"C\" < $2",
};

#[boxed]
impl Store {
    /// The live zones among these names.
    pub async fn zones(&self, names: &[&str]) -> Result<Vec<ZoneRow>, StoreError> {
        let rows = self.read("list_zones", &ZONES, args![json!(names).to_string()]).await?;
        rows.iter().map(zone_row).collect()
    }

    /// How many live zones have names that begin like this.
    pub async fn count_zones_named(&self, prefix: &str) -> Result<u64, StoreError> {
        let rows = self
            .read("list_zones", &COUNT_NAMED, args![prefix, format!("{prefix}\u{7f}")])
            .await?;
        rows.first().map_or(Ok(0), |row| row.unsigned("zones"))
    }

    /// The names and ids of the live zones whose names begin like this.
    pub async fn zones_named(&self, prefix: &str) -> Result<Vec<(String, MatchId)>, StoreError> {
        let rows = self
            .read("list_zones", &NAMED, args![prefix, format!("{prefix}\u{7f}")])
            .await?;
        rows.iter()
            .map(|row| Ok((row.get("name")?, row.parse("id")?)))
            .collect()
    }
}

fn zone_row(row: &Row) -> Result<ZoneRow, StoreError> {
    Ok(ZoneRow {
        name: row.get("name")?,
        id: row.parse("id")?,
        owner: NodeLife {
            name: row.parse("owner")?,
            generation: row.unsigned("owner_generation")?,
        },
        epoch: row.unsigned("epoch")?,
        status: row.parse("status")?,
    })
}
