//! Holds one watched match on this node (a show). It subscribes to the owner's stream, relays it to watchers, and admits new ones.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rookery_backend::gates::Seats;
use rookery_hosting::locate::Located;
use rookery_protocol::client::{ServerMessage, WatchMessage};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::audience::{Roster, STREAM};
use rookery_protocol::peer::{DownFrame, Over, UpBody};
use rookery_protocol::{MatchId, NodeLife, PlayerId, Seat};
use rookery_session::Session;
use rookery_session::hub::Hub;
use rookery_session::link::{Uplink, over};
use rookery_session::listener::Listener;
use rookery_store::{MatchRow, MatchStatus};
use tokio::sync::oneshot::{self, error::TryRecvError};

use super::crowd::Crowd;
use super::feed::Feed;
use crate::access::{Access, seats_of};
use crate::background::busy;
use crate::link::link_of;
use crate::stage::{Stage, end_of};

/// How long a match's subscription is kept without watchers, for a viewer who is waiting for the game's gate or reloading the page.
const KEPT_FOR_MS: u64 = 10_000;

pub(crate) type Reply<T> = oneshot::Sender<Result<T, Refusal>>;

/// A new watcher whom the game's `watch` gate has admitted.
pub(crate) struct Entrant {
    pub(crate) session: Arc<Session>,
    /// The id of the client's request, for the response.
    pub(crate) id: Option<i64>,
    pub(crate) view: Option<Seat>,
    pub(crate) granted: Seats,
}

pub(super) struct Show {
    hub: Arc<Hub>,
    match_id: MatchId,
    module: Arc<str>,
    /// The player whose request started this node's subscription to the match.
    pub(super) opener: PlayerId,
    /// The watching delay of the module's newest version. It is read again with each renewal of the subscription.
    pub(super) newest_delay_ms: Arc<AtomicU64>,
    /// The watching delay that applied to the last update sent to watchers.
    delay_ms: u64,
    pub(super) feed: Feed,
    /// The match's watchers on this node. `None` until the owner has answered.
    pub(super) crowd: Option<Crowd>,
    /// The replies of requests that wait for the match's roster.
    asking: Vec<Reply<Arc<Roster>>>,
    lookup: Option<oneshot::Receiver<Located>>,
    next_clip_ms: u64,
    kept_until_ms: u64,
    was_full: bool,
}

pub(super) fn closed(end: &Over) -> Refusal {
    match end {
        Over::Ended { result, .. } => over(MatchStatus::Ended, result),
        Over::Failed { .. } => over(MatchStatus::Failed, &[]),
        Over::Lost => over(MatchStatus::Lost, &[]),
    }
}

impl Show {
    pub(super) fn new(now_ms: u64, opener: &Session, row: &MatchRow) -> Self {
        Self {
            hub: Arc::clone(opener.hub()),
            module: row.module.as_str().into(),
            opener: opener.player(),
            newest_delay_ms: Arc::default(),
            delay_ms: u64::MAX,
            match_id: row.id,
            feed: Feed::new(now_ms, row.configuration.owner.clone(), row.configuration.epoch),
            crowd: None,
            asking: Vec::new(),
            lookup: None,
            next_clip_ms: 0,
            kept_until_ms: 0,
            was_full: false,
        }
    }

    pub(super) fn watchers(&self) -> u32 {
        self.crowd.as_ref().map_or(0, Crowd::size)
    }

    pub(super) fn ask_roster(&mut self, now_ms: u64, reply: Reply<Arc<Roster>>) {
        self.kept_until_ms = now_ms + KEPT_FOR_MS;
        self.asking.push(reply);
    }

    pub(super) fn receive(&mut self, arrived_ms: u64, from: &NodeLife, frame: DownFrame) {
        let before = self.feed.roster.clone();
        self.feed.receive(arrived_ms, from, frame);
        if let Some(roster) = self
            .feed
            .roster
            .as_ref()
            .filter(|now| before.is_none_or(|before| !Arc::ptr_eq(&before, now)))
        {
            let stage = || Stage::new(link_of(self.match_id), roster.head.clone());
            self.crowd
                .get_or_insert_with(|| Crowd::new(stage()))
                .dismiss_players(roster);
        }
        if self.feed.is_full && !std::mem::replace(&mut self.was_full, true) {
            tracing::warn!(target = %self.match_id, "watchers skip parts of a match: it sends too much for its delay");
        }
    }

    /// Adds a watcher if they may take the requested view, by the current roster. That may be newer than the one the game's gate saw.
    pub(super) fn admit(&mut self, entrant: Entrant) -> Result<(), Refusal> {
        let Entrant {
            session,
            id,
            view,
            granted,
        } = entrant;
        let (crowd, roster) = self.crowd.as_mut().zip(self.feed.roster.as_ref()).ok_or_else(busy)?;
        let own = seats_of(session.player(), &roster.players);
        let is_playing = !own.is_empty() || roster.expected.contains(&session.player());
        let access = Access::new(granted, own.clone(), is_playing);
        let seat = view.unwrap_or_else(|| access.first_view());
        access.check(seat)?;
        if seat >= roster.next_seat {
            return Err(Refusal::new(
                ErrorCode::Forbidden,
                format!("the match has had no seat {seat}"),
            ));
        }
        let joined = WatchMessage::Joined {
            link: crowd.stage.link,
            seat,
            seats: access.seats(),
            delay_ms: self.feed.delay_ms(),
        };
        session.send(id, &ServerMessage::Watch(joined));
        crowd.add(session, seat, &own);
        Ok(())
    }

    /// Does the periodic work for a watched match: renews the subscription, and sends the watchers the updates that are due. Returns
    /// whether the show is still needed.
    pub(super) fn wake(&mut self, now_ms: u64) -> bool {
        self.keep_subscribed(now_ms);
        let (Some(crowd), Some(roster)) = (&mut self.crowd, self.feed.roster.clone()) else {
            if let Some(end) = self.feed.held_end() {
                self.asking
                    .drain(..)
                    .for_each(|reply| drop(reply.send(Err(closed(end)))));
            }
            self.asking.retain(|reply| !reply.is_closed());
            return !self.asking.is_empty();
        };
        self.feed.least_delay_ms = self.newest_delay_ms.load(Ordering::Relaxed);
        if std::mem::replace(&mut self.delay_ms, self.feed.delay_ms()) < self.delay_ms && !self.feed.has_end() {
            self.feed.restart();
            crowd.blank();
        }
        if now_ms >= self.next_clip_ms {
            self.next_clip_ms = (self.next_clip_ms + crowd.every_ms()).max(now_ms);
            while let Some(beat) = self.feed.release(now_ms) {
                if let Err(error) = crowd.play(&beat) {
                    tracing::warn!(target = %self.match_id, %error, "the stream for watchers begins anew");
                    self.feed.restart();
                }
            }
            crowd.wait_for(self.feed.waits_for(now_ms));
            crowd.send(now_ms, roster.watchers, self.hub.context().metrics());
        }
        for reply in self.asking.drain(..) {
            let _ = reply.send(
                crowd
                    .stage
                    .over
                    .as_ref()
                    .map_or(Ok(Arc::clone(&roster)), |end| Err(closed(end))),
            );
        }
        if crowd.size() > 0 {
            self.kept_until_ms = now_ms + KEPT_FOR_MS;
        }
        now_ms < self.kept_until_ms
    }

    fn keep_subscribed(&mut self, now_ms: u64) {
        match self.lookup.as_mut().map(oneshot::Receiver::try_recv) {
            None | Some(Err(TryRecvError::Empty)) => {}
            Some(Err(TryRecvError::Closed)) => self.lookup = None,
            Some(Ok(Located::Known(owner))) => self.feed.located(owner.node, owner.epoch),
            Some(Ok(Located::Nowhere)) => self.feed.end(now_ms, Over::Lost),
            Some(Ok(Located::Stored(row))) => match end_of(&row) {
                Some(over) => self.feed.end(now_ms, over),
                None => self.feed.located(row.configuration.owner, row.configuration.epoch),
            },
        }
        let Some(asked) = self.feed.ask(now_ms, self.watchers()) else {
            return;
        };
        let (modules, module, delay_ms) = (
            self.hub.matches().modules().clone(),
            Arc::clone(&self.module),
            Arc::clone(&self.newest_delay_ms),
        );
        self.hub.context().spawn(async move {
            if let Ok(newest) = modules.resolve_newest(&module).await {
                delay_ms.store(newest.manifest.watch_delay_ms(), Ordering::Relaxed);
            }
        });
        (self.hub).send(&self.feed.owner, self.match_id, STREAM, UpBody::Watch(asked));
        if self.feed.lacks_owner(now_ms) && self.lookup.is_none() {
            let (matches, match_id, stale) = (Arc::clone(self.hub.matches()), self.match_id, self.feed.epoch);
            let (reply, lookup) = oneshot::channel();
            self.lookup = Some(lookup);
            // After an error the next subscription tries again.
            let looking = async move {
                drop(
                    matches
                        .locate(match_id, Some(stale))
                        .await
                        .map(|found| reply.send(found).is_ok()),
                )
            };
            self.hub.context().spawn(looking);
        }
    }
}
