//! The leaderboards that a module declares. Whether they agree with boards that have scores is checked by the store.

use std::collections::BTreeMap;

use rookery_rules::boards::Definition;

use super::{Declared, is_name};

/// The most boards of one module. Levels and leagues are buckets of one board.
const DECLARED_MAX: usize = 100;

impl Declared {
    /// Returns the definitions of the boards, without those that have a fault.
    pub(crate) fn boards(&self) -> BTreeMap<String, Definition> {
        let named = self.leaderboards.iter().filter(|(name, _)| is_name(name));
        let defined = named.filter_map(|(name, rules)| Some((name.clone(), Definition::declared(rules).ok()?)));
        defined.collect()
    }

    pub(super) fn board_faults(&self) -> Vec<String> {
        let fault = |(name, rules)| {
            Some(format!(
                "the leaderboard {name:?}: {}",
                Definition::declared(rules).err()?
            ))
        };
        let mut faults: Vec<String> = self.leaderboards.iter().filter_map(fault).collect();
        if self.leaderboards.len() > DECLARED_MAX {
            faults.push(format!(
                "a module has at most {DECLARED_MAX} leaderboards: give one board a bucket for each level or league"
            ));
        }
        faults
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn declared(boards: Value) -> Declared {
        serde_json::from_value(json!({ "leaderboards": boards })).unwrap()
    }

    #[test]
    fn a_wrong_board_is_named_with_its_fault_and_defines_nothing() {
        let plain = declared(json!({"wins": {"period": null}}));
        assert_eq!(
            (plain.faults(), plain.boards()["wins"]),
            (vec![], Definition::default())
        );
        for (rules, says) in [
            (json!({"keep": "max"}), "`best`, `latest`, `sum`"),
            (json!({"period": "Week"}), "`day`, `week`, `month`"),
            (json!({"reset": "week"}), "unknown field `reset`"),
            (json!({"initial": 1_i64 << 53}), "initial is between"),
            (json!("sum"), "an object such as"),
        ] {
            let wrong = declared(json!({ "wins": rules }));
            let faults = wrong.faults().join("; ");
            assert!(faults.contains("\"wins\"") && faults.contains(says), "{faults}");
            assert!(wrong.boards().is_empty());
        }
        let many = declared(
            (0..=DECLARED_MAX)
                .map(|number| (format!("b{number}"), json!({})))
                .collect(),
        );
        assert!(many.faults()[0].contains("at most 100"));
    }
}
