//! `/v1/content`: reads shared content from this node's copy, and writes it for all nodes. This file defines paths,
//! headers and bodies; `rookery_services::content` carries out the writes.

use axum::Json;
use axum::body::Bytes;
use axum::extract::rejection::{BytesRejection, PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, HeaderName, Method, header};
use axum::response::{IntoResponse, Response};
use rookery_config::CONTENT_BYTES_MAX;
use rookery_protocol::ErrorCode;
use rookery_protocol::client::JsonText;
use rookery_protocol::error::Refusal;
use rookery_services::content::Item;
use schemars::JsonSchema;
use serde::Deserialize;

use super::api::{Api, BYTES, Class, JSON, Route};
use super::failure::{Answer, Failure};
use super::operations::Operations;
use super::request::{Node, PAGE_LEN, PAGE_LEN_MAX};
use super::view::{ContentItem, ContentPage, ContentPageRequest, ContentSummary, ContentWritten};

/// The content type that curl and browsers send if none is set.
const DEFAULT_FORM: &str = "application/x-www-form-urlencoded";

const CONTENT_TYPE_LEN_MAX: usize = 128;

/// A value to be written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PutContent {
    pub content_type: String,
    pub value: Bytes,
    /// The version that the value must have. 0 means that there must be no value.
    pub expect: Option<u64>,
}

/// The query parameters of a request.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
struct Parameters {
    /// For a write or delete: the version that the value must have, or 0 if the value must not exist.
    version: Option<u64>,
    /// For reading: answers with the bytes as they were put, under their own content type.
    #[serde(default)]
    raw: bool,
}

/// The collection and key in the path.
type Named = Result<Path<(String, String)>, PathRejection>;

pub(super) fn api<O: Operations>() -> Api<O> {
    Api::new()
        .route(
            Route::new(
                Method::GET,
                "/v1/content",
                Class::View,
                "The collections of shared content",
            )
            .answer::<ContentSummary>(),
            summary::<O>,
        )
        .route(
            Route::new(
                Method::GET,
                "/v1/content/{collection}",
                Class::View,
                "A page of the keys of a collection",
            )
            .query::<ContentPageRequest>()
            .answer::<ContentPage>(),
            list::<O>,
        )
        .route(
            Route::new(
                Method::GET,
                "/v1/content/{collection}/{key}",
                Class::View,
                "A value of shared content",
            )
            .query::<Parameters>()
            .answer::<ContentItem>()
            .or_any_file(),
            read::<O>,
        )
        .route(
            Route::new(
                Method::PUT,
                "/v1/content/{collection}/{key}",
                Class::Deploy,
                "Writes a value",
            )
            .query::<Parameters>()
            .header("If-Match", "The version that the value must have, in quotes.")
            .header("If-None-Match", "`*` if there must be no value.")
            .body_file(BYTES)
            .body_limit(CONTENT_BYTES_MAX)
            .answer::<ContentWritten>()
            .noting_answer(&["version"]),
            write::<O>,
        )
        .route(
            Route::new(
                Method::DELETE,
                "/v1/content/{collection}/{key}",
                Class::Deploy,
                "Deletes a value",
            )
            .query::<Parameters>()
            .header("If-Match", "The version that the value must have, in quotes.")
            .header("If-None-Match", "`*` if there must be no value.")
            .answer::<ContentWritten>()
            .noting_answer(&["version"]),
            delete::<O>,
        )
}

async fn summary<O: Operations>(State(node): Node<O>) -> Answer<ContentSummary> {
    Ok(Json(node.content()?))
}

async fn list<O: Operations>(
    State(node): Node<O>,
    collection: Result<Path<String>, PathRejection>,
    page: Result<Query<ContentPageRequest>, QueryRejection>,
) -> Answer<ContentPage> {
    let (Path(collection), Query(mut page)) = (collection?, page?);
    page.limit = Some(page.limit.unwrap_or(PAGE_LEN).clamp(1, PAGE_LEN_MAX));
    Ok(Json(node.content_list(&collection, page)?))
}

async fn read<O: Operations>(
    State(node): Node<O>,
    named: Named,
    parameters: Result<Query<Parameters>, QueryRejection>,
) -> Result<Response, Failure> {
    let (Path((collection, key)), Query(parameters)) = (named?, parameters?);
    let item = node.content_get(&collection, &key)?;
    let tag = [(header::ETAG, format!("\"{}\"", item.version))];
    if parameters.raw {
        // If somebody stored a web page as content, it must not run with an operator's rights.
        let headers = [
            (header::CONTENT_TYPE, item.content_type.to_string()),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff".into()),
            (header::CONTENT_SECURITY_POLICY, "sandbox".into()),
        ];
        return Ok((tag, headers, item.value).into_response());
    }
    Ok((tag, Json(view(collection, key, &item))).into_response())
}

async fn write<O: Operations>(
    State(node): Node<O>,
    named: Named,
    parameters: Result<Query<Parameters>, QueryRejection>,
    headers: HeaderMap,
    body: Result<Bytes, BytesRejection>,
) -> Answer<ContentWritten> {
    let (Path((collection, key)), Query(parameters)) = (named?, parameters?);
    let value = as_saved(body?);
    let put = PutContent {
        content_type: content_type(&headers, &value)?,
        value,
        expect: expected(&headers, &parameters)?,
    };
    let version = node.content_put(&collection, &key, put).await?;
    Ok(Json(ContentWritten {
        collection,
        key,
        version,
    }))
}

async fn delete<O: Operations>(
    State(node): Node<O>,
    named: Named,
    parameters: Result<Query<Parameters>, QueryRejection>,
    headers: HeaderMap,
) -> Answer<ContentWritten> {
    let (Path((collection, key)), Query(parameters)) = (named?, parameters?);
    let version = node
        .content_delete(&collection, &key, expected(&headers, &parameters)?)
        .await?;
    Ok(Json(ContentWritten {
        collection,
        key,
        version,
    }))
}

/// A value for people and scripts: JSON and text unchanged, everything else in base64.
fn view(collection: String, key: String, item: &Item) -> ContentItem {
    use base64::Engine;
    let json = JsonText::tree_of(&item.value);
    let (encoding, value) = match (json, std::str::from_utf8(&item.value)) {
        (Some(json), _) if *item.content_type == *JSON => ("json", json),
        (_, Ok(text)) => ("text", text.into()),
        (_, Err(_)) => {
            let base64 = base64::engine::general_purpose::STANDARD.encode(&item.value);
            ("base64", base64.into())
        }
    };
    ContentItem {
        collection,
        key,
        version: item.version,
        content_type: item.content_type.to_string(),
        encoding: encoding.into(),
        value,
        updated_at: item.updated_at_ms,
    }
}

/// Converts JSON that an editor saved with a byte-order mark or in UTF-16 to plain UTF-8. Everything else is unchanged.
fn as_saved(body: Bytes) -> Bytes {
    if !matches!(body[..], [0xef, 0xbb, 0xbf, ..] | [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) {
        return body;
    }
    match rookery_config::text::decode(&body) {
        Ok(text) if serde_json::from_str::<serde::de::IgnoredAny>(&text).is_ok() => text.into(),
        Ok(_) | Err(_) => body,
    }
}

/// The content type that the request declares or, if it declares none, the one that the body appears to have.
fn content_type(headers: &HeaderMap, body: &[u8]) -> Result<String, Refusal> {
    let declared = text(headers, header::CONTENT_TYPE)?.filter(|declared| *declared != DEFAULT_FORM);
    let is_json = || serde_json::from_slice::<serde::de::IgnoredAny>(body).is_ok();
    match declared {
        None if is_json() => Ok(JSON.into()),
        None => Ok(BYTES.into()),
        Some(declared) if declared.len() > CONTENT_TYPE_LEN_MAX => {
            let message = format!("a content type is at most {CONTENT_TYPE_LEN_MAX} bytes long");
            Err(Refusal::new(ErrorCode::BadMessage, message))
        }
        Some(declared) if declared == JSON || declared.starts_with("application/json;") => {
            if is_json() {
                return Ok(JSON.into());
            }
            Err(Refusal::new(
                ErrorCode::BadMessage,
                "the body is not the JSON that its content type says",
            ))
        }
        Some(declared) => Ok(declared.into()),
    }
}

/// The version that the caller expects: `?version=`, `If-Match: "7"`, or `If-None-Match: *` for none.
fn expected(headers: &HeaderMap, parameters: &Parameters) -> Result<Option<u64>, Refusal> {
    let wrong = |message| Refusal::new(ErrorCode::BadMessage, message);
    if parameters.version.is_some() {
        return Ok(parameters.version);
    }
    if let Some(none) = text(headers, header::IF_NONE_MATCH)? {
        return match none {
            "*" => Ok(Some(0)),
            _ => Err(wrong(
                "If-None-Match: only `*` is understood, for a value that must not exist",
            )),
        };
    }
    let Some(tag) = text(headers, header::IF_MATCH)? else {
        return Ok(None);
    };
    let version = tag.trim_matches('"').parse();
    version
        .map(Some)
        .map_err(|_| wrong("If-Match: the version of the value in quotes, as its ETag says it"))
}

fn text(headers: &HeaderMap, name: HeaderName) -> Result<Option<&str>, Refusal> {
    let value = headers.get(&name).map(|value| value.to_str());
    value
        .transpose()
        .map_err(|_| Refusal::new(ErrorCode::BadMessage, format!("the header {name} is not plain text")))
}
