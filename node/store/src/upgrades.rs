//! Queries for upgrading many matches at once: the matches that remain to be upgraded, that missed the upgrade, or that have woken with the
//! upgrade still pending.
//!
//! `sleeper_upgrades` holds each module's last upgrade order under the module's name. Waking a match deletes the row that makes it subject
//! to that order, so the order is first copied under the key `@` plus the match's id. That copy stays until the upgrade succeeds or fails.

use rookery_boxed::boxed;
use rookery_protocol::{Digest, MatchId};

use super::matches::{MatchRow, columns, match_row};
use super::sql::{Row, Sql, Transaction, args};
use super::{Store, StoreError};

/// The live matches of a module that run a version other than the upgrade's target, and will not get it by waking from sleep, now or later.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct LeftBehind {
    pub count: u64,
    /// How many of the matches that remain to be upgraded are asleep.
    pub sleeping: u64,
    /// The first of the matches that remain to be upgraded, each with whether the last attempt to wake it failed.
    pub rows: Vec<(MatchRow, bool)>,
}

/// The matches of a module that missed an upgrade: they were live when the upgrade to its current version was ordered, but neither run that
/// version nor have it pending.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MissedUpgrade {
    pub module: String,
    pub count: u64,
    pub example: MatchId,
}

/// An upgrade that a match was to get when it woke, and that has no outcome yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PendingUpgrade {
    pub id: MatchId,
    pub to: Digest,
    pub is_forced: bool,
    /// Whether the upgrade is still wanted. False if its order has since been replaced or rolled back.
    pub is_ordered: bool,
}

const LEFT: Sql = Sql::both(concat!(
    "select ",
    columns!(),
    ", s.trouble, count(*) over () as behind, count(s.match_id) over () as sleeping
     from matches m left join sleepers s on s.match_id = m.id
     where m.ended_at is null and m.module || '' = $1 and m.digest <> $2 and (s.match_id is null or s.trouble is not null
         or m.digest not in (select digest from modules) or s.slept_at > (select ordered_at from sleeper_upgrades where module = $1))
         and (m.owner_generation = 0 or '@' || m.id not in (select module from sleeper_upgrades where digest = $2))
     order by m.owner_generation desc, m.id limit $3"
));

const OF_VERSIONS: Sql = Sql {
    sqlite: concat!(
        "select ",
        columns!(),
        " from modules v cross join matches m on m.digest = v.digest and m.ended_at is null where v.name = $1 and v.digest <> $2 limit $3"
    ),
    postgres: concat!(
        "select ",
        columns!(),
        " from modules v, lateral (select * from matches where digest = v.digest and ended_at is null limit $3) as m
         where v.name = $1 and v.digest <> $2 limit $3"
    ),
};

macro_rules! missed {
    ($matches:literal) => {
        concat!(
            "select u.module, count(*) as matches, min(m.id) as example
             from sleeper_upgrades u join modules v on v.name = u.module and v.digest <> u.digest cross join ",
            $matches,
            " where u.digest = (select digest from module_heads where name = u.module) and m.created_at <= u.ordered_at
                 and coalesce((select slept_at from sleepers s where s.match_id = m.id), u.ordered_at + 1) > u.ordered_at
                 and '@' || m.id not in (select module from sleeper_upgrades)
             group by u.module order by u.module"
        )
    };
}

const MISSED: Sql = Sql {
    sqlite: missed!("matches m on m.digest = v.digest and m.ended_at is null"),
    postgres: missed!(
        "lateral (select id, created_at from matches where digest = v.digest and ended_at is null offset 0) as m"
    ),
};

const OWE: Sql = Sql::both(
    "insert into sleeper_upgrades (module, digest, is_forced, ordered_at)
     select '@' || $1, digest, is_forced, (select now_ms from clock) from sleeper_upgrades where module = $2
     on conflict (module) do update set digest = excluded.digest, is_forced = excluded.is_forced, ordered_at = excluded.ordered_at",
);

const SETTLE: Sql = Sql::both("delete from sleeper_upgrades where module = '@' || $1");

const OWED: Sql = Sql::both(
    "select substr(o.module, 2) as id, o.digest, o.is_forced,
         (select count(*) from sleeper_upgrades u where u.digest = o.digest and u.module not like '@%') as orders
     from sleeper_upgrades o where o.module like '@%' and o.ordered_at <= (select now_ms from clock) - $1",
);

const OWED_BY: Sql = Sql::both(
    "select o.digest, o.is_forced from sleeper_upgrades o
     where o.module = '@' || $1 and o.digest = (select digest from sleeper_upgrades where module = $2)",
);

#[boxed]
impl Store {
    /// Returns the matches that an upgrade of sleeping matches to `to` misses, with up to `limit` rows. Those with an owner come first.
    pub async fn left_behind(&self, module: &str, to: Digest, limit: u32) -> Result<LeftBehind, StoreError> {
        let reading = (self.inner.database).large_rows(&LEFT, args![module, to.to_string(), limit]);
        let rows = self.large("count_matches", Box::pin(reading)).await?;
        let Some(first) = rows.first() else {
            return Ok(LeftBehind::default());
        };
        let left = |row: &Row| Ok((match_row(row)?, row.get::<Option<String>>("trouble")?.is_some()));
        Ok(LeftBehind {
            count: first.unsigned("behind")?,
            sleeping: first.unsigned("sleeping")?,
            rows: rows.iter().map(left).collect::<Result<_, StoreError>>()?,
        })
    }

    /// Up to `limit` live matches of a module's stored versions, except those of one version.
    pub async fn live_matches_of_module(
        &self,
        module: &str,
        except: Option<Digest>,
        limit: u32,
    ) -> Result<Vec<MatchRow>, StoreError> {
        let except = except.map(|digest| digest.to_string()).unwrap_or_default();
        let rows = self
            .read("list_matches", &OF_VERSIONS, args![module, except, limit])
            .await?;
        rows.iter().map(match_row).collect()
    }

    /// Counts the matches that have missed an upgrade, by module. It reads all that run an older version, also those that sleep.
    pub async fn missed_upgrades(&self) -> Result<Vec<MissedUpgrade>, StoreError> {
        let missed = |row: &Row| {
            Ok(MissedUpgrade {
                module: row.get("module")?,
                count: row.unsigned("matches")?,
                example: row.parse("example")?,
            })
        };
        let rows = self.read("count_matches", &MISSED, args![]).await?;
        rows.iter().map(missed).collect()
    }

    /// Records a pending upgrade for a match that is about to wake, by copying its module's upgrade order.
    #[near]
    pub async fn owe_upgrade(&self, id: MatchId, module: String) -> Result<(), StoreError> {
        let args = args![id.to_string(), module];
        let work = async |transaction: &mut Transaction| transaction.change(&OWE, args).await.map(drop);
        self.write("sleep_matches", work).await
    }

    /// Clears a match's pending upgrade, once that has succeeded or failed.
    #[near]
    pub async fn settle_upgrade(&self, id: MatchId) -> Result<(), StoreError> {
        let args = args![id.to_string()];
        let work = async |transaction: &mut Transaction| transaction.change(&SETTLE, args).await.map(drop);
        self.write("sleep_matches", work).await
    }

    /// The version that a match was to get when it woke, if that is still pending and ordered, and whether the upgrade is forced.
    pub async fn pending_upgrade_of(&self, row: &MatchRow) -> Result<Option<(Digest, bool)>, StoreError> {
        let args = args![row.id.to_string(), row.module.as_str()];
        let rows = self.read("read_sleepers", &OWED_BY, args).await?;
        let owed = |row: &Row| Ok((row.parse("digest")?, row.unsigned("is_forced")? != 0));
        rows.first().map(owed).transpose()
    }

    /// Returns the upgrades that have been pending for at least `for_ms`.
    pub async fn pending_upgrades(&self, for_ms: u64) -> Result<Vec<PendingUpgrade>, StoreError> {
        let owed = |row: &Row| {
            Ok(PendingUpgrade {
                id: row.parse("id")?,
                to: row.parse("digest")?,
                is_forced: row.unsigned("is_forced")? != 0,
                is_ordered: row.unsigned("orders")? > 0,
            })
        };
        let rows = self.read("read_sleepers", &OWED, args![for_ms]).await?;
        rows.iter().map(owed).collect()
    }
}
