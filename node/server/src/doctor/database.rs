//! Checks the database, and what its table of nodes shows: whether the name is free, and whether the peers use this database.

use std::time::Duration;

use rookery_base::clock::boot_ms;
use rookery_cluster::clocks::APART_MS;
use rookery_config::{Config, LeaseTimes};
use rookery_protocol::{NodeLife, NodeName};
use rookery_store::migrate::MIGRATIONS;
use rookery_store::visit::{self, ServerFacts, Visit};
use rookery_store::{NodeRow, StoreError, TOO_FEW_CONNECTIONS, TOO_FEW_CONNECTIONS_REMEDY};
use tokio::time::{Instant, sleep, timeout_at};

use super::{Check, OwnNode, Report, machine};
use crate::namesake::{NameStatus, NameWatch};
use crate::one_database;
use crate::registration::{LOOK_EVERY, NameTaken};

/// The timeout for connecting to the database, which takes about eight round trips.
const CONNECT_WITHIN: Duration = Duration::from_secs(5);

/// The timeout for detecting a connection pooler. It must leave time for the other checks.
const DETECT_WITHIN: Duration = Duration::from_secs(3);

/// The highest latency to the database with which nodes are tested. The doctor reports anything higher.
const DISTANCE_MAX: Duration = Duration::from_millis(300);

/// An open connection to the database under examination, and the rows read from its table of nodes.
pub(super) struct Visited {
    visit: Visit,
    until: Instant,
    server: Option<ServerFacts>,
    migrations: usize,
    /// The first read of the table of nodes, and its time. Later reads are compared with it to detect lease renewals.
    first: (Vec<NodeRow>, u64),
    rows: Vec<NodeRow>,
}

impl Visited {
    /// Checks the database and the node's name. None if the database cannot be used, which is reported.
    pub(super) async fn examine(config: &Config, own: OwnNode, until: Instant, report: &mut Report) -> Option<Self> {
        let mut this = Self::open(config, until, report).await?;
        this.schema(config, report);
        if let Some(server) = this.server {
            find_in_server(&this.visit.place(), server, report);
            this.connections(server, config, own, report).await;
        }
        let name = config.node_name();
        match own {
            OwnNode::Running => report.pass(Check::Name, format!("{name} runs here")),
            OwnNode::Stopped => match this.watch(&[&name]).await {
                Ok(statuses) => this.name(name, statuses[0], report),
                Err(error) => find_error(error, report),
            },
        }
        Some(this)
    }

    /// Checks that these nodes, which have just answered, use this database.
    pub(super) async fn compare(mut self, peers: &[NodeLife], report: &mut Report) {
        match self.watch(&Vec::from_iter(peers.iter().map(|peer| &peer.name))).await {
            Ok(statuses) => (peers.iter().zip(statuses)).for_each(|(peer, status)| self.peer(peer, status, report)),
            Err(error) => find_error(error, report),
        }
        let _ = timeout_at(self.until, self.visit.close()).await;
    }

    async fn open(config: &Config, until: Instant, report: &mut Report) -> Option<Self> {
        let opening = async {
            let mut visit = Visit::open(&config.store_url(), CONNECT_WITHIN).await?;
            let (server, migrations) = (visit.server().await?, visit.migrations().await?);
            let rows = match migrations {
                0 => Vec::new(),
                _ => visit::nodes(&mut visit).await?,
            };
            Ok(Self {
                visit,
                until,
                server,
                migrations,
                first: (rows.clone(), boot_ms()),
                rows,
            })
        };
        let opened = timeout_at(until, opening).await;
        let opened = opened.unwrap_or_else(|_| Err(StoreError::late("reading", super::WITHIN)));
        opened.map_err(|error| find_error(error, report)).ok()
    }

    fn schema(&self, config: &Config, report: &mut Report) {
        let (place, has, needs) = (self.visit.place(), self.migrations, MIGRATIONS.len());
        if let Some(file) = self.visit.file().filter(|_| config.store.url.is_some()) {
            machine::writable(file, "store.url", report);
        }
        if has < needs && self.server.is_some_and(|server| !server.may_create) {
            return report.find(
                Check::Database,
                format!("{place} has {has} of {needs} migrations, and this user may not create tables"),
                "make the user of store.url the database's owner, or run `rookery store migrate` as its owner",
            );
        }
        let detail = match has {
            0 => format!("{place} has no tables yet: the first node creates them"),
            _ if has < needs => {
                format!("{place} has {has} of {needs} migrations: the node adds the rest when it starts")
            }
            _ => format!("{place} has the format of this version"),
        };
        report.pass(Check::Database, detail);
    }

    /// Polls the table of nodes until it is clear which of these names have a running process that renews its lease, or until the deadline.
    async fn watch(&mut self, names: &[&NodeName]) -> Result<Vec<NameStatus>, StoreError> {
        let mut watches = Vec::from_iter(names.iter().map(|_| NameWatch::new(None)));
        let (first, first_ms) = &self.first;
        for (name, watch) in names.iter().zip(&mut watches) {
            watch.look(*first_ms, first.iter().find(|row| row.life.name == **name));
        }
        let mut statuses = vec![NameStatus::Unclear; names.len()];
        while statuses.contains(&NameStatus::Unclear) {
            // A peer may have created the tables and registered since the first reading.
            let reading = async {
                match self.migrations > 0 || self.visit.migrations().await? > 0 {
                    true => visit::nodes(&mut self.visit).await,
                    false => Ok(Vec::new()),
                }
            };
            let Ok(rows) = timeout_at(self.until, reading).await else {
                return Ok(statuses);
            };
            self.rows = rows?;
            for ((name, watch), status) in names.iter().zip(&mut watches).zip(&mut statuses) {
                if *status == NameStatus::Unclear {
                    *status = watch.look(boot_ms(), self.row(name));
                }
            }
            if statuses.contains(&NameStatus::Unclear) && timeout_at(self.until, sleep(LOOK_EVERY)).await.is_err() {
                break;
            }
        }
        Ok(statuses)
    }

    fn row(&self, name: &NodeName) -> Option<&NodeRow> {
        self.rows.iter().find(|row| row.life.name == *name)
    }

    /// Reports whether one peer uses this database. A copy of the database has the rows of the nodes that ran when it was made, but nobody
    /// renews them there.
    fn peer(&self, peer: &NodeLife, status: NameStatus, report: &mut Report) {
        let (name, place) = (&peer.name, self.visit.place());
        let registered = self.row(name).map(|row| row.life.generation);
        let evidence = match status {
            _ if registered < Some(peer.generation) => format!("{name} is not registered in {place}"),
            NameStatus::Free if registered == Some(peer.generation) => {
                format!("{name} does not renew its row in {place}, which is a copy unless {name} cannot reach it")
            }
            NameStatus::Taken => return report.pass(Check::Database, format!("{name} uses the same database")),
            NameStatus::Free | NameStatus::Unclear => return,
        };
        let problem = one_database::problem("this node", name.as_str(), &evidence);
        report.find(Check::Database, problem, one_database::REMEDY);
    }

    fn name(&self, name: NodeName, status: NameStatus, report: &mut Report) {
        match status {
            NameStatus::Free => report.pass(Check::Name, format!("no process runs as {name}")),
            NameStatus::Unclear => report.find(
                Check::Name,
                format!("a node of the name {name} ran until a moment ago, and may still run"),
                "run the doctor again in some seconds, or set node.name",
            ),
            NameStatus::Taken => {
                let peer = self.row(&name).map(|row| row.peer.clone()).unwrap_or_default();
                report.find(Check::Name, NameTaken { name, peer }.problem(), NameTaken::REMEDY);
            }
        }
    }

    async fn connections(&mut self, server: ServerFacts, config: &Config, own: OwnNode, report: &mut Report) {
        let (most, free, each) = (
            server.connections_max,
            server.connections_free,
            u64::from(config.store.connections),
        );
        let is_other =
            |row: &&NodeRow| row.life.name != config.node_name() && row.silent_ms < LeaseTimes::NODE.lasts_ms;
        let nodes = 1 + self.rows.iter().filter(is_other).count() as u64;
        let figures = format!("{free} of {most} connections are free, and the nodes may open {nodes} times {each}");
        if nodes * each <= most && (own == OwnNode::Running || each <= free) {
            return report.pass(Check::Database, figures);
        }
        match timeout_at(self.until.min(Instant::now() + DETECT_WITHIN), self.visit.is_pooled()).await {
            Ok(Ok(true)) => report.pass(Check::Database, "a pooler lends sessions for single transactions"),
            Ok(Ok(false) | Err(_)) | Err(_) => {
                let problem = format!("{TOO_FEW_CONNECTIONS} ({figures})");
                report.find(Check::Database, problem, TOO_FEW_CONNECTIONS_REMEDY);
            }
        }
    }
}

fn find_in_server(place: &str, server: ServerFacts, report: &mut Report) {
    if !server.is_writable {
        let problem = format!("{place} takes no writes");
        report.find(Check::Database, problem, "let store.url lead to the primary");
    }
    let distance = format!("{place} is {:.1} ms away", server.distance.as_secs_f64() * 1_000.0);
    if server.distance > DISTANCE_MAX {
        let most = DISTANCE_MAX.as_millis();
        let remedy = format!("keep every node within {most} ms of the database (store.url)");
        report.find(Check::Database, distance, remedy);
    } else {
        report.pass(Check::Database, distance);
    }
    let apart_ms = server.clock_ahead_ms.unsigned_abs();
    let side = if server.clock_ahead_ms > 0 {
        "behind"
    } else {
        "ahead of"
    };
    let clock = format!("this machine's clock is {apart_ms} ms {side} that of the database");
    match apart_ms >= APART_MS {
        true => report.find(Check::Clock, clock, "have both set by NTP"),
        false => report.pass(Check::Clock, clock),
    }
}

fn find_error(error: StoreError, report: &mut Report) {
    let (problem, remedy) = match error {
        StoreError::Unreachable { place, remedy, cause } => {
            (format!("cannot open the database at {place}: {cause}"), remedy)
        }
        StoreError::Url { .. } => (error.to_string(), "correct store.url"),
        StoreError::OutdatedNodes { .. } => (error.to_string(), "upgrade or stop those nodes"),
        StoreError::TooNew { .. } => (
            error.to_string(),
            "run a newer version, or set store.url to another database",
        ),
        StoreError::Unavailable { .. }
        | StoreError::Busy
        | StoreError::Collision { .. }
        | StoreError::Statement { .. }
        | StoreError::Damaged { .. } => {
            let cause = std::error::Error::source(&error).map(|cause| format!(": {cause}"));
            let remedy = "check that store.url names Rookery's database, and that its user may read all tables";
            (format!("{error}{}", cause.unwrap_or_default()), remedy)
        }
    };
    report.find(Check::Database, problem, remedy);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_standby_a_far_server_and_another_clock_are_findings() {
        let found = |is_writable, distance_ms, clock_ahead_ms| {
            let mut report = Report::default();
            let server = ServerFacts {
                is_writable,
                may_create: true,
                distance: Duration::from_millis(distance_ms),
                clock_ahead_ms,
                connections_max: 100,
                connections_free: 100,
            };
            find_in_server("db", server, &mut report);
            Vec::from_iter(report.findings.into_iter().map(|finding| finding.problem)).join("; ")
        };
        assert_eq!(found(true, 300, 1_999), "");
        assert_eq!(found(false, 301, 0), "db takes no writes; db is 301.0 ms away");
        assert_eq!(
            found(true, 1, -2_000),
            "this machine's clock is 2000 ms ahead of that of the database"
        );
    }
}
