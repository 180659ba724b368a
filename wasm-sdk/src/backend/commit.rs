//! The builder of a commit. It only writes operations down; the node checks and applies them.

use std::ops::{Deref, DerefMut};

use serde::Serialize;

use super::answers::GroupRole;
use super::json::{Object, Owner};
use crate::context::If;

/// Up to 1,000 operations that happen all together or not at all. A match sends one by [`Context::commit`](crate::Context::commit),
/// and a function fills [`Call::commit`](super::Call::commit).
///
/// Calls chain, and an operation's options follow it:
///
/// ```
/// use rookery_sdk::backend::Commit;
/// use rookery_sdk::prelude::*;
///
/// let mut commit = Commit::new();
/// commit
///     .add("ana", "gold", -10).reason("sword")
///     .put("ana", "items", "sword", &json!({ "sharp": true })).only(If::Absent)
///     .webhook("studio", "item.bought", &json!({ "player": "ana" }));
/// assert_eq!(commit.len(), 3);
/// ```
///
/// # Panics
/// Its methods panic when a value cannot be written as JSON, as [`Context::finish_json`](crate::Context::finish_json) does.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Commit {
    once: Option<String>,
    once_ms: Option<u64>,
    ops: Vec<Object>,
}

impl Commit {
    /// Returns a commit without operations.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the number of operations.
    pub fn len(&self) -> usize {
        self.ops.len()
    }

    /// Returns whether there is no operation.
    pub fn is_empty(&self) -> bool {
        self.ops.is_empty()
    }

    /// Gives the commit an idempotency key that counts once in the whole namespace and for ever, such as a receipt's id. A repeat changes
    /// nothing and gets the first answer. Another player's commit under the key is refused, and so is one that is no repeat.
    ///
    /// # Panics
    /// When the commit has another such key.
    pub fn once(&mut self, key: &str) -> &mut Self {
        let first = self.once.get_or_insert_with(|| key.to_owned());
        assert!(first == key, "a commit has one key of once, and this one has {first:?}");
        self
    }

    /// Gives the commit a key as [`once`](Commit::once) does, which is free again after `lifetime_ms`, at most 366 days.
    pub fn once_for(&mut self, key: &str, lifetime_ms: u64) -> &mut Self {
        self.once_ms = Some(lifetime_ms);
        self.once(key)
    }

    /// Writes a value as JSON, for a player or for the namespace (`None`).
    pub fn put<'o, T: Serialize + ?Sized>(
        &mut self,
        owner: impl Into<Owner<'o>>,
        collection: &str,
        key: &str,
        value: &T,
    ) -> WriteOptions<'_> {
        WriteOptions(self.push(place("put", owner.into(), collection, key).with("value", value)))
    }

    /// Deletes a value.
    pub fn delete<'o>(&mut self, owner: impl Into<Owner<'o>>, collection: &str, key: &str) -> WriteOptions<'_> {
        WriteOptions(self.push(place("delete", owner.into(), collection, key)))
    }

    /// Changes a counter, and leaves a line in the ledger. A decrease below 0 refuses the commit with `floor`.
    pub fn add<'o>(&mut self, owner: impl Into<Owner<'o>>, name: &str, amount: i64) -> AddOptions<'_> {
        let op = Object::op("add").with("owner", &owner.into());
        AddOptions(self.push(op.with("name", name).with("amount", &amount)))
    }

    /// Submits a score to a declared [`Leaderboard`](super::Leaderboard).
    pub fn submit(&mut self, board: &str, owner: &str, score: i64) -> SubmitOptions<'_> {
        let op = Object::op("submit").with("board", board);
        SubmitOptions(self.push(op.with("owner", owner).with("score", &score)))
    }

    /// Sends a notification, which waits for a player who is offline.
    pub fn notify<T: Serialize + ?Sized>(&mut self, player: &str, kind: &str, data: &T) -> &mut Self {
        let op = Object::op("notify").with("player", player);
        self.push(op.with("kind", kind).with("data", data))
    }

    /// Makes a relation without an invitation. It may be refused with `full`, `blocked` or `not_found`.
    pub fn relate(&mut self, player: &str, tie: Tie<'_>) -> &mut Self {
        self.push(tie.op(player))
    }

    /// Removes a relation. The role in a [`Tie::Member`] is ignored.
    pub fn unrelate(&mut self, player: &str, tie: Tie<'_>) -> &mut Self {
        let mut op = tie.op(player).with("remove", &true);
        op.set("role", &());
        self.push(op)
    }

    /// Founds a group with this player as its owner. It may be refused with `taken` or `full`.
    pub fn found_group(&mut self, owner: &str, name: &str) -> GroupOptions<'_> {
        let op = Object::op("relate").with("kind", "member");
        GroupOptions(self.push(op.with("player", owner).with("name", name)))
    }

    /// Queues a call of a declared [job](super::Backend::job).
    pub fn job<T: Serialize + ?Sized>(&mut self, name: &str, data: &T) -> JobOptions<'_> {
        JobOptions(self.push(Object::op("job").with("function", name).with("data", data)))
    }

    /// Queues a signed webhook with this `type` for an endpoint that the operator configured. It is delivered at least once.
    pub fn webhook<T: Serialize + ?Sized>(&mut self, endpoint: &str, kind: &str, data: &T) -> WebhookOptions<'_> {
        let op = Object::op("webhook").with("endpoint", endpoint);
        WebhookOptions(self.push(op.with("type", kind).with("data", data)))
    }

    /// Signals a match, by its id or name. The match gets [`Notice::Operator`](crate::Notice::Operator).
    pub fn signal<T: Serialize + ?Sized>(&mut self, target: &str, data: &T) -> &mut Self {
        self.push(Object::op("signal").with("match", target).with("data", data))
    }

    fn push(&mut self, op: Object) -> &mut Self {
        self.ops.push(op);
        self
    }

    /// Adds the commit's idempotency key (`once`) and operations (`ops`) to a request's JSON object.
    pub(crate) fn within(&self, request: Object) -> Object {
        let mut request = request.with("once", &self.once);
        if let Some(lifetime_ms) = self.once_ms {
            request.set("once_ms", &lifetime_ms);
        }
        let ops: Vec<String> = self.ops.iter().map(Object::text).collect();
        request.set_text("ops", ["[", &ops.join(","), "]"].concat());
        request
    }
}

impl AsRef<Commit> for Commit {
    fn as_ref(&self) -> &Commit {
        self
    }
}

fn place(op: &str, owner: Owner<'_>, collection: &str, key: &str) -> Object {
    let op = Object::op(op).with("owner", &owner);
    op.with("collection", collection).with("key", key)
}

/// A relation of a player, for [`Commit::relate`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Tie<'a> {
    /// A friendship with the player who has this id.
    Friend(&'a str),
    /// A block of the player who has this id.
    Block(&'a str),
    /// The player is a member of the group with this id.
    Member(&'a str, GroupRole),
}

impl Tie<'_> {
    fn op(self, player: &str) -> Object {
        let op = Object::op("relate").with("player", player);
        match self {
            Self::Friend(other) => op.with("kind", "friend").with("other", other),
            Self::Block(other) => op.with("kind", "block").with("other", other),
            Self::Member(group, role) => op.with("kind", "member").with("group", group).with("role", &role),
        }
    }
}

/// Defines the options of an operation. Each operation has a type of its own, so an option on the wrong one does not compile.
macro_rules! options {
    ($($name:ident: $of:literal),*) => {$(
        #[doc = concat!("The options of ", $of, ". It dereferences to the [`Commit`], so further operations may follow.")]
        #[derive(Debug)]
        pub struct $name<'a>(&'a mut Commit);

        impl $name<'_> {
            fn set<T: Serialize + ?Sized>(self, name: &'static str, value: &T) -> Self {
                self.0.ops.last_mut().expect("an operation precedes its options").set(name, value);
                self
            }
        }

        impl Deref for $name<'_> {
            type Target = Commit;

            fn deref(&self) -> &Commit {
                self.0
            }
        }

        impl DerefMut for $name<'_> {
            fn deref_mut(&mut self) -> &mut Commit {
                self.0
            }
        }

        impl AsRef<Commit> for $name<'_> {
            fn as_ref(&self) -> &Commit {
                self.0
            }
        }
    )*};
}

options!(
    WriteOptions: "[`Commit::put`] and [`Commit::delete`]",
    AddOptions: "[`Commit::add`]",
    SubmitOptions: "[`Commit::submit`]",
    GroupOptions: "[`Commit::found_group`]",
    JobOptions: "[`Commit::job`]",
    WebhookOptions: "[`Commit::webhook`]"
);

impl WriteOptions<'_> {
    /// Refuses the commit with `conflict` unless the condition holds.
    pub fn only(self, condition: If<'_>) -> Self {
        self.set("version", &condition.version())
    }
}

impl AddOptions<'_> {
    /// Refuses the commit with `floor` if the counter decreases below this; the default is 0.
    pub fn floor(self, floor: i64) -> Self {
        self.set("floor", &floor)
    }

    /// Refuses the commit with `ceiling` if the counter increases above this.
    pub fn ceiling(self, ceiling: i64) -> Self {
        self.set("ceiling", &ceiling)
    }

    /// Sets the reason that the ledger shows.
    pub fn reason(self, reason: &str) -> Self {
        self.set("reason", reason)
    }
}

impl SubmitOptions<'_> {
    /// Puts the score into a part of the board that is ranked by itself, such as a level or a region.
    pub fn bucket(self, bucket: &str) -> Self {
        self.set("bucket", bucket)
    }

    /// Stores up to 1 KiB of JSON beside the score.
    pub fn data<T: Serialize + ?Sized>(self, data: &T) -> Self {
        self.set("data", data)
    }
}

impl GroupOptions<'_> {
    /// Sets whether players may enter without being accepted.
    pub fn open(self, open: bool) -> Self {
        self.set("open", &open)
    }

    /// Sets the group's maximum number of members.
    pub fn max_members(self, max: u32) -> Self {
        self.set("max_members", &max)
    }
}

impl JobOptions<'_> {
    /// Delays the job.
    pub fn after_ms(self, ms: u64) -> Self {
        self.set("after_ms", &ms)
    }
}

impl WebhookOptions<'_> {
    /// Appends a path to the endpoint's URL.
    pub fn path(self, path: &str) -> Self {
        self.set("path", path)
    }
}
