//! Which versions of the wire this build speaks.

/// The client protocol's version, as in the subprotocol names `rookery.v1.json` and `rookery.v1.msgpack`.
pub(crate) const CLIENT_PROTOCOL: u32 = 1;

/// `revision` of `session.opened`. It rises when nodes learn something that a client must not send to one that would ignore it.
pub const CLIENT_REVISION: u64 = 1;

/// The lowest and the highest version of the peer protocol that this build reads and writes.
pub(crate) const PEER_PROTOCOL: std::ops::RangeInclusive<u32> = 1..=1;
