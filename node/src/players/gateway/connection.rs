//! The task of one socket. It reads frames and passes requests on, writes the frames of its outbox, and sends
//! heartbeats. It enforces the rate limits, answers what needs no session (pings, malformed frames, requests before
//! `session.open`), and gives the rest to the session behind [`SessionHandle`].
//!
//! In one turn it reads all frames that have arrived, up to a limit, then writes all that wait and flushes once: on a
//! busy socket one write call carries many frames. While too much waits for a client that does not read, nothing is
//! read from it either. An idle socket keeps small buffers and one timer, and nothing of HTTP.

use std::future::{Future, poll_fn};
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use futures_util::{Sink, SinkExt, Stream};
use rookery_protocol::ErrorCode;
use rookery_protocol::client::{
    self, BadFrame, ChannelRequest, Encoding, Envelope, Request, ServerMessage, SessionOpen,
};
use rookery_protocol::error::Refusal;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::{Instant, Sleep, sleep_until, timeout};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::error::Error as SocketError;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::frame::{CloseFrame, Frame};
use tokio_tungstenite::tungstenite::protocol::{Message, Role, WebSocketConfig};

use super::limits::{Class, Limits, Refused};
use super::outbox::{Close, Next, Outbox, Written};
use super::plain_socket::SharedWriter;
use super::settings::Settings;

/// Opens sessions for sockets.
pub trait SessionHost: Send + Sync + 'static {
    type Session: SessionHandle;

    /// Opens or resumes a session, and returns its `session.opened`. That message is written first, before any frame
    /// that is pushed into the socket's outbox in the meantime. The connection reads nothing until this returns, and
    /// sets no timeout.
    fn open(
        &self,
        open: SessionOpen,
        socket: SocketInfo,
    ) -> impl Future<Output = Result<(Arc<Self::Session>, ServerMessage), Refusal>> + Send;

    /// Whether sessions may be opened now. The refusal is `not_ready` or `draining`.
    fn accepting(&self) -> Result<(), Refusal>;
}

/// An open session, as its socket sees it. No method may block: answers go into the outbox, and slow requests run in
/// tasks.
pub trait SessionHandle: Send + Sync + 'static {
    /// Handles a request that is within the rate limits. `session.open` and `session.ping` never arrive here.
    fn request(self: &Arc<Self>, id: Option<i64>, request: Request);

    /// An input for this match (named as the client names it) was refused for its rate, and the client has been told.
    /// Its number is not used up. The session must send `match.resend` after `retry_ms`, and drop higher numbers of
    /// that seat until then.
    fn input_refused(self: &Arc<Self>, match_id: String, n: Option<u64>, retry_ms: u64);

    /// The socket is gone, and nothing more is written from its outbox. Called once.
    fn socket_closed(&self);
}

/// What a session needs to know of its socket.
#[derive(Debug, Clone)]
pub struct SocketInfo {
    pub peer: SocketAddr,
    pub encoding: Encoding,
    pub outbox: Arc<Outbox>,
}

/// The most frames that are read in one turn, before the answers are written and other tasks run.
const FRAMES_PER_TURN: usize = 64;
/// Small enough for 100,000 idle sockets. A burst of frames is still read by half dozens, and a large frame has room as a whole once its
/// header is there.
const READ_BUFFER_BYTES: usize = 1024;
const WRITE_BUFFER_BYTES: usize = 4 * 1024;
/// How long a client may take to receive the close frame and hang up.
const CLOSE_WITHIN: Duration = Duration::from_secs(2);

/// Makes a WebSocket of an upgraded stream. `read` has the bytes that arrived after the upgrade request.
pub(super) async fn socket<IO>(io: IO, read: &Bytes, settings: &Settings) -> WebSocketStream<IO>
where
    IO: AsyncRead + AsyncWrite + Unpin,
{
    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BUFFER_BYTES)
        .write_buffer_size(WRITE_BUFFER_BYTES)
        .max_message_size(Some(settings.frame_bytes_max))
        .max_frame_size(Some(settings.frame_bytes_max));
    WebSocketStream::from_partially_read(io, read.to_vec(), Role::Server, Some(config)).await
}

/// Serves one socket until it ends. `writer`: the write half, if it is shared.
///
/// No `async fn`, whose future would keep room for the arguments beside the connection.
pub(super) fn run<IO, H>(
    socket: WebSocketStream<IO>,
    writer: Option<Arc<SharedWriter>>,
    host: Arc<H>,
    settings: Arc<Settings>,
    info: SocketInfo,
) -> impl Future<Output = ()>
where
    IO: AsyncRead + AsyncWrite + Unpin,
    H: SessionHost,
{
    let limits = Limits::new(settings.inputs, settings.control, settings.chat);
    let opened_at = Instant::now();
    let mut connection = Connection {
        socket,
        writer,
        host,
        settings,
        info,
        limits,
        session: None,
        opened: None,
        received_at: opened_at,
        wake_at: opened_at,
        unflushed: false,
        blocked: false,
    };
    connection.wake_at += connection.settings.open_within;
    async move {
        let ending = connection.serve().await;
        let Connection {
            socket, info, session, ..
        } = connection;
        info.outbox.disconnect();
        drop(session);
        if let Ending::Close(close) = ending {
            // A client that does not take the close frame in time only sees the connection end.
            let _ = timeout(CLOSE_WITHIN, Box::pin(close_socket(socket, close))).await;
        }
    }
}

/// Sends the close frame, then reads and discards until the client hangs up. Closing a socket that has unread bytes
/// would reset the connection, and the client would lose the frame with the reason.
async fn close_socket<IO>(mut socket: WebSocketStream<IO>, close: Close) -> Result<(), SocketError>
where
    IO: AsyncRead + AsyncWrite + Unpin,
{
    socket
        .send(Message::Close(Some(CloseFrame {
            code: close.code.into(),
            reason: close.reason.into(),
        })))
        .await?;
    let io = socket.get_mut();
    io.shutdown().await?;
    let mut discarded = [0; 1024];
    while io.read(&mut discarded).await? > 0 {}
    Ok(())
}

struct Connection<IO, H: SessionHost> {
    socket: WebSocketStream<IO>,
    /// With it messages are written past the WebSocket library, by this task or a writer.
    writer: Option<Arc<SharedWriter>>,
    host: Arc<H>,
    settings: Arc<Settings>,
    info: SocketInfo,
    limits: Limits,
    session: Option<SessionGuard<H::Session>>,
    /// `session.opened`, which is written before everything in the outbox.
    opened: Option<Bytes>,
    received_at: Instant,
    /// When the timer is due: at the deadline for `session.open`, later at the next heartbeat.
    wake_at: Instant,
    /// Something was written and not flushed yet.
    unflushed: bool,
    /// The socket accepted no more bytes in the last turn. The task is woken when it does.
    blocked: bool,
}

/// Tells the session once that its socket is gone, also if the task is dropped while it runs.
struct SessionGuard<S: SessionHandle>(Arc<S>);

impl<S: SessionHandle> Drop for SessionGuard<S> {
    fn drop(&mut self) {
        self.0.socket_closed();
    }
}

/// How a turn ended.
enum Turn {
    /// There is nothing to do until the task is woken.
    Idle,
    /// There may be more to read, after other tasks have run.
    Yield,
    /// The client asks for a session. Nothing is read until that is answered.
    Open(Option<i64>, SessionOpen),
    End(Ending),
}

/// How a connection ends.
enum Ending {
    /// The client is gone, and is not told a reason.
    Gone,
    Close(Close),
}

impl<IO, H> Connection<IO, H>
where
    IO: AsyncRead + AsyncWrite + Unpin,
    H: SessionHost,
{
    async fn serve(&mut self) -> Ending {
        let mut timer = pin!(sleep_until(self.wake_at));
        loop {
            let turn = poll_fn(|cx| match self.turn(cx, timer.as_mut()) {
                Turn::Idle => Poll::Pending,
                Turn::Yield => {
                    cx.waker().wake_by_ref();
                    Poll::Pending
                }
                turn @ (Turn::Open(..) | Turn::End(_)) => Poll::Ready(turn),
            });
            match turn.await {
                Turn::Open(id, open) => self.open(id, open).await,
                Turn::End(ending) => return ending,
                Turn::Idle | Turn::Yield => {}
            }
        }
    }

    async fn open(&mut self, id: Option<i64>, open: SessionOpen) {
        // What is sent to the session before `session.opened` waits until this task writes.
        self.info.outbox.set_awake();
        // Boxed, so that its memory is freed when the session is open.
        match Box::pin(self.host.open(open, self.info.clone())).await {
            Ok((session, opened)) => {
                self.session = Some(SessionGuard(session));
                self.opened = Some(opened.encode(id, self.info.encoding));
                self.received_at = Instant::now();
                self.wake_at = self.received_at + self.settings.heartbeat;
            }
            Err(refusal) => self.refuse(id, refusal),
        }
    }

    fn turn(&mut self, cx: &mut Context<'_>, mut timer: Pin<&mut Sleep>) -> Turn {
        let is_congested = self.info.outbox.set_awake();
        if timer.deadline() != self.wake_at {
            timer.as_mut().reset(self.wake_at);
        }
        while timer.as_mut().poll(cx).is_ready() {
            if let Some(ending) = self.on_timer() {
                return Turn::End(ending);
            }
            timer.as_mut().reset(self.wake_at);
        }
        // While too much waits to be written nothing is read: the answers would only wait as well.
        let read = if is_congested { Turn::Idle } else { self.read(cx) };
        match (read, self.write(cx)) {
            (Turn::End(ending), _) | (_, Some(ending)) => Turn::End(ending),
            // Nothing was read, so nothing would wake the task for what has arrived.
            (Turn::Idle, None) if is_congested && !self.blocked => Turn::Yield,
            (read, None) => read,
        }
    }

    fn on_timer(&mut self) -> Option<Ending> {
        let now = Instant::now();
        if self.session.is_none() {
            return Some(Ending::Close(Close::AUTH_TIMEOUT));
        }
        if now.duration_since(self.received_at) >= 2 * self.settings.heartbeat {
            return Some(Ending::Gone);
        }
        self.wake_at = now + self.settings.heartbeat;
        self.info.outbox.shrink();
        // If the socket is full, no ping is needed: reading and writing show whether the client is there. A failed
        // write is noticed by the next read.
        if Pin::new(&mut self.socket)
            .start_send(Message::Ping(Bytes::new()))
            .is_ok()
        {
            self.unflushed = true;
        }
        None
    }

    fn read(&mut self, cx: &mut Context<'_>) -> Turn {
        let mut taken = 0;
        let mut messages: u64 = 0;
        let turn = loop {
            if taken == FRAMES_PER_TURN {
                break Turn::Yield;
            }
            let message = match Pin::new(&mut self.socket).poll_next(cx) {
                Poll::Ready(Some(Ok(message))) => message,
                Poll::Ready(Some(Err(error))) => break self.failed(&error),
                Poll::Ready(None) => break Turn::End(Ending::Gone),
                Poll::Pending => break Turn::Idle,
            };
            if taken == 0 {
                self.received_at = Instant::now();
            }
            taken += 1;
            messages += u64::from(message.is_text() || message.is_binary());
            match self.message(message) {
                Turn::Idle => {}
                turn @ (Turn::Yield | Turn::Open(..) | Turn::End(_)) => break turn,
            }
        };
        if messages > 0 {
            self.settings.counters.messages_in.inc_by(messages);
        }
        turn
    }

    fn failed(&mut self, error: &SocketError) -> Turn {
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

    fn message(&mut self, message: Message) -> Turn {
        match (message, self.info.encoding) {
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

    fn request(&mut self, id: Option<i64>, request: Request) -> Turn {
        let Some(SessionGuard(session)) = &self.session else {
            return self.request_before_open(id, request);
        };
        let class = class_of(&request);
        if let Err(refused) = self.limits.admit(class, self.received_at.into_std()) {
            let session = Arc::clone(session);
            self.refuse_for_rate(id, class, refused);
            if let Request::MatchSend {
                target: match_id, n, ..
            } = request
            {
                session.input_refused(match_id, n, refused.retry_ms);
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
            | Request::MatchLeave { .. }
            | Request::MatchSend { .. }
            | Request::Queue(_)
            | Request::Party(_)
            | Request::Channel(_)
            | Request::Presence(_)
            | Request::Storage(_)
            | Request::World(_)) => session.request(id, request),
        }
        Turn::Idle
    }

    fn request_before_open(&mut self, id: Option<i64>, request: Request) -> Turn {
        if let Err(refused) = self.limits.admit(Class::Control, self.received_at.into_std()) {
            self.refuse_for_rate(id, Class::Control, refused);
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

    /// Refuses a request for its rate. With a request number it is answered every time, otherwise at most once a
    /// second. A refused chat line is always reported, because clients do not resend it by themselves as they do with
    /// inputs.
    fn refuse_for_rate(&self, id: Option<i64>, class: Class, refused: Refused) {
        let (counter, what) = match class {
            Class::Inputs => (&self.settings.counters.rate_limited_inputs, "too many inputs"),
            Class::Control => (&self.settings.counters.rate_limited_control, "too many requests"),
            Class::Chat => (&self.settings.counters.rate_limited_chat, "too many lines"),
        };
        counter.inc();
        if id.is_some() || refused.notice || class == Class::Chat {
            self.refuse(
                id,
                Refusal::new(ErrorCode::RateLimited, what).with("retry_ms", refused.retry_ms),
            );
        }
    }

    fn refuse(&self, id: Option<i64>, refusal: Refusal) {
        self.info.outbox.send(id, &ServerMessage::Error(refusal));
    }

    /// Writes frames from the outbox until it is empty or the socket is full, and flushes once.
    fn write(&mut self, cx: &mut Context<'_>) -> Option<Ending> {
        if let Some(writer) = &self.writer {
            let writer = Arc::clone(writer);
            return self.write_directly(cx, &writer);
        }
        let mut written: u64 = 0;
        let ending = loop {
            match Pin::new(&mut self.socket).poll_ready(cx) {
                Poll::Ready(Ok(())) => {}
                Poll::Ready(Err(_)) => break Some(Ending::Gone),
                Poll::Pending => {
                    self.blocked = true;
                    break self.poll_close(cx);
                }
            }
            self.blocked = false;
            let frame = match self.opened.take() {
                Some(opened) => opened,
                None => match self.info.outbox.poll_next(cx) {
                    Poll::Ready(Next::Frame(frame)) => frame,
                    Poll::Ready(Next::Close(close)) => break Some(Ending::Close(close)),
                    Poll::Pending => break None,
                },
            };
            // As a raw frame: a text message would be checked for valid UTF-8 again for every receiver of a broadcast.
            let kind = match self.info.encoding {
                Encoding::Json => Data::Text,
                Encoding::MsgPack => Data::Binary,
            };
            let message = Message::Frame(Frame::message(frame, OpCode::Data(kind), true));
            if Pin::new(&mut self.socket).start_send(message).is_err() {
                break Some(Ending::Gone);
            }
            self.unflushed = true;
            written += 1;
        };
        if written > 0 {
            self.settings.counters.messages_out.inc_by(written);
        }
        if ending.is_some() || !self.unflushed {
            return ending;
        }
        match Pin::new(&mut self.socket).poll_flush(cx) {
            Poll::Ready(Ok(())) => {
                self.unflushed = false;
                None
            }
            Poll::Ready(Err(_)) => Some(Ending::Gone),
            Poll::Pending => None,
        }
    }

    /// The same through the shared write half.
    fn write_directly(&mut self, cx: &mut Context<'_>, writer: &SharedWriter) -> Option<Ending> {
        if let Some(opened) = self.opened.take() {
            self.info.outbox.push_first(opened);
        }
        loop {
            // The heartbeat's ping, or the rest of a pong.
            if self.unflushed || writer.is_control_cut() {
                match Pin::new(&mut self.socket).poll_flush(cx) {
                    Poll::Ready(Ok(())) if !writer.is_control_cut() => self.unflushed = false,
                    Poll::Ready(_) => return Some(Ending::Gone),
                    Poll::Pending => {
                        self.blocked = true;
                        return self.poll_close(cx);
                    }
                }
            }
            match self.info.outbox.write(cx) {
                Ok(Written::All) => {
                    self.blocked = false;
                    return None;
                }
                Ok(Written::Close(close)) => return Some(Ending::Close(close)),
                Ok(Written::Full) => {}
                Err(_) => return Some(Ending::Gone),
            }
            match writer.poll_finish(cx) {
                Poll::Ready(Ok(())) => {}
                Poll::Ready(Err(_)) => return Some(Ending::Gone),
                Poll::Pending => {
                    self.blocked = true;
                    return self.poll_close(cx);
                }
            }
        }
    }

    /// While the socket is full: waits for it, unless the client is to be disconnected.
    fn poll_close(&self, cx: &mut Context<'_>) -> Option<Ending> {
        match self.info.outbox.poll_close(cx) {
            Poll::Ready(close) => Some(Ending::Close(close)),
            Poll::Pending => None,
        }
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
        Request::MatchJoin { .. } | Request::MatchLeave { .. } => Class::Control,
        Request::Channel(ChannelRequest::Send { .. }) => Class::Chat,
        Request::Queue(_) | Request::Party(_) | Request::Channel(_) => Class::Control,
        Request::Presence(_) | Request::Storage(_) | Request::World(_) => Class::Control,
    }
}
