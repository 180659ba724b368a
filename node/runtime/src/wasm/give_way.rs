//! A call that takes long gives way to other matches. It cannot be suspended, since it runs on its thread's own stack. So whoever runs
//! matches is told, on that thread and in the middle of the call, and has another thread go on with the others.

use std::sync::OnceLock;
use std::time::Duration;

/// The CPU time for which one call may keep other matches waiting.
pub const GIVE_WAY_AFTER: Duration = Duration::from_millis(10);

static HOOK: OnceLock<fn()> = OnceLock::new();

/// Sets what is called about every millisecond by a call that has taken longer than [`GIVE_WAY_AFTER`], and before long work that
/// cannot be interrupted. It holds for the whole process; only the first one counts.
pub fn on_long_call(hook: fn()) {
    HOOK.get_or_init(|| hook);
}

pub(crate) fn give_way() {
    if let Some(hook) = HOOK.get() {
        hook();
    }
}
