//! The requests that matches and functions make of the backend, in the format of docs/backend-requests.md. This file sends each to its
//! subject. Commits do not pass through here.

mod gather;
mod matches;
mod relations;
pub(crate) mod stored;

use rookery_store::{Rejection, Seen, StoreError, op};

use crate::Backend;

/// How a request is performed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Way {
    /// By [`Backend::read`], which also refuses what is malformed.
    Read,
    /// By [`Backend::act`].
    Outside,
    /// It is a match's commit.
    Commit,
    /// It ends a function's run.
    Over,
}

/// Why a read has no result.
#[derive(Debug)]
pub enum Fault {
    /// The guest is told.
    Rejected(Rejection),
    /// The guest is not told: a match's request is repeated, and a function's call is `unavailable`.
    Store(StoreError),
}

impl Way {
    pub fn of(json: &str) -> Self {
        match op::op_of(json).as_deref() {
            Ok("http" | "create_match") => Self::Outside,
            Ok("commit") => Self::Commit,
            Ok("return" | "refuse") => Self::Over,
            Ok(_) | Err(_) => Self::Read,
        }
    }
}

impl Backend {
    /// Performs a request that changes nothing, and returns the JSON of its result. A function's commit holds only if what is added to
    /// `seen` is unchanged.
    ///
    /// # Errors
    /// See [`Fault`].
    pub async fn read(&self, module: &str, json: &str, seen: &mut Vec<Seen>) -> Result<String, Fault> {
        let namespace = self.context.config().namespace(module);
        match &*op::op_of(json)? {
            "get" => self.get(namespace, json, seen).await,
            "scan" => self.scan(namespace, json, seen).await,
            "content" => self.content(json),
            "counter" => self.counter(namespace, json, seen).await,
            "counters" => self.counters(namespace, json, seen).await,
            "leaderboard" => self.leaderboards.answer_page(namespace, json).await,
            "scores" => self.leaderboards.answer_scores(namespace, json, seen).await,
            "relations" => self.relations(json).await,
            other => Err(Rejection::invalid(format_args!("there is no request {other:.64?} here")).into()),
        }
    }

    /// Performs a request with an effect outside of the store, and returns the JSON of its result. `id` is the same in every repeat.
    ///
    /// # Errors
    /// The guest is told.
    pub async fn act(&self, module: &str, id: &str, json: &str) -> Result<String, Rejection> {
        match &*op::op_of(json)? {
            "create_match" => self.create_match(module, json).await,
            _ => self
                .endpoints
                .request(module, json, id)
                .await
                .map(|answer| answer.to_string()),
        }
    }
}

/// The answer as the guest gets it.
pub fn answer_json(answer: Result<String, Rejection>) -> String {
    match answer {
        Ok(result) => format!("{{\"ok\":{result}}}"),
        Err(rejection) => json_of(&rejection),
    }
}

pub(crate) fn json_of(result: &impl serde::Serialize) -> String {
    serde_json::to_string(result).expect("a result is plain data")
}

impl From<Rejection> for Fault {
    fn from(rejection: Rejection) -> Self {
        Self::Rejected(rejection)
    }
}

impl From<StoreError> for Fault {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}
