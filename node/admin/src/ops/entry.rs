//! Decides what the audit log says about a request.
//!
//! An entry has only listed fields, each of a bounded length, so no secret, stored value or component gets in. Free text is kept only in an
//! entry that names a player, because erasing a player finds the entries to clean by that column.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::Query;
use axum::http::Uri;
use percent_encoding::percent_decode_str;
use rookery_protocol::PlayerId;
use rookery_store::AuditRow;
use schemars::SchemaGenerator;
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::api::{Content, Route};
use crate::tokens::PREFIX;

/// Additional request fields that an audit entry keeps, but only if the entry names a player.
const OF_PLAYERS: &[&str] = &["reason", "until", "kind", "module", "collection", "key", "bucket"];

/// The fields that name a player.
const NAMING: [&str; 2] = ["player", "owner"];

const PATH_CHARS_MAX: usize = 512;
const TEXT_CHARS_MAX: usize = 200;

/// The most items of a list that an audit entry keeps, such as the operations of a commit.
const LIST_LEN_MAX: usize = 10;

/// A JSON object whose values stay unparsed, so that excessive nesting or an invalid number in one value cannot hide the other fields.
type Fields<'a> = BTreeMap<String, &'a RawValue>;

/// Builds the audit entries for the requests of one route.
pub(super) struct Description {
    /// The fields that the route's request body declares. Empty if the body is a raw value to be stored.
    declared: BTreeSet<String>,
}

impl Description {
    pub(super) fn of(route: &Route) -> Self {
        let schema = match route.body {
            Some(Content::Json(shape)) => Some(shape(&mut SchemaGenerator::default())),
            Some(Content::File(_)) | None => None,
        };
        let properties = schema.as_ref().and_then(|schema| schema.get("properties")?.as_object());
        let declared = properties.into_iter().flat_map(Map::keys).cloned().collect();
        Self { declared }
    }

    /// Whether a request body sends its fields as a JSON array, without names, so that the audit log could not pick them out.
    pub(super) fn hides_fields(&self, body: &[u8]) -> bool {
        !self.declared.is_empty() && body.trim_ascii_start().starts_with(b"[")
    }

    /// Sets the method, route, path, player and detail of an entry.
    pub(super) fn fill(&self, row: &mut AuditRow, route: &Route, uri: &Uri, body: &[u8]) {
        let mut sent: Fields = serde_json::from_slice(body).unwrap_or_default();
        sent.retain(|name, _| self.declared.contains(name));
        let Query(query) = Query::<BTreeMap<String, String>>::try_from_uri(uri).unwrap_or_default();
        let in_query = |name: &str| Some(text(query.get(name).filter(|_| route.query.is_some())?));
        let field = |name: &str| plain(&sent, name).or_else(|| in_query(name));
        let ops = sent
            .get("ops")
            .and_then(|ops| serde_json::from_str::<Vec<Fields>>(ops.get()).ok());

        let (path, in_path) = path_of(route.path, uri.path());
        let in_ops = || ops.iter().flatten().find_map(|op| named(|name| plain(op, name)));
        let player = in_path.or_else(|| named(field)).or_else(in_ops);

        let names = route.noted.iter().chain(OF_PLAYERS.iter().filter(|_| player.is_some()));
        let mut detail: Map<String, Value> = names.filter_map(|name| Some(((*name).into(), field(name)?))).collect();
        if let Some(ops) = &ops {
            detail.insert("count".into(), ops.len().into());
            detail.insert("ops".into(), ops.iter().take(LIST_LEN_MAX).map(operation).collect());
        }
        (row.method, row.route) = (route.method.to_string(), route.path.into());
        (row.path, row.player) = (path, player.map(|player| player.to_string()));
        row.detail = written(detail);
    }
}

/// Adds fields of the answer to the detail of an entry.
pub(super) fn add_answer(row: &mut AuditRow, names: &[&str], answer: &[u8]) {
    let answer: Fields = serde_json::from_slice(answer).unwrap_or_default();
    let detail = row
        .detail
        .as_deref()
        .and_then(|detail| serde_json::from_str(detail).ok());
    let mut detail: Map<String, Value> = detail.unwrap_or_default();
    detail.extend(
        names
            .iter()
            .filter_map(|name| Some(((*name).into(), plain(&answer, name)?))),
    );
    row.detail = written(detail);
}

fn written(detail: Map<String, Value>) -> Option<String> {
    (!detail.is_empty()).then(|| Value::Object(detail).to_string())
}

/// Returns the path to record in an audit entry, and the player id in it. If the player segment is not an id (a name, say), the path is
/// replaced by the route's pattern from that segment on.
fn path_of(route: &str, path: &str) -> (String, Option<PlayerId>) {
    let (declared, sent): (Vec<&str>, Vec<&str>) = (route.split('/').collect(), path.split('/').collect());
    let place = match route.starts_with("/v1/players/{") {
        true => Some(3),
        false => declared.iter().position(|part| ["{player}", "{owner}"].contains(part)),
    };
    let player = place.and_then(|place| player_id(&percent_decode_str(sent.get(place)?).decode_utf8().ok()?));
    let path = match (place, player) {
        _ if path.contains(PREFIX) => route.into(),
        (Some(place), None) => [&sent[..place], &declared[place..]].concat().join("/"),
        (None, _) | (_, Some(_)) => path.into(),
    };
    (shortened(&path, PATH_CHARS_MAX), player)
}

/// Summarizes one operation of a commit for the audit log, without its keys, values and texts.
fn operation(op: &Fields) -> Value {
    let names: &[&str] = match plain(op, "op").as_ref().and_then(Value::as_str) {
        Some("add") => &["op", "name", "amount"],
        Some("submit") => &["op", "board", "score"],
        _ => &["op"],
    };
    let kept = names.iter().filter_map(|name| Some((*name, plain(op, name)?)));
    let player = named(|name| plain(op, name)).map(|player| ("player", Value::from(player.to_string())));
    kept.chain(player).collect()
}

fn named(field: impl Fn(&str) -> Option<Value>) -> Option<PlayerId> {
    NAMING.into_iter().find_map(|name| player_id(field(name)?.as_str()?))
}

fn player_id(text: &str) -> Option<PlayerId> {
    text.trim().parse().ok()
}

/// Returns a field for the audit log, if it is a string, a number, a boolean or a list of strings.
fn plain(fields: &Fields, name: &str) -> Option<Value> {
    match serde_json::from_str::<Value>(fields.get(name)?.get()).ok()? {
        Value::String(sent) => Some(text(&sent)),
        value @ (Value::Bool(_) | Value::Number(_)) => Some(value),
        Value::Array(items) => Some(
            items
                .iter()
                .filter_map(Value::as_str)
                .take(LIST_LEN_MAX)
                .map(text)
                .collect(),
        ),
        Value::Null | Value::Object(_) => None,
    }
}

/// Truncates a string for the audit log: at the length limit, or before an operator's token that was pasted into it.
fn text(sent: &str) -> Value {
    match sent.trim().split_once(PREFIX) {
        Some((before, _)) => shortened(&format!("{before}…"), TEXT_CHARS_MAX).into(),
        None => shortened(sent.trim(), TEXT_CHARS_MAX).into(),
    }
}

fn shortened(text: &str, chars_max: usize) -> String {
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.into(),
    }
}
