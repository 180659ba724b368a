//! Tests of the rules of relations between players: seeded random changes among a few players with named invariants, and typical cases.

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rookery_protocol::GroupId;
use rookery_protocol::client::{GroupRole, RelationState};
use rookery_rules::relations::rules::{INVITATION_MS, INVITATIONS_MAX, TRIES_COUNT_MS, TRIES_MAX, apply};
use rookery_rules::relations::{Graph, Relate, RelateRefusal, SocialLimits, Target};

use super::world::{LIMITS, Picture, check, draw, group_row, picture, player};

type Verdict = Result<(), RelateRefusal>;

fn play(seed: u64) {
    let mut random = StdRng::seed_from_u64(seed);
    let (mut graph, mut believed) = (Graph::default(), Picture::new());
    for _ in 0..200 {
        graph.now_ms += [1, 1, 1, 1_000, TRIES_COUNT_MS, INVITATION_MS / 4][random.random_range(0..6)];
        let (change, before, told) = (draw(&mut random, &graph), picture(&graph), graph.told().len());
        let verdict = apply(&mut graph, &change, LIMITS);
        check(&graph, LIMITS);
        if verdict.is_ok() && !matches!(change, Relate::Found { .. }) {
            let told = graph.told().len();
            let _ = apply(&mut graph, &change, LIMITS);
            assert_eq!(graph.told().len(), told, "a repeat changes nothing: {change:?}");
        }
        let is_undone = verdict.is_ok() && random.random_bool(0.1);
        if is_undone {
            graph.undo();
        }
        if verdict.is_err() || is_undone {
            assert_eq!(
                (picture(&graph), graph.told().len()),
                (before, told),
                "nothing is left of {change:?}"
            );
        }
        graph.keep();
        for told in &graph.told()[told..] {
            assert!(
                told.to == told.player || told.target.group().is_some(),
                "only leaders hear of others"
            );
            match (told.to == told.player, told.state) {
                (true, RelationState::None) => drop(believed.remove(&(told.player, told.target))),
                (true, _) => drop(believed.insert((told.player, told.target), (told.state, told.role))),
                (false, _) => {}
            }
        }
        assert_eq!(believed, picture(&graph), "players are told of every change");
    }
}

#[test]
fn no_order_of_changes_breaks_a_rule() {
    let one = std::env::var("ROOKERY_SEED").ok().map(|seed| seed.parse().unwrap());
    for seed in one.map_or(0..60, |seed| seed..seed + 1) {
        println!("seed {seed}");
        play(seed);
    }
}

struct World(Graph);

impl World {
    fn make(&mut self, change: Relate) -> Verdict {
        self.0.now_ms += 1;
        apply(&mut self.0, &change, SocialLimits::default())
    }

    /// Returns a world with a closed group that player 0 founded, and that players 1 to 3 have joined one at a time.
    fn with_group() -> (Self, GroupId) {
        let (mut world, row) = (Self(Graph::default()), group_row(0, "Rooks", false));
        let group = row.id;
        world
            .make(Relate::Found {
                player: player(0),
                group: row,
            })
            .unwrap();
        for player in [2, 1, 3].map(player) {
            world
                .make(Relate::Place {
                    player,
                    group,
                    role: None,
                })
                .unwrap();
        }
        (world, group)
    }

    fn remove(&mut self, by: u128, removed: u128, group: GroupId) -> Verdict {
        self.make(Relate::Remove {
            by: Some(player(by)),
            player: player(removed),
            group,
        })
    }

    fn set_role(&mut self, by: u128, of: u128, group: GroupId, role: GroupRole) -> Verdict {
        self.make(Relate::SetRole {
            by: player(by),
            player: player(of),
            group,
            role,
        })
    }
}

#[test]
fn an_owner_is_followed_by_an_admin_and_then_by_the_oldest_member_and_the_last_one_ends_the_group() {
    let (mut world, group) = World::with_group();
    world.set_role(0, 3, group, GroupRole::Admin).unwrap();
    for (leaving, next) in [(0, 3), (3, 2), (2, 1)] {
        world.remove(leaving, leaving, group).unwrap();
        assert_eq!(world.0.owner_of(group), Some(player(next)));
    }
    world
        .make(Relate::Add {
            by: player(1),
            player: player(5),
            group,
        })
        .unwrap();
    world.remove(1, 1, group).unwrap();
    assert_eq!((world.0.group(group), picture(&world.0)), (None, Picture::new()));
}

#[test]
fn members_are_managed_by_those_above_them() {
    let (mut world, group) = World::with_group();
    let refused = Err(RelateRefusal::NotAllowed);
    assert_eq!(world.remove(1, 2, group), refused);
    assert_eq!(world.remove(5, 2, group), refused);
    assert_eq!(
        world.make(Relate::Add {
            by: player(1),
            player: player(5),
            group
        }),
        refused
    );
    for admin in [1, 2] {
        world.set_role(0, admin, group, GroupRole::Admin).unwrap();
    }
    assert_eq!(world.set_role(1, 3, group, GroupRole::Admin), refused);
    assert_eq!(
        (world.remove(1, 0, group), world.remove(1, 2, group)),
        (refused, refused)
    );
    assert_eq!(world.remove(1, 3, group), Ok(()));
    assert_eq!(
        world.set_role(0, 3, group, GroupRole::Admin),
        Err(RelateRefusal::NoMember)
    );
    world
        .make(Relate::Join {
            player: player(3),
            group,
        })
        .unwrap();
    assert_eq!(
        world.0.link(player(3), Target::Group(group)).state,
        RelationState::Asked
    );
    assert_eq!(world.remove(3, 3, group), Ok(()));
}

#[test]
fn a_player_is_invited_five_times_a_day_by_another_whatever_the_invitations_are_for() {
    let (mut world, (player, other)) = (World(Graph::default()), (player(0), player(1)));
    let mut sent = 0;
    for round in 0..20 {
        sent += u32::from(world.make(Relate::Invite { player, other }).is_ok());
        world.make(Relate::Unfriend { player, other }).unwrap();
        world.make(Relate::Block { player, other }).unwrap();
        world.make(Relate::Unblock { player, other }).unwrap();
        let row = group_row(round, "Rooks", false);
        let group = row.id;
        world.make(Relate::Found { player, group: row }).unwrap();
        sent += u32::from(
            world
                .make(Relate::Add {
                    by: player,
                    player: other,
                    group,
                })
                .is_ok(),
        );
        world.remove(0, 0, group).unwrap();
    }
    assert_eq!(sent, TRIES_MAX);
    let Err(RelateRefusal::TooOften { retry_ms }) = world.make(Relate::Invite { player, other }) else {
        panic!("not refused")
    };
    assert_eq!(
        world.make(Relate::Invite {
            player: other,
            other: player
        }),
        Ok(()),
        "the other may invite"
    );
    world.0.now_ms += retry_ms;
    world.make(Relate::Unfriend { player, other }).unwrap();
    assert_eq!(world.make(Relate::Invite { player, other }), Ok(()));
}

#[test]
fn each_try_counts_until_a_day_after_its_own_end() {
    for seed in 0..60 {
        let (mut random, (mut world, group)) = (StdRng::seed_from_u64(seed), World::with_group());
        world.remove(3, 3, group).unwrap();
        let (by, player) = (player(0), player(5));
        let (unfriend, remove) = (
            Relate::Unfriend { player, other: by },
            Relate::Remove {
                by: None,
                player,
                group,
            },
        );
        let mut ends: Vec<u64> = Vec::new();
        for _ in 0..60 {
            world.0.now_ms += random.random_range(0..TRIES_COUNT_MS / 4);
            // Invitations in the other direction renew nothing either.
            let _ = world.make(Relate::Invite { player, other: by });
            world.make(unfriend.clone()).unwrap();
            let (change, ending) = match (seed % 2, random.random_bool(0.5)) {
                (0, _) => (Relate::Join { player, group }, &remove),
                (_, true) => (Relate::Add { by, player, group }, &remove),
                (_, false) => (
                    Relate::Invite {
                        player: by,
                        other: player,
                    },
                    &unfriend,
                ),
            };
            let verdict = world.make(change);
            ends.retain(|end_ms| end_ms + TRIES_COUNT_MS > world.0.now_ms);
            if ends.len() == TRIES_MAX as usize {
                let retry_ms = ends[0] + TRIES_COUNT_MS - world.0.now_ms;
                assert_eq!(verdict, Err(RelateRefusal::TooOften { retry_ms }), "seed {seed}");
                continue;
            }
            assert_eq!(verdict, Ok(()), "seed {seed}");
            world.0.now_ms += random.random_range(0..TRIES_COUNT_MS / 10);
            world.make(ending.clone()).unwrap();
            ends.push(world.0.now_ms);
        }
    }
}

#[test]
fn a_group_is_asked_five_times_a_day_by_one_player() {
    let (mut world, group) = World::with_group();
    world.remove(3, 3, group).unwrap();
    let mut ask = |_: &u32| {
        world
            .make(Relate::Join {
                player: player(5),
                group,
            })
            .is_ok()
            && world.remove(0, 5, group).is_ok()
    };
    assert_eq!((0..20).filter(&mut ask).count() as u32, TRIES_MAX);
}

#[test]
fn a_blocked_player_is_refused_like_one_who_finds_too_many_invitations_waiting() {
    let (mut world, [popular, blocker, late]) = (World(Graph::default()), [0, 1, 2].map(player));
    for number in 0..INVITATIONS_MAX {
        world
            .make(Relate::Invite {
                player: player(10 + u128::from(number)),
                other: popular,
            })
            .unwrap();
    }
    world
        .make(Relate::Block {
            player: blocker,
            other: late,
        })
        .unwrap();
    assert!(world.0.told().iter().all(|told| told.to != late));
    for other in [popular, blocker] {
        assert_eq!(
            world.make(Relate::Invite { player: late, other }),
            Err(RelateRefusal::Unwelcome)
        );
    }
}

#[test]
fn an_invitation_ends_after_thirty_days() {
    let (mut world, (player, other)) = (World(Graph::default()), (player(0), player(1)));
    world.make(Relate::Invite { player, other }).unwrap();
    for (wait_ms, left) in [(INVITATION_MS - 2, 2), (0, 0)] {
        world.0.now_ms += wait_ms;
        world
            .make(Relate::Expire {
                player,
                target: Target::Friend(other),
            })
            .unwrap();
        assert_eq!(picture(&world.0).len(), left);
    }
}
