//! Detects whether PostgreSQL has lost writes that it acknowledged, and records the affected time span. It uses the commit counters of
//! [`rookery_database::gate`]; `rookery_cluster::failover` decides how to react.
//!
//! All of this runs while other statements are held back, even on nodes with high latency to the database. So each write is a single
//! statement, and is safe to retry.

pub(crate) mod enrolled;
pub(crate) mod held;
mod rewriting;

use std::time::Duration;

use parking_lot::Mutex;
use rookery_base::clock::boot_ms;
use rookery_boxed::boxed;
use rookery_database::gate::{Gate, inspecting};
use rookery_database::ranking::{self, HostWatch};
use rookery_protocol::NodeLife;
use rookery_protocol::peer::failover::{Position, Primary};
use serde_json::json;
use ulid::Ulid;

use self::enrolled::Enrolled;
pub use self::enrolled::Loss;
use self::held::Held;
use crate::sql::{Arg, Row, Sql, args, urgently};
use crate::{Registration, Store, StoreError};

/// The check for lost writes ignores a node's commit counters if it has not written for this long, as they may have been deleted.
const COMPARED_FOR_MS: u64 = 86_400_000;

/// The result of inspecting a primary: which server it is, and which acknowledged writes it lacks.
#[derive(Debug, Clone)]
pub struct Sight {
    pub primary: Primary,
    /// Whether the database has a different identity (origin) or an older schema, so that nothing in this node's memory applies to it.
    pub is_foreign: bool,
    /// The time span, in Unix milliseconds, of the acknowledged writes that the database lacks. `None` if none are missing.
    pub lacks: Option<(u64, u64)>,
    /// When the database's most recent recorded loss of writes was detected. 0 if none is recorded.
    pub loss_found_ms: u64,
    losses: u64,
    counters: Arg,
}

const ORIGIN: Sql = Sql::both(
    "insert into lineage (one, origin, chosen_at) values (1, $1, 0) on conflict (one) do update set origin = lineage.origin
     returning origin",
);

const CHOOSE: Sql = Sql::both(
    "insert into lineage (one, origin, chosen_at) select 1, $1, now_ms from clock where true
     on conflict (one) do update set chosen_at = excluded.chosen_at, origin = case when $2 = 1 then $1 else lineage.origin end",
);

/// Checks the database for lost writes. $1 lists commit counters, each `[node, generation, slot, commits, time of the node's last write]`.
/// The other arguments describe this node's last lease renewal.
///
/// A node that has lost a write has made none since, so its loss begins after its last surviving write. Nodes may have left this server at
/// different times, so the earliest such time is used. A foreign key is checked to detect an unfinished `pg_restore`, which adds foreign
/// keys last.
const INSPECT: Sql = Sql {
    sqlite: "select 1",
    postgres: "with behind (node, generation, to_at) as (
             select v ->> 0, (v ->> 1)::bigint, (v ->> 4)::bigint from jsonb_array_elements($1::jsonb) as r (v)
             where (v ->> 3)::bigint > coalesce((select commits from write_marks
                 where node = v ->> 0 and generation = (v ->> 1)::bigint and slot = (v ->> 2)::bigint), 0)
             union
             select $2, $3, $5::bigint where not exists (
                 select 1 from nodes where name = $2 and (generation > $3 or generation = $3 and renewal >= $4)))
         select current_setting('transaction_read_only') = 'off'
                 and exists (select 1 from pg_constraint where conrelid = 'saves'::regclass and contype = 'f') as is_usable,
             (select origin from lineage limit 1) as origin, (select chosen_at from lineage limit 1) as chosen_at,
             (select max(number) from write_losses) as losses, (select schema_version from meta limit 1) as schema_version,
             (select json_agg(json_build_array(from_at, to_at, found_at))::text
              from (select * from write_losses order by number desc limit 10) as l) as spans,
             max(to_at) as to_at, min(coalesce(greatest(
                 (select max(at) from write_marks m where m.node = b.node and m.generation = b.generation and at > 0),
                 (select max(renewed_at) from nodes n
                  where renewed_at > 0 and (n.name = b.node and n.generation = b.generation or renewed_at < b.generation))
             ), generation)) as from_at
         from behind b",
};

const TIMELINE: Sql = Sql {
    sqlite: "select 1",
    postgres: ranking::TIMELINE,
};

/// Records a loss of writes. Nodes that detect the same loss use the same number, and so update one row. Its time span only grows, because
/// a node that started within the span knows only the end of it.
const RECORD: Sql = Sql {
    sqlite: "select 1",
    postgres: "insert into write_losses as l (number, found_at, from_at, to_at) values ($1, (select now_ms from clock), $2, $3)
               on conflict (number) do update
               set from_at = least(l.from_at, excluded.from_at), to_at = greatest(l.to_at, excluded.to_at)
               returning found_at",
};

const AUDIT: Sql = Sql {
    sqlite: "select 1",
    postgres: "insert into audit (id, at, operator, node, method, route, path, detail, status)
               select $1, found_at, 'rookery', $2, 'EVENT', 'store.writes_lost', 'store.writes_lost',
                   json_build_object('from_ms', from_at, 'to_ms', to_at)::text, 200
               from write_losses where number = $3
               on conflict (id) do update set detail = excluded.detail",
};

/// Brings the commit counters and this node's row up to date after a loss of writes is recorded. It takes the counters of [`INSPECT`], and
/// the node's row as `[name, generation, client, peer, version, renewal, report]`. A newly inserted counter gets a negative time, because
/// it stands for no surviving write.
const CATCH_UP: Sql = Sql {
    sqlite: "select 1",
    postgres: "with raised as (
                   insert into write_marks as m (node, generation, slot, commits, at)
                   select v ->> 0, (v ->> 1)::bigint, (v ->> 2)::bigint, max((v ->> 3)::bigint), -max((v ->> 4)::bigint)
                   from jsonb_array_elements($1::jsonb) as r (v) group by 1, 2, 3 order by 1, 2, 3
                   on conflict (node, generation, slot) do update set commits = excluded.commits where m.commits < excluded.commits)
               insert into nodes as n (name, generation, client, peer, version, registered_at, renewed_at, renewal, report)
               select v ->> 0, (v ->> 1)::bigint, v ->> 2, v ->> 3, v ->> 4, (v ->> 1)::bigint, now_ms, (v ->> 5)::bigint, v ->> 6
               from jsonb_array_elements($2::jsonb) as r (v), clock
               on conflict (name) do update set generation = excluded.generation, client = excluded.client, peer = excluded.peer,
                   version = excluded.version, renewed_at = excluded.renewed_at, renewal = excluded.renewal,
                   report = excluded.report, votes = '[]', given_up_at = null
               where (n.generation, n.renewal) < (excluded.generation, excluded.renewal)",
};

#[boxed]
impl Store {
    /// Starts tracking lost writes: reads the database's identity (origin), and begins to keep the rows of this node's matches in memory.
    /// `records_for` is how long a match's row is retained after the match ends. Does nothing on SQLite.
    pub async fn enroll(
        &self,
        life: &NodeLife,
        registration: &Registration,
        records_for: Duration,
    ) -> Result<(), StoreError> {
        if self.gate().is_none() {
            return Ok(());
        }
        let row = first(self.mend_with(&ORIGIN, args![rand::random::<i64>()]).await?)?;
        let origin = row.get("origin")?;
        self.inner.enrolled.get_or_init(|| Enrolled {
            life: life.clone(),
            registration: [&registration.client, &registration.peer, &registration.version].map(String::clone),
            origin,
            renewal: Mutex::new((0, None, boot_ms())),
            held: Mutex::new(Held::new(records_for)),
            last_seen: Mutex::default(),
            notable: tokio::sync::Notify::new(),
        });
        self.inspect(&[]).await.map(drop)
    }

    /// Returns the gate that holds statements back while a PostgreSQL failover is being checked. `None` for SQLite.
    pub fn gate(&self) -> Option<&Gate> {
        self.inner.database.gate()
    }

    /// Returns a monitor for each PostgreSQL host in `store.url`, if that lists several hosts.
    pub fn host_watches(&self) -> Vec<HostWatch> {
        HostWatch::all_of(&self.inner.database)
    }

    /// The host of PostgreSQL that serves now.
    pub fn host(&self) -> Option<String> {
        self.inner.database.host()
    }

    /// Marks this database as the chosen primary, so that it outranks all others that accept writes. With `is_restored` it also gets a new
    /// identity, so that nodes restart from its contents.
    pub async fn choose(&self, is_restored: bool) -> Result<(), StoreError> {
        let args = args![rand::random::<i64>(), i64::from(is_restored)];
        self.mend_with(&CHOOSE, args).await.map(drop)
    }

    /// Returns the store's part of this node's `Position`: which database it uses, and how many commits were acknowledged to it. `None`
    /// unless `enroll` has started the tracking of lost writes.
    pub fn position(&self) -> Option<Position> {
        let (enrolled, gate) = (self.inner.enrolled.get()?, self.gate()?);
        let acknowledged = gate.acknowledged();
        let ago_ms = boot_ms().saturating_sub(acknowledged.last_ms.max(enrolled.renewal.lock().2));
        Some(Position {
            origin: enrolled.origin,
            instance: gate.instance(),
            commits: acknowledged.counts,
            written_at_ms: self.latest_ms().saturating_sub(ago_ms),
            ..Position::default()
        })
    }

    /// Returns the losses of acknowledged writes that were detected within this time, newest first, as of the last call to `inspect`.
    pub fn losses_within(&self, within: Duration) -> Vec<Loss> {
        let all = self.inner.enrolled.get().map(|it| it.last_seen.lock().1.clone());
        let is_recent = |loss: &Loss| loss.found_ms + within.as_millis() as u64 > self.latest_ms();
        all.into_iter().flatten().filter(is_recent).collect()
    }

    /// Checks whether the database still has all writes that it acknowledged to this node and to the nodes in `others`. `None` while it is
    /// read-only, or a dump is only partly restored.
    pub async fn inspect(&self, others: &[(NodeLife, Position)]) -> Result<Option<Sight>, StoreError> {
        let enrolled = self.enrolled()?;
        let (life, renewal) = (&enrolled.life, enrolled.renewal.lock().0);
        let own = (life.clone(), self.position().unwrap_or_default());
        let since_ms = self.latest_ms().saturating_sub(COMPARED_FOR_MS);
        let recent = others.iter().filter(|(_, other)| other.written_at_ms > since_ms);
        let counters = Arg::list(recent.chain([&own]).flat_map(|(life, position)| {
            let slots = position.commits.iter().enumerate();
            slots.map(|(slot, commits)| {
                (
                    &life.name,
                    life.generation,
                    slot,
                    *commits as i64,
                    position.written_at_ms as i64,
                )
            })
        }));
        let args = args![
            counters.clone(),
            life.name.as_str(),
            life.generation,
            renewal,
            own.1.written_at_ms
        ];
        let mut sight = Sight {
            primary: Primary::default(),
            is_foreign: true,
            lacks: None,
            loss_found_ms: 0,
            losses: 0,
            counters,
        };
        let (instance, row) = match self.ask_server(&INSPECT, args).await {
            Err(StoreError::Statement { .. }) if inspecting(self.has_older_schema()).await? => return Ok(Some(sight)),
            answer => answer?,
        };
        if !row.get::<bool>("is_usable")? {
            return Ok(None);
        }
        let before = enrolled.last_seen.lock().0;
        let timeline = if before.instance == instance {
            before.timeline
        } else {
            self.timeline(instance).await?
        };
        let chosen_at_ms = row.unsigned_opt("chosen_at")?.unwrap_or(0);
        let spans = row.get::<Option<String>>("spans")?;
        let spans = serde_json::from_str::<Vec<Loss>>(spans.as_deref().unwrap_or("[]"));
        let spans = spans.map_err(|_| StoreError::Damaged { column: "spans" })?;
        sight.primary = Primary {
            instance,
            timeline,
            chosen_at_ms,
        };
        sight.is_foreign = row
            .get::<Option<i64>>("origin")?
            .is_some_and(|it| it != enrolled.origin);
        sight.is_foreign |= row.unsigned("schema_version")? < crate::migrate::MIGRATIONS.len() as u64;
        sight.lacks = row.unsigned_opt("from_at")?.zip(row.unsigned_opt("to_at")?);
        sight.loss_found_ms = spans.first().map_or(0, |loss| loss.found_ms);
        sight.losses = row.unsigned_opt("losses")?.unwrap_or(0);
        *enrolled.last_seen.lock() = (sight.primary, spans);
        Ok(Some(sight))
    }

    /// Whether the database is complete, so that a missing row can be trusted to be really gone. False while a dump is being restored, or
    /// lost writes still await repair.
    pub async fn is_whole(&self) -> Result<bool, StoreError> {
        if self.inner.enrolled.get().is_none() {
            return Ok(true);
        }
        let sight = self.inspect(&[]).await?;
        Ok(sight.is_some_and(|sight| sight.lacks.is_none() && !sight.is_foreign))
    }

    /// Has this node's commit counters sent to the other nodes at once, so that they notice if its last write is lost along with it.
    pub fn note_notable_write(&self) {
        if let Some(enrolled) = self.inner.enrolled.get() {
            enrolled.notable.notify_one();
        }
    }

    /// Waits for [`Store::note_notable_write`].
    pub async fn notable_write(&self) {
        match self.inner.enrolled.get() {
            Some(enrolled) => enrolled.notable.notified().await,
            None => std::future::pending().await,
        }
    }

    /// Records a time span of lost writes, as a new loss or as part of the last one, and returns when that loss was detected. It then
    /// brings the commit counters and this node's row, which revealed the loss, up to date.
    pub async fn record_loss(
        &self,
        sight: &Sight,
        (from_ms, to_ms): (u64, u64),
        is_new: bool,
    ) -> Result<u64, StoreError> {
        let Enrolled {
            life,
            registration,
            origin,
            renewal,
            ..
        } = self.enrolled()?;
        // A node that comes from another server has not heard of the last loss here, however old that is.
        let number = sight.losses + u64::from(is_new || from_ms > sight.loss_found_ms);
        let recorded = self.mend_with(&RECORD, args![number, from_ms, to_ms.max(from_ms)]);
        let found_ms = first(recorded.await?)?.unsigned("found_at")?;
        let id = Ulid::from_parts(found_ms, number.into())
            .to_string()
            .to_ascii_lowercase();
        tokio::try_join!(
            self.mend_with(&AUDIT, args![id, life.name.as_str(), number]),
            self.mend_with(&ORIGIN, args![*origin])
        )?;
        let ([client, peer, version], (renewal, report, _)) = (registration, renewal.lock().clone());
        let row = json!([life.name, life.generation, client, peer, version, renewal, report]);
        self.mend_with(&CATCH_UP, vec![sight.counters.clone(), Arg::list([row])])
            .await?;
        Ok(found_ms)
    }

    /// Notifies this node's components that the database has lost writes. For one lease length no lease counts as expired, because its
    /// renewals may be among the lost writes.
    pub fn announce_loss(&self) {
        self.inner.clock.interrupt();
        *self.inner.lost_at.lock() = Some(tokio::time::Instant::now());
        self.inner.losses.send_modify(|losses| *losses += 1);
    }

    async fn timeline(&self, instance: i64) -> Result<Option<(i64, u32)>, StoreError> {
        let row = match self.ask_server(&TIMELINE, args![]).await {
            Ok((answering, _)) if answering != instance => return Err(StoreError::away("has changed again")),
            Err(error) if error.is_objection() => return Ok(None),
            answer => answer?.1,
        };
        let timeline = u32::from_str_radix(&row.get::<String>("timeline")?, 16);
        Ok(Some(row.get("system_identifier")?).zip(timeline.ok()))
    }

    /// Runs a statement that returns one row, and returns the id of the PostgreSQL server instance that answered, with that row.
    async fn ask_server(&self, sql: &Sql, args: Vec<Arg>) -> Result<(i64, Row), StoreError> {
        let reached = || self.gate().map_or(0, Gate::instance);
        loop {
            let instance = reached();
            let rows = inspecting(urgently(self.read("inspect", sql, args.clone()))).await?;
            if reached() == instance {
                return Ok((instance, first(rows)?));
            }
        }
    }

    async fn mend_with(&self, sql: &Sql, args: Vec<Arg>) -> Result<Vec<Row>, StoreError> {
        inspecting(urgently(self.write_alone("mend", sql, args))).await
    }

    fn enrolled(&self) -> Result<&Enrolled, StoreError> {
        self.inner.enrolled.get().ok_or(StoreError::Busy)
    }

    fn latest_ms(&self) -> u64 {
        self.clock_between_ms().map_or(0, |(_, latest_ms)| latest_ms as u64)
    }
}

fn first(rows: Vec<Row>) -> Result<Row, StoreError> {
    rows.into_iter().next().ok_or(StoreError::Damaged { column: "lineage" })
}
