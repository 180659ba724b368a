//! Applies the settings of a module version to a match, when the match is created or upgraded. This is a separate file because `part` must
//! not depend on compiled modules.

use rookery_protocol::MatchId;

use super::part::{HostPart, StartRecord};
use crate::wasm::Module;

impl StartRecord {
    /// Creates the start record of an unnamed match of `module`, with default limits and no invitations. The caller overrides fields as
    /// needed.
    pub fn new(match_id: MatchId, module: &Module, seed: u64, unix_start_ms: u64) -> StartRecord {
        Self::of_manifest(match_id, module.manifest(), module.digest(), seed, unix_start_ms)
    }

    /// The record of this match after an upgrade to another version of its module.
    fn under(self, module: &Module) -> StartRecord {
        let own = Self::of_manifest(
            self.match_id,
            module.manifest(),
            module.digest(),
            self.seed,
            self.unix_start_ms,
        );
        StartRecord {
            durability: self.durability,
            name: self.name,
            params: self.params,
            limits: self.limits,
            invited: self.invited,
            incarnation: self.incarnation,
            is_locked: self.is_locked,
            is_consistent: self.is_consistent,
            ..own
        }
    }
}

impl HostPart {
    /// Adapts this state to run under `module`, which may be a different version. The state is unchanged if the version is the same.
    pub(crate) fn under(mut self, module: &Module) -> HostPart {
        if self.start.digest == module.digest() {
            return self;
        }
        let ticked = self.start.tick_hz > 0;
        self.start = self.start.under(module);
        // An upgrade from a version without ticks must not cause a tick for all the time before.
        if !ticked {
            self.last_tick_ms = self.now_ms;
        }
        self
    }
}
