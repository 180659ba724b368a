//! All connections of a run, driven by one thread with one epoll. A scenario passes a [`MessageHandler`] for the messages. A connection that
//! fails is closed and counted, never reopened: a run with failures has failed, and reports the first reason.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::io::ErrorKind;
use std::net::{SocketAddr, ToSocketAddrs};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use mio::{Events, Interest, Poll, Token};
use rookery_platform::process::{open_files_max, raise_open_files_max};
use rustls::pki_types::ServerName;

use super::socket::{Outgoing, Socket};
use super::wire::{Message, Request, Wire};

/// How many connections and requests may be under way at once while a run is being set up.
const SETTING_UP_MAX: usize = 128;

/// The timeout for setting up a run.
pub(crate) const SET_UP_TIMEOUT: Duration = Duration::from_secs(120);

/// File descriptors besides the connections: epoll, standard streams, /proc.
const OTHER_FILES: u64 = 64;

/// The buffer for one read. It is large, so that bursts of the server are read with few calls.
const SCRATCH_BYTES: usize = 256 * 1024;

/// The error for a URL that the generator cannot use. Nothing was sent.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{url} is not an http:// or https:// URL")]
pub struct BadUrl {
    pub(crate) url: String,
}

/// The address of a node.
#[derive(Debug, Clone)]
pub(crate) struct Target {
    pub(crate) host: String,
    pub(crate) addr: SocketAddr,
    /// The name that the node's certificate must have, if the node uses TLS.
    pub(crate) tls: Option<ServerName<'static>>,
}

impl Target {
    /// Parses `http://host:port` or `https://host:port`.
    pub(crate) fn parse(url: &str) -> anyhow::Result<Self> {
        let bad = || BadUrl { url: url.into() };
        let (is_tls, rest) = match url.split_once("://") {
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case("http") => (false, rest),
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case("https") => (true, rest),
            _ => return Err(bad().into()),
        };
        let host = rest.trim_end_matches('/');
        let (name, port) = host
            .rsplit_once(':')
            .filter(|_| !host.ends_with(']'))
            .unwrap_or((host, if is_tls { "443" } else { "80" }));
        let with_port = format!("{name}:{port}");
        let tls = is_tls.then(|| ServerName::try_from(name.trim_matches(['[', ']']).to_owned()));
        let tls = tls.transpose().map_err(|_| bad())?;
        let mut addrs = with_port
            .to_socket_addrs()
            .with_context(|| format!("cannot look up {host}"))?;
        let addr = addrs.next().with_context(|| format!("{host} has no address"))?;
        Ok(Self {
            host: host.to_owned(),
            addr,
            tls,
        })
    }
}

/// Handles the messages of all connections.
pub(crate) trait MessageHandler {
    /// Handles a message that arrived at connection `index`. What is pushed to `out` is sent after all messages that
    /// arrived together are handled.
    fn message(&mut self, index: usize, out: &mut Outgoing, payload: &[u8]) -> anyhow::Result<()>;
}

/// All connections of a run.
pub(crate) struct Swarm {
    poll: Poll,
    events: Events,
    sockets: Vec<Socket>,
    scratch: Vec<u8>,
    failed: u64,
    first_failure: Option<String>,
}

impl Swarm {
    /// Creates an empty set of connections, and raises the limit on open files so that it can hold `connections` of them.
    pub(crate) fn new(connections: usize) -> anyhow::Result<Self> {
        allow_files(connections as u64 + OTHER_FILES)?;
        Ok(Self {
            poll: Poll::new()?,
            events: Events::with_capacity(1024),
            sockets: Vec::with_capacity(connections),
            scratch: vec![0; SCRATCH_BYTES],
            failed: 0,
            first_failure: None,
        })
    }

    /// Opens `count` WebSockets, distributed over the targets, and returns when all are upgraded.
    pub(crate) fn connect(
        &mut self,
        targets: &[Target],
        count: usize,
        subprotocol: Option<&str>,
        path: impl Fn(usize) -> String,
    ) -> anyhow::Result<()> {
        self.connect_to_speaker(targets, count, subprotocol, path, &mut IgnoreMessages)
    }

    /// Like `connect`, for a server that sends the first message. Messages that arrive while connecting go to `handler`.
    pub(crate) fn connect_to_speaker(
        &mut self,
        targets: &[Target],
        count: usize,
        subprotocol: Option<&str>,
        path: impl Fn(usize) -> String,
        handler: &mut impl MessageHandler,
    ) -> anyhow::Result<()> {
        let deadline = Instant::now() + SET_UP_TIMEOUT;
        let first = self.sockets.len();
        let end = first + count;
        // All connections below this index are open. They open nearly in order, so this is a cheap lower bound.
        let mut open = first;
        while open < end {
            while self.sockets.len() < end && self.sockets.len() - open < SETTING_UP_MAX {
                let index = self.sockets.len();
                let target = &targets[index % targets.len()];
                let request = super::websocket::upgrade_request(&target.host, &path(index), subprotocol);
                let mut socket = Socket::connect(target, &request)?;
                let both = Interest::READABLE | Interest::WRITABLE;
                self.poll.registry().register(socket.stream_mut(), Token(index), both)?;
                self.sockets.push(socket);
            }
            self.turn(Duration::from_millis(100), handler)?;
            self.complain()?;
            while open < self.sockets.len() && self.sockets[open].is_open() {
                open += 1;
            }
            if Instant::now() > deadline {
                bail!(
                    "only {} of {count} connections opened in {} s",
                    open - first,
                    SET_UP_TIMEOUT.as_secs()
                );
            }
        }
        Ok(())
    }

    pub(crate) fn socket_mut(&mut self, index: usize) -> &mut Socket {
        &mut self.sockets[index]
    }

    /// The number of failed connections, and the error of the first one.
    pub(crate) fn failures(&self) -> (u64, Option<&str>) {
        (self.failed, self.first_failure.as_deref())
    }

    /// Returns an error if any connection has failed, because a run cannot be set up without it.
    pub(crate) fn complain(&self) -> anyhow::Result<()> {
        match &self.first_failure {
            Some(why) => bail!("{why}"),
            None => Ok(()),
        }
    }

    /// Writes what was pushed to this connection.
    pub(crate) fn flush(&mut self, index: usize) {
        if let Err(error) = self.sockets[index].flush() {
            self.fail(index, &error);
        }
    }

    /// Waits for at most `timeout` and handles everything that has arrived.
    pub(crate) fn turn(&mut self, timeout: Duration, handler: &mut impl MessageHandler) -> anyhow::Result<()> {
        let mut events = std::mem::replace(&mut self.events, Events::with_capacity(0));
        match self.poll.poll(&mut events, Some(timeout)) {
            Ok(()) => {}
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error).context("waiting for the sockets failed"),
        }
        for event in &events {
            let index = event.token().0;
            let socket = &mut self.sockets[index];
            let outcome = (|| {
                if event.is_writable() {
                    socket.writable()?;
                }
                if event.is_readable() {
                    socket.read(&mut self.scratch, |out, payload| handler.message(index, out, payload))?;
                    socket.flush()?;
                }
                Ok(())
            })();
            if let Err(error) = outcome {
                self.fail(index, &error);
            }
        }
        self.events = events;
        Ok(())
    }

    fn fail(&mut self, index: usize, error: &anyhow::Error) {
        self.failed += 1;
        self.first_failure
            .get_or_insert_with(|| format!("connection {index}: {error:#}"));
        let socket = &mut self.sockets[index];
        // The connection may have failed before it was registered. In both cases there are no more events for it.
        let _ = self.poll.registry().deregister(socket.stream_mut());
        socket.close();
    }

    /// Sends one request on each of `connections`, at most [`SETTING_UP_MAX`] at once, and passes each response to `answered`. A request
    /// that is refused because of a rate limit is repeated when the server allows it. Any other refusal is an error.
    pub(crate) fn ask(
        &mut self,
        wire: Wire,
        connections: impl IntoIterator<Item = usize>,
        request: impl Fn(usize) -> Vec<u8>,
        mut answered: impl FnMut(usize, &Message<'_, &[u8]>) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let deadline = Instant::now() + SET_UP_TIMEOUT;
        let mut connections = connections.into_iter().peekable();
        let mut retries: BinaryHeap<Reverse<(Instant, usize)>> = BinaryHeap::new();
        let mut in_flight = 0;
        while in_flight > 0 || connections.peek().is_some() || !retries.is_empty() {
            let now = Instant::now();
            while in_flight < SETTING_UP_MAX {
                let due = retries.peek().is_some_and(|Reverse((when, _))| *when <= now);
                let next = if due {
                    retries.pop().map(|Reverse((_, index))| index)
                } else {
                    connections.next()
                };
                let Some(index) = next else { break };
                self.sockets[index].out().push(wire.opcode(), &request(index));
                self.flush(index);
                in_flight += 1;
            }
            let mut handler = ResponseHandler {
                wire,
                in_flight: &mut in_flight,
                retries: &mut retries,
                answered: &mut answered,
            };
            self.turn(Duration::from_millis(10), &mut handler)?;
            self.complain()?;
            if now > deadline {
                bail!("{in_flight} requests had no answer in {} s", SET_UP_TIMEOUT.as_secs());
            }
        }
        Ok(())
    }
}

/// Ignores all messages: used before any can arrive, and for waiting.
pub(crate) struct IgnoreMessages;

impl MessageHandler for IgnoreMessages {
    fn message(&mut self, _: usize, _: &mut Outgoing, _: &[u8]) -> anyhow::Result<()> {
        Ok(())
    }
}

/// Handles the responses to [`Swarm::ask`].
struct ResponseHandler<'a, F> {
    wire: Wire,
    in_flight: &'a mut usize,
    retries: &'a mut BinaryHeap<Reverse<(Instant, usize)>>,
    answered: &'a mut F,
}

impl<F> MessageHandler for ResponseHandler<'_, F>
where
    F: FnMut(usize, &Message<'_, &[u8]>) -> anyhow::Result<()>,
{
    fn message(&mut self, index: usize, _: &mut Outgoing, payload: &[u8]) -> anyhow::Result<()> {
        let message = self.wire.read(payload)?;
        if message.id.is_none() {
            return if message.kind == "error" {
                Err(anyhow::anyhow!(message.describe()))
            } else {
                Ok(())
            };
        }
        *self.in_flight -= 1;
        if message.code == Some("rate_limited") {
            let wait = Duration::from_millis(message.details.retry_ms.unwrap_or(100).max(1));
            self.retries.push(Reverse((Instant::now() + wait, index)));
            return Ok(());
        }
        if message.kind == "error" {
            bail!("{}", message.describe());
        }
        (self.answered)(index, &message)
    }
}

/// Opens all sessions: connection `first + i` with token `i`.
pub(crate) fn open_sessions(swarm: &mut Swarm, wire: Wire, first: usize, tokens: &[String]) -> anyhow::Result<()> {
    let request = |index: usize| {
        let token = Some(tokens[index - first].as_str());
        wire.request(&Request {
            kind: "session.open",
            id: 1,
            token,
            ..Request::default()
        })
    };
    swarm
        .ask(wire, first..first + tokens.len(), request, |_, _| Ok(()))
        .context("cannot open the sessions")
}

/// Raises the limit of open files as far as needed, or fails with advice.
fn allow_files(needed: u64) -> anyhow::Result<()> {
    let is_enough = || open_files_max().is_none_or(|max| max >= needed);
    if !is_enough() {
        raise_open_files_max().context("cannot raise the limit on open files")?;
    }
    if !is_enough() {
        bail!("{needed} open files are needed and the hard limit is lower: raise it with `ulimit -Hn {needed}`");
    }
    Ok(())
}
