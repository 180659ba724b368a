//! Parses the commit operation `relate`, by which a module changes relations. It needs no invitation or role, but limits and blocks apply.

use rookery_protocol::GroupId;
use rookery_protocol::client::{GroupRole, RelationKind};
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::change::{GroupRow, Relate, RelateRefusal};
use crate::op::{self, ReadPlayer, Rejection};

/// The placeholder id that a new group has until its commit is applied.
pub(crate) const NO_ID: GroupId = GroupId::from_u128(0);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RelateOp {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    kind: RelationKind,
    player: String,
    other: Option<String>,
    group: Option<String>,
    role: Option<GroupRole>,
    remove: Option<bool>,
    name: Option<String>,
    open: Option<bool>,
    max_members: Option<u32>,
}

pub(crate) fn read_relate(json: &str, players: ReadPlayer) -> Result<Relate, Rejection> {
    let asked: RelateOp = op::read(json)?;
    let (player, removes) = (players("player", &asked.player)?, asked.remove == Some(true));
    let describes_group = asked.open.is_some() || asked.max_members.is_some();
    match (asked.kind, &asked.other, &asked.group, &asked.name) {
        (kind @ (RelationKind::Friend | RelationKind::Block), Some(other), None, None)
            if asked.role.is_none() && !describes_group =>
        {
            let other = players("other", other)?;
            Ok(match (kind == RelationKind::Friend, removes) {
                (true, false) => Relate::Befriend { player, other },
                (true, true) => Relate::Unfriend { player, other },
                (false, false) => Relate::Block { player, other },
                (false, true) => Relate::Unblock { player, other },
            })
        }
        (RelationKind::Member, None, Some(group), None) if !describes_group => {
            // The text may be a player's, so it is refused like any other group that does not exist.
            let group = group.trim().parse().map_err(|_| rejection(RelateRefusal::NoGroup))?;
            Ok(match removes {
                true => Relate::Remove {
                    by: None,
                    player,
                    group,
                },
                false => Relate::Place {
                    player,
                    group,
                    role: asked.role,
                },
            })
        }
        (RelationKind::Member, None, None, Some(name))
            if !removes && asked.role.is_none_or(|role| role == GroupRole::Owner) =>
        {
            let group = GroupRow::new(NO_ID, name, asked.max_members).map_err(Rejection::invalid)?;
            let group = GroupRow {
                open: asked.open == Some(true),
                ..group
            };
            Ok(Relate::Found { player, group })
        }
        _ => Err(Rejection::invalid(
            "a friend or a block takes `other`; a member takes `group` and `role`, or `name`, `open` and `max_members` for a new group",
        )),
    }
}

pub(crate) fn rejection(refusal: RelateRefusal) -> Rejection {
    let code = match refusal {
        RelateRefusal::Full(_) | RelateRefusal::TooOften { .. } => "full",
        RelateRefusal::Blocked | RelateRefusal::Unwelcome => "blocked",
        RelateRefusal::NoPlayer | RelateRefusal::NoGroup | RelateRefusal::NoMember => "not_found",
        RelateRefusal::NameTaken => "taken",
        RelateRefusal::NotAllowed | RelateRefusal::Oneself => "invalid",
    };
    Rejection::new(code, refusal)
}
