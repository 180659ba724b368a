//! The session's state machine: its connection, its seats, and the routing of the server's messages.

#![deny(clippy::disallowed_methods)]

mod frames;
mod requests;
mod shortcut;

use std::collections::BTreeMap;

use rookery_protocol::ErrorCode;
use rookery_protocol::client::{DatagramOffer, Tree};

pub use self::frames::{HeardState, is_state_frame};
use self::shortcut::Shortcut;
use super::calls::Calls;
use super::follow::Follow;
use super::link::{Duty, Link, Phase};
use super::lookout::Stake;
use super::message::int;
use super::seat::{Exit, Seat};
use super::wire::{Asked, Wire};
use super::{Effect, Input, LinkState, Message, Places, SeatId, Time, earlier, is_due};
use crate::error::{Code, Error};

// A token that is refused so soon after it was made will be refused again.
const RENEWED_MS: Time = 60_000;

/// The server's answer to the latest `session.open`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Opened {
    /// The player's id.
    pub player: String,
    /// The name of the node that the client is connected to.
    pub node: String,
    /// Whether the previous session was resumed.
    pub resumed: bool,
    /// The largest frame that the node takes, in bytes, if it says so. A driver reports larger ones by [`Input::TooLarge`].
    pub frame_max: Option<u64>,
    /// The node's offer of datagrams, if the session has [asked](Session::with_datagrams).
    pub datagrams: Option<DatagramOffer>,
    resume_token: String,
}

/// The player's session over all of its connections.
#[derive(Debug)]
pub struct Session {
    wire: Wire,
    opened: Option<Opened>,
    token: Option<String>,
    renewed_at: Option<Time>,
    /// The connection state that was last reported to the application. `None` forces the next state to be reported, even if it is the same.
    state: Option<LinkState>,
    seats: BTreeMap<SeatId, Seat>,
    last_seat: u64,
    calls: Calls,
    follow: Follow,
    wants_state: bool,
    wants_datagrams: bool,
    takes_shortcuts: bool,
    keeps_time: bool,
    shortcut: Option<Shortcut>,
}

impl Session {
    /// Creates a session. `seed` determines the jitter of retries and the order in which nodes are tried.
    pub fn new(places: Places, seed: u32) -> Self {
        Self {
            wire: Wire::new(Link::new(places, seed)),
            opened: None,
            token: None,
            renewed_at: None,
            state: Some(LinkState::Offline),
            seats: BTreeMap::new(),
            last_seat: 0,
            calls: Calls::default(),
            follow: Follow::default(),
            wants_state: false,
            wants_datagrams: false,
            takes_shortcuts: false,
            keeps_time: false,
            shortcut: None,
        }
    }

    /// Lets the session send pings of its own to keep [`Session::clock_offset`] exact: up to three after it is opened, and one a minute.
    #[must_use]
    pub fn with_clock(mut self) -> Self {
        self.keeps_time = true;
        self
    }

    /// Returns the server's time in Unix milliseconds minus the caller's [`Time`], or `None` until a node has reported its time.
    pub fn clock_offset(&self) -> Option<i64> {
        self.wire.clock.offset()
    }

    /// Handles one input, and returns the effects to perform, in order.
    pub fn step(&mut self, now: Time, input: Input) -> Vec<Effect> {
        self.wire.now = now;
        if let Some(input) = self.hear_shortcut(input) {
            self.take(input);
        }
        self.finish_step()
    }

    fn finish_step(&mut self) -> Vec<Effect> {
        self.seats.retain(|_, seat| !seat.is_over());
        if self.keeps_time && self.wire.link.phase == Phase::Open && self.wire.now >= self.wire.clock.due_at {
            self.wire.say(Message::new("session.ping"));
        }
        self.advance_shortcut();
        if self.opening_shortcut().is_none() {
            self.send_waiting();
        }
        self.wire.take_effects()
    }

    /// Returns when [`Input::Wake`] is due if nothing else comes first.
    pub fn next_wake(&self) -> Option<Time> {
        let seats = self.seats.values().filter_map(Seat::next_wake).min();
        let link = earlier(self.wire.link.next_wake(self.stake()), self.wire.open_again_at);
        let link = earlier(link, self.shortcut.as_ref().map(|shortcut| shortcut.due_at));
        earlier(link, earlier(seats, self.calls.next_wake()))
    }

    /// Returns the answer to the latest `session.open`; `None` before the first, and after [`Input::Stop`].
    pub fn opened(&self) -> Option<&Opened> {
        self.opened.as_ref()
    }

    /// Returns the nodes that are known.
    pub fn places(&self) -> &Places {
        &self.wire.link.places
    }

    /// Returns the URLs of other nodes to probe while the session's own socket is silent. The driver opens a socket to each and sends
    /// nothing on it. It reports [`Input::Reached`] when one opens, and closes it when it is no longer listed. A driver that opens no
    /// probes notices a vanished host after 10 to 13 s instead of 3 to 4.
    pub fn probes(&self) -> &[String] {
        &self.wire.link.lookout.probes
    }

    fn stake(&self) -> Stake {
        if self.seats.is_empty() {
            Stake::Idle
        } else {
            Stake::Seated
        }
    }

    fn take(&mut self, input: Input) {
        let (now, socket) = (self.wire.now, self.wire.link.socket);
        match input {
            Input::Start => {
                self.wire.link.start(now);
                if self.state == Some(LinkState::Offline) {
                    self.show(LinkState::Retrying, None);
                }
                self.wake();
            }
            Input::Stop => {
                if self.wire.link.phase == Phase::Open {
                    // The end of the session would give up a seat whose detach still waits.
                    for seat in self.seats.values().filter(|seat| seat.is_detaching()) {
                        self.wire
                            .say(Message::new("match.detach").with_text("match", &seat.target));
                    }
                    self.wire.say(Message::new("session.close"));
                }
                // Either node may have the seats by now.
                if let Some(socket) = self.opening_shortcut() {
                    let message = Message::new("session.close");
                    self.wire.push(Effect::Say { socket, message });
                }
                self.close();
            }
            Input::Hint => {
                self.wire.link.hint(now);
                self.wake();
            }
            Input::Wake => self.wake(),
            Input::Token(token) => self.renewed(token),
            Input::SignedOut(error) => self.stop(error),
            Input::Prefer { url } => self.wire.link.prefer(&url),
            Input::Reached { url } => self.wire.link.lookout.reached(now, url),
            Input::Connected(on) if on == socket => self.open(),
            Input::Heard(on, message) if on == socket => {
                let seated = frames::seated_by(&message);
                self.hear(message);
                self.note_seated(seated);
            }
            Input::Closed {
                socket: on,
                code,
                reason,
            } if on == socket => self.closed(code, &reason),
            // An older socket.
            Input::Connected(_) | Input::Heard(..) | Input::Closed { .. } => {}
            Input::Request { call, message } => {
                if self.refuses_calls(call) {
                    return;
                }
                self.calls.push(call, message, &mut self.wire);
            }
            Input::Tell(message) => {
                if self.wire.link.phase == Phase::Open {
                    self.wire.tell_server(message);
                }
            }
            Input::TooLarge(id) => self.too_large(id),
            Input::Cancel(call) => self.calls.cancel(call, &mut self.wire),
            Input::Send { seat, call, data } => {
                if self.refuses_calls(call) {
                    return;
                }
                match self.seats.get_mut(&seat) {
                    Some(seat) => seat.send(data, call, &mut self.wire),
                    None => self
                        .wire
                        .refuse(call, Error::new(ErrorCode::MatchClosed, "the match is over")),
                }
            }
            Input::Latest { seat, name, data } => {
                if let Some(seat) = self.seats.get_mut(&seat) {
                    seat.latest(name, data, &mut self.wire);
                }
            }
            Input::Overflow(seat) => {
                if let Some(seat) = self.seats.get_mut(&seat) {
                    seat.overflow(&mut self.wire);
                }
            }
            Input::Leave { seat, call } => self.leave(seat, call, Exit::Leave),
        }
    }

    // The connection.

    fn wake(&mut self) {
        let stake = self.stake();
        match self.wire.link.wake(self.wire.now, stake) {
            Some(Duty::Connect) => {
                let socket = self.wire.link.connecting(self.wire.now);
                let url = self.places().current().to_owned();
                self.wire.push(Effect::Connect { socket, url });
            }
            Some(Duty::Ping) => self.wire.say(Message::new("session.ping")),
            Some(Duty::Move) => {
                self.lose(0);
                self.wire.link.retry(self.wire.now);
                return self.wake();
            }
            Some(Duty::GiveUp) => {
                self.wire.link.avoid();
                self.lose(0);
            }
            None => {}
        }
        if self.wire.link.phase != Phase::Open {
            return;
        }
        if is_due(self.wire.open_again_at, self.wire.now) {
            return self.lose(0);
        }
        for seat in self.seats.values_mut() {
            seat.wake(&mut self.wire);
        }
        self.calls.wake(&mut self.wire);
    }

    fn open(&mut self) {
        self.follow.has_overlapped = false;
        let open = self.open_message(self.places().current());
        self.wire.ask(open, Asked::Session);
    }

    fn open_message(&self, url: &str) -> Message {
        let mut open = Message::new("session.open");
        if self.takes_shortcuts && self.places().learns() {
            open = open.with_text("via", url);
        }
        if let Some(token) = &self.token {
            open = open.with_text("token", token);
        }
        if self.wants_state {
            open = open.with_number("state", 1);
        }
        if self.wants_datagrams {
            open = open.with_number("datagrams", 1);
        }
        if let Some(opened) = &self.opened {
            let seen = self.seats.values().map(|seat| (seat.target.clone(), int(seat.seq)));
            let mut resume = vec![
                ("token".to_owned(), Tree::Text(opened.resume_token.clone())),
                ("matches".to_owned(), Tree::Map(seen.collect())),
                ("channels".to_owned(), self.follow.channels()),
                ("last".to_owned(), int(1)),
            ];
            resume.extend(self.follow.unconfirmed().map(|all| ("unconfirmed".to_owned(), all)));
            open = open.with("resume", Tree::Map(resume.into_iter().collect()));
        }
        open
    }

    fn not_opened(&mut self, error: Error) {
        // A ban or the game's gate refuses the player, on every node.
        if error.is(ErrorCode::Forbidden) {
            return self.stop(error);
        }
        if !error.is(ErrorCode::Unauthenticated) {
            let here = self.places().current().to_owned();
            // Another node may be ready at once; a rate counts on all of them.
            let is_rate = error.is(ErrorCode::RateLimited);
            self.lose(error.retry_ms().filter(|_| is_rate).unwrap_or_default());
            if error.is(ErrorCode::Draining) {
                let nodes = error.details.get("nodes").and_then(|nodes| nodes.as_array());
                let nodes = nodes.into_iter().flatten().filter_map(|node| node.as_str());
                let nodes: Vec<String> = nodes.map(str::to_owned).collect();
                self.wire.link.places.leave_node(here, &nodes);
                self.wire.link.drained();
            }
            return;
        }
        if self.renewed_at.is_some_and(|at| self.wire.now < at + RENEWED_MS) {
            return self.stop(error);
        }
        self.wire.push(Effect::Close);
        self.wire.push(Effect::Renew);
        self.wire.forget_asked();
        self.wire.link.renewing(self.wire.now);
    }

    fn renewed(&mut self, token: Option<String>) {
        let is_new = token.is_some();
        self.token = token.or(self.token.take());
        if self.wire.link.phase != Phase::Renewing {
            return;
        }
        if !is_new {
            return self.wire.link.lost(self.wire.now, 0);
        }
        self.renewed_at = Some(self.wire.now);
        self.wire.link.retry(self.wire.now);
        self.wake();
    }

    fn begin(&mut self, opened: &Message) {
        self.opened = Some(Opened {
            player: opened.text("player").to_owned(),
            node: opened.text("node").to_owned(),
            resumed: opened.is_true("resumed"),
            frame_max: opened.number("frame_max"),
            datagrams: opened.get("datagrams").and_then(read_offer),
            resume_token: opened.text("resume_token").to_owned(),
        });
        self.wire.open_again_at = None;
        let heartbeat_ms = opened.number("heartbeat_ms").unwrap_or(15_000);
        self.wire
            .link
            .opened(self.wire.now, heartbeat_ms, &opened.texts("nodes"));
        self.show(LinkState::Online, None);
        let (held, gone) = (by_match(opened, "matches"), by_match(opened, "gone"));
        for seat in self.seats.values_mut() {
            match held.get(&seat.target) {
                Some(found) => seat.resume(found, &mut self.wire),
                None => seat.look_for(gone.get(&seat.target).cloned().unwrap_or_default(), &mut self.wire),
            }
        }
        self.follow.ask_again(&mut self.wire);
    }

    fn closed(&mut self, code: u16, reason: &str) {
        // The node closes this socket when the other one has the seats, which may be heard first.
        if self.switch() {
            return;
        }
        match (code, reason) {
            (1008, "replaced") => return self.replaced(),
            (1008, "signed_out") => return self.signed_out(),
            // An open session has been told why.
            (1001, "going_away") if self.wire.link.phase != Phase::Open => self.wire.link.drained(),
            // The server would close the next connection for the same frame.
            (1009, _) if self.wire.link.phase == Phase::Open => {
                if let Some(id) = self.wire.largest() {
                    self.too_large(id);
                }
            }
            _ => {}
        }
        self.lose(0);
    }

    /// Closes the connection and schedules a reconnect. Unanswered requests are then resent, unless they could take effect twice.
    fn lose(&mut self, at_least_ms: Time) {
        self.shortcut = None;
        self.wire.push(Effect::Close);
        self.wire.link.lost(self.wire.now, at_least_ms);
        self.wire.forget_asked();
        self.seats.values_mut().for_each(Seat::away);
        self.calls.lose(&mut self.wire);
        self.show(LinkState::Retrying, None);
        if self.wire.link.is_parked() {
            self.seats.values_mut().for_each(|seat| seat.park(&mut self.wire));
        }
    }

    /// Ends the session and forgets its seats and subscriptions. The server releases all that it holds, so it cannot be resumed.
    fn close(&mut self) {
        self.stop(Error::new(Code::Offline, "the session is closed"));
        self.opened = None;
        self.follow = Follow::default();
        for seat in self.seats.values_mut().filter(|seat| !seat.is_over()) {
            seat.left(&mut self.wire);
        }
    }

    fn replaced(&mut self) {
        let mut why = Error::new(ErrorCode::Forbidden, "a newer connection has the session");
        why.details.insert("reason".into(), "replaced".into());
        self.stop(why);
    }

    fn signed_out(&mut self) {
        let mut why = Error::new(ErrorCode::Unauthenticated, "the player signed out");
        why.details.insert("reason".into(), "signed_out".into());
        self.stop(why);
    }

    fn stop(&mut self, why: Error) {
        self.shortcut = None;
        self.wire.push(Effect::Close);
        self.wire.link.stop();
        self.wire.forget_asked();
        for seat in self.seats.values_mut() {
            seat.stop(&mut self.wire);
        }
        self.calls.refuse_all(&why, &mut self.wire);
        self.show(LinkState::Offline, Some(why));
    }

    fn show(&mut self, state: LinkState, why: Option<Error>) {
        if self.state.replace(state) != Some(state) {
            self.wire.push(Effect::Link { state, why });
        }
    }

    // What the server says.

    fn hear(&mut self, message: Message) {
        self.wire.link.heard(self.wire.now);
        if let Some(id) = message.id {
            return self.answered(id, message);
        }
        match message.kind.as_str() {
            "session.going_away" if message.text("reason") == "direct" => self.offer_shortcut(&message.texts("nodes")),
            "session.going_away" => {
                self.wire.link.leave(&message.texts("nodes"));
                if matches!(message.text("reason"), "draining" | "shutdown") {
                    self.wire.link.drained();
                }
                self.lose(0);
            }
            "session.replaced" => self.replaced(),
            "error" if ends_session(&message) => self.stop(Error::of_message(message)),
            kind if kind.starts_with("match.") && kind != "match.settled" => {
                // An end whose commits are refused or unconfirmed.
                if !message.text("commits").is_empty() && self.follow.hear(&message) {
                    self.wire.push(Effect::Push(message.clone()));
                }
                let target = message.text("match");
                if let Some(seat) = self.seats.values_mut().find(|seat| seat.target == target) {
                    seat.hear(message, &mut self.wire);
                }
            }
            _ if self.follow.hear(&message) => self.wire.push(Effect::Push(message)),
            _ => {}
        }
    }

    fn answered(&mut self, id: i64, answer: Message) {
        match self.wire.answered(id, &answer) {
            Some(Asked::Session) if answer.kind == "error" => self.not_opened(Error::of_message(answer)),
            Some(Asked::Session) => self.begin(&answer),
            Some(Asked::Call(call)) => self.call_answered(call, answer),
            Some(Asked::Watches) => self.follow.watches_answered(&answer, &mut self.wire),
            Some(Asked::Ticket(ticket)) => self.follow.ticket_answered(&ticket, &answer, &mut self.wire),
            Some(Asked::Seat(seat, asked)) => {
                if let Some(seat) = self.seats.get_mut(&seat) {
                    seat.answered(asked, answer, &mut self.wire);
                }
            }
            Some(Asked::Nothing) | None => {}
        }
    }
}

/// Returns whether an `error` push says that an operator has ended the session.
fn ends_session(error: &Message) -> bool {
    let details = Error::of_message(error.clone()).details;
    details.contains_key("banned") || details.contains_key("disconnected")
}

/// Returns the entries of the list `field` of a `session.opened` message, keyed by match id.
fn by_match(opened: &Message, field: &str) -> BTreeMap<String, Message> {
    let entries = opened.list(field).iter().filter_map(|entry| match entry {
        Tree::Map(fields) => Some(Message {
            fields: fields.clone(),
            ..Message::default()
        }),
        _ => None,
    });
    entries.map(|entry| (entry.text("match").to_owned(), entry)).collect()
}

fn read_offer(offer: &Tree) -> Option<DatagramOffer> {
    let offer = super::json_of(offer.clone());
    let text = |value: &serde_json::Value| value.as_str().map(str::to_owned);
    Some(DatagramOffer {
        url: text(&offer["url"])?,
        hashes: offer["hashes"].as_array()?.iter().filter_map(text).collect(),
        ticket: text(&offer["ticket"])?,
    })
}
