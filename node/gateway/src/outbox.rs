//! The queue of frames for one socket. Any thread may push, under a short lock. While the connection's task sleeps, a shared writer task
//! (`writers`) writes the frames.
//!
//! Frames leave in order, with one exception: a newer value of a published key replaces one that is still in the queue,
//! and goes to the end. So a value never overtakes a frame that was pushed before it, and a slow client skips outdated
//! values. Reliable frames and values have limits of their own, because the full view of one match may be as large as
//! the limit for values, and a client that just joined is not slow. Beyond a limit the socket is closed: no frame is
//! dropped silently.
//!
//! With a datagram link, frames leave the queue in the same order, and the link chooses between datagrams and the socket.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use prometheus::IntCounter;
use rookery_protocol::MatchId;
use rookery_protocol::client::{Encoding, ServerMessage};
use tokio_tungstenite::tungstenite::protocol::frame::coding::OpCode;

use super::datagrams::link::Link;
use super::framing::{is_state, kind_of};
use super::shared_socket::{Room, SharedSocket};
use super::write_queue::WriteQueue;
use rookery_runtime::matches::ring;

/// About how many bytes are written with one system call. Bytes of a write that the socket does not accept no longer count as queued.
const WRITE_BYTES: usize = 8 * 1024;

/// With this many frames of synced state in the queue, or `STATE_BYTES_MAX` bytes, matches send the client no more until they are written.
const STATE_FRAMES_MAX: usize = 64;
const STATE_BYTES_MAX: usize = 256 << 10;

thread_local! {
    /// A per-thread buffer in which the frames of one write are assembled.
    static MESSAGES: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// The limits on what may be queued for one socket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OutboxLimits {
    pub frames: usize,
    pub bytes: usize,
    /// The number of keys with a value in the queue.
    pub keyed_frames: usize,
    pub keyed_bytes: usize,
}

impl Default for OutboxLimits {
    /// The default limits. Published values have room for the full view of several matches (1,024 keys and 1 MiB each, a third more in
    /// base64). Reliable frames have room for twice a match's ring buffer of outputs. After a broken connection between nodes all missed
    /// outputs arrive at once, and a limit of 1,024 frames would disconnect clients that are not slow.
    fn default() -> Self {
        Self {
            frames: 2 * ring::OUTPUTS_MAX,
            bytes: 1 << 20,
            keyed_frames: 4096,
            keyed_bytes: 4 << 20,
        }
    }
}

/// The code and reason with which the node closes a socket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Close {
    pub code: u16,
    pub reason: &'static str,
}

impl Close {
    pub const NORMAL: Self = Self { code: 1000, reason: "" };
    pub const GOING_AWAY: Self = Self {
        code: 1001,
        reason: "going_away",
    };
    pub(crate) const PROTOCOL: Self = Self {
        code: 1002,
        reason: "protocol",
    };
    pub(crate) const NOT_UTF8: Self = Self {
        code: 1007,
        reason: "not_utf8",
    };
    pub(crate) const AUTH_TIMEOUT: Self = Self {
        code: 1008,
        reason: "auth_timeout",
    };
    pub(crate) const RATE_LIMITED: Self = Self {
        code: 1008,
        reason: "rate_limited",
    };
    pub const REPLACED: Self = Self {
        code: 1008,
        reason: "replaced",
    };
    pub const SIGNED_OUT: Self = Self {
        code: 1008,
        reason: "signed_out",
    };
    pub const BANNED: Self = Self {
        code: 1008,
        reason: "banned",
    };
    pub const DISCONNECTED: Self = Self {
        code: 1008,
        reason: "disconnected",
    };
    pub const SIGN_IN_EXPIRED: Self = Self {
        code: 1008,
        reason: "sign_in_expired",
    };
    pub(crate) const SLOW_CONSUMER: Self = Self {
        code: 1008,
        reason: "slow_consumer",
    };
    pub(crate) const TOO_LARGE: Self = Self {
        code: 1009,
        reason: "too_large",
    };
    pub(crate) const INTERNAL: Self = Self {
        code: 1011,
        reason: "internal",
    };
}

/// The queue of one socket. Sessions share it, and may keep it after the socket is gone.
#[derive(Debug)]
pub struct Outbox {
    encoding: Encoding,
    limits: OutboxLimits,
    slow_closed: IntCounter,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    queue: VecDeque<Waiting>,
    /// The bytes of the reliable frames in the queue.
    bytes: usize,
    keyed_frames: usize,
    keyed_bytes: usize,
    /// The number of synced-state frames in the queue. Their size is in `state_bytes`, and does not count towards `bytes`.
    state_frames: usize,
    state_bytes: usize,
    close: Option<Close>,
    /// The socket is gone: frames are dropped.
    is_disconnected: bool,
    waker: Option<Waker>,
    /// Whether the socket's task is idle, so that a new frame must be scheduled with a writer task, or wake it. While the socket is full
    /// this is false, and only a close wakes the task.
    wants_frames: bool,
    /// How to write without waking the task; none until there is a socket.
    direct: Option<Direct>,
    /// Whether this outbox is already in its writer task's queue.
    is_scheduled: bool,
    link: Option<OwnedLink>,
}

/// A datagram link that is closed when dropped, so that its QUIC connection ends with the WebSocket.
#[derive(Debug)]
struct OwnedLink(Arc<Link>);

impl Drop for OwnedLink {
    fn drop(&mut self) {
        self.0.close();
    }
}

/// What other tasks need to write to a socket without waking its own task.
#[derive(Debug)]
struct Direct {
    socket: Arc<SharedSocket>,
    queue: Arc<WriteQueue<Outbox>>,
    messages_out: IntCounter,
    this: Weak<Outbox>,
}

#[derive(Debug)]
struct Waiting {
    frame: Bytes,
    key: Option<(MatchId, Arc<str>)>,
}

/// The result of writing an outbox's queue to its socket.
#[derive(Debug)]
pub(super) enum Written {
    /// The whole queue was written. The next message will be written without waking the socket's task.
    All,
    /// The socket is full: the task must wait until it has room.
    Full,
    /// The whole queue was written, and the socket should now be closed.
    Close(Close),
}

impl Outbox {
    pub(crate) fn new(encoding: Encoding, limits: OutboxLimits, slow_closed: IntCounter) -> Self {
        Self {
            encoding,
            limits,
            slow_closed,
            state: Mutex::default(),
        }
    }

    /// Connects the outbox to its socket and to a shared writer task, which writes its messages while the socket's own task sleeps.
    pub(super) fn write_directly(
        self: &Arc<Self>,
        socket: &Arc<SharedSocket>,
        queue: &Arc<WriteQueue<Outbox>>,
        messages_out: &IntCounter,
    ) {
        self.lock().direct = Some(Direct {
            socket: Arc::clone(socket),
            queue: Arc::clone(queue),
            messages_out: messages_out.clone(),
            this: Arc::downgrade(self),
        });
    }

    /// Sends frames through this datagram link from now on. Returns false if the socket is closed or already has a link.
    pub(super) fn attach(&self, link: &Arc<Link>) -> bool {
        let mut state = self.lock();
        let is_free = !state.is_closed() && state.link.is_none();
        if is_free {
            state.link = Some(OwnedLink(Arc::clone(link)));
        }
        is_free
    }

    /// Encodes a message for this socket and queues it.
    pub(crate) fn send(&self, id: Option<i64>, message: &ServerMessage) {
        self.push(message.encode(id, self.encoding));
    }

    /// Queues a frame. After a close it is dropped.
    pub fn push(&self, frame: Bytes) {
        let mut state = self.lock();
        if state.is_closed() {
            return;
        }
        let reliable = state.queue.len() - state.keyed_frames;
        if reliable >= self.limits.frames || state.bytes + frame.len() > self.limits.bytes {
            return self.overflow(state);
        }
        state.bytes += frame.len();
        state.queue.push_back(Waiting { frame, key: None });
        wake(state);
    }

    /// Queues the newest value of a match's key, and removes an older value that is still in the queue.
    pub fn push_latest(&self, match_id: MatchId, key: Arc<str>, frame: Bytes) {
        let mut state = self.lock();
        state.remove_older(match_id, &key);
        self.push_keyed(state, (match_id, key), frame, wake);
    }

    /// Queues a clip of a watched or replayed match, and writes it in the calling thread, so that players' sockets do not wait behind an
    /// audience. It is reliable, but may hold a full view, and so has the limits of published values.
    pub fn write_clip(&self, frame: Bytes) {
        let no_key = (MatchId::from_u128(0), Arc::default());
        self.push_keyed(self.lock(), no_key, frame, |state| self.write_in_place_of_task(state));
    }

    /// The number and the bytes of the clips and published values in the queue.
    pub fn waiting_views(&self) -> (usize, usize) {
        let state = self.lock();
        (state.keyed_frames, state.keyed_bytes)
    }

    fn push_keyed(
        &self,
        mut state: MutexGuard<'_, State>,
        key: (MatchId, Arc<str>),
        frame: Bytes,
        then: impl FnOnce(MutexGuard<'_, State>),
    ) {
        if state.is_closed() {
            return;
        }
        if state.keyed_frames >= self.limits.keyed_frames || state.keyed_bytes + frame.len() > self.limits.keyed_bytes {
            return self.overflow(state);
        }
        state.keyed_frames += 1;
        state.keyed_bytes += frame.len();
        state.queue.push_back(Waiting { frame, key: Some(key) });
        then(state);
    }

    /// Queues a frame of synced state, which is reliable, but has the byte limit of published values. Returns [`Outbox::is_backed_up`].
    pub fn push_state(&self, frame: Bytes) -> bool {
        let mut state = self.lock();
        if state.is_closed() {
            return false;
        }
        let reliable = state.queue.len() - state.keyed_frames;
        if reliable >= self.limits.frames || state.state_bytes + frame.len() > self.limits.keyed_bytes {
            self.overflow(state);
            return false;
        }
        state.state_frames += 1;
        state.state_bytes += frame.len();
        state.queue.push_back(Waiting { frame, key: None });
        let is_backed_up = state.is_backed_up();
        wake(state);
        is_backed_up
    }

    /// Whether so much synced state waits that no more should be queued.
    pub fn is_backed_up(&self) -> bool {
        self.lock().is_backed_up()
    }

    /// Closes the socket after the queued frames are written. Only the first call counts.
    pub fn close(&self, close: Close) {
        let mut state = self.lock();
        if state.is_closed() {
            return;
        }
        state.close = Some(close);
        state.wants_frames = true;
        wake(state);
    }

    /// Whether the socket still accepts frames.
    pub fn is_open(&self) -> bool {
        !self.lock().is_closed()
    }

    /// Whether the client closed its session, and did not just lose its connection.
    pub fn is_closed_by_client(&self) -> bool {
        self.lock().close == Some(Close::NORMAL)
    }

    /// Whether an operator has ended the session.
    pub fn is_closed_by_operator(&self) -> bool {
        [Some(Close::BANNED), Some(Close::DISCONNECTED)].contains(&self.lock().close)
    }

    /// The number of frames in the queue.
    pub fn waiting(&self) -> usize {
        self.lock().queue.len()
    }

    /// Queues a frame before all others.
    pub(super) fn push_first(&self, frame: Bytes) {
        let mut state = self.lock();
        if !state.is_closed() {
            state.bytes += frame.len();
            state.queue.push_front(Waiting { frame, key: None });
        }
    }

    /// Writes the queue to the socket, for its task. When all is written, that task need not wake for the next message.
    ///
    /// # Errors
    /// The connection is broken.
    pub(super) fn write(&self, cx: &Context<'_>) -> io::Result<Written> {
        let mut state = self.lock();
        if state.write(self.encoding)? == Room::Full {
            return Ok(Written::Full);
        }
        if let Some(close) = state.close {
            return Ok(Written::Close(close));
        }
        state.wants_frames = true;
        state.keep_waker(cx);
        Ok(Written::All)
    }

    /// Writes the queue from a shared writer task, while the socket's own task sleeps. Wakes that task if it has to wait for the socket.
    pub(super) fn write_for_task(&self) {
        let mut state = self.lock();
        state.is_scheduled = false;
        self.write_in_place_of_task(state);
    }

    /// Writes the queue unless the socket's own task is awake. Called by the datagram link when it has something of its own to send.
    pub(super) fn write_unless_awake(&self) {
        self.write_in_place_of_task(self.lock());
    }

    fn write_in_place_of_task(&self, mut state: MutexGuard<'_, State>) {
        // Otherwise the task is awake, or waits for the socket, and writes by itself.
        if state.wants_frames && !matches!(state.write(self.encoding), Ok(Room::Left)) {
            wake_task(state);
        }
    }

    /// Polls for a request to close the socket, for a task whose socket is full. New frames do not wake the task meanwhile.
    pub(super) fn poll_close(&self, cx: &mut Context<'_>) -> Poll<Close> {
        let mut state = self.lock();
        match state.close {
            Some(close) => Poll::Ready(close),
            None => {
                state.wants_frames = false;
                state.keep_waker(cx);
                Poll::Pending
            }
        }
    }

    /// Notes that the task is awake, so that pushes need not wake it. Returns whether so much is queued that no more
    /// requests should be read.
    pub(super) fn set_awake(&self) -> bool {
        let mut state = self.lock();
        state.wants_frames = false;
        state.is_congested(&self.limits)
    }

    /// Whether so much is queued that no more requests should be read.
    pub(super) fn is_congested(&self) -> bool {
        self.lock().is_congested(&self.limits)
    }

    /// The socket is gone: drops the queue.
    pub(super) fn disconnect(&self) {
        let mut state = self.lock();
        *state = State {
            is_disconnected: true,
            close: state.close,
            ..State::default()
        };
    }

    /// Frees the queue memory that a burst needed. Call it when the connection is idle.
    pub(super) fn shrink(&self) {
        self.lock().queue.shrink_to_fit();
    }

    /// Closes the socket for a client that reads too slowly. The queued frames are dropped, because it would not read
    /// them in time.
    fn overflow(&self, mut state: MutexGuard<'_, State>) {
        let waker = state.waker.take();
        *state = State {
            close: Some(Close::SLOW_CONSUMER),
            ..State::default()
        };
        drop(state);
        self.slow_closed.inc();
        waker.into_iter().for_each(Waker::wake);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // No code under the lock can panic with a change half done.
        self.state.lock()
    }
}

/// If the socket's task sleeps, arranges for a new frame or the close to be written: by a writer task, or by waking it.
fn wake(mut state: MutexGuard<'_, State>) {
    if !state.wants_frames {
        return;
    }
    // The task itself closes the socket.
    if state.close.is_none()
        && let Some(direct) = &state.direct
    {
        if !state.is_scheduled
            && let Some(this) = direct.this.upgrade()
        {
            direct.queue.add(this);
            state.is_scheduled = true;
        }
        return;
    }
    wake_task(state);
}

/// Wakes the socket's task. The lock is released first, because the task takes it at once.
fn wake_task(mut state: MutexGuard<'_, State>) {
    state.wants_frames = false;
    let waker = state.waker.take();
    drop(state);
    waker.into_iter().for_each(Waker::wake);
}

impl State {
    fn is_closed(&self) -> bool {
        self.is_disconnected || self.close.is_some()
    }

    fn is_backed_up(&self) -> bool {
        self.state_frames >= STATE_FRAMES_MAX || self.state_bytes >= STATE_BYTES_MAX
    }

    fn is_congested(&self, limits: &OutboxLimits) -> bool {
        self.queue.len() - self.keyed_frames > limits.frames / 2 || self.bytes > limits.bytes / 2
    }

    /// Writes the queue, many frames with one system call.
    fn write(&mut self, encoding: Encoding) -> io::Result<Room> {
        let Some(direct) = self.direct.take() else {
            return Ok(Room::Left);
        };
        let (mut count, mut room) = (0, direct.socket.finish());
        let link = self.link.take();
        // No frame may still be on its way in a datagram when the client sees the close.
        if let (Some(link), Some(_)) = (&link, self.close) {
            link.0.leave_to_socket();
        }
        let mut has_more = link.is_some() || !self.queue.is_empty();
        while has_more && matches!(room, Ok(Room::Left)) {
            room = MESSAGES.with_borrow_mut(|messages| {
                messages.clear();
                let mut write = |frame: &[u8]| write_message(messages, encoding, frame);
                let frames = self.next_frames().inspect(|_| count += 1);
                match &link {
                    Some(link) => link.0.flush(frames, write),
                    None => frames.for_each(|frame| write(&frame)),
                }
                if messages.is_empty() {
                    return Ok(Room::Left);
                }
                let room = direct.socket.write(messages);
                messages.shrink_to(4 * WRITE_BYTES);
                room
            });
            has_more = !self.queue.is_empty();
        }
        self.link = link;
        if self.queue.is_empty() {
            // The next frame takes the first place again, which is in the processor's cache.
            self.queue.clear();
        }
        if count > 0 {
            direct.messages_out.inc_by(count);
        }
        self.direct = Some(direct);
        room
    }

    /// Takes the frames for one write from the queue.
    fn next_frames(&mut self) -> impl Iterator<Item = Bytes> {
        let mut bytes = 0;
        std::iter::from_fn(move || {
            let Waiting { frame, key } = self.queue.pop_front_if(|_| bytes < WRITE_BYTES)?;
            self.subtract(&frame, key.is_some());
            bytes += 2 + frame.len();
            Some(frame)
        })
    }

    /// Removes an older value of this key. Matches publish their keys in turn, so an old value is near the front of the
    /// queue, where removing one moves few others.
    fn remove_older(&mut self, match_id: MatchId, key: &str) {
        if self.keyed_frames == 0 {
            return;
        }
        let same = |waiting: &Waiting| matches!(&waiting.key, Some((of, name)) if *of == match_id && **name == *key);
        if let Some(index) = self.queue.iter().position(same) {
            let old = self.queue.remove(index).expect("it was just found there");
            self.subtract(&old.frame, true);
        }
    }

    fn subtract(&mut self, frame: &Bytes, keyed: bool) {
        if keyed {
            self.keyed_frames -= 1;
            self.keyed_bytes -= frame.len();
        } else if is_state(frame) {
            self.state_frames -= 1;
            self.state_bytes -= frame.len();
        } else {
            self.bytes -= frame.len();
        }
    }

    fn keep_waker(&mut self, cx: &Context<'_>) {
        if !self.waker.as_ref().is_some_and(|waker| waker.will_wake(cx.waker())) {
            self.waker = Some(cx.waker().clone());
        }
    }
}

/// Appends a message as one WebSocket frame of a server: unmasked (RFC 6455, 5.2).
fn write_message(out: &mut Vec<u8>, encoding: Encoding, message: &[u8]) {
    out.push(0x80 | u8::from(OpCode::Data(kind_of(encoding, message))));
    match message.len() {
        len @ 0..126 => out.push(len as u8),
        len @ 126..0x1_0000 => {
            out.push(126);
            out.extend_from_slice(&(len as u16).to_be_bytes());
        }
        len => {
            out.push(127);
            out.extend_from_slice(&(len as u64).to_be_bytes());
        }
    }
    out.extend_from_slice(message);
}

#[cfg(test)]
mod tests;
