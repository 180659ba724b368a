//! Schema migrations. They are embedded in the binary, have the same numbers for both databases, and only ever add to the schema.
//!
//! The table `meta` holds the version of the schema and the oldest build that can use it. An older schema is migrated.
//! A newer one is used as it is, because migrations only add. A database that needs a newer build is refused.
//! No migration begins beside live nodes of a release before the previous one (`migrate/outdated.rs`).
//!
//! An empty database gets all migrations in one transaction. Any other may be large and in use, and gets them in short steps
//! (`migrate/step.rs`, `migrate/runner.rs`). Both ways give the same schema, and any number of nodes may start at once.

mod backfill;
mod link;
mod outdated;
mod pending;
mod postgres;
mod runner;
mod sqlite;
mod status;
mod step;
mod tokens;
mod turn;
mod work;

use rookery_boxed::boxed;

pub use self::pending::{Applied, apply, run};
pub use self::runner::Runner;
pub use self::status::Status;
pub(crate) use self::turn::is_unfinished;
pub use self::work::Shortcuts;
use super::StoreError;
use super::sql::{Database, Row, Sql, Transaction, args, transact};

/// The number of this build, which is compared with `min_build` in the database. It rises with every release that adds a migration.
pub const BUILD: u64 = 13;

/// One migration. Its number is its position in the list, counted from 1.
pub struct Migration {
    pub sql: Sql,
    /// The oldest build that can use the database after this migration. It applies from the start of any run that includes the migration.
    pub min_build: u64,
}

/// The SQL of a migration, in both dialects.
macro_rules! migration {
    ($name:literal) => {
        Sql {
            sqlite: include_str!(concat!("../../../migrations/sqlite/", $name, ".sql")),
            postgres: include_str!(concat!("../../../migrations/postgres/", $name, ".sql")),
        }
    };
}

pub const MIGRATIONS: &[Migration] = &[
    Migration {
        sql: migration!("0001_start"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0002_leases"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0003_tickets"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0004_content"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0005_saves"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0006_module_signatures"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0007_recordings"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0008_witnesses"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0009_images"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0010_match_logs"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0011_previous_modules"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0012_commits"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0013_leaderboards"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0014_jobs"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0015_relations"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0016_matchmaking"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0017_providers"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0018_players"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0019_operators"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0020_samples"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0021_receipts"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0022_large_tables"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0023_webhook_players"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0024_whole_recordings"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0025_renames"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0026_lost_writes"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0027_tries_and_visitors"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0028_run_times"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0029_parked"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0030_acme"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0031_releases"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0032_kept_recordings"),
        min_build: 1,
    },
    Migration {
        sql: migration!("0033_neighbours"),
        // The build of 0.4.0.
        min_build: 10,
    },
    Migration {
        sql: migration!("0034_worlds"),
        min_build: 10,
    },
    Migration {
        sql: migration!("0035_sleepers"),
        min_build: 10,
    },
    Migration {
        sql: migration!("0036_mods"),
        min_build: 10,
    },
    Migration {
        sql: migration!("0037_passwords"),
        min_build: 10,
    },
    Migration {
        sql: migration!("0038_neighbours"),
        // The build of 0.5.0.
        min_build: 12,
    },
    Migration {
        sql: migration!("0039_keys"),
        min_build: 12,
    },
    Migration {
        sql: migration!("0040_write_logs"),
        min_build: 12,
    },
];

/// Takes the migration lock. On PostgreSQL, nodes that start at the same time wait here for each other, for longer than the usual statement
/// timeout. On SQLite the writer already has the lock.
pub(crate) const LOCK: Sql = Sql {
    sqlite: "select 1",
    postgres: "set local statement_timeout = '30s'; set local lock_timeout = '30s'; \
               select pg_advisory_xact_lock(hashtextextended('rookery migrations', 0))",
};

const CREATE_META: Sql = Sql::both(
    "create table if not exists meta (
        one            integer primary key check (one = 1),
        schema_version bigint not null,
        min_build      bigint not null
    )",
);

const READ_META: Sql = Sql {
    sqlite: "select schema_version, min_build from meta",
    postgres: "select schema_version, min_build from meta for update",
};

const WRITE_META: Sql = Sql::both(
    "insert into meta (one, schema_version, min_build) values (1, $1, $2)
     on conflict (one) do update set schema_version = excluded.schema_version, min_build = excluded.min_build",
);

/// The query for whether a table exists in the database, or in PostgreSQL's current schema.
const HAS_TABLE: Sql = Sql {
    sqlite: "select 1 from sqlite_schema where type = 'table' and name = $1",
    postgres: "select 1 from pg_tables where schemaname = current_schema() and tablename = $1",
};

const VERSION: Sql = Sql::both("select schema_version, min_build from meta");

/// The single row of the table `meta`: the schema's version and the oldest build that can use it.
#[derive(Default)]
struct Meta {
    version: usize,
    min_build: u64,
}

/// Gives an empty database this build's schema, and refuses one that needs a newer build. An older schema is left to [`run`].
pub(crate) async fn create(database: &Database) -> Result<(), StoreError> {
    let is_older = |version| (1..MIGRATIONS.len()).contains(&version);
    // Without the lock, which another process may hold for long while it migrates.
    match version(database).await? {
        0 => {}
        version if is_older(version) => return Ok(()),
        // This needs neither a lock nor the right to create tables.
        _ => return meta_of(database.rows(&VERSION, args![]).await?.pop(), BUILD).map(drop),
    }
    transact(database, async |transaction| {
        let meta = lock_meta(transaction, BUILD).await?;
        match is_older(meta.version) {
            true => Ok(()),
            false => apply_at_once(transaction, MIGRATIONS, meta).await,
        }
    })
    .await
}

/// Applies the missing migrations as they are written, in one transaction. For a database on which no node runs.
#[boxed]
pub async fn migrate(transaction: &mut Transaction, migrations: &[Migration], build: u64) -> Result<(), StoreError> {
    let meta = lock_meta(transaction, build).await?;
    apply_at_once(transaction, migrations, meta).await
}

async fn apply_at_once(transaction: &mut Transaction, migrations: &[Migration], meta: Meta) -> Result<(), StoreError> {
    // The schema is as new as ours or newer, so no migration is missing.
    let Some(missing) = migrations.get(meta.version..).filter(|missing| !missing.is_empty()) else {
        return Ok(());
    };
    for migration in missing {
        transaction.script(&migration.sql).await?;
    }
    let newest = migrations.len() as u64;
    let min_build = missing
        .iter()
        .map(|migration| migration.min_build)
        .fold(meta.min_build, u64::max);
    transaction.rows(&WRITE_META, args![newest, min_build]).await?;
    tracing::info!(from = meta.version, to = newest, "database migrated");
    Ok(())
}

async fn lock_meta(transaction: &mut Transaction, build: u64) -> Result<Meta, StoreError> {
    transaction.script(&LOCK).await?;
    transaction.script(&CREATE_META).await?;
    read_meta(transaction, build).await
}

/// Reads and locks the row of `meta`, and refuses a database that needs a newer build.
async fn read_meta(transaction: &mut Transaction, build: u64) -> Result<Meta, StoreError> {
    meta_of(transaction.row(&READ_META, args![]).await?, build)
}

fn meta_of(row: Option<Row>, build: u64) -> Result<Meta, StoreError> {
    let Some(row) = row else {
        return Ok(Meta::default());
    };
    let (version, min_build) = (row.unsigned("schema_version")? as usize, row.unsigned("min_build")?);
    match min_build > build {
        true => Err(StoreError::TooNew { min_build, build }),
        false => Ok(Meta { version, min_build }),
    }
}

/// Whether a node has ever used this database.
#[boxed]
pub async fn has_schema(url: &str, options: &crate::StoreOptions) -> Result<bool, StoreError> {
    has_table(
        &crate::connect::open(url, options, crate::connect::Schema::Leave).await?,
        "meta",
    )
    .await
}

/// Returns the number of migrations that the database has, without waiting for a lock.
async fn version(database: &Database) -> Result<usize, StoreError> {
    if !has_table(database, "meta").await? {
        return Ok(0);
    }
    let rows = database.rows(&VERSION, args![]).await?;
    Ok(rows.first().map_or(Ok(0), |row| row.unsigned("schema_version"))? as usize)
}

/// Returns the number of migrations that the database has, like [`version`]. Fails if the database needs a newer build.
pub(crate) async fn version_seen_by(visit: &mut crate::connect::Visit) -> Result<usize, StoreError> {
    const HAS_META: Sql = Sql {
        sqlite: "select 1 from sqlite_schema where type = 'table' and name = 'meta'",
        postgres: "select 1 from pg_tables where schemaname = current_schema() and tablename = 'meta'",
    };
    if visit.rows(&HAS_META).await?.is_empty() {
        return Ok(0);
    }
    Ok(meta_of(visit.rows(&VERSION).await?.pop(), BUILD)?.version)
}

async fn has_table(database: &Database, name: &str) -> Result<bool, StoreError> {
    Ok(!database.rows(&HAS_TABLE, args![name]).await?.is_empty())
}
