//! The manifest of a module (match.wit, `manifest`), and the check of its values. It is constant for a digest.

use rookery_protocol::client::PayloadCodec;
use rookery_state::inputs::{self, InputSchema};
use rookery_state::steps::StepRule;
use serde::{Deserialize, Serialize};

/// A module's settings, as returned by its `describe` export.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    pub name: String,
    pub version: String,
    pub codec: PayloadCodec,
    pub durability: Durability,
    pub tick_hz: u32,
    pub min_players: u32,
    pub max_players: u32,
    pub max_spectators: u32,
    pub grace_ms: u32,
    pub quick_play: bool,
    pub listed: bool,
    #[serde(default)]
    pub extra: Vec<(String, String)>,
}

/// Which failures a match survives. Each level includes the guarantees of the previous one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Durability {
    Memory,
    Replicated,
    Stored,
}

impl Durability {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Memory => "memory",
            Self::Replicated => "replicated",
            Self::Stored => "stored",
        }
    }
}

/// The keys of `extra` by which a manifest asks for CPU time, in milliseconds: for a call, and for `start`, `save` and `load`.
pub(crate) const CPU_KEYS: [&str; 2] = ["cpu-ms", "state-cpu-ms"];

/// The highest tick rate. At 128 Hz there are 7.8 ms for a tick.
pub(crate) const TICK_HZ_MAX: u32 = 128;

/// The most seats of one role in one match. A seat costs the host a few hundred bytes, so this bounds what a manifest
/// can demand.
pub(crate) const SEATS_MAX: u32 = 100_000;

/// The longest grace period in a match that does not sleep: a day.
pub const GRACE_MS_MAX: u32 = 24 * 60 * 60 * 1_000;

/// The longest grace period in a match that sleeps: a leap year.
pub const LONG_GRACE_MS_MAX: u64 = 366 * GRACE_MS_MAX as u64;

/// The longest grace period that counts as short. A game that keeps seats for longer is assumed to be played in several matches at once,
/// like correspondence chess.
const SHORT_GRACE_MS_MAX: u32 = 300_000;

/// Replaces `grace-ms`, whose 32 bits end at 49 days. That field then has its largest value.
const LONG_GRACE_KEY: &str = "long-grace-ms";
const SLEEP_KEY: &str = "sleep-after-ms";

const READABLE_KEY: &str = "readable";

const WATCH_DELAY_KEY: &str = "watch-delay-ms";
const WATCH_DELAY_MS_MAX: u32 = 15 * 60 * 1_000;

/// The most seats of one role in the match of a mod.
const MOD_SEATS_MAX: u32 = 256;

const NAME_LEN_MAX: usize = 64;
const VERSION_LEN_MAX: usize = 64;

impl Manifest {
    /// The values that are assumed until the module has returned its manifest.
    pub(crate) fn unknown() -> Manifest {
        Manifest {
            name: String::new(),
            version: String::new(),
            codec: PayloadCodec::Binary,
            durability: Durability::Memory,
            tick_hz: 0,
            min_players: 0,
            max_players: 0,
            max_spectators: 0,
            grace_ms: 0,
            quick_play: false,
            listed: false,
            extra: Vec::new(),
        }
    }

    /// Restricts this manifest to what a mod may have: prefixes the name with the modder's, caps the seats and the grace period, and
    /// disables sleep. Returns a sentence for each setting that was cut back.
    pub(super) fn make_mod(&mut self, modder: &str) -> Vec<String> {
        let mut withheld = Vec::new();
        self.name = format!("{modder}.{}", self.name);
        if self.max_players.max(self.max_spectators) > MOD_SEATS_MAX {
            withheld.push(format!(
                "the match of a mod takes {MOD_SEATS_MAX} players at most, and as many spectators"
            ));
        }
        if self.seat_kept_ms() > SHORT_GRACE_MS_MAX.into() {
            withheld.push(format!(
                "a mod keeps the seat of an absent player for {SHORT_GRACE_MS_MAX} ms at most"
            ));
        }
        if self.sleep_after_ms().is_some() {
            withheld.push("the matches of a mod do not sleep".into());
        }
        for seats in [&mut self.min_players, &mut self.max_players, &mut self.max_spectators] {
            *seats = MOD_SEATS_MAX.min(*seats);
        }
        self.grace_ms = self.grace_ms.min(SHORT_GRACE_MS_MAX);
        self.extra.retain(|(key, _)| key != SLEEP_KEY && key != LONG_GRACE_KEY);
        withheld
    }

    /// Whether the author opts out of images (snapshots of guest memory). Matches of such a module are restored only by `save` and `load`.
    pub(crate) fn declines_images(&self) -> bool {
        self.extra.iter().any(|(key, value)| key == "image" && value == "none")
    }

    /// Whether the module's matches accept mail and transfers from every module. An unknown value of `accepts` counts as no.
    pub fn accepts_any(&self) -> bool {
        let accepts = self.extra.iter().rfind(|(key, _)| key == "accepts");
        accepts.is_none_or(|(_, value)| value.trim().eq_ignore_ascii_case("any"))
    }

    /// Whether the module's matches also accept mail and transfers from mods. This requires an explicit `accepts` of `any`.
    pub fn accepts_mods(&self) -> bool {
        self.value("accepts").is_some() && self.accepts_any()
    }

    /// The collections in which players may read the values that are kept for them. `None` if the module was built without the key.
    pub fn readable(&self) -> Option<Vec<String>> {
        Some(serde_json::from_str(self.value(READABLE_KEY)?).unwrap_or_default())
    }

    /// Whether a player whose inputs keep failing is removed, and not only slowed down.
    pub fn removes_failing_players(&self) -> bool {
        let asked = self.extra.iter().rfind(|(key, _)| key == "failing-players");
        asked.is_some_and(|(_, value)| value.trim().eq_ignore_ascii_case("remove"))
    }

    /// The rule by which the module's inputs are paced across ticks. `None` if they are applied as they arrive.
    pub fn pace(&self) -> Option<StepRule> {
        StepRule::of_manifest(&self.extra, self.tick_hz).ok().flatten()
    }

    /// The schema of the module's inputs. `None` if it declares none, or if this Rookery cannot parse it; the module then gets JSON.
    pub(super) fn inputs(&self) -> Option<InputSchema> {
        let text = self
            .value(inputs::MANIFEST_KEY)
            .filter(|_| self.codec == PayloadCodec::Json)?;
        InputSchema::parse(text)
            .inspect_err(|_| tracing::warn!(module = self.name, "inputs stay JSON: their schema cannot be read"))
            .ok()
    }

    /// The declarations of its backend, as JSON.
    pub fn backend(&self) -> Option<&str> {
        let (_, json) = self.extra.iter().rfind(|(key, _)| key == "backend")?;
        Some(json)
    }

    /// Whether the module has match logic. False if it only has backend functions.
    pub fn has_match(&self) -> bool {
        let declared = self
            .backend()
            .and_then(|json| serde_json::from_str::<serde_json::Value>(json).ok());
        declared.is_none_or(|declared| declared["match"] != false)
    }

    /// Whether the module's backend declares the named gate, a function that can refuse an action such as a join.
    pub fn has_gate(&self, name: &str) -> bool {
        let declared = self
            .backend()
            .and_then(|json| serde_json::from_str::<serde_json::Value>(json).ok());
        let gates = declared.as_ref().and_then(|declared| declared["gates"].as_array());
        gates.is_some_and(|gates| gates.iter().any(|gate| gate == name))
    }

    /// The CPU time that the author asks for, for each call.
    pub fn cpu_ms(&self) -> Option<u32> {
        self.millis(CPU_KEYS[0])
    }

    /// The CPU time that the author requests for each call of `start`, `save` and `load`.
    pub(crate) fn state_cpu_ms(&self) -> Option<u32> {
        self.millis(CPU_KEYS[1])
    }

    /// How long the author wants an empty match to be kept before it ends.
    pub fn empty_ms(&self) -> Option<u32> {
        self.millis("empty-ms")
    }

    /// How long nobody must have been connected before a match falls asleep; none if its matches never do.
    pub fn sleep_after_ms(&self) -> Option<u32> {
        self.millis(SLEEP_KEY)
    }

    /// How long the seat of a player without a connection is kept.
    pub fn seat_kept_ms(&self) -> u64 {
        let long = self.value(LONG_GRACE_KEY).filter(|_| self.grace_ms == u32::MAX);
        long.and_then(|ms| ms.parse().ok()).unwrap_or(self.grace_ms.into())
    }

    /// Whether quick play and matchmaking queues return a player to a seat they already hold, instead of finding them another match.
    pub fn leads_back(&self) -> bool {
        self.comes_back() || self.grace_ms <= SHORT_GRACE_MS_MAX
    }

    /// Whether quick play or matchmaking may return a player to their seat in a sleeping match.
    pub fn may_await_asleep(&self) -> bool {
        self.sleep_after_ms().is_some() && self.leads_back()
    }

    /// Whether a seat outlives its player's session: the match sleeps, and has a grace period of over five minutes.
    pub fn has_lasting_seats(&self) -> bool {
        self.grace_ms > SHORT_GRACE_MS_MAX && self.sleep_after_ms().is_some()
    }

    /// How far watchers and replays stay behind the running match.
    pub fn watch_delay_ms(&self) -> u64 {
        self.millis(WATCH_DELAY_KEY).map_or(0, u64::from)
    }

    /// Whether players may still return to their match after their grace period has expired.
    pub fn comes_back(&self) -> bool {
        self.value("come-back")
            .is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// The id of the manifest's `start-timer`, if it names one. Nobody gets a new seat while that timer is set.
    pub fn start_timer(&self) -> Option<u32> {
        self.value("start-timer")?.parse().ok()
    }

    pub(super) fn millis(&self, key: &str) -> Option<u32> {
        self.value(key)?.parse().ok().filter(|ms| *ms > 0)
    }

    /// The last value of a key in `extra`.
    pub fn value(&self, key: &str) -> Option<&str> {
        let (_, value) = self.extra.iter().rfind(|(name, _)| name == key)?;
        Some(value.trim())
    }

    /// A summary for the author, in one line.
    pub fn summary(&self) -> String {
        if !self.has_match() {
            return "functions without a match".into();
        }
        let codec = match self.codec {
            PayloadCodec::Json => "json",
            PayloadCodec::Binary => "binary",
        };
        let players = match self.max_players {
            max if max == self.min_players => format!("{max} players"),
            max => format!("{} to {max} players", self.min_players),
        };
        let ticks = match self.tick_hz {
            0 => "no ticks".to_owned(),
            hz => format!("{hz} ticks a second"),
        };
        let mut parts = vec![codec.to_owned(), players, ticks];
        if let Some(pace) = self.pace() {
            parts.push(format!("{} paced inputs a second", pace.per_tick() * self.tick_hz));
        }
        if self.max_spectators > 0 {
            parts.push(format!("{} spectators", self.max_spectators));
        }
        parts.push(format!("{} s of grace", self.seat_kept_ms() as f64 / 1_000.0));
        parts.extend((self.sleep_after_ms()).map(|ms| format!("sleeps after {} s", f64::from(ms) / 1_000.0)));
        parts.push(format!("durability {}", self.durability.as_str()));
        parts.push(if self.quick_play { "quick play" } else { "no quick play" }.to_owned());
        parts.push(if self.listed { "listed" } else { "not listed" }.to_owned());
        parts.join(", ")
    }

    /// Everything that is wrong with the manifest, each in a sentence for the author.
    pub fn faults(&self) -> Vec<String> {
        let mut faults = Vec::new();
        let mut require = |holds: bool, fault: String| {
            if !holds {
                faults.push(fault);
            }
        };
        let allowed = |c: u8| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, b'-' | b'_');
        require(
            (1..=NAME_LEN_MAX).contains(&self.name.len()) && self.name.bytes().all(allowed),
            format!("name {:?} must be 1 to 64 of a-z, 0-9, '-', '_'", self.name),
        );
        require(
            (1..=VERSION_LEN_MAX).contains(&self.version.len()) && self.version.bytes().all(|c| c.is_ascii_graphic()),
            format!("version {:?} must be 1 to 64 visible ASCII characters", self.version),
        );
        require(
            self.tick_hz <= TICK_HZ_MAX,
            format!("tick-hz {} must be 0 to {TICK_HZ_MAX}", self.tick_hz),
        );
        require(
            (1..=SEATS_MAX).contains(&self.max_players),
            format!("max-players {} must be 1 to {SEATS_MAX}", self.max_players),
        );
        require(
            self.min_players <= self.max_players,
            format!(
                "min-players {} must not exceed max-players {}",
                self.min_players, self.max_players
            ),
        );
        require(
            self.max_spectators <= SEATS_MAX,
            format!("max-spectators {} must be 0 to {SEATS_MAX}", self.max_spectators),
        );
        let (sleep, grace_ms) = (self.value(SLEEP_KEY).unwrap_or("0"), self.seat_kept_ms());
        require(
            sleep.parse::<u32>().is_ok(),
            format!("{SLEEP_KEY} {sleep:?} must be 0 to {} (49 days)", u32::MAX),
        );
        require(
            grace_ms <= self.sleep_after_ms().map_or(GRACE_MS_MAX.into(), |_| LONG_GRACE_MS_MAX),
            format!("grace-ms {grace_ms} must be 0 to {GRACE_MS_MAX} (a day), or up to a year with {SLEEP_KEY}"),
        );
        let readable = self.value(READABLE_KEY).unwrap_or("[]");
        require(
            serde_json::from_str::<Vec<String>>(readable).is_ok(),
            format!("{READABLE_KEY} {readable:?} must be a JSON list of the names of collections"),
        );
        let delay = self.value(WATCH_DELAY_KEY).unwrap_or("0");
        require(
            delay.parse().is_ok_and(|ms: u32| ms <= WATCH_DELAY_MS_MAX),
            format!("{WATCH_DELAY_KEY} {delay:?} must be 0 to {WATCH_DELAY_MS_MAX} (15 minutes)"),
        );
        faults.extend(StepRule::of_manifest(&self.extra, self.tick_hz).err());
        faults
    }
}
