//! Reads pages of relations and groups for clients, modules and operators, and the relation changes that players are to be sent.

use std::collections::BTreeMap;

use rookery_boxed::boxed;
use rookery_protocol::client::{Group, GroupPage, Relation, RelationKind, RelationPage};
use rookery_protocol::{GroupId, PlayerId, SessionId};
use rookery_rules::lists::Side;
use rookery_rules::names::{fold, spellings};
use rookery_rules::relations::{GroupRow, Link, Target};
use rookery_rules::requests::{Paging, Shown};

use super::rows::{self, named};
use super::sizes::sized;
use crate::inboxes::Unsent;
use crate::sql::{Arg, Row, Sql, Transaction, args};
use crate::{Store, StoreError};

/// A change of a relation that a player is to be sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RelationChange {
    pub number: u64,
    pub relation: Relation,
    /// The session that already received this change as the response to its request, if any.
    pub answered: Option<SessionId>,
}

const OF_PLAYER: Sql = Sql::both(concat!(
    "select r.target as cursor, ",
    named!("r.player"),
    "from relations r where r.player = $1 and r.kind = $2 and r.target > $3 and r.state <> 'none' order by r.target limit $4"
));

const OF_GROUP: Sql = Sql::both(concat!(
    "select r.player as cursor, ",
    named!("r.player"),
    "from relations r where r.target = $1 and r.kind <> 'friend' and r.kind = 'member' and r.player > $3
         and r.state <> 'none' and (r.state = 'active' or $2 > 0) order by r.player limit $4"
));

const ONE_OF_GROUP: Sql = Sql::both(concat!(
    "select ",
    named!("r.player"),
    "from relations r where r.player = $1 and r.kind = 'member' and r.target = $2 and r.state <> 'none'"
));

const GROUP: Sql = Sql::both(sized!("where g.id = $1"));

/// Selects a page of groups whose name key is at least $1 and below $2, excluding $3. Each side of the range has a single bound, because
/// SQLite uses only one.
const GROUPS: Sql = Sql::both(sized!(
    "where g.name_key >= $1 and g.name_key < $2 and g.name_key <> $3 order by g.name_key limit $4"
));

/// Reads ranges of players' relation changes. Each input row is `[player, after, through]`.
const CHANGES: Sql = Sql {
    sqlite: concat!(
        "select r.player, r.number, r.answered, ",
        named!("r.subject"),
        "from json_each($1) as p cross join relation_changes r
         on r.player = p.value ->> 0 and r.number > p.value ->> 1 and r.number <= p.value ->> 2 order by r.number"
    ),
    postgres: concat!(
        "select r.player, r.number, r.answered, ",
        named!("r.subject"),
        "from jsonb_array_elements($1::jsonb) as p (v), lateral (
             select * from relation_changes
             where player = p.v ->> 0 and number > (p.v ->> 1)::bigint and number <= (p.v ->> 2)::bigint offset 0) as r
         order by r.number"
    ),
};

/// Selects the number of each player's first relation change since a given time. Each input row is `[player, time]`.
const FIRST_CHANGES: Sql = Sql {
    sqlite: "select r.player, min(r.number) as number from json_each($1) as p cross join relation_changes r
             on r.player = p.value ->> 0 and +r.at >= p.value ->> 1 group by r.player",
    postgres: "select p.v ->> 0 as player, r.number from jsonb_array_elements($1::jsonb) as p (v), lateral (
                   select min(number) as number from relation_changes
                   where player = p.v ->> 0 and at + 0 >= (p.v ->> 1)::bigint) as r
               where r.number is not null",
};

#[boxed]
impl Store {
    /// A page of a player's relations of one kind, in the order of the others' ids.
    #[near]
    pub async fn relations_of(
        &self,
        player: PlayerId,
        kind: RelationKind,
        paging: Paging,
    ) -> Result<RelationPage, StoreError> {
        let (after, limit) = paging.bounds();
        let args = args![player.to_string(), kind.as_str(), after, limit + 1];
        relation_page(self.read("read_relations", &OF_PLAYER, args).await?, limit)
    }

    /// A page of a group's players, in the order of their ids. None if there is no such group.
    #[near]
    pub async fn members_of(
        &self,
        group: GroupId,
        shown: Shown,
        paging: Paging,
    ) -> Result<Option<RelationPage>, StoreError> {
        let (after, limit) = paging.bounds();
        let (sql, args) = match shown {
            Shown::One(player) => (&ONE_OF_GROUP, args![player.to_string(), group.to_string()]),
            Shown::Members | Shown::All => (
                &OF_GROUP,
                args![group.to_string(), u32::from(shown == Shown::All), after, limit + 1],
            ),
        };
        let page = relation_page(self.read("read_relations", sql, args).await?, limit)?;
        let exists = !page.relations.is_empty() || self.read_group(group).await?.is_some();
        Ok(exists.then_some(page))
    }

    #[near]
    pub async fn read_group(&self, id: GroupId) -> Result<Option<Group>, StoreError> {
        let rows = self.read("read_relations", &GROUP, args![id.to_string()]).await?;
        Ok(self.sized_groups(&rows).await?.pop())
    }

    /// A page of the groups whose names begin with `query`, in the order of their names. Case does not count.
    #[near]
    pub async fn list_groups(&self, query: &str, paging: Paging) -> Result<GroupPage, StoreError> {
        let ((after, limit), mut rows) = (paging.bounds(), Vec::new());
        // The spellings are in order, and none begins with another.
        for prefix in spellings(&fold(&GroupRow::key_of(query))) {
            let wanted = limit + 1 - rows.len() as u32;
            if wanted > 0 {
                // No character is above U+10FFFF.
                let (from, below) = (prefix.as_str().max(&after), format!("{prefix}{}", char::MAX));
                let args = args![from, below, after.as_str(), wanted];
                rows.extend(self.read("read_relations", &GROUPS, args).await?);
            }
        }
        let cursor = cut(&mut rows, limit, "name_key")?;
        let groups = self.sized_groups(&rows).await?;
        Ok(GroupPage { groups, cursor })
    }

    /// The changes in these ranges that are still kept, each player's in order.
    pub async fn relation_changes(&self, ranges: &[Unsent]) -> Result<Vec<(PlayerId, RelationChange)>, StoreError> {
        let read = |row: &Row| {
            let change = RelationChange {
                number: row.unsigned("number")?,
                relation: rows::relation(row)?,
                answered: row.parse_opt("answered")?,
            };
            Ok((row.parse("player")?, change))
        };
        self.read_unsent(&CHANGES, ranges).await?.iter().map(read).collect()
    }

    /// The number of each player's first change since a time of the database's clock. Players without one are left out.
    pub async fn first_relation_changes(
        &self,
        since: &[(PlayerId, u64)],
    ) -> Result<BTreeMap<PlayerId, u64>, StoreError> {
        if since.is_empty() {
            return Ok(BTreeMap::new());
        }
        let rows = self
            .read("read_inboxes", &FIRST_CHANGES, vec![Arg::list(since)])
            .await?;
        rows.iter()
            .map(|row| Ok((row.parse("player")?, row.unsigned("number")?)))
            .collect()
    }
}

/// Returns at most `limit` relations of a list that a function has read, from the id after `after` on.
pub(crate) async fn listed(
    transaction: &mut Transaction,
    side: Side,
    after: &str,
    limit: u32,
) -> Result<Vec<(PlayerId, Target, Link)>, StoreError> {
    let (sql, args) = match side {
        Side::Player(player, kind) => (&OF_PLAYER, args![player.to_string(), kind.as_str(), after, limit]),
        // Invitations come with them. The limits on relations bound both.
        Side::Friends(player) => (&OF_PLAYER, args![player.to_string(), "friend", after, u32::MAX]),
        Side::Group(group) => (&OF_GROUP, args![group.to_string(), 1_u32, after, limit]),
        Side::Member(group, player) => (&ONE_OF_GROUP, args![player.to_string(), group.to_string()]),
    };
    let read = |row: &Row| {
        let link = Link {
            state: rows::state(row)?,
            role: rows::role(row)?,
            ..Link::NONE
        };
        Ok((row.parse("subject")?, rows::target(row)?, link))
    };
    transaction.rows(sql, args).await?.iter().map(read).collect()
}

fn relation_page(mut rows: Vec<Row>, limit: u32) -> Result<RelationPage, StoreError> {
    let cursor = cut(&mut rows, limit, "cursor")?;
    let relations = rows.iter().map(rows::relation).collect::<Result<_, _>>()?;
    Ok(RelationPage { relations, cursor })
}

/// Cuts rows to a page. Returns the page's cursor if there were more.
fn cut(rows: &mut Vec<Row>, limit: u32, column: &str) -> Result<Option<String>, StoreError> {
    if rows.len() <= limit as usize {
        return Ok(None);
    }
    rows.truncate(limit as usize);
    rows.last().map(|row| row.get(column)).transpose()
}
