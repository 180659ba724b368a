//! The routes that read a player's values, counters, scores and chat lines, and that edit their values.

use axum::Json;
use axum::body::Bytes;
use axum::extract::rejection::{BytesRejection, QueryRejection};
use axum::extract::{Query, State};
use axum::http::Method;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use rookery_protocol::PlayerId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_services::keys;
use rookery_store::op::check_text;
use rookery_store::personal::{CHAT, COUNTERS, Listing, SCORES, STORAGE};
use rookery_store::{Expect, Store, ValueKey, ValueWrite, WriteOutcome};
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::view::{
    ChannelLine, ChannelLines, PlaceView, PlayerCounters, PlayerLines, PlayerScores, PlayerValueDeleted,
    PlayerValueStored, PlayerValues, PutPlayerValue,
};
use super::{Id, bad, bad_cursor, named, page_len, places};
use crate::ops::api::{Api, Class, Route};
use crate::ops::failure::{Answer, Failure};
use crate::ops::operations::Operations;
use crate::ops::request::{Node, read};
use crate::players::{Players, stored};

/// The highest number that the database takes.
const NUMBER_MAX: u64 = i64::MAX as u64;

#[derive(Debug, Deserialize, JsonSchema)]
struct Paging {
    cursor: Option<String>,
    limit: Option<u32>,
}

/// Identifies one stored value. An unknown parameter is refused: ignoring a misspelt `version` would delete unconditionally.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ValueName {
    /// A module or its namespace; empty for the player's own values.
    #[serde(default)]
    module: String,
    collection: String,
    key: String,
    /// The version that the value must have.
    version: Option<String>,
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Surroundings {
    /// The chat channel, as it is named in the list of a player's lines.
    channel: String,
    /// The number of the chat line to center the page on. Without it the latest lines are read.
    around: Option<u64>,
    limit: Option<u32>,
}

type Paged = Result<Query<Paging>, QueryRejection>;

pub(super) fn api<O: Operations>() -> Api<O> {
    const VALUES: &str = "/v1/players/{id}/storage";
    let get = |path, summary| Route::new(Method::GET, path, Class::View, summary).query::<Paging>();
    let put = Route::new(Method::PUT, VALUES, Class::Moderate, "Stores a value of a player");
    let delete = Route::new(Method::DELETE, VALUES, Class::Moderate, "Deletes a value of a player");
    let channel = Route::new(Method::GET, "/v1/chat", Class::View, "Lines of a channel");
    Api::new()
        .route(get(VALUES, "A player's values").answer::<PlayerValues>(), values::<O>)
        .route(
            put.body::<PutPlayerValue>().answer::<PlayerValueStored>(),
            put_value::<O>,
        )
        .route(
            delete.query::<ValueName>().answer::<PlayerValueDeleted>(),
            delete_value::<O>,
        )
        .route(
            get("/v1/players/{id}/counters", "A player's counters").answer::<PlayerCounters>(),
            counters::<O>,
        )
        .route(
            get("/v1/players/{id}/scores", "A player's scores").answer::<PlayerScores>(),
            scores::<O>,
        )
        .route(
            get("/v1/players/{id}/chat", "A player's own chat lines").answer::<PlayerLines>(),
            lines::<O>,
        )
        .route(
            channel.query::<Surroundings>().answer::<ChannelLines>(),
            channel_lines::<O>,
        )
}

/// Reads one page of a player's rows. Also returns the cursor for the next page, if this one is full.
pub(super) async fn page<T: DeserializeOwned>(
    store: &Store,
    (listing, player): (&Listing, PlayerId),
    cursor: Option<&str>,
    limit: u32,
) -> Result<(Vec<T>, Option<String>), Refusal> {
    let page = stored(store.personal_page((listing, player), cursor, limit).await)?.map_err(bad_cursor)?;
    let rows: Result<Vec<T>, _> = page.rows.iter().map(|row| serde_json::from_str(row)).collect();
    let rows = rows.map_err(|error| Refusal::new(ErrorCode::Internal, format!("a row cannot be read: {error}")))?;
    let is_full = rows.len() == limit.min(listing.page_len_max) as usize;
    Ok((rows, page.cursor.filter(|_| is_full)))
}

async fn listed<O: Operations, T: DeserializeOwned>(
    node: &O,
    listing: &Listing,
    id: Id,
    paging: Paged,
) -> Result<(Vec<T>, Option<String>), Failure> {
    let ((players, player), Query(paging)) = (named(node, id)?, paging?);
    players.find(player).await?;
    let limit = page_len(paging.limit);
    Ok(page(players.store(), (listing, player), paging.cursor.as_deref(), limit).await?)
}

async fn values<O: Operations>(State(node): Node<O>, id: Id, paging: Paged) -> Answer<PlayerValues> {
    let (values, cursor) = listed(&*node, &STORAGE, id, paging).await?;
    Ok(Json(PlayerValues { values, cursor }))
}

async fn counters<O: Operations>(State(node): Node<O>, id: Id, paging: Paged) -> Answer<PlayerCounters> {
    let (counters, cursor) = listed(&*node, &COUNTERS, id, paging).await?;
    Ok(Json(PlayerCounters { counters, cursor }))
}

async fn scores<O: Operations>(State(node): Node<O>, id: Id, paging: Paged) -> Answer<PlayerScores> {
    let (scores, cursor) = listed(&*node, &SCORES, id, paging).await?;
    Ok(Json(PlayerScores { scores, cursor }))
}

async fn lines<O: Operations>(State(node): Node<O>, id: Id, paging: Paged) -> Answer<PlayerLines> {
    let (lines, cursor) = listed(&*node, &CHAT, id, paging).await?;
    Ok(Json(PlayerLines { lines, cursor }))
}

async fn channel_lines<O: Operations>(
    State(node): Node<O>,
    request: Result<Query<Surroundings>, QueryRejection>,
) -> Answer<ChannelLines> {
    let (Query(request), store) = (request?, node.store()?);
    let (channel, limit) = (&request.channel, page_len(request.limit));
    let around = request.around.unwrap_or(NUMBER_MAX).min(NUMBER_MAX);
    let later = request.around.map_or(0, |_| limit.div_ceil(2));
    let later = stored(
        store
            .lines_between(channel, around.saturating_sub(1), NUMBER_MAX, later)
            .await,
    )?;
    let mut lines = stored(store.lines_before(channel, around, limit - later.len() as u32).await)?;
    lines.extend(later);
    let senders: Vec<&str> = lines.iter().map(|line| &*line.from).collect();
    let names = stored(store.player_names(&senders).await)?;
    let lines = lines.iter().map(|line| ChannelLine {
        message: line.message,
        from: line.from.to_string(),
        name: names.get(&*line.from).cloned(),
        text: line.text.to_string(),
        at: line.at,
    });
    Ok(Json(ChannelLines { lines: lines.collect() }))
}

async fn put_value<O: Operations>(
    State(node): Node<O>,
    id: Id,
    body: Result<Bytes, BytesRejection>,
) -> Answer<PlayerValueStored> {
    let (players, player) = named(&*node, id)?;
    let put: PutPlayerValue = read(body)?;
    let value = match (put.value, put.value_base64) {
        (Some(json), None) => json.as_str().as_bytes().to_vec(),
        (None, Some(_)) if put.module.is_empty() => return Err(bad("a player's own values are JSON").into()),
        (None, Some(text)) => (BASE64_STANDARD.decode(text)).map_err(|error| bad(format!("value_base64: {error}")))?,
        (None, None) | (Some(_), Some(_)) => return Err(bad("give either `value` or `value_base64`").into()),
    };
    let limit = players.context().config().limits.storage_value.as_usize();
    if put.module.is_empty() && value.len() > limit {
        let message = format!("a player's own value is at most {limit} bytes of JSON (limits.storage_value)");
        return Err(Refusal::new(ErrorCode::StorageTooLarge, message).into());
    }
    let name = ValueName {
        module: put.module,
        collection: put.collection,
        key: put.key,
        version: put.version,
    };
    Ok(Json(write_and_warn(players, player, name, Some(value.into())).await?))
}

async fn delete_value<O: Operations>(
    State(node): Node<O>,
    id: Id,
    name: Result<Query<ValueName>, QueryRejection>,
) -> Answer<PlayerValueDeleted> {
    let ((players, player), Query(name)) = (named(&*node, id)?, name?);
    let PlayerValueStored { warnings, .. } = write_and_warn(players, player, name, None).await?;
    Ok(Json(PlayerValueDeleted { warnings }))
}

/// Stores or deletes a value, and warns of each zone that may have an older copy of it.
async fn write_and_warn(
    players: &Players,
    player: PlayerId,
    name: ValueName,
    value: Option<Bytes>,
) -> Result<PlayerValueStored, Refusal> {
    let mut held = places(players.store(), player).await?;
    let version = write(players, player, name, value).await?;
    if held.is_empty() {
        // The player may have entered meanwhile. The value is written, so a failed read is no error.
        held = places(players.store(), player).await.unwrap_or_default();
    }
    let warning = |PlaceView { world, zone, .. }| {
        format!(
            "the player is in the zone {world}/{zone}, whose next write may overwrite this change; \
             disconnect them, wait until they are in no zone, and make the change again"
        )
    };
    let warnings = held.into_iter().map(warning).collect();
    Ok(PlayerValueStored { version, warnings })
}

/// Stores or deletes a player's value, and returns its new version. An absent value has the empty version.
async fn write(players: &Players, player: PlayerId, name: ValueName, value: Option<Bytes>) -> Result<String, Refusal> {
    let store = players.store();
    let module = Some(players.context().namespace(&name.module)).filter(|module| !module.is_empty());
    match &module {
        None => keys::check(&name.collection, &name.key)?,
        Some(module) => {
            for (what, text) in [
                ("a module", module),
                ("a collection", &name.collection),
                ("a key", &name.key),
            ] {
                check_text(what, text, 1..=512).map_err(|rejection| bad(rejection.message))?;
            }
        }
    }
    players.find(player).await?;
    let key = ValueKey {
        module,
        owner: Some(player),
        collection: name.collection,
        key: name.key,
    };
    let write = ValueWrite {
        key: key.clone(),
        value,
        expect: match name.version {
            None => Expect::Anything,
            Some(version) if version.is_empty() => Expect::Absent,
            Some(version) => Expect::Version(version),
        },
        effect: None,
        owned_max: None,
    };
    match stored(store.write_value(write).await)? {
        Ok(WriteOutcome::Stored { version }) => Ok(version),
        Ok(WriteOutcome::Deleted) => Ok(String::new()),
        Ok(WriteOutcome::NotFound) => Err(Refusal::new(ErrorCode::StorageNotFound, "there is no such value")),
        Ok(WriteOutcome::Conflict | WriteOutcome::TooMany { .. }) | Err(_) => {
            let present = stored(store.read_value(&key).await)?.map(|row| row.version);
            let refusal = Refusal::new(ErrorCode::StorageConflict, "the value has changed: read it again");
            Err(refusal.with("version", present.unwrap_or_default()))
        }
    }
}
