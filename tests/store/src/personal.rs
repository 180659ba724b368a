//! Tests finding players, their sanctions, and the export and erasure of their data.

use std::collections::BTreeMap;

use rookery_protocol::peer::players::Access;
use rookery_protocol::{PartyId, TicketId};
use serde_json::value::to_raw_value;
use serde_json::{Value, json};

use super::*;
use rookery_database::sql::RawConnection;
use rookery_store::boards::{Definition, Definitions, Keep, Order};
use rookery_store::internals::TABLES;
use rookery_store::personal::{ErasureCause, listings};

suite! {
    every_table_is_on_the_list,
    nothing_of_an_erased_player_is_left_and_late_writes_bring_nothing_back,
    the_webhook_of_a_match_is_emptied_whenever_its_player_is_erased,
    a_job_that_a_players_job_enqueues_is_theirs_unless_it_names_one_other_player,
    an_erasure_waits_for_a_commit_that_is_under_way,
    a_name_is_found_by_its_beginning_whoever_has_stored_it,
    a_ban_keeps_refresh_tokens_alive_and_a_mute_stops_lines,
    only_guests_who_stayed_away_expire,
}

const MARK: &str = "zqxmark";
const DAY_MS: u64 = 86_400_000;

async fn run(store: &Store, sql: String) {
    let script = Sql::both(sql.leak());
    let written = store.write(async |transaction| transaction.script(&script).await);
    written.await.unwrap();
}

async fn tables(store: &Store) -> Vec<String> {
    let rows = store.read(&rookery_store::copy::TABLES, args![]).await.unwrap();
    rows.iter().map(|row| row.get("name").unwrap()).collect()
}

/// Returns the tables that contain the marker string `MARK` in any column.
async fn marked(store: &Store) -> BTreeSet<String> {
    let (mut found, names) = (BTreeSet::new(), tables(store).await);
    let mut transaction = store.database().begin().await.unwrap();
    for table in names {
        let mut sql = format!(
            "select 1 from {table} t where t::text ~ '{MARK}|{}'",
            hex::encode(MARK.as_bytes())
        );
        if matches!(transaction.connection(), RawConnection::Sqlite(_)) {
            let columns = Sql::both(
                "select string_agg('instr(cast(\"' || name || '\" as blob), cast($1 as blob))', ' or ') as test from pragma_table_info($1)",
            );
            let row = transaction.row(&columns, args![table.as_str()]).await.unwrap().unwrap();
            let test = row.get::<String>("test").unwrap().replace("$1", &format!("'{MARK}'"));
            sql = format!("select 1 from {table} where {test}");
        }
        if transaction
            .row(&Sql::both(sql.leak()), args![])
            .await
            .unwrap()
            .is_some()
        {
            found.insert(table);
        }
    }
    transaction.rollback().await;
    found
}

async fn open(store: &Store, name: &str, kind: CredentialKind) -> PlayerId {
    let (player, secret) = (player_id(), None);
    let new = NewAccount {
        player,
        name: name.into(),
        rename: false,
        credential: Some(NewCredential {
            kind,
            key: name.into(),
            secret,
        }),
        on_existing: OnExisting::Refuse,
        family: Some(NewFamily {
            family: player.to_string(),
            hash: "hash".into(),
            expires_in_ms: DAY_MS,
        }),
    };
    store.open_account(new).await.unwrap();
    player
}

fn commit(player: Option<PlayerId>, ops: Value) -> Commit {
    let ops: Vec<_> = ops
        .as_array()
        .unwrap()
        .iter()
        .map(|op| to_raw_value(op).unwrap())
        .collect();
    Commit {
        player,
        ops: Op::read_all("game", &ops.iter().map(Box::as_ref).collect::<Vec<_>>()).unwrap(),
        ..Commit::new("game", "game", "operator".into(), 1)
    }
}

/// Returns a match's commit operations that write the marker string `MARK` into a player's data.
fn rewards(player: PlayerId) -> Value {
    json!([
        {"op": "put", "owner": player, "collection": "bag", "key": "note", "value": MARK},
        {"op": "add", "owner": player, "name": MARK, "amount": 1, "reason": MARK},
        {"op": "submit", "board": "wins", "owner": player, "score": 1, "data": MARK},
        {"op": "notify", "player": player, "kind": "gift", "data": MARK},
        {"op": "job", "function": "greet", "data": {"player": player, "name": MARK}},
    ])
}

async fn say(store: &Store, player: PlayerId, channel: &str, text: &str) -> bool {
    let (channel, sender, text) = (channel.into(), player.to_string(), text.into());
    let line = NewLine {
        channel,
        sender,
        text,
        effect: None,
    };
    store.append_line(line).await.unwrap().is_ok()
}

async fn queue(store: &Store, queue: &str, player: PlayerId) -> TicketId {
    let id = TicketId::from_u128(rand::random());
    let new = NewTickets {
        queue: queue.into(),
        party: None,
        properties: json!({"motto": MARK}).to_string(),
        query: "{}".into(),
        regions: None,
        players: vec![NewTicket {
            id,
            player,
            name: MARK.into(),
        }],
        waiting_max: 9,
        expires_ms: DAY_MS,
    };
    store.join_queue(new).await.unwrap();
    id
}

/// Writes through every path by which a player's text reaches the database. After an erasure, some of these writes are refused.
async fn write_everywhere(store: &Store, ana: PlayerId, ben: PlayerId, running: MatchId) {
    store.join_mods(&[("kit.ctf".into(), ana)]).await.unwrap();
    say(store, ana, "room:lobby", MARK).await;
    say(store, ana, &format!("dm:{}:{}", ana.min(ben), ana.max(ben)), MARK).await;
    for effect in [
        None,
        Some((
            EffectId {
                match_id: running,
                incarnation: 0,
                event: rand::random::<u32>().into(),
                index: 0,
            },
            1,
        )),
    ] {
        let key = ValueKey {
            module: effect.map(|_| "other".into()),
            owner: Some(ana),
            collection: "deck".into(),
            key: MARK.into(),
        };
        let write = ValueWrite {
            key,
            value: Some(Bytes::from_static(b"\xff")),
            expect: Expect::Anything,
            effect,
            owned_max: None,
        };
        store.write_value(write).await.unwrap().unwrap();
    }
    let mut ops = rewards(ana);
    ops.as_array_mut().unwrap().extend([
        json!({"op": "add", "owner": ben, "name": "gold", "amount": 1}),
        json!({"op": "relate", "kind": "friend", "player": ana, "other": ben}),
    ]);
    assert!(matches!(
        store.commit(commit(None, ops)).await.unwrap(),
        Committed::Applied(_)
    ));
    let gift = json!([
        {"op": "add", "owner": ben, "name": "gifts", "amount": 1, "reason": MARK},
        {"op": "notify", "player": ben, "kind": "gift", "data": MARK},
        {"op": "webhook", "endpoint": "studio", "type": "gift", "data": MARK},
    ]);
    let mut call = commit(Some(ana), gift);
    call.receipt = Some(Receipt::Data(json!(MARK).to_string()));
    let once = CommitKey::once(&match_id().to_string(), DAY_MS).unwrap();
    call.keys = vec![CommitKey::chosen(format!("player/{ana}"), MARK, DAY_MS).unwrap(), once];
    store.commit(call).await.unwrap();
    let found = json!([{"op": "relate", "kind": "member", "player": ana, "name": MARK}]);
    if let Committed::Applied(results) = store.commit(commit(None, found)).await.unwrap() {
        let join = json!([{"op": "relate", "kind": "member", "player": ben, "group": results[0]["group"]}]);
        store.commit(commit(None, join)).await.unwrap();
    }
    let _ = store
        .create_party(PartyId::from_u128(rand::random()), "CODE", ana, MARK)
        .await;
    queue(store, "waits", ana).await;
    let claim = Claim {
        game_match: NewMatch {
            invited: json!([MARK]).to_string(),
            is_running: true,
            ..new_match()
        },
        tickets: vec![(queue(store, "duel", ana).await, 0)],
        players: vec![FormedPlayer {
            player: ana,
            name: MARK.into(),
            team: 0,
        }],
    };
    store.claim_tickets("duel", &[claim]).await.unwrap();
    let created = NewMatch {
        creator: Some(ana),
        params: MARK.into(),
        is_running: true,
        ..new_match()
    };
    let _ = store.create_match(created).await;
    store.note_players(&[(running, ana), (running, ben)]).await.unwrap();
}

async fn with_board(place: &Place) -> Store {
    let store = place.open().await;
    let sum = Definition {
        keep: Keep::Sum,
        order: Order::High,
        period: None,
        initial: None,
    };
    let boards = [("wins".to_owned(), sum)].into_iter().collect();
    store
        .add_boards(&Definitions {
            namespace: "game".into(),
            boards,
        })
        .await
        .unwrap();
    store
}

async fn export(store: &Store, player: PlayerId) -> BTreeMap<&'static str, Vec<Value>> {
    let mut lists = BTreeMap::new();
    for listing in listings() {
        let (mut rows, mut cursor) = (Vec::new(), Some(String::new()));
        while let Some(after) = cursor {
            let limit = if rows.len() < 5 { 1 } else { 400 };
            let page = store
                .personal_page((listing, player), Some(&after), limit)
                .await
                .unwrap()
                .unwrap();
            rows.extend(page.rows.iter().map(|row| serde_json::from_str::<Value>(row).unwrap()));
            cursor = page.cursor;
        }
        lists.insert(listing.name, rows);
    }
    lists
}

async fn every_table_is_on_the_list(place: &Place) {
    let listed: BTreeSet<String> = TABLES.iter().map(|table| table.name.to_owned()).collect();
    let existing: BTreeSet<String> = tables(&place.open().await).await.into_iter().collect();
    assert_eq!(
        existing, listed,
        "say in personal/tables.rs what export and erasure do with each table"
    );
}

async fn nothing_of_an_erased_player_is_left_and_late_writes_bring_nothing_back(place: &Place) {
    let store = with_board(place).await;
    let ana = open(&store, MARK, CredentialKind::Password).await;
    let ben = open(&store, "ben", CredentialKind::Device).await;
    let [running, over] = [match_id(), match_id()];
    for id in [running, over] {
        store.create_match(NewMatch { id, ..new_match() }).await.unwrap();
    }
    let end = |id| Finish {
        outcome: Some(MARK.into()),
        ..end_of(id, 1)
    };
    store.note_players(&[(over, ana)]).await.unwrap();
    store.finish_match(end(over)).await.unwrap();
    write_everywhere(&store, ana, ben, running).await;
    say(&store, ben, "room:lobby", "stays").await;
    let mute = Sanction {
        reason: MARK.into(),
        author: "sam".into(),
        until_ms: None,
    };
    store.impose((ana, SanctionKind::Mute), &mute, DAY_MS).await.unwrap();
    let elsewhere = Commit {
        namespace: "other".into(),
        ..commit(None, json!([rewards(ana)[1]]))
    };
    store.commit(elsewhere).await.unwrap();
    let planted = format!(
        "insert into audit (id, at, operator, node, method, route, player, path, detail)
             values ('1', 1, 'sam', 'a', 'PUT', '/v1/players', '{ana}', '/{MARK}', '{MARK}');
         insert into match_logs (match_id, last_us, bytes, lines) values ('{over}', 1, 1, '{MARK}');
         insert into password_events (player, event, at, author, code) values ('{ana}', 'code_issued', 1, '{MARK}', 'hash');
         insert into recordings (match_id, bytes, recording) select id, 1, outcome from matches where id = '{over}';
         with recursive n (i) as (select 10 union all select i + 1 from n where i < 1209)
         insert into channel_lines (channel, number, sender, text, at) select 'room:lobby', i, '{ana}', '{MARK}', 5 from n"
    );
    run(&store, planted).await;
    let expected = "audit board_scores channel_lines commit_keys counters credentials formed_matches jobs ledger match_logs matches \
                    notifications party_members password_events player_groups players recordings sanctions storage tickets";
    assert!(
        marked(&store).await.iter().eq(expected.split_whitespace()),
        "{:?}",
        marked(&store).await
    );

    let lists = export(&store, ana).await;
    assert!(lists.values().all(|rows| !rows.is_empty()), "{lists:?}");
    assert_eq!(
        ["chat", "storage", "ledger"].map(|list| lists[list].len()),
        [1_202, 3, 2]
    );
    assert_eq!(
        (&lists["storage"][0]["value_base64"], &lists["storage"][1]["value"]),
        (&json!("/w=="), &json!(MARK))
    );
    assert!(!json!(lists).to_string().contains("hash"));

    // Each call stops after one transaction, as after a crash.
    assert!(store.begin_erasure(ana, ErasureCause::Operator).await.unwrap());
    assert!(!store.begin_erasure(ana, ErasureCause::Player).await.unwrap());
    let studio = ["studio".to_owned()];
    loop {
        let progress = store.continue_erasure(ana, &studio, Instant::now()).await.unwrap();
        assert!(progress.removed <= 500);
        if progress.is_done {
            break;
        }
    }
    assert_eq!(marked(&store).await, BTreeSet::new());
    write_everywhere(&store, ana, ben, running).await;
    store.finish_match(end(running)).await.unwrap();
    while store.empty_records().await.unwrap() {}
    assert_eq!(marked(&store).await, BTreeSet::new());
    assert!(export(&store, ana).await.values().all(Vec::is_empty));
    assert!(!store.knows_player(ana).await.unwrap());

    let bens = export(&store, ben).await;
    assert_eq!(bens["chat"][0]["text"], "stays");
    assert_eq!((&bens["counters"][1]["value"], bens["matches"].len()), (&json!(2), 1));
    assert_eq!(
        (bens["relations"].len(), &bens["relations"][0]["role"]),
        (1, &json!("owner"))
    );
    let board = store.find_board("game", "wins").await.unwrap().unwrap();
    assert_eq!(store.count_scores(&board).await.unwrap(), 0);
    store.continue_erasure(ana, &studio, Instant::now()).await.unwrap();
    let jobs = store
        .list_jobs(&JobQuery {
            limit: 9,
            ..JobQuery::default()
        })
        .await
        .unwrap();
    assert!(
        jobs.iter().map(|job| &job.id).eq([&format!("{ana}-studio")]),
        "{jobs:?}"
    );
    assert_eq!(store.revocations_since(0).await.unwrap().families, [ana.to_string()]);
}

async fn erase(store: &Store, player: PlayerId) {
    store.begin_erasure(player, ErasureCause::Operator).await.unwrap();
    let until = Instant::now() + Duration::from_secs(60);
    assert!(store.continue_erasure(player, &[], until).await.unwrap().is_done);
}

/// The ids and the data of all jobs.
async fn jobs(store: &Store) -> BTreeMap<String, Value> {
    let rows = store.read(&Sql::both("select id, data from jobs"), args![]).await;
    let job = |row: &sql::Row| {
        let data = serde_json::from_str(&row.get::<String>("data").unwrap());
        (row.get("id").unwrap(), data.unwrap())
    };
    rows.unwrap().iter().map(job).collect()
}

async fn the_webhook_of_a_match_is_emptied_whenever_its_player_is_erased(place: &Place) {
    let store = place.open().await;
    let listener = |endpoint: &str| EndListener {
        endpoint: endpoint.into(),
        modules: Vec::new(),
    };
    store.announce_ends_to(vec![listener("studio"), listener("zoo_2")]);
    let ana = open(&store, "ana", CredentialKind::Device).await;
    let ben = open(&store, "ben", CredentialKind::Device).await;
    let start = async |creator, players: &[PlayerId]| {
        let id = store
            .create_match(NewMatch { creator, ..new_match() })
            .await
            .unwrap()
            .id;
        let seated = Vec::from_iter(players.iter().map(|player| (id, *player)));
        store.note_players(&seated).await.unwrap();
        id
    };
    let finish = async |id, outcome: String| {
        let outcome = Some(outcome.into());
        store
            .finish_match(Finish {
                outcome,
                ..end_of(id, 1)
            })
            .await
            .unwrap();
    };
    let result = || json!({"winner": MARK}).to_string();

    // The records of these two are deleted before the erasure. One result is not JSON.
    finish(start(None, &[ana, ben]).await, result()).await;
    finish(start(Some(ana), &[ben]).await, MARK.into()).await;
    run(&store, "update matches set ended_at = 1".into()).await;
    assert_eq!(store.sweep_matches(DAY_MS, 9).await.unwrap(), 2);
    let (over, running, others) = (
        start(None, &[ana, ben]).await,
        start(None, &[ana, ben]).await,
        start(None, &[ben]).await,
    );
    finish(over, result()).await;
    finish(others, "7".into()).await;
    let before = jobs(&store).await;
    assert_eq!(before.len(), 8);

    erase(&store, ana).await;
    assert!(store.is_record_erased(over).await.unwrap());
    assert!(!store.is_record_erased(running).await.unwrap() && !store.is_record_erased(others).await.unwrap());
    finish(running, result()).await;
    let after = jobs(&store).await;
    assert!(after.len() == 10 && before.keys().all(|id| after.contains_key(id)));
    for (id, data) in &after {
        if data["match"] == json!(others) {
            assert_eq!(*data, before[id]);
            continue;
        }
        let known = before.get(id).unwrap_or(data);
        let emptied = json!({
            "match": known["match"], "module": known["module"], "name": null, "status": "ended", "result": null, "reason": null,
            "players": [ben], "created_at": known["created_at"], "ended_at": known["ended_at"], "erased": true,
        });
        assert_eq!(*data, emptied);
    }

    // The mark stays after the record was emptied for the second time, and is not due again.
    run(&store, "update erased_matches set due_at = 1".into()).await;
    while store.empty_records().await.unwrap() {}
    assert!(store.is_record_erased(over).await.unwrap());
    for id in after.keys() {
        assert!(store.delete_job(id).await.unwrap());
    }
    let left = store.read(&Sql::both("select 1 from webhook_players"), args![]).await;
    assert!(left.unwrap().is_empty());
}

async fn a_job_that_a_players_job_enqueues_is_theirs_unless_it_names_one_other_player(place: &Place) {
    let store = place.open().await;
    let ana = open(&store, "ana", CredentialKind::Device).await;
    let ben = open(&store, "ben", CredentialKind::Device).await;
    let ops = [json!("nobody"), json!(match_id()), json!(ben)]
        .map(|data| json!({"op": "job", "function": "next", "data": data}));
    let mut of_job = commit(Some(ana), json!(ops));
    of_job.keys = vec![CommitKey::chosen("job/game/first", "1", DAY_MS).unwrap()];
    store.commit(of_job).await.unwrap();
    assert_eq!(jobs(&store).await.len(), 3);
    erase(&store, ana).await;
    assert!(jobs(&store).await.values().eq([&json!(ben)]));
    erase(&store, ben).await;
    assert!(jobs(&store).await.is_empty());
}

async fn an_erasure_waits_for_a_commit_that_is_under_way(place: &Place) {
    let (store, other) = (with_board(place).await, place.open().await);
    let ana = open(&store, "ana", CredentialKind::Device).await;
    let mut transaction = other.database().begin().await.unwrap();
    let commit = commit(None, rewards(ana));
    internals::apply_commits(&mut transaction, &[&commit], &mut News::default())
        .await
        .unwrap();
    let erasing = erase(&store, ana);
    let committing = async {
        tokio::time::sleep(Duration::from_millis(400)).await;
        transaction.commit().await.unwrap();
    };
    tokio::join!(erasing, committing);
    assert_eq!(marked(&store).await, BTreeSet::new());
}

async fn names(store: &Store, roster: Roster<'_>) -> Vec<String> {
    let (mut names, mut cursor) = (Vec::new(), Some(String::new()));
    while let Some(after) = cursor {
        let page = store.list_players(roster, Some(&after), 1).await.unwrap().unwrap();
        names.extend(page.rows.into_iter().map(|row| row.name));
        cursor = page.cursor;
    }
    names
}

async fn a_name_is_found_by_its_beginning_whoever_has_stored_it(place: &Place) {
    let store = place.open().await;
    let stored = [
        "Ana",
        "Ana",
        "anabel",
        "A%a",
        "Ärger",
        "Straße",
        "ΟΔΟΣΑ",
        "İpek",
        "Ölga",
    ];
    for (no, name) in (1..).zip(stored) {
        let id = PlayerId::from_u128(no);
        run(
            &store,
            format!("insert into players (id, name, created_at) values ('{id}', '{name}', 1)"),
        )
        .await;
    }
    store.key_names().await.unwrap();
    run(&store, "update players set name = 'Éva' where name = 'Ölga'".into()).await;
    store.key_names().await.unwrap();
    for (beginning, found) in [
        ("aNA", &["Ana", "Ana", "anabel"][..]),
        ("Ａnab", &["anabel"]),
        ("a%", &["A%a"]),
        ("a\u{308}R", &["Ärger"]),
        ("STRASS", &["Straße"]),
        ("οδος", &["ΟΔΟΣΑ"]),
        ("ip", &["İpek"]),
        ("év", &["Éva"]),
        ("öl", &[]),
        ("a_", &[]),
        ("a\0", &[]),
    ] {
        assert_eq!(names(&store, Roster::Named(beginning)).await, found, "{beginning:?}");
    }
    assert_eq!(names(&store, Roster::Newest).await[..2], ["Éva", "İpek"]);
    assert_eq!(
        store.list_players(Roster::Newest, Some("x"), 1).await.unwrap(),
        Err(BadCursor)
    );
}

async fn a_ban_keeps_refresh_tokens_alive_and_a_mute_stops_lines(place: &Place) {
    let store = place.open().await;
    let ana = open(&store, "ana", CredentialKind::Device).await;
    let sanction = |until_ms| Sanction {
        reason: "spam".into(),
        author: "sam".into(),
        until_ms,
    };
    let (ban, mute) = ((ana, SanctionKind::Ban), (ana, SanctionKind::Mute));
    store.impose(mute, &sanction(None), DAY_MS).await.unwrap();
    assert!(!say(&store, ana, "room:a", "muted").await);
    assert_eq!(store.ban_of(Claimant::Player(ana)).await.unwrap(), None);
    store.impose(mute, &sanction(Some(1)), DAY_MS).await.unwrap();
    assert!(say(&store, ana, "room:a", "the mute is over").await);

    let until_ms = 4_000_000_000_000;
    let imposed = store
        .impose(ban, &sanction(Some(until_ms)), DAY_MS)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(
        export(&store, ana).await["sign_ins"][0]["expires_at"],
        until_ms + DAY_MS
    );
    let family = &ana.to_string();
    for (claimant, is_told) in [
        (Claimant::Credential(CredentialKind::Device, "ana"), true),
        (Claimant::RefreshToken { family, hash: "hash" }, true),
        (Claimant::RefreshToken { family, hash: "guess" }, false),
    ] {
        assert_eq!(store.ban_of(claimant).await.unwrap().is_some(), is_told, "{claimant:?}");
    }
    assert_eq!(names(&store, Roster::Under(SanctionKind::Ban)).await, ["ana"]);
    assert_eq!(store.barred_among(&[ana]).await.unwrap().len(), 1);
    assert_eq!(store.access_changed_since(imposed + 1).await.unwrap(), []);

    let lifted = store.lift(ban, DAY_MS).await.unwrap().unwrap();
    let change = store.access_changed_since(imposed + 1).await.unwrap().remove(0);
    assert!(matches!(change.access, Access::Banned { until_ms: Some(0), .. }) && change.changed_ms == lifted);
    assert!(export(&store, ana).await["sign_ins"][0]["expires_at"].as_u64() < Some(lifted + 2 * DAY_MS));
    assert_eq!(store.lift(ban, DAY_MS).await.unwrap(), None);
    assert_eq!(
        store
            .impose((player_id(), SanctionKind::Ban), &sanction(None), 1)
            .await
            .unwrap(),
        None
    );
}

async fn only_guests_who_stayed_away_expire(place: &Place) {
    let store = place.open().await;
    let mut guests = Vec::new();
    for name in ["away", "seen", "refreshed", "banned"] {
        guests.push(open(&store, name, CredentialKind::Device).await);
    }
    open(&store, "registered", CredentialKind::Password).await;
    let ban = Sanction {
        reason: "spam".into(),
        author: "sam".into(),
        until_ms: None,
    };
    store
        .impose((guests[3], SanctionKind::Ban), &ban, DAY_MS)
        .await
        .unwrap();
    let aged = "update players set created_at = 1; update sanctions set changed_at = 1; update refresh_tokens set rotated_at = 1";
    run(&store, format!("{aged} where player <> '{}'", guests[2])).await;
    store.see_players(&guests[1..2]).await.unwrap();
    assert_eq!(
        store.absent_guests(None, DAY_MS).await.unwrap(),
        (vec![], None),
        "nothing was noted before the migration"
    );
    run(&store, "update seen_since set at = 1".into()).await;
    assert_eq!(
        store.absent_guests(None, DAY_MS).await.unwrap(),
        (vec![guests[0]], None)
    );
    assert!(!store.expire_guest(guests[1], DAY_MS).await.unwrap());
    assert!(store.expire_guest(guests[0], DAY_MS).await.unwrap());
    assert_eq!(store.read_player(guests[0]).await.unwrap(), None);
}
