//! Carries HTTP through the system's `ssh`. Each connection is the standard input and output of one `ssh -W`, so no local port is open,
//! no command runs on the server, and `ssh` ends with this process.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender, TryRecvError};
use std::time::Duration;

use axum::http::Uri;
use parking_lot::Mutex;
use ureq::Error;
use ureq::config::Config;
use ureq::unversioned::resolver::{ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{Buffers, ConnectionDetails, Connector, LazyBuffers, NextTimeout, Transport};

use super::address::Login;

/// The time for a person to answer the prompts of `ssh`. It is the default `LoginGraceTime` of servers.
const PROMPTS_TIMEOUT: Duration = Duration::from_secs(120);
/// How long the last message of `ssh` is awaited. A process that it has started may keep the pipe open.
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(2);
const READ_BYTES: usize = 16 << 10;

/// Whether `ssh` may prompt the user, for example for a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Prompts {
    Allowed,
    Forbidden,
}

/// Why there is no connection through `ssh`.
#[derive(Debug, thiserror::Error)]
pub(super) enum SshError {
    #[error("cannot run `ssh` ({0}); install OpenSSH's client, and put it on the PATH")]
    NotStarted(io::Error),
    #[error("the server refuses the login ({0}); check the user's name and your key")]
    Login(String),
    #[error("ssh does not trust the server's host key; log in once with `ssh` itself, and check the key")]
    HostKey,
    #[error(
        "the server forbids forwarding to {0}; see AllowTcpForwarding and PermitOpen in its sshd_config, and the options of your key"
    )]
    Forbidden(String),
    #[error(
        "the login works, but no node listens at {0} there; start it, or name its operators' port as in ssh://HOST/7712"
    )]
    NoNode(String),
    #[error("the login works, but {0} cannot be reached there: no node listens, or the server forbids forwarding")]
    NotForwarded(String),
    /// Forwarding failed on a route through a jump host or proxy. Either host may have failed, since OpenSSH reports both alike.
    #[error(
        "{listener} cannot be reached: the jump host or proxy does not reach the server, the server forbids forwarding, or no node listens there; try `ssh` itself, and check the operators' port as in ssh://HOST/7712"
    )]
    NotJumped { listener: String, is_forbidden: bool },
    #[error("ssh has ended without an answer")]
    Ended,
}

impl SshError {
    /// Recognises a line that OpenSSH has printed.
    fn of_line(line: &str, listener: &str) -> Option<Self> {
        let has = |words: &str| line.contains(words);
        Some(
            if has("Permission denied (") || has("Too many authentication failures") {
                Self::Login(line.trim_end_matches('.').into())
            } else if has("Host key verification failed") {
                Self::HostKey
            } else if has("open failed: administratively prohibited") {
                Self::Forbidden(listener.into())
            } else if has("open failed: connect failed") {
                Self::NoNode(listener.into())
            } else if has("stdio forwarding failed") || has("Stdio forwarding request failed") {
                Self::NotForwarded(listener.into())
            } else {
                return None;
            },
        )
    }

    /// Turns a forwarding error into `NotJumped` if the login goes through a jump host or proxy, as either host may then have failed.
    fn on_way_to(self, login: &Login) -> Self {
        let is_forbidden = matches!(self, Self::Forbidden(_));
        match self {
            Self::Forbidden(listener) | Self::NoNode(listener) | Self::NotForwarded(listener) if !is_direct(login) => {
                Self::NotJumped { listener, is_forbidden }
            }
            other => other,
        }
    }

    pub(super) fn is_temporary(&self) -> bool {
        match self {
            Self::NotJumped { is_forbidden, .. } => !is_forbidden,
            other => matches!(other, Self::NoNode(_) | Self::NotForwarded(_) | Self::Ended),
        }
    }
}

pub(super) fn agent(config: Config, login: Login, prompts: Prompts) -> ureq::Agent {
    ureq::Agent::with_parts(config, Ssh { login, prompts }, NoResolver)
}

/// Whether `ssh` reaches the server without a jump host or a proxy command. Only then does [`Prompts::Forbidden`] hold, because a jump host
/// or proxy runs as a separate program, to which `BatchMode` does not apply.
pub(super) fn is_direct(login: &Login) -> bool {
    let (login, prompts) = (login.clone(), Prompts::Forbidden);
    // With -G, `ssh` prints its settings for the server and connects to nothing.
    let printed = Ssh { login, prompts }.command(&["-G"]).output();
    let is_proxy = |line: &str| line.starts_with("proxyjump ") || line.starts_with("proxycommand ");
    printed.is_ok_and(|printed| {
        printed.status.success() && !String::from_utf8_lossy(&printed.stdout).lines().any(is_proxy)
    })
}

#[derive(Debug)]
struct Ssh {
    login: Login,
    prompts: Prompts,
}

impl Ssh {
    fn command(&self, options: &[&str]) -> Command {
        let mut command = Command::new("ssh");
        command.args(options);
        command.args(["-o", "ConnectTimeout=30", "-o", "ServerAliveInterval=30"]);
        command.args(["-W", &self.login.listener]);
        if self.prompts == Prompts::Forbidden {
            command.args(["-o", "BatchMode=yes"]);
        }
        if let Some(user) = &self.login.user {
            command.args(["-l", user]);
        }
        if let Some(port) = self.login.port {
            command.args(["-p", &port.to_string()]);
        }
        command.args(["--", &self.login.host]).env_remove(super::TOKEN_VARIABLE);
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }
}

impl Connector for Ssh {
    type Out = Tunnel;

    fn connect(&self, details: &ConnectionDetails, _: Option<()>) -> Result<Option<Tunnel>, Error> {
        let started = self.command(&[]).spawn();
        let mut child = started.map_err(|error| Error::Other(Box::new(SshError::NotStarted(error))))?;
        let (output, written) = write_to(child.stdin.take().expect("it is piped"));
        let input = read_from(child.stdout.take().expect("it is piped"));
        let messages = child.stderr.take().expect("it is piped");
        Ok(Some(Tunnel {
            child,
            login: self.login.clone(),
            buffers: LazyBuffers::new(details.config.input_buffer_size(), details.config.output_buffer_size()),
            output,
            written: Mutex::new(written),
            input: Mutex::new(input),
            unread: Vec::new(),
            cause: Mutex::new(cause_in(messages, self.login.listener.clone(), self.prompts)),
            may_prompt: self.prompts == Prompts::Allowed,
        }))
    }
}

/// A running `ssh`. Pipes have no timeouts, so a thread serves each. The mutexes only make the receivers `Sync`.
#[derive(Debug)]
struct Tunnel {
    child: Child,
    login: Login,
    buffers: LazyBuffers,
    output: SyncSender<Vec<u8>>,
    written: Mutex<Receiver<()>>,
    input: Mutex<Receiver<Vec<u8>>>,
    unread: Vec<u8>,
    cause: Mutex<Receiver<SshError>>,
    /// Whether the login may still be waiting for the user.
    may_prompt: bool,
}

impl Tunnel {
    fn wait<T>(&self, on: &Mutex<Receiver<T>>, timeout: NextTimeout) -> Result<T, Error> {
        let at_least = if self.may_prompt {
            PROMPTS_TIMEOUT
        } else {
            Duration::ZERO
        };
        let limit = timeout.not_zero().map_or(Duration::MAX, |limit| at_least.max(*limit));
        on.lock().recv_timeout(limit).map_err(|error| match error {
            RecvTimeoutError::Timeout => Error::Timeout(timeout.reason),
            RecvTimeoutError::Disconnected => {
                let cause = self.cause.lock().recv_timeout(MESSAGE_TIMEOUT);
                Error::Other(Box::new(cause.unwrap_or(SshError::Ended).on_way_to(&self.login)))
            }
        })
    }
}

impl Transport for Tunnel {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        // If the writer has ended, the wait says why.
        let _ = self.output.send(self.buffers.output()[..amount].to_vec());
        self.wait(&self.written, timeout.for_write())
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        if self.unread.is_empty() {
            self.unread = self.wait(&self.input, timeout.for_read())?;
            self.may_prompt = false;
        }
        let amount = self.unread.as_slice().read(self.buffers.input_append_buf())?;
        self.unread.drain(..amount);
        self.buffers.input_appended(amount);
        Ok(amount > 0)
    }

    fn is_open(&mut self) -> bool {
        self.unread.is_empty() && self.input.get_mut().try_recv() == Err(TryRecvError::Empty)
    }
}

impl Drop for Tunnel {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Starts a thread that writes to the standard input of `ssh`. Returns a channel for the bytes, and one that confirms each write.
fn write_to(mut pipe: ChildStdin) -> (SyncSender<Vec<u8>>, Receiver<()>) {
    let ((output, pieces), (confirm, written)) = (mpsc::sync_channel::<Vec<u8>>(1), mpsc::sync_channel(1));
    std::thread::spawn(move || {
        while pieces.recv().is_ok_and(|piece| pipe.write_all(&piece).is_ok()) && confirm.send(()).is_ok() {}
    });
    (output, written)
}

fn read_from(mut pipe: ChildStdout) -> Receiver<Vec<u8>> {
    let (pieces, input) = mpsc::sync_channel(1);
    std::thread::spawn(move || {
        let mut buffer = [0; READ_BYTES];
        while let Ok(amount @ 1..) = pipe.read(&mut buffer)
            && pieces.send(buffer[..amount].to_vec()).is_ok()
        {}
    });
    input
}

/// Finds the first cause of a failure in the messages of `ssh`. Other lines are shown at once, as they may ask to touch a security key.
fn cause_in(pipe: ChildStderr, listener: String, prompts: Prompts) -> Receiver<SshError> {
    let (found, cause) = mpsc::sync_channel(1);
    std::thread::spawn(move || {
        for line in BufReader::new(pipe).split(b'\n').map_while(Result::ok) {
            let line = String::from_utf8_lossy(line.trim_ascii_end());
            match SshError::of_line(&line, &listener) {
                Some(error) => drop(found.try_send(error)),
                None if prompts == Prompts::Allowed => eprintln!("{line}"),
                None => {}
            }
        }
    });
    cause
}

/// A DNS resolver that does no look-up, because the SSH server resolves the listener's name.
#[derive(Debug)]
struct NoResolver;

impl Resolver for NoResolver {
    fn resolve(&self, _: &Uri, _: &Config, _: NextTimeout) -> Result<ResolvedSocketAddrs, Error> {
        let mut unused = self.empty();
        unused.push(SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)));
        Ok(unused)
    }
}
