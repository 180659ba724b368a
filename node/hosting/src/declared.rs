//! The backend that a module declares in its manifest: functions, gates, leaderboards and schedules. It is checked when the module is
//! published; docs/reference/backend-requests.md has the format.

mod boards;

use std::collections::{BTreeMap, BTreeSet};

use rookery_config::GameSettings;
use rookery_protocol::client::{BadPayload, has_reserved_key};
use rookery_rules::schedule::Schedule;
use rookery_runtime::wasm::Manifest;
use serde::{Deserialize, Serialize};

/// The gates that a node calls.
const GATES: [&str; 8] = ["signIn", "name", "chat", "ticket", "join", "enter", "watch", "replay"];

const NAME_LEN_MAX: usize = 64;

/// The most schedules that one module may declare. It is limited because every node tracks every schedule.
const SCHEDULES_MAX: usize = 64;

/// The declarations of a module.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Declared {
    pub functions: BTreeSet<String>,
    pub jobs: BTreeSet<String>,
    pub hooks: BTreeSet<String>,
    pub gates: BTreeSet<String>,
    pub leaderboards: BTreeMap<String, serde_json::Value>,

    pub schedules: BTreeMap<String, Schedule>,
    /// Unused here, and only accepted when parsing. [`Manifest::has_match`] reads this key.
    #[serde(rename = "match")]
    _has_match: Option<bool>,
}

/// The list of declarations that a function is in. It decides who may call the function.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    Function,
    Job,
    Hook,
    Gate,
}

impl Kind {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Function => "function",
            Self::Job => "job",
            Self::Hook => "hook",
            Self::Gate => "gate",
        }
    }
}

impl Declared {
    /// Reads the backend declarations of a published module. If they cannot be parsed it declares nothing, since a module without a backend
    /// may have anything under that manifest key.
    pub fn of(manifest: &Manifest) -> Self {
        Self::read(manifest).unwrap_or_default()
    }

    /// Everything that is wrong with the declarations of a module, each in a sentence for its author.
    pub fn faults_of(manifest: &Manifest) -> Vec<String> {
        if manifest.backend().is_some_and(|json| has_reserved_key(json.as_bytes())) {
            return vec![format!(
                "in the declarations of its backend, {}",
                BadPayload::ReservedKey
            )];
        }
        match Self::read(manifest) {
            Ok(declared) => declared.faults(),
            Err(error) => vec![format!("the declarations of its backend cannot be read: {error}")],
        }
    }

    /// A sentence for each gate of a module that nothing would call under these settings.
    pub fn uncalled_gates(manifest: &Manifest, settings: &GameSettings) -> Vec<String> {
        let name = &manifest.name;
        let sentence = |gate: &String| {
            let remedy = match gate.as_str() {
                "join" | "watch" | "replay" if !manifest.has_match() => "move it to the module of the match".into(),
                gate => settings.why_uncalled(name, gate)?,
            };
            Some(format!(
                "nothing would call the gate `{gate}` of the module {name:?}: {remedy}, or remove the gate (upgrade step \"deploys\")"
            ))
        };
        Self::of(manifest).gates.iter().filter_map(sentence).collect()
    }

    pub fn has(&self, kind: Kind, name: &str) -> bool {
        match kind {
            Kind::Function => self.functions.contains(name),
            Kind::Job => self.jobs.contains(name),
            Kind::Hook => self.hooks.contains(name),
            Kind::Gate => self.gates.contains(name),
        }
    }

    fn read(manifest: &Manifest) -> serde_json::Result<Self> {
        let object = manifest.backend().filter(|text| text.trim_start().starts_with('{'));
        object.map_or_else(|| Ok(Self::default()), serde_json::from_str)
    }

    fn faults(&self) -> Vec<String> {
        let (mut faults, mut called) = (Vec::new(), BTreeSet::new());
        for name in self.functions.iter().chain(&self.jobs).chain(&self.hooks) {
            if !called.insert(name) {
                faults.push(format!("{name:?} may be in only one of functions, jobs and hooks"));
            }
        }
        let names = called
            .into_iter()
            .chain(self.leaderboards.keys())
            .chain(self.schedules.keys());
        for name in names.filter(|name| !is_name(name)) {
            faults.push(format!(
                "the name {name:?} must be 1 to {NAME_LEN_MAX} of A-Z, a-z, 0-9, '_' and '-'"
            ));
        }
        for gate in self.gates.iter().filter(|gate| !GATES.contains(&gate.as_str())) {
            faults.push(format!("there is no gate {gate:?}, only {}", GATES.join(", ")));
        }
        faults.extend(self.board_faults());

        if self.schedules.len() > SCHEDULES_MAX {
            faults.push(format!("a module has at most {SCHEDULES_MAX} schedules"));
        }
        for (name, schedule) in self.schedules.iter().take(SCHEDULES_MAX) {
            let fault = schedule.check(|job| self.jobs.contains(job)).err();
            faults.extend(fault.map(|fault| format!("the schedule {name:?}: {fault}")));
        }
        faults
    }
}

/// Whether a function, a leaderboard or a schedule may have this name.
pub(crate) fn is_name(name: &str) -> bool {
    let allowed = |c: u8| c.is_ascii_alphanumeric() || matches!(c, b'-' | b'_');
    (1..=NAME_LEN_MAX).contains(&name.len()) && name.bytes().all(allowed)
}
