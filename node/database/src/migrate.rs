//! Migrations: embedded in the binary, with the same numbers for both databases, and only ever adding.
//!
//! The table `meta` holds the version of the schema and the oldest build that can use it. An older schema is migrated.
//! A newer one is used as it is, because migrations only add. A database that needs a newer build is refused. All of
//! this is one transaction under a lock, so any number of nodes may start at once.

use rookery_boxed::boxed;

use super::StoreError;
use super::sql::{Database, Sql, Transaction, args, transact};

/// The number of this build, which is compared with `min_build` in the database. It rises with every release that adds a migration.
pub const BUILD: u64 = 7;

/// One migration. Its number is its position in the list, counted from 1.
pub struct Migration {
    pub sql: Sql,
    /// The oldest build that can use the database afterwards. It rises one release after something is no longer used.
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
];

/// On PostgreSQL, nodes that start at the same time wait here for each other, for longer than a statement may usually
/// take. On SQLite the writer already has the lock.
pub const LOCK: Sql = Sql {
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

/// Migrates the database to this build's schema, accepts a newer usable one, or refuses it.
#[boxed]
pub async fn run(database: &Database) -> Result<(), StoreError> {
    transact(database, async |transaction| {
        migrate(transaction, MIGRATIONS, BUILD).await
    })
    .await
}

#[boxed]
pub async fn migrate(transaction: &mut Transaction, migrations: &[Migration], build: u64) -> Result<(), StoreError> {
    transaction.script(&LOCK).await?;
    transaction.script(&CREATE_META).await?;
    let (version, min_build) = match transaction.row(&READ_META, args![]).await? {
        Some(meta) => (meta.unsigned("schema_version")?, meta.unsigned("min_build")?),
        None => (0, 0),
    };
    if min_build > build {
        return Err(StoreError::TooNew { min_build, build });
    }
    // The schema is as new as ours or newer, so no migration is missing.
    let Some(missing) = migrations.get(version as usize..).filter(|missing| !missing.is_empty()) else {
        return Ok(());
    };
    for migration in missing {
        transaction.script(&migration.sql).await?;
    }
    let newest = migrations.len() as u64;
    let min_build = missing
        .iter()
        .map(|migration| migration.min_build)
        .fold(min_build, u64::max);
    transaction.rows(&WRITE_META, args![newest, min_build]).await?;
    tracing::info!(from = version, to = newest, "database migrated");
    Ok(())
}
