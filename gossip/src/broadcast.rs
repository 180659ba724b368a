//! Supports broadcasts to groups: tracks which other nodes have members in each group, and defines a broadcast's wire format. Does no I/O;
//! [`Cluster::broadcast`](crate::Cluster::broadcast) sends.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use bytes::{BufMut, Bytes, BytesMut};

use crate::identity::NodeId;

/// The result of a broadcast: for how many nodes it was queued or dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Broadcast {
    /// The number of nodes for which a copy was queued.
    pub copies: usize,
    /// The number of nodes whose queue was full. They will not get the broadcast.
    pub refused: usize,
}

/// The other nodes that have members in each group, according to gossip.
#[derive(Debug, Default)]
pub(crate) struct GroupNodes {
    pub(crate) by_group: BTreeMap<String, Vec<NodeId>>,
}

impl GroupNodes {
    /// The nodes that are known to have members in the group.
    pub(crate) fn of(&self, group: &str) -> &[NodeId] {
        self.by_group.get(group).map_or(&[], Vec::as_slice)
    }
}

/// Encodes a broadcast: the length of the group's name in two bytes, the name, then the message.
pub(crate) fn write_broadcast(group: &str, message: &[u8]) -> Bytes {
    let mut bytes = BytesMut::with_capacity(2 + group.len() + message.len());
    bytes.put_u16_le(u16::try_from(group.len()).expect("only groups with a valid name have recipients"));
    bytes.extend_from_slice(group.as_bytes());
    bytes.extend_from_slice(message);
    bytes.freeze()
}

pub(crate) fn read_broadcast(mut bytes: Bytes) -> Option<(String, Bytes)> {
    let len = usize::from(u16::from_le_bytes(*bytes.first_chunk()?));
    if bytes.len() < 2 + len {
        return None;
    }
    let message = bytes.split_off(2 + len);
    let group = std::str::from_utf8(&bytes[2..]).ok()?.to_owned();
    Some((group, message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broadcast_survives_the_wire() {
        let bytes = write_broadcast("räume", b"hello");
        assert_eq!(
            read_broadcast(bytes.clone()),
            Some(("räume".into(), Bytes::from_static(b"hello")))
        );
        for len in 0..8 {
            assert_eq!(read_broadcast(bytes.slice(..len)), None, "cut at {len}");
        }
    }
}
