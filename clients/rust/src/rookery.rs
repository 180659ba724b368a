//! The public client: signs the player in, keeps one session open, and joins matches.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rookery_datagrams::Transport;
use rookery_protocol::ErrorCode;
use rookery_protocol::client::{Encoding, Tree};
use serde_json::Value;
use tokio::sync::watch;

use crate::account::{self, Account, TokenSource, Tokens};
use crate::account_file::AccountFile;
use crate::command::{Answer, Breakage, Command, Handle, JoinGuard, Status, ask};
use crate::driver::{self, Options};
use crate::error::{Code, Error};
use crate::machine::{Input, Message, Places, json, tree_of};
use crate::matches::Match;
use crate::payload::Payload;
use crate::tap::Tap;

/// How long `close` waits at most. It leaves a token renewal enough time to wait for the account file's lock and for one node's answer.
const CLOSE_WITHIN: Duration = Duration::from_secs(20);

/// A builder for a client. Finish it with one of the sign-in methods.
#[derive(Debug, Clone)]
pub struct Connect {
    url: String,
    pub(crate) spares: Vec<String>,
    encoding: Encoding,
    tap: Option<Tap>,
    learns_nodes: bool,
    wants_state: bool,
    wants_datagrams: Option<bool>,
    kept_in: Option<PathBuf>,
}

/// A private match that [`Rookery::create_room`] has made.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Room {
    /// The match's id.
    pub id: String,
    /// What players give to [`Rookery::join`].
    pub code: String,
}

impl Connect {
    /// Installs a [`Tap`] that observes every frame, for use with [`Rookery::speak`].
    #[must_use]
    pub fn tap(mut self, tap: Tap) -> Self {
        self.tap = Some(tap);
        self
    }

    /// Sets the encoding of frames. The default is JSON; MessagePack is smaller for modules of codec `binary`.
    #[must_use]
    pub fn encoding(mut self, encoding: Encoding) -> Self {
        self.encoding = encoding;
        self
    }

    /// Sets whether the client uses the addresses of other nodes that the server tells it. With `false` it connects only to the URL
    /// that it was given. The default is `true`.
    #[must_use]
    pub fn learn_nodes(mut self, learns_nodes: bool) -> Self {
        self.learns_nodes = learns_nodes;
        self
    }

    /// Asks for the synced state of matches in binary frames, for [`Match::sync`]. Without it their rows arrive as published values.
    #[must_use]
    pub fn synced_state(mut self) -> Self {
        self.wants_state = true;
        self
    }

    /// Sets whether the client uses datagrams where a node offers them, so that a lost packet does not block later ones. By default it does
    /// with [`Connect::synced_state`], unless it may not [learn addresses](Connect::learn_nodes).
    #[must_use]
    pub fn datagrams(mut self, wants_datagrams: bool) -> Self {
        self.wants_datagrams = Some(wants_datagrams);
        self
    }

    /// Keeps the account in a file that only its owner can read. It holds a guest, and beside them an account with a password or a
    /// provider, each until their logout. Several processes may share the file, and then play as the same player. Use one file for each server.
    #[must_use]
    pub fn keep(mut self, file: impl Into<PathBuf>) -> Self {
        self.kept_in = Some(file.into());
        self
    }

    /// Signs in with the [kept](Connect::keep) account that has a password or a provider, or else as the kept guest. Returns `None` if
    /// there is neither.
    ///
    /// # Errors
    /// The URL is invalid, or the file cannot be read. An account that is no longer valid shows later, in the [`Status`].
    pub async fn resume(self) -> Result<Option<Rookery>, Error> {
        let kept = self.file().await?.and_then(|file| file.accounts().next().cloned());
        kept.map(|account| self.account(account)).transpose()
    }

    /// Signs in as the guest who is [kept](Connect::keep), or as a new one. Like every account call, it is repeated for up to a minute
    /// while the node refuses it with `retry_ms`.
    ///
    /// # Errors
    /// The URL is invalid, the name is refused, or no node answers.
    pub async fn guest(self, name: &str) -> Result<Rookery, Error> {
        let file = self.file().await?;
        if let Some(kept) = file.as_ref().and_then(AccountFile::guest).cloned() {
            return self.account(kept);
        }
        let mut account = account::guest(self.places()?.all(), name.to_owned()).await?;
        if let Some(file) = file {
            file.put(&account).await?;
            // Another process may have been quicker. A guest who is not kept would be lost with this one.
            account = file.read_guest_again().await?.unwrap_or(account);
        }
        self.account(account)
    }

    /// Registers an account with a name and a password, and signs in.
    ///
    /// # Errors
    /// As for [`Connect::guest`], or the name is taken.
    pub async fn register(self, name: &str, password: &str) -> Result<Rookery, Error> {
        // A file that cannot be used must show before the name is taken.
        self.file().await?;
        let account = account::named(self.places()?.all(), "register", name, password).await?;
        self.begin(account).await
    }

    /// Signs in with a name and a password.
    ///
    /// # Errors
    /// As for [`Connect::guest`], or the name or password is wrong.
    pub async fn login(self, name: &str, password: &str) -> Result<Rookery, Error> {
        let account = account::named(self.places()?.all(), "login", name, password).await?;
        self.begin(account).await
    }

    /// Signs in with an account that was saved from [`Status::account`].
    ///
    /// # Errors
    /// The URL is invalid. An account that is no longer valid shows later, in the [`Status`].
    pub fn account(self, account: Account) -> Result<Rookery, Error> {
        self.start(account, Tokens::Account)
    }

    /// Signs in with an external access token. When the server rejects it, the client goes offline.
    ///
    /// # Errors
    /// The URL is invalid.
    pub fn token(self, token: impl Into<String>) -> Result<Rookery, Error> {
        self.start(with_token(token.into()), Tokens::Account)
    }

    /// Signs in with external access tokens. `source` is called for the first one, and again whenever the server
    /// rejects the current one.
    ///
    /// # Errors
    /// The URL is invalid, or the source fails.
    pub async fn tokens(self, source: TokenSource) -> Result<Rookery, Error> {
        let first = source().await?;
        self.start(with_token(first), Tokens::Source(source))
    }

    /// Keeps the account of a new sign-in, and opens its session.
    pub(crate) async fn begin(self, account: Account) -> Result<Rookery, Error> {
        if let Some(file) = self.file().await? {
            file.put(&account).await?;
        }
        self.account(account)
    }

    async fn file(&self) -> Result<Option<AccountFile>, Error> {
        match &self.kept_in {
            Some(path) => AccountFile::open(path).await.map(Some),
            None => Ok(None),
        }
    }

    fn start(self, account: Account, tokens: Tokens) -> Result<Rookery, Error> {
        let (places, encoding) = (self.places()?, self.encoding);
        // An external token is the application's to keep.
        let kept_in = self.kept_in.filter(|_| account.refresh_token.is_some());
        let handle = driver::start(Options {
            places: places.clone(),
            encoding,
            account,
            tokens,
            kept_in: kept_in.clone(),
            tap: self.tap,
            wants_state: self.wants_state,
            wants_datagrams: self.wants_datagrams.unwrap_or(self.wants_state && self.learns_nodes),
        });
        Ok(Rookery {
            handle,
            places: Arc::new(places),
            kept_in,
        })
    }

    pub(crate) fn places(&self) -> Result<Places, Error> {
        let places = Places::new(&self.url).map_err(|error| Error::new(Code::Network, error.to_string()))?;
        let places = places.with_spares(self.spares.clone());
        Ok(if self.learns_nodes {
            places
        } else {
            places.without_learning()
        })
    }
}

fn with_token(access_token: String) -> Account {
    Account {
        player: String::new(),
        access_token,
        refresh_token: None,
        guest: None,
    }
}

/// A player's session, which survives reconnects. Requests made while disconnected wait for the next connection. Clones
/// share the session; it ends when the last clone and the last of its matches are dropped.
#[derive(Debug, Clone)]
pub struct Rookery {
    pub(crate) handle: Handle,
    /// The node list as it was when the client started. It decides which of the nodes that the server advertises may be reached.
    pub(crate) places: Arc<Places>,
    pub(crate) kept_in: Option<PathBuf>,
}

impl Rookery {
    /// Starts building a client for the URL of any node, or of a load balancer. A path in it is kept: `https://host/game`.
    pub fn connect(url: impl Into<String>) -> Connect {
        Connect {
            url: url.into(),
            spares: Vec::new(),
            encoding: Encoding::Json,
            tap: None,
            learns_nodes: true,
            wants_state: false,
            wants_datagrams: None,
            kept_in: None,
        }
    }

    /// Joins the module's fullest match that has room, or creates one. `ctx` is passed to the match logic's `join`; use
    /// `()` for nothing. After a restart, and on another device, it returns the match in which the player still has a seat.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn quick(&self, module: &str, ctx: impl Into<Payload>) -> Result<Match, Error> {
        self.quick_with(module, ctx, Value::Null).await
    }

    /// Searches as [`Rookery::quick`] does, with the `label`, `params` and `resume` of `match.quick` in `fields`. With `"resume": false`
    /// the search does not return a match in which the player already has a seat.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn quick_with(&self, module: &str, ctx: impl Into<Payload>, fields: Value) -> Result<Match, Error> {
        let mut message = request("match.quick", fields).with_text("module", module);
        message.fields.entry("resume".into()).or_insert(Tree::Bool(true));
        self.seat(message, ctx.into()).await
    }

    /// Joins a match by its id, its name or its room code.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn join(&self, target: &str, ctx: impl Into<Payload>) -> Result<Match, Error> {
        self.join_with(target, ctx, Value::Null).await
    }

    /// Joins as [`Rookery::join`] does, with the `password` and `role` of `match.join` in `fields`.
    ///
    /// # Errors
    /// The server refuses. Without the right password, the error's details have `password`: `needed` or `wrong`.
    pub async fn join_with(&self, target: &str, ctx: impl Into<Payload>, fields: Value) -> Result<Match, Error> {
        let message = request("match.join", fields).with_text("match", target);
        self.seat(message, ctx.into()).await
    }

    /// Enters a world: the zone in which the player still has a seat, or else the world's entry.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn enter(&self, world: &str, ctx: impl Into<Payload>) -> Result<Match, Error> {
        let message = Message::new("world.enter").with_text("world", world);
        self.seat(message, ctx.into()).await
    }

    /// Sends any request that is answered by `match.joined`, for fields that [`Rookery::quick`] and the other join
    /// methods lack: `game.join_by("world.enter", json!({"world": "isle", "zone": "cave"}))`.
    ///
    /// # Errors
    /// The server refuses, or the answer is not `match.joined`.
    pub async fn join_by(&self, kind: &str, fields: Value) -> Result<Match, Error> {
        self.seat(request(kind, fields), ().into()).await
    }

    /// Creates a match and returns its id. It seats nobody: join it next. `fields` are those of `match.create` besides `module`.
    ///
    /// # Errors
    /// The server refuses. With [`Code::ConnectionLost`] the match may exist.
    pub async fn create(&self, module: &str, fields: Value) -> Result<String, Error> {
        let answer = self
            .ask(request("match.create", fields).with_text("module", module))
            .await?;
        match answer {
            Answer::Message(created) => Ok(created.text("match").to_owned()),
            Answer::Match(joined) => Ok(joined.id()),
        }
    }

    /// Creates a private match with a short code, which the server generates. It seats nobody: everybody joins by the code. `fields` are as
    /// for [`Rookery::create`].
    ///
    /// # Errors
    /// As for [`Rookery::create`].
    pub async fn create_room(&self, module: &str, fields: Value) -> Result<Room, Error> {
        let create = request("match.create", fields).with_text("module", module);
        let create = create.with("private", Tree::Bool(true)).with("code", Tree::Bool(true));
        let (id, code) = match self.ask(create).await? {
            Answer::Message(created) => (created.text("match").to_owned(), created.text("code").to_owned()),
            Answer::Match(joined) => (joined.id(), String::new()),
        };
        Ok(Room { id, code })
    }

    /// Sends any other request of the protocol and returns its answer. A seat that results from it is left again at
    /// once, unless it is a lasting one that the player had before: use [`Rookery::join_by`] to join.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn request(&self, kind: &str, fields: Value) -> Result<Value, Error> {
        match self.ask(request(kind, fields)).await? {
            Answer::Message(answer) => Ok(read_answer(answer)),
            Answer::Match(_) => Ok(Value::Null),
        }
    }

    async fn seat(&self, mut message: Message, ctx: Payload) -> Result<Match, Error> {
        if ctx != Payload::Json(Value::Null) {
            message = message.with("ctx", ctx.into());
        }
        let _guard = JoinGuard(&self.handle.commands);
        match self.ask(message).await? {
            Answer::Match(joined) => Ok(joined.hand_out()),
            Answer::Message(answer) => Err(Error::new(
                ErrorCode::BadMessage,
                format!("the answer is no match but {}", answer.kind),
            )),
        }
    }

    async fn ask(&self, message: Message) -> Result<Answer, Error> {
        ask(&self.handle.commands, |reply| Command::Ask { message, reply }).await
    }

    /// Waits for the next push that belongs to no match: chat, parties, presence, `queue.matched` and others. Returns
    /// `None` when the runtime ends. Up to [`PUSHES_MAX`](crate::PUSHES_MAX) are buffered; beyond that the oldest are
    /// dropped.
    pub async fn next_push(&self) -> Option<Value> {
        self.handle.pushes.next().await.map(read_answer)
    }

    /// Returns the current status.
    pub fn status(&self) -> Status {
        self.handle.status.borrow().clone()
    }

    /// Returns a receiver that is notified of changes of the status.
    pub fn watch(&self) -> watch::Receiver<Status> {
        self.handle.status.clone()
    }

    /// Returns the transport that currently carries the session's frames.
    pub fn transport(&self) -> Transport {
        *self.handle.transport.borrow()
    }

    /// Returns a receiver that is notified when the session switches transport. A switch loses no frames, and the game need not act.
    pub fn watch_transport(&self) -> watch::Receiver<Transport> {
        self.handle.transport.clone()
    }

    /// Reconnects after [`LinkState::Offline`](crate::LinkState::Offline), for example when another client took the
    /// session over.
    pub async fn reconnect(&self) {
        self.feed(Input::Start).await;
    }

    /// Tells the client that the network may have changed, so that it checks its connection at once.
    pub async fn hint(&self) {
        self.feed(Input::Hint).await;
    }

    /// Ends the session and frees its seats at once. Returns when the server has confirmed it, or after a second. With an account
    /// that is [kept](Connect::keep), it waits up to 20 s for a renewal that is under way, so that the new tokens reach the file.
    pub async fn close(&self) {
        // The task ends only when the runtime does, and then the session is closed in any case.
        let _ = tokio::time::timeout(CLOSE_WITHIN, ask(&self.handle.commands, Command::Close)).await;
    }

    /// Sends a raw request and waits until it is answered, for tools. A non-negative `id` is sent unchanged; without an
    /// `id` no answer is awaited. Answers go to the [`Tap`]. Seats that result from it last as long as the session.
    ///
    /// # Errors
    /// The message has no `type`, or the answer is an error or does not come.
    pub async fn speak(&self, message: Value) -> Result<(), Error> {
        let message =
            Message::try_from(message).map_err(|error| Error::new(ErrorCode::BadMessage, error.to_string()))?;
        ask(&self.handle.commands, |reply| Command::Speak { message, reply }).await
    }

    /// Ends the session, and revokes the account's tokens.
    ///
    /// # Errors
    /// No node answers, and the tokens are still valid.
    pub async fn logout(&self) -> Result<(), Error> {
        self.close().await;
        let Status { account, url, .. } = self.status();
        let kept = self.forget_kept().await;
        // The file may have another sign-in of the player, which a second process has made.
        if let Ok(Some(kept)) = &kept
            && *kept != account
        {
            account::revoke(vec![url.clone()], kept.clone()).await?;
        }
        account::revoke(vec![url], account).await.and(kept.map(drop))
    }

    /// Removes this player's sign-in from the account's file, and returns it.
    pub(crate) async fn forget_kept(&self) -> Result<Option<Account>, Error> {
        let Some(path) = &self.kept_in else { return Ok(None) };
        let file = AccountFile::open(path).await?;
        let own = file.account_of(&self.status().account.player).cloned();
        if let Some(own) = &own {
            file.remove(&own.player).await?;
        }
        Ok(own)
    }

    /// For tests: breaks the current connection as a network does, without a close frame. The client connects again.
    pub async fn cut(&self) {
        self.command(Command::Break(Breakage::Cut)).await;
    }

    /// For tests: stops reading the current connection without closing it, and opens a new one. The server has to
    /// detect the dead connection itself.
    pub async fn leave_half_open(&self) {
        self.command(Command::Break(Breakage::HalfOpen)).await;
    }

    /// For tests: sets the node for the next connection.
    pub async fn prefer(&self, url: impl Into<String>) {
        let url = url.into();
        self.feed(Input::Prefer { url }).await;
    }

    async fn feed(&self, input: Input) {
        self.command(Command::Feed(input)).await;
    }

    async fn command(&self, command: Command) {
        // The task ends only when the runtime does.
        let _ = self.handle.commands.send(command).await;
    }
}

/// Makes a [`TokenSource`] from an async function.
pub fn token_source<F, T>(source: F) -> TokenSource
where
    F: Fn() -> T + Send + Sync + 'static,
    T: Future<Output = Result<String, Error>> + Send + 'static,
{
    Arc::new(move || Box::pin(source()))
}

/// Builds a request of this type. If `fields` is not an object, the request has no fields.
fn request(kind: &str, fields: Value) -> Message {
    let mut message = Message::new(kind);
    if let Tree::Map(fields) = tree_of(fields) {
        message.fields = fields;
    }
    message
}

/// Returns an answer or a push as JSON, from either encoding.
pub(crate) fn read_answer(mut answer: Message) -> Value {
    answer.fields.values_mut().for_each(read_bytes);
    answer.into()
}

/// Recursively replaces byte payloads that hold JSON text with the parsed JSON. In MessagePack an answer's payloads are bytes: either JSON
/// text, or a `binary` module's data, which stays bytes and becomes base64 in JSON.
fn read_bytes(value: &mut Tree) {
    match value {
        Tree::Bytes(bytes) => {
            if let Ok(json) = json::read(bytes) {
                *value = json;
            }
        }
        Tree::List(items) => items.iter_mut().for_each(read_bytes),
        Tree::Map(entries) => entries.values_mut().for_each(read_bytes),
        Tree::Null | Tree::Bool(_) | Tree::Int(_) | Tree::Float(_) | Tree::Text(_) => {}
    }
}
