//! The mock's friends, blocks and groups, by the rules of docs/social.md. Commits make them without invitations, so every relation
//! here is active.

use serde_json::{Value, json};

use super::draft::Draft;
use super::wire::{Kind, Relate, RelationRead, invalid};
use crate::backend::{Failed, GroupRole, Relation, RelationPage, RelationState};

/// The defaults of a node's section `social`.
const FRIENDS_MAX: usize = 1_000;
const MEMBERS: usize = 100;

#[derive(Clone)]
pub(super) struct Group {
    name: String,
    members_max: usize,
}

#[derive(Clone, Copy)]
pub(super) struct Row {
    role: Option<GroupRole>,
    at_ms: u64,
}

#[derive(Default)]
pub(super) struct Relations {
    /// By the player, the kind, and the other player or the group. Friends have a row each way.
    pub(super) rows: Draft<(String, Kind, String), Row>,
    pub(super) groups: Draft<String, Group>,
    founded: u64,
}

impl Relations {
    pub(super) fn relate(&mut self, relate: &Relate, at_ms: u64) -> Result<Value, Failed> {
        match (&relate.other, &relate.group, &relate.name) {
            (Some(other), _, _) => self.pair(relate, other, at_ms)?,
            (None, Some(group), _) => self.member(relate, group, at_ms)?,
            (None, None, name) => {
                let group = self.found(name.as_deref().unwrap_or_default(), relate.max_members)?;
                self.member(relate, &group, at_ms)?;
                return Ok(json!({ "group": group }));
            }
        }
        Ok(json!({}))
    }

    fn pair(&mut self, relate: &Relate, other: &str, at_ms: u64) -> Result<(), Failed> {
        let (player, row) = (
            relate.player.as_str(),
            (!relate.remove).then_some(Row { role: None, at_ms }),
        );
        if other == player {
            return Err(invalid("a relation is between two players"));
        }
        let both = [(player, other), (other, player)];
        if relate.kind == Kind::Block {
            self.set(player, Kind::Block, other, row);
            if !relate.remove {
                both.into_iter().for_each(|(a, b)| self.set(a, Kind::Friend, b, None));
            }
            return Ok(());
        }
        for (one, other) in both {
            if !relate.remove && self.has(one, Kind::Block, other) {
                return Err(Failed::new("blocked", "one of the two players has blocked the other"));
            }
            if !relate.remove && !self.has(one, Kind::Friend, other) && self.friends(one).len() >= FRIENDS_MAX {
                return Err(Failed::new(
                    "full",
                    format!("a player has at most {FRIENDS_MAX} friends"),
                ));
            }
            self.set(one, Kind::Friend, other, row);
        }
        Ok(())
    }

    fn member(&mut self, relate: &Relate, id: &str, at_ms: u64) -> Result<(), Failed> {
        let group = self.groups.get(id);
        let members_max = group
            .ok_or_else(|| Failed::new("not_found", "there is no such group"))?
            .members_max;
        let role = relate.role;
        self.set(
            &relate.player,
            Kind::Member,
            id,
            (!relate.remove).then_some(Row { role, at_ms }),
        );
        let rows = self
            .rows
            .iter()
            .filter(|((_, kind, group), _)| *kind == Kind::Member && group == id);
        let mut members: Vec<(String, Row)> = rows.map(|((player, _, _), row)| (player.clone(), *row)).collect();
        if members.len() > members_max {
            return Err(Failed::new("full", "the group is full"));
        }
        if members.is_empty() {
            self.groups.set(id.to_owned(), None);
        }
        // A group has one owner: a new one, or else the present one, or else the longest admin or member but this player.
        members.sort_by_key(|(player, row)| match (*player == relate.player, row.role) {
            (true, Some(GroupRole::Owner)) => (0, 0),
            (false, Some(GroupRole::Owner)) => (1, 0),
            (false, Some(GroupRole::Admin)) => (2, row.at_ms),
            (false, Some(GroupRole::Member) | None) => (3, row.at_ms),
            (true, _) => (4, 0),
        });
        for (place, (player, row)) in members.into_iter().enumerate() {
            if (place == 0) != (row.role == Some(GroupRole::Owner)) {
                let role = Some(if place == 0 { GroupRole::Owner } else { GroupRole::Admin });
                self.set(&player, Kind::Member, id, Some(Row { role, at_ms }));
            }
        }
        Ok(())
    }

    fn found(&mut self, name: &str, members_max: Option<usize>) -> Result<String, Failed> {
        let mut names = self.groups.values().map(|group| group.name.to_lowercase());
        if names.any(|other| other == name.to_lowercase()) {
            return Err(Failed::new("taken", "another group has this name"));
        }
        self.founded += 1;
        let id = format!("01MOCKGROUP{}", self.founded);
        let (name, members_max) = (name.to_owned(), members_max.unwrap_or(MEMBERS));
        self.groups.set(id.clone(), Some(Group { name, members_max }));
        Ok(id)
    }

    fn has(&self, player: &str, kind: Kind, target: &str) -> bool {
        self.rows.contains_key(&(player.to_owned(), kind, target.to_owned()))
    }

    fn set(&mut self, player: &str, kind: Kind, target: &str, row: Option<Row>) {
        self.rows.set((player.to_owned(), kind, target.to_owned()), row);
    }

    pub(super) fn friends(&self, player: &str) -> Vec<String> {
        let rows = self.rows.range((player.to_owned(), Kind::Friend, String::new())..);
        let rows = rows.take_while(|((own, kind, _), _)| own == player && *kind == Kind::Friend);
        rows.map(|((_, _, friend), _)| friend.clone()).collect()
    }

    pub(super) fn page(&self, read: &RelationRead) -> Result<RelationPage, Failed> {
        if read.group.as_ref().is_some_and(|id| !self.groups.contains_key(id)) {
            return Err(Failed::new("not_found", "there is no such group"));
        }
        let rows = self.rows.iter().filter_map(|((player, kind, target), row)| {
            let (is_asked, order) = match &read.group {
                Some(group) => (target == group, player),
                None => (Some(player) == read.player.as_ref(), target),
            };
            let group = (*kind == Kind::Member).then(|| target.clone());
            let player = if group.is_some() { player } else { target };
            let relation = || Relation {
                player: player.clone(),
                name: Some(player.clone()),
                group_name: group.as_ref().map(|id| self.groups[id].name.clone()),
                group,
                state: RelationState::Active,
                role: row.role,
                at: row.at_ms,
            };
            (is_asked && *kind == read.kind && Some(order) > read.cursor.as_ref()).then(|| (order, relation()))
        });
        let limit = read.limit.unwrap_or(100).clamp(1, 1_000);
        let mut rows: Vec<_> = rows.take(limit + 1).collect();
        let cursor = (rows.len() > limit).then(|| rows[limit - 1].0.clone());
        rows.truncate(limit);
        let relations = rows.into_iter().map(|(_, relation)| relation).collect();
        Ok(RelationPage { relations, cursor })
    }
}
