//! The protocol versions that this build supports.

/// The `revision` that `session.opened` reports. It increases when nodes gain a feature that a client must not use with an older node,
/// which would silently ignore it.
pub const CLIENT_REVISION: u64 = 1;
