//! Encodes and decodes pagination cursors. A cursor is the key of a page's last row, as URL-safe text.

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use serde_json::Value;

use super::sql::Arg;

/// A page of rows, and the cursor of the next one if the page is full.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page<T> {
    pub rows: Vec<T>,
    pub cursor: Option<String>,
}

/// The error for a pagination cursor that is not valid for this list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BadCursor;

pub(super) fn write(key: &[Value]) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(serde_json::to_vec(key).expect("plain values"))
}

/// Decodes a cursor into the key after which the page begins, or returns `first` if there is none. `first` also sets the column types.
pub(super) fn read(cursor: Option<&str>, first: Vec<Arg>) -> Result<Vec<Arg>, BadCursor> {
    let Some(cursor) = cursor.filter(|cursor| !cursor.is_empty()) else {
        return Ok(first);
    };
    let json = BASE64_URL_SAFE_NO_PAD.decode(cursor).map_err(|_| BadCursor)?;
    let key: Vec<Value> = serde_json::from_slice(&json).map_err(|_| BadCursor)?;
    if key.len() != first.len() {
        return Err(BadCursor);
    }
    let typed = |(first, value): (Arg, Value)| match first {
        Arg::Int(_) => value.as_i64().map(Arg::from),
        Arg::Text(_) | Arg::Blob(_) => value.as_str().map(Arg::from),
    };
    let key: Option<Vec<Arg>> = first.into_iter().zip(key).map(typed).collect();
    key.ok_or(BadCursor)
}
