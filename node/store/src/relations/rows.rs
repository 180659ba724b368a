//! Reads the columns of relations and groups, and turns them into what clients get.

use rookery_protocol::client::{GroupRole, Relation, RelationKind, RelationState};
use rookery_rules::relations::{GroupRow, Link, Target};

use super::tries;
use crate::StoreError;
use crate::sql::Row;

pub fn kind(row: &Row) -> Result<RelationKind, StoreError> {
    RelationKind::parse(&row.get::<String>("kind")?).ok_or(StoreError::Damaged { column: "kind" })
}

pub fn state(row: &Row) -> Result<RelationState, StoreError> {
    RelationState::parse(&row.get::<String>("state")?).ok_or(StoreError::Damaged { column: "state" })
}

pub(super) fn role(row: &Row) -> Result<Option<GroupRole>, StoreError> {
    let read = |role: String| GroupRole::parse(&role).ok_or(StoreError::Damaged { column: "role" });
    row.get::<Option<String>>("role")?.map(read).transpose()
}

pub fn target(row: &Row) -> Result<Target, StoreError> {
    Ok(match kind(row)? {
        RelationKind::Friend => Target::Friend(row.parse("target")?),
        RelationKind::Block => Target::Block(row.parse("target")?),
        RelationKind::Member => Target::Group(row.parse("target")?),
    })
}

/// Decodes a relation from a row that `with_tries` has selected.
pub fn link(row: &Row) -> Result<Link, StoreError> {
    let mut link = Link {
        state: state(row)?,
        role: role(row)?,
        inviter: row.parse_opt("inviter")?,
        at_ms: row.unsigned("at")?,
        ..Link::NONE
    };
    link.tries = tries::read(row, &link)?;
    Ok(link)
}

pub fn group(row: &Row) -> Result<GroupRow, StoreError> {
    Ok(GroupRow {
        id: row.parse("id")?,
        name: row.get("name")?,
        name_key: row.get("name_key")?,
        open: row.unsigned("open")? != 0,
        max_members: row.unsigned("max_members")? as u32,
    })
}

/// Decodes a relation, with its player's and group's names, from a row that has the columns of [`named`].
pub fn relation(row: &Row) -> Result<Relation, StoreError> {
    let link = Link {
        state: state(row)?,
        role: role(row)?,
        at_ms: row.unsigned("at")?,
        ..Link::NONE
    };
    Ok(Relation {
        name: row.get("name")?,
        group_name: row.get("group_name")?,
        ..link.relation(row.parse("subject")?, target(row)?)
    })
}

/// The columns of a relation `r` with the names of its player and its group. The argument is the column of its player.
macro_rules! named {
    ($subject:literal) => {
        concat!(
            $subject,
            " as subject, r.kind, r.target, r.state, r.role, r.at,
             (select name from players where id = case when r.kind = 'member' then ",
            $subject,
            " else r.target end) as name,
             (select name from player_groups where id = r.target and r.kind = 'member') as group_name "
        )
    };
}
pub(super) use named;
