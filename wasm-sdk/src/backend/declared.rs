//! The declarations of a module: its functions with their code, its leaderboards and its schedules.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;

use super::call::{Call, Caller, Error, Invocation, Log};
use super::executor::{Awaited, Running, Task};
use super::json::{self, Object};
use crate::context::Context;
use crate::types::{Refusal, Role};

/// A backend function: an `async fn(ctx: &mut Call, input: I) -> Result<O, E>`. Serde decodes `I`; `E` is an [`Error`] or a [`Refusal`].
#[diagnostic::on_unimplemented(
    message = "this is not a function of a backend",
    note = "write `async fn name(ctx: &mut Call, input: Input) -> Result<Output, Error>`, with types that serde handles"
)]
pub trait Handler<I, O, E>: AsyncFn(&mut Call, I) -> Result<O, E> + Copy + Send + Sync + 'static {}

impl<I, O, E, F: AsyncFn(&mut Call, I) -> Result<O, E> + Copy + Send + Sync + 'static> Handler<I, O, E> for F {}

type Begin = Box<dyn Fn(Call, String) -> Task + Send + Sync>;

/// The kinds of backend functions, each with the name of its list in the manifest.
const KINDS: [(&str, &str); 4] = [
    ("function", "functions"),
    ("job", "jobs"),
    ("hook", "hooks"),
    ("gate", "gates"),
];

/// Declares a module's functions, leaderboards and schedules, for [`export!`](crate::export) and for the mock. Names are 1 to 64 of `A-Z`,
/// `a-z`, `0-9`, `_` and `-`.
#[derive(Default)]
#[must_use]
pub struct Backend {
    /// The declared functions, each with its kind, its name and the code that starts it.
    pub(crate) handlers: Vec<(&'static str, String, Begin)>,
    pub(crate) leaderboards: Vec<(String, Leaderboard)>,
    pub(crate) schedules: Vec<(String, Schedule)>,
}

impl Backend {
    /// Returns a backend that declares nothing.
    pub fn new() -> Self {
        Self::default()
    }

    /// Declares a leaderboard.
    pub fn leaderboard(mut self, name: &str, board: Leaderboard) -> Self {
        self.leaderboards.push((name.to_owned(), board));
        self
    }

    /// Declares a schedule.
    pub fn schedule(mut self, name: &str, schedule: Schedule) -> Self {
        self.schedules.push((name.to_owned(), schedule));
        self
    }

    /// Declares a function that players and operators call. An input that does not decode is refused. Take `()` for no input.
    pub fn function<I: DeserializeOwned, O: Serialize + 'static, E: Into<Error>>(
        self,
        name: &str,
        f: impl Handler<I, O, E>,
    ) -> Self {
        self.handler("function", name, f, answer)
    }

    /// Declares a job, which [`Commit::job`](super::Commit::job), schedules and operators call. Its commit applies once despite retries.
    pub fn job<I: DeserializeOwned, O: Serialize + 'static, E: Into<Error>>(
        self,
        name: &str,
        f: impl Handler<I, O, E>,
    ) -> Self {
        self.handler("job", name, f, answer)
    }

    /// Declares a hook: a function that is called with the body of an inbound HTTP request, on a route that the operator has configured.
    pub fn hook<I: DeserializeOwned, O: Serialize + 'static, E: Into<Error>>(
        self,
        name: &str,
        f: impl Handler<I, O, E>,
    ) -> Self {
        self.handler("hook", name, f, answer)
    }

    /// Declares the gate that may refuse a sign-in. The node calls this gate, and the name and chat gates, in the module that the operator
    /// names in `backend.gates`.
    pub fn sign_in_gate<E: Into<Error>>(self, f: impl Handler<SignIn, (), E>) -> Self {
        self.handler("gate", "signIn", f, answer)
    }

    /// Declares the gate that may refuse the name of a player or a group.
    pub fn name_gate<E: Into<Error>>(self, f: impl Handler<NewName, (), E>) -> Self {
        self.handler("gate", "name", f, answer)
    }

    /// Declares the gate that may refuse a chat line. A text that it returns replaces the line.
    pub fn chat_gate<E: Into<Error>>(self, f: impl Handler<ChatLine, Option<String>, E>) -> Self {
        self.handler("gate", "chat", f, |text| replacement("text", text))
    }

    /// Declares the gate that may refuse a ticket for a queue. An object that it returns replaces the client's properties.
    pub fn ticket_gate<E: Into<Error>>(self, f: impl Handler<Ticket, Option<Value>, E>) -> Self {
        self.handler("gate", "ticket", f, |properties| replacement("properties", properties))
    }

    /// Declares the gate that may refuse a player or a spectator before they get a new seat in a match of this module. A value that it
    /// returns replaces the client's data for [`Match::join`](crate::Match::join). Players who come back or are transferred skip it.
    pub fn join_gate<E: Into<Error>>(self, f: impl Handler<Joining, Option<Value>, E>) -> Self {
        self.handler("gate", "join", f, |data| replacement("data", data))
    }

    /// Declares the gate that may refuse a player before they enter a world whose entry zone has this module, and says where they enter.
    pub fn enter_gate<E: Into<Error>>(self, f: impl Handler<Entering, Entrance, E>) -> Self {
        self.handler("gate", "enter", f, |entrance| {
            answer((entrance != Entrance::new()).then_some(entrance))
        })
    }

    pub(super) fn handler<I: DeserializeOwned, O, E: Into<Error>>(
        mut self,
        kind: &'static str,
        name: &str,
        f: impl Handler<I, O, E>,
        answer: impl Fn(O) -> Object + Copy + Send + Sync + 'static,
    ) -> Self {
        let begin = move |mut call: Call, input: String| -> Task {
            Box::pin(async move {
                let result = match decode(&call, &input) {
                    Ok(input) => f(&mut call, input).await.map(answer).map_err(Into::into),
                    Err(error) => Err(Refusal::new(format!("bad input: {error}")).into()),
                };
                last_request(&call, result)
            })
        };
        self.handlers.push((kind, name.to_owned(), Box::new(begin)));
        self
    }

    /// Returns the errors for which a node would reject these declarations. Only a node checks cron expressions and time zones.
    pub fn faults(&self) -> Vec<String> {
        let functions = self.handlers.iter().map(|(kind, name, _)| {
            let space = if *kind == "gate" { "gate" } else { "function" };
            (space, name)
        });
        let boards = self.leaderboards.iter().map(|(name, _)| ("leaderboard", name));
        let schedules = self.schedules.iter().map(|(name, _)| ("schedule", name));
        let names: Vec<_> = functions.chain(boards).chain(schedules).collect();
        let mut faults = Vec::new();
        for (index, (space, name)) in names.iter().enumerate() {
            let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
            if !(1..=64).contains(&name.len()) || !name.bytes().all(allowed) {
                faults.push(format!(
                    "the {space} \"{name}\" is not named by 1 to 64 of A-Z, a-z, 0-9, '_', '-'"
                ));
            }
            if names[..index].contains(&names[index]) {
                faults.push(format!("the {space} \"{name}\" is declared twice"));
            }
        }
        for (name, Schedule { job, .. }) in &self.schedules {
            if !self.has("job", job) {
                faults.push(format!("the schedule \"{name}\" calls \"{job}\", which is no job"));
            }
        }
        faults
    }

    pub(crate) fn has(&self, kind: &str, name: &str) -> bool {
        self.find(kind, name).is_some()
    }

    fn find(&self, kind: &str, name: &str) -> Option<&Begin> {
        let found = self
            .handlers
            .iter()
            .find(|handler| handler.0 == kind && handler.1 == name);
        found.map(|(_, _, begin)| begin)
    }

    /// Returns the JSON for the manifest's `backend` property, which lists these declarations.
    #[doc(hidden)]
    pub fn declaration(&self, has_match: bool) -> String {
        let mut declared = Object::default().with("match", &has_match);
        for (kind, list) in KINDS {
            let of_kind = self.handlers.iter().filter(|handler| handler.0 == kind);
            declared.set(list, &of_kind.map(|handler| handler.1.clone()).collect::<Vec<_>>());
        }
        declared.set_text("leaderboards", by_name(&self.leaderboards, Leaderboard::object));
        declared.set_text("schedules", by_name(&self.schedules, Schedule::object));
        declared.text()
    }

    /// Begins the call that the signal `rookery.call` describes.
    pub(crate) fn begin(&self, signal: &str, context: Context, log: Log) -> Running {
        let mut invocation: Invocation = serde_json::from_str(signal).expect("the node describes the call");
        let begin = self.find(&invocation.kind, &invocation.name);
        let begin = begin.expect("the node calls only what is declared");
        let input = invocation.data.take();
        let input = input.as_deref().map_or("null", RawValue::get).to_owned();
        let way = Awaited::default();
        Running::new(way.clone(), begin(Call::new(invocation, way, context, log), input))
    }
}

fn by_name<T>(declared: &[(String, T)], object: fn(&T) -> Object) -> String {
    let texts: Vec<_> = declared.iter().map(|(name, one)| (name, object(one).text())).collect();
    json::object(texts.iter().map(|(name, text)| (name.as_str(), text.as_str())))
}

/// Deserializes a function's input. For a public read without a query, the input `{}` is also accepted as `()`.
fn decode<I: DeserializeOwned>(call: &Call, input: &str) -> serde_json::Result<I> {
    serde_json::from_str(input).or_else(|error| match (call.caller(), input) {
        (Caller::Read, "{}") => serde_json::from_str("null").map_err(|_| error),
        _ => Err(error),
    })
}

fn answer<O: Serialize>(output: O) -> Object {
    Object::op("return").with("data", &output)
}

fn replacement<T: Serialize>(field: &str, value: Option<T>) -> Object {
    answer(value.map(|value| BTreeMap::from([(field, value)])))
}

fn last_request(call: &Call, result: Result<Object, Error>) -> String {
    match result {
        Ok(answer) => call.commit.within(answer).text(),
        Err(Error::Refused(refusal)) => Object::op("refuse").with("reason", refusal.reason()).text(),
        Err(Error::Failed(why)) => panic!("{why}"),
    }
}

/// The input of [`Backend::sign_in_gate`].
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct SignIn {
    /// How the player signs in: `guest`, `register`, `login`, or `session` when a session is opened rather than resumed.
    pub method: String,
    /// Whether the player is new.
    #[serde(default)]
    pub created: bool,
}

/// The input of [`Backend::name_gate`].
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct NewName {
    /// The name that the player wants.
    pub name: String,
    /// What is being named: `player` or `group`.
    pub of: String,
}

/// The input of [`Backend::chat_gate`].
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct ChatLine {
    /// The channel.
    pub channel: String,
    /// The text of the chat message.
    pub text: String,
}

/// The input of [`Backend::ticket_gate`].
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct Ticket {
    /// The queue.
    pub queue: String,
    /// The properties that the client states.
    #[serde(default)]
    pub properties: Value,
}

/// The input of [`Backend::join_gate`].
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct Joining {
    /// The match's id.
    #[serde(rename = "match")]
    pub match_id: String,
    /// The label that the match has set.
    #[serde(default)]
    pub label: BTreeMap<String, String>,
    /// Whether the client wants to play or to watch.
    pub role: Role,
    /// The client's join data, or `null`. With the binary codec it is base64 text, and the gate returns any replacement in the same form.
    #[serde(default)]
    pub data: Value,
}

/// The input of [`Backend::enter_gate`]. The player is [`Call::player`].
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct Entering {
    /// The world's name.
    pub world: String,
    /// The zone that the client has asked for.
    pub zone: Option<String>,
    /// The client's data, or `null`.
    #[serde(default)]
    pub data: Value,
}

/// The answer of [`Backend::enter_gate`]: where a player enters a world, and with which data.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
#[must_use]
pub struct Entrance {
    #[serde(skip_serializing_if = "Option::is_none")]
    zone: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    data: Option<Value>,
}

impl Entrance {
    /// Creates an answer that admits the player without changing the zone or the data.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the zone that the player enters.
    pub fn zone(mut self, zone: &str) -> Self {
        self.zone = Some(zone.to_owned());
        self
    }

    /// Sets the data that the zone's [`join`](crate::Match::join) gets in place of the client's.
    pub fn data(mut self, data: Value) -> Self {
        self.data = Some(data);
        self
    }
}

/// Which score a board keeps of those that an owner submits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Keep {
    Best,
    Latest,
    Sum,
}

/// How often a leaderboard resets. Periods are in UTC.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Period {
    /// A day.
    Day,
    /// A week, from Monday.
    Week,
    /// A calendar month.
    Month,
}

/// The declaration of a leaderboard. By default high scores rank first, and the board never resets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use]
pub struct Leaderboard {
    pub(crate) keep: Keep,
    pub(crate) is_low_first: bool,
    pub(crate) period: Option<Period>,
    pub(crate) initial: Option<i64>,
}

impl Leaderboard {
    /// Declares a board that keeps each owner's best score.
    pub fn best() -> Self {
        Self::keeping(Keep::Best)
    }

    /// Declares a board that keeps each owner's latest score.
    pub fn latest() -> Self {
        Self::keeping(Keep::Latest)
    }

    /// Declares a board that adds up each owner's scores.
    pub fn sum() -> Self {
        Self::keeping(Keep::Sum)
    }

    fn keeping(keep: Keep) -> Self {
        Self {
            keep,
            is_low_first: false,
            period: None,
            initial: None,
        }
    }

    /// Ranks low scores first, as for times.
    pub fn low_first(mut self) -> Self {
        self.is_low_first = true;
        self
    }

    /// Makes the board reset at the start of each period.
    pub fn period(mut self, period: Period) -> Self {
        self.period = Some(period);
        self
    }

    /// Sets the score that an owner has before their first submission. A summing board starts from it, as a [rating](crate::elo) does.
    pub fn initial(mut self, score: i64) -> Self {
        self.initial = Some(score);
        self
    }

    fn object(&self) -> Object {
        let order = if self.is_low_first { "low" } else { "high" };
        let board = Object::default().with("keep", &self.keep).with("order", order);
        board.with("period", &self.period).with("initial", &self.initial)
    }
}

/// Which missed runs of a schedule are caught up on after all nodes were down.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Missed {
    /// Runs the job for every missed due time.
    All,
    /// Runs the job only for the latest missed due time.
    Latest,
    /// Skips all missed due times.
    None,
}

/// The declaration of a schedule, which calls a [job](Backend::job) once in the cluster for each due time.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Schedule {
    pub(crate) job: String,
    /// The job's input as JSON.
    pub(crate) data: String,
    when: Object,
}

impl Schedule {
    /// Declares a schedule by a cron expression, such as `0 3 * * *`.
    pub fn cron(expression: &str, job: &str) -> Self {
        Self {
            job: job.to_owned(),
            data: "null".to_owned(),
            when: Object::default().with("cron", expression),
        }
    }

    /// Sets the time zone, such as `Europe/Berlin`; the default is UTC.
    pub fn time_zone(mut self, zone: &str) -> Self {
        self.when.set("time_zone", zone);
        self
    }

    /// Sets what becomes of missed due times.
    pub fn missed(mut self, missed: Missed) -> Self {
        self.when.set("missed", &missed);
        self
    }

    /// Sets the job's input.
    ///
    /// # Panics
    /// As [`Context::finish_json`].
    pub fn data<T: Serialize + ?Sized>(mut self, data: &T) -> Self {
        self.data = crate::payload::to_json_text(data);
        self
    }

    fn object(&self) -> Object {
        let mut schedule = self.when.clone().with("job", &self.job);
        schedule.set_text("data", self.data.clone());
        schedule
    }
}
