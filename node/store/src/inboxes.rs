//! Stores players' inboxes: their notifications, and the sequence numbers by which a node detects that it has something to send them.
//!
//! A writer locks a player's inbox before it assigns numbers, so numbers follow commit order and have no gaps. The inbox row is kept, so
//! that no number is used twice. Excess notifications are deleted when a new one is written, and old ones are deleted by periodic sweeps.

use std::collections::{BTreeMap, BTreeSet};

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use rookery_protocol::client::{JsonText, Notification, NotificationPage};
use rookery_protocol::mods::is_mod;
use rookery_rules::notifications::NewNotification;
pub use rookery_rules::notifications::Notify;
use serde::{Deserialize, Serialize};

use super::sql::{Arg, Row, Sql, Transaction, args};
use super::tombstones::Excluded;
use super::{SocialLimits, Store, StoreError};

/// The default and the largest length of a page: 400 KiB of data at most.
const PAGE_LEN_MAX: u32 = 100;

/// The sequence numbers and change counters of a player's inbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Inbox {
    /// The number of the last notification.
    pub last: u64,
    /// The number up to which notifications are read.
    pub read: u64,
    /// The number of the last change of a relation that the player is to be sent.
    pub changes: u64,
    /// A counter that rises whenever a block by or of the player changes, or the player leaves or is removed from a group.
    pub access: u64,
}

/// The inboxes of a set of players. Players who have never had anything in their inbox are omitted.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Inboxes {
    pub by_player: BTreeMap<PlayerId, Inbox>,
    /// The time of the database's clock, or 0 if there is no inbox.
    pub now_ms: u64,
}

/// A range of a player's notifications or relation changes to read: the numbers above `after`, up to and including `through`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Unsent {
    pub player: PlayerId,
    pub after: u64,
    pub through: u64,
}

/// Locks the inboxes of a sorted list of players, creating missing ones. The time is read after the lock is taken, so that timestamps rise
/// in the same order as notification numbers.
const LOCK: Sql = Sql {
    sqlite: "insert into inboxes (player) select value from json_each($1) where true
             on conflict (player) do update set last = inboxes.last
             returning *, (select now_ms from clock) as now_ms",
    postgres: "insert into inboxes (player) select v from jsonb_array_elements_text($1::jsonb) with ordinality as p (v, no) order by no
               on conflict (player) do update set last = inboxes.last
               returning *, (extract(epoch from clock_timestamp()) * 1000)::bigint as now_ms",
};

/// Updates the counters of locked inboxes. Each input row is `[player, last, changes, access]`. The rows already exist, but an upsert
/// always finds them by the index, whatever the planner's statistics say.
const WRITE: Sql = Sql {
    sqlite: "insert into inboxes (player, last, changes, access)
             select value ->> 0, value ->> 1, value ->> 2, value ->> 3 from json_each($1) where true
             on conflict (player) do update set last = excluded.last, changes = excluded.changes, access = excluded.access",
    postgres: "insert into inboxes (player, last, changes, access)
               select v ->> 0, (v ->> 1)::bigint, (v ->> 2)::bigint, (v ->> 3)::bigint from jsonb_array_elements($1::jsonb) as r (v)
               on conflict (player) do update set last = excluded.last, changes = excluded.changes, access = excluded.access",
};

/// Inserts notifications. Each input row is `[player, number, kind, data, module, at, author]`, with `data` as a string.
const INSERT: Sql = Sql {
    sqlite: "insert into notifications (player, number, kind, data, module, at, author)
             select value ->> 0, value ->> 1, value ->> 2, value ->> 3, value ->> 4, value ->> 5, value ->> 6 from json_each($1)",
    postgres: "insert into notifications (player, number, kind, data, module, at, author)
               select v ->> 0, (v ->> 1)::bigint, v ->> 2, v ->> 3, v ->> 4, (v ->> 5)::bigint, v ->> 6
               from jsonb_array_elements($1::jsonb) as r (v)",
};

/// Deletes players' oldest notifications. Each input row is `[player, through]`. The cutoff `through` is lowered by the number of
/// notifications that mods have sent the player, so that a mod cannot push out the game's notifications.
const TRIM: Sql = Sql {
    sqlite: "delete from notifications where rowid in (
                 select n.rowid from json_each($1) as p
                 cross join notifications n on n.player = p.value ->> 0
                     and n.number <= (p.value ->> 1) - coalesce((select sent from mod_inboxes where player = p.value ->> 0), 0))",
    postgres: "delete from notifications where ctid = any (array(
                   select n.ctid from jsonb_array_elements($1::jsonb) as p (v), lateral (
                       select ctid from notifications where player = p.v ->> 0
                           and number <= (p.v ->> 1)::bigint - coalesce((select sent from mod_inboxes where player = p.v ->> 0), 0)
                       offset 0) as n))",
};

const COUNT_MOD: Sql = Sql::both(
    "insert into mod_inboxes (player, sent) values ($1, $2) on conflict (player) do update set sent = mod_inboxes.sent + excluded.sent",
);

/// Keeps the newest 10 notifications of a mod in an inbox.
const TRIM_MOD: Sql = Sql::both(
    "delete from notifications where module = $1 and module like '%.%' and player = $2 and number <= (
         select number from notifications where module = $1 and module like '%.%' and player = $2 order by number desc limit 1 offset 10)",
);

const READ: Sql = Sql {
    sqlite: "select i.*, (select now_ms from clock) as now_ms from json_each($1) as p cross join inboxes i on i.player = p.value",
    postgres:
        "select i.*, (select now_ms from clock) as now_ms from jsonb_array_elements_text($1::jsonb) as p (v), lateral (
                   select * from inboxes where player = p.v offset 0) as i",
};

/// Reads ranges of players' notifications. Each input row is `[player, after, through]`.
const UNSENT: Sql = Sql {
    sqlite: "select n.* from json_each($1) as p cross join notifications n
             on n.player = p.value ->> 0 and n.number > p.value ->> 1 and n.number <= p.value ->> 2 order by n.number",
    postgres: "select n.* from jsonb_array_elements($1::jsonb) as p (v), lateral (
                   select * from notifications
                   where player = p.v ->> 0 and number > (p.v ->> 1)::bigint and number <= (p.v ->> 2)::bigint offset 0) as n
               order by n.number",
};

const FIRST_KEPT: Sql = Sql {
    sqlite: "select p.value as player, (select min(number) from notifications where player = p.value) as number from json_each($1) as p",
    postgres: "select p.v as player, (select min(number) from notifications where player = p.v) as number
               from jsonb_array_elements_text($1::jsonb) as p (v)",
};

/// Reads a page of a player's notifications and the inbox's counters. One statement reads both, so they are from the same moment.
const PAGE: Sql = Sql::both(
    "select i.last, i.read, n.number, n.kind, n.data, n.module, n.at from inboxes i
     left join (select * from notifications
                where player = $1 and number > coalesce($2, (select read from inboxes where player = $1))
                order by number limit $3) n on true
     where i.player = $1 order by n.number",
);

const MARK: Sql = Sql {
    sqlite: "update inboxes set read = max(read, min(last, $2)) where player = $1 returning read",
    postgres: "update inboxes set read = greatest(read, least(last, $2)) where player = $1 returning read",
};

/// Deletes at most $2 rows that are older than $1. It waits for no lock, so it cannot be part of a deadlock.
macro_rules! sweep {
    ($table:literal) => {
        Sql {
            sqlite: concat!(
                "delete from ",
                $table,
                " where rowid in (select rowid from ",
                $table,
                " where at < (select now_ms from clock) - $1 limit $2)"
            ),
            postgres: concat!(
                "delete from ",
                $table,
                " where ctid = any (array(select ctid from ",
                $table,
                " where at < (select now_ms from clock) - $1 order by at limit $2 for update skip locked))"
            ),
        }
    };
}

const SWEEP_NOTIFICATIONS: Sql = sweep!("notifications");
const SWEEP_CHANGES: Sql = sweep!("relation_changes");

/// How long changes of relations are kept for nodes that have not read them yet.
const CHANGES_KEPT_MS: u64 = 600_000;

/// The maximum number of rows that one sweep deletes from each table.
const SWEPT_AT_ONCE: u32 = 2_000;

/// The largest notification number that fits the database's signed 64-bit integers.
const NUMBER_MAX: u64 = u64::MAX >> 1;

#[boxed]
impl Store {
    /// Writes an operator's notification, and returns its number: 0 for a player who is erased.
    #[near]
    pub async fn notify(&self, notify: Notify, limits: SocialLimits) -> Result<u64, StoreError> {
        let (player, module, keep) = (notify.player, None, limits.notifications);
        self.write("notify", async |transaction| {
            if Excluded::erased(transaction, vec![player.to_string()])
                .await?
                .has_player(player)
            {
                return Ok(0);
            }
            let (mut inboxes, now_ms) = lock(transaction, &BTreeSet::from([player])).await?;
            append(
                transaction,
                &mut inboxes,
                &[NewNotification {
                    notify,
                    module,
                    keep,
                    author: None,
                }],
                now_ms,
            )
            .await?;
            write(transaction, &inboxes).await?;
            Ok(of(&mut inboxes, player)?.last)
        })
        .await
    }

    /// A player's first `limit` notifications above `after`, or else above the last one that is read.
    #[near]
    pub async fn notifications_of(
        &self,
        player: PlayerId,
        after: Option<u64>,
        limit: Option<u32>,
    ) -> Result<NotificationPage, StoreError> {
        let limit = limit.unwrap_or(PAGE_LEN_MAX).clamp(1, PAGE_LEN_MAX);
        let args = args![player.to_string(), after.map(|after| after.min(NUMBER_MAX)), limit];
        let mut page = NotificationPage::default();
        for row in self.read("read_notifications", &PAGE, args).await? {
            (page.read, page.last) = (row.unsigned("read")?, row.unsigned("last")?);
            if row.get::<Option<i64>>("number")?.is_some() {
                page.notifications.push(notification(&row)?);
            }
        }
        Ok(page)
    }

    /// Marks a player's notifications up to `number` as read, and returns the new read position. That position never decreases and never
    /// passes the last notification.
    #[near]
    pub async fn mark_read(&self, player: PlayerId, number: u64) -> Result<u64, StoreError> {
        let args = args![player.to_string(), number.min(NUMBER_MAX)];
        let mark = async |transaction: &mut Transaction| transaction.row(&MARK, args).await;
        self.write("mark_read", mark)
            .await?
            .map_or(Ok(0), |row| row.unsigned("read"))
    }

    #[near]
    pub async fn read_inboxes(&self, players: &[PlayerId]) -> Result<Inboxes, StoreError> {
        let (by_player, now_ms) = inboxes(&self.read("read_inboxes", &READ, vec![Arg::list(players)]).await?)?;
        Ok(Inboxes { by_player, now_ms })
    }

    /// The number of each player's oldest notification that is kept. Players without one are left out.
    pub async fn first_notifications(&self, players: &[PlayerId]) -> Result<BTreeMap<PlayerId, u64>, StoreError> {
        let mut firsts = BTreeMap::new();
        if !players.is_empty() {
            for row in self.read("read_inboxes", &FIRST_KEPT, vec![Arg::list(players)]).await? {
                if let Some(number) = row.get::<Option<i64>>("number")? {
                    firsts.insert(row.parse("player")?, number as u64);
                }
            }
        }
        Ok(firsts)
    }

    /// The notifications in these ranges that are still kept, each player's in order.
    pub async fn unsent_notifications(&self, ranges: &[Unsent]) -> Result<Vec<(PlayerId, Notification)>, StoreError> {
        let rows = self.read_unsent(&UNSENT, ranges).await?;
        rows.iter()
            .map(|row| Ok((row.parse("player")?, notification(row)?)))
            .collect()
    }

    pub(crate) async fn read_unsent(&self, sql: &Sql, ranges: &[Unsent]) -> Result<Vec<Row>, StoreError> {
        if ranges.is_empty() {
            return Ok(Vec::new());
        }
        let ranges = Arg::list(ranges.iter().map(|range| (range.player, range.after, range.through)));
        self.read("read_inboxes", sql, vec![ranges]).await
    }

    /// Deletes some notifications that are older than `keep_ms`, and old changes of relations. Returns whether more may be left.
    #[near]
    pub async fn sweep_inboxes(&self, keep_ms: u64) -> Result<bool, StoreError> {
        self.write_by_age("sweep", async |transaction| {
            let notifications = transaction
                .change(&SWEEP_NOTIFICATIONS, args![keep_ms, SWEPT_AT_ONCE])
                .await?;
            let changes = transaction
                .change(&SWEEP_CHANGES, args![CHANGES_KEPT_MS, SWEPT_AT_ONCE])
                .await?;
            Ok(notifications.max(changes) >= u64::from(SWEPT_AT_ONCE))
        })
        .await
    }
}

/// Locks the inboxes of these players, and creates those that are missing. Returns them with the database's time.
pub(crate) async fn lock(
    transaction: &mut Transaction,
    players: &BTreeSet<PlayerId>,
) -> Result<(BTreeMap<PlayerId, Inbox>, u64), StoreError> {
    inboxes(&transaction.rows(&LOCK, vec![Arg::list(players)]).await?)
}

/// Returns a player's inbox from the map of locked inboxes. Fails if that inbox was not locked.
pub(crate) fn of(locked: &mut BTreeMap<PlayerId, Inbox>, player: PlayerId) -> Result<&mut Inbox, StoreError> {
    locked.get_mut(&player).ok_or(StoreError::Damaged { column: "player" })
}

/// Assigns numbers to notifications, inserts them into inboxes that are already locked, and deletes the oldest beyond the limit. The caller
/// must then call [`write()`].
pub(crate) async fn append(
    transaction: &mut Transaction,
    locked: &mut BTreeMap<PlayerId, Inbox>,
    notifications: &[NewNotification],
    now_ms: u64,
) -> Result<(), StoreError> {
    let (mut rows, mut surplus, mut of_mods) = (Vec::new(), BTreeMap::new(), BTreeMap::<_, u64>::new());
    for NewNotification {
        notify,
        module,
        keep,
        author,
    } in notifications
    {
        let Notify { player, kind, data, .. } = notify;
        let inbox = of(locked, *player)?;
        inbox.last += 1;
        rows.push((
            player,
            inbox.last,
            kind,
            data.as_ref().map(JsonText::as_str),
            module,
            now_ms,
            author,
        ));
        if let Some(module) = module.as_deref().filter(|module| is_mod(module)) {
            *of_mods.entry((module, player)).or_default() += 1;
        } else if inbox.last > u64::from(*keep) {
            surplus.insert(player, inbox.last - u64::from(*keep));
        }
    }
    if !rows.is_empty() {
        transaction.change(&INSERT, vec![Arg::list(rows)]).await?;
    }
    for ((module, player), count) in of_mods {
        transaction.change(&COUNT_MOD, args![player.to_string(), count]).await?;
        transaction.change(&TRIM_MOD, args![module, player.to_string()]).await?;
    }
    if !surplus.is_empty() {
        transaction.change(&TRIM, vec![Arg::list(surplus)]).await?;
    }
    Ok(())
}

/// Writes the numbers of locked inboxes.
pub(crate) async fn write(transaction: &mut Transaction, locked: &BTreeMap<PlayerId, Inbox>) -> Result<(), StoreError> {
    if !locked.is_empty() {
        let rows = locked
            .iter()
            .map(|(player, inbox)| (player, inbox.last, inbox.changes, inbox.access));
        transaction.change(&WRITE, vec![Arg::list(rows)]).await?;
    }
    Ok(())
}

fn inboxes(rows: &[Row]) -> Result<(BTreeMap<PlayerId, Inbox>, u64), StoreError> {
    let (mut inboxes, mut now_ms) = (BTreeMap::new(), 0);
    for row in rows {
        let inbox = Inbox {
            last: row.unsigned("last")?,
            read: row.unsigned("read")?,
            changes: row.unsigned("changes")?,
            access: row.unsigned("access")?,
        };
        inboxes.insert(row.parse("player")?, inbox);
        now_ms = now_ms.max(row.unsigned("now_ms")?);
    }
    Ok((inboxes, now_ms))
}

fn notification(row: &Row) -> Result<Notification, StoreError> {
    Ok(Notification {
        number: row.unsigned("number")?,
        kind: row.get("kind")?,
        data: row.get::<Option<String>>("data")?.as_deref().map(JsonText::or_string),
        module: row.get("module")?,
        at: row.unsigned("at")?,
    })
}
