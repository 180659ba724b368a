//! The client's single background task: feeds inputs to the session's state machine, and performs its effects. It never waits for the
//! application or for a socket. Its only logic of its own is in `uniting` and `unreadable`.

mod synced;
mod uniting;
mod unreadable;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use rookery_datagrams::Transport;
use rookery_protocol::ErrorCode;
use rookery_protocol::client::Encoding;
use serde_json::json;
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinError, JoinSet};
use tokio::time::Instant;

use self::uniting::Uniting;
use self::unreadable::Unreadable;
use crate::account::{self, Account, Adoption, IfGone, Kept, Renewal, Tokens};
use crate::backend::notifications::News;
use crate::clock::Clock;
use crate::command::{Answer, Breakage, COMMANDS_MAX, Command, Handle, Reply, Status};
use crate::error::{Code, Error};
use crate::machine::{
    CallId, CompactInput, Effect, Input, LinkState, MatchEvent, Message, Places, SeatId, Session, SocketId, Ticket,
    Time, is_state_frame, tree_of,
};
use crate::mailbox::Mailbox;
use crate::matches::{Keeping, Match, Table};
use crate::probes::Probes;
use crate::shared_copy::SharedCopy;
use crate::socket::{BROKEN, Socket, SocketEvent, SocketEvents};
use crate::tap::{Tap, Tapped};

/// The most received frames that are buffered for the task. When the buffer is full, the socket stops reading.
const FRAMES_MAX: usize = 64;
/// The smallest frame size limit, in bytes, that a node can have (`limits.frame`).
const FRAME_MIN: usize = 1024;
const CLOSED_TOO_LARGE: u16 = 1009;

pub(crate) struct Options {
    pub(crate) places: Places,
    pub(crate) encoding: Encoding,
    pub(crate) account: Account,
    pub(crate) tokens: Tokens,
    pub(crate) kept_in: Option<PathBuf>,
    pub(crate) tap: Option<Tap>,
    pub(crate) wants_state: bool,
    pub(crate) wants_datagrams: bool,
}

enum Waiting {
    Answer(Reply<Answer>),
    Done(Reply<()>),
    /// A match handle is leaving its seat. Each of its clones may be waiting for the reply.
    Leave(SeatId, Vec<Reply<()>>),
    /// A compact input that waits for a frame to show its effect. It has a ticket if it is predicted.
    Shown(SeatId, Option<Ticket>),
    /// An internal call whose result nobody waits for.
    Nobody,
}

/// One of the application's `Match` handles that hold a seat.
struct Holder {
    table: Weak<Table>,
    keeping: Arc<Keeping>,
    leaving: Option<CallId>,
}

struct Driver {
    session: Session,
    began: Instant,
    clock: Arc<Clock>,
    encoding: Encoding,
    tokens: Tokens,
    kept: Kept,
    /// Whether the account file still needs one more write attempt after a close, in case it holds outdated tokens.
    must_catch_up: bool,
    uniting: Uniting,
    unreadable: Unreadable,
    /// The command sender given to new `Match` handles. It is weak, so it does not keep the client alive.
    commands: mpsc::WeakSender<Command>,
    status: watch::Sender<Status>,
    transport: watch::Sender<Transport>,
    pushes: Arc<Mailbox<Message>>,
    news: watch::Sender<News>,
    holders: BTreeMap<SeatId, Vec<Holder>>,
    copies: BTreeMap<SeatId, Arc<SharedCopy>>,
    calls: BTreeMap<CallId, Waiting>,
    /// The calls in `inputs` whose [`Input::Leave`] is to be treated as a detach.
    detaching: BTreeSet<CallId>,
    last_call: u64,
    socket: Option<(SocketId, Socket)>,
    /// A second socket and its URL, while the session tries to move to the owner of its matches.
    shortcut: Option<(SocketId, Socket, String)>,
    /// The largest frame that the server accepts, in bytes, as far as it is known.
    frame_max: usize,
    largest_sent: usize,
    if_gone: IfGone,
    sockets: JoinSet<()>,
    probes: Probes,
    /// How many sockets were left half-open for a test. Their tasks never finish.
    half_open: usize,
    /// The replies to `Close` commands, sent once the session has finished closing.
    closing: Vec<Reply<()>>,
    tap: Option<Tap>,
    frames: SocketEvents,
    renewals: JoinSet<Renewal>,
    /// The account calls that wait for a renewal.
    renewing: Vec<Reply<()>>,
    /// New sign-ins that wait for a token renewal in progress, whose result would otherwise overwrite them.
    adopting: VecDeque<(Adoption, Reply<()>)>,
    /// The inputs to feed to the session next, ahead of any other event.
    inputs: VecDeque<Input>,
}

/// Starts the client's task. It ends, and the session with it, when the application has dropped the client and all of its matches.
pub(crate) fn start(options: Options) -> Handle {
    let (commands, asked) = mpsc::channel(COMMANDS_MAX);
    let (frames, heard) = mpsc::channel(FRAMES_MAX);
    let (status, watched) = watch::channel(Status {
        link: LinkState::Offline,
        why: None,
        account: options.account.clone(),
        node: String::new(),
        url: options.places.current().to_owned(),
    });
    let pushes = Arc::new(Mailbox::new(crate::PUSHES_MAX));
    let (news, inboxes) = watch::channel(News::default());
    let token = Some(options.account.access_token);
    let mut session = Session::new(options.places, rand::random());
    // A tool with a tap wants to see the frames of the node that it chose, and no answers that it has not asked for.
    if options.tap.is_none() {
        session = session.with_shortcuts().with_clock();
    }
    if options.wants_datagrams {
        session = session.with_datagrams();
    }
    let (transport, transports) = watch::channel(Transport::WebSocket);
    let began = Instant::now();
    let clock = Arc::new(Clock::new(began));
    let driver = Driver {
        session: if options.wants_state {
            session.with_state()
        } else {
            session
        },
        began,
        clock: Arc::clone(&clock),
        encoding: options.encoding,
        tokens: options.tokens,
        kept: Kept::new(options.kept_in),
        must_catch_up: false,
        uniting: Uniting::default(),
        unreadable: Unreadable::default(),
        commands: commands.downgrade(),
        status,
        transport,
        pushes: Arc::clone(&pushes),
        news,
        holders: BTreeMap::new(),
        copies: BTreeMap::new(),
        calls: BTreeMap::new(),
        detaching: BTreeSet::new(),
        last_call: 0,
        socket: None,
        shortcut: None,
        frame_max: usize::MAX,
        largest_sent: 0,
        if_gone: IfGone::NewGuest,
        sockets: JoinSet::new(),
        probes: Probes::default(),
        half_open: 0,
        closing: Vec::new(),
        tap: options.tap,
        frames,
        renewals: JoinSet::new(),
        renewing: Vec::new(),
        adopting: VecDeque::new(),
        inputs: VecDeque::from([Input::Token(token), Input::Start]),
    };
    tokio::spawn(driver.run(asked, heard));
    Handle {
        commands,
        status: watched,
        transport: transports,
        news: inboxes,
        clock,
        pushes,
    }
}

impl Driver {
    /// Returns the input that makes the session reconnect with the newest access token, if a `Unite` command is waiting for that.
    fn unite(&mut self) -> Option<Input> {
        if self.uniting.waiting.is_empty() {
            return None;
        }
        let status = self.status.borrow();
        let (socket, code, reason) = (self.session.socket(), BROKEN, String::new());
        let is_needed = self.uniting.needs_socket(status.link, &status.account.access_token);
        is_needed.then_some(Input::Closed { socket, code, reason })
    }

    async fn run(mut self, mut commands: mpsc::Receiver<Command>, mut heard: mpsc::Receiver<(SocketId, SocketEvent)>) {
        let (mut sleep, mut sleeps_until) = (std::pin::pin!(tokio::time::sleep_until(self.began)), None);
        loop {
            if self.clock.has_jumped() {
                self.inputs.push_back(Input::Hint);
            }
            while let Some(input) = self.inputs.pop_front().or_else(|| self.unite()) {
                self.feed(input);
            }
            if let Some((adoption, reply)) = self.adopting.pop_front_if(|_| self.renewals.is_empty()) {
                self.renewing.push(reply);
                let own = self.status.borrow().account.clone();
                self.renewals.spawn(account::adopt(own, adoption, self.kept.clone()));
            }
            self.catch_up();
            if !self.is_leaving() && !self.is_storing() {
                self.closing.drain(..).for_each(|reply| drop(reply.send(Ok(()))));
            }
            // Nearly every message puts the next wake-up off. It is cheaper to wake too early now and then.
            let wake_at = self.session.next_wake();
            if let Some(at) = wake_at.filter(|at| sleeps_until.is_none_or(|until| *at < until)) {
                sleep.as_mut().reset(self.began + Duration::from_millis(at));
                sleeps_until = wake_at;
            }
            tokio::select! {
                command = commands.recv() => match command {
                    Some(command) => self.take(command),
                    None => break,
                },
                Some((socket, event)) = heard.recv() => self.hear(socket, event),
                Some(renewal) = self.renewals.join_next(), if !self.renewals.is_empty() => self.renewal_ended(renewal),
                Some(url) = self.probes.reached() => self.inputs.push_back(Input::Reached { url }),
                Some(_) = self.sockets.join_next() => {}
                () = &mut sleep, if sleeps_until.is_some() => {
                    if sleeps_until.take() == wake_at {
                        self.inputs.push_back(Input::Wake);
                    }
                }
            }
        }
        self.feed(Input::Stop);
        self.pushes.close();
        drop(heard);
        // What was said last is still on its way. Each socket limits the time for it.
        while self.is_leaving() {
            self.sockets.join_next().await;
        }
        self.must_catch_up = true;
        self.catch_up();
        while self.is_storing()
            && let Some(renewal) = self.renewals.join_next().await
        {
            self.renewal_ended(renewal);
            self.catch_up();
        }
    }

    /// Whether a token renewal is in progress and must still be written to the account file, whose refresh token may already be spent.
    fn is_storing(&self) -> bool {
        self.kept.path.is_some() && !self.renewals.is_empty()
    }

    /// Whether any socket is still open or closing.
    fn is_leaving(&self) -> bool {
        self.sockets.len() > self.half_open
    }

    fn take(&mut self, command: Command) {
        let input = match command {
            Command::Ask { message, reply } => {
                let call = self.call(Waiting::Answer(reply));
                Input::Request { call, message }
            }
            Command::Send { seat, data, reply } => {
                let call = self.call(Waiting::Done(reply));
                Input::Send { seat, call, data }
            }
            Command::SendCompact {
                seat,
                data,
                shown_ms,
                ticket,
            } => {
                let (now, call) = (self.now(), self.call(Waiting::Shown(seat, ticket)));
                let effects = self.session.send_compact(
                    now,
                    CompactInput {
                        seat,
                        call,
                        data,
                        shown_ms,
                    },
                );
                return self.perform_all(effects);
            }
            Command::Latest { seat, name, data } => Input::Latest { seat, name, data },
            Command::Leave {
                seat,
                table,
                detaches,
                reply,
            } => {
                let call = self.leave(seat, &table, reply);
                if detaches {
                    self.keep_seat(seat, call);
                }
                return;
            }
            Command::Speak { message, reply } if message.id.is_none() => {
                let _ = reply.send(Ok(()));
                Input::Tell(message)
            }
            Command::Speak { message, reply } => {
                let call = self.call(Waiting::Done(reply));
                Input::Request { call, message }
            }
            Command::Close(reply) => {
                self.closing.push(reply);
                self.must_catch_up = true;
                Input::Stop
            }
            Command::Renew(reply) => {
                self.renewing.push(reply);
                if self.renewals.is_empty() {
                    self.renew(IfGone::Refuse);
                }
                return;
            }
            Command::Adopt(adoption, reply) => return self.adopting.push_back((adoption, reply)),
            Command::Unite(reply) => return self.uniting.waiting.push(reply),
            Command::Dropped(seat) => return self.abandon(seat),
            Command::JoinEnded => return self.cancel_unwanted(),
            Command::Feed(input) => {
                if matches!(input, Input::Start) && self.status.borrow().link == LinkState::Offline {
                    self.if_gone = IfGone::NewGuest;
                }
                input
            }
            Command::Break(how) => return self.break_socket(how),
        };
        self.inputs.push_back(input);
    }

    fn call(&mut self, waiting: Waiting) -> CallId {
        self.last_call += 1;
        let call = CallId(self.last_call);
        self.calls.insert(call, waiting);
        call
    }

    fn hear(&mut self, socket: SocketId, event: SocketEvent) {
        if self.socket_of(socket).is_none() {
            return;
        }
        match &event {
            SocketEvent::Connected | SocketEvent::Transport(_) => {}
            SocketEvent::Frame(frame) => self.tap(Tapped::Frame(frame.clone())),
            SocketEvent::Closed { code, reason } => {
                let (code, reason) = (*code, reason.clone());
                self.tap(Tapped::Closed { code, reason });
            }
            SocketEvent::Unreadable(reason) => {
                let (code, reason) = (BROKEN, reason.clone());
                self.tap(Tapped::Closed { code, reason });
            }
        }
        let input = match event {
            SocketEvent::Transport(transport) => return self.show_transport(transport),
            SocketEvent::Connected => {
                self.cancel_unwanted();
                Input::Connected(socket)
            }
            SocketEvent::Closed { code, reason } => {
                // A proxy does not say its limit.
                if code == CLOSED_TOO_LARGE {
                    self.frame_max = self.largest_sent.saturating_sub(1).max(FRAME_MIN);
                }
                Input::Closed { socket, code, reason }
            }
            SocketEvent::Frame(frame) if is_state_frame(&frame) => match self.hear_state(socket, &frame) {
                Ok(()) => return,
                Err(damaged) => self.fail_to_read(socket, damaged.to_string()),
            },
            SocketEvent::Frame(frame) => match Message::read(self.encoding, &frame) {
                Ok(message) => Input::Heard(socket, message),
                Err(error) => self.fail_to_read(socket, error.to_string()),
            },
            SocketEvent::Unreadable(reason) => self.fail_to_read(socket, reason),
        };
        self.inputs.push_back(input);
    }

    /// Handles an unreadable frame: returns the input that closes its connection, or ends the session if reconnecting has not helped.
    fn fail_to_read(&mut self, socket: SocketId, reason: String) -> Input {
        let (now, code) = (self.now(), BROKEN);
        if socket != self.session.socket() || !self.unreadable.is_last(now) {
            return Input::Closed { socket, code, reason };
        }
        let message = format!("the server keeps sending what the client cannot read: {reason}");
        Input::SignedOut(Error::new(ErrorCode::BadMessage, message))
    }

    fn show_transport(&self, transport: Transport) {
        (self.transport).send_if_modified(|shown| std::mem::replace(shown, transport) != transport);
    }

    fn socket_of(&self, id: SocketId) -> Option<&Socket> {
        match (&self.socket, &self.shortcut) {
            (Some((known, socket)), _) | (_, Some((known, socket, _))) if *known == id => Some(socket),
            _ => None,
        }
    }

    /// Settles a move to a second socket: closes the old socket if the session has switched, or the second one if the session stays.
    fn choose_socket(&mut self) {
        self.shortcut.take_if(|(id, ..)| !self.session.has_socket(*id));
        if let Some((id, socket, url)) = self.shortcut.take_if(|(id, ..)| *id == self.session.socket()) {
            self.socket = Some((id, socket));
            self.largest_sent = 0;
            self.status.send_modify(|status| status.url = url);
        }
    }

    fn tap(&mut self, tapped: Tapped) {
        let has_room = self.tap.as_ref().is_none_or(|tap| tap.hear(tapped));
        if !has_room {
            self.tap = None;
            let error = Error::new(Code::BacklogFull, "frames come faster than they are taken");
            self.inputs.push_back(Input::SignedOut(error));
        }
    }

    /// Cancels the requests that nobody waits for any more: they are not resent on the next connection, and a join in flight is aborted.
    fn cancel_unwanted(&mut self) {
        let unwanted = |waiting: &Waiting| matches!(waiting, Waiting::Answer(reply) if reply.is_closed());
        for (call, _) in self.calls.extract_if(.., |_, waiting| unwanted(waiting)) {
            self.inputs.push_back(Input::Cancel(call));
        }
    }

    fn now(&self) -> Time {
        self.began.elapsed().as_millis() as Time
    }

    fn feed(&mut self, input: Input) {
        let effects = match input {
            Input::Leave { seat, call } if self.detaching.remove(&call) => self.session.detach(self.now(), seat, call),
            input => self.session.step(self.now(), input),
        };
        self.perform_all(effects);
    }

    fn perform_all(&mut self, effects: Vec<Effect>) {
        // Before the application hears that the session is open.
        self.clock.set_offset(self.session.clock_offset());
        for effect in effects {
            self.perform(effect);
        }
        self.choose_socket();
        self.probes.keep(self.session.probes(), self.encoding);
    }

    fn perform(&mut self, effect: Effect) {
        match effect {
            Effect::Connect { socket, url } if self.socket.is_some() => {
                let (frames, tasks) = (self.frames.clone(), &mut self.sockets);
                let opened = Socket::open(socket, url.clone(), None, self.encoding, frames, tasks);
                self.shortcut = Some((socket, opened, url));
            }
            Effect::Connect { socket, url } => {
                self.tap(Tapped::Opening);
                self.status.send_modify(|status| status.url.clone_from(&url));
                let probe = self.probes.take(&url);
                let opened = Socket::open(
                    socket,
                    url,
                    probe,
                    self.encoding,
                    self.frames.clone(),
                    &mut self.sockets,
                );
                self.socket = Some((socket, opened));
                self.largest_sent = 0;
            }
            Effect::Say { socket, message } => self.say(socket, message),
            Effect::Close => self.socket = None,
            // A refresh token works once, so a renewal that is slow is waited for.
            Effect::Renew if matches!(self.tokens, Tokens::Account) && !self.renewals.is_empty() => {}
            Effect::Renew => self.renew(self.if_gone),
            Effect::Answered { call, answer } => self.answer(call, Answer::Message(answer)),
            Effect::Joined { call, .. } if matches!(self.calls.get(&call), Some(Waiting::Done(_))) => {
                self.done(call, Ok(()))
            }
            Effect::Joined { call, seat, joined } => {
                // If nobody waits for the match it is dropped here, as after an abort.
                if let Some(commands) = self.commands.upgrade() {
                    let copy = self.seat_copy(seat, &joined);
                    let table = Arc::new(Table::new(seat, joined, commands, copy));
                    let holder = Holder {
                        table: Arc::downgrade(&table),
                        keeping: table.keeping.clone(),
                        leaving: None,
                    };
                    self.holders.entry(seat).or_default().push(holder);
                    self.answer(call, Answer::Match(Match::new(table)));
                }
            }
            Effect::Done(call) => self.done(call, Ok(())),
            Effect::Refused { call, error } => self.done(call, Err(error)),
            Effect::Link { state, why } => {
                if state == LinkState::Offline {
                    self.tap(Tapped::Offline);
                }
                // The server's refusal removes an account that is no guest from its file, unless a newer sign-in is there by now.
                if self.kept.path.is_some() && why.as_ref().and_then(Error::reason) == Some("signed_out") {
                    self.renew(IfGone::Refuse);
                }
                // After a move the status names the new URL together with its node.
                self.choose_socket();
                self.show_transport(Transport::WebSocket);
                let opened = self.session.opened().cloned();
                if state == LinkState::Online {
                    let offer = opened.as_ref().and_then(|opened| opened.datagrams.clone());
                    if let (Some(offer), Some((_, socket))) = (offer, &mut self.socket) {
                        socket.take_offer(offer);
                    }
                    self.if_gone = IfGone::Refuse;
                    self.uniting.note_online();
                    let said = opened
                        .as_ref()
                        .and_then(|opened| usize::try_from(opened.frame_max?).ok());
                    self.frame_max = said.unwrap_or(self.frame_max);
                    let player = opened.as_ref().map_or("", |opened| &opened.player);
                    self.news.send_modify(|news| news.opened(player));
                }
                self.status.send_modify(|status| {
                    (status.link, status.why) = (state, why);
                    if let Some(opened) = opened {
                        (status.node, status.account.player) = (opened.node, opened.player);
                    }
                });
            }
            Effect::Match { seat, event } => self.tell(seat, event),
            Effect::Push(message) => {
                self.news.send_if_modified(|news| news.hear(&message));
                self.pushes.push_over_oldest(message);
            }
        }
    }

    fn say(&mut self, socket: SocketId, message: Message) {
        self.uniting.note_said(&message);
        // A tool with a tap wants to see what the server does about its frames.
        let checked = message
            .id
            .filter(|_| self.tap.is_none() && message.kind != "session.open");
        let frame = message.write(self.encoding);
        if let Some(id) = checked.filter(|_| frame.len() > self.frame_max) {
            return self.inputs.push_back(Input::TooLarge(id));
        }
        self.largest_sent = self.largest_sent.max(frame.len());
        if self.socket_of(socket).is_some_and(|open| !open.send(frame)) {
            // Nobody takes what is sent there.
            self.break_socket(Breakage::Cut);
        }
    }

    /// Gives an event to every handle of the seat.
    fn tell(&mut self, seat: SeatId, event: MatchEvent) {
        if let MatchEvent::Seated(joined) | MatchEvent::Moved(joined) = &event
            && self.copies.contains_key(&seat)
        {
            self.seat_copy(seat, joined);
        }
        let holders = self.holders.get(&seat).map_or(&[][..], Vec::as_slice);
        let is_over = matches!(event, MatchEvent::Over(_));
        let (mut is_dropped, mut is_behind) = (false, false);
        for (holder, event) in holders.iter().zip(std::iter::repeat_n(event, holders.len())) {
            match holder.table.upgrade() {
                Some(table) => is_behind |= !table.hear(event),
                None => is_dropped = true,
            }
        }
        if is_over {
            self.holders.remove(&seat);
            self.copies.remove(&seat);
        } else if is_dropped {
            self.abandon(seat);
        }
        if is_behind {
            self.inputs.push_back(Input::Overflow(seat));
        }
    }

    // The caller may have dropped its future; the reply is then discarded.

    fn answer(&mut self, call: CallId, answer: Answer) {
        match self.calls.remove(&call) {
            Some(Waiting::Answer(reply)) => drop(reply.send(Ok(answer))),
            Some(Waiting::Done(reply)) => drop(reply.send(Ok(()))),
            Some(Waiting::Leave(..) | Waiting::Shown(..) | Waiting::Nobody) | None => {}
        }
    }

    fn done(&mut self, call: CallId, result: Result<(), Error>) {
        match (self.calls.remove(&call), result) {
            (Some(Waiting::Done(reply)), result) => drop(reply.send(result)),
            (Some(Waiting::Leave(seat, replies)), result) => {
                self.leave_ended(seat, call, &result);
                replies.into_iter().for_each(|reply| drop(reply.send(result.clone())));
            }
            (Some(Waiting::Shown(seat, ticket)), result) => self.compact_ended(seat, ticket, result),
            (Some(Waiting::Answer(reply)), Err(error)) => drop(reply.send(Err(error))),
            (Some(Waiting::Answer(_) | Waiting::Nobody) | None, _) => {}
        }
    }

    /// Starts a handle's leave. Repeated requests share the first one. Returns the new call if this is the first request.
    fn leave(&mut self, seat: SeatId, table: &Weak<Table>, reply: Reply<()>) -> Option<CallId> {
        let mut holders = self.holders.get_mut(&seat).into_iter().flatten();
        let Some(holder) = holders.find(|holder| holder.table.ptr_eq(table)) else {
            drop(reply.send(Ok(())));
            return None;
        };
        if let Some(Waiting::Leave(_, replies)) = holder.leaving.and_then(|call| self.calls.get_mut(&call)) {
            replies.retain(|reply| !reply.is_closed());
            replies.push(reply);
            return None;
        }
        self.last_call += 1;
        let call = CallId(self.last_call);
        holder.leaving = Some(call);
        self.calls.insert(call, Waiting::Leave(seat, vec![reply]));
        self.inputs.push_back(Input::Leave { seat, call });
        Some(call)
    }

    /// Turns the queued leave into a detach, and marks the seat's other handles so that dropping them does not give up the seat either.
    fn keep_seat(&mut self, seat: SeatId, call: Option<CallId>) {
        self.detaching.extend(call);
        for holder in self.holders.get(&seat).into_iter().flatten() {
            holder.keeping.has_detached.store(true, Ordering::Release);
        }
    }

    /// Finishes a handle's leave. A handle that has left gets no more events, even if another handle still holds the seat.
    fn leave_ended(&mut self, seat: SeatId, call: CallId, result: &Result<(), Error>) {
        let Some(holders) = self.holders.get_mut(&seat) else {
            return;
        };
        let Some(index) = holders.iter().position(|holder| holder.leaving == Some(call)) else {
            return;
        };
        holders[index].leaving = None;
        if result.is_ok()
            && let Some(table) = holders.remove(index).table.upgrade()
        {
            table.close();
        }
    }

    /// Leaves the seat on behalf of each of its handles that the application has dropped.
    fn abandon(&mut self, seat: SeatId) {
        let Some(holders) = self.holders.get_mut(&seat) else {
            return;
        };
        let is_dropped = |holder: &mut Holder| holder.table.strong_count() == 0 && holder.leaving.is_none();
        for holder in holders.extract_if(.., is_dropped).collect::<Vec<_>>() {
            let call = self.call(Waiting::Nobody);
            if holder.keeping.detaches(self.session.is_lasting(seat)) {
                self.detaching.insert(call);
            }
            self.inputs.push_back(Input::Leave { seat, call });
        }
    }

    fn break_socket(&mut self, how: Breakage) {
        if let Some((socket, open)) = self.socket.take() {
            match how {
                Breakage::Cut => open.cut(),
                Breakage::HalfOpen => {
                    self.half_open += 1;
                    open.freeze();
                }
            }
            let (code, reason) = (BROKEN, String::new());
            self.inputs.push_back(Input::Closed { socket, code, reason });
        }
    }

    fn renew(&mut self, if_gone: IfGone) {
        let (account, tokens) = (self.status.borrow().account.clone(), self.tokens.clone());
        let places = self.session.places().all();
        let renewal = account::renew(places, account, tokens, if_gone, self.kept.clone());
        self.renewals.spawn(renewal);
    }

    /// After a close, retries writing the account file if it holds outdated tokens. Does nothing until the last renewal has ended.
    fn catch_up(&mut self) {
        if self.renewals.is_empty() && std::mem::take(&mut self.must_catch_up) && !self.kept.stale.is_empty() {
            let own = self.status.borrow().account.clone();
            self.renewals.spawn(account::catch_up(own, self.kept.clone()));
        }
    }

    fn renewal_ended(&mut self, renewal: Result<Renewal, JoinError>) {
        let Ok(renewal) = renewal else {
            return self.renewed(Err(Error::new(Code::Network, "nobody renewed the token")));
        };
        self.kept = renewal.kept;
        // The session goes on with the tokens in memory.
        if let Some(failure) = renewal.file_failure {
            let push = Message::new("error").with_text("code", failure.code.as_str());
            self.pushes.push_over_oldest(push.with_text("message", failure.message));
        }
        self.renewed(renewal.account);
    }

    fn renewed(&mut self, renewed: Result<Account, Error>) {
        let outcome = renewed.as_ref().map(drop).map_err(Error::clone);
        let input = match renewed {
            Ok(account) => {
                let (token, previous) = (
                    account.access_token.clone(),
                    self.status.borrow().account.player.clone(),
                );
                if account.guest.is_some() && account.player != previous {
                    let details = json!({"previous": previous, "player": account.player, "why": "gone"});
                    let replaced = Message::new("error")
                        .with_text("code", "account_replaced")
                        .with_text(
                            "message",
                            "the guest's account is gone, and another guest plays in its place",
                        )
                        .with("details", tree_of(details));
                    self.pushes.push_over_oldest(replaced);
                }
                self.status.send_modify(|status| status.account = account);
                Input::Token(Some(token))
            }
            Err(error) if error.is_temporary() => Input::Token(None),
            Err(error) => Input::SignedOut(error),
        };
        self.renewing
            .drain(..)
            .for_each(|reply| drop(reply.send(outcome.clone())));
        self.inputs.push_back(input);
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        // The runtime ends before the client does: whoever waits for events hears that none come.
        self.pushes.close();
        for table in self
            .holders
            .values()
            .flatten()
            .filter_map(|holder| holder.table.upgrade())
        {
            table.close();
        }
    }
}
