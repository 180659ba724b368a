//! A session: the logical connection of one player. It belongs to one socket, knows which matches it is in, and is how
//! links and services reach the client.
//!
//! It has no rules of a match: those are the owner's. `requests` serves the client's requests, `link` has the gateway's
//! end of each match, and `hub` has all sessions and links of the node.

mod aborts;
pub mod encoded;
mod expulsion;
mod guesses;
pub mod host;
pub mod hub;
pub mod link;
pub mod listener;
mod match_channels;
pub mod registry;
mod requests;
mod seat_request;
pub mod services;
mod settlement;
mod shortcut;
#[cfg(test)]
mod simulation;

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use rookery_auth::Accounts;
use rookery_base::metrics::RateClass;
use rookery_base::share::{PlayerShare, SessionPlace};
use rookery_gateway::outbox::{Close, Outbox};
use rookery_protocol::client::{Encoding, JoinRole, ServerMessage};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::output::Attachment;
use rookery_protocol::{MatchId, NodeLife, PlayerId, Seat, SessionId};
use rookery_state::inputs::{InputSchema, Unpacker};
use rookery_state::wire::{Frame, Kind};

use self::hub::Hub;
use self::link::{MatchLink, SeatRequest};
use self::listener::LateSeat;
use self::listener::{GateQuestion, Listener, Moved, PasswordQuestion};
use self::settlement::Claim;
use self::shortcut::Shortcut;

/// How many matches that the player was transferred out of a session remembers, to recognize inputs that the client sent before it knew of
/// the transfer.
const DEPARTED_MAX: usize = 8;

/// The minimum interval between two error pushes for refused inputs that have no request id.
const INPUT_REFUSAL_EVERY_MS: u64 = 1_000;

/// How much longer than the announced time a client that was sent to another node may take to resume there.
const RESUMED_WITHIN_MS: u64 = 10_000;

/// A link, shared by the tasks that read sockets and the task that receives the owner's frames. Its lock is never held over an
/// await.
type SharedLink = Arc<Mutex<MatchLink<Session>>>;

/// One player's logical connection.
pub struct Session {
    player: PlayerId,
    name: String,
    /// The player's new name if they were renamed after the session opened, with the time of that rename.
    renamed: Mutex<Option<(u64, Box<str>)>>,
    /// The sign-in to which the session belongs, as the tokens name it; none for players of an external issuer.
    family: Option<Box<str>>,
    /// When the player has to show a valid access token again, in Unix seconds.
    signed_in_until_s: u64,
    attachment: Attachment,
    /// The highest attachment number an owner gave this session, or its initial one. The connection with the highest holds a seat.
    number: AtomicU64,
    encoding: Encoding,
    /// The next free channel number for synced state. `None` if the client has not asked for synced state.
    next_channel: Option<AtomicU64>,
    outbox: Arc<Outbox>,
    hub: Arc<Hub>,
    matches: Mutex<BTreeMap<MatchId, JoinedMatch>>,
    /// The names by which the client joined matches. It may use them in later requests too.
    names: Mutex<BTreeMap<String, MatchId>>,
    /// The matches that the player was most recently transferred out of. Inputs for them that need no answer are dropped without an error.
    departed: Mutex<VecDeque<MatchId>>,
    /// The request ids of the joins that the client most recently aborted.
    aborted: Mutex<Vec<i64>>,
    /// The match chat channels to rejoin once their seats are restored. Each has the client's last line, and the time of the resume.
    deferred_channels: Mutex<Vec<(String, u64, std::time::Instant)>>,
    /// The accounts service that hashes and checks this session's room passwords, and the client's IP address.
    origin: Option<(Arc<Accounts>, IpAddr)>,
    share: Arc<PlayerShare>,
    /// A guard that counts this session against its player's limit of sessions, while it has a socket.
    place: Mutex<Option<SessionPlace>>,
    in_background: AtomicUsize,
    /// When a refusal of an input without a request number was last pushed. 0 if never.
    input_refused_ms: AtomicU64,
    /// Until when a newer connection is taken as the client's response to `session.going_away`. 0 if that was never sent.
    sent_on_until_ms: AtomicU64,
    /// Tracks when to invite the client to reconnect directly to its matches' owner. `None` if it gets no such invitations.
    shortcut: Option<Box<Mutex<Shortcut>>>,
    closed: AtomicBool,
    /// Whether the client's last frame of synced state was for a match with paced inputs.
    is_paced: AtomicBool,
}

/// A match in which this session has a seat, or has asked for one.
#[derive(Clone)]
struct JoinedMatch {
    link: SharedLink,
    seat: Option<Seat>,
    /// The channel number of this match's synced state, assigned with the first frame. A session never gives two matches the same number,
    /// so a late input cannot reach another match.
    channel: Option<u64>,
    /// The decoder for this match's packed inputs. Set once the client has been offered packing.
    unpacker: Option<Arc<Mutex<Unpacker>>>,
}

impl std::fmt::Debug for Session {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Session")
            .field("session", &self.attachment.session)
            .field("player", &self.player)
            .finish()
    }
}

/// The owner of a match announces that a session's player was transferred to it.
#[derive(Debug, Clone)]
pub(crate) struct IncomingTransfer {
    /// The match that the player left.
    pub from: MatchId,
    pub to: MatchId,
    pub owner: NodeLife,
    pub epoch: u64,
}

/// The player whom a session belongs to, and its connection.
#[derive(Debug, Clone)]
pub struct Identity {
    pub player: PlayerId,
    pub name: String,
    pub family: Option<String>,
    pub attachment: Attachment,
}

impl Session {
    pub(crate) fn new(identity: Identity, encoding: Encoding, outbox: Arc<Outbox>, hub: Arc<Hub>) -> Self {
        Self {
            player: identity.player,
            name: identity.name,
            renamed: Mutex::default(),
            family: identity.family.map(String::into_boxed_str),
            signed_in_until_s: u64::MAX,
            number: AtomicU64::new(identity.attachment.number),
            attachment: identity.attachment,
            encoding,
            next_channel: None,
            outbox,
            share: hub.context().shares().of(identity.player),
            place: Mutex::new(None),
            hub,
            matches: Mutex::new(BTreeMap::new()),
            names: Mutex::default(),
            departed: Mutex::new(VecDeque::new()),
            aborted: Mutex::default(),
            deferred_channels: Mutex::default(),
            origin: None,
            in_background: AtomicUsize::new(0),
            input_refused_ms: AtomicU64::new(0),
            sent_on_until_ms: AtomicU64::new(0),
            shortcut: None,
            closed: AtomicBool::new(false),
            is_paced: AtomicBool::new(false),
        }
    }

    /// Sets when the session's sign-in expires, in Unix seconds.
    fn signed_in_until(mut self, until_s: u64) -> Self {
        self.signed_in_until_s = until_s;
        self
    }

    /// Sets the version of synced state that the client has asked for, 0 for none.
    fn with_state(mut self, version: u64) -> Self {
        self.next_channel = (version > 0).then(AtomicU64::default);
        self
    }

    pub fn id(&self) -> SessionId {
        self.attachment.session
    }

    /// The sign-in to which the session belongs.
    pub fn family(&self) -> Option<&str> {
        self.family.as_deref()
    }

    /// Closes the connection because the player has signed out.
    pub(crate) fn sign_out(&self) {
        self.outbox.close(Close::SIGNED_OUT);
    }

    /// Tells the client to resume on one of these nodes within this time. Whether the socket is closed then is up to the caller.
    pub fn send_on(&self, reason: &str, within_ms: u64, nodes: Vec<String>) {
        self.sent_on_until_ms.store(
            self.hub.context().now_ms() + within_ms + RESUMED_WITHIN_MS,
            Ordering::Relaxed,
        );
        self.send(
            None,
            &ServerMessage::SessionGoingAway {
                reason: reason.into(),
                within_ms,
                nodes,
            },
        );
    }

    /// Whether the session is in any match.
    pub fn is_playing(&self) -> bool {
        !self.matches().is_empty()
    }

    pub fn hub(&self) -> &Arc<Hub> {
        &self.hub
    }

    /// The player's quota of this node's resources, shared by all their sessions.
    pub fn share(&self) -> &Arc<PlayerShare> {
        &self.share
    }

    pub fn outbox(&self) -> &Outbox {
        &self.outbox
    }

    /// Notes that the session asks for a seat in a match. Returns false if it is in as many matches as it may be.
    fn add_match(&self, match_id: MatchId, link: &SharedLink) -> bool {
        let joined_max = self.hub.context().config().limits.matches_per_session as usize;
        let mut matches = self.matches();
        let count = matches.len();
        match matches.get_mut(&match_id) {
            // The match was over for this gateway and has a new link: the seat of the old one does not count any more.
            Some(joined) if !Arc::ptr_eq(&joined.link, link) => {
                *joined = JoinedMatch {
                    link: Arc::clone(link),
                    seat: None,
                    channel: None,
                    unpacker: None,
                };
            }
            Some(_) => {}
            None if count >= joined_max => return false,
            None => {
                matches.insert(
                    match_id,
                    JoinedMatch {
                        link: Arc::clone(link),
                        seat: None,
                        channel: None,
                        unpacker: None,
                    },
                );
            }
        }
        true
    }

    fn matches(&self) -> MutexGuard<'_, BTreeMap<MatchId, JoinedMatch>> {
        self.matches.lock()
    }

    /// Whether the session has a seat in a match.
    pub fn is_seated(&self, match_id: MatchId) -> bool {
        self.matches()
            .get(&match_id)
            .is_some_and(|joined| joined.seat.is_some())
    }

    /// Remembers the name by which the client joined a match.
    pub(crate) fn remember_name(&self, name: &str, match_id: MatchId) {
        let matches = self.matches();
        let mut names = self.names.lock();
        // Drops the names of matches in which the session is no more, so that there is at most one more name than there
        // are matches.
        names.retain(|_, called| matches.contains_key(called));
        names.insert(name.to_owned(), match_id);
    }

    fn match_named(&self, name: &str) -> Option<MatchId> {
        self.names.lock().get(name).copied()
    }

    fn joined_match(&self, match_id: &str) -> Option<(MatchId, JoinedMatch)> {
        let match_id = match_id.parse().ok().or_else(|| self.match_named(match_id))?;
        self.matches().get(&match_id).cloned().map(|joined| (match_id, joined))
    }

    fn departed(&self) -> MutexGuard<'_, VecDeque<MatchId>> {
        self.departed.lock()
    }

    /// Whether the player was transferred from that match.
    fn has_departed(&self, match_id: &str) -> bool {
        let match_id = match_id.parse().ok().or_else(|| self.match_named(match_id));
        match_id.is_some_and(|match_id| self.departed().contains(&match_id))
    }

    /// Handles an owner's announcement that the player was transferred to its match, by joining that match. The session does not follow if
    /// it is already in that match or has asked for a seat there. Nor does it if it has a seat in the previous match, which was then
    /// restored and does not know that the player left.
    pub(crate) fn player_arrived(self: &Arc<Self>, transfer: IncomingTransfer) {
        let IncomingTransfer { from, to, owner, epoch } = transfer;
        let (there, left) = {
            let matches = self.matches();
            (matches.contains_key(&to), matches.get(&from).cloned())
        };
        if there {
            return;
        }
        let mut origin = from;
        if let Some(JoinedMatch { link, .. }) = left {
            let mut held = link.lock();
            match held.stop_following(self) {
                Some(known_as) => origin = known_as,
                None => return,
            }
            drop(held);
            self.forget_match(from);
        }
        let role = JoinRole::Player;
        self.follow(Moved {
            from: origin,
            to,
            owner,
            epoch,
            role,
        });
    }

    /// Asks a link for a seat, unless the session is in as many matches as it may be.
    ///
    /// # Errors
    /// Returns the request if the link is not in use any more. The caller must use another link.
    #[allow(
        clippy::result_large_err,
        reason = "the request itself comes back, and only when a link was retired"
    )]
    pub(crate) fn request_seat(
        &self,
        link: &SharedLink,
        request: SeatRequest<Session>,
    ) -> Result<(), SeatRequest<Session>> {
        let mut held = link.lock();
        if held.is_retired() {
            return Err(request);
        }
        if self.is_closed() {
            return Ok(());
        }
        if self.add_match(held.match_id(), link) {
            held.join(self.hub.context().now_ms(), request, &*self.hub);
        } else {
            let refusal = Refusal::new(
                ErrorCode::MatchTooMany,
                "the session is in as many matches as it may be",
            );
            request.refuse(held.match_id(), refusal);
        }
        Ok(())
    }
}

/// Whether a join was refused because the match is over. A match that runs and accepts nobody refuses without a status.
fn is_over(refusal: &Refusal) -> bool {
    refusal.code == ErrorCode::MatchClosed && refusal.details.contains_key("status")
}

impl Listener for Session {
    fn player(&self) -> PlayerId {
        self.player
    }

    fn name(&self) -> &str {
        &self.name
    }

    fn current_name(&self) -> String {
        let renamed = self.renamed.lock();
        renamed.as_ref().map_or(&*self.name, |(_, name)| name).to_owned()
    }

    fn attachment(&self) -> &Attachment {
        &self.attachment
    }

    fn number(&self) -> u64 {
        self.number.load(Ordering::Relaxed)
    }

    fn take_number(&self, number: u64) {
        self.number.fetch_max(number, Ordering::Relaxed);
    }

    fn encoding(&self) -> Encoding {
        self.encoding
    }

    fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    fn push(&self, frame: Bytes) {
        self.outbox.push(frame);
    }

    fn push_latest(&self, match_id: MatchId, key: Arc<str>, frame: Bytes) {
        self.outbox.push_latest(match_id, key, frame);
    }

    fn state_channel(&self, match_id: MatchId) -> Option<u64> {
        let next = self.next_channel.as_ref()?;
        let take = || next.fetch_add(1, Ordering::Relaxed);
        Some(match self.matches().get_mut(&match_id) {
            Some(joined) => *joined.channel.get_or_insert_with(take),
            None => take(),
        })
    }

    fn offer_packing(&self, channel: u64, schema: &Arc<InputSchema>) {
        let offer = (self.matches().values_mut())
            .find(|joined| joined.channel == Some(channel))
            .map(|joined| joined.unpacker.get_or_insert_default().lock().offer(channel, schema));
        if let Some(offer) = offer {
            self.push_state(offer.into());
        }
    }

    fn push_state(&self, frame: Bytes) -> bool {
        let metrics = self.hub.context().metrics();
        metrics.state_bytes.inc_by(frame.len() as u64);
        match Frame::read(&frame).map(|frame| frame.kind) {
            Ok(Some(Kind::View)) => metrics.state_views.inc(),
            Ok(Some(Kind::CatchUp)) => metrics.state_catch_ups.inc(),
            _ => {}
        }
        self.outbox.push_state(frame)
    }

    fn is_backed_up(&self) -> bool {
        self.outbox.is_backed_up()
    }

    fn refuse_input(&self, id: Option<i64>, message: &str, retry_ms: u64) {
        self.hub.context().metrics().rate_limited(RateClass::Inputs).inc();
        let now_ms = self.hub.context().now_ms();
        let last_ms = self.input_refused_ms.load(Ordering::Relaxed);
        let due = last_ms == 0 || now_ms >= last_ms + INPUT_REFUSAL_EVERY_MS;
        if id.is_none() && due {
            self.input_refused_ms.store(now_ms.max(1), Ordering::Relaxed);
        }
        if id.is_some() || due {
            self.refuse(
                id,
                Refusal::new(ErrorCode::RateLimited, message).with("retry_ms", retry_ms),
            );
        }
    }

    fn seated(&self, match_id: MatchId, seat: Seat) {
        if let Some(joined) = self.matches().get_mut(&match_id) {
            joined.seat = Some(seat);
        }
        self.hub.services().seated(self, match_id);
        self.resume_match_channel(match_id);
    }

    fn seated_in_public(&self, match_id: MatchId) {
        self.hub.services().seated_in_public(self, match_id);
    }

    fn lose_seat(&self, match_id: MatchId) {
        if let Some(joined) = self.matches().get_mut(&match_id) {
            joined.seat = None;
        }
        self.hub.services().match_left(self, match_id);
    }

    fn forget_match(&self, match_id: MatchId) {
        self.matches().remove(&match_id);
        self.hub.services().match_left(self, match_id);
    }

    fn await_settlement(&self, match_id: MatchId, receipt: u64) {
        self.hub.await_settlement(self, match_id, Claim::Heard(receipt));
    }

    fn replaced(&self) {
        if self.hub.context().now_ms() < self.sent_on_until_ms.load(Ordering::Relaxed)
            || self
                .shortcut
                .as_ref()
                .is_some_and(|shortcut| shortcut.lock().was_offered())
            || self.hub.member().draining().is_ordered()
        {
            // The client was sent to another node and has found one. It would take the other message for the end.
            return self.outbox.close(Close::GOING_AWAY);
        }
        self.send(None, &ServerMessage::SessionReplaced);
        self.outbox.close(Close::REPLACED);
    }

    fn follow(self: &Arc<Self>, moved: Moved) {
        let mut departed = self.departed();
        if !departed.contains(&moved.from) {
            if departed.len() >= DEPARTED_MAX {
                departed.pop_front();
            }
            departed.push_back(moved.from);
        }
        drop(departed);
        let (hub, session) = (Arc::clone(&self.hub), Arc::clone(self));
        // In a task of its own: the caller holds the lock of one link, and this takes that of another.
        self.hub.context().spawn(async move { hub.follow(session, moved) });
    }

    fn has_aborted(&self, id: Option<i64>) -> bool {
        id.is_some_and(|id| self.aborted.lock().contains(&id))
    }

    fn ask_password(self: &Arc<Self>, question: PasswordQuestion) -> Result<(), Refusal> {
        self.hub.ask_password(self, question)
    }

    fn ask_gate(self: &Arc<Self>, question: GateQuestion) -> Result<(), Refusal> {
        self.hub.ask_gate(self, question)
    }

    fn enter_zone(request: SeatRequest<Self>, match_id: MatchId, zone: &str) {
        Arc::clone(&request.session.hub).enter_zone(request, match_id, zone);
    }

    fn refuse_join(self: &Arc<Self>, match_id: MatchId, id: Option<i64>, refusal: Refusal) {
        self.refuse_join_since(match_id, id, None, refusal);
    }

    fn refuse_join_since(self: &Arc<Self>, match_id: MatchId, id: Option<i64>, since: Option<u64>, refusal: Refusal) {
        if !is_over(&refusal) {
            return self.refuse(id, refusal);
        }
        let (hub, session) = (Arc::clone(&self.hub), Arc::clone(self));
        let payer = match self.share.request() {
            Ok(payer) => payer,
            Err(too_many) => return self.refuse(id, too_many),
        };
        self.hub.context().spawn(payer.run(async move {
            if let Err(refusal) = hub.join_to_the_end((&session, id), match_id, since, refusal).await {
                session.refuse(id, refusal);
            }
        }));
    }

    fn end_with_last_view(&self, owner: &NodeLife, seat: LateSeat) {
        self.hub.end_with_last_view(owner.clone(), seat);
    }

    fn join_refused(&self, match_id: MatchId) {
        let mut matches = self.matches();
        if matches.get(&match_id).is_some_and(|joined| joined.seat.is_none()) {
            matches.remove(&match_id);
        }
    }
}
