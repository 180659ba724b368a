//! Parses the parts of a request that many routes share: the node, a match in the path, the body, the page length.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::rejection::BytesRejection;
use axum::extract::{FromRequestParts, Path, State};
use axum::http::request::Parts;
use rookery_protocol::ErrorCode;
use rookery_protocol::client::{BadPayload, has_infinite_number, has_reserved_key};
use rookery_protocol::error::Refusal;
use serde::de::DeserializeOwned;

use super::failure::Failure;

/// The default number of items in a page of results.
pub(super) const PAGE_LEN: u32 = 100;
pub(super) const PAGE_LEN_MAX: u32 = 1_000;

pub(super) type Node<O> = State<Arc<O>>;

/// The match in a path, by id or name: one segment, or two for a zone whose slash is not escaped.
pub(super) struct Target(pub(super) String);

impl<S: Send + Sync> FromRequestParts<S> for Target {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Failure> {
        let Path(segments) = Path::<Vec<(String, String)>>::from_request_parts(parts, state).await?;
        let segments: Vec<String> = segments.into_iter().map(|(_, segment)| segment).collect();
        Ok(Self(segments.join("/")))
    }
}

/// Parses the body of a request as JSON, whatever its content type: `curl -d` declares a form. An empty body counts as an empty object.
pub(super) fn read<T: DeserializeOwned>(body: Result<Bytes, BytesRejection>) -> Result<T, Failure> {
    let body = body?;
    let text: &[u8] = if body.is_empty() { b"{}" } else { &body };
    if has_reserved_key(text) {
        return Err(Refusal::new(ErrorCode::BadMessage, BadPayload::ReservedKey.to_string()).into());
    }
    if has_infinite_number(text) {
        return Err(Refusal::new(ErrorCode::BadMessage, BadPayload::InfiniteNumber.to_string()).into());
    }
    let wrong = |error: serde_json::Error| Refusal::new(ErrorCode::BadMessage, error.to_string());
    Ok(serde_json::from_slice(text).map_err(wrong)?)
}
