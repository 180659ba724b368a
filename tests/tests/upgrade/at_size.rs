//! Tests migrating large databases of earlier releases with default settings while an older node uses them, also when the migration is
//! killed.
//!
//! `scripts/chaos migrate` runs these tests at full size, where the older node's longest wait must be under a second. In CI they have a
//! few thousand rows and check no timings.

mod older;
mod rows;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use rookery_tests::harness::{Database, NodeProcess, NodeSpec, SqlConnection, until_within};
use tempfile::TempDir;

use self::older::{Older, Waits};
use super::released::Released;

/// The environment variable that sets the number of stored values for a full-size run.
const ROWS: &str = "ROOKERY_MIGRATE_ROWS";
const ROWS_IN_CI: u64 = 4_000;

const FILE: &str = "rookery.db";

/// How long the older node is measured without a migration. It is longer than the interval of that node's cleanup sweeps, except those that
/// run only at startup.
const ALONE_FOR: Duration = Duration::from_secs(65);

const WAIT_MAX: Duration = Duration::from_secs(1);
const MIGRATES_WITHIN: Duration = Duration::from_secs(2 * 3_600);

struct Release {
    commit: &'static str,
    migrations: usize,
    program: Option<PathBuf>,
}

impl Release {
    /// The oldest schema, whose migration steps take longest. No release that may run beside this one has it, so a prober (which issues SQL
    /// directly) stands in for the node.
    fn first() -> Self {
        Self {
            commit: "8de8104",
            migrations: 7,
            program: None,
        }
    }

    fn previous() -> Self {
        Self {
            commit: "3254a044",
            migrations: 37,
            program: Some(Released::find().program()),
        }
    }
}

#[derive(Debug, Clone, Copy)]
enum Kind {
    Sqlite,
    Postgres,
}

/// When the node that migrates is killed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kill {
    Never,
    /// Kills the migrating node as soon as it begins a step that may take long.
    Early,
    After(Duration),
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sqlite_file_of_8de8104_is_upgraded_under_a_writer() {
    upgrade(Release::first(), Kind::Sqlite).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_postgres_database_of_8de8104_is_upgraded_under_a_writer() {
    upgrade(Release::first(), Kind::Postgres).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn a_sqlite_file_of_3254a044_is_upgraded_under_its_node() {
    upgrade(Release::previous(), Kind::Sqlite).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released, PostgreSQL"]
async fn a_postgres_database_of_3254a044_is_upgraded_under_its_node() {
    upgrade(Release::previous(), Kind::Postgres).await;
}

/// A database and the directory of its nodes.
struct Place {
    dir: TempDir,
    server: Option<Database>,
}

impl Place {
    async fn empty(kind: Kind) -> Self {
        let server = match kind {
            Kind::Sqlite => None,
            Kind::Postgres => Some(Database::empty().await),
        };
        let dir = tempfile::tempdir().unwrap();
        Self { dir, server }
    }

    async fn copy(&self) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let Some(server) = &self.server else {
            let mut connection = SqlConnection::open(&self.url()).await;
            connection.run("pragma wal_checkpoint(truncate)").await;
            std::fs::copy(self.dir.path().join(FILE), dir.path().join(FILE)).unwrap();
            return Self { dir, server: None };
        };
        let server = Some(server.copy().await);
        Self { dir, server }
    }

    fn url(&self) -> String {
        match &self.server {
            Some(server) => server.url().to_owned(),
            None => format!("sqlite://{}", self.dir.path().join(FILE).display()),
        }
    }
}

async fn upgrade(release: Release, kind: Kind) {
    let at_size = std::env::var(ROWS).ok();
    let values = (at_size.as_ref()).map_or(ROWS_IN_CI, |values| values.parse().expect("a number of rows"));
    let filled = Place::empty(kind).await;
    let rows = rows::fill(&filled.url(), release.migrations, values).await;
    if at_size.is_none() {
        run(&release, &filled, values, Kill::Early).await;
        return;
    }
    let slow = slow_alone(&release, &filled).await;
    let judge = |Outcome { killed, took, waits }| {
        let (commit, waits) = (release.commit, waits.without(&slow));
        println!(
            "| {commit} | {kind:?} | {rows} | {killed} | {:.1} s | {waits} |",
            took.as_secs_f64()
        );
        waits.is_within(WAIT_MAX)
    };
    // A checkpoint of SQLite syncs the file, and would wait for gigabytes that this test has just copied or deleted. So the copy is
    // written out first, and stays to the end.
    let copy = filled.copy().await;
    sync_disk(&copy);
    let whole = run(&release, &copy, values, Kill::Never).await;
    let halfway = Kill::After(whole.took / 2);
    sync_disk(&filled);
    let is_within = judge(whole) & judge(run(&release, &filled, values, halfway).await);
    assert!(is_within, "the older node waited too long");
}

fn sync_disk(place: &Place) {
    let began = Instant::now();
    let status = Command::new("sync").arg("--file-system").arg(place.dir.path()).status();
    assert!(status.expect("`sync` runs").success());
    println!("the disk was synced in {:.1?}", began.elapsed());
}

/// Returns the older binary's operations that are slow on this database even without a migration. Their time is spent working, not waiting
/// for the migration.
async fn slow_alone(release: &Release, place: &Place) -> Vec<String> {
    if release.program.is_none() {
        return Vec::new();
    }
    let older = Older::start(release, place.dir.path(), &place.url()).await;
    tokio::time::sleep(ALONE_FOR).await;
    let slow = older.stop().await.operations_over(WAIT_MAX / 4);
    println!("slow without a migration: {slow:?}");
    slow
}

struct Outcome {
    killed: String,
    took: Duration,
    waits: Waits,
}

async fn run(release: &Release, place: &Place, values: u64, kill: Kill) -> Outcome {
    let (dir, url) = (&place.dir, &place.url());
    let mut connection = SqlConnection::open(url).await;
    let mut older = Older::start(release, dir.path(), url).await;
    let (began, mut waits) = (Instant::now(), Waits::default());
    let mut node = spec(dir.path(), url).spawn();
    let mut killed = "no".to_owned();
    if kill != Kill::Never {
        let is_due = |node: &NodeProcess| match kill {
            Kill::After(after) => began.elapsed() >= after,
            Kill::Early | Kill::Never => node.log().contains(": building the index"),
        };
        migrate_until(&mut node, &mut connection, is_due).await;
        node.kill();
        killed = match is_migrated(&mut connection).await {
            true => "too late".into(),
            false => format!("after {:.1} s", began.elapsed().as_secs_f64()),
        };
        // The older node runs its own migrator on the unfinished schema.
        waits.add(older.stop().await);
        older = Older::start(release, dir.path(), url).await;
        node = spec(dir.path(), url).spawn();
    }
    migrate_until(&mut node, &mut connection, |_| false).await;
    let took = began.elapsed();
    // The two nodes are not one cluster.
    node.kill();
    waits.add(older.stop().await);
    if !waits.is_within(WAIT_MAX) {
        eprintln!("{waits}\n{}", node.log());
    }

    let kept = "select count(*) from storage where collection = 'bag'";
    assert_eq!(connection.number(kept).await as u64, values);
    let roomy = connection.either("pragma cache_size = -4000000", "set jit = off");
    connection.run(roomy).await;
    let faults = connection.either(
        "select count(*) from (select 1 from pragma_integrity_check where integrity_check <> 'ok'
                               union all select 1 from sqlite_schema where name like 'migrating%')",
        "select count(*) + (select count(*) from pg_index where not indisvalid) from pg_class where relname like 'migrating%'",
    );
    assert_eq!(connection.number(faults).await, 0);
    connection.run("update nodes set renewed_at = 0").await;
    spec(dir.path(), url).spawn().ready().await;
    Outcome { killed, took, waits }
}

fn spec(dir: &Path, url: &str) -> NodeSpec {
    let mut spec = NodeSpec::new("newer", dir);
    spec.set("store.url", url);
    spec
}

async fn is_migrated(connection: &mut SqlConnection) -> bool {
    connection.number("select schema_version from meta").await as usize == connection.migrations().len()
}

async fn migrate_until(node: &mut NodeProcess, connection: &mut SqlConnection, is_due: impl Fn(&NodeProcess) -> bool) {
    let newest = connection.migrations().len() as i64;
    until_within(MIGRATES_WITHIN, "the database is migrated", async || {
        assert_eq!(node.try_exited(), None, "the node has given up");
        (is_due(node) || connection.number("select schema_version from meta").await == newest).then_some(())
    })
    .await;
}
