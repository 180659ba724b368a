//! Tests online migrations: running one in steps must give the same result as its plain SQL, whatever happens between the steps.

use std::sync::atomic::AtomicBool;
use std::task::Poll;

use rookery_database::connect::{self, Schema};
use rookery_database::migrate::{Runner, Shortcuts, Status};
use sqlx::{Connection, PgConnection};

use super::*;

suite! {
    the_steps_of_all_migrations_give_the_schema_of_their_plain_sql,
    a_backfill_that_cannot_be_taken_in_batches_is_refused_with_advice,
    nodes_may_open_an_older_database_at_once,
    every_kind_of_statement_continues_after_kills_beside_a_writer,
    a_unique_index_that_the_rows_violate_stops_the_migration_and_refuses_no_row,
}

/// The number of migrations in release 0.1.0. `SECOND_RELEASE` is the number in 0.2.0.
const FIRST_RELEASE: usize = 7;
const SECOND_RELEASE: usize = 20;

/// SQL that inserts a running node, 1,000 values, and rows in the other tables of 0.1.0 that later got an index.
macro_rules! rows {
    ($value:literal) => {
        concat!(
            "insert into nodes (name, generation, client, peer, version, registered_at, renewed_at)
     select 'old', 1, '', '', '', now_ms, now_ms from clock;
     insert into players (id, name, created_at) values ('p', 'Ana', 1), ('q', 'Zoë', 1);
     insert into channels (name, last) values ('hall', 1);
     insert into channel_lines (channel, number, sender, text, at) values ('hall', 1, 'p', 'hello', 1);
     with recursive n (i) as (select 1 union all select i + 1 from n where i < 1000)
     insert into storage (module, owner, collection, key, value, version, updated_at)
     select '', 'o''' || (i * 7 % 500), 'bag', 'k\\' || i, ",
            $value,
            ", 'v', i from n"
        )
    };
}

const ROWS: Sql = Sql {
    sqlite: rows!("x'30'"),
    postgres: rows!("'0'"),
};

/// The SQL of a test migration with one statement of each kind, on a table with a rowid and on one without.
macro_rules! addition {
    ($integer:literal, $traits:literal, $trigger:literal) => {
        concat!(
            "alter table storage add column hits ", $integer, " not null default 0;
             alter table storage add column note text;
             update storage set hits = hits + 1, note = case when updated_at % 3 = 0 then 'third' end where collection = 'bag';
             create table sizes (owner text primary key, size ", $integer, " not null)", $traits, ";",
            $trigger,
            "insert into sizes (owner, size) select s.owner, count(*) from storage as s where collection = 'bag' group by s.owner
             on conflict (owner) do update set size = sizes.size + excluded.size;
             update counters set lines = lines + 1 where namespace = 'kept';
             create index storage_note on storage (note, upper(key) desc);
             create unique index storage_time on storage (updated_at, owner) where updated_at % 2 = 0;
             create index counters_value on counters (value desc, name);
             create unique index counters_odd on counters (owner, lower(name), namespace) where value % 2 = 1;
             drop index storage_owner;"
        )
    };
}

const ADDITION: Sql = Sql {
    sqlite: addition!(
        "integer",
        " strict, without rowid",
        "create trigger forget after delete on players begin delete from sizes where owner = old.id; end;"
    ),
    postgres: addition!(
        "bigint",
        "",
        "create function forget() returns trigger language plpgsql as $$ begin delete from sizes where owner = old.id; return null; end $$;
         create trigger forget after delete on players for each row execute function forget();"
    ),
};

/// A query for everything that the database's catalogue records about the tables.
const SCHEMA: Sql = Sql {
    sqlite: "select concat_ws(' ', type, name, tbl_name, sql) as line from sqlite_schema
             union all select integrity_check from pragma_integrity_check
             union all select concat_ws(' ', schema_version, min_build) from meta order by 1",
    postgres: "with c as (select * from pg_class where relnamespace = current_schema()::regnamespace)
               select replace(line, current_schema() || '.', '') as line from (
                   select concat_ws(' ', relname, relkind, reloptions, pg_get_viewdef(oid)) as line from c
                   union all select concat_ws(' ', relname, attnum, attname, format_type(atttypid, atttypmod), attnotnull, attstorage,
                                              attcollation, pg_get_expr(adbin, adrelid))
                       from c join pg_attribute on attrelid = c.oid left join pg_attrdef on (adrelid, adnum) = (attrelid, attnum)
                   union all select concat_ws(' ', pg_get_indexdef(indexrelid), indisvalid) from c join pg_index on indrelid = c.oid
                   union all select conname || pg_get_constraintdef(k.oid) from c join pg_constraint k on conrelid = c.oid
                   union all select pg_get_triggerdef(t.oid) from c join pg_trigger t on tgrelid = c.oid and not tgisinternal
                   union all select proname || prosrc from pg_proc where pronamespace = current_schema()::regnamespace
                   union all select concat_ws(' ', schema_version, min_build) from meta) as lines order by 1",
};

async fn connect(place: &Place) -> Database {
    let options = StoreOptions::default();
    connect::open(&place.url, &options, Schema::Leave).await.unwrap()
}

/// Migrates as released nodes do: the plain SQL in one transaction.
async fn plainly(database: &Database, migrations: &[Migration]) {
    let plain = async |transaction: &mut Transaction| migrate(transaction, migrations, BUILD).await;
    transact(database, plain).await.unwrap();
}

async fn filled(place: &Place, version: usize) -> Database {
    let database = connect(place).await;
    plainly(&database, &MIGRATIONS[..version]).await;
    run(&database, &ROWS).await;
    database
}

async fn run(database: &Database, sql: &Sql) {
    let script = async |transaction: &mut Transaction| transaction.script(sql).await;
    transact(database, script).await.unwrap();
}

async fn number(database: &Database, sql: &'static str) -> i64 {
    let rows = database.rows(&Sql::both(sql), args![]).await.unwrap();
    rows[0].get("number").unwrap()
}

/// The migrations of 0.2.0, and one more.
fn with_addition(sql: Sql) -> Vec<Migration> {
    let released = MIGRATIONS[..SECOND_RELEASE].iter().map(|migration| migration.sql);
    let all = released.chain([sql]).zip(1..);
    all.map(|(sql, number)| Migration {
        sql,
        min_build: if number > SECOND_RELEASE { 2 } else { 1 },
    })
    .collect()
}

async fn check_schema(place: &Place, migrations: &[Migration]) {
    let schema = async |place: &Place| -> BTreeSet<String> {
        let rows = connect(place).await.rows(&SCHEMA, args![]).await.unwrap();
        rows.iter().map(|row| row.get("line").unwrap()).collect()
    };
    let other = match place.url.starts_with("sqlite") {
        true => Place::sqlite(),
        false => Place::postgres().await,
    };
    plainly(&connect(&other).await, migrations).await;
    let (found, plain) = (schema(place).await, schema(&other).await);
    assert!(plain.len() > 100, "{plain:?}");
    let differences: Vec<&String> = found.symmetric_difference(&plain).collect();
    assert!(differences.is_empty(), "{differences:#?}");
}

/// Runs the migrations and returns their result. Aborts them and returns `None` as soon as their status text satisfies `fits`.
async fn run_until(
    database: &Database,
    migrations: &[Migration],
    mut fits: impl FnMut(&str) -> bool,
) -> Option<Result<(), StoreError>> {
    let status = Status::default();
    let runner = Runner {
        migrations,
        silence: Duration::ZERO,
        shortcuts: Shortcuts::Avoid,
        ..Runner::new(&status, Duration::from_secs(30))
    };
    let mut running = std::pin::pin!(runner.run(database));
    let watching = std::future::poll_fn(|context| match running.as_mut().poll(context) {
        Poll::Ready(ended) => Poll::Ready(Some(ended)),
        Poll::Pending if status.doing().is_some_and(|doing| fits(&doing)) => Poll::Ready(None),
        Poll::Pending => Poll::Pending,
    });
    let watched = tokio::time::timeout(Duration::from_secs(120), watching).await;
    watched.unwrap_or_else(|_| panic!("still {:?}", status.doing()))
}

async fn run_to_end(database: &Database, migrations: &[Migration]) -> Result<(), StoreError> {
    run_until(database, migrations, |_| false).await.unwrap()
}

async fn kill_at(database: &Database, migrations: &[Migration], words: &str) {
    let ended = run_until(database, migrations, |doing| doing.contains(words)).await;
    assert!(ended.is_none(), "it never said {words:?}: {ended:?}");
}

/// This test also catches a new migration that the runner rejects only once it inspects the table.
async fn the_steps_of_all_migrations_give_the_schema_of_their_plain_sql(place: &Place) {
    let database = filled(place, 1).await;
    run_to_end(&database, &MIGRATIONS[..17]).await.unwrap();
    let group = Sql::both(
        "insert into player_groups values ('g', 'G', 'g', 1, 9, 1), ('h', 'H', 'h', 1, 9, 1);
         insert into relations values ('p', 'member', 'g', 'active', 'owner', null, 0, 1)",
    );
    run(&database, &group).await;
    run_to_end(&database, MIGRATIONS).await.unwrap();
    check_schema(place, MIGRATIONS).await;
    let founded = "select count(*) as number from player_groups where coalesce(founder, '') || id in ('pg', 'h')";
    assert_eq!(number(&database, founded).await, 2);
}

async fn a_backfill_that_cannot_be_taken_in_batches_is_refused_with_advice(place: &Place) {
    let database = filled(place, SECOND_RELEASE).await;
    for (sql, advice) in [
        ("update counters set name = name || '2'", "a primary key that"),
        (
            "insert into channels select key, count(*) from storage group by key",
            "an index that begins with",
        ),
    ] {
        let error = run_to_end(&database, &with_addition(Sql::both(sql))).await.unwrap_err();
        assert!(format!("{error:?}").contains(advice), "{error:?}");
    }
}

async fn nodes_may_open_an_older_database_at_once(place: &Place) {
    let database = filled(place, FIRST_RELEASE).await;
    let opens = (0..4).map(|no| {
        let url = place.url.clone();
        async move {
            let store = Store::open(&url, StoreOptions::default()).await.unwrap();
            register(&store, &format!("n{no}")).await;
        }
    });
    all(opens).await;
    check_schema(place, MIGRATIONS).await;
    assert_eq!(number(&database, "select count(*) as number from seen_since").await, 1);
}

async fn every_kind_of_statement_continues_after_kills_beside_a_writer(place: &Place) {
    const COUNTERS: Sql = Sql::both(
        "insert into counters (namespace, owner, name, value, lines)
         select n.name, owner, key, updated_at, 0 from storage, (select 'kept' as name union all select 'moving') as n",
    );
    // Rows come and go, move within each index, and enter and leave the partial ones.
    const WRITES: [Sql; 6] = [
        Sql::both(
            "insert into storage (module, owner, collection, key, value, version, updated_at)
             select module, owner, 'new', 'k' || $1, value, version, 5000 + $1 from storage where updated_at = 1",
        ),
        Sql::both("update storage set updated_at = updated_at + 100001 where updated_at = 2 + $1 * 37 % 998"),
        Sql::both("delete from storage where collection = 'new' and key = 'k' || ($1 - 3)"),
        Sql::both(
            "insert into counters (namespace, owner, name, value, lines) values ('moving', 'w', 'n' || ($1 % 7), $1, 0)
             on conflict (namespace, owner, name) do update set value = excluded.value",
        ),
        Sql::both("update counters set value = value + 1001 where namespace = 'moving' and value = $1 * 37 % 1000"),
        Sql::both("delete from counters where namespace = 'moving' and value = $1 * 41 % 1000"),
    ];
    let (database, older) = (filled(place, SECOND_RELEASE).await, connect(place).await);
    run(&database, &COUNTERS).await;
    let (migrations, is_done) = (with_addition(ADDITION), AtomicBool::new(false));
    let writing = async {
        for round in (0_i64..).take_while(|_| !is_done.load(Ordering::Relaxed)) {
            for write in &WRITES {
                let change = async |transaction: &mut Transaction| transaction.change(write, args![round]).await;
                transact(&older, change).await.unwrap();
            }
            plainly(&older, &MIGRATIONS[..FIRST_RELEASE]).await;
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    // Each thing that it says it does is killed once, and so is each run of batches after its first.
    let mut kills = BTreeSet::new();
    let migrating = async {
        let mut is_new = |doing: &str| {
            let kind = (doing.replace(|c: char| c.is_ascii_digit(), ""), doing.contains(": 0 "));
            kills.insert(kind)
        };
        let ended = loop {
            if let Some(ended) = run_until(&database, &migrations, &mut is_new).await {
                break ended;
            }
        };
        is_done.store(true, Ordering::Relaxed);
        ended.unwrap();
    };
    tokio::join!(writing, migrating);
    for midway in [
        "filling storage:  of",
        "filling sizes:  groups",
        "filling counters:  of",
    ] {
        assert!(
            kills
                .iter()
                .any(|(doing, is_first)| doing.contains(midway) && !is_first),
            "{kills:#?}"
        );
    }
    check_schema(place, &migrations).await;
    for taken_once in [
        "select count(*) as number from storage where collection = 'bag' and hits = 1",
        "select cast(sum(size) as bigint) as number from sizes",
        "select count(*) as number from counters where namespace = 'kept' and lines = 1",
    ] {
        assert_eq!(number(&database, taken_once).await, 1000, "{taken_once}");
    }
}

async fn a_unique_index_that_the_rows_violate_stops_the_migration_and_refuses_no_row(place: &Place) {
    let database = filled(place, SECOND_RELEASE).await;
    let migrations = with_addition(Sql::both("create unique index one_name on players (name)"));
    run(
        &database,
        &Sql::both("insert into players (id, name, created_at) values ('r', 'Ana', 1)"),
    )
    .await;
    let error = run_to_end(&database, &migrations).await.unwrap_err();
    assert!(format!("{error:?}").to_lowercase().contains("unique"), "{error:?}");
    // Older builds are locked out from the first step on.
    assert_eq!(number(&database, "select min_build as number from meta").await, 2);
    let twins = Sql::both("insert into players (id, name, created_at) values ('s', 'Bo', 1), ('t', 'Bo', 1)");
    run(&database, &twins).await;

    let refusal = rookery_store::copy::copy(&place.url, &Place::sqlite().url, |_| {}).await;
    let refusal = refusal.unwrap_err().to_string();
    assert!(refusal.contains("rookery store migrate"), "{refusal}");

    run(&database, &Sql::both("delete from players where id in ('r', 't')")).await;
    run_to_end(&database, &migrations).await.unwrap();
    check_schema(place, &migrations).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_index_whose_entries_were_changed_while_it_was_unfinished_is_built_again() {
    let place = Place::sqlite();
    let database = filled(&place, SECOND_RELEASE).await;
    let migrations = with_addition(Sql::both("create index storage_key on storage (key)"));
    kill_at(&database, &migrations, "checking").await;
    // As after a dump and a restore, which number the rows anew.
    let renumber = Sql::both("update migrating_rows set migrating_rowid = migrating_rowid + 1");
    run(&database, &renumber).await;
    run_to_end(&database, &migrations).await.unwrap();
    check_schema(&place, &migrations).await;
}

/// Opens a transaction that takes a lock, and holds it until the returned connection is dropped.
async fn holding(place: &Place, lock: &'static str) -> PgConnection {
    let mut connection = PgConnection::connect(&place.url).await.unwrap();
    sqlx::raw_sql("begin").execute(&mut connection).await.unwrap();
    sqlx::raw_sql(lock).execute(&mut connection).await.unwrap();
    connection
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn older_nodes_write_and_restart_while_a_migration_waits_and_its_orphans_are_adopted_or_replaced() {
    const WRITE: Sql = Sql::both(
        "update nodes set renewed_at = renewed_at + 1; update players set name = name; update channel_lines set at = at;
         update storage set version = 'w' where updated_at = 1",
    );
    const LINES_INDEX: &str = "select 'channel_lines_sender'::regclass::oid::bigint as number";
    const VALUES_INDEX: &str = "select 'storage_owner'::regclass::oid::bigint as number";
    let place = Place::postgres().await;
    let database = filled(&place, FIRST_RELEASE).await;
    let dump = holding(&place, "lock players in access share mode").await;
    let chat = holding(&place, "lock channel_lines in row exclusive mode").await;
    let values = holding(&place, "lock storage in row exclusive mode").await;
    // Returns when the older node has written and restarted for as long as it takes the migration to say this, and once more.
    let work_until = async |words: &str| {
        let (has_said, has_worked) = (AtomicBool::new(false), AtomicBool::new(false));
        let working = async {
            while !has_worked.load(Ordering::Relaxed) {
                let is_last = has_said.load(Ordering::Relaxed);
                run(&database, &WRITE).await;
                plainly(&database, &MIGRATIONS[..FIRST_RELEASE]).await;
                has_worked.store(is_last, Ordering::Relaxed);
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        let migrating = run_until(&database, MIGRATIONS, |doing| {
            has_said.fetch_or(doing.contains(words), Ordering::Relaxed);
            has_worked.load(Ordering::Relaxed)
        });
        tokio::join!(working, async { assert!(migrating.await.is_none()) });
    };

    work_until("waiting for a lock on players, which process").await;
    drop(dump);

    // The server goes on with the index of a process that is gone, and the next process waits for it.
    work_until("channel_lines_sender: waiting for the transaction of process").await;
    let begun = number(&database, LINES_INDEX).await;
    kill_at(
        &database,
        MIGRATIONS,
        "channel_lines_sender: waiting for the transaction",
    )
    .await;
    drop(chat);
    work_until("storage_owner: waiting for the transaction").await;
    assert_eq!(number(&database, LINES_INDEX).await, begun);

    let begun = number(&database, VALUES_INDEX).await;
    let end = "select count(*) filter (where pg_terminate_backend(pid, 30000)) as number
               from pg_stat_progress_create_index where index_relid = 'storage_owner'::regclass";
    assert_eq!(number(&database, end).await, 1);
    drop(values);
    run_to_end(&database, MIGRATIONS).await.unwrap();
    assert_ne!(number(&database, VALUES_INDEX).await, begun);
    check_schema(&place, MIGRATIONS).await;
}
