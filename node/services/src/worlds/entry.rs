//! Gives a client a new seat in a world. This is the only path to one, both for `world.enter` and for a join that a zone has redirected
//! here.
//!
//! It reads the player's place (the database row that says which zone holds them), calls the world's gate function, and joins with the
//! version of the row that it read. The zone then claims the place. That fails if the player has been in the world meanwhile, and the entry
//! starts over. A player who already has a seat is returned to it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rookery_backend::Backend;
use rookery_base::share;
use rookery_boxed::boxed;
use rookery_config::World;
use rookery_executor::player_search::Answer;
use rookery_hosting::modules::unavailable;
use rookery_protocol::MatchId;
use rookery_protocol::client::{JoinRole, Payload, PayloadCodec, ResumedMatch};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::Standing;
use rookery_protocol::peer::admission::{PlaceTicket, aborted, zone_that_needs_place};
use rookery_session::Session;
use rookery_session::link::{JoinOptions, SeatRequest};
use rookery_session::listener::Listener;
use tokio::sync::oneshot;

use super::overview::name;
use super::{CACHED_FOR, RETRY_MS, Worlds, not_online};

/// How long entering a world is retried while the player's previous or target zone is not ready. Clients wait longer for an answer.
const ENTERED_WITHIN: Duration = Duration::from_secs(8);

/// The first pause before retrying to enter a world, about the time of a `leave` with its database write. It doubles up to `PAUSE_MAX`.
const PAUSE_FIRST: Duration = Duration::from_millis(4);
const PAUSE_MAX: Duration = Duration::from_millis(250);

/// A client's request for a seat in a world.
struct Entry<'a> {
    session: &'a Arc<Session>,
    id: Option<i64>,
    options: &'a JoinOptions,
    world: &'a str,
    /// The zone that the client asked for, if it named one.
    zone: Option<&'a str>,
    joined: Option<MatchId>,
}

/// Where a player is in a world.
enum Whereabouts {
    /// The player has a seat in the zone with this match id and short name.
    Seated(MatchId, String),
    Nowhere(PlaceTicket),
}

/// Why an attempt to enter a world gave no seat.
enum Unseated {
    Refused(Refusal),
    /// A retry may succeed. If time runs out, the client gets this refusal.
    NotYet(Refusal),
}

impl From<Refusal> for Unseated {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

#[boxed]
impl Worlds {
    /// Seats a player in a world. They return to a seat that they already have. Otherwise they go to the zone that the world's gate
    /// function chooses, else to the named zone, else to the world's entry zone.
    pub(super) async fn enter(
        &self,
        backend: &Arc<Backend>,
        (session, id): (Arc<Session>, Option<i64>),
        (world, zone): (&str, Option<&str>),
        ctx: Payload,
    ) -> Result<(), Refusal> {
        let has_zone = |rules: &World| zone.is_none_or(|zone| exists(rules, zone));
        let is_known = self.context.game_settings().worlds.get(world).is_some_and(has_zone);
        if !is_known && !self.context.catch_up_game_settings().await {
            return Err(Refusal::new(ErrorCode::Unavailable, "the worlds cannot be read now"));
        }
        match self.context.game_settings().worlds.get(world) {
            Some(rules) if has_zone(rules) => {}
            Some(_) => return Err(no_zone(world, zone.unwrap_or_default())),
            None => {
                return Err(Refusal::new(
                    ErrorCode::WorldNotFound,
                    format!("there is no world {world}"),
                ));
            }
        }
        self.open(world).await?;
        let options = JoinOptions {
            role: JoinRole::Player,
            ctx: ctx.into(),
            moved_from: None,
            returning: None,
            password: None,
            via: None,
            place: None,
        };
        let entry = Entry {
            session: &session,
            id,
            options: &options,
            world,
            zone,
            joined: None,
        };
        self.seat(backend, &entry).await.map(drop)
    }

    /// Answers a join of the zone with this id and full name.
    pub(crate) async fn enter_zone(
        &self,
        backend: &Arc<Backend>,
        request: SeatRequest<Session>,
        match_id: MatchId,
        name: &str,
    ) {
        let (world, zone) = name.split_once('/').unwrap_or_default();
        let entry = Entry {
            session: &request.session,
            id: request.id,
            options: &request.options,
            world,
            zone: Some(zone),
            joined: Some(match_id),
        };
        match self.seat(backend, &entry).await {
            // The caller may have stopped waiting.
            Ok(seat) => drop(request.reply.map(|reply| reply.send(Ok(seat)))),
            Err(refusal) => request.refuse(match_id, share::explain(refusal)),
        }
    }

    async fn seat(&self, backend: &Arc<Backend>, entry: &Entry<'_>) -> Result<ResumedMatch, Refusal> {
        let (until, mut pause) = (Instant::now() + ENTERED_WITHIN, PAUSE_FIRST);
        loop {
            match self.try_to_seat(backend, entry).await {
                Ok(seat) => return Ok(seat),
                Err(Unseated::Refused(refusal)) => return Err(refusal),
                Err(Unseated::NotYet(refusal)) if Instant::now() >= until => return Err(refusal),
                Err(Unseated::NotYet(_)) => tokio::time::sleep(pause).await,
            }
            if entry.session.is_closed() || entry.session.has_aborted(entry.id) {
                return Err(aborted());
            }
            pause = PAUSE_MAX.min(pause * 2);
        }
    }

    async fn try_to_seat(&self, backend: &Arc<Backend>, entry: &Entry<'_>) -> Result<ResumedMatch, Unseated> {
        let (settings, removed) = (self.context.game_settings(), World::default());
        let rules = settings.worlds.get(entry.world).unwrap_or(&removed);
        let gate = self.gate_of(rules).await?;
        let ticket = match self.whereabouts(entry).await? {
            Whereabouts::Nowhere(ticket) => ticket,
            Whereabouts::Seated(match_id, zone) => {
                // A client that comes back to a zone has not chosen it.
                if entry.zone.is_some_and(|asked| asked != zone) && entry.options.returning.is_none() {
                    let message = format!("the player is in zone {zone} of this world; leave it first");
                    let refusal = Refusal::new(ErrorCode::MatchTooMany, message).with("zone", zone);
                    return Err(refusal.with("match", match_id.to_string()).into());
                }
                return join(entry, match_id, PlaceTicket::Unread, entry.options.clone()).await;
            }
        };
        let (mut options, mut named) = (entry.options.clone(), None);
        if let Some((module, codec)) = gate {
            let (asked, exists) = ((entry.world, entry.zone), |zone: &str| exists(rules, zone));
            let entrance = backend.gate_enter(entry.session, (&module, codec), asked, options.ctx, &exists);
            let entrance = entrance.await?;
            (named, options.ctx) = (entrance.zone, entrance.data);
        }
        let match_id = match self.target_of(entry, rules, named.as_deref()).await {
            // Otherwise a player who has left the world in a dungeon could not return while others play in theirs.
            Err(Unseated::Refused(refusal)) if refusal.code == ErrorCode::MatchTooMany => {
                self.target_of(entry, rules, rules.entry_zone()).await?
            }
            found => found?,
        };
        join(entry, match_id, ticket, options).await
    }

    /// The name and codec of the module that has the world's `enter` gate function, if there is one.
    async fn gate_of(&self, rules: &World) -> Result<Option<(String, PayloadCodec)>, Refusal> {
        let Some(zone) = rules.entry_zone().and_then(|zone| rules.zones.get(zone)) else {
            return Ok(None);
        };
        let published = self.matches.modules().resolve(&zone.module).await?;
        Ok((published.manifest.has_gate("enter")).then(|| (zone.module.clone(), published.manifest.codec)))
    }

    /// Looks up whether the player already has a seat in this world, from the database row that says which zone holds them.
    async fn whereabouts(&self, entry: &Entry<'_>) -> Result<Whereabouts, Unseated> {
        let (store, player) = (self.context.store(), entry.session.player());
        let place = store.place_of(player, entry.world).await;
        let place = place.map_err(|error| unavailable(&error))?;
        let version = place.as_ref().map_or(0, |place| place.version);
        let Some(holder) = place.and_then(|place| place.holder).filter(|holder| holder.is_live) else {
            return Ok(Whereabouts::Nowhere(PlaceTicket::Free { version }));
        };
        let zone = holder.name.split_once('/').map_or("", |(_, zone)| zone);
        let why = match entry.session.hub().standing(holder.id, player).await {
            Answer::Standing(Standing::Seated) => return Ok(Whereabouts::Seated(holder.id, zone.to_owned())),
            Answer::Standing(Standing::OnTheWay | Standing::Went(_)) => "is on the way from",
            Answer::Standing(Standing::Unknown) | Answer::Over => "has not finished leaving",
            Answer::NoAnswer | Answer::NoOwner => "waits for",
        };
        Err(not_yet(format!("the player {why} zone {zone}")))
    }

    /// Finds the match of the zone that seats a new player. An on-demand zone is created only if the world's gate has `named` it.
    async fn target_of(&self, entry: &Entry<'_>, rules: &World, named: Option<&str>) -> Result<MatchId, Unseated> {
        if let Some(joined) = entry.joined.filter(|_| named.is_none()) {
            return Ok(joined);
        }
        let zone = named.or(entry.zone).or(rules.entry_zone()).unwrap_or_default();
        let full_name = name(entry.world, zone);
        let row = self.context.store().get_match(&full_name).await;
        // A match may have claimed the name before the world had this zone.
        if let Some(row) = row
            .map_err(|error| unavailable(&error))?
            .filter(|row| row.kind == rookery_store::MatchKind::Zone)
        {
            return Ok(row.id);
        }
        if rules.has_standing(zone) {
            let worlds = self.overview(CACHED_FOR).await?;
            let zones = worlds
                .iter()
                .filter(|found| found.world == entry.world)
                .flat_map(|found| &found.zones);
            let why = zones
                .filter(|found| found.zone == zone)
                .find_map(|found| found.why.as_deref());
            return Err(not_online(
                entry.world,
                &format!("zone {zone}: {}", why.unwrap_or("it is not there")),
            )
            .into());
        }
        let summoned = match named {
            Some(_) => self.matches.summon_zone(&full_name).await?,
            None => None,
        };
        Ok(summoned.ok_or_else(|| no_zone(entry.world, zone))?)
    }
}

/// Asks a zone for the seat.
async fn join(
    entry: &Entry<'_>,
    match_id: MatchId,
    ticket: PlaceTicket,
    options: JoinOptions,
) -> Result<ResumedMatch, Unseated> {
    let (reply, seated) = oneshot::channel();
    let is_asked = entry.joined == Some(match_id);
    let request = SeatRequest {
        session: Arc::clone(entry.session),
        id: entry.id,
        options: JoinOptions {
            place: Some(ticket),
            returning: options.returning.filter(|_| is_asked),
            ..options
        },
        reply: Some(reply),
    };
    let seated = match entry.session.hub().join(&match_id.to_string(), request).await {
        Ok(()) => seated.await.unwrap_or_else(|_| Err(aborted())),
        Err(refusal) => Err(refusal),
    };
    seated.map_err(|refusal| match zone_that_needs_place(&refusal) {
        Some(zone) => not_yet(format!("zone {zone} cannot seat the player now")),
        // A zone that has just ended is made again.
        None if refusal.details.get("status").is_some() && !is_asked => Unseated::NotYet(refusal),
        None => Unseated::Refused(refusal),
    })
}

/// Whether the world has this zone, or may have it on demand.
fn exists(rules: &World, zone: &str) -> bool {
    rules.has_standing(zone) || rules.pattern_of(zone).is_some()
}

fn no_zone(world: &str, zone: &str) -> Refusal {
    Refusal::new(ErrorCode::WorldNotFound, format!("world {world} has no zone {zone}"))
}

fn not_yet(message: String) -> Unseated {
    Unseated::NotYet(Refusal::new(ErrorCode::Unavailable, message).with("retry_ms", RETRY_MS))
}
