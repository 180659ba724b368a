//! The configuration keys and checks for game releases.

use std::time::Duration;

use super::faults::Faults;
use super::setting::section;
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
    }
}

impl ReleasesSection {
    pub(super) fn check(&self, faults: &mut Faults) {
        if !(1..=KEEP_MAX).contains(&self.keep) {
            faults.rule("releases.keep", format!("must be 1 to {KEEP_MAX}"));
        }
    }
}
