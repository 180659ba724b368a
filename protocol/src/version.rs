//! The protocol versions that this build supports.

/// The client protocol's version, as in the subprotocol names `rookery.v1.json` and `rookery.v1.msgpack`.
pub(crate) const CLIENT_PROTOCOL: u32 = 1;

/// The `revision` that `session.opened` reports. It increases when nodes gain a feature that a client must not use with an older node,
/// which would silently ignore it.
pub const CLIENT_REVISION: u64 = 1;

/// The lowest and the highest version of the peer protocol that this build reads and writes.
pub(crate) const PEER_PROTOCOL: std::ops::RangeInclusive<u32> = 1..=1;
