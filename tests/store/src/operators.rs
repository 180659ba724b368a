//! Tests operators' named tokens and the audit log.

use super::*;

suite! {
    a_name_has_one_token_until_it_is_removed,
    the_audit_log_is_read_by_pages_operators_and_players,
    no_write_of_the_audit_log_restores_what_was_erased,
    entries_are_swept_when_both_clocks_find_them_old,
}

const PLAYER: &str = "01hf7yat010000000000000008";

async fn run(store: &Store, sql: &'static str) {
    let script = async |transaction: &mut Transaction| transaction.script(&Sql::both(sql)).await;
    store.write(script).await.unwrap();
}

async fn with_player(place: &Place) -> Store {
    let store = place.open().await;
    run(
        &store,
        "insert into players (id, name, created_at) values ('01hf7yat010000000000000008', 'Ana', 1)",
    )
    .await;
    store
}

fn entry(at: u64, operator: &str, player: Option<&str>) -> AuditRow {
    AuditRow {
        id: MatchId::from_parts(at, 7).to_string(),
        at,
        operator: operator.into(),
        node: "a".into(),
        method: "PUT".into(),
        route: "/{key}".into(),
        player: player.map(str::to_owned),
        path: "/Ana".into(),
        detail: Some(r#"{"reason":"Ana \u0000 é"}"#.into()),
        status: None,
    }
}

async fn read(store: &Store, operator: Option<&str>, player: Option<&str>, before: Option<&str>) -> Vec<AuditRow> {
    let [operator, player, before] = [operator, player, before].map(|text| text.map(str::to_owned));
    store
        .read_audit(AuditQuery {
            operator,
            player,
            before,
            limit: 3,
        })
        .await
        .unwrap()
}

async fn a_name_has_one_token_until_it_is_removed(place: &Place) {
    let store = place.open().await;
    let token = |name: &str, hash: &str, expires_at| OperatorRow {
        name: name.into(),
        hash: hash.into(),
        classes: "view,erase".into(),
        created_at: 5,
        expires_at,
    };
    let add = async |row: OperatorRow| store.add_operator(&row).await.unwrap();
    assert_eq!(add(token("ben", "1", None)).await, OperatorAdded::Added);
    assert_eq!(add(token("ana", "2", Some(9))).await, OperatorAdded::Added);
    assert_eq!(add(token("ana", "3", None)).await, OperatorAdded::Taken);
    assert_eq!(
        store.list_operators().await.unwrap(),
        [token("ana", "2", Some(9)), token("ben", "1", None)]
    );
    assert!(store.remove_operator("ana").await.unwrap());
    assert!(!store.remove_operator("ana").await.unwrap());
    let fill = "insert into operator_tokens (name, hash, classes, created_at)
                with recursive n (i) as (select 1 union all select i + 1 from n where i < 998) select 'n' || i, 'h' || i, '', 1 from n";
    run(&store, fill).await;
    assert_eq!(add(token("ana", "3", None)).await, OperatorAdded::Added);
    assert_eq!(add(token("cem", "4", None)).await, OperatorAdded::TooMany);
}

async fn the_audit_log_is_read_by_pages_operators_and_players(place: &Place) {
    let store = with_player(place).await;
    let all = [
        entry(4, "ana", Some(PLAYER)),
        entry(3, "ben", Some(PLAYER)),
        entry(2, "ana", None),
        entry(1, "ben", None),
    ];
    store.append_audit(&all.each_ref()).await.unwrap();
    assert_eq!(read(&store, None, None, None).await, all[..3]);
    assert_eq!(read(&store, None, None, Some(&all[2].id)).await, all[3..]);
    assert_eq!(
        read(&store, Some("ana"), None, None).await,
        [all[0].clone(), all[2].clone()]
    );
    assert_eq!(read(&store, None, Some(PLAYER), None).await, all[..2]);
    assert_eq!(read(&store, Some("ben"), Some(PLAYER), None).await, all[1..2]);
    assert_eq!(read(&store, Some("\0"), None, None).await, []);

    let completed = AuditRow {
        status: Some(200),
        detail: Some("{}".into()),
        ..all[3].clone()
    };
    // A first write whose answer was lost may arrive after the second.
    for row in [&completed, &all[3]] {
        store.append_audit(&[row]).await.unwrap();
    }
    assert_eq!(read(&store, None, None, Some(&all[2].id)).await, [completed]);
}

async fn no_write_of_the_audit_log_restores_what_was_erased(place: &Place) {
    let store = with_player(place).await;
    let answered = |at| AuditRow {
        status: Some(200),
        ..entry(at, "ana", Some(PLAYER))
    };
    let cleaned = |at| AuditRow {
        path: "/{key}".into(),
        detail: None,
        ..answered(at)
    };
    store.append_audit(&[&entry(1, "ana", Some(PLAYER))]).await.unwrap();
    run(&store, "update audit set path = route, detail = null").await;
    store.append_audit(&[&answered(1)]).await.unwrap();
    run(&store, "delete from players").await;
    store.append_audit(&[&answered(2)]).await.unwrap();
    assert_eq!(read(&store, None, None, None).await, [cleaned(2), cleaned(1)]);
}

async fn entries_are_swept_when_both_clocks_find_them_old(place: &Place) {
    const HOUR_MS: u64 = 3_600_000;
    let store = place.open().await;
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64;
    let mut all: Vec<_> = (0..1_001)
        .map(|age| entry(now - 2 * HOUR_MS - age, "ana", None))
        .collect();
    all.push(entry(now, "ana", None));
    store.append_audit(&all.iter().collect::<Vec<_>>()).await.unwrap();
    assert!(!store.sweep_audit(now, u64::MAX).await.unwrap());
    assert!(store.sweep_audit(now, HOUR_MS).await.unwrap());
    assert!(!store.sweep_audit(now + 100 * HOUR_MS, HOUR_MS).await.unwrap());
    assert_eq!(read(&store, None, None, None).await, all[1_001..]);
}
