//! `rookery call`: opens guest sessions, sends requests as typed, and prints every received frame as one line of JSON. It is meant for
//! authors of clients, for scripts, and for looking at a cluster as a player sees it. It speaks JSON and knows no particular request:
//! it sends what was typed. Steps are in `call/step.rs`, signing in and connecting in `call/session.rs`. A session goes on after its
//! connection or node was lost.

mod session;
mod state;
mod step;

use std::collections::{BTreeMap, VecDeque};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use clap::Args;
use rookery_client::{Code, LinkState, Rookery};
use rookery_config::parse_duration;
use rookery_tools::console::say;
use serde_json::Value;
use tokio::sync::mpsc;
use tokio::time::Instant;

use session::Received;
use step::{LastValues, Step};

pub(super) use session::BadUrl;
pub(super) use step::BadStep;

/// The most frames that wait to be printed. If the queue is full, the session ends.
const RECEIVED_MAX: usize = 1_024;
/// The most lines from stdin that can be queued for execution.
const LINES_MAX: usize = 16;
/// The most frames that a later `wait:` can still find. Older ones are dropped.
const KEPT_MAX: usize = 10_000;

/// Open guest sessions, send requests, and print what comes back, one JSON frame a line.
///
/// Each STEP is a request, whose answer is awaited, or `wait:TEXT`, which waits for the next frame with this text in it. A request is
/// written as JSON, or as its type and its fields: `channel.send channel=room:lobby text="good day"`. One with `id=null` is sent without an
/// id, and nothing is awaited. With several URLs there are several sessions: `2:STEP` is a step of the second one (without a number it is
/// the first's), and each printed line begins with its session's number. A string or an awaited text `$key` stands for the value that a
/// frame of this session last had under that key, `$2.key` for one of the second session's. Without steps they are read from stdin, one a
/// line.
///
/// A session whose connection or node is lost continues on a new connection. Changed rows of synced state are printed as published values,
/// under keys like `cars/7`.
///
/// Exits with 1 if a request is refused or an awaited frame does not come; the remaining steps are skipped.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery call world.list\n  \
    rookery call 'function.call module=shop function=buy data=sword' 'counter.list module=shop'\n  \
    rookery call --url :7700 --url :7710 'channel.join channel=room:lobby' '2:channel.join channel=room:lobby' \\\n      \
    '2:channel.send channel=room:lobby text=\"good day\"' 'wait:good day'")]
pub(super) struct Call {
    /// A node's client listener; `:7700` is one on this machine. Each one that is given is a session of its own.
    #[arg(long = "url", value_name = "URL", default_value = "ws://127.0.0.1:7700")]
    urls: Vec<String>,
    /// The name of a session's guest, in the order of the URLs.
    #[arg(long = "name", value_name = "NAME")]
    names: Vec<String>,
    /// Use the same guest account for all sessions.
    #[arg(long)]
    one_player: bool,
    /// An access token to use instead of a new guest's, in the order of the URLs.
    #[arg(long = "token", value_name = "TOKEN")]
    tokens: Vec<String>,
    /// Ask for synced state in binary frames, and print a line `match.state` with the whole state after each.
    #[arg(long)]
    state: bool,
    /// How long an answer or a `wait:` may take.
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = parse_duration)]
    within: Duration,
    /// Go on printing for this long after the last step.
    #[arg(long, value_name = "DURATION", default_value = "0s", value_parser = parse_duration)]
    listen: Duration,
    /// What to do, in order.
    #[arg(value_name = "STEP")]
    steps: Vec<String>,
}

impl Call {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let steps: Vec<(usize, Step)> = self
            .steps
            .iter()
            .map(|text| step::parse(text, self.urls.len()))
            .collect::<Result<_, _>>()?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(async {
            let mut caller = Caller::open(&self).await?;
            if self.steps.is_empty() {
                caller.run_stdin().await?;
            }
            for (session, step) in steps {
                caller.perform(session, step).await?;
                if caller.refused {
                    break;
                }
            }
            caller.listen(self.listen).await;
            caller.close().await;
            Ok(if caller.refused {
                ExitCode::from(1)
            } else {
                ExitCode::SUCCESS
            })
        })
    }
}

/// All sessions of a run.
struct Caller {
    sessions: Vec<Session>,
    inbox: mpsc::Receiver<(usize, Received)>,
    within: Duration,
    /// Whether printed lines begin with the session's number.
    are_numbered: bool,
    refused: bool,
}

struct Session {
    game: Rookery,
    next_id: i64,
    /// Received frames that no `wait:` step has matched yet.
    received: VecDeque<String>,
    /// The response to the request that is being awaited, once it has arrived.
    answer: Option<Value>,
    last_values: LastValues,
    channels: state::Channels,
    is_open: bool,
    /// Why there is no connection.
    closed: Option<String>,
}

impl Caller {
    async fn open(options: &Call) -> anyhow::Result<Self> {
        let (sender, inbox) = mpsc::channel(RECEIVED_MAX);
        let mut caller = Self {
            sessions: Vec::new(),
            inbox,
            within: options.within,
            are_numbered: options.urls.len() > 1,
            refused: false,
        };
        let mut shared = None;
        for (index, url) in options.urls.iter().enumerate() {
            let name = options.names.get(index).map_or("caller", String::as_str);
            let same = shared.clone().filter(|_| options.one_player);
            let token = options.tokens.get(index).cloned().or(same);
            let game = session::connect(url, name, token, options, index, sender.clone()).await?;
            shared = Some(game.status().account.access_token);
            caller.sessions.push(Session {
                game,
                next_id: 2,
                received: VecDeque::new(),
                answer: None,
                last_values: BTreeMap::new(),
                channels: state::Channels::default(),
                is_open: false,
                closed: None,
            });
            tokio::time::timeout(options.within, caller.opened(index, url))
                .await
                .with_context(|| format!("no answer from {url}"))??;
        }
        Ok(caller)
    }

    /// Waits until the node has opened a session.
    async fn opened(&mut self, index: usize, url: &str) -> anyhow::Result<()> {
        while let Some((session, received)) = self.inbox.recv().await {
            if let (true, Received::Closed(why)) = (session == index, &received) {
                return Err(anyhow!("{why}")).with_context(|| {
                    format!("cannot connect to {url}; is a node running, and is this its client listener?")
                });
            }
            self.take(session, received);
            match self.sessions[index].answer.take() {
                Some(answer) if answer["type"] == "error" => bail!("{url} opened no session"),
                Some(_) => return Ok(()),
                None => {}
            }
        }
        bail!("{url} opened no session")
    }

    async fn run_stdin(&mut self) -> anyhow::Result<()> {
        // Reading a terminal cannot be interrupted, so it has its own thread, which ends with the process.
        let (sender, mut lines) = mpsc::channel(LINES_MAX);
        std::thread::spawn(move || {
            let mut typed = std::io::stdin().lines().map_while(Result::ok);
            typed.try_for_each(|line| sender.blocking_send(line))
        });
        loop {
            tokio::select! {
                line = lines.recv() => match line {
                    Some(line) if line.trim().is_empty() => {}
                    Some(line) => match step::parse(&line, self.sessions.len()) {
                        Ok((session, step)) => self.perform(session, step).await?,
                        Err(error) => eprintln!("rookery: {error}"),
                    },
                    None => return Ok(()),
                },
                Some((session, received)) = self.inbox.recv() => self.take(session, received),
            }
        }
    }

    async fn perform(&mut self, index: usize, step: Step) -> anyhow::Result<()> {
        let deadline = Instant::now() + self.within;
        match step {
            Step::Request(mut request) => {
                let last_values: Vec<&LastValues> = self.sessions.iter().map(|session| &session.last_values).collect();
                step::fill_in(&mut request, index, &last_values)?;
                if request.get("id") == Some(&Value::Null) {
                    // A request without an id has no response to wait for.
                    return Ok(self.sessions[index].game.speak(request).await?);
                }
                self.ask(index, request, deadline).await
            }
            Step::Wait(text) => {
                let mut wanted = Value::String(text);
                let last_values: Vec<&LastValues> = self.sessions.iter().map(|session| &session.last_values).collect();
                step::fill_in(&mut wanted, index, &last_values)?;
                let text = wanted.as_str().map_or_else(|| wanted.to_string(), str::to_owned);
                self.wait(index, &text, deadline).await
            }
        }
    }

    /// Sends a request and waits for its answer.
    async fn ask(&mut self, index: usize, mut request: Value, deadline: Instant) -> anyhow::Result<()> {
        let session = &mut self.sessions[index];
        session.next_id += 1;
        let id = request.get("id").and_then(Value::as_i64).unwrap_or(session.next_id);
        request["id"] = id.into();
        session.answer = None;
        let (game, message) = (session.game.clone(), request.clone());
        let mut speaking = std::pin::pin!(async move { game.speak(message).await });
        let mut is_answered = false;
        let what = || format!("an answer to {request}");
        loop {
            if let Some(answer) = self.sessions[index].answer.take_if(|answer| answer["id"] == id) {
                self.refused |= answer["type"] == "error";
                return Ok(());
            }
            tokio::select! {
                biased;
                received = self.receive(index, deadline, what) => received?,
                answered = &mut speaking, if !is_answered => {
                    is_answered = true;
                    // Sent again it might happen twice, so no answer will come on another connection.
                    if answered.is_err_and(|error| matches!(error.code, Code::ConnectionLost | Code::Offline)) {
                        return Err(self.no_connection(index, what));
                    }
                }
            }
        }
    }

    async fn wait(&mut self, index: usize, text: &str, deadline: Instant) -> anyhow::Result<()> {
        loop {
            let session = &mut self.sessions[index];
            let found = session.received.iter().position(|frame| frame.contains(text));
            if let Some(at) = found {
                session.received.drain(..=at);
                return Ok(());
            }
            self.receive(index, deadline, || format!("a frame with `{text}`"))
                .await?;
        }
    }

    /// Waits for the next frame of any session. Fails if session `index` has ended or the deadline passes.
    async fn receive(&mut self, index: usize, deadline: Instant, what: impl Fn() -> String) -> anyhow::Result<()> {
        if self.sessions[index].is_over() && self.inbox.is_empty() {
            return Err(self.no_connection(index, what));
        }
        match tokio::time::timeout_at(deadline, self.inbox.recv()).await {
            Ok(Some((session, received))) => {
                self.take(session, received);
                Ok(())
            }
            Ok(None) => bail!("all connections are closed"),
            Err(_) if self.sessions[index].closed.is_some() => Err(self.no_connection(index, what)),
            Err(_) => bail!(
                "session {}: within {:?} there was not {}",
                index + 1,
                self.within,
                what()
            ),
        }
    }

    fn no_connection(&self, index: usize, what: impl Fn() -> String) -> anyhow::Error {
        let why = self.sessions[index].closed.as_deref().unwrap_or("no reason");
        anyhow!(
            "session {}: the connection was closed ({why}) before {} came",
            index + 1,
            what()
        )
    }

    /// Handles an event of session `index`: prints and stores a frame, or reports a closed connection.
    fn take(&mut self, index: usize, received: Received) {
        let Some(session) = self.sessions.get_mut(index) else {
            return;
        };
        let why = match received {
            Received::Frame(text) => return session.hear(index, text, self.are_numbered),
            Received::State(frame) => {
                return match session.channels.hear(&frame) {
                    Ok(Some(line)) => session.hear(index, line.to_string(), self.are_numbered),
                    Ok(None) => {}
                    Err(error) => eprintln!("rookery: session {}: {error}", index + 1),
                };
            }
            Received::Closed(why) => why,
            Received::Offline => {
                let why = session.game.status().why;
                why.map_or_else(|| "no reason".to_owned(), |why| why.message)
            }
        };
        session.is_open = false;
        // Further attempts that fail are no news.
        if session.closed.is_none() {
            eprintln!("rookery: session {}: closed ({why})", index + 1);
            session.closed = Some(why);
        }
    }

    async fn listen(&mut self, duration: Duration) {
        let until = Instant::now() + duration;
        while let Ok(Some((session, received))) = tokio::time::timeout_at(until, self.inbox.recv()).await {
            self.take(session, received);
        }
    }

    /// Leaves all matches at once, so that nobody waits for the grace period of players who will not return.
    async fn close(&mut self) {
        for session in &self.sessions {
            session.game.close().await;
        }
    }
}

impl Session {
    /// Whether the session has ended and will not reconnect.
    fn is_over(&self) -> bool {
        self.game.status().link == LinkState::Offline
    }

    fn hear(&mut self, index: usize, text: String, is_numbered: bool) {
        let frame: Value = serde_json::from_str(&text).unwrap_or_default();
        // The library's own requests have numbers below zero. Of their answers only those about the session and its seats are of interest.
        let is_own = frame["id"].as_i64().is_some_and(|id| id < 0);
        if is_own && self.is_open && frame["type"] != "match.joined" {
            return;
        }
        if is_numbered {
            say(format_args!("{} {text}", index + 1));
        } else {
            say(&text);
        }
        if frame["type"] == "session.opened" {
            (self.is_open, self.closed) = (true, None);
        }
        for (key, value) in frame.as_object().into_iter().flatten() {
            // `group.created` has the whole group under the name of its id.
            self.last_values.insert(
                key.clone(),
                value.get(key).filter(|_| key == "group").unwrap_or(value).clone(),
            );
        }
        if frame.get("id").is_some_and(|id| !id.is_null()) {
            self.answer = Some(frame);
        }
        self.received.push_back(text);
        if self.received.len() > KEPT_MAX {
            self.received.pop_front();
        }
    }
}
