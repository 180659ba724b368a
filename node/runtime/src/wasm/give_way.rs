//! Keeps a long guest call from blocking other matches. The call cannot be suspended, since it runs on its thread's own stack. So a hook
//! notifies the executor, on that thread and in the middle of the call, and the executor has another thread run the other matches.

use std::sync::OnceLock;
use std::time::Duration;

/// The CPU time for which one call may keep other matches waiting.
pub const GIVE_WAY_AFTER: Duration = Duration::from_millis(10);

static HOOK: OnceLock<fn()> = OnceLock::new();

/// Installs the process-wide hook for long guest calls. It runs about every millisecond once a call has taken longer than
/// [`GIVE_WAY_AFTER`], and before long work that cannot be interrupted. Only the first hook that is installed takes effect.
pub fn on_long_call(hook: fn()) {
    HOOK.get_or_init(|| hook);
}

pub(crate) fn give_way() {
    if let Some(hook) = HOOK.get() {
        hook();
    }
}
