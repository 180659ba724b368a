//! The backend requests that both matches and functions can make. A [`Way`] determines how a request is sent and how its answer arrives.

use std::collections::BTreeMap;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::answers::{BoardPage, RelationPage};
use super::json::{Object, Owner};

/// How a request is answered: by [`Match::answer`](crate::Match::answer) in a match, by a future in a function, and at once in a test.
pub trait Way {
    /// What a request with an answer of type `T` returns.
    type Answer<T>;

    #[doc(hidden)]
    fn ask<T: DeserializeOwned>(self, json: String) -> Self::Answer<T>;
}

pub(crate) fn counter(owner: Owner<'_>, name: &str) -> String {
    Object::op("counter").with("owner", &owner).with("name", name).text()
}

pub(crate) fn counters(owner: Owner<'_>) -> String {
    Object::op("counters").with("owner", &owner).text()
}

/// A request to a leaderboard. Options come first: `.bucket("eu").limit(3).top()`.
#[must_use = "nothing is asked before `top`, `around`, `among`, `friends_of` or `scores`"]
pub struct BoardQuery<W> {
    way: W,
    board: Object,
    limit: Option<u32>,
}

impl<W: Way> BoardQuery<W> {
    pub(crate) fn new(way: W, board: &str) -> Self {
        Self {
            way,
            board: Object::default().with("board", board),
            limit: None,
        }
    }

    /// Reads one bucket of the board.
    pub fn bucket(mut self, bucket: &str) -> Self {
        self.board.set("bucket", bucket);
        self
    }

    /// Reads an earlier period: -1 is the one before the current one.
    pub fn period(mut self, period: i32) -> Self {
        self.board.set("period", &period);
        self
    }

    /// Sets the length of a page, 1 to 100; the default is 10.
    pub fn limit(mut self, limit: u32) -> Self {
        self.limit = Some(limit);
        self
    }

    /// Asks for the best scores.
    pub fn top(self) -> W::Answer<BoardPage> {
        self.page("top", "cursor", &())
    }

    /// Continues [`top`](Self::top) from the cursor of its page.
    pub fn top_after(self, cursor: &str) -> W::Answer<BoardPage> {
        self.page("top", "cursor", cursor)
    }

    /// Asks for an owner's score and its neighbours. The page is empty if the owner has no score.
    pub fn around(self, owner: &str) -> W::Answer<BoardPage> {
        self.page("around", "owner", owner)
    }

    /// Asks for the scores of up to 1,000 owners, ranked among themselves.
    pub fn among(self, owners: impl IntoIterator<Item: AsRef<str>>) -> W::Answer<BoardPage> {
        self.page("among", "owners", &texts(owners))
    }

    /// Asks for the scores of a player and their friends, ranked among themselves.
    pub fn friends_of(self, player: &str) -> W::Answer<BoardPage> {
        self.page("friends", "owner", player)
    }

    /// Asks for each owner's score, or else the board's [`initial`](super::Leaderboard::initial), or else `None`. The answer is a
    /// `Vec<Option<i64>>` in the order of `owners`.
    pub fn scores(self, owners: impl IntoIterator<Item: AsRef<str>>) -> W::Answer<Vec<Option<i64>>> {
        let request = self.board.with("op", "scores").with("owners", &texts(owners));
        self.way.ask(request.text())
    }

    fn page<T: Serialize + ?Sized>(self, view: &str, field: &'static str, value: &T) -> W::Answer<BoardPage> {
        let request = self.board.with("op", "leaderboard").with("view", view);
        self.way
            .ask(request.with("limit", &self.limit).with(field, value).text())
    }
}

fn texts(texts: impl IntoIterator<Item: AsRef<str>>) -> Vec<String> {
    texts.into_iter().map(|text| text.as_ref().to_owned()).collect()
}

/// A request for relations. Options come first: `.limit(20).friends_of(player)`. A page also has open invitations, so look at each
/// [`state`](super::Relation::state).
#[must_use = "nothing is asked before `friends_of`, `blocks_of`, `groups_of` or `members_of`"]
pub struct RelationQuery<W> {
    way: W,
    request: Object,
}

impl<W: Way> RelationQuery<W> {
    pub(crate) fn new(way: W) -> Self {
        let request = Object::op("relations");
        Self { way, request }
    }

    /// Sets the length of the page.
    pub fn limit(mut self, limit: u32) -> Self {
        self.request.set("limit", &limit);
        self
    }

    /// Continues from the cursor of a page.
    pub fn after(mut self, cursor: &str) -> Self {
        self.request.set("cursor", cursor);
        self
    }

    /// Asks for a player's friends.
    pub fn friends_of(self, player: &str) -> W::Answer<RelationPage> {
        self.page("friend", "player", player)
    }

    /// Asks whom a player blocks.
    pub fn blocks_of(self, player: &str) -> W::Answer<RelationPage> {
        self.page("block", "player", player)
    }

    /// Asks for a player's groups.
    pub fn groups_of(self, player: &str) -> W::Answer<RelationPage> {
        self.page("member", "player", player)
    }

    /// Asks for a group's members.
    pub fn members_of(self, group: &str) -> W::Answer<RelationPage> {
        self.page("member", "group", group)
    }

    fn page(self, kind: &str, field: &'static str, id: &str) -> W::Answer<RelationPage> {
        self.way.ask(self.request.with("kind", kind).with(field, id).text())
    }
}

/// A request to an endpoint that the operator configured. Its path is appended to the endpoint's URL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Http {
    request: Object,
    headers: BTreeMap<String, String>,
}

impl Http {
    /// Returns a request with any method.
    pub fn new(method: &str, path: &str) -> Self {
        Self {
            request: Object::op("http").with("method", method).with("path", path),
            headers: BTreeMap::new(),
        }
    }

    /// Returns a GET request.
    pub fn get(path: &str) -> Self {
        Self::new("GET", path)
    }

    /// Returns a POST request.
    pub fn post(path: &str) -> Self {
        Self::new("POST", path)
    }

    /// Sets a header.
    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Sets a text as the body.
    pub fn body(mut self, body: &str) -> Self {
        self.request.set("body", body);
        self
    }

    /// Sets a value as the body, with the content type of JSON.
    ///
    /// # Panics
    /// As [`Context::finish_json`](crate::Context::finish_json).
    pub fn json<T: Serialize + ?Sized>(mut self, value: &T) -> Self {
        self.request.set("json", value);
        self
    }

    pub(crate) fn to(self, endpoint: &str) -> String {
        let request = self.request.with("endpoint", endpoint);
        request.with("headers", &self.headers).text()
    }
}

/// A match for [`Call::create_match`](super::Call::create_match).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewMatch(pub(crate) Object);

impl NewMatch {
    /// Describes a match of a module.
    pub fn of(module: &str) -> Self {
        Self(Object::op("create_match").with("module", module))
    }

    /// Sets the parameters, which the match gets as JSON.
    ///
    /// # Panics
    /// As [`Context::finish_json`](crate::Context::finish_json).
    pub fn params<T: Serialize + ?Sized>(self, params: &T) -> Self {
        Self(self.0.with("params", params))
    }

    /// Registers a name for the match.
    pub fn name(self, name: &str) -> Self {
        Self(self.0.with("name", name))
    }

    /// Keeps the match out of lists and quick play.
    pub fn private(self) -> Self {
        Self(self.0.with("private", &true))
    }
}
