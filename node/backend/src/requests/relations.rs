//! Answers the request `relations`. A function's commit does not depend on what it reads here: `relate` checks limits and blocks itself.

use rookery_protocol::client::RelationKind;
use rookery_store::{Paging, Rejection, RelateRefusal, Shown, op};
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::{Fault, json_of};
use crate::Backend;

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

impl Backend {
    /// Lists a player's relations, a group's players, or one player's relation with one group.
    pub(super) async fn relations(&self, json: &str) -> Result<String, Fault> {
        let Relations {
            kind,
            player,
            group,
            limit,
            cursor,
            ..
        } = op::read(json)?;
        let (store, paging) = (self.context.store(), Paging { limit, cursor });
        let player = player.map(|player| op::player("player", &player)).transpose()?;
        let page = match (kind, player, group) {
            (_, Some(player), None) => store.relations_of(player, kind, paging).await?,
            (RelationKind::Member, player, Some(group)) => {
                let no_group = || Rejection::new("not_found", RelateRefusal::NoGroup);
                let group = group.trim().parse().map_err(|_| no_group())?;
                let shown = player.map_or(Shown::All, Shown::One);
                store.members_of(group, shown, paging).await?.ok_or_else(no_group)?
            }
            _ => return Err(Rejection::invalid("relations takes `player`, or `group` with the kind `member`").into()),
        };
        Ok(json_of(&page))
    }
}
