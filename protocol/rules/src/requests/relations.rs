//! Parses the request `relations`. Its results are not part of the read set of a function's commit, because the operation `relate` checks
//! limits and blocks itself.

use rookery_protocol::PlayerId;
use rookery_protocol::client::RelationKind;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use super::Read;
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

/// Returns the refusal of a request that names a group which does not exist.
pub fn no_group() -> Rejection {
    Rejection::new("not_found", RelateRefusal::NoGroup)
}
