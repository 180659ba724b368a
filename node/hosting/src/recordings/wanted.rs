//! Which matches are recorded whole: those that the operator selects, or else those whose version has the gate `replay`.

use rookery_config::Config;
use rookery_protocol::MatchId;
use rookery_runtime::wasm::Module;

use crate::modules::Modules;

/// Whether a match is recorded while it runs this version.
pub(crate) fn is_recorded(config: &Config, module: &Module, match_id: MatchId) -> bool {
    let selected = config.selects_for_recording(&module.manifest().name, match_id);
    selected.unwrap_or_else(|| module.has_replay_gate())
}

/// Tells which matches are likely to be recorded, by the versions that this node has compiled. It needs no store.
pub fn guess(config: &Config, modules: &Modules) -> impl Fn(&str, MatchId) -> bool {
    let gated = modules.compiled_with_replays();
    move |module: &str, match_id| {
        let selected = config.selects_for_recording(module, match_id);
        selected.unwrap_or_else(|| gated.iter().any(|name| name == module))
    }
}
