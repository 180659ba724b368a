//! Tests relations between players in the database: results follow the rules, alone and in commits, and limits hold when nodes race.

#[path = "../../../protocol/rules/tests/rules/world.rs"]
mod world;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rookery_protocol::GroupId;
use rookery_protocol::client::{GroupRole, RelationKind, RelationState};
use rookery_rules::relations::{Graph, rules};
use serde_json::{Value, json};

use self::world::{LIMITS, PLAYERS, check, draw, picture, player};
use super::*;
use rookery_store::internals::rows;

suite! {
    the_database_follows_the_rules_in_transactions_of_any_size,
    no_race_breaks_a_rule_or_deadlocks,
    the_last_places_go_to_as_many_as_there_are,
    a_module_needs_no_invitation_and_keeps_to_limits_and_blocks,
    lists_come_in_pages_with_names,
    names_of_groups_are_one_in_every_case_and_spelling,
    a_group_without_a_size_is_counted_once_and_a_copy_keeps_it,
    invitations_end_and_are_forgotten,
    tries_keep_their_own_times_until_an_earlier_version_writes,
    a_block_keeps_a_player_out_of_a_party,
}

pub(super) async fn execute(store: &Store, sql: &'static str) {
    let run = async |transaction: &mut Transaction| transaction.script(&Sql::both(sql)).await;
    store.write(run).await.unwrap();
}

pub(super) async fn commit(store: &Store, ops: Value) -> Committed {
    let mut commit = Commit::new("game", "game", "operator".into(), 0);
    commit.social = LIMITS;
    let request = json!({"op": "commit", "key": "k", "ops": ops}).to_string();
    match commit.of_match((match_id(), "1"), &request, 60_000) {
        Ok(commit) => store.commit(commit).await.unwrap(),
        Err(rejection) => Committed::Refused(rejection),
    }
}

fn refusal(committed: Committed) -> (String, Option<usize>) {
    let Committed::Refused(rejection) = committed else {
        panic!("{committed:?}")
    };
    (rejection.error, rejection.index)
}

/// Makes the database know these players without creating accounts, by sending each a notification.
async fn introduce(store: &Store, players: impl IntoIterator<Item = PlayerId>) {
    let notify = |player| json!({"op": "notify", "player": player, "kind": "hello"});
    commit(store, players.into_iter().map(notify).collect()).await;
}

async fn relate(store: &Store, change: Relate) -> Result<Related, RelateRefusal> {
    store.relate(&change, LIMITS, None).await.unwrap()
}

async fn found(store: &Store, player: PlayerId, name: &str, max_members: u32) -> Result<GroupId, RelateRefusal> {
    let id = GroupId::from_parts(1_700_000_000_000, rand::random());
    let group = GroupRow {
        open: true,
        ..GroupRow::new(id, name, Some(max_members)).unwrap()
    };
    relate(store, Relate::Found { player, group }).await.map(|_| id)
}

/// Loads the whole social graph from the database, including its counts.
async fn stored(store: &Store) -> Graph {
    let mut graph = Graph::default();
    let all = async |sql| store.read(&Sql::both(sql), args![]).await.unwrap();
    for row in all("select * from player_groups").await {
        graph.load_group(rows::group(&row).unwrap());
    }
    for row in all("select * from relations natural left join relation_tries").await {
        graph.load_link(
            row.parse("player").unwrap(),
            rows::target(&row).unwrap(),
            rows::link(&row).unwrap(),
        );
    }
    for row in all("select player, kind, state, count(*) as count from relations group by 1, 2, 3").await {
        let (kind, state) = (rows::kind(&row).unwrap(), rows::state(&row).unwrap());
        graph.load_count(
            row.parse("player").unwrap(),
            kind,
            state,
            row.unsigned("count").unwrap() as u32,
        );
    }
    graph
}

async fn check_sizes(store: &Store, graph: &Graph) {
    for group in graph.groups() {
        let members = graph
            .players_of(group.id)
            .filter(|(_, link)| link.state == RelationState::Active);
        let shown = store.read_group(group.id).await.unwrap().unwrap();
        assert_eq!(shown.members as usize, members.count());
    }
}

/// Makes random changes in each transaction, and keeps or undoes each. If a `SocialDraft` loads too few rows, its verdicts differ from
/// those of the whole in-memory graph.
async fn the_database_follows_the_rules_in_transactions_of_any_size(place: &Place) {
    let (store, seed) = (place.open().await, rand::random());
    println!("seed {seed}");
    let mut random = StdRng::seed_from_u64(seed);
    let mut model = Graph::default();
    for _ in 0..100 {
        let changes: Vec<Relate> = (0..random.random_range(1..6))
            .map(|_| draw(&mut random, &model))
            .collect();
        let named: Vec<&Relate> = changes.iter().collect();
        let make = async |transaction: &mut Transaction| {
            let mut draft = internals::SocialDraft::lock(transaction, &named, &[]).await?;
            model.now_ms = draft.social.graph.now_ms;
            for change in &changes {
                let verdict = draft.social.relate(change, LIMITS);
                assert_eq!(verdict, rules::apply(&mut model, change, LIMITS), "{change:?}");
                if random.random_bool(0.1) {
                    draft.social.undo();
                    model.undo();
                }
                draft.social.keep();
                model.keep();
            }
            draft.write(transaction).await
        };
        store.write(make).await.unwrap();
        let stored = stored(&store).await;
        assert_eq!(
            Vec::from_iter(stored.links()),
            Vec::from_iter(model.links()),
            "{changes:?}"
        );
        assert!(stored.groups().eq(model.groups()));
        check_sizes(&store, &stored).await;
        model = stored;
    }
}

async fn no_race_breaks_a_rule_or_deadlocks(place: &Place) {
    let stores = [place.open().await, place.open().await, place.open().await];
    introduce(&stores[0], (0..PLAYERS).map(player)).await;
    let mut random = StdRng::seed_from_u64(rand::random());
    for _ in 0..12 {
        let before = stored(&stores[0]).await;
        let race = (0..18).map(|turn| {
            let (store, change) = (stores[turn % 3].clone(), draw(&mut random, &before));
            // A deadlock is an error of the store.
            async move { drop(relate(&store, change).await) }
        });
        all(race.collect::<Vec<_>>()).await;
        let after = stored(&stores[0]).await;
        check(&after, LIMITS);
        check_sizes(&stores[0], &after).await;
    }
    // The changes that each player is sent have no gap, and add up to what they have.
    let players: Vec<PlayerId> = (0..PLAYERS).map(player).collect();
    let mut believed = picture(&Graph::default());
    for (player, inbox) in stores[0].read_inboxes(&players).await.unwrap().by_player {
        let range = Unsent {
            player,
            after: 0,
            through: inbox.changes,
        };
        let changes = stores[0].relation_changes(&[range]).await.unwrap();
        assert!(changes.iter().map(|(_, change)| change.number).eq(1..=inbox.changes));
        for (_, RelationChange { relation, .. }) in changes {
            let target = match (relation.kind, relation.group) {
                (RelationKind::Friend, _) => Target::Friend(relation.player),
                (RelationKind::Block, _) => Target::Block(relation.player),
                (RelationKind::Member, group) if relation.player == player => {
                    Target::Group(group.unwrap().parse().unwrap())
                }
                (RelationKind::Member, _) => continue,
            };
            believed.insert((player, target), (relation.state, relation.role));
        }
    }
    believed.retain(|_, (state, _)| *state != RelationState::None);
    assert_eq!(believed, picture(&stored(&stores[0]).await));
}

async fn the_last_places_go_to_as_many_as_there_are(place: &Place) {
    let stores = [place.open().await, place.open().await];
    let (ana, crowd) = (player_id(), (0..12).map(|_| player_id()).collect::<Vec<_>>());
    introduce(&stores[0], crowd.clone()).await;
    // With their connections open, the writers really run at once.
    let readers = stores.iter().cycle().take(12).cloned();
    all(readers.map(|store| async move { store.friends_of(ana).await.unwrap() })).await;
    let group = found(&stores[0], ana, "Rooks", 4).await.unwrap();
    let winners = async |change: &dyn Fn(PlayerId) -> Relate| {
        let race = crowd.iter().zip(stores.iter().cycle()).map(|(player, store)| {
            let (store, change) = (store.clone(), change(*player));
            async move { relate(&store, change).await.is_ok() }
        });
        all(race.collect::<Vec<_>>())
            .await
            .into_iter()
            .filter(|won| *won)
            .count() as u32
    };
    assert_eq!(winners(&|player| Relate::Join { player, group }).await, 3);
    assert_eq!(
        winners(&|other| Relate::Invite { player: ana, other }).await,
        LIMITS.friends
    );
    assert_eq!(
        winners(&|other| Relate::Block { player: ana, other }).await,
        LIMITS.blocks
    );
    let named = |player: PlayerId| GroupRow::new(GroupId::from_u128(!player.to_u128() >> 2), "Crows", None).unwrap();
    assert_eq!(
        winners(&|player| Relate::Found {
            player,
            group: named(player)
        })
        .await,
        1
    );
}

async fn a_module_needs_no_invitation_and_keeps_to_limits_and_blocks(place: &Place) {
    let store = place.open().await;
    let mut news = store.news();
    let [ana, ben, cid, dan, eve] = [1, 2, 3, 4, 5].map(player);
    let pair = |kind: &str, player: PlayerId, other: PlayerId| json!({"op": "relate", "kind": kind, "player": player, "other": other});
    commit(
        &store,
        json!([
            pair("friend", ana, ben),
            pair("friend", cid, ana),
            pair("block", dan, ana)
        ]),
    )
    .await;
    assert_eq!(store.friends_of(ana).await.unwrap(), [ben, cid]);
    assert_eq!(store.blocks_among(&[ana, ben, dan]).await.unwrap(), [(dan, ana)]);
    assert_eq!(store.blocks_among(&[ben, dan]).await.unwrap(), []);
    assert_eq!(store.kept_apart(&[ana, ben]).await.unwrap(), [(ana, dan)]);
    let told = &news.recv().await.unwrap().social;
    assert_eq!(
        (&told.players[..], &told.blocked[..]),
        (&[ana, ben, cid, dan][..], &[(dan, ana)][..])
    );

    let notify = json!({"op": "notify", "player": eve, "kind": "lost"});
    for (ops, expected) in [
        (
            json!([notify, pair("friend", ana, eve), pair("friend", ana, dan)]),
            ("blocked", 2),
        ),
        (
            json!([pair("friend", ana, eve), pair("friend", player(6), ana)]),
            ("full", 1),
        ),
        (json!([pair("friend", ana, ana)]), ("invalid", 0)),
        (
            json!([{"op": "relate", "kind": "friend", "player": ana}]),
            ("invalid", 0),
        ),
        (
            json!([{"op": "relate", "kind": "member", "player": ana, "group": ana}]),
            ("not_found", 0),
        ),
    ] {
        assert_eq!(
            refusal(commit(&store, ops).await),
            (expected.0.into(), Some(expected.1))
        );
    }
    assert_eq!(store.friends_of(eve).await.unwrap(), []);
    assert_eq!(store.notifications_of(eve, None, None).await.unwrap().last, 0);

    let founding = |name| json!([{"op": "relate", "kind": "member", "player": ana, "name": name, "max_members": 2}]);
    let Committed::Applied(results) = commit(&store, founding("Rooks")).await else {
        panic!("not founded")
    };
    assert_eq!(refusal(commit(&store, founding("ROOKS")).await).0, "taken");
    let group = &results[0]["group"];
    let member = |player: PlayerId, remove| json!({"op": "relate", "kind": "member", "player": player, "group": group, "remove": remove});
    assert_eq!(
        refusal(commit(&store, json!([member(ben, false), member(cid, false)])).await).0,
        "full"
    );
    commit(&store, json!([member(ben, false), member(ana, true)])).await;
    let id = group.as_str().unwrap().parse().unwrap();
    let roles = store.roles_of(&[(ana, id), (ben, id)]).await.unwrap();
    assert_eq!(Vec::from_iter(roles), [((ben, id), GroupRole::Owner)]);
}

async fn lists_come_in_pages_with_names(place: &Place) {
    let store = place.open().await;
    execute(
        &store,
        "insert into players (id, name, created_at) values ('00000000000000000000000002', 'Ben', 0)",
    )
    .await;
    let [ana, ben, cid] = [1, 2, 3].map(player);
    let invite = |other| relate(&store, Relate::Invite { player: ana, other });
    assert_eq!(invite(cid).await, Err(RelateRefusal::NoPlayer));
    assert_eq!(
        invite(ben).await.unwrap().relation.unwrap().name.as_deref(),
        Some("Ben")
    );
    let rooks = found(&store, cid, "Rooks", 9).await.unwrap();
    invite(cid).await.unwrap();
    let paging = |cursor| Paging { limit: Some(1), cursor };
    let first = store
        .relations_of(ana, RelationKind::Friend, paging(None))
        .await
        .unwrap();
    let second = store
        .relations_of(ana, RelationKind::Friend, paging(first.cursor))
        .await
        .unwrap();
    let shown = [&first.relations[0], &second.relations[0]].map(|one| (one.player, one.name.as_deref(), one.state));
    assert_eq!(
        shown,
        [
            (ben, Some("Ben"), RelationState::Asked),
            (cid, None, RelationState::Asked)
        ]
    );
    assert_eq!(second.cursor, None);

    relate(
        &store,
        Relate::Add {
            by: cid,
            player: ben,
            group: rooks,
        },
    )
    .await
    .unwrap();
    for (shown, expected) in [
        (Shown::All, &[ben, cid][..]),
        (Shown::Members, &[cid]),
        (Shown::One(ben), &[ben]),
        (Shown::One(ana), &[]),
    ] {
        let page = store
            .members_of(rooks, shown, Paging::default())
            .await
            .unwrap()
            .unwrap();
        assert!(page.relations.iter().map(|one| &one.player).eq(expected));
        assert!(
            page.relations
                .iter()
                .all(|one| one.group_name.as_deref() == Some("Rooks"))
        );
    }
    assert_eq!(
        store
            .members_of(GroupId::from_u128(9), Shown::All, Paging::default())
            .await
            .unwrap(),
        None
    );

    for (owner, name) in [(ana, "rook's 100%"), (ana, "Rook 🦀"), (ben, "Crows")] {
        found(&store, owner, name, 9).await.unwrap();
    }
    let (mut names, mut cursor) = (Vec::new(), Some(String::new()));
    while cursor.is_some() {
        let page = store.list_groups(" ROOK", paging(cursor)).await.unwrap();
        names.extend(page.groups.into_iter().map(|group| (group.name, group.members)));
        cursor = page.cursor;
    }
    assert_eq!(
        names,
        ["Rook 🦀", "rook's 100%", "Rooks"].map(|name| (name.to_owned(), 1))
    );
    for query in ["%", "_ooks", "a\0"] {
        assert_eq!(store.list_groups(query, Paging::default()).await.unwrap().groups, []);
    }
}

async fn names_of_groups_are_one_in_every_case_and_spelling(place: &Place) {
    let store = place.open().await;
    introduce(&store, (1..=6).map(player)).await;
    let names = [
        ("Fuß", "FUSS"),
        ("Fussel", "Fußel"),
        ("Οδός", "οδόσ"),
        ("ΑΙ", "ᾳ"),
        ("葛", "葛\u{e0100}"),
    ];
    for (founder, (name, namesake)) in (2..).zip(names) {
        found(&store, player(founder), name, 5).await.unwrap();
        assert_eq!(
            found(&store, player(1), namesake, 5).await,
            Err(RelateRefusal::NameTaken),
            "{name}"
        );
    }
    for query in ["FUSS", "fuß", "fu"] {
        let groups = store.list_groups(query, Paging::default()).await.unwrap().groups;
        assert_eq!(
            Vec::from_iter(groups.iter().map(|group| &group.name)),
            ["Fussel", "Fuß"],
            "{query}"
        );
    }
}

async fn a_group_without_a_size_is_counted_once_and_a_copy_keeps_it(place: &Place) {
    let store = place.open().await;
    let [ana, ben, cid] = [1, 2, 3].map(player);
    let group = found(&store, ana, "Rooks", 9).await.unwrap();
    // An earlier version founds groups without one.
    execute(&store, "delete from group_sizes").await;
    relate(&store, Relate::Join { player: ben, group }).await.unwrap();
    let listed = async |store: &Store| store.list_groups("", Paging::default()).await.unwrap().groups[0].members;
    assert_eq!(listed(&store).await, 2);
    // From then on it is kept, and not counted.
    execute(&store, "update group_sizes set members = members + 100").await;
    relate(&store, Relate::Join { player: cid, group }).await.unwrap();
    assert_eq!(listed(&store).await, 103);

    let there = Place::sqlite();
    let back = match store.keeps_order() {
        true => Place::sqlite(),
        false => Place::postgres().await,
    };
    rookery_store::copy::copy(&place.url, &there.url, |_| {}).await.unwrap();
    rookery_store::copy::copy(&there.url, &back.url, |_| {}).await.unwrap();
    assert_eq!(listed(&back.open().await).await, 103);

    relate(&store, Relate::Dissolve { group }).await.unwrap();
    let sizes = store.read(&Sql::both("select id from group_sizes"), args![]).await;
    assert!(sizes.unwrap().is_empty());
}

async fn invitations_end_and_are_forgotten(place: &Place) {
    let store = place.open().await;
    let [ana, ben, cid] = [1, 2, 3].map(player);
    introduce(&store, [ben, cid]).await;
    relate(
        &store,
        Relate::Invite {
            player: ana,
            other: ben,
        },
    )
    .await
    .unwrap();
    relate(
        &store,
        Relate::Befriend {
            player: ana,
            other: cid,
        },
    )
    .await
    .unwrap();
    assert_eq!(store.expire_invitations().await.unwrap().players, []);
    for (players, rows) in [(&[ana, ben][..], 3), (&[], 2)] {
        execute(&store, "update relations set at = at - 2600000000").await;
        assert_eq!(store.expire_invitations().await.unwrap().players, players);
        store.sweep_relations().await.unwrap();
        assert_eq!(stored(&store).await.links().count(), rows);
    }
    assert_eq!(store.friends_of(ana).await.unwrap(), [cid]);
}

async fn tries_keep_their_own_times_until_an_earlier_version_writes(place: &Place) {
    let (store, [player, other]) = (place.open().await, [1, 2].map(player));
    introduce(&store, [other]).await;
    for round in 0..rules::TRIES_MAX {
        relate(&store, Relate::Invite { player, other }).await.unwrap();
        relate(&store, Relate::Unfriend { player, other }).await.unwrap();
        if round == 0 {
            execute(&store, "update relations set at = at - 23 * 3600000").await;
        }
    }
    let hours_left = async || match relate(&store, Relate::Invite { player, other }).await {
        Err(RelateRefusal::TooOften { retry_ms }) => retry_ms.div_ceil(3_600_000),
        answer => panic!("{answer:?}"),
    };
    assert_eq!(hours_left().await, 1);
    execute(&store, "update relations set at = at - 1").await;
    assert_eq!(hours_left().await, 24);

    execute(&store, "update relations set at = at - 25 * 3600000").await;
    store.sweep_relations().await.unwrap();
    let left = store.read(&Sql::both("select 1 from relation_tries"), args![]).await;
    assert!(left.unwrap().is_empty());
}

async fn a_block_keeps_a_player_out_of_a_party(place: &Place) {
    let store = place.open().await;
    let [ana, ben, cid, dan] = [1, 2, 3, 4].map(player);
    introduce(&store, [ana, ben]).await;
    store
        .create_party(rookery_protocol::PartyId::from_u128(1), "ABCDEF", ana, "Ana")
        .await
        .unwrap();
    relate(
        &store,
        Relate::Block {
            player: ana,
            other: ben,
        },
    )
    .await
    .unwrap();
    relate(
        &store,
        Relate::Block {
            player: cid,
            other: ana,
        },
    )
    .await
    .unwrap();
    for (player, is_let_in) in [(ben, false), (cid, false), (dan, true)] {
        let outcome = store.join_party("ABCDEF", player, "", 4).await.unwrap();
        assert_eq!(outcome != PartyOutcome::NotFound, is_let_in);
    }
}
