//! Read-only look-ups of relations for other features: who is a friend, and which players must be kept apart because of a block.

use std::collections::{BTreeMap, BTreeSet};

use rookery_boxed::boxed;
use rookery_protocol::client::GroupRole;
use rookery_protocol::{GroupId, PlayerId};

use super::rows;
use crate::sql::{Arg, Sql, args};
use crate::{Store, StoreError};

const FRIENDS: Sql = Sql::both(
    "select target from relations where player = $1 and kind = 'friend' and state = 'active' order by target",
);

const BLOCKS_BY: Sql = Sql {
    sqlite: "select r.player, r.target from json_each($1) as p
             cross join relations r on r.player = p.value and r.kind = 'block'",
    postgres: "select r.player, r.target from jsonb_array_elements_text($1::jsonb) as p (v), lateral (
                   select player, target from relations where player = p.v and kind = 'block' offset 0) as r",
};

const APART: Sql = Sql {
    sqlite: "select r.player, r.target as other from json_each($1) as p
             cross join relations r on r.player = p.value and r.kind = 'block'
             union all
             select r.target, r.player from json_each($1) as p
             cross join relations r on r.target = p.value and r.kind <> 'friend' and r.kind = 'block'",
    postgres: "select p.v as player, r.other from jsonb_array_elements_text($1::jsonb) as p (v), lateral (
                   select target as other from relations where player = p.v and kind = 'block'
                   union all
                   select player from relations where target = p.v and kind = 'block' offset 0) as r",
};

const BLOCK_BETWEEN: Sql = Sql::both(
    "select player from relations where player = $1 and kind = 'block' and target = $2
     union all select player from relations where player = $2 and kind = 'block' and target = $1",
);

/// Selects active group memberships. Each input row is `[player, group]`.
const MEMBERSHIPS: Sql = Sql {
    sqlite: "select r.* from json_each($1) as p cross join relations r
             on (r.player, r.kind, r.target) = (p.value ->> 0, 'member', p.value ->> 1) where r.state = 'active'",
    postgres: "select r.* from jsonb_array_elements($1::jsonb) as p (v), lateral (
                   select * from relations where (player, kind, target) = (p.v ->> 0, 'member', p.v ->> 1) offset 0) as r
               where r.state = 'active'",
};

#[boxed]
impl Store {
    /// The friends of a player, without invitations, in the order of their ids.
    #[near]
    pub async fn friends_of(&self, player: PlayerId) -> Result<Vec<PlayerId>, StoreError> {
        let rows = self.read("read_relations", &FRIENDS, args![player.to_string()]).await?;
        rows.iter().map(|row| row.parse("target")).collect()
    }

    /// Returns all blocks between two of the given players, each as `(blocker, blocked)`.
    pub async fn blocks_among(&self, players: &[PlayerId]) -> Result<Vec<(PlayerId, PlayerId)>, StoreError> {
        let players: BTreeSet<PlayerId> = players.iter().copied().collect();
        if players.len() < 2 {
            return Ok(Vec::new());
        }
        let mut blocks = Vec::new();
        for row in self
            .read("read_relations", &BLOCKS_BY, vec![Arg::list(&players)])
            .await?
        {
            let blocked = row.parse("target")?;
            if players.contains(&blocked) {
                blocks.push((row.parse("player")?, blocked));
            }
        }
        blocks.sort_unstable();
        Ok(blocks)
    }

    /// Returns a pair for each given player and everybody whom they block or who blocks them.
    pub async fn kept_apart(&self, players: &[PlayerId]) -> Result<Vec<(PlayerId, PlayerId)>, StoreError> {
        if players.is_empty() {
            return Ok(Vec::new());
        }
        let rows = self.read("read_inboxes", &APART, vec![Arg::list(players)]).await?;
        rows.iter()
            .map(|row| Ok((row.parse("player")?, row.parse("other")?)))
            .collect()
    }

    /// Whether either of two players has blocked the other.
    #[near]
    pub async fn are_apart(&self, player: PlayerId, other: PlayerId) -> Result<bool, StoreError> {
        let args = args![player.to_string(), other.to_string()];
        Ok(!self.read("read_relations", &BLOCK_BETWEEN, args).await?.is_empty())
    }

    /// The roles of these players in these groups. A player who is no member is left out.
    pub async fn roles_of(
        &self,
        members: &[(PlayerId, GroupId)],
    ) -> Result<BTreeMap<(PlayerId, GroupId), GroupRole>, StoreError> {
        let mut roles = BTreeMap::new();
        for row in self
            .read("read_relations", &MEMBERSHIPS, vec![Arg::list(members)])
            .await?
        {
            let role = rows::role(&row)?.ok_or(StoreError::Damaged { column: "role" })?;
            roles.insert((row.parse("player")?, row.parse("target")?), role);
        }
        Ok(roles)
    }
}
