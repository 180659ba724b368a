//! Computes the errors and warnings of the bots' matches in a trial from the cluster's counts (`GET /v1/trouble`), without IO.

#![deny(clippy::disallowed_methods)]

use std::fmt::{self, Display, Formatter};

use serde::{Deserialize, Serialize};

/// The counts of match errors and warnings in the cluster since its nodes started.
#[derive(Debug, Clone, Default, Deserialize)]
pub struct TroubleReading {
    trouble: Vec<Trouble>,
    /// The nodes whose counts are included.
    nodes: Vec<String>,
    /// Why the counts are missing or incomplete, if they are.
    #[serde(skip)]
    gap: Option<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Trouble {
    pub(super) module: String,
    /// The kind of error or warning. It is a string because later releases may add kinds.
    pub(super) kind: String,
    /// How often the error or warning occurred. In a trial's figures this includes the ramp-up and the warm-up, while `measured` does not.
    pub(super) count: u64,
    #[serde(default)]
    pub(super) measured: u64,
    pub(super) example: String,
    pub(super) place: Option<String>,
}

impl TroubleReading {
    /// A placeholder for a reading that failed, with the reason.
    pub fn failed(why: &str) -> Self {
        Self {
            gap: Some(format!("/v1/trouble could not be read: {why}")),
            ..Self::default()
        }
    }

    /// Marks the reading as incomplete if it lacks the counts of any of these nodes.
    pub fn expecting(self, nodes: &[String]) -> Self {
        let missing: Vec<String> = nodes
            .iter()
            .filter(|name| !self.nodes.contains(name))
            .cloned()
            .collect();
        let why = format!("no counts came from {}", missing.join(", "));
        Self {
            gap: (!missing.is_empty()).then_some(why),
            ..self
        }
    }

    fn count(&self, of: &Trouble) -> u64 {
        let is_same = |one: &&Trouble| (&one.module, &one.kind, &one.place) == (&of.module, &of.kind, &of.place);
        self.trouble.iter().filter(is_same).map(|one| one.count).sum()
    }
}

/// Returns the errors and warnings of these modules during a trial, and why they may be incomplete. The readings are from before the
/// ramp-up, before the measurement, and after it.
pub(super) fn of_trial(readings: [&TroubleReading; 3], modules: &[&String]) -> (Vec<Trouble>, Option<String>) {
    let [first, before, after] = readings;
    let gap = readings.iter().find_map(|reading| reading.gap.clone());
    // Readings of different nodes cannot be compared: old trouble would look new.
    if readings.iter().any(|reading| reading.gap != gap) {
        return (Vec::new(), gap);
    }
    let own = after
        .trouble
        .iter()
        .filter(|trouble| modules.contains(&&trouble.module));
    let grown = own.map(|trouble| Trouble {
        count: trouble.count.saturating_sub(first.count(trouble)),
        measured: trouble.count.saturating_sub(before.count(trouble)),
        ..trouble.clone()
    });
    (grown.filter(|trouble| trouble.count > 0).collect(), gap)
}

impl Display for Trouble {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        let place = self
            .place
            .as_ref()
            .map_or(String::new(), |place| format!(" at {place}"));
        let example = self.example.lines().next().unwrap_or_default();
        let text = format!("{} × {} in {}{place}: {example}", self.count, self.kind, self.module);
        // The example and the place may quote a player.
        out.write_str(&text.replace(char::is_control, " "))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn reading(count: u64) -> TroubleReading {
        let entry = |module, place, count: u64| json!({"module": module, "kind": "new", "count": count, "example": "a\u{1b}b\nc", "place": place});
        let all = [
            entry("own", "m.ts:1", 7),
            entry("own", "m.ts:2", count),
            entry("other", "m.ts:2", count),
        ];
        serde_json::from_value(json!({ "trouble": all, "nodes": ["a"] })).unwrap()
    }

    #[test]
    fn a_trial_has_only_the_new_trouble_of_its_own_modules() {
        let modules = [&"own".to_owned()];
        let (found, gap) = of_trial([&reading(1), &reading(4), &reading(6)], &modules);
        let found: Vec<_> = found.iter().map(|one| (one.to_string(), one.measured)).collect();
        assert_eq!((found, gap), (vec![("5 × new in own at m.ts:2: a b".into(), 2)], None));

        let missed = TroubleReading::failed("no answer");
        let (found, gap) = of_trial([&missed, &reading(4), &reading(4)], &modules);
        assert_eq!((found.len(), gap), (0, missed.gap));
        let partial = reading(1).expecting(&["a".into(), "b".into()]);
        assert_eq!(partial.gap.unwrap(), "no counts came from b");
    }
}
