//! Decides which matches are recorded whole: as the operator's configuration says, or else if the module version has the `replay` gate.

use rookery_config::Config;
use rookery_protocol::MatchId;
use rookery_runtime::wasm::Module;

use crate::modules::Modules;

/// Whether a match is recorded while it runs this version.
pub(crate) fn is_recorded(config: &Config, module: &Module, match_id: MatchId) -> bool {
    let selected = config.selects_for_recording(&module.manifest().name, match_id);
    selected.unwrap_or_else(|| module.has_replay_gate())
}

/// Returns a predicate that guesses whether a match is recorded, from the module versions compiled on this node, without the database.
pub fn guess(config: &Config, modules: &Modules) -> impl Fn(&str, MatchId) -> bool {
    let gated = modules.compiled_with_replays();
    move |module: &str, match_id| {
        let selected = config.selects_for_recording(module, match_id);
        selected.unwrap_or_else(|| gated.iter().any(|name| name == module))
    }
}
