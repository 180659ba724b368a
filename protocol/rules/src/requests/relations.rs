//! Parses the request `relations`, and records what its answer has listed.

use rookery_protocol::client::{RelationKind, RelationPage};
use rookery_protocol::{GroupId, PlayerId};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use super::{Read, json_of};
use crate::commit::Seen;
use crate::lists::{Part, SeenList, Side, Span, relation_item};
use crate::op::{self, ReadPlayer, Rejection};
use crate::relations::RelateRefusal;

/// The default and the largest length of a page.
const PAGE_LEN: u32 = 100;
const PAGE_LEN_MAX: u32 = 1_000;

/// The pagination parameters of a request for a list.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Paging {
    pub limit: Option<u32>,
    /// The cursor of the page before.
    pub cursor: Option<String>,
}

impl Paging {
    /// Returns the key after which the page begins, and the page size.
    pub fn bounds(self) -> (String, u32) {
        (
            self.cursor.unwrap_or_default(),
            self.limit.unwrap_or(PAGE_LEN).clamp(1, PAGE_LEN_MAX),
        )
    }
}

/// Selects which of a group's players a listing includes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Shown {
    Members,
    /// The members, plus the players who are invited or have requested to join.
    All,
    /// Only this player, if they are a member, are invited or have requested to join.
    One(PlayerId),
}

impl Shown {
    /// The list that a module has asked for.
    pub fn side(self, group: GroupId) -> Side {
        match self {
            Self::Members | Self::All => Side::Group(group),
            Self::One(player) => Side::Member(group, player),
        }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Relations {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    kind: RelationKind,
    player: Option<String>,
    group: Option<String>,
    limit: Option<u32>,
    cursor: Option<String>,
}

/// Reads a request for a player's relations, a group's players, or one player's relation with one group.
pub(super) fn read(json: &str, players: ReadPlayer) -> Result<Read, Rejection> {
    let asked: Relations = op::read(json)?;
    let (limit, cursor) = (asked.limit, asked.cursor);
    let player = asked.player.map(|player| players("player", &player)).transpose()?;
    match (asked.kind, player, asked.group) {
        (kind, Some(player), None) => Ok(Read::Relations(player, kind, Paging { limit, cursor })),
        (RelationKind::Member, player, Some(group)) => {
            let group = group.trim().parse().map_err(|_| no_group())?;
            let shown = player.map_or(Shown::All, Shown::One);
            Ok(Read::Members(group, shown, Paging { limit, cursor }))
        }
        _ => Err(Rejection::invalid(
            "relations takes `player`, or `group` with the kind `member`",
        )),
    }
}

/// Builds the JSON answer to `relations` from the page that follows `cursor`, and records the page in `seen`.
pub fn relations(page: &RelationPage, side: Side, cursor: Option<String>, seen: &mut Vec<Seen>) -> String {
    let items = page.relations.iter().map(|relation| {
        let group = relation.group.clone().filter(|_| matches!(side, Side::Player(..)));
        let other = group.unwrap_or_else(|| relation.player.to_string());
        relation_item(&other, relation.state, relation.role)
    });
    let span = Span {
        after: cursor.filter(|_| !matches!(side, Side::Member(..))).unwrap_or_default(),
        through: page.cursor.clone(),
    };
    // The database may sort a text that is no id elsewhere than we do. No page has given such a cursor.
    if span.after.is_empty() || (span.after.parse()).is_ok_and(|id: PlayerId| id.to_string() == span.after) {
        let items = Vec::from_iter(items);
        seen.push(Seen::List(SeenList::new(Part::Relations(side, span), &items)));
    }
    json_of(page)
}

/// Returns the refusal of a request that names a group which does not exist.
pub fn no_group() -> Rejection {
    Rejection::new("not_found", RelateRefusal::NoGroup)
}
