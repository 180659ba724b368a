//! Handles the `replay.*` requests. Opening a recording gives the connection a pass, which stores the answer of the game's gate. All other
//! rules are checked for each clip that is read.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rookery_backend::gates::Seats;
use rookery_base::share;
use rookery_boxed::boxed;
use rookery_hosting::modules::unavailable;
use rookery_protocol::client::{Payload, ReplayMessage, ReplayRequest, Role, ServerMessage};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::{PeerAnswer, PeerRequest};
use rookery_protocol::{MatchId, Seat, SessionId};
use rookery_session::Session;
use rookery_session::listener::Listener;
use rookery_store::MatchRow;

use crate::access::{AUDIENCE, Access, seats_of};
use crate::background::{busy, try_again};
use crate::replays::{Clip, TURN_WITHIN, Wanted};
use crate::shelf::GATE;
use crate::{Watching, gate, link};

const PASS_FOR: Duration = Duration::from_secs(600);

/// The maximum number of replay passes (stored permissions for opened recordings) of one session. The oldest is dropped first.
const PASSES_MAX: usize = 8;

const ASK_WITHIN: Duration = Duration::from_secs(2);

pub(crate) type Passes = Mutex<HashMap<SessionId, Vec<Pass>>>;

#[derive(Clone)]
pub(crate) struct Pass {
    link: MatchId,
    match_id: MatchId,
    granted: Seats,
    own: Vec<Seat>,
    /// The viewer has played in the match, or is expected there.
    is_player: bool,
    given: Instant,
}

#[boxed]
impl Watching {
    /// Serves a request, and sends its answer.
    ///
    /// # Errors
    /// The refusals that [`ReplayRequest`] names.
    pub async fn replay(
        self: Arc<Self>,
        session: Arc<Session>,
        id: Option<i64>,
        request: ReplayRequest,
    ) -> Result<Option<ServerMessage>, Refusal> {
        let _place = (tokio::time::timeout(TURN_WITHIN, self.replaying.take()).await).map_err(|_| busy())?;
        share::begin().await?;
        let answer = match request {
            ReplayRequest::Open { target, password, data } => self.open(&session, &target, password, data).await?,
            ReplayRequest::Read {
                target,
                seat,
                from,
                until,
                cursor,
            } => {
                let seat = seat.unwrap_or(AUDIENCE);
                self.read(
                    &session,
                    link::parse(&target)?,
                    Wanted {
                        seat,
                        from,
                        until,
                        cursor,
                    },
                )
                .await?
            }
        };
        (session.outbox()).write_clip(ServerMessage::Replay(answer).encode(id, session.encoding()));
        Ok(None)
    }

    async fn open(
        &self,
        session: &Session,
        target: &str,
        password: Option<String>,
        data: Payload,
    ) -> Result<ReplayMessage, Refusal> {
        let (hub, player) = (session.hub(), session.player());
        let row = link::find(hub, target).await?;
        let recorded = self.shelf.get(hub, row.id, Some(&row)).await?;
        let (row, link, running) = (&recorded.row, link::link_of(row.id), recorded.row.status.is_live());
        let mut roster = recorded.roster(&self.replays).await?;
        let cast = recorded.cast.iter().chain(&roster.players);
        let cast: BTreeMap<_, _> = cast.map(|member| (member.seat, member.clone())).collect();
        roster.players = cast.into_values().collect();
        let own = seats_of(player, &roster.players);
        if own.is_empty() {
            hub.unlock(session, row, password).await?;
        }
        let pass = Pass {
            link,
            match_id: row.id,
            granted: gate::ask(&self.backend, GATE, (session, data), (row, &roster)).await?,
            is_player: !own.is_empty() || roster.expected.contains(&player),
            own,
            given: Instant::now(),
        };
        if running && pass.own.is_empty() && self.is_seated(row, session).await? {
            return Err(try_again("the recording does not have the player's own seat yet"));
        }
        let access = Access::new(pass.granted.clone(), pass.own.clone(), running && pass.is_player);
        let seat = access.first_view();
        access.check(seat)?;
        let (start, end) = recorded.times()?;
        let mut players = match recorded.delay_ms {
            0 => roster.players,
            _ => recorded.whole.cast_until(end),
        };
        players.retain(|member| access.check(member.seat).is_ok());
        players.drain(..players.len().saturating_sub(gate::PLAYERS_MAX));
        let marks = hub.context().store().recording_marks(row.id).await;
        let mut marks = marks.map_err(|error| unavailable(&error))?;
        // Without a delay a mark may be ahead of the recording, which follows within seconds.
        marks.retain(|mark| mark.at <= end || running && recorded.delay_ms == 0);
        self.keep_pass(session, pass);
        Ok(ReplayMessage::Opened {
            link,
            seat,
            players,
            marks,
            start,
            end,
            running,
            partial: recorded.is_partial(),
        })
    }

    async fn read(&self, session: &Session, link: MatchId, mut wanted: Wanted) -> Result<ReplayMessage, Refusal> {
        let is_valid = |pass: &&Pass| pass.link == link && pass.given.elapsed() < PASS_FOR;
        let pass = (self.passes.lock().get(&session.id())).and_then(|passes| passes.iter().find(is_valid).cloned());
        let mut pass =
            pass.ok_or_else(|| Refusal::new(ErrorCode::MatchNotJoined, "open the recording first, or again"))?;
        let recorded = self.shelf.get(session.hub(), pass.match_id, None).await?;
        let (row, player, running) = (&recorded.row, session.player(), recorded.row.status.is_live());
        // After a take-over another player may have a seat whose join was taken back.
        (pass.own).retain(|seat| recorded.cast.iter().all(|member| member.seat != *seat));
        pass.own.extend(seats_of(player, &recorded.cast));
        let is_playing = running && (pass.is_player || !pass.own.is_empty() || self.is_seated(row, session).await?);
        Access::new(pass.granted, pass.own, is_playing).check(wanted.seat)?;
        let (_, end) = recorded.times()?;
        (wanted.from, wanted.until) = (wanted.from.min(end), wanted.until.min(end));
        let Clip { data, until, cursor } = self.replays.clip(row, &recorded.whole, wanted).await?;
        Ok(ReplayMessage::Clip {
            data,
            until,
            cursor,
            end,
            running,
        })
    }

    /// Returns whether the session's player has a seat in a live match. It asks the owner's index of seats, because the recording is some
    /// seconds behind and may have stopped.
    async fn is_seated(&self, row: &MatchRow, session: &Session) -> Result<bool, Refusal> {
        let player = session.player();
        let unknown = || try_again("the match's node does not say who plays in it");
        if row.is_sleeping() {
            let read = session.hub().context().store().read_sleepers(&[row.id]).await;
            if let Some(sleeper) = read.map_err(|error| unavailable(&error))?.pop() {
                return Ok(sleeper.players.contains(&player));
            }
        }
        // The index does not have a match that has fallen asleep since this row was read, or is still waking.
        if session.hub().matches().may_sleep(row).await {
            let asking = tokio::time::timeout(ASK_WITHIN, session.hub().seat_in(row.clone(), player));
            let seat = asking.await.map_err(|_| unknown())??;
            return Ok(seat.is_some_and(|seat| seat.hold.role == Role::Player));
        }
        let request = PeerRequest::Seats { players: vec![player] };
        match self
            .peers
            .ask(&row.configuration.owner.name, &request, ASK_WITHIN)
            .await
        {
            Ok(PeerAnswer::Seats(survey)) => {
                Ok((survey.seats.iter()).any(|seat| seat.target == row.id && seat.hold.role == Role::Player))
            }
            _ => Err(unknown()),
        }
    }

    fn keep_pass(&self, session: &Session, pass: Pass) {
        let mut passes = self.passes.lock();
        if !session.is_closed() {
            let passes = passes.entry(session.id()).or_default();
            passes.retain(|other| other.link != pass.link);
            passes.push(pass);
            passes.drain(..passes.len().saturating_sub(PASSES_MAX));
        }
    }
}
