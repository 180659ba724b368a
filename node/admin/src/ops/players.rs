//! `/v1/players`: finds and shows players, exports and erases them. `sanctions` has the routes that ban, mute and disconnect, and `data`
//! those of what is stored for a player. [`Players`] carries them out.

mod data;
mod passwords;
mod sanctions;
pub mod view;

use std::time::Duration;

use axum::Json;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::http::Method;
use axum::response::Response;
use rookery_protocol::PlayerId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_services::social::player_id;
use rookery_store::personal::{CREDENTIALS, ErasureCause, PASSWORD_EVENTS, SIGN_INS};
use rookery_store::{BadCursor, MatchKind, PlayerRow, Roster, Sanction, SanctionKind, Store};
use schemars::JsonSchema;
use serde::Deserialize;

use self::view::{
    CredentialView, Erased, LiveMatchView, PlaceView, PlayerPage, PlayerSummary, PlayerView, SanctionView, SessionView,
};
use super::api::{Api, Class, Route};
use super::failure::{Answer, Failure};
use super::operations::Operations;
use super::request::{Node, PAGE_LEN, PAGE_LEN_MAX};
use crate::players::{Players, stored};

/// How long one request spends on erasing a player before it answers.
const ERASE_FOR: Duration = Duration::from_secs(10);

type Id = Result<Path<String>, PathRejection>;

#[derive(Debug, Deserialize, JsonSchema)]
struct PlayerSearch {
    /// A player's id, or the beginning of a name, ignoring case. Without it the newest players come first.
    query: Option<String>,
    /// Lists only players under this sanction, the latest first. It cannot be combined with `query`.
    only: Option<Only>,
    cursor: Option<String>,
    limit: Option<u32>,
}

#[derive(Debug, Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(inline)]
enum Only {
    Banned,
    Muted,
}

/// The document of an export: the account's fields, and a list for each kind of data.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "the document is streamed")]
struct PlayerExport {
    player: PlayerId,
    name: String,
    created_at: u64,
    exported_at: u64,
}

/// A row of [`CREDENTIALS`].
#[derive(Deserialize)]
struct CredentialRow {
    kind: String,
    account: Option<String>,
    created_at: u64,
}

pub(super) fn api<O: Operations>() -> Api<O> {
    let list = Route::new(Method::GET, "/v1/players", Class::View, "Finds players");
    let show = Route::new(
        Method::GET,
        "/v1/players/{id}",
        Class::View,
        "A player's account, sessions and live matches",
    );
    let export = Route::new(
        Method::GET,
        "/v1/players/{id}/export",
        Class::Erase,
        "All that is stored of a player, as one document",
    );
    let erase = Route::new(Method::DELETE, "/v1/players/{id}", Class::Erase, "Erases a player");
    Api::new()
        .route(list.query::<PlayerSearch>().answer::<PlayerPage>(), self::list::<O>)
        .route(show.answer::<PlayerView>(), self::show::<O>)
        .route(export.answer::<PlayerExport>(), self::export::<O>)
        .route(erase.answer::<Erased>(), self::erase::<O>)
        .merge(data::api())
        .merge(passwords::api())
        .merge(sanctions::api())
}

async fn list<O: Operations>(
    State(node): Node<O>,
    search: Result<Query<PlayerSearch>, QueryRejection>,
) -> Answer<PlayerPage> {
    let (Query(search), store) = (search?, node.store()?);
    let query = search.query.as_deref().unwrap_or_default().trim();
    let roster = match (search.only, query.is_empty()) {
        (None, true) => Roster::Newest,
        (None, false) => Roster::Named(query),
        (Some(Only::Banned), true) => Roster::Under(SanctionKind::Ban),
        (Some(Only::Muted), true) => Roster::Under(SanctionKind::Mute),
        (Some(_), false) => return Err(bad("give either `only` or `query`").into()),
    };
    if let Ok(player) = query.parse()
        && let Some(row) = stored(store.player_row(player).await)?
    {
        let (players, cursor) = (vec![summary(row)], None);
        return Ok(Json(PlayerPage { players, cursor }));
    }
    if !query.is_empty() {
        // Finds the names of the last seconds too. A database that takes no writes is searched all the same.
        let _ = store.key_names().await;
    }
    let read = store.list_players(roster, search.cursor.as_deref(), page_len(search.limit));
    let page = stored(read.await)?.map_err(bad_cursor)?;
    Ok(Json(PlayerPage {
        players: page.rows.into_iter().map(summary).collect(),
        cursor: page.cursor,
    }))
}

async fn show<O: Operations>(State(node): Node<O>, id: Id) -> Answer<PlayerView> {
    let (players, player) = named(&*node, id)?;
    let (row, store) = (players.find(player).await?, players.store());
    let (credentials, _) = data::page::<CredentialRow>(store, (&CREDENTIALS, player), None, PAGE_LEN_MAX).await?;
    let (sign_ins, _) = data::page(store, (&SIGN_INS, player), None, PAGE_LEN).await?;
    let (password_events, _) = data::page(store, (&PASSWORD_EVENTS, player), None, PAGE_LEN).await?;
    let crate::players::Sessions {
        all: sessions,
        unanswered,
    } = players.sessions(player).await;
    let mut matches = stored(store.live_matches_with(player).await)?;
    // A seat reaches the store within seconds.
    let mut seated: Vec<_> = sessions.iter().flat_map(|(_, open)| open.matches.clone()).collect();
    let places = places(store, player).await?;
    seated.extend(places.iter().map(|place| place.id));
    // A zone outlives its visitors, so a seat of the past says nothing.
    matches.retain(|row| row.kind != MatchKind::Zone || seated.contains(&row.id));
    for id in seated {
        if matches.iter().all(|known| known.id != id) {
            matches.extend(stored(store.read_match(id).await)?.filter(|row| row.status.is_live()));
        }
    }
    let sessions = sessions.into_iter().map(|(node, open)| SessionView {
        session: open.session,
        node: node.to_string(),
        // An id begins with its time.
        opened_at: (open.session.to_u128() >> 80) as u64,
        matches: open.matches,
    });
    let matches = matches.into_iter().map(|row| LiveMatchView {
        id: row.id,
        owner: if row.is_sleeping() {
            String::new()
        } else {
            row.configuration.owner.name.to_string()
        },
        module: row.module,
        name: row.name,
        created_at: row.created_at_ms,
    });
    Ok(Json(PlayerView {
        summary: summary(row),
        guest: credentials.iter().all(|credential| credential.kind == "device"),
        credentials: credentials.into_iter().map(credential).collect(),
        sign_ins,
        password_events,
        sessions: sessions.collect(),
        matches: matches.collect(),
        places,
        unanswered,
    }))
}

/// The running zones that a player is in or is still leaving.
async fn places(store: &Store, player: PlayerId) -> Result<Vec<PlaceView>, Refusal> {
    let places = stored(store.places_of(player).await)?.into_iter().filter_map(|place| {
        let holder = place.holder.filter(|holder| holder.is_live)?;
        let zone = holder.name.split_once('/').map_or(&*holder.name, |(_, zone)| zone);
        Some(PlaceView {
            world: place.world,
            zone: zone.to_owned(),
            id: holder.id,
        })
    });
    Ok(places.collect())
}

async fn export<O: Operations>(State(node): Node<O>, id: Id) -> Result<Response, Failure> {
    let (players, player) = named(&*node, id)?;
    Ok(players.export(player, crate::players::export::Reader::Operator).await?)
}

async fn erase<O: Operations>(State(node): Node<O>, id: Id) -> Answer<Erased> {
    let (players, player) = named(&*node, id)?;
    let (progress, unanswered) = players.erase(player, ErasureCause::Operator, ERASE_FOR).await?;
    Ok(Json(Erased {
        player,
        done: progress.is_done,
        removed: progress.removed,
        unanswered,
    }))
}

/// Parses the player id in the path, and returns it with the node's `Players` service.
fn named<O: Operations>(node: &O, id: Id) -> Result<(&Players, PlayerId), Failure> {
    let player = player_id(&id?)?;
    Ok((node.players()?, player))
}

fn summary(row: PlayerRow) -> PlayerSummary {
    PlayerSummary {
        player: row.id,
        name: row.name,
        created_at: row.created_at_ms,
        seen_at: row.seen_at_ms,
        ban: row.ban.map(sanction),
        mute: row.mute.map(sanction),
    }
}

fn sanction((sanction, at): (Sanction, u64)) -> SanctionView {
    SanctionView {
        reason: sanction.reason,
        until: sanction.until_ms,
        author: sanction.author,
        at,
    }
}

fn credential(row: CredentialRow) -> CredentialView {
    let external = row.account.as_deref().filter(|_| row.kind == "external");
    let (provider, subject) = external.and_then(|account| account.split_once(' ')).unzip();
    CredentialView {
        provider: provider.map(str::to_owned),
        subject: subject.or(row.account.as_deref()).map(str::to_owned),
        kind: row.kind,
        created_at: row.created_at,
    }
}

fn page_len(limit: Option<u32>) -> u32 {
    limit.unwrap_or(PAGE_LEN).clamp(1, PAGE_LEN_MAX)
}

fn bad(message: impl Into<String>) -> Refusal {
    Refusal::new(ErrorCode::BadMessage, message)
}

fn bad_cursor(_: BadCursor) -> Refusal {
    bad("cursor: not one of this list")
}
