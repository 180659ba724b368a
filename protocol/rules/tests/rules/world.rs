//! Generates random relation changes among a few players, and checks the invariants of relations. The store's tests include this file too.

use std::collections::BTreeMap;

use rand::RngExt;
use rand::rngs::StdRng;
use rookery_protocol::client::RelationState::{self, Active, Asked, Invited};
use rookery_protocol::client::{GroupRole, RelationKind};
use rookery_protocol::{GroupId, PlayerId};
use rookery_rules::relations::{Graph, GroupRow, Relate, SocialLimits, Target};

pub(crate) const LIMITS: SocialLimits = SocialLimits {
    friends: 3,
    blocks: 2,
    groups: 2,
    notifications: 10,
};
pub(crate) const PLAYERS: u128 = 6;
const MEMBERS_MAX: u32 = 4;

pub(crate) fn player(number: u128) -> PlayerId {
    PlayerId::from_u128(number)
}

pub(crate) fn group_row(number: u128, name: &str, open: bool) -> GroupRow {
    let group = GroupRow::new(GroupId::from_u128(1_000 + number), name, Some(MEMBERS_MAX)).unwrap();
    GroupRow { open, ..group }
}

/// Draws a random relation change. It usually refers to a group that exists.
pub(crate) fn draw(random: &mut StdRng, graph: &Graph) -> Relate {
    let [player, other] = [(); 2].map(|()| self::player(random.random_range(0..PLAYERS)));
    let groups: Vec<GroupId> = graph.groups().map(|group| group.id).collect();
    let group = groups
        .get(random.random_range(0..groups.len().max(1)))
        .copied()
        .unwrap_or(GroupId::from_u128(999));
    let by = graph
        .owner_of(group)
        .filter(|_| random.random_bool(0.6))
        .unwrap_or(other);
    let role = [GroupRole::Owner, GroupRole::Admin, GroupRole::Member][random.random_range(0..3)];
    match random.random_range(0..40) {
        0..8 => Relate::Invite { player, other },
        8 => Relate::Befriend { player, other },
        9..13 => Relate::Unfriend { player, other },
        13 => Relate::Block { player, other },
        14..17 => Relate::Unblock { player, other },
        17..19 => {
            let name = ["Rooks", "rooks", "Crows", "Jays"][random.random_range(0..4)];
            let group = group_row(random.random::<u64>().into(), name, random.random());
            Relate::Found { player, group }
        }
        19..23 => Relate::Join { player, group },
        23..28 => Relate::Add { by, player, group },
        28 => Relate::Place {
            player,
            group,
            role: random.random_bool(0.7).then_some(role),
        },
        29..33 => Relate::Remove {
            by: Some(player),
            player,
            group,
        },
        33..35 => Relate::Remove {
            by: random.random_bool(0.7).then_some(by),
            player,
            group,
        },
        35..38 => Relate::SetRole {
            by,
            player,
            group,
            role,
        },
        38 if random.random_bool(0.3) => Relate::Dissolve { group },
        _ => {
            let target = [Target::Friend(other), Target::Group(group)][random.random_range(0..2)];
            Relate::Expire { player, target }
        }
    }
}

/// Asserts all invariants of the relations graph.
pub(crate) fn check(graph: &Graph, limits: SocialLimits) {
    let mut taken: BTreeMap<(PlayerId, RelationKind), u32> = BTreeMap::new();
    let apart = |a, b| {
        [(a, b), (b, a)]
            .iter()
            .any(|(a, b)| graph.link(*a, Target::Block(*b)).state == Active)
    };
    for (player, target, link) in graph.links().filter(|(_, _, link)| link.state != RelationState::None) {
        *taken.entry((player, target.kind())).or_default() += u32::from(link.state != Invited);
        assert_ne!(target.other(), Some(player), "nobody relates to themselves");
        assert_eq!(
            link.role.is_some(),
            target.group().is_some() && link.state == Active,
            "members have roles"
        );
        if link.state == Invited {
            assert!(!apart(player, link.inviter.unwrap()), "no invitation crosses a block");
        }
        match target {
            Target::Friend(other) => {
                let sides = (link.state, graph.link(other, Target::Friend(player)).state);
                assert!(
                    matches!(sides, (Active, Active) | (Asked, Invited) | (Invited, Asked)),
                    "both sides agree"
                );
                assert!(!apart(player, other), "no friendship crosses a block");
            }
            Target::Block(_) => assert_eq!(link.state, Active),
            Target::Group(group) => assert!(graph.group(group).is_some(), "nobody is in a group that is gone"),
        }
    }
    for ((_, kind), count) in taken {
        let max = match kind {
            RelationKind::Friend => limits.friends,
            RelationKind::Block => limits.blocks,
            RelationKind::Member => limits.groups,
        };
        assert!(count <= max, "nobody passes a limit");
    }
    for group in graph.groups() {
        let ranks: Vec<u8> = graph.players_of(group.id).map(|(_, link)| link.rank()).collect();
        assert_eq!(
            ranks.iter().filter(|rank| **rank == 3).count(),
            1,
            "a group has one owner"
        );
        assert!(
            ranks.iter().filter(|rank| **rank > 0).count() as u32 <= group.max_members,
            "no group is too large"
        );
        assert_eq!(
            graph.groups().filter(|other| other.name_key == group.name_key).count(),
            1,
            "names differ"
        );
    }
}

/// The relations that players see.
pub(crate) type Picture = BTreeMap<(PlayerId, Target), (RelationState, Option<GroupRole>)>;

pub(crate) fn picture(graph: &Graph) -> Picture {
    let links = graph.links().filter(|(_, _, link)| link.state != RelationState::None);
    links
        .map(|(player, target, link)| ((player, target), (link.state, link.role)))
        .collect()
}
