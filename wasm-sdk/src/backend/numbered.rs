//! A match's API for the backend. Like storage and mail, it uses numbered requests that are answered in a later call.

use serde::de::DeserializeOwned;

use super::commit::Commit;
use super::json::{Object, Owner};
use super::requests::{self, BoardQuery, Http, RelationQuery, Way};
use crate::context::{Context, Imports};

/// The [`Way`] in which a match gets answers: they arrive in [`Match::answer`](crate::Match::answer), with the request's number.
pub struct Numbered<'a> {
    ctx: &'a mut Context,
    request: u32,
}

impl Way for Numbered<'_> {
    type Answer<T> = ();

    fn ask<T: DeserializeOwned>(self, json: String) {
        self.ctx.ask(self.request, json);
    }
}

/// The [backend](crate::backend). Answers come to [`Match::answer`](crate::Match::answer), where [`decode`](super::decode) reads them.
/// Use request numbers below 2^31: an upgrade of the match waits for requests with higher ones.
impl Context {
    /// Commits all operations or none. `key` is an idempotency key within this match: a repeat changes nothing, even after the match was
    /// restored from an earlier save, and other operations under the key are refused with `key_reused`. A commit in the call that
    /// [finishes](Context::finish) the match shares the transaction that ends it, and if it is refused the match ends all the same. The
    /// answer is a [`Committed`](super::Committed).
    pub fn commit(&mut self, request: u32, key: &str, commit: impl AsRef<Commit>) {
        let json = commit.as_ref().within(Object::op("commit").with("key", key));
        self.request(Some(request), move |host| host.ask(request, &json.text()));
    }

    /// The same as [`commit`](Context::commit).
    #[deprecated = "every key is strict: call `commit` (upgrade step \"keys\")"]
    pub fn commit_strict(&mut self, request: u32, key: &str, commit: impl AsRef<Commit>) {
        self.commit(request, key, commit);
    }

    /// Like [`commit`](Context::commit), but without an idempotency key. Each call is applied once. If the match is restored from a save
    /// and plays the same part again, it commits again.
    pub fn commit_keyless(&mut self, request: u32, commit: impl AsRef<Commit>) {
        let json = commit.as_ref().within(Object::op("commit"));
        self.request(Some(request), move |host| host.ask(request, &json.text()));
    }

    /// Reads a counter. The answer is an `i64`, and 0 if the counter was never changed.
    pub fn counter<'o>(&mut self, request: u32, owner: impl Into<Owner<'o>>, name: &str) {
        self.ask(request, requests::counter(owner.into(), name));
    }

    /// Reads all counters of an owner. The answer is a `BTreeMap<String, i64>`.
    pub fn counters<'o>(&mut self, request: u32, owner: impl Into<Owner<'o>>) {
        self.ask(request, requests::counters(owner.into()));
    }

    /// Begins a request to a leaderboard. The answer is a [`BoardPage`](super::BoardPage), except for [`scores`](BoardQuery::scores).
    pub fn leaderboard(&mut self, request: u32, board: &str) -> BoardQuery<Numbered<'_>> {
        BoardQuery::new(Numbered { ctx: self, request }, board)
    }

    /// Begins a request for relations. The answer is a [`RelationPage`](super::RelationPage).
    pub fn relations(&mut self, request: u32) -> RelationQuery<Numbered<'_>> {
        RelationQuery::new(Numbered { ctx: self, request })
    }

    /// Calls an endpoint. The answer is a [`Response`](super::Response). The request may be sent again after a take-over; use a
    /// [webhook](Commit::webhook) for what must arrive.
    pub fn http(&mut self, request: u32, endpoint: &str, http: Http) {
        self.ask(request, http.to(endpoint));
    }

    fn ask(&mut self, request: u32, json: String) {
        self.request(None, move |host| host.ask(request, &json));
    }
}
