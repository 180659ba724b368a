//! The change poll: one shared SQL statement, run about once a second, that replaces the separate polling of all tasks on a node.
//!
//! A task that waits for a change in the database registers a [`Watched`] item. The next poll returns the item's mark: one number that is
//! cheap to compute. The task runs its own statements only if the mark shows a change. Items that nobody waits for are not evaluated. Each
//! poll also reads the leases, and serves as the database ping.
//!
//! The poll is only a hint, and decides nothing. Invariant: if a poll fails or is late, the tasks get no answer and query the database
//! themselves.

pub(crate) mod watched;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rookery_base::beat;
use rookery_base::clock::boot_ms;
use rookery_boxed::boxed;
use rookery_protocol::NodeLife;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};

use self::watched::{Polled, Waiter, Watched};
use super::leases::row::lease_row;
use super::sql::{Arg, Sql, args};
use super::{Store, StoreError};

/// The interval between change polls. It is a little less than the one second after which a database ping is due.
pub const POLL_EVERY: Duration = beat::BEAT;

/// How long tasks wait for an overdue change poll before they query the database themselves.
const LATE_AFTER: Duration = Duration::from_millis(600);

macro_rules! watched {
    ($bit:literal, $column:literal, $($mark:expr),+) => {
        concat!(", cast(case when ($3 & ", $bit, ") <> 0 then (", $($mark),+, ") end as bigint) as ", $column)
    };
}

/// Builds the change poll's statement, which returns one row per lease, or a single row if there are no leases. `$unkeyed` is the condition
/// of the index `players_unkeyed`.
///
/// PostgreSQL locks the tables in the order in which the statement names them. A table comes before the one that its foreign key refers to,
/// which is the order of `alter table`: otherwise a `pg_restore --clean` under running nodes can deadlock with their polls.
macro_rules! change_poll {
    ($unkeyed:literal, $zones:literal) => {
        concat!(
            "select c.now_ms, l.name as lease, l.holder, l.holder_generation, l.epoch, l.until - c.now_ms as left_ms,
                 cast(0 as bigint) as no_mark",
            watched!(
                16,
                "schedules",
                "(select coalesce(sum(done_until + 1), 0) from schedules) + (select sum(published_at + 1) from module_heads)"
            ),
            watched!(8192, "parked", "select 1 from parked order by match_id limit 1"),
            watched!(32768, "alarm", "select 1 + min(wake_at) from sleepers where wake_at is not null"),
            watched!(
                256,
                "players",
                "coalesce((select 1 from erased_players where due_at <= (select now_ms from clock) order by due_at limit 1),
                     (select 1 from erased_matches where due_at <= (select now_ms from clock) order by due_at limit 1),
                     (select 1 from players where ",
                $unkeyed,
                " order by id limit 1))"
            ),
            watched!(
                1,
                "starting",
                "select count(*) from matches
                 where owner = $1 and owner_generation = $2 and status = 'starting' and ended_at is null"
            ),
            watched!(
                2,
                "access",
                "select max(at) from (select max(revoked_at) as at from revocations
                     union all select max(changed_at) from sanctions where kind = 'ban'
                     union all select max(at) from password_events where event <> 'code_issued'
                     union all select max(erased_at) from erased_players where cause <> 'expiry') as changes"
            ),
            watched!(2048, "renames", "select max(renamed_at) from players where renamed_at is not null"),
            watched!(4096, "acme", "select sum(revision + 1) from acme_state"),
            watched!(4, "operators", "select sum(created_at + 1) from operator_tokens"),
            watched!(8, "publications", "select sum(published_at + 1) from module_heads"),
            watched!(
                65536,
                "owned_zones",
                "select sum(2 * epoch + case status when 'running' then 1 else 0 end) from matches
                 where kind = 'zone' and ended_at is null and owner_generation > 0"
            ),
            watched!(131072, "mods", "select mark from mod_state"),
            watched!(16384, "releases", "select mark from release_state"),
            watched!(32, "content", "select last from content_state"),
            watched!(
                64,
                "jobs",
                "with recursive lanes (lane) as (
                     select (select lane from jobs where failed_at is null order by lane limit 1)
                     union all
                     select (select j.lane from jobs j where j.failed_at is null and j.lane > lanes.lane order by j.lane limit 1)
                     from lanes where lanes.lane is not null)
                 select 1 + min((select j.run_at from jobs j where j.failed_at is null and j.lane = lanes.lane
                                 order by j.run_at limit 1)) from lanes"
            ),
            watched!(
                128,
                "tickets",
                "select 1 from tickets where state in ('waiting', 'matched') order by queue, player limit 1"
            ),
            watched!(
                512,
                "zones",
                "select sum(2 * m.epoch + case m.status when 'running' then 1 else 0 end) from ",
                $zones,
                " join matches m on m.name = r.value and m.ended_at is null where m.kind = 'zone'"
            ),
            watched!(
                1024,
                "running",
                "select count(*) from matches
                 where owner = $1 and owner_generation = $2 and owner_generation > 0 and status = 'running' and ended_at is null"
            ),
            " from (select now_ms from clock limit 1) as c left join leases l on true"
        )
    };
}

const CHANGE_POLL: Sql = Sql {
    sqlite: change_poll!("name glob '*[^ -~]*' and keyed_name is not name", "json_each($4) as r"),
    postgres: change_poll!(
        "name !~ '^[ -~]*$' and keyed_name is distinct from name",
        "jsonb_array_elements_text($4::jsonb) as r (value)"
    ),
};

#[boxed]
impl Store {
    /// Runs this node's change poll in a loop. Never returns.
    pub async fn run_change_poll(self, local: NodeLife) {
        loop {
            let next = beat::next();
            let due = self.inner.waiters.take_due(Instant::now()).into_iter();
            let (watched_list, answers): (Vec<_>, Vec<_>) = due.map(|waiter| (waiter.watched, waiter.answer)).unzip();
            match self.read_watched(&local, &watched_list).await {
                Ok(polls) => {
                    for (answer, change_poll) in answers.into_iter().zip(polls) {
                        let _ = answer.send(change_poll);
                    }
                }
                // The ping that follows decides whether this is an outage.
                Err(error) => tracing::debug!(
                    error = &error as &dyn std::error::Error,
                    "the poll for changes has failed"
                ),
            }
            next.await;
        }
    }

    /// Runs the change poll once, and returns the result for each watched item.
    pub async fn read_watched(&self, local: &NodeLife, watched_list: &[Watched]) -> Result<Vec<Polled>, StoreError> {
        let wanted = watched_list
            .iter()
            .fold(0, |wanted, watched| wanted | watched.place().0);
        let zones = watched_list.iter().find_map(|watched| match watched {
            Watched::Zones(names) => Some(&names[..]),
            _ => None,
        });
        let zones = Arg::list(zones.unwrap_or_default());
        let args = args![local.name.as_str(), local.generation, wanted, zones];
        let asked_ms = boot_ms();
        let rows = self.read("pulse", &CHANGE_POLL, args).await?;
        let first = rows.first().ok_or(StoreError::Damaged { column: "now_ms" })?;
        self.inner.clock.read(asked_ms, first)?;
        self.inner.health.note_answer();
        let mut leases = BTreeMap::new();
        for row in &rows {
            if let Some(name) = row.get::<Option<String>>("lease")? {
                leases.insert(name, lease_row(row)?);
            }
        }
        let (now_ms, leases) = (first.unsigned("now_ms")?, Arc::new(leases));
        let change_poll = |watched: &Watched| {
            Ok(Polled {
                asked_ms,
                now_ms,
                mark: first.unsigned_opt(watched.place().1)?.unwrap_or(0),
                leases: Arc::clone(&leases),
            })
        };
        watched_list.iter().map(change_poll).collect()
    }

    /// Waits for the last change poll that starts `within` this time, and returns its result for `watched`. `None` if the poll fails or is
    /// late, in which case the caller must query the database itself.
    pub async fn change_poll(&self, watched: Watched, within: Duration) -> Option<Polled> {
        let (pause, (answer, answered)) = (within.saturating_sub(POLL_EVERY), oneshot::channel());
        let from = Instant::now() + pause;
        if !self.inner.waiters.add(Waiter { watched, from, answer }) {
            sleep(within).await;
            return None;
        }
        // Behind a pooler it takes four round trips, and the one before may still be under way.
        timeout(pause + POLL_EVERY + LATE_AFTER + self.distance() * 8, answered)
            .await
            .ok()?
            .ok()
    }

    /// Checks a watched item at the interval `every`. Returns once `is_news` accepts a poll's result, or a poll fails or is late.
    pub async fn until_watched(&self, watched: Watched, every: Duration, is_news: impl Fn(&Polled) -> bool) {
        while (self.change_poll(watched.clone(), every).await).is_some_and(|change_poll| !is_news(&change_poll)) {}
    }

    /// Checks a watched item at the interval `every`. Returns once its mark (the number that the change poll reports for it) differs from
    /// `seen` or is unknown, and stores the mark in `seen`.
    pub async fn until_changed(&self, watched: Watched, every: Duration, seen: &mut Option<u64>) {
        loop {
            let mark = self
                .change_poll(watched.clone(), every)
                .await
                .map(|change_poll| change_poll.mark);
            if std::mem::replace(seen, mark) != mark || mark.is_none() {
                return;
            }
        }
    }
}
