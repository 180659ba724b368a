//! The task of one socket. It reads frames for the `intake`, writes the frames of its outbox, and sends heartbeats. It
//! sleeps through ordinary messages: `direct_read` reads them, and `writers` write the answers.
//!
//! In one turn it reads all frames that have arrived, up to a limit, then writes all that wait: on a
//! busy socket one write call carries many frames. While too much waits for a client that does not read, nothing is
//! read from it either. An idle socket keeps small buffers and one timer, and nothing of HTTP.

use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Sink, SinkExt, Stream};
use rookery_protocol::client::{ServerMessage, SessionOpen};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, Sleep, sleep_until, timeout};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::error::Error as SocketError;
use tokio_tungstenite::tungstenite::protocol::frame::CloseFrame;
use tokio_tungstenite::tungstenite::protocol::{Message, Role, WebSocketConfig};

use super::direct_read::SharedIntake;
use super::host::{SessionHandle, SessionHost, SocketInfo};
use super::intake::{Ending, FRAMES_PER_TURN, Intake, Turn};
use super::outbox::{Close, Written};
use super::settings::Settings;
use super::shared_socket::LibrarySocket;

/// The size of a socket's read buffer, small enough for 100,000 idle sockets. A burst is still read about six frames at a time, and the
/// buffer grows for a large frame once its header has arrived.
const READ_BUFFER_BYTES: usize = 1024;
const WRITE_BUFFER_BYTES: usize = 4 * 1024;
/// How long a client may take to receive the close frame and hang up.
const CLOSE_WITHIN: Duration = Duration::from_secs(2);

/// Makes a WebSocket of an upgraded stream. `read` has the bytes that arrived after the upgrade request.
pub(super) async fn socket(io: LibrarySocket, read: &Bytes, settings: &Settings) -> WebSocketStream<LibrarySocket> {
    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BUFFER_BYTES)
        .write_buffer_size(WRITE_BUFFER_BYTES)
        .max_message_size(Some(settings.frame_bytes_max))
        .max_frame_size(Some(settings.frame_bytes_max));
    WebSocketStream::from_partially_read(io, read.to_vec(), Role::Server, Some(config)).await
}

/// Serves one socket until it ends.
///
/// This is not an `async fn`, whose future would store the arguments in addition to the connection.
pub(super) fn run<H: SessionHost>(
    socket: WebSocketStream<LibrarySocket>,
    host: Arc<H>,
    settings: Arc<Settings>,
    info: SocketInfo,
) -> impl Future<Output = ()> {
    let intake = Intake::new(host, Arc::clone(&settings), info.clone());
    let mut connection = Connection {
        wake_at: intake.received_at + settings.open_within,
        intake: SharedIntake::new(intake, Arc::clone(&socket.get_ref().shared)),
        socket,
        settings,
        info,
        session: None,
        opened: None,
        unflushed: false,
        blocked: false,
    };
    async move {
        let ending = connection.serve().await;
        let Connection {
            socket, info, session, ..
        } = connection;
        info.outbox.disconnect();
        drop(session);
        // A client that does not take the last bytes in time only sees the connection end.
        let _ = timeout(CLOSE_WITHIN, Box::pin(close_socket(socket, ending))).await;
    }
}

/// Sends the close frame, then reads and discards until the client hangs up. Closing a socket that has unread bytes
/// would reset the connection, and the client would lose the frame with the reason.
async fn close_socket(mut socket: WebSocketStream<LibrarySocket>, ending: Ending) -> Result<(), SocketError> {
    let Ending::Close(close) = ending else {
        // The answer to the client's own close frame may wait for room, and TLS has a last record.
        return Ok(socket.get_mut().shutdown().await?);
    };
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

struct Connection<H: SessionHost> {
    /// The WebSocket library's stream, for reading and control frames. Messages bypass it: this task or a shared writer task writes them.
    socket: WebSocketStream<LibrarySocket>,
    intake: Arc<SharedIntake<H>>,
    settings: Arc<Settings>,
    info: SocketInfo,
    session: Option<SessionGuard<H>>,
    /// `session.opened`, which is written before everything in the outbox.
    opened: Option<Bytes>,
    /// When the timer is due: at the deadline for `session.open`, later at the next heartbeat.
    wake_at: Instant,
    /// Whether a ping is buffered in the WebSocket library and must be flushed.
    unflushed: bool,
    /// The socket accepted no more bytes in the last turn. The task is woken when it does.
    blocked: bool,
}

/// Tells the session once that its socket is gone, also if the task is dropped while it runs.
struct SessionGuard<H: SessionHost>(Arc<SharedIntake<H>>);

impl<H: SessionHost> Drop for SessionGuard<H> {
    fn drop(&mut self) {
        // No request comes after this.
        let mut intake = self.0.lock();
        intake.is_read_directly = false;
        if let Some(session) = intake.session.take() {
            session.socket_closed();
        }
    }
}

impl<H: SessionHost> Connection<H> {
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
        let host = Arc::clone(&self.intake.lock().host);
        let wants_datagrams = open.datagrams > 0;
        // Boxed, so that its memory is freed when the session is open.
        let opened = Box::pin(host.open(open, self.info.clone())).await;
        let mut intake = self.intake.lock();
        match opened {
            Ok((session, mut opened)) => {
                if let Some(listener) = self.settings.datagrams.as_ref().filter(|_| wants_datagrams)
                    && let ServerMessage::SessionOpened { datagrams, .. } = &mut opened
                {
                    let socket = Arc::downgrade(&self.intake);
                    *datagrams = listener.offer(socket, self.info.peer.ip()).map(Box::new);
                }
                intake.session = Some(session);
                self.session = Some(SessionGuard(Arc::clone(&self.intake)));
                self.opened = Some(opened.encode(id, self.info.encoding));
                intake.received_at = Instant::now();
                self.wake_at = intake.received_at + self.settings.heartbeat;
            }
            Err(refusal) => intake.refuse(id, refusal),
        }
    }

    fn turn(&mut self, cx: &mut Context<'_>, mut timer: Pin<&mut Sleep>) -> Turn {
        let shared = Arc::clone(&self.intake);
        let intake = &mut *shared.lock();
        intake.is_read_directly = false;
        let is_congested = self.info.outbox.set_awake();
        let due_at = intake
            .paused_until
            .map_or(self.wake_at, |until| until.min(self.wake_at));
        if timer.deadline() != due_at {
            timer.as_mut().reset(due_at);
        }
        while timer.as_mut().poll(cx).is_ready() {
            if intake.paused_until.take().is_none()
                && let Some(ending) = self.on_timer(intake.received_at)
            {
                return Turn::End(ending);
            }
            timer.as_mut().reset(self.wake_at);
        }
        // While too much waits to be written nothing is read: the answers would only wait as well.
        let is_paused = intake.paused_until.is_some();
        let read = if is_congested || is_paused {
            Turn::Idle
        } else {
            self.read(cx, intake)
        };
        match (read, self.write(cx)) {
            (Turn::End(ending), _) | (_, Some(ending)) => Turn::End(ending),
            // Nothing was read, so nothing would wake the task for what has arrived.
            (Turn::Idle, None) if is_congested && !self.blocked => Turn::Yield,
            (Turn::Idle, None) => {
                let is_between_messages = self.socket.get_ref().shared.is_between_messages();
                intake.is_read_directly = is_between_messages
                    && !is_congested
                    && !is_paused
                    && intake.session.is_some()
                    && intake.link.is_none();
                Turn::Idle
            }
            (read, None) => read,
        }
    }

    fn on_timer(&mut self, received_at: Instant) -> Option<Ending> {
        let now = Instant::now();
        if self.session.is_none() {
            return Some(Ending::Close(Close::AUTH_TIMEOUT));
        }
        if now.duration_since(received_at) >= 2 * self.settings.heartbeat {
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

    fn read(&mut self, cx: &mut Context<'_>, intake: &mut Intake<H>) -> Turn {
        let mut taken = 0;
        let mut messages: u64 = 0;
        let turn = loop {
            // The next turn sets the timer for a pause.
            if taken == FRAMES_PER_TURN || intake.paused_until.is_some() {
                break Turn::Yield;
            }
            let message = match Pin::new(&mut self.socket).poll_next(cx) {
                Poll::Ready(Some(Ok(message))) => message,
                Poll::Ready(Some(Err(error))) => break intake.failed(&error),
                Poll::Ready(None) => break Turn::End(Ending::Gone),
                Poll::Pending => break Turn::Idle,
            };
            if taken == 0 {
                intake.received_at = Instant::now();
            }
            taken += 1;
            messages += u64::from(message.is_text() || message.is_binary());
            match intake.message(message) {
                Turn::Idle => {}
                turn @ (Turn::Yield | Turn::Open(..) | Turn::End(_)) => break turn,
            }
        };
        if messages > 0 {
            self.settings.counters.messages_in.inc_by(messages);
        }
        turn
    }

    /// Writes frames from the outbox until it is empty or the socket is full.
    fn write(&mut self, cx: &mut Context<'_>) -> Option<Ending> {
        if let Some(opened) = self.opened.take() {
            self.info.outbox.push_first(opened);
        }
        loop {
            // The heartbeat's ping.
            if self.unflushed {
                match Pin::new(&mut self.socket).poll_flush(cx) {
                    Poll::Ready(Ok(())) => self.unflushed = false,
                    Poll::Ready(Err(_)) => return Some(Ending::Gone),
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
            match self.socket.get_ref().shared.poll_finish(cx) {
                Poll::Ready(Ok(())) => {}
                Poll::Ready(Err(_)) => return Some(Ending::Gone),
                Poll::Pending => {
                    self.blocked = true;
                    return self.poll_close(cx);
                }
            }
        }
    }

    /// Checks whether the client should be disconnected, while the task waits for a full socket.
    fn poll_close(&self, cx: &mut Context<'_>) -> Option<Ending> {
        match self.info.outbox.poll_close(cx) {
            Poll::Ready(close) => Some(Ending::Close(close)),
            Poll::Pending => None,
        }
    }
}
