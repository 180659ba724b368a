//! The table of routes. Each is declared once, beside its handler, with the class that it needs and the shapes of its request and answer.
//! The router, the check of rights and the OpenAPI document are all made from the table, so no route exists without a class.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use axum::handler::Handler;
use axum::http::Method;
use axum::routing::{MethodFilter, MethodRouter, on};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

pub(super) const JSON: &str = "application/json";
pub(super) const BYTES: &str = "application/octet-stream";
pub(super) const TEXT: &str = "text/plain";

/// The largest body of a request, unless its route says otherwise.
pub(super) const REQUEST_BYTES_MAX: usize = 64 << 10;

/// A kind of right. None includes another, except that `deploy` includes `release`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Class {
    /// The right to read, without changing anything.
    View,
    /// The right to act on players and on single matches.
    Moderate,
    /// The right to change code, content and the cluster.
    Deploy,
    /// The right to export and erase players.
    Erase,
    /// The right to deploy and roll back game releases. A token with it has no other class, and uses no other route.
    Release,
    /// A modder's right to publish their own mods. A token with it has no other class, and uses no other route.
    Mod,
}

impl Class {
    /// The classes that one token can combine.
    pub(crate) const ALL: [Self; 4] = [Self::View, Self::Moderate, Self::Deploy, Self::Erase];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::View => "view",
            Self::Moderate => "moderate",
            Self::Deploy => "deploy",
            Self::Erase => "erase",
            Self::Release => "release",
            Self::Mod => "mod",
        }
    }
}

impl fmt::Display for Class {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Class {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let found = Self::ALL
            .into_iter()
            .chain([Self::Release, Self::Mod])
            .find(|class| class.as_str().eq_ignore_ascii_case(text.trim()));
        found.ok_or("the classes are view, moderate, deploy, erase, release and mod")
    }
}

/// The right that a route needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    /// The route is open: it needs no token.
    Nothing,
    /// A valid token of any class but `release` and `mod`.
    Token,
    Class(Class),
    /// The route needs `ops.token` itself; no named token will do.
    Root,
}

impl From<Class> for Need {
    fn from(class: Class) -> Self {
        Self::Class(class)
    }
}

/// The name of the operator who made a request. Handlers take it as an `Extension`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Author(pub(super) Arc<str>);

/// Cancelled when the caller of an audited request hangs up, which does not stop its handler. Handlers take it as an `Extension`.
#[derive(Debug, Clone, Default)]
pub(super) struct HungUp(pub(super) CancellationToken);

/// The answer `{}`.
#[derive(Debug, Clone, Copy, Serialize, JsonSchema)]
pub(super) struct Done {}

/// The answer to a change that is stored, and that each node has to apply.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub(super) struct Announced {
    /// The nodes that have not confirmed the change. They apply it when they read it in the database.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) unanswered: Vec<String>,
}

pub(super) type Shape = fn(&mut SchemaGenerator) -> Schema;

/// The body of a request or an answer.
#[derive(Clone, Copy)]
pub(super) enum Content {
    Json(Shape),
    /// Bytes of this media type.
    File(&'static str),
}

/// The declaration of a route.
#[derive(Clone)]
pub(super) struct Route {
    pub(super) method: Method,
    pub(super) path: &'static str,
    pub(super) need: Need,
    pub(super) summary: &'static str,
    pub(super) query: Option<Shape>,
    /// Optional headers, each with its description.
    pub(super) headers: Vec<(&'static str, &'static str)>,
    pub(super) body: Option<Content>,
    pub(super) body_bytes_max: usize,
    pub(super) answer: Content,
    pub(super) may_answer_any_file: bool,
    pub(super) is_also_for_zones: bool,
    pub(super) noted: &'static [&'static str],
    pub(super) noted_of_answer: &'static [&'static str],
}

impl Route {
    pub(super) fn new(method: Method, path: &'static str, need: impl Into<Need>, summary: &'static str) -> Self {
        Self {
            method,
            path,
            need: need.into(),
            summary,
            query: None,
            headers: Vec::new(),
            body: None,
            body_bytes_max: REQUEST_BYTES_MAX,
            answer: Content::Json(SchemaGenerator::subschema_for::<Done>),
            may_answer_any_file: false,
            is_also_for_zones: false,
            noted: &[],
            noted_of_answer: &[],
        }
    }

    pub(super) fn query<T: JsonSchema>(mut self) -> Self {
        self.query = Some(T::json_schema);
        self
    }

    pub(super) fn header(mut self, name: &'static str, description: &'static str) -> Self {
        self.headers.push((name, description));
        self
    }

    pub(super) fn body<T: JsonSchema>(mut self) -> Self {
        self.body = Some(Content::Json(T::json_schema));
        self
    }

    pub(super) fn body_file(mut self, media_type: &'static str) -> Self {
        self.body = Some(Content::File(media_type));
        self
    }

    pub(super) fn body_limit(mut self, bytes: usize) -> Self {
        self.body_bytes_max = bytes;
        self
    }

    pub(super) fn answer<T: JsonSchema>(mut self) -> Self {
        self.answer = Content::Json(SchemaGenerator::subschema_for::<T>);
        self
    }

    pub(super) fn answer_file(mut self, media_type: &'static str) -> Self {
        self.answer = Content::File(media_type);
        self
    }

    /// Declares that a parameter can ask for a stored file of any type in place of the answer.
    pub(super) fn or_any_file(mut self) -> Self {
        self.may_answer_any_file = true;
        self
    }

    /// Also serves the route with two path segments for `{target}`. A zone's name contains a slash, which not every client escapes.
    pub(super) fn also_for_zones(mut self) -> Self {
        self.is_also_for_zones = true;
        self
    }

    /// Names the fields of the query or the body that the audit log keeps. None of them may hold a secret, or a player's name or text.
    pub(super) fn noting(mut self, fields: &'static [&'static str]) -> Self {
        self.noted = fields;
        self
    }

    /// Names the fields of the answer that the audit log keeps, under the rule of [`Self::noting`].
    pub(super) fn noting_answer(mut self, fields: &'static [&'static str]) -> Self {
        self.noted_of_answer = fields;
        self
    }

    /// The paths under which the route is served.
    pub(super) fn paths(&self) -> impl Iterator<Item = String> + use<> {
        let for_zones = self
            .is_also_for_zones
            .then(|| self.path.replace("{target}", "{target}/{zone}"));
        [self.path.to_owned()].into_iter().chain(for_zones)
    }

    /// Whether requests go into the audit log: all changes, and exports of players.
    pub(super) fn is_audited(&self) -> bool {
        self.method != Method::GET || self.need == Need::Class(Class::Erase)
    }
}

/// Routes with their handlers, which get the node `O` as their state.
pub(super) struct Api<O> {
    pub(super) routes: Vec<(Route, MethodRouter<Arc<O>>)>,
}

impl<O: Send + Sync + 'static> Api<O> {
    pub(super) fn new() -> Self {
        Self { routes: Vec::new() }
    }

    pub(super) fn route<T: 'static>(mut self, route: Route, handler: impl Handler<T, Arc<O>>) -> Self {
        let method = MethodFilter::try_from(route.method.clone()).expect("routes have the usual methods");
        self.routes.push((route, on(method, handler)));
        self
    }

    pub(super) fn merge(mut self, other: Self) -> Self {
        self.routes.extend(other.routes);
        self
    }
}
