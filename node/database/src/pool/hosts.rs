//! Finds the server that accepts writes among the hosts of `store.url`, and opens a connection to it.
//!
//! The host that was used last is tried first, or at startup the first one in the URL. The others are tried in parallel as soon as it fails
//! or is slow, so a host that has vanished does not delay one that accepts writes. `ranking` chooses among several that do.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use sqlx::{PgConnection, Row};

use super::{Sessions, timeouts};
use crate::StoreError;
use crate::connect::{Target, may_pass};
use crate::error::NO_WRITABLE_HOST;
use crate::gate::{Gate, instance, is_inspecting};
use crate::timing::{CONNECTING_TRIPS, progress};

/// How long the first host may take, beyond its expected round trips, before the other hosts are tried too.
const HEAD_START: Duration = Duration::from_millis(750);

/// How long to wait for an unresponsive host before settling for the other hosts' answers. A primary 300 ms away needs half this time.
pub(super) const SILENT_FOR: Duration = Duration::from_secs(5);

macro_rules! introduction {
    () => {
        concat!(
            "select ",
            instance!(),
            ", current_setting('transaction_read_only') = 'off', pg_backend_pid()"
        )
    };
}
pub(super) use introduction;

/// The session settings for each connection. They make PostgreSQL end what a paused process leaves behind: its statements, its waits for
/// locks and its open transactions. They also close its connection when the network has been silent. The isolation level is read committed,
/// since our statements rely on seeing what was committed while they waited for a lock.
///
/// Planning takes longer than most statements run, so each is planned once. A plan made while a table was empty must still work when it is
/// large, so plans use an index where there is one. Any remaining scan then gets a huge cost estimate, which must not trigger the JIT
/// compiler.
const SETTINGS: &str = concat!(
    timeouts!("set", "2s", "3s"),
    "set tcp_user_timeout = '5s';
     set tcp_keepalives_idle = '5s';
     set tcp_keepalives_interval = '2s';
     set tcp_keepalives_count = 3;
     set default_transaction_isolation = 'read committed';
     set plan_cache_mode = force_generic_plan;
     set enable_seqscan = off;
     set jit = off;",
    introduction!()
);

pub(crate) struct Hosts {
    targets: Vec<Target>,
    /// Whether `target_session_attrs` rules out a read-only server, even if there is no other.
    needs_writes: bool,
    current: AtomicUsize,
}

pub(crate) struct Reached {
    pub(crate) connection: PgConnection,
    pub(super) instance: i64,
    pub(super) is_writable: bool,
    pub(super) process: i32,
    pub(super) host: usize,
}

impl Hosts {
    pub(crate) fn new(targets: Vec<Target>, needs_writes: bool) -> Self {
        Self {
            targets,
            needs_writes,
            current: AtomicUsize::new(0),
        }
    }

    /// The host to which the last connection was opened.
    pub(crate) fn serving(&self) -> &Target {
        &self.targets[self.current()]
    }

    pub(super) fn count(&self) -> usize {
        self.targets.len()
    }

    pub(crate) fn place(&self, host: usize) -> String {
        self.targets[host].place()
    }

    pub(crate) fn current(&self) -> usize {
        self.current.load(Ordering::Relaxed)
    }

    pub(super) fn set_current(&self, host: usize) {
        if self.current.swap(host, Ordering::Relaxed) != host {
            tracing::info!(place = %self.place(host), "another host of store.url serves now");
        }
    }

    pub(crate) async fn reach(
        &self,
        sessions: Sessions,
        gate: &Gate,
        distance: Duration,
    ) -> Result<Reached, StoreError> {
        let first = self.current();
        let mut others = (0..self.targets.len()).filter(|host| *host != first);
        let mut asking = FuturesUnordered::from_iter([self.ask(first, sessions)]);
        let (mut second_best, mut failure) = (None::<Reached>, None::<StoreError>);
        let began = Instant::now();
        let reached = loop {
            match tokio::time::timeout(HEAD_START + distance * CONNECTING_TRIPS, asking.next()).await {
                Ok(Some(Ok(reached))) if reached.is_writable && !gate.shuns(reached.instance) => break Some(reached),
                Ok(Some(Ok(reached))) if self.may_settle_for(&reached, gate) => {
                    second_best = second_best.filter(|best| best.is_writable).or(Some(reached));
                }
                Ok(Some(Ok(_))) => _ = failure.get_or_insert(StoreError::away(NO_WRITABLE_HOST)),
                // A wrong password says more than another host that is down.
                Ok(Some(Err(error))) => failure = failure.filter(|_| may_pass(&error)).or(Some(error)),
                Err(_) if second_best.is_none() && failure.is_none() => {}
                // A standby or a replaced primary that answers sooner must not hide a primary that is far away.
                Err(_) if began.elapsed() < SILENT_FOR => {}
                Ok(None) | Err(_) => break second_best,
            }
            asking.extend(others.by_ref().map(|host| self.ask(host, sessions)));
        };
        let reached = reached.ok_or_else(|| failure.expect("a host has failed"))?;
        self.set_current(reached.host);
        progress();
        Ok(reached)
    }

    /// Whether to fall back to a server that is read-only, or that this node has abandoned, if no better one is found.
    fn may_settle_for(&self, reached: &Reached, gate: &Gate) -> bool {
        match reached.is_writable {
            // An operator may have chosen it since.
            true => is_inspecting(),
            // Another server may be behind.
            false => !self.needs_writes && (reached.instance == gate.instance() || !gate.is_enrolled()),
        }
    }

    pub(super) async fn ask(&self, host: usize, sessions: Sessions) -> Result<Reached, StoreError> {
        let mut connection = self.targets[host].connect().await?;
        let sql = match sessions {
            Sessions::Dedicated => SETTINGS,
            Sessions::Pooled => introduction!(),
        };
        let row = sqlx::raw_sql(sql).fetch_one(&mut connection).await?;
        Ok(Reached {
            connection,
            instance: row.try_get(0)?,
            is_writable: row.try_get(1)?,
            process: row.try_get(2)?,
            host,
        })
    }
}
