//! Validates gossip messages before they reach the gossip library. Does no I/O.
//!
//! Every peer has the cluster's secret, but it may run a different build, and the library trusts its input. The library's task, and with it
//! the node, crashes on a key that does not begin with ASCII, on a version that decreases, and on a state of this node that is newer than
//! any it has published. Also, a compressed block may unpack to four thousand times its size. So each message is first parsed here, in the
//! library's own format, and dropped if it breaks a rule. The rules leave room for later releases to publish more.
//!
//! A well-behaved peer may also send this node its own state: it is answering an older digest, and has since learned of a change through
//! others. That part is removed, and the rest is kept.
#![deny(clippy::disallowed_methods)]

pub(crate) mod life_limiter;

use std::borrow::Cow;

use chitchat::{ChitchatId, Deserializable};

use crate::identity::{Life, NodeId};

/// The longest accepted gossip key, in bytes: twice what this version publishes. `VALUE_LEN_MAX` allows four times its longest value.
const KEY_LEN_MAX: usize = 256;
const VALUE_LEN_MAX: usize = 4_096;

/// The most nodes that one message may name, including those that died in the last 15 minutes.
const NODES_MAX: usize = 16_384;

/// The most bytes to which a message may decompress. Ours have at most 64 KiB of compressed text, which compresses tenfold at best.
const UNPACKED_MAX: usize = 4 << 20;

/// The largest block of the library's format.
const BLOCK_LEN_MAX: usize = u16::MAX as usize;

/// The highest accepted version and heartbeat: enough for a thousand changes a second for a million years.
const VERSION_MAX: u64 = 1 << 55;

/// The magic number that starts the gossip library's messages. A version byte and the message type follow it.
const MAGIC: [u8; 2] = 45_139u16.to_le_bytes();
const VERSION: u8 = 0;
const SYN: u8 = 0;
const SYN_ACK: u8 = 1;
const ACK: u8 = 2;
const BAD_CLUSTER: u8 = 3;

/// The block type that ends a delta. The following constants are the other block types, and the operations within blocks.
const NO_MORE_BLOCKS: u8 = 0;
const PACKED: u8 = 1;
const PLAIN: u8 = 2;
const NODE: u8 = 0;
const KEY_VALUE: u8 = 1;
const MAX_VERSION: u8 = 2;

/// Why a gossip message is dropped.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum InvalidGossip {
    #[error("it cannot be read")]
    Malformed,
    #[error("it names a node {name:?}, which is no node name")]
    NodeName { name: String },
    #[error("it says more than {max} nodes or bytes")]
    TooMuch { max: usize },
    #[error("a key of {node} is empty, too long or not printable ASCII")]
    Key { node: NodeId },
    #[error("the value of {key:?} of {node} has {len} bytes")]
    Value { node: NodeId, key: String, len: usize },
    #[error("a version of {node} falls or is too high")]
    Version { node: NodeId },
    #[error("it says that this node states what it never has")]
    Ourselves,
}

/// Validates a gossip message, and returns it without any state about this node. `local` is this node, and `stated_up_to` is the highest
/// version that it has published.
pub(crate) fn check<'a>(local: &Life, stated_up_to: u64, message: &'a [u8]) -> Result<Cow<'a, [u8]>, InvalidGossip> {
    let (head, mut rest) = message.split_at_checked(4).ok_or(InvalidGossip::Malformed)?;
    if head[..2] != MAGIC || head[2] != VERSION {
        return Err(InvalidGossip::Malformed);
    }
    match head[3] {
        SYN => {
            digest(&mut rest)?;
            return read::<String>(&mut rest).map(|_| message.into());
        }
        SYN_ACK => digest(&mut rest)?,
        ACK => {}
        BAD_CLUSTER => return Ok(message.into()),
        _ => return Err(InvalidGossip::Malformed),
    }
    let Some(of_others) = delta(local, stated_up_to, rest)? else {
        return Ok(message.into());
    };
    let mut message = message[..message.len() - rest.len()].to_vec();
    for block in of_others.chunks(BLOCK_LEN_MAX) {
        message.push(PLAIN);
        message.extend((block.len() as u16).to_le_bytes());
        message.extend(block);
    }
    message.push(NO_MORE_BLOCKS);
    Ok(message.into())
}

/// Whether a gossip message is an ACK, the last of an exchange, with an empty delta.
pub(crate) fn is_empty_ack(message: &[u8]) -> bool {
    message.get(3..) == Some(&[ACK, NO_MORE_BLOCKS])
}

fn read<T: Deserializable>(bytes: &mut &[u8]) -> Result<T, InvalidGossip> {
    T::deserialize(bytes).map_err(|_| InvalidGossip::Malformed)
}

fn byte(bytes: &mut &[u8]) -> Result<u8, InvalidGossip> {
    let (&first, rest) = bytes.split_first().ok_or(InvalidGossip::Malformed)?;
    *bytes = rest;
    Ok(first)
}

fn node(bytes: &mut &[u8]) -> Result<Life, InvalidGossip> {
    let id: ChitchatId = read(bytes)?;
    let node = id.node_id.parse().map_err(|_| InvalidGossip::NodeName {
        name: id.node_id.chars().take(100).collect(),
    })?;
    Ok(Life {
        node,
        generation: id.generation_id,
    })
}

fn version(bytes: &mut &[u8], node: &NodeId) -> Result<u64, InvalidGossip> {
    let version: u64 = read(bytes)?;
    if version > VERSION_MAX {
        return Err(InvalidGossip::Version { node: node.clone() });
    }
    Ok(version)
}

/// Validates and skips a digest: the nodes that the sender knows, each with its heartbeat and versions.
fn digest(bytes: &mut &[u8]) -> Result<(), InvalidGossip> {
    let count: u16 = read(bytes)?;
    if usize::from(count) > NODES_MAX {
        return Err(InvalidGossip::TooMuch { max: NODES_MAX });
    }
    for _ in 0..count {
        let life = node(bytes)?;
        for _ in ["heartbeat", "deleted up to", "version"] {
            version(bytes, &life.node)?;
        }
    }
    Ok(())
}

/// Validates a delta: nodes' key updates, as a stream of operations in blocks. If it includes this node, returns only the others' part.
fn delta(local: &Life, stated_up_to: u64, mut bytes: &[u8]) -> Result<Option<Vec<u8>>, InvalidGossip> {
    let unpacked = unpack(&mut bytes)?;
    let mut operations = &unpacked[..];
    let mut about: Option<(NodeId, u64)> = None;
    let (mut nodes, mut is_ours, mut of_others) = (0, false, None);
    while !operations.is_empty() {
        let start = unpacked.len() - operations.len();
        match (byte(&mut operations)?, &mut about) {
            (NODE, about) => {
                let life = node(&mut operations)?;
                is_ours = life == *local;
                version(&mut operations, &life.node)?;
                version(&mut operations, &life.node)?;
                nodes += 1;
                if nodes > NODES_MAX {
                    return Err(InvalidGossip::TooMuch { max: NODES_MAX });
                }
                *about = Some((life.node, 0));
            }
            (KEY_VALUE, Some((node, latest))) => {
                *latest = key_value(&mut operations, node, *latest)?;
            }
            (MAX_VERSION, Some((node, latest))) => {
                let max = version(&mut operations, node)?;
                if max < *latest {
                    return Err(InvalidGossip::Version { node: node.clone() });
                }
                *latest = max;
            }
            _ => return Err(InvalidGossip::Malformed),
        }
        if is_ours && about.as_ref().is_some_and(|(_, latest)| *latest > stated_up_to) {
            return Err(InvalidGossip::Ourselves);
        } else if is_ours {
            of_others.get_or_insert_with(|| unpacked[..start].to_vec());
        } else if let Some(of_others) = &mut of_others {
            of_others.extend(&unpacked[start..unpacked.len() - operations.len()]);
        }
    }
    Ok(of_others)
}

/// Validates one key-value operation of a node, whose version must be above `latest`. Returns that version.
fn key_value(operations: &mut &[u8], node: &NodeId, latest: u64) -> Result<u64, InvalidGossip> {
    let key: String = read(operations)?;
    if key.is_empty() || key.len() > KEY_LEN_MAX || !key.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(InvalidGossip::Key { node: node.clone() });
    }
    let value: String = read(operations)?;
    if value.len() > VALUE_LEN_MAX {
        let (node, len) = (node.clone(), value.len());
        return Err(InvalidGossip::Value { node, key, len });
    }
    let version = version(operations, node)?;
    if version <= latest {
        return Err(InvalidGossip::Version { node: node.clone() });
    }
    // Whether it is deleted; the library knows which there are.
    byte(operations)?;
    Ok(version)
}

/// Decompresses and concatenates a delta's blocks.
fn unpack(bytes: &mut &[u8]) -> Result<Vec<u8>, InvalidGossip> {
    let mut unpacked = Vec::new();
    loop {
        let kind = byte(bytes)?;
        if kind == NO_MORE_BLOCKS {
            return Ok(unpacked);
        }
        let len = usize::from(read::<u16>(bytes)?);
        let (block, rest) = bytes.split_at_checked(len).ok_or(InvalidGossip::Malformed)?;
        *bytes = rest;
        match kind {
            PACKED => {
                let block = zstd::bulk::decompress(block, BLOCK_LEN_MAX).map_err(|_| InvalidGossip::Malformed)?;
                unpacked.extend_from_slice(&block);
            }
            PLAIN => unpacked.extend_from_slice(block),
            _ => return Err(InvalidGossip::Malformed),
        }
        if unpacked.len() > UNPACKED_MAX {
            return Err(InvalidGossip::TooMuch { max: UNPACKED_MAX });
        }
    }
}

#[cfg(test)]
mod tests {
    use chitchat::{ChitchatMessage, Serializable};
    use proptest::prelude::*;

    use super::*;

    fn local() -> Life {
        Life {
            node: "self".parse().unwrap(),
            generation: 5,
        }
    }

    fn id(name: &str, generation: u64) -> Vec<u8> {
        ChitchatId::new(name, generation, ([127, 0, 0, 1], 1).into()).serialize_to_vec()
    }

    enum Op<'a> {
        Node(&'a str, u64),
        Set(&'a str, &'a str, u64),
        Max(u64),
    }

    /// Builds an ACK with these operations, in compressed blocks if `packed`.
    fn ack(operations: &[Op<'_>], packed: bool) -> Vec<u8> {
        let mut plain = Vec::new();
        for operation in operations {
            match operation {
                Op::Node(name, generation) => {
                    plain.push(NODE);
                    plain.extend(id(name, *generation));
                    0u64.serialize(&mut plain);
                    0u64.serialize(&mut plain);
                }
                Op::Set(key, value, version) => {
                    plain.push(KEY_VALUE);
                    key.serialize(&mut plain);
                    value.serialize(&mut plain);
                    version.serialize(&mut plain);
                    plain.push(0);
                }
                Op::Max(version) => {
                    plain.push(MAX_VERSION);
                    version.serialize(&mut plain);
                }
            }
        }
        let mut message = [&MAGIC[..], &[VERSION, ACK]].concat();
        for block in plain.chunks(30_000) {
            let block = if packed {
                zstd::bulk::compress(block, 0).unwrap()
            } else {
                block.to_vec()
            };
            message.push(if packed { PACKED } else { PLAIN });
            (block.len() as u16).serialize(&mut message);
            message.extend(block);
        }
        message.push(NO_MORE_BLOCKS);
        message
    }

    #[test]
    fn what_the_library_says_is_taken_and_what_would_end_its_task_is_not() {
        let a: NodeId = "a".parse().unwrap();
        let key = || Err(InvalidGossip::Key { node: a.clone() });
        let version = || Err(InvalidGossip::Version { node: a.clone() });
        let long_key = "k".repeat(257);
        let long_value = "v".repeat(4_097);
        let value = || {
            Err(InvalidGossip::Value {
                node: a.clone(),
                key: "f/k".into(),
                len: 4_097,
            })
        };
        let name = |name: &str| Err(InvalidGossip::NodeName { name: name.into() });
        use Op::{Max, Node, Set};
        let cases: [(&[Op<'_>], Result<(), InvalidGossip>); 16] = [
            (&[], Ok(())),
            (&[Node("a", 1), Set("st", "ready", 1), Set("f/load", "ä\0", 7)], Ok(())),
            (&[Node("a", 1), Max(9), Node("self", 4), Set("k", "", 1)], Ok(())),
            (&[Node("a", 1), Set("of a later version!", "v", 1)], key()),
            (&[Node("a", 1), Set("ä", "v", 1)], key()),
            (&[Node("a", 1), Set("\u{7f}", "v", 1)], key()),
            (&[Node("a", 1), Set("", "v", 1)], key()),
            (&[Node("a", 1), Set(&long_key, "v", 1)], key()),
            (&[Node("a", 1), Set("f/k", &long_value, 1)], value()),
            (&[Node("a", 1), Set("k", "v", 2), Set("l", "v", 2)], version()),
            (&[Node("a", 1), Set("k", "v", 2), Max(1)], version()),
            (&[Node("a", 1), Max(u64::MAX)], version()),
            (
                &[Node("self", 5), Set("st", "leaving", 99)],
                Err(InvalidGossip::Ourselves),
            ),
            (&[Node("a b", 1)], name("a b")),
            (&[Node("", 1)], name("")),
            (&[Set("k", "v", 1)], Err(InvalidGossip::Malformed)),
        ];
        for (operations, expected) in cases {
            for packed in [false, true] {
                let bytes = ack(operations, packed);
                assert_eq!(check(&local(), 9, &bytes).map(drop), expected);
                if expected.is_ok() {
                    ChitchatMessage::deserialize(&mut &bytes[..]).unwrap();
                }
            }
        }
        assert!(check(&local(), 9, &ChitchatMessage::BadCluster.serialize_to_vec()).is_ok());
    }

    #[test]
    fn what_this_node_has_stated_is_taken_out_and_the_rest_is_kept() {
        use Op::{Node, Set};
        let all = [
            Node("a", 1),
            Set("k", "v", 1),
            Node("self", 5),
            Set("st", "ready", 9),
            Node("b", 1),
            Set("l", "w", 4),
        ];
        let others = ack(&[Node("a", 1), Set("k", "v", 1), Node("b", 1), Set("l", "w", 4)], false);
        for packed in [false, true] {
            assert_eq!(check(&local(), 9, &ack(&all, packed)).unwrap(), others);
            assert!(is_empty_ack(&check(&local(), 9, &ack(&all[2..4], packed)).unwrap()));
        }
        assert!(!is_empty_ack(&others));
    }

    #[test]
    fn a_message_that_unfolds_to_too_much_is_refused_before_it_has() {
        let block = zstd::bulk::compress(&[0; BLOCK_LEN_MAX], 0).unwrap();
        let mut message = [&MAGIC[..], &[VERSION, ACK]].concat();
        for _ in 0..10_000 {
            message.push(PACKED);
            (block.len() as u16).serialize(&mut message);
            message.extend(&block);
        }
        message.push(NO_MORE_BLOCKS);
        assert!(message.len() < 1 << 20, "{} bytes come in one message", message.len());
        assert_eq!(
            check(&local(), 9, &message),
            Err(InvalidGossip::TooMuch { max: UNPACKED_MAX })
        );
    }

    proptest! {
        /// No input makes the filter panic, and the gossip library can parse whatever the filter accepts.
        #[test]
        fn any_bytes_are_refused_or_read(
            kind in 0u8..5,
            bytes in prop::collection::vec(any::<u8>(), 0..300),
            cut in 0usize..400,
            flipped in 0usize..400,
        ) {
            let raw = [&MAGIC[..], &[VERSION, kind], &bytes].concat();
            let operations = [Op::Node("a", 1), Op::Set("st", "ready", 1), Op::Set("g/x", "1", 2), Op::Max(3)];
            let mut damaged = ack(&operations, flipped % 2 == 0);
            damaged.truncate(cut);
            if let Some(byte) = damaged.get_mut(flipped) {
                *byte ^= 1 << (cut % 8);
            }
            for message in [raw, damaged] {
                if let Ok(message) = check(&local(), 9, &message) {
                    // What it refuses beyond this it refuses without harm.
                    let _ = ChitchatMessage::deserialize(&mut &message[..]);
                }
            }
        }
    }
}
