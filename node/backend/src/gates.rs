//! Calls gates: game functions that the node asks before it allows a sign-in, a name, a chat line or a matchmaking ticket. The module in
//! `backend.gates` has the first three, and a queue's module has the ticket gate. A match's module has the gates `watch` and `replay`. The
//! submodule `join` handles the gate for a seat, and `enter` the one for a world.
//!
//! Invariant: if a declared gate cannot answer, or its module cannot be found, the action is refused.

mod enter;
mod join;

use std::sync::Arc;

use bytes::Bytes;
use rookery_auth::{Admitted, Applicant, Decided, Gates, Passed};
use rookery_boxed::boxed;
use rookery_hosting::declared::{Declared, Kind};
use rookery_protocol::Seat;
use rookery_protocol::client::{JsonText, QueueRequest};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_rules::requests::json_of;
use rookery_session::Session;
use rookery_store::Json;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};
use serde_json::json;

pub use self::enter::Entrance;
use crate::functions::opening::Stopped;
use crate::{Backend, Call, CallError, Caller, Player};

/// The answer of the gates `watch` and `replay`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Viewing {
    pub seats: Option<Seats>,
}

/// The seats whose views a gate allows.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase", expecting = "`seats` must be \"all\" or a list of seats")]
pub enum Seats {
    All,
    #[serde(untagged)]
    Only(Vec<Seat>),
}

#[boxed]
impl Backend {
    /// Whether sign-ins, names and chat have gates.
    pub fn has_gates(&self) -> bool {
        self.context.game_settings().gates.is_some()
    }

    /// Passes a chat line through the game's chat gate, and returns the text to post, which the gate may have replaced.
    ///
    /// # Errors
    /// `forbidden` with the gate's `reason`, or `unavailable`.
    pub async fn gate_chat(
        self: &Arc<Self>,
        session: &Session,
        channel: &str,
        text: String,
    ) -> Result<String, Refusal> {
        #[derive(Deserialize)]
        struct Replaced {
            text: Option<String>,
        }
        let Some(module) = &self.context.game_settings().gates else {
            return Ok(text);
        };
        let data = json!({ "channel": channel, "text": text });
        let replaced: Option<Replaced> = self.gate(module, "chat", Some(Player::of(session)), data).await?;
        Ok(replaced.and_then(|replaced| replaced.text).unwrap_or(text))
    }

    /// Passes a request to join a matchmaking queue through the gate of the queue's module, which may replace the request's properties.
    ///
    /// # Errors
    /// As [`Backend::gate_chat`], or why the module cannot be used.
    pub async fn gate_ticket(self: &Arc<Self>, session: &Session, request: &mut QueueRequest) -> Result<(), Refusal> {
        #[derive(Serialize)]
        struct Asked<'a> {
            queue: &'a str,
            properties: Option<JsonText>,
        }
        #[derive(Deserialize)]
        struct Replaced {
            properties: Option<Json>,
        }
        let QueueRequest::Join { queue, properties, .. } = request else {
            return Ok(());
        };
        // The matchmaker refuses an unknown queue.
        let settings = self.context.game_settings();
        let rules = settings.queues.get(queue);
        let Some(reference) = rules.and_then(|rules| rules.module.as_ref()) else {
            return Ok(());
        };
        let module = self.matches.modules().resolve(reference).await?.row.name;
        let data = Asked {
            queue,
            properties: JsonText::new(properties),
        };
        let replaced: Option<Replaced> = self.gate(&module, "ticket", Some(Player::of(session)), data).await?;
        if let Some(replaced) = replaced.and_then(|replaced| replaced.properties) {
            if !replaced.get().starts_with('{') {
                return Err(broken(&module, "ticket", &"`properties` is not an object"));
            }
            replaced.get().clone_into(properties);
        }
        Ok(())
    }

    /// Asks whether a player or a group (`of`) may take this name.
    ///
    /// # Errors
    /// As [`Backend::gate_chat`].
    pub async fn gate_name(self: &Arc<Self>, player: Option<Player>, of: &str, name: &str) -> Result<(), Refusal> {
        self.ask("name", player, json!({ "name": name, "of": of })).await
    }

    /// Asks the gate `watch` or `replay`, and returns the object that it has answered with, if any. If the module lacks that gate, the
    /// viewer is refused.
    ///
    /// # Errors
    /// As [`Backend::gate_chat`].
    pub async fn gate_viewer(
        self: &Arc<Self>,
        session: &Session,
        module: &str,
        gate: &str,
        data: JsonText,
    ) -> Result<Option<Viewing>, Refusal> {
        let call = gate_call(module, gate, Some(Player::of(session)), data);
        verdict_of(module, gate, self.call(call).await)
    }

    async fn ask(self: &Arc<Self>, gate: &str, player: Option<Player>, data: impl Serialize) -> Result<(), Refusal> {
        match &self.context.game_settings().gates {
            Some(module) => self.gate::<IgnoredAny>(module, gate, player, data).await.map(drop),
            None => Ok(()),
        }
    }

    /// Calls a gate, and returns the object that it has answered with, if any. A module without this gate allows everything.
    async fn gate<T: DeserializeOwned>(
        self: &Arc<Self>,
        module: &str,
        gate: &str,
        player: Option<Player>,
        data: impl Serialize,
    ) -> Result<Option<T>, Refusal> {
        match self.call_of_gate(module, gate, player, data).await? {
            Some(call) => verdict_of(module, gate, self.call(call).await),
            None => Ok(None),
        }
    }

    /// Asks the gates about a new account, and opens it together with their commits if they have any.
    async fn gate_opening(&self, applicant: Applicant) -> Result<Admitted, Refusal> {
        let Some(module) = &self.context.game_settings().gates else {
            return Ok(Admitted::Passed);
        };
        let mut calls = Vec::new();
        if applicant.is_name_chosen {
            let data = json!({ "name": applicant.account.name, "of": "player" });
            calls.extend(self.call_of_gate(module, "name", None, data).await?);
        }
        let (player, data) = (
            applicant.player(),
            json!({ "method": applicant.method, "created": true }),
        );
        calls.extend(self.call_of_gate(module, "signIn", Some(player.into()), data).await?);
        if calls.is_empty() {
            return Ok(Admitted::Passed);
        }
        let (gate, answer) = match self.open_through(&calls, &applicant.account).await {
            Ok(written) => return Ok(written.map_or(Admitted::Passed, Admitted::Written)),
            Err(Stopped { gate, answer }) => (calls[gate].function.as_str(), answer),
        };
        let refusal = verdict_of::<IgnoredAny>(module, gate, answer).expect_err("this answer lets nobody pass");
        match (gate, refusal.code) {
            ("name", ErrorCode::Forbidden) => Ok(Admitted::NameRefused(refusal)),
            _ => Err(refusal),
        }
    }

    /// Builds the `Call` for a gate. `None` if the module does not declare that gate.
    async fn call_of_gate(
        &self,
        module: &str,
        gate: &str,
        player: Option<Player>,
        data: impl Serialize,
    ) -> Result<Option<Call>, Refusal> {
        let published = self.matches.modules().resolve(module).await;
        let published = published.map_err(|refusal| broken(module, gate, &refusal))?;
        let has_gate = Declared::of(&published.manifest).has(Kind::Gate, gate);
        Ok(has_gate.then(|| gate_call(module, gate, player, data)))
    }
}

fn gate_call(module: &str, gate: &str, player: Option<Player>, data: impl Serialize) -> Call {
    Call {
        module: module.to_owned(),
        function: gate.to_owned(),
        caller: Caller::Gate(player),
        data: JsonText::new(&json_of(&data)),
        key: None,
        is_fresh: false,
    }
}

/// Returns the object that a gate has answered with, if any, or its refusal.
fn verdict_of<T: DeserializeOwned>(
    module: &str,
    gate: &str,
    answer: Result<Bytes, CallError>,
) -> Result<Option<T>, Refusal> {
    let refused = || Refusal::new(ErrorCode::Forbidden, "the game does not allow this");
    match answer.as_deref() {
        Ok(b"false") => Err(refused()),
        Ok(b"null" | b"true") => Ok(None),
        Ok(object @ [b'{', ..]) => serde_json::from_slice(object).map_err(|error| broken(module, gate, &error)),
        Ok(_) => Err(broken(
            module,
            gate,
            &"its answer is not an object, a boolean or nothing",
        )),
        Err(CallError::Refused(reason)) => Err(refused().with("reason", reason.as_str()).with("gate", gate)),
        Err(error) => Err(broken(module, gate, error)),
    }
}

impl Gates for Backend {
    fn are_on(&self) -> bool {
        self.has_gates()
    }

    fn sign_in(self: Arc<Self>, player: rookery_store::Player, method: &'static str, is_new: bool) -> Passed {
        let data = json!({ "method": method, "created": is_new });
        Box::pin(async move { self.ask("signIn", Some(player.into()), data).await })
    }

    fn open(self: Arc<Self>, applicant: Applicant) -> Decided {
        Box::pin(async move { self.gate_opening(applicant).await })
    }

    fn name(self: Arc<Self>, player: Option<rookery_store::Player>, name: String) -> Passed {
        Box::pin(async move { self.gate_name(player.map(Player::from), "player", &name).await })
    }
}

impl From<rookery_store::Player> for Player {
    fn from(rookery_store::Player { id, name }: rookery_store::Player) -> Self {
        Self { id, name }
    }
}

fn broken(module: &str, gate: &str, why: &dyn std::fmt::Display) -> Refusal {
    // The gate has not run, and is not at fault.
    if let Some(refusal) = rookery_base::share::refusal() {
        return refusal;
    }
    // A mod's failure is in its modder's log.
    if !rookery_protocol::mods::is_mod(module) {
        tracing::warn!(
            module,
            function = gate,
            said = why.to_string(),
            "a gate has no answer, and refuses"
        );
    }
    Refusal::new(ErrorCode::Unavailable, format!("the game's gate {gate} has no answer"))
}
