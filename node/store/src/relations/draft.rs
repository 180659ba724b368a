//! Applies a batch of relation changes and notifications: it locks and reads the rows that they need, applies them in memory, and writes
//! the result.
//!
//! The number of statements does not depend on the number of changes. The rules are not here. Invariant: every player whose relations
//! change, or who is notified of a change, is locked.

use std::collections::{BTreeMap, BTreeSet};

use rookery_boxed::boxed;
use rookery_protocol::client::{GroupRole, RelationState};
use rookery_protocol::peer::SocialNews;
use rookery_protocol::{GroupId, PlayerId, SessionId};
use rookery_rules::names::{fold, spellings};
use rookery_rules::relations::{Relate, Social, Target, Told};

use super::rows;
use super::tries::{self, PUT_TRIES, with_tries};
use crate::StoreError;
use crate::inboxes::{self, Inbox};
use crate::sql::{Arg, Sql, Transaction};
use crate::tombstones::Excluded;

const LOCK_NAMES: Sql = Sql {
    sqlite: "select 1",
    postgres: "select pg_advisory_xact_lock(h) from (
                   select distinct hashtextextended(v, 15) as h from jsonb_array_elements_text($1::jsonb) as a (v) order by h
               ) as names",
};

const NAMESAKES: Sql = Sql {
    sqlite: "select g.* from json_each($1) as n cross join player_groups g on g.name_key = n.value",
    postgres: "select g.* from jsonb_array_elements_text($1::jsonb) as n (v), lateral (
                   select * from player_groups where name_key = n.v offset 0) as g",
};

/// Locks and reads groups. The caller passes their ids sorted.
pub(super) const LOCK_GROUPS: Sql = Sql {
    sqlite: "select g.* from json_each($1) as i cross join player_groups g on g.id = i.value",
    postgres: "select g.* from jsonb_array_elements_text($1::jsonb) as i (v), lateral (
                   select * from player_groups where id = i.v for update) as g",
};

const PLAYERS_OF_GROUPS: Sql = Sql {
    sqlite: with_tries!(
        "from json_each($1) as i cross join relations r on r.target = i.value
         where r.kind <> 'friend' and r.kind = 'member' and r.state <> 'none'"
    ),
    postgres: with_tries!(
        "from jsonb_array_elements_text($1::jsonb) as i (v), lateral (
             select * from relations where target = i.v and kind = 'member' and state <> 'none' offset 0) as r"
    ),
};

/// Reads relations. For each input row `[player, id]`, it returns the player's relations with that other player or group, and the other
/// player's invitations. A relation may be returned twice.
const LINKS: Sql = Sql {
    sqlite: with_tries!(
        "from (
             select r.* from json_each($1) as p cross join relations r
                 on r.player = p.value ->> 0 and r.kind in ('friend', 'block', 'member') and r.target = p.value ->> 1
             union all
             select r.* from json_each($1) as p cross join relations r on r.player = p.value ->> 0 and r.inviter = p.value ->> 1) as r"
    ),
    postgres: with_tries!(
        "from jsonb_array_elements($1::jsonb) as p (v), lateral (
             select l.* from (values ('friend'), ('block'), ('member')) as k (kind), lateral (
                 select * from relations where player = p.v ->> 0 and kind = k.kind and target = p.v ->> 1 offset 0) as l
             union all
             select * from relations where player = p.v ->> 0 and inviter = p.v ->> 1 offset 0) as r"
    ),
};

/// Counts players' relations of one kind, by state. Each input row is `[player, kind]`.
const COUNTS: Sql = Sql {
    sqlite: "select r.player, r.kind, r.state, count(*) as count
             from json_each($1) as p cross join relations r on r.player = p.value ->> 0 and r.kind = p.value ->> 1 group by 1, 2, 3",
    postgres: "select p.v ->> 0 as player, r.* from jsonb_array_elements($1::jsonb) as p (v), lateral (
                   select kind, state, count(*) as count from relations where player = p.v ->> 0 and kind = p.v ->> 1 group by 1, 2) as r",
};

/// Inserts or updates relations. Each input row is `[player, kind, target, state, role, inviter, tries, at]`.
const PUT_LINKS: Sql = Sql {
    sqlite: "insert into relations (player, kind, target, state, role, inviter, tries, at)
             select value ->> 0, value ->> 1, value ->> 2, value ->> 3, value ->> 4, value ->> 5, value ->> 6, value ->> 7
             from json_each($1) where true
             on conflict (player, kind, target) do update
             set state = excluded.state, role = excluded.role, inviter = excluded.inviter, tries = excluded.tries, at = excluded.at",
    postgres: "insert into relations (player, kind, target, state, role, inviter, tries, at)
               select v ->> 0, v ->> 1, v ->> 2, v ->> 3, v ->> 4, v ->> 5, (v ->> 6)::bigint, (v ->> 7)::bigint
               from jsonb_array_elements($1::jsonb) as r (v)
               on conflict (player, kind, target) do update
               set state = excluded.state, role = excluded.role, inviter = excluded.inviter, tries = excluded.tries, at = excluded.at",
};

/// Deletes relations. Each input row is `[player, kind, target]`.
const DELETE_LINKS: Sql = Sql {
    sqlite: "delete from relations where rowid in (
                 select r.rowid from json_each($1) as k
                 cross join relations r on (r.player, r.kind, r.target) = (k.value ->> 0, k.value ->> 1, k.value ->> 2))",
    postgres: "delete from relations where ctid = any (array(
                   select r.ctid from jsonb_array_elements($1::jsonb) as k (v), lateral (
                       select ctid from relations where (player, kind, target) = (k.v ->> 0, k.v ->> 1, k.v ->> 2) offset 0) as r))",
};

/// Inserts groups. Each input row is `[id, name, name_key, open, max_members, created_at, founder]`.
const INSERT_GROUPS: Sql = Sql {
    sqlite: "insert into player_groups (id, name, name_key, open, max_members, created_at, founder)
             select value ->> 0, value ->> 1, value ->> 2, value ->> 3, value ->> 4, value ->> 5, value ->> 6 from json_each($1)",
    postgres: "insert into player_groups (id, name, name_key, open, max_members, created_at, founder)
               select v ->> 0, v ->> 1, v ->> 2, (v ->> 3)::bigint, (v ->> 4)::bigint, (v ->> 5)::bigint, v ->> 6
               from jsonb_array_elements($1::jsonb) as r (v)",
};

/// Creates the member counts of new groups, starting at 0. Database triggers keep them up to date from then on.
const INSERT_SIZES: Sql = Sql {
    sqlite: "insert into group_sizes (id, members) select value, 0 from json_each($1)",
    postgres: "insert into group_sizes (id, members) select v, 0 from jsonb_array_elements_text($1::jsonb) as i (v)",
};

const DELETE_GROUPS: Sql = Sql {
    sqlite: "delete from player_groups where id in (select value from json_each($1))",
    postgres: "delete from player_groups where id = any (array(select jsonb_array_elements_text($1::jsonb)))",
};

/// Inserts relation changes to send to players. Each input row is `[player, number, subject, kind, target, state, role, answered, at]`.
const INSERT_CHANGES: Sql = Sql {
    sqlite: "insert into relation_changes (player, number, subject, kind, target, state, role, answered, at)
             select value ->> 0, value ->> 1, value ->> 2, value ->> 3, value ->> 4, value ->> 5, value ->> 6, value ->> 7, value ->> 8
             from json_each($1)",
    postgres: "insert into relation_changes (player, number, subject, kind, target, state, role, answered, at)
               select v ->> 0, (v ->> 1)::bigint, v ->> 2, v ->> 3, v ->> 4, v ->> 5, v ->> 6, v ->> 7, (v ->> 8)::bigint
               from jsonb_array_elements($1::jsonb) as r (v)",
};

const DELETE_INBOXES: Sql = Sql {
    sqlite: "delete from inboxes where player in (select value from json_each($1))",
    postgres: "delete from inboxes where player = any (array(select jsonb_array_elements_text($1::jsonb)))",
};

/// The in-memory working copy of the relations and notifications that one transaction changes.
#[derive(Debug, Default)]
pub struct SocialDraft {
    pub social: Social,
    /// The inboxes of the players who are locked, as they were read.
    inboxes: BTreeMap<PlayerId, Inbox>,
    /// The locked players who are erased. They get no notifications, and no inbox is kept for them.
    erased: Excluded,
    /// The session that receives a changed relation as the response to its request, so that it needs no push. The tuple holds the session's
    /// player, the relation's player and the relation's target.
    answered: Option<(SessionId, (PlayerId, PlayerId, Target))>,
}

#[boxed]
impl SocialDraft {
    /// Locks and reads all rows that are needed to apply `changes` in any order, and to send notifications to the `notified` players.
    pub async fn lock(
        transaction: &mut Transaction,
        changes: &[&Relate],
        notified: &[PlayerId],
    ) -> Result<Self, StoreError> {
        let mut draft = Self::default();
        draft.lock_groups(transaction, changes).await?;
        let named: BTreeSet<PlayerId> = changes.iter().flat_map(|change| change.players()).collect();
        let mut locked = draft.social.reached_in_groups(changes);
        locked.extend(named.iter().chain(notified));
        if !locked.is_empty() {
            (draft.inboxes, draft.social.graph.now_ms) = inboxes::lock(transaction, &locked).await?;
            let ids = locked.iter().map(PlayerId::to_string).collect();
            draft.erased = Excluded::erased(transaction, ids).await?;
            locked.retain(|player| draft.erased.has_player(*player));
            draft.social.erased = locked;
        }
        if !named.is_empty() {
            draft.read_links(transaction, changes).await?;
            draft.read_counts(transaction, changes).await?;
        }
        Ok(draft)
    }

    async fn lock_groups(&mut self, transaction: &mut Transaction, changes: &[&Relate]) -> Result<(), StoreError> {
        let mut names = Vec::new();
        for change in changes {
            if let Relate::Found { group, .. } = change {
                names.extend(spellings(&fold(&group.name_key)));
            }
        }
        let ids: BTreeSet<GroupId> = changes.iter().filter_map(|change| change.group()).collect();
        if ids.is_empty() {
            return Ok(());
        }
        if !names.is_empty() {
            transaction.rows(&LOCK_NAMES, vec![Arg::list(&names)]).await?;
        }
        let mut groups = transaction.rows(&LOCK_GROUPS, vec![Arg::list(&ids)]).await?;
        if !names.is_empty() {
            // After the locks: a namesake that a change names is then locked, or gone.
            groups.extend(transaction.rows(&NAMESAKES, vec![Arg::list(&names)]).await?);
        }
        for row in groups {
            self.social.graph.load_group(rows::group(&row)?);
        }
        self.load_links(transaction, &PLAYERS_OF_GROUPS, Arg::list(&ids)).await
    }

    /// Reads the relations among the players and the group of each change.
    async fn read_links(&mut self, transaction: &mut Transaction, changes: &[&Relate]) -> Result<(), StoreError> {
        let mut pairs: BTreeSet<(PlayerId, String)> = BTreeSet::new();
        for change in changes {
            for player in change.players() {
                let others = change.players().filter(|other| *other != player);
                pairs.extend(others.map(|other| (player, other.to_string())));
                pairs.extend(change.group().map(|group| (player, group.to_string())));
            }
        }
        self.load_links(transaction, &LINKS, Arg::list(&pairs)).await
    }

    /// Reads the counts for limit checks: for each change that adds a relation, how many of that kind the affected players have.
    async fn read_counts(&mut self, transaction: &mut Transaction, changes: &[&Relate]) -> Result<(), StoreError> {
        let mut limited = BTreeSet::new();
        let adding = changes.iter().filter(|change| !change.only_ends());
        for (player, target) in adding.filter_map(|change| change.subject()) {
            limited.insert((player, target.kind()));
            if let Target::Friend(other) = target {
                limited.insert((other, target.kind()));
            }
        }
        if limited.is_empty() {
            return Ok(());
        }
        for row in transaction.rows(&COUNTS, vec![Arg::list(limited)]).await? {
            let (player, count) = (row.parse("player")?, row.unsigned("count")? as u32);
            (self.social.graph).load_count(player, rows::kind(&row)?, rows::state(&row)?, count);
        }
        Ok(())
    }

    async fn load_links(&mut self, transaction: &mut Transaction, sql: &Sql, list: Arg) -> Result<(), StoreError> {
        for row in transaction.rows(sql, vec![list]).await? {
            self.social
                .graph
                .load_link(row.parse("player")?, rows::target(&row)?, rows::link(&row)?);
        }
        Ok(())
    }

    /// Records that `session` receives the changed relation as the response to its request, so that it needs no push.
    pub(super) fn set_answered(&mut self, change: &Relate, session: SessionId) {
        let named = change.actor().zip(change.subject());
        self.answered = named.map(|(actor, (player, target))| (session, (actor, player, target)));
    }

    /// Writes the draft's changes to the database, except those that were rolled back.
    pub async fn write(&self, transaction: &mut Transaction) -> Result<SocialNews, StoreError> {
        let mut after = self.inboxes.clone();
        self.write_graph(transaction).await?;
        self.write_changes(transaction, &mut after).await?;
        inboxes::append(
            transaction,
            &mut after,
            &self.social.notifications,
            self.social.graph.now_ms,
        )
        .await?;
        after.retain(|player, inbox| self.inboxes.get(player) != Some(inbox));
        inboxes::write(transaction, &after).await?;
        if !self.erased.all().is_empty() {
            transaction
                .change(&DELETE_INBOXES, vec![Arg::list(self.erased.all())])
                .await?;
        }
        let mut news = SocialNews {
            players: after.into_keys().collect(),
            ..SocialNews::default()
        };
        for (player, target) in self.social.graph.changed().0 {
            match (target, self.social.graph.link(player, target).state) {
                (Target::Block(other), RelationState::Active) => news.blocked.push((player, other)),
                (Target::Group(group), RelationState::None) => news.removed.push((player, group)),
                (Target::Friend(_) | Target::Block(_) | Target::Group(_), _) => {}
            }
        }
        Ok(news)
    }

    async fn write_graph(&self, transaction: &mut Transaction) -> Result<(), StoreError> {
        let (links, groups) = self.social.graph.changed();
        let (mut put, mut deleted, mut tried) = (Vec::new(), Vec::new(), Vec::new());
        for (player, target) in links {
            let (link, kind, id) = (
                self.social.graph.link(player, target),
                target.kind(),
                target.to_string(),
            );
            tried.extend(tries::row(player, target, &link));
            match link.is_void() {
                true => deleted.push((player, kind, id)),
                false => put.push((
                    player,
                    kind,
                    id,
                    link.state,
                    link.role,
                    link.inviter,
                    link.tries.until_ms().count(),
                    link.at_ms,
                )),
            }
        }
        let (mut founded, mut dissolved) = (Vec::new(), Vec::new());
        for id in groups {
            match self.social.graph.group(id) {
                Some(group) => {
                    let open = u8::from(group.open);
                    founded.push((
                        id,
                        &group.name,
                        &group.name_key,
                        open,
                        group.max_members,
                        self.social.graph.now_ms,
                        self.social.graph.owner_of(id),
                    ));
                }
                None => dissolved.push(id),
            }
        }
        let founded_ids = Arg::list(founded.iter().map(|(id, ..)| id));
        let statements = [
            (&DELETE_GROUPS, dissolved.len(), Arg::list(dissolved)),
            (&INSERT_GROUPS, founded.len(), Arg::list(&founded)),
            (&INSERT_SIZES, founded.len(), founded_ids),
            (&DELETE_LINKS, deleted.len(), Arg::list(deleted)),
            (&PUT_LINKS, put.len(), Arg::list(put)),
            (&PUT_TRIES, tried.len(), Arg::list(tried)),
        ];
        for (sql, count, list) in statements {
            if count > 0 {
                transaction.change(sql, vec![list]).await?;
            }
        }
        Ok(())
    }

    async fn write_changes(
        &self,
        transaction: &mut Transaction,
        after: &mut BTreeMap<PlayerId, Inbox>,
    ) -> Result<(), StoreError> {
        let mut changes = Vec::new();
        for &Told {
            to,
            player,
            target,
            state,
            role,
        } in self.social.graph.told()
        {
            let loses_group = target.group().is_some() && to == player && state == RelationState::None;
            if let Target::Block(other) = target {
                inboxes::of(after, other)?.access += 1;
            }
            if self.erased.has_player(to) {
                continue;
            }
            let inbox = inboxes::of(after, to)?;
            inbox.access += u64::from(loses_group || matches!(target, Target::Block(_)));
            inbox.changes += 1;
            let answered = self.answered.filter(|(_, relation)| *relation == (to, player, target));
            let (answered, role) = (answered.map(|(session, _)| session), role.map(GroupRole::as_str));
            let (kind, id) = (target.kind(), target.to_string());
            changes.push((
                to,
                inbox.changes,
                player,
                kind,
                id,
                state,
                role,
                answered,
                self.social.graph.now_ms,
            ));
        }
        if !changes.is_empty() {
            transaction.change(&INSERT_CHANGES, vec![Arg::list(changes)]).await?;
        }
        Ok(())
    }
}
