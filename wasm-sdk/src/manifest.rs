//! A module's manifest and its builder. The node validates it when the module is published. The mock host applies the
//! same rules, so a test fails before a publication does.

use std::ops::RangeInclusive;

/// How payload bytes travel to clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Codec {
    /// Every payload is one JSON text.
    Json,
    /// Payloads are any bytes.
    Binary,
}

/// How much of a match survives a crash of its nodes. With any durability but `Memory`, no commit, write or mail is undone or repeated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Durability {
    /// The match is lost when its node dies. It still moves when its node is drained.
    Memory,
    /// The match continues on its backup. If that is gone too, it continues from the database, and loses up to two minutes of play.
    Replicated,
    /// Like `Replicated`, but the match loses at most `matches.store_every` (a second), and pauses in a long outage of the database.
    Stored,
}

/// Which other matches a match accepts mail and transferred players from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Accepts {
    /// Accepts mail and transfers from matches of any module.
    Any,
    /// Accepts mail and transfers only from the same module, from modules that share its namespace, and from zones of the same world.
    Namespace,
}

/// A module's description. Begin with [`Manifest::json`] or [`Manifest::binary`] and change what differs from the defaults.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Manifest {
    pub(crate) name: String,
    pub(crate) version: String,
    pub(crate) codec: Codec,
    pub(crate) durability: Durability,
    pub(crate) tick_hz: u32,
    pub(crate) min_players: u32,
    pub(crate) max_players: u32,
    pub(crate) max_spectators: u32,
    pub(crate) grace_ms: u32,
    pub(crate) quick_play: bool,
    pub(crate) listed: bool,
    pub(crate) extra: Vec<(String, String)>,
}

impl Manifest {
    /// Creates the manifest of a module with JSON payloads. The defaults: version 0.1.0, 1 to 8 players, no spectators,
    /// no ticks, a grace period of 15 s, [`Durability::Replicated`], not in quick play, listed.
    pub fn json(name: &str) -> Self {
        Self::new(name, Codec::Json)
    }

    /// Creates the manifest of a module with binary payloads, with the defaults of [`Manifest::json`].
    pub fn binary(name: &str) -> Self {
        Self::new(name, Codec::Binary)
    }

    fn new(name: &str, codec: Codec) -> Self {
        Self {
            name: name.to_owned(),
            version: "0.1.0".to_owned(),
            codec,
            durability: Durability::Replicated,
            tick_hz: 0,
            min_players: 1,
            max_players: 8,
            max_spectators: 0,
            grace_ms: 15_000,
            quick_play: false,
            listed: true,
            extra: Vec::new(),
        }
    }

    /// Sets the displayed version, usually `env!("CARGO_PKG_VERSION")`. Nodes identify a module by its digest.
    pub fn version(mut self, version: &str) -> Self {
        version.clone_into(&mut self.version);
        self
    }

    /// Sets the name that players see in the list of mods. It is plain text, limited to 64 characters for a mod.
    pub fn title(self, title: &str) -> Self {
        self.extra("title", title)
    }

    /// Sets who made the module, as players see it. It is plain text, limited to 64 characters for a mod.
    pub fn author(self, author: &str) -> Self {
        self.extra("author", author)
    }

    /// Sets what the module is about, as players see it. It is plain text on one line, limited to 500 characters for a mod.
    pub fn description(self, description: &str) -> Self {
        self.extra("description", description)
    }

    /// Sets the minimum and maximum number of players.
    pub fn players(mut self, players: RangeInclusive<u32>) -> Self {
        self.min_players = *players.start();
        self.max_players = *players.end();
        self
    }

    /// Sets the maximum number of spectators.
    pub fn spectators(mut self, max: u32) -> Self {
        self.max_spectators = max;
        self
    }

    /// Sets how often [`tick`](crate::Match::tick) is called, 0 to 128 times a second; 0 means that only events wake the match.
    pub fn tick_hz(mut self, tick_hz: u32) -> Self {
        self.tick_hz = tick_hz;
        self
    }

    /// Sets how long a seat is kept for a player whose connection dropped.
    pub fn grace_ms(mut self, grace_ms: u32) -> Self {
        self.grace_ms = grace_ms;
        self
    }

    /// Lets players return to the match even after their grace period. They get a free seat even if the match is not joinable, and quick
    /// play and queues send them back to it.
    pub fn come_back(self) -> Self {
        self.extra("come-back", "true")
    }

    /// Sets how long a match is kept while it is empty; the default is a minute. It is capped by the operator's limit, a day by default.
    /// Pass `u32::MAX` to get that limit.
    pub fn empty_ms(self, ms: u32) -> Self {
        self.extra("empty-ms", &ms.to_string())
    }

    /// Delays what watchers and replays see of a running match by `ms` milliseconds, up to 900,000.
    pub fn watch_delay_ms(self, ms: u32) -> Self {
        self.extra("watch-delay-ms", &ms.to_string())
    }

    /// Makes joins and transfers wait while the timer with this id is set. Set it in [`start`](crate::Match::start), and cancel it in the
    /// [`answer`](crate::Match::answer) that makes the match ready. If it fires first, the players get in unless
    /// [`timer`](crate::Match::timer) finishes the match or sets it again.
    ///
    /// A join waits for at most 10 s. The mock host refuses it instead.
    ///
    /// ```
    /// # use rookery_sdk::prelude::*;
    /// const LOADING: u32 = 1;
    ///
    /// struct Forest {
    ///     map: Vec<u8>,
    /// }
    ///
    /// impl Match for Forest {
    ///     fn manifest() -> Manifest {
    ///         Manifest::json("forest").start_timer(LOADING)
    ///     }
    ///
    ///     fn start(ctx: &mut Context, _: &Setup) -> Result<Self, Refusal> {
    ///         ctx.storage("maps").read(1, "forest");
    ///         ctx.set_timer(LOADING, 5_000);
    ///         Ok(Forest { map: Vec::new() })
    ///     }
    ///
    ///     fn answer(&mut self, ctx: &mut Context, _: u32, outcome: Result<Vec<Entry>, Failure>) {
    ///         if let Ok([map]) = outcome.as_deref() {
    ///             self.map = map.data.to_vec();
    ///             ctx.cancel_timer(LOADING);
    ///         }
    ///     }
    ///
    ///     fn timer(&mut self, ctx: &mut Context, _: u32) {
    ///         ctx.finish_json(&json!({ "refused": "the map did not load" }));
    ///     }
    /// }
    /// ```
    pub fn start_timer(self, id: u32) -> Self {
        self.extra("start-timer", &id.to_string())
    }

    /// Sets how much of a match survives a crash of its nodes.
    pub fn durability(mut self, durability: Durability) -> Self {
        self.durability = durability;
        self
    }

    /// Lets `match.quick` put players into a running match of this module.
    pub fn quick_play(mut self) -> Self {
        self.quick_play = true;
        self
    }

    /// Keeps live matches out of lists.
    pub fn unlisted(mut self) -> Self {
        self.listed = false;
        self
    }

    /// Sets which matches may send mail and transfer players to this module's matches. Other senders get
    /// [`Failure::Refused`](crate::Failure::Refused). By default any match may.
    pub fn accepts(self, accepts: Accepts) -> Self {
        match accepts {
            Accepts::Any => self.extra("accepts", "any"),
            Accepts::Namespace => self.extra("accepts", "namespace"),
        }
    }

    /// Sets the collections in which each player may read the values that the server keeps for them, also in their export. By default none.
    pub fn readable(self, collections: &[&str]) -> Self {
        self.extra("readable", &serde_json::Value::from(collections).to_string())
    }

    /// Removes a player whose inputs keep failing the match logic, with the reason `failing_inputs`. By default they are only slowed.
    pub fn remove_failing_players(self) -> Self {
        self.extra("failing-players", "remove")
    }

    /// Paces each seat's inputs evenly at `hz` a second, which must be a multiple of the tick rate. Inputs wait in a buffer and reach
    /// `message` just before a tick. So other players see smooth movement, and sending more inputs makes nobody faster. JSON inputs whose
    /// `type` is in `except` do not count against the rate.
    pub fn pace(self, hz: u32, except: &[&str]) -> Self {
        let except = serde_json::Value::from(except).to_string();
        self.extra("paced-hz", &hz.to_string()).extra("paced-except", &except)
    }

    /// Sets the CPU time after which a call is aborted and undone (default 250 ms), up to the operator's limit (default 5,000 ms).
    pub fn cpu_ms(self, ms: u32) -> Self {
        self.extra("cpu-ms", &ms.to_string())
    }

    /// Sets the CPU time limit for `start`, `save` and `load`, as `cpu_ms` does for other calls. The default is 2,000 ms.
    pub fn state_cpu_ms(self, ms: u32) -> Self {
        self.extra("state-cpu-ms", &ms.to_string())
    }

    /// Adds a property for newer nodes; nodes that do not know it ignore it.
    pub fn extra(mut self, name: &str, value: &str) -> Self {
        self.extra.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Returns the validation errors for which a node would reject this manifest.
    pub fn faults(&self) -> Vec<String> {
        let mut faults = Vec::new();
        let allowed = |c: char| matches!(c, 'a'..='z' | '0'..='9' | '-' | '_');
        if self.name.is_empty() || self.name.len() > 64 || !self.name.chars().all(allowed) {
            faults.push(format!("the name {:?} is not 1 to 64 of a-z, 0-9, '-', '_'", self.name));
        }
        if self.tick_hz > 128 {
            faults.push(format!("{} ticks a second are more than 128", self.tick_hz));
        }
        if let Some(ms) = self
            .property("watch-delay-ms")
            .filter(|ms| !matches!(ms.parse::<u32>(), Ok(..=900_000)))
        {
            faults.push(format!("a delay of {ms} ms for watchers is not 0 to 900000"));
        }
        if self.max_players == 0 {
            faults.push("a match without players".to_owned());
        }
        if self.min_players > self.max_players {
            faults.push(format!(
                "at least {} players, but at most {}",
                self.min_players, self.max_players
            ));
        }
        #[cfg(not(target_arch = "wasm32"))]
        faults.extend(rookery_state::steps::StepRule::of_manifest(&self.extra, self.tick_hz).err());
        faults
    }

    /// Returns a property of [`extra`](Self::extra). If it was set more than once, the last value wins, as on a node.
    pub fn property(&self, name: &str) -> Option<&str> {
        let (_, value) = self.extra.iter().rfind(|(key, _)| key == name)?;
        Some(value)
    }
}

#[cfg(test)]
mod tests;
