//! Tests the change poll (one shared statement a second), and the writes that consist of a single statement.

use rookery_ownership::quorum::Renewal;
use sqlx::{AssertSqlSafe, Connection, PgConnection};

use super::*;

suite! {
    each_change_moves_its_own_sign_and_no_other,
    only_leases_that_a_life_holds_are_renewed,
    a_renewal_that_arrives_after_a_later_one_changes_nothing,
}

async fn run(store: &Store, statement: &'static str) {
    let sql = Sql::both(statement);
    let written = store.write(async |transaction| transaction.script(&sql).await);
    written.await.unwrap();
}

async fn each_change_moves_its_own_sign_and_no_other(place: &Place) {
    use Watched::*;
    let (store, me) = (place.open().await, node("a", 1));
    let zones = Zones(vec!["w/a".into()]);
    let watched_list = [
        Starting,
        Running,
        Access,
        Operators,
        Publications,
        Schedules,
        Content,
        Jobs,
        Tickets,
        Players,
        zones.clone(),
    ];
    let read = async || {
        let polls = store.read_watched(&me, &watched_list).await.unwrap();
        polls.iter().map(|change_poll| change_poll.mark).collect::<Vec<_>>()
    };
    let mut marks = read().await;
    assert_eq!(marks, [0; 11]);
    let mut moved = async || {
        let before = std::mem::replace(&mut marks, read().await);
        let moved = (0..watched_list.len()).filter(|index| before[*index] != marks[*index]);
        moved.map(|index| watched_list[index].clone()).collect::<Vec<_>>()
    };
    let zone = NewMatch {
        kind: MatchKind::Zone,
        ..named("w/a")
    };
    let id = store.create_match(zone).await.unwrap().id;
    assert_eq!(moved().await, [Starting, zones.clone()]);
    store.set_running(id, 1, &me).await.unwrap();
    assert_eq!(moved().await, [Starting, Running, zones.clone()]);
    let changes: [(&str, &[Watched]); 17] = [
        ("insert into revocations values ('f', 5)", &[Access]),
        ("insert into sanctions (player, kind, reason, author, at, until, changed_at) values ('p', 'ban', '', '', 1, null, 6)", &[Access]),
        ("insert into erased_players values ('p', 'player', 7, null, 7)", &[Access, Players]),
        ("update erased_players set due_at = null", &[Players]),
        ("insert into password_events (player, event, at) values ('p', 'removed', 8)", &[Access]),
        ("insert into erased_matches select id, 0 from matches", &[Players]),
        ("delete from erased_matches", &[Players]),
        ("insert into players (id, name, created_at) values ('q', 'Zoë', 1)", &[Players]),
        ("insert into operator_tokens (name, hash, classes, created_at) values ('ci', 'h', '', 9)", &[Operators]),
        (
            "insert into modules (digest, name, version, manifest, component, published_at)
             select 'd', 'duel', '1', '{}', params, 1 from matches;
             insert into module_heads values ('duel', 'd', 1)",
            &[Publications, Schedules],
        ),
        ("insert into schedules (module, name, rule, done_until) values ('duel', 's', '', 0)", &[Schedules]),
        ("update schedules set done_until = 60000", &[Schedules]),
        ("update content_state set last = 3", &[Content]),
        (
            "insert into jobs (id, lane, kind, module, target, data, created_at, due_at, run_at, attempts)
             values ('1', 'a', '', '', '', '', 0, 0, 900, 0)",
            &[Jobs],
        ),
        (
            "insert into jobs (id, lane, kind, module, target, data, created_at, due_at, run_at, attempts)
             values ('2', 'b', '', '', '', '', 0, 0, 0, 0)",
            &[Jobs],
        ),
        (
            "insert into tickets (id, queue, player, name, party_size, properties, query, state, created_at, seen_at, expires_at)
             values ('t', 'q', 'p', '', 1, '', '', 'waiting', 0, 0, 0)",
            &[Tickets],
        ),
        ("update tickets set state = 'expired'", &[Tickets]),
    ];
    for (change, expected) in changes {
        run(&store, change).await;
        assert_eq!(moved().await, expected, "{change}");
    }
    let polls = store.read_watched(&me, &[Operators, zones]).await.unwrap();
    assert_eq!(polls[0].mark, store.list_operators().await.unwrap()[0].mark());
    assert_eq!(polls[1].mark, store.zones(&["w/a"]).await.unwrap()[0].mark());
}

async fn only_leases_that_a_life_holds_are_renewed(place: &Place) {
    let (store, me) = (place.open().await, node("a", 2));
    let holders = [
        ("held", &me),
        ("over", &me),
        ("others", &node("b", 2)),
        ("earlier", &node("a", 1)),
    ];
    for (lease, holder) in holders {
        store.acquire_lease(lease, holder, 60_000).await.unwrap();
    }
    store.release_lease("over", &me, 1).await.unwrap();
    let names = holders.map(|(lease, _)| lease.to_owned());
    let renewed = store.renew_leases(&names, &me, 600_000).await.unwrap();
    assert_eq!(renewed.keys().collect::<Vec<_>>(), ["held"]);
    assert!(renewed["held"].is_held_by(&me) && renewed["held"].epoch == 1);
    let leases = &store.read_watched(&me, &[Watched::Leases]).await.unwrap()[0].leases;
    assert!(leases["held"].left_ms > 60_000 && leases["others"].left_ms <= 60_000);
    assert_eq!((&leases["over"].holder, leases.len()), (&None, 4));
}

async fn a_renewal_that_arrives_after_a_later_one_changes_nothing(place: &Place) {
    let store = place.open().await;
    let me = node("a", register(&store, "a").await);
    let renew = async |confirmed, number| {
        let witnesses = Vec::new();
        let renewed = store.renew_and_report(&me, confirmed, Renewal { number, witnesses }, true);
        renewed.await.unwrap()
    };
    assert_eq!(renew(0, 2).await, Renewed::Done);
    renew(0, 1).await;
    assert_eq!(renew(2, 3).await, Renewed::Done);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_pulse_never_deadlocks_with_the_dropping_of_a_foreign_key() {
    let place = Place::postgres().await;
    let store = place.open().await;
    let mut restore = PgConnection::connect(&place.url).await.unwrap();
    // The other schemas are those of other tests.
    let keys = "select conrelid::regclass::text, confrelid::regclass::text from pg_constraint
                where contype = 'f' and connamespace = current_schema()::regnamespace";
    let keys: Vec<(String, String)> = sqlx::query_as(keys).fetch_all(&mut restore).await.unwrap();
    let mut held_up = 0;
    for (table, referred) in keys {
        let lock = sqlx::raw_sql(AssertSqlSafe(format!("begin; lock {table}")));
        lock.execute(&mut restore).await.unwrap();
        let store = store.clone();
        let change_poll = tokio::spawn(async move { store.read_watched(&node("a", 1), &[Watched::Leases]).await });
        while !change_poll.is_finished() {
            let waits = "select exists (select from pg_locks where not granted and pg_backend_pid() = any(pg_blocking_pids(pid)))";
            if sqlx::query_scalar(waits).fetch_one(&mut restore).await.unwrap() {
                held_up += 1;
                break;
            }
        }
        let lock = sqlx::raw_sql(AssertSqlSafe(format!("lock {referred} nowait; rollback")));
        let locked = lock.execute(&mut restore).await;
        assert!(locked.is_ok(), "the pulse holds {referred} and waits for {table}");
        change_poll.await.unwrap().unwrap();
    }
    assert!(held_up > 0);
}
