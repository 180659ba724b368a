//! The keys of releases, with their rules.

use std::collections::BTreeSet;
use std::time::Duration;

use super::faults::Faults;
use super::raw::Raw;
use super::setting::{KeyDoc, Setting, section, unknown_leaves};
use super::tables::Create;
use super::units::Size;

/// Half of the releases that can be retained. The other half is left for `keep_for`.
const KEEP_MAX: u32 = 50;

section! {
    /// What `rookery deploy` ships.
    ReleasesSection {
        /// Whether the client listener takes deploys: only over TLS, and only with a token of the class `release`. Set it for authors or
        /// a CI without SSH.
        public: bool = false,
        /// How many releases stay for rollbacks whatever their age, with the active one; 1 to 50.
        keep: u32 = 10,
        /// How long any release stays after it was last active, so that open pages keep their files. Lower it if large releases fill
        /// `releases.storage`.
        keep_for: Duration = Duration::from_secs(86_400),
        /// What the files and modules of all releases may take in the database. What several releases share counts once.
        storage: Size = Size::mib(4 << 10),
        /// Not a key: it follows from the keys `modules.<name>.create`.
        open_modules: OpenModules = OpenModules::default(),
    }
}

/// The modules for which a node states `create = "clients"`, so that no release closes them. A module's own section cannot tell that
/// from the default.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct OpenModules(pub(super) BTreeSet<String>);

impl OpenModules {
    /// Finds them in an unparsed configuration. Faults are left to the reading of the modules' sections.
    pub(super) fn stated_in(raw: &mut Raw) -> Self {
        let modules = raw.keys().and_then(|sections| sections.get_mut("modules")?.keys());
        let open = modules.into_iter().flatten().filter_map(|(name, rules)| {
            let stated = Create::read(rules.keys()?.get("create")?.clone(), "", &mut Faults::default())?;
            (stated == Create::Clients).then(|| name.clone())
        });
        Self(open.collect())
    }

    /// Removes each `create = "clients"` that was not stated from a printed configuration. Read back, it would override releases.
    pub(super) fn hide_defaults(&self, printed: &mut toml::Table) {
        let modules = printed.get_mut("modules").and_then(toml::Value::as_table_mut);
        for (name, rules) in modules.into_iter().flatten() {
            if let Some(rules) = rules.as_table_mut()
                && rules.get("create") == Create::Clients.show().as_ref()
                && !self.0.contains(name)
            {
                rules.remove("create");
            }
        }
    }
}

impl Setting for OpenModules {
    fn read(raw: Raw, at: &str, faults: &mut Faults) -> Option<Self> {
        unknown_leaves(&raw, at, faults);
        None
    }

    fn show(&self) -> Option<toml::Value> {
        None
    }

    fn list(&self, _at: &str, _doc: &str, _keys: &mut Vec<KeyDoc>) {}
}

impl ReleasesSection {
    pub(super) fn check(&self, faults: &mut Faults) {
        if !(1..=KEEP_MAX).contains(&self.keep) {
            faults.rule("releases.keep", format!("must be 1 to {KEEP_MAX}"));
        }
    }
}
