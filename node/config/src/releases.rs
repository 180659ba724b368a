//! The configuration keys and checks for game releases.

use std::collections::BTreeSet;
use std::time::Duration;

use super::faults::Faults;
use super::raw::Raw;
use super::setting::{KeyDoc, Setting, section, unknown_leaves};
use super::tables::Create;
use super::units::Size;

/// The largest value of `releases.keep`: half of the game releases that can be retained. The other half is left for `keep_for`.
const KEEP_MAX: u32 = 50;

section! {
    /// What `rookery deploy` ships.
    ReleasesSection {
        /// Whether the client listener takes deploys: only over TLS, and only with a token of the class `release`. Set it for authors or
        /// a CI without SSH.
        public: bool = false,
        /// How many releases are kept for rollbacks whatever their age, including the active one; 1 to 50.
        keep: u32 = 10,
        /// How long any release stays after it was last active, so that open pages keep their files. Lower it if large releases fill
        /// `releases.storage`.
        keep_for: Duration = Duration::from_secs(86_400),
        /// How much space the files and modules of all releases may take in the database. What several releases share counts once.
        storage: Size = Size::mib(4 << 10),
        /// The modules that this node explicitly lets clients create. Not a key: it is derived from the keys `modules.<name>.create`.
        open_modules: OpenModules = OpenModules::default(),
    }
}

/// The modules for which a node's configuration explicitly sets `create = "clients"`, so that no game release can restrict them. A module's
/// parsed section cannot distinguish that from the default.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct OpenModules(pub(super) BTreeSet<String>);

impl OpenModules {
    /// Finds the modules with an explicit `create = "clients"` in a raw configuration. Errors are reported when their sections are read.
    pub(super) fn stated_in(raw: &mut Raw) -> Self {
        let modules = raw.keys().and_then(|sections| sections.get_mut("modules")?.keys());
        let open = modules.into_iter().flatten().filter_map(|(name, rules)| {
            let stated = Create::read(rules.keys()?.get("create")?.clone(), "", &mut Faults::default())?;
            (stated == Create::Clients).then(|| name.clone())
        });
        Self(open.collect())
    }

    /// Removes each merely default `create = "clients"` from a printed configuration. If read back, it would override game releases.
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
