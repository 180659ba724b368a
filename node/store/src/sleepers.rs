//! Matches that sleep. Like a parked match, a sleeper has no owner, and waking it is one compare-and-swap ([`Store::swap_and_read`]).
//!
//! Invariants: a match falls asleep in the transaction that saves it, which deletes what was saved before. It has a row in
//! `sleepers` exactly while it sleeps; a trigger deletes that.

use std::collections::BTreeSet;

use bytes::Bytes;
use rookery_boxed::boxed;
use rookery_protocol::{Digest, MatchId, PlayerId};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::images::{self, ImageSave};
use super::journals::{DROP_IMAGES, DROP_JOURNALS};
use super::matches::row::{PARKED_GENERATION, SLEEPING_OWNER};
use super::matches::{Configuration, MatchRow, columns, match_row};
use super::personal::marks::in_list;
use super::sql::{Arg, Row, Sql, Transaction, args};
use super::{Store, StoreError, pairs, transact};

/// After this many failures to wake a match, its timers stop trying. Each pause between attempts is a minute longer than the last.
pub const WAKE_TRIES_MAX: u64 = 5;

/// A match that is to sleep.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Sleep {
    pub id: MatchId,
    /// The match's owner, backup and epoch at the time it was frozen for sleep.
    pub from: Configuration,
    pub state: SleepState,
    pub players: Vec<PlayerId>,
    /// The players whom quick play and matchmaking queues send back to this match.
    pub awaited: Vec<PlayerId>,
    pub label: Vec<(String, String)>,
    pub wakes_in_ms: Option<u64>,
}

/// The saved state of a sleeping match.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum SleepState {
    /// The match's state packed into one non-empty byte string. The node that wakes the match first stores it as an ordinary save.
    Packed(Bytes),
    /// A snapshot of the match's memory. Its epoch is the one after that of [`Sleep::from`].
    Image(ImageSave),
}

/// A sleeping match, without its state. Times are those of the database.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct SleeperRow {
    pub row: MatchRow,
    pub slept_at_ms: u64,
    pub wake_at_ms: Option<u64>,
    pub region: Option<String>,
    pub players: Vec<PlayerId>,
    pub label: Vec<(String, String)>,
    pub failures: u64,
    /// Why the last attempt to wake the match failed, if it did.
    pub trouble: Option<String>,
    /// The module version to which the match is upgraded when it wakes, and whether the upgrade is forced (no trial run and no rollback).
    pub upgrade: Option<(Digest, bool)>,
    /// Whether the database has lost writes since the match fell asleep, so that it may have been awake in between.
    pub is_in_doubt: bool,
}

/// A sleeping match that is due to wake, now or soon.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DueSleeper {
    pub id: MatchId,
    pub region: Option<String>,
    /// How long the match is overdue for waking. Negative if it is not due yet.
    pub late_ms: i64,
}

/// A live match in which a player has had a seat.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct PlayedMatch {
    pub row: MatchRow,
    /// The match's label, if the match is asleep and the player still has their seat.
    pub seated_label: Option<Vec<(String, String)>>,
}

/// How many matches sleep, and how many of them did not wake at the last try.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SleeperCount {
    pub all: u64,
    pub troubled: u64,
    /// How many should have woken for a timer or a deadline more than 30 s ago.
    pub late: u64,
    /// The number of matches that have woken and whose upgrade is still pending.
    pub pending_upgrades: u64,
}

/// Inserts rows for sleeping matches. Each input row is `[id, epoch, time until it wakes, players, label, awaited, offset of its state in
/// $3, its length]`.
const WRITE: Sql = Sql {
    sqlite: "insert into sleepers (match_id, slept_at, wake_at, region, players, label, awaited, failures, state)
             select m.id, c.now_ms, c.now_ms + (r.value ->> 2), $2, r.value ->> 3, r.value ->> 4, r.value ->> 5, 0,
                 substr($3, r.value ->> 6, r.value ->> 7)
             from json_each($1) as r cross join matches m on m.id = r.value ->> 0, clock c
             where m.epoch = r.value ->> 1 and +m.owner = '_asleep_' and +m.ended_at is null
             on conflict do nothing returning match_id",
    postgres: "insert into sleepers (match_id, slept_at, wake_at, region, players, label, awaited, failures, state)
               select m.id, (select now_ms from clock), (select now_ms from clock) + (r.v ->> 2)::bigint, $2, r.v ->> 3, r.v ->> 4, r.v ->> 5, 0,
                   substr($3, (r.v ->> 6)::int, (r.v ->> 7)::int)
               from jsonb_array_elements($1::jsonb) as r (v),
                   lateral (select id, epoch, owner, ended_at from matches where id = r.v ->> 0 offset 0) as m
               where m.epoch = (r.v ->> 1)::bigint and m.owner = '_asleep_' and m.ended_at is null
               on conflict do nothing returning match_id",
};

const LEAVE_QUICK_PLAY: Sql = in_list!(
    "update matches set quick_key = null where id",
    "and quick_key || '' is not null"
);

/// A node of 0.5.0 can wake and restore a sleeper, unless it is `replicated`.
const MARK_LOGGED: Sql =
    in_list!("update matches set is_logged = case durability when 'replicated' then 1 else 0 end where id");

const DROP_SAVES: Sql = in_list!("delete from saves where match_id");

macro_rules! select_sleepers {
    ($sleepers:literal, $matches:literal) => {
        concat!(
            "select ",
            columns!(),
            ", s.slept_at, s.wake_at, s.region, s.players, s.label, s.failures, s.trouble, u.digest as upgrade, u.is_forced,
             (select count(*) from write_losses where found_at >= s.slept_at) as losses from ",
            $sleepers,
            $matches,
            " left join sleeper_upgrades u on u.module = m.module and u.ordered_at >= s.slept_at and u.digest <> m.digest order by m.id"
        )
    };
}

macro_rules! sleepers {
    ($sqlite:literal, $postgres:literal) => {
        Sql {
            sqlite: select_sleepers!($sqlite, " cross join matches m on m.id = s.match_id"),
            postgres: select_sleepers!(
                $postgres,
                " cross join lateral (select * from matches where id = s.match_id offset 0) as m"
            ),
        }
    };
    ($both:literal) => {
        sleepers!($both, $both)
    };
}

const READ: Sql = sleepers!(
    "json_each($1) as r cross join sleepers s on s.match_id = r.value",
    "jsonb_array_elements_text($1::jsonb) as r (id) cross join lateral (select * from sleepers where match_id = r.id offset 0) as s"
);
const LIST: Sql = sleepers!("(select * from sleepers where match_id > $1 order by match_id limit $2) as s");
const LIST_TROUBLED: Sql =
    sleepers!("(select * from sleepers where trouble is not null and match_id > $1 order by match_id limit $2) as s");

const READ_STATE: Sql =
    Sql::both("select state from sleepers where match_id = $1 and (select epoch from matches where id = $1) = $2");

const DUE: Sql = Sql::both(
    "select match_id, region, (select now_ms from clock) - wake_at as late from sleepers
     where wake_at is not null and wake_at <= (select now_ms from clock) + $1 order by wake_at limit $2",
);

const COUNT: Sql = Sql::both(
    "select (select count(*) from sleepers) as sleepers, (select count(*) from sleepers where trouble is not null) as troubled,
         (select count(*) from sleepers where wake_at is not null and wake_at < (select now_ms from clock) - 30000) as late,
         (select count(*) from sleeper_upgrades where module like '@%') as owed",
);

/// Records a failed attempt to wake a match, and postpones its next timer. $3 is 1 if the failure counts towards the limit. A timer that is
/// more than a minute away is left unchanged.
const NOTE_FAILURE: Sql = Sql::both(
    "update sleepers set failures = failures + $3, trouble = $2, wake_at = case
         when wake_at > (select now_ms from clock) + 60000 then wake_at
         when wake_at is not null and failures + $3 < $4 then (select now_ms from clock) + 60000 * (failures + 1)
     end where match_id = $1",
);

const ORDER_UPGRADE: Sql = Sql::both(
    "insert into sleeper_upgrades (module, digest, is_forced, ordered_at) values ($1, $2, $3, (select now_ms from clock))
     on conflict (module) do update set digest = excluded.digest, is_forced = excluded.is_forced, ordered_at = excluded.ordered_at",
);

const COUNT_BEHIND: Sql = Sql::both(
    "select count(*) as behind from matches where owner = '_asleep_' and ended_at is null and module = $1 and digest <> $2",
);

/// Makes the sleeping matches in which player $1 has a seat due now, so that they wake and learn that the player is banned or erased.
pub(crate) const ROUSE: Sql = Sql::both(
    "update sleepers set wake_at = (select now_ms from clock)
     where match_id in (select match_id from match_players where player = $1) and players like '%' || $1 || '%'",
);

const REINCARNATE: Sql =
    Sql::both("update matches set incarnation = $3 where id = $1 and epoch = $2 and incarnation < $3");

const COUNT_OF_PLAYER: Sql = Sql::both(
    "select count(*) as sleepers from (
         select p.match_id from match_players p
         where p.player = $1 and (select players from sleepers s where s.match_id = p.match_id) like '%' || $1 || '%'
         union select id from matches where creator = $1 and ended_at is null and owner || '' = '_asleep_') as own",
);

const PLAYED: Sql = Sql::both(concat!(
    "select ",
    columns!(),
    ", (select label from sleepers s where s.match_id = m.id and s.players like '%' || $1 || '%') as label
     from matches m where m.id in (
         select p.match_id from match_players p where p.player = $1 and p.match_id < $2
             and (select ended_at is null and kind = 'match' and $3 in ('', module) from matches where id = p.match_id)
         order by p.match_id desc limit $4)
     order by m.id desc"
));

const AWAITING: Sql = Sql::both(concat!(
    "select ",
    columns!(),
    " from matches m where m.id in (
         select p.match_id from match_players p where p.player = $1
             and (select ended_at is null and kind = 'match' and module = $2 from matches where id = p.match_id)
             and coalesce((select awaited from sleepers s where s.match_id = p.match_id), $1) like '%' || $1 || '%'
         order by p.match_id desc limit $3)"
));

#[boxed]
impl Store {
    /// Puts matches to sleep in one transaction, each only if its owner, backup and epoch still equal `from`. Returns those that were.
    #[near]
    pub async fn sleep_matches(
        &self,
        sleeps: &[Sleep],
        region: Option<String>,
    ) -> Result<BTreeSet<MatchId>, StoreError> {
        let work = async |transaction: &mut Transaction| fall_asleep(transaction, sleeps, region.as_deref()).await;
        match sleeps.iter().any(|sleep| matches!(sleep.state, SleepState::Image(_))) {
            true => {
                self.large("sleep_matches", Box::pin(transact(&self.inner.database, work)))
                    .await
            }
            false => self.write("sleep_matches", work).await,
        }
    }

    /// Returns the given matches that are asleep.
    #[near]
    pub async fn read_sleepers(&self, ids: &[MatchId]) -> Result<Vec<SleeperRow>, StoreError> {
        let rows = self.read("read_sleepers", &READ, vec![Arg::list(ids)]).await?;
        rows.iter().map(sleeper_row).collect()
    }

    /// The packed state of a match that sleeps under this epoch. It is empty if the match was stored as a memory snapshot instead.
    #[near]
    pub async fn read_sleeper_state(&self, id: MatchId, epoch: u64) -> Result<Option<Bytes>, StoreError> {
        let rows = self
            .read("read_sleepers", &READ_STATE, args![id.to_string(), epoch])
            .await?;
        rows.first()
            .map(|row| row.get::<Vec<u8>>("state").map(Bytes::from))
            .transpose()
    }

    /// Lists sleeping matches, ordered by id and beginning after `after`.
    pub async fn list_sleepers(&self, after: Option<MatchId>, limit: u32) -> Result<Vec<SleeperRow>, StoreError> {
        self.page_of_sleepers(&LIST, after, limit).await
    }

    /// Lists the sleeping matches whose last attempt to wake failed, ordered by id and beginning after `after`.
    pub async fn list_troubled_sleepers(
        &self,
        after: Option<MatchId>,
        limit: u32,
    ) -> Result<Vec<SleeperRow>, StoreError> {
        self.page_of_sleepers(&LIST_TROUBLED, after, limit).await
    }

    async fn page_of_sleepers(
        &self,
        sql: &Sql,
        after: Option<MatchId>,
        limit: u32,
    ) -> Result<Vec<SleeperRow>, StoreError> {
        let after = after.map(|id| id.to_string()).unwrap_or_default();
        let rows = self.read("read_sleepers", sql, args![after, limit]).await?;
        rows.iter().map(sleeper_row).collect()
    }

    /// Returns the sleeping matches that are due to wake within `within_ms`, earliest first.
    pub async fn due_sleepers(&self, within_ms: u64, limit: u32) -> Result<Vec<DueSleeper>, StoreError> {
        let due = |row: &Row| {
            Ok(DueSleeper {
                id: row.parse("match_id")?,
                region: row.get("region")?,
                late_ms: row.get("late")?,
            })
        };
        let rows = self.read("read_sleepers", &DUE, args![within_ms, limit]).await?;
        rows.iter().map(due).collect()
    }

    pub async fn count_sleepers(&self) -> Result<SleeperCount, StoreError> {
        let rows = self.read("count_matches", &COUNT, args![]).await?;
        let row = rows.first().ok_or(StoreError::Damaged { column: "sleepers" })?;
        Ok(SleeperCount {
            all: row.unsigned("sleepers")?,
            troubled: row.unsigned("troubled")?,
            late: row.unsigned("late")?,
            pending_upgrades: row.unsigned("owed")?,
        })
    }

    /// How many sleeping matches a player has created, or has a seat in.
    #[near]
    pub async fn count_sleepers_of(&self, player: PlayerId) -> Result<u64, StoreError> {
        let rows = self
            .read("count_matches", &COUNT_OF_PLAYER, args![player.to_string()])
            .await?;
        rows.first().map_or(Ok(0), |row| row.unsigned("sleepers"))
    }

    /// Makes the sleeping matches in which a player has a seat due to wake now.
    #[near]
    pub async fn rouse_sleepers_of(&self, player: PlayerId) -> Result<(), StoreError> {
        let work =
            async |transaction: &mut Transaction| transaction.change(&ROUSE, args![player.to_string()]).await.map(drop);
        self.write("sleep_matches", work).await
    }

    /// Gives a match that sleeps under this epoch a later incarnation, unless it has that already.
    #[near]
    pub async fn reincarnate_sleeper(&self, id: MatchId, epoch: u64, incarnation: u64) -> Result<(), StoreError> {
        let args = args![id.to_string(), epoch, incarnation];
        let work = async |transaction: &mut Transaction| transaction.change(&REINCARNATE, args).await.map(drop);
        self.write("sleep_matches", work).await
    }

    /// Records why a match failed to wake, and postpones its timers. `counts` is whether this failure counts towards [`WAKE_TRIES_MAX`].
    #[near]
    pub async fn note_wake_failure(&self, id: MatchId, why: String, counts: bool) -> Result<(), StoreError> {
        let args = args![
            id.to_string(),
            why.replace('\0', " "),
            i64::from(counts),
            WAKE_TRIES_MAX
        ];
        let work = async |transaction: &mut Transaction| transaction.change(&NOTE_FAILURE, args).await.map(drop);
        self.write("sleep_matches", work).await
    }

    /// Orders all of a module's sleeping matches to upgrade to version `to` when they wake. Returns how many have another version.
    pub async fn order_sleeper_upgrade(&self, module: &str, to: Digest, is_forced: bool) -> Result<u64, StoreError> {
        self.write_sleeper_upgrade(module.to_owned(), to, is_forced).await?;
        let counting = self
            .inner
            .database
            .large_rows(&COUNT_BEHIND, args![module, to.to_string()]);
        let rows = self.large("count_matches", Box::pin(counting)).await?;
        rows.first().map_or(Ok(0), |row| row.unsigned("behind"))
    }

    #[near]
    async fn write_sleeper_upgrade(&self, module: String, to: Digest, is_forced: bool) -> Result<(), StoreError> {
        let args = args![module, to.to_string(), i64::from(is_forced)];
        let work = async |transaction: &mut Transaction| transaction.change(&ORDER_UPGRADE, args).await.map(drop);
        self.write("sleep_matches", work).await
    }

    /// Returns a module's newest live matches in which a player has had a seat. A sleeping one counts only if it lists them as awaited.
    #[near]
    pub async fn matches_awaiting(
        &self,
        player: PlayerId,
        module: String,
        limit: u32,
    ) -> Result<Vec<MatchRow>, StoreError> {
        let rows = self
            .read("list_matches", &AWAITING, args![player.to_string(), module, limit])
            .await?;
        rows.iter().map(match_row).collect()
    }

    /// The live matches before this id in which a player has had a seat, the newest first, without zones.
    #[near]
    pub async fn played_matches(
        &self,
        player: PlayerId,
        module: Option<String>,
        before: Option<MatchId>,
        limit: u32,
    ) -> Result<Vec<PlayedMatch>, StoreError> {
        let before = before.unwrap_or(MatchId::from_u128(u128::MAX)).to_string();
        let args = args![player.to_string(), before, module.unwrap_or_default(), limit];
        let played = |row: &Row| {
            Ok(PlayedMatch {
                row: match_row(row)?,
                seated_label: row.get::<Option<String>>("label")?.as_deref().map(label).transpose()?,
            })
        };
        self.read("list_matches", &PLAYED, args)
            .await?
            .iter()
            .map(played)
            .collect()
    }
}

async fn fall_asleep(
    transaction: &mut Transaction,
    sleeps: &[Sleep],
    region: Option<&str>,
) -> Result<BTreeSet<MatchId>, StoreError> {
    let swaps = sleeps
        .iter()
        .map(|sleep| pairs::giving_up(sleep.id, &sleep.from, SLEEPING_OWNER, PARKED_GENERATION));
    transaction.rows(&pairs::SWAP, vec![Arg::list(swaps)]).await?;
    let ids = |players: &[PlayerId]| Vec::from_iter(players.iter().map(PlayerId::to_string)).join(" ");
    // To SQLite a part of an empty blob is null.
    let mut states = vec![0];
    let rows = Arg::list(sleeps.iter().map(|sleep| {
        let begin = states.len();
        if let SleepState::Packed(state) = &sleep.state {
            states.extend_from_slice(state);
        }
        let (players, label) = (ids(&sleep.players), json!(sleep.label).to_string());
        (
            sleep.id,
            sleep.from.epoch + 1,
            sleep.wakes_in_ms,
            players,
            label,
            ids(&sleep.awaited),
            begin + 1,
            states.len() - begin,
        )
    }));
    let written = transaction.rows(&WRITE, args![rows, region, states]).await?;
    let asleep: BTreeSet<MatchId> = written
        .iter()
        .map(|row| row.parse("match_id"))
        .collect::<Result<_, _>>()?;
    for sql in [
        &LEAVE_QUICK_PLAY,
        &MARK_LOGGED,
        &DROP_SAVES,
        &DROP_IMAGES,
        &DROP_JOURNALS,
    ] {
        transaction.change(sql, vec![Arg::list(&asleep)]).await?;
    }
    for sleep in sleeps.iter().filter(|sleep| asleep.contains(&sleep.id)) {
        if let SleepState::Image(image) = &sleep.state {
            images::write(transaction, image).await?;
        }
    }
    Ok(asleep)
}

fn sleeper_row(row: &Row) -> Result<SleeperRow, StoreError> {
    let damaged = |column| StoreError::Damaged { column };
    let players = row.get::<String>("players")?;
    let players = players.split_whitespace().map(str::parse).collect::<Result<_, _>>();
    let upgrade = row
        .get::<Option<String>>("upgrade")?
        .map(|digest| digest.parse())
        .transpose();
    Ok(SleeperRow {
        row: match_row(row)?,
        slept_at_ms: row.unsigned("slept_at")?,
        wake_at_ms: row.unsigned_opt("wake_at")?,
        region: row.get("region")?,
        players: players.map_err(|_| damaged("players"))?,
        label: label(&row.get::<String>("label")?)?,
        failures: row.unsigned("failures")?,
        trouble: row.get("trouble")?,
        is_in_doubt: row.unsigned("losses")? > 0,
        upgrade: upgrade
            .map_err(|_| damaged("upgrade"))?
            .zip(row.unsigned_opt("is_forced")?.map(|is| is != 0)),
    })
}

fn label(json: &str) -> Result<Vec<(String, String)>, StoreError> {
    serde_json::from_str(json).map_err(|_| StoreError::Damaged { column: "label" })
}
