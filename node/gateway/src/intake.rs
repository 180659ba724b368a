//! Handles a client's incoming messages, whichever task has read them. It enforces the rate limits, answers what needs no session (pings,
//! malformed frames, requests before `session.open`), and passes the rest to the session.

mod sequenced;

use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use rookery_protocol::ErrorCode;
use rookery_protocol::client::{
    self, BadFrame, ChannelRequest, Encoding, Envelope, Request, ServerMessage, SessionOpen,
};
use rookery_protocol::error::Refusal;
use rookery_state::Damaged;
use rookery_state::wire::{ClientFrame, packed_channel};
use tokio::time::Instant;
use tokio_tungstenite::tungstenite::error::Error as SocketError;
use tokio_tungstenite::tungstenite::protocol::Message;

use super::datagrams::link::Link;
use super::framing::is_state;
use super::host::{SessionHandle, SessionHost, SocketInfo, StateFrame};
use super::limits::{Class, Limits, Refused};
use super::outbox::Close;
use super::settings::Settings;

/// The most frames that are read in one turn, before the answers are written and other sockets are read.
pub(super) const FRAMES_PER_TURN: usize = 64;

/// The receiving side of one connection.
pub(super) struct Intake<H: SessionHost> {
    pub(super) host: Arc<H>,
    pub(super) settings: Arc<Settings>,
    pub(super) info: SocketInfo,
    pub(super) session: Option<Arc<H::Session>>,
    pub(super) received_at: Instant,
    /// Whether the socket's task sleeps and has left reading to the poller (`direct_read`).
    pub(super) is_read_directly: bool,
    /// Until when the socket is not read, because the player keeps ignoring rate-limit refusals.
    pub(super) paused_until: Option<Instant>,
    /// The client's datagram link, if it has one. It puts frames from the WebSocket and from datagrams in order.
    pub(super) link: Option<Arc<Link>>,
    /// The number of input tokens that were taken in advance from the player's shared rate limit, and are not used yet.
    inputs_drawn: u32,
    limits: Limits,
}

/// The rate limits that a request counts against.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rates {
    Connection,
    /// The connection's limits, and also those that all of the player's connections share.
    Player,
}

/// The result of one round of reading and writing in a socket's task.
pub(super) enum Turn {
    /// There is nothing to do until the task is woken.
    Idle,
    /// There may be more to read, after other tasks have run.
    Yield,
    /// The client asks for a session. Nothing is read until that is answered.
    Open(Option<i64>, SessionOpen),
    End(Ending),
}

/// How a connection ends.
pub(super) enum Ending {
    /// The client is gone, and is not told a reason.
    Gone,
    Close(Close),
}

impl<H: SessionHost> Intake<H> {
    pub(super) fn new(host: Arc<H>, settings: Arc<Settings>, info: SocketInfo) -> Self {
        Self {
            limits: Limits::new(settings.inputs, settings.control, settings.chat),
            host,
            settings,
            info,
            session: None,
            received_at: Instant::now(),
            is_read_directly: false,
            paused_until: None,
            link: None,
            inputs_drawn: 0,
        }
    }

    pub(super) fn failed(&mut self, error: &SocketError) -> Turn {
        Turn::End(match error {
            SocketError::Capacity(_) => {
                let message = format!("a message may have {} bytes", self.settings.frame_bytes_max);
                self.refuse(None, Refusal::new(ErrorCode::TooLarge, message));
                Ending::Close(Close::TOO_LARGE)
            }
            SocketError::Utf8(_) => Ending::Close(Close::NOT_UTF8),
            SocketError::Protocol(_) => Ending::Close(Close::PROTOCOL),
            _ => Ending::Gone,
        })
    }

    /// Takes a message from the socket.
    pub(super) fn message(&mut self, message: Message) -> Turn {
        match self.link.clone() {
            Some(link) => self.sequenced_message(&link, message),
            None => self.next_message(message),
        }
    }

    fn next_message(&mut self, message: Message) -> Turn {
        match (message, self.info.encoding) {
            (Message::Binary(bytes), _) if self.is_state_frame(&bytes) => match self.state_frame(&bytes) {
                Ok(()) => Turn::Idle,
                Err(damaged) => self.reject_frame(BadFrame {
                    id: None,
                    code: ErrorCode::BadMessage,
                    message: damaged.to_string(),
                }),
            },
            (Message::Text(text), Encoding::Json) => self.frame(&Bytes::from(text)),
            (Message::Binary(bytes), Encoding::MsgPack) => self.frame(&bytes),
            (Message::Text(_), Encoding::MsgPack) => self.wrong_frame_type("binary frames"),
            (Message::Binary(_), Encoding::Json) => self.wrong_frame_type("text frames"),
            // The WebSocket layer answers pings and close frames. After a close frame the stream of messages ends, and nothing may follow
            // its answer.
            (Message::Close(_), _) => {
                self.info.outbox.disconnect();
                Turn::Idle
            }
            (Message::Ping(_) | Message::Pong(_) | Message::Frame(_), _) => Turn::Idle,
        }
    }

    /// Whether a message is a frame of synced state from a client that has asked for that.
    pub(super) fn is_state_frame(&self, message: &[u8]) -> bool {
        is_state(message) && self.session.as_ref().is_some_and(|session| session.has_state())
    }

    /// Passes a frame of synced state to the session. Its confirmation of received frames is not rate-limited, because a client whose last
    /// confirmation was refused would get no more state.
    pub(super) fn state_frame(&mut self, bytes: &Bytes) -> Result<(), Damaged> {
        // A packed input is read before it may be refused, because the next one builds on it.
        let frame = match packed_channel(bytes).zip(self.session.as_ref()) {
            Some((channel, session)) => session.unpack(channel, bytes)?,
            None => Some(StateFrame::new(ClientFrame::read(bytes)?, |data| bytes.slice_ref(data))),
        };
        let Some(mut frame) = frame else { return Ok(()) };
        if frame.input.is_some()
            && let Err(retry_ms) = self.admit(None, Class::Inputs, Rates::Player)
        {
            frame.retry_ms = frame.input.take().filter(|input| input.n > 0).map(|_| retry_ms);
        }
        if let Some(session) = &self.session {
            session.state_frame(frame);
        }
        Ok(())
    }

    fn wrong_frame_type(&mut self, wanted: &str) -> Turn {
        let message = format!("this subprotocol has {wanted}");
        self.reject_frame(BadFrame {
            id: None,
            code: ErrorCode::BadMessage,
            message,
        })
    }

    fn frame(&mut self, frame: &Bytes) -> Turn {
        match client::decode(self.info.encoding, frame) {
            Ok(Envelope { id, request }) => self.request(id, request),
            Err(bad) => self.reject_frame(bad),
        }
    }

    /// Answers a malformed frame and counts it. An unknown type is not counted: the client may be newer than the node.
    /// Before a session is open, it is refused like any other request.
    fn reject_frame(&mut self, bad: BadFrame) -> Turn {
        if bad.code == ErrorCode::UnknownType && self.session.is_none() {
            self.refuse(bad.id, not_open());
            return Turn::Idle;
        }
        let is_malformed = bad.code == ErrorCode::BadMessage;
        self.refuse(bad.id, bad.into_refusal());
        if is_malformed && !self.limits.bad_frame(self.received_at.into_std()) {
            return Turn::End(Ending::Close(Close::RATE_LIMITED));
        }
        Turn::Idle
    }

    pub(super) fn request(&mut self, id: Option<i64>, request: Request) -> Turn {
        let rates = match request {
            // One window must stay connected, and be able to close, whatever the player's others do.
            Request::SessionPing { .. } | Request::SessionClose => Rates::Connection,
            _ => Rates::Player,
        };
        let admitted = match self.session {
            Some(_) => self.admit(id, class_of(&request), rates),
            None => return self.request_before_open(id, request),
        };
        let session = self.session.as_ref().expect("checked above");
        if let Err(retry_ms) = admitted {
            if let Request::MatchSend {
                target: match_id, n, ..
            } = request
            {
                session.input_refused(match_id, n, retry_ms);
            }
            return Turn::Idle;
        }
        match request {
            Request::SessionPing { t } => {
                let now = SystemTime::now()
                    .duration_since(UNIX_EPOCH)
                    .map_or(0, |now| now.as_millis() as u64);
                self.info.outbox.send(id, &ServerMessage::SessionPong { t, now });
            }
            Request::SessionOpen(_) => {
                self.refuse(id, Refusal::new(ErrorCode::BadMessage, "the session is open already"));
            }
            request @ (Request::SessionClose
            | Request::MatchCreate { .. }
            | Request::MatchQuick { .. }
            | Request::MatchList { .. }
            | Request::MatchJoin { .. }
            | Request::MatchAbort { .. }
            | Request::MatchLeave { .. }
            | Request::MatchMine { .. }
            | Request::MatchDetach { .. }
            | Request::MatchSend { .. }
            | Request::Queue(_)
            | Request::Party(_)
            | Request::Channel(_)
            | Request::Presence(_)
            | Request::Storage(_)
            | Request::World(_)
            | Request::Function(_)
            | Request::Counter(_)
            | Request::Leaderboard(_)
            | Request::Relation(_)
            | Request::Notification(_)
            | Request::Player(_)
            | Request::Watch(_)
            | Request::Replay(_)
            | Request::Module(_)
            | Request::Region(_)) => session.request(id, request),
        }
        Turn::Idle
    }

    fn request_before_open(&mut self, id: Option<i64>, request: Request) -> Turn {
        if self.admit(id, Class::Control, Rates::Connection).is_err() {
            return Turn::Idle;
        }
        let Request::SessionOpen(open) = request else {
            self.refuse(id, not_open());
            return Turn::Idle;
        };
        match self.host.accepting() {
            Ok(()) => Turn::Open(id, open),
            Err(refusal) => {
                let is_leaving = refusal.code == ErrorCode::Draining;
                self.refuse(id, refusal);
                // No session is opened here any more. The refusal names the other nodes.
                if is_leaving {
                    Turn::End(Ending::Close(Close::GOING_AWAY))
                } else {
                    Turn::Idle
                }
            }
        }
    }

    /// Counts a request, or refuses it and returns the milliseconds after which it may come again.
    #[inline]
    fn admit(&mut self, id: Option<i64>, class: Class, rates: Rates) -> Result<(), u64> {
        if let Err(refused) = self.limits.admit(class, self.received_at.into_std()) {
            return Err(self.refuse_for_rate(id, class, refused, Rates::Connection));
        }
        if class == Class::Inputs && self.inputs_drawn > 0 {
            self.inputs_drawn -= 1;
            return Ok(());
        }
        let session = self.session.as_ref().filter(|_| rates == Rates::Player);
        match session.map_or(Ok(1), |session| session.draw(class)) {
            Ok(drawn) if class == Class::Inputs => self.inputs_drawn = drawn.saturating_sub(1),
            Ok(_) => {}
            Err(retry_ms) => {
                let refused = self.limits.refuse(class, self.received_at.into_std(), retry_ms);
                return Err(self.refuse_for_rate(id, class, refused, Rates::Player));
            }
        }
        Ok(())
    }

    /// Refuses a request that exceeds a rate limit. The client is told every time if the request has a number, otherwise at most once a
    /// second. A refused chat line is always reported, because clients do not resend it by themselves as they do with inputs. Returns the
    /// milliseconds after which it may come again.
    #[cold]
    fn refuse_for_rate(&mut self, id: Option<i64>, class: Class, refused: Refused, by: Rates) -> u64 {
        let (counter, what) = match class {
            Class::Inputs => (&self.settings.counters.rate_limited_inputs, "too many inputs"),
            Class::Control => (&self.settings.counters.rate_limited_control, "too many requests"),
            Class::Chat => (&self.settings.counters.rate_limited_chat, "too many lines"),
        };
        counter.inc();
        if id.is_some() || refused.notice || class == Class::Chat {
            const SETTING: &str = "limits.rates_per_player";
            let refusal = match by {
                Rates::Connection => Refusal::new(ErrorCode::RateLimited, what),
                Rates::Player => {
                    let message = format!("{what} of this player's sessions together ({SETTING})");
                    Refusal::new(ErrorCode::RateLimited, message).with("setting", SETTING)
                }
            };
            self.refuse(id, refusal.with("retry_ms", refused.retry_ms));
        }
        let pause = self.session.as_ref().and_then(|session| session.frame_refused());
        self.paused_until = pause.map(|pause| Instant::now() + pause);
        // Inputs are not asked for again while the socket has a backlog: the repeats would add to it faster than it is read.
        (refused.retry_ms).max(pause.map_or(0, |pause| 2 * pause.as_millis() as u64))
    }

    pub(super) fn refuse(&self, id: Option<i64>, refusal: Refusal) {
        self.info.outbox.send(id, &ServerMessage::Error(refusal));
    }
}

fn not_open() -> Refusal {
    Refusal::new(ErrorCode::Unauthenticated, "the first message must be session.open")
}

fn class_of(request: &Request) -> Class {
    match request {
        Request::MatchSend { .. } => Class::Inputs,
        Request::SessionOpen(_) | Request::SessionPing { .. } | Request::SessionClose => Class::Control,
        Request::MatchCreate { .. } | Request::MatchQuick { .. } | Request::MatchList { .. } => Class::Control,
        Request::MatchJoin { .. } | Request::MatchAbort { .. } | Request::MatchLeave { .. } => Class::Control,
        Request::MatchMine { .. } | Request::MatchDetach { .. } => Class::Control,
        Request::Channel(ChannelRequest::Send { .. }) => Class::Chat,
        Request::Queue(_) | Request::Party(_) | Request::Channel(_) => Class::Control,
        Request::Presence(_) | Request::Storage(_) | Request::World(_) => Class::Control,
        Request::Function(_) | Request::Counter(_) | Request::Leaderboard(_) | Request::Module(_) => Class::Control,
        Request::Player(_) | Request::Relation(_) | Request::Notification(_) | Request::Region(_) => Class::Control,
        Request::Watch(_) | Request::Replay(_) => Class::Control,
    }
}
