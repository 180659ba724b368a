use super::*;
use crate::migrate::MIGRATIONS;

/// Tables that released versions read with `select *`, so a migration must not add columns to them. PostgreSQL refuses such a prepared
/// statement once its result has another column.
const READ_WHOLE: [&str; 7] = [
    "boards",
    "board_scores",
    "inboxes",
    "ledger",
    "notifications",
    "player_groups",
    "relations",
];

/// The number of migrations in 0.2.0, the first release that reads the `READ_WHOLE` tables with `select *`.
const RELEASED: usize = 20;

#[test]
fn every_migration_can_run_beside_older_nodes() {
    for (migration, number) in MIGRATIONS.iter().zip(1..) {
        for script in [migration.sql.sqlite, migration.sql.postgres] {
            for step in steps(script).unwrap_or_else(|refusal| panic!("migration {number}: {refusal}")) {
                let widens = matches!(step.kind, Kind::AddColumn { table } if READ_WHOLE.contains(&table));
                assert!(
                    number <= RELEASED || !widens,
                    "migration {number}: after `{}` released nodes fail with \"cached plan must not change result type\", \
                     since they read all columns of this table: put the column into a table of its own",
                    step.sql
                );
            }
        }
    }
}

#[test]
fn a_semicolon_in_a_text_a_comment_or_a_body_ends_no_statement() {
    let all = [
        "insert into t values ('a;''b', e'c\\';', x'00', 'ü\\')",
        "create function f() returns trigger as $$ begin delete from t; return new; end $$ language plpgsql",
        "create or replace function g() returns text as $body$ select '$$;' $body$ language sql",
        "create function h() returns int language sql begin atomic select 1; select 2; end",
        "create trigger t after insert on s begin update t set a = case when 1 then 2 end; /* ; */ delete from t; end",
        "create trigger t after update of a on s for each row execute function f()",
        "create table t (a text -- one; two\n)",
    ];
    let script = format!("-- it's; a comment\n{};;\n-- the end", all.join(";\n"));
    let found: Vec<&str> = steps(&script).unwrap().iter().map(|step| step.sql).collect();
    assert_eq!(found, all);
}

fn kind(sql: &str) -> Kind<'_> {
    steps(sql).unwrap().remove(0).kind
}

#[test]
fn brief_statements_name_the_tables_that_they_lock() {
    for (sql, tables) in [
        (
            "create table t (a text references s (id), b text references t (a))",
            vec!["s"],
        ),
        (
            "create trigger x after update of a, b on s for each row execute function f()",
            vec!["s"],
        ),
        ("alter table s alter column a set storage external", vec!["s"]),
        ("ALTER TABLE s SET (fillfactor = 90)", vec!["s"]),
        (
            "insert into t (at) select now_ms from clock on conflict (a, b) do update set a = 1, b = 2",
            vec![],
        ),
        ("drop trigger if exists x", vec![]),
    ] {
        assert_eq!(kind(sql), Kind::Brief { tables }, "{sql}");
    }
    for column in [
        "a text",
        "column a bigint not null default -1",
        "a text collate \"C\" default '' not null",
    ] {
        let sql = format!("alter table s add {column}");
        assert_eq!(kind(&sql), Kind::AddColumn { table: "s" });
    }
}

#[test]
fn an_index_is_taken_apart() {
    let index = Index {
        head: "create unique index",
        name: "i",
        table: "t",
        definition: "(lower(a), b desc) where (c) is null",
        keys: "lower(a), b desc",
        condition: Some("(c) is null"),
    };
    let sql = "create unique index if not exists i on t (lower(a), b desc) where (c) is null";
    assert_eq!(kind(sql), Kind::CreateIndex(index));
}

#[test]
fn a_backfill_is_narrowed_to_a_batch() {
    for (sql, alias, narrowed) in [
        (
            "update t set a = (select min(b) from s where c = t.c)",
            "t",
            "update t set a = (select min(b) from s where c = t.c) where BATCH",
        ),
        (
            "update t as x set a = max(a, 0), b = a is distinct from b where a = 1 or b = 2",
            "x",
            "update t as x set a = max(a, 0), b = a is distinct from b where BATCH and coalesce((a = 1 or b = 2), false)",
        ),
        (
            "update t set a = s.a from s where s.id = t.id",
            "t",
            "update t set a = s.a from s where BATCH and (s.id = t.id)",
        ),
        (
            "insert into s (a, n) select a, 1 from t x where true on conflict (a) do update set n = s.n + 1 where s.n < 9",
            "x",
            "insert into s (a, n) select a, 1 from t x where BATCH and coalesce((true), false) on conflict (a) do update set n = s.n + 1 \
             where s.n < 9",
        ),
        (
            "insert into s select distinct a from t on conflict do nothing",
            "t",
            "insert into s select distinct a from t where BATCH on conflict do nothing",
        ),
        (
            "insert into s select a, count(*) from t where b group by t.a having count(*) > 1 on conflict do nothing",
            "t",
            "insert into s select a, count(*) from t where BATCH and coalesce((b), false) group by t.a having count(*) > 1 \
             on conflict do nothing",
        ),
        ("delete from t", "t", "delete from t where BATCH"),
    ] {
        let Kind::Backfill(backfill) = kind(sql) else {
            panic!("{sql}")
        };
        assert_eq!((backfill.table, backfill.alias), ("t", alias), "{sql}");
        assert_eq!(backfill.within("BATCH").trim_end(), narrowed);
    }
}

#[test]
fn what_would_hold_nodes_up_is_refused_with_advice() {
    for (sql, advice) in [
        ("alter table t add column a bigint not null", COLUMN),
        ("alter table t add column a bigint default random()", COLUMN),
        ("alter table t add column a bigint default 1 + random()", COLUMN),
        ("alter table t add column a bigint default 0 check (a >= 0)", COLUMN),
        ("alter table t add column a text unique", COLUMN),
        ("alter table t add column a bigserial", COLUMN),
        (
            "alter table t add column a text, add column b text unique",
            "one `alter table`",
        ),
        ("alter table t add constraint c check (a > 0)", ALTER),
        ("alter table t alter column a type text", ALTER),
        ("alter table t alter column a set not null", ALTER),
        ("alter table t drop column a", ALTER),
        ("alter table t rename to s", ALTER),
        ("create table s as select * from t", "create the table empty"),
        ("create index concurrently i on t (a)", "leave `concurrently` out"),
        ("create index on t (a)", NAME),
        ("create index i on public.t (a)", NAME),
        ("drop index i, j", "for one index"),
        ("insert into s select a / 2, count(*) from t group by a / 2", ROW_BY_ROW),
        ("insert into s select coalesce(max(a), 0) from t", ROW_BY_ROW),
        ("insert into s select row_number() over (order by a) from t", ROW_BY_ROW),
        ("insert into s select distinct a from t", ROW_BY_ROW),
        ("insert into s select a from t limit 5", ROW_BY_ROW),
        ("insert into s select a from t union select a from u", ROW_BY_ROW),
        ("insert into t select a + 1 from t", "select from a table"),
        ("insert into s select now_ms, a from clock, t", "select from a table"),
        (
            "insert into s select a from (select a from t) as x",
            "select from a table",
        ),
        ("insert into s values ((select count(*) from t))", "select from a table"),
        ("with x as (select 1) update t set a = 1", UNKNOWN),
        ("do $$ begin update t set a = 1; end $$", UNKNOWN),
        ("create materialized view v as select * from t", UNKNOWN),
        ("reindex t", UNKNOWN),
        ("drop table t", UNKNOWN),
    ] {
        let refusal = steps(sql).expect_err(sql).to_string();
        assert!(refusal.contains(sql) && refusal.contains(advice), "{refusal}");
    }
}
