//! Lists as a function has read them. A commit that depends on a list is stale if a row has entered or left the part that was read.
//!
//! Locks on rows cannot keep new rows out, so commits that have read lists also take turns by [`Scope`]. Other writers need not: one that
//! adds to a list after its check has read nothing that the checked commit writes, and so counts as the later of the two.

use std::collections::BTreeMap;

use rookery_protocol::client::{GroupRole, RelationKind, RelationState};
use rookery_protocol::{GroupId, PlayerId};
use serde::{Deserialize, Serialize};

use crate::commit::{Commit, Op, Seen};
use crate::keys::digest_of;
use crate::relations::Target;
use crate::subjects::Subjects;
use crate::values::ValueKey;

/// A part of a list, and what it held.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SeenList {
    pub part: Part,
    pub len: u32,
    digest: i64,
}

/// A part of a list.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Part {
    /// The keys of the values that have a prefix. Their versions are conditions of their own.
    Values(ValueKey, Span),
    /// The names of an owner's counters. Their values are conditions of their own.
    Counters(String),
    Scores(Ranked),
    Relations(Side, Span),
}

/// The keys above `after`, and up to `through` if the list went on there.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Span {
    pub after: String,
    pub through: Option<String>,
}

/// The scores of a ranking whose places are from `from` and below `below`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Ranked {
    pub board: String,
    pub period: i64,
    pub bucket: String,
    /// The owners whose scores count, in order. `None` stands for all.
    pub owners: Option<Vec<String>>,
    pub from: Vec<u8>,
    pub below: Vec<u8>,
}

/// Whose relations are listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Side {
    Player(PlayerId, RelationKind),
    /// A player's friends, without invitations.
    Friends(PlayerId),
    Group(GroupId),
    Member(GroupId, PlayerId),
}

/// The name of a lock that covers some lists. It is taken exclusively to change one of them.
pub type Scope = String;

impl Span {
    fn has(&self, key: &str) -> bool {
        key > self.after.as_str() && self.through.as_deref().is_none_or(|last| key <= last)
    }
}

impl SeenList {
    /// `items` are in the order of the list: keys, names, or the results of [`score_item`] or [`relation_item`].
    pub(crate) fn new(part: Part, items: &[impl AsRef<str>]) -> Self {
        let (len, digest) = (items.len() as u32, digest_of(items));
        Self { part, len, digest }
    }

    /// The list of a player's friends, given in any order.
    pub fn of_friends(player: PlayerId, friends: &[PlayerId]) -> Self {
        let item = |id: &PlayerId| relation_item(&id.to_string(), RelationState::Active, None);
        let mut items = Vec::from_iter(friends.iter().map(item));
        items.sort();
        Self::new(Part::Relations(Side::Friends(player), Span::default()), &items)
    }

    /// The lock that covers this list.
    pub fn scope(&self, namespace: &str) -> Scope {
        match &self.part {
            Part::Values(prefix, _) => values_scope(prefix),
            Part::Counters(owner) => format!("counters/{namespace}/{owner}"),
            Part::Scores(ranked) => format!("scores/{namespace}/{}", ranked.board),
            Part::Relations(..) => RELATIONS.into(),
        }
    }
}

/// All relations have one scope, since a change of a group reaches players whom it does not name.
const RELATIONS: &str = "relations";

fn values_scope(key: &ValueKey) -> Scope {
    format!("values/{}", key.columns()[..3].join("/"))
}

pub(crate) fn score_item(owner: &str, score: i64) -> String {
    format!("{owner} {score}")
}

/// `other` is the id of the player or the group at the other end.
pub(crate) fn relation_item(other: &str, state: RelationState, role: Option<GroupRole>) -> String {
    format!("{other} {} {}", state.as_str(), role.map_or("", GroupRole::as_str))
}

impl Commit {
    /// The lists that the commit depends on.
    pub fn lists(&self) -> impl Iterator<Item = &SeenList> {
        (self.seen.iter()).filter_map(|seen| if let Seen::List(list) = seen { Some(list) } else { None })
    }
}

/// Returns the scopes that these commits must lock, each with whether it is written. Commits without lists need none.
pub fn scopes(commits: &[&Commit]) -> BTreeMap<Scope, bool> {
    let mut scopes = BTreeMap::new();
    for commit in commits.iter().filter(|commit| commit.lists().next().is_some()) {
        let namespace = &commit.namespace;
        for list in commit.lists() {
            scopes.entry(list.scope(namespace)).or_insert(false);
        }
        let written = commit.ops.iter().filter_map(|op| match op {
            Op::Value(change) => Some(values_scope(&change.key)),
            Op::Add(add) => Some(format!("counters/{namespace}/{}", add.owner.as_deref().unwrap_or(""))),
            Op::Submit(submit) => Some(format!("scores/{namespace}/{}", submit.board)),
            Op::Relate(_) => Some(RELATIONS.into()),
            Op::Notify(_) | Op::Enqueue(_) => None,
        });
        scopes.extend(written.map(|scope| (scope, true)));
    }
    scopes
}

impl Subjects {
    /// Returns a part of a list as the rows in memory have it.
    pub(crate) fn list(&self, namespace: &str, part: Part) -> SeenList {
        let items: Vec<String> = match &part {
            Part::Values(prefix, span) => {
                let start = prefix.columns();
                let rows = self.values.rows().range(start.clone()..);
                let rows = rows.take_while(|(at, _)| at[..3] == start[..3] && at[3].starts_with(&start[3]));
                let present = rows.filter(|([.., key], row)| row.version.is_some() && span.has(key));
                present.map(|([.., key], _)| key.clone()).collect()
            }
            Part::Counters(owner) => {
                let start = [namespace.to_owned(), owner.clone(), String::new()];
                let rows = self.counters.draft.rows().range(start.clone()..);
                let own = rows.take_while(|(name, _)| name[..2] == start[..2]);
                let present = own.filter(|(_, counter)| counter.is_stored || counter.is_changed);
                present.map(|([.., name], _)| name.clone()).collect()
            }
            Part::Scores(ranked) => {
                let counts = |owner| (ranked.owners.as_ref()).is_none_or(|all| all.binary_search(owner).is_ok());
                let rows = self.scores.draft.rows().iter();
                let rows = rows.filter_map(|((_, _, owner, ..), score)| Some((owner, score.as_ref()?)));
                let rows = rows
                    .filter(|(owner, score)| (&ranked.from..&ranked.below).contains(&&score.place) && counts(owner));
                let by_place = rows.map(|(owner, score)| (&score.place, score_item(owner, score.score)));
                BTreeMap::from_iter(by_place).into_values().collect()
            }
            Part::Relations(side, span) => {
                let links = self.social.graph.links();
                let links = links.filter(|(.., link)| link.state != RelationState::None);
                let listed = links.filter_map(|(player, target, link)| {
                    let is_active = link.state == RelationState::Active;
                    let other = match *side {
                        Side::Player(of, kind) => (of == player && target.kind() == kind).then(|| target.to_string()),
                        Side::Friends(of) => (of == player && is_active && matches!(target, Target::Friend(_)))
                            .then(|| target.to_string()),
                        Side::Group(group) => (target == Target::Group(group)).then(|| player.to_string()),
                        Side::Member(group, of) => {
                            (target == Target::Group(group) && of == player).then(|| player.to_string())
                        }
                    };
                    let other = other.filter(|other| span.has(other))?;
                    Some((relation_item(&other, link.state, link.role), ()))
                });
                BTreeMap::from_iter(listed).into_keys().collect()
            }
        };
        SeenList::new(part, &items)
    }
}
