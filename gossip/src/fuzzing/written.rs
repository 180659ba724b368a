//! Builds gossip messages from parts, well-formed or not, for tests and fuzz targets. The gossip library itself cannot write the malformed
//! ones that would crash it.

const MAGIC: u16 = 45_139;
const VERSION: u8 = 0;

/// The type byte of a gossip SYN message. The following constants are the other message types.
pub(crate) const SYN: u8 = 0;
pub(crate) const SYN_ACK: u8 = 1;
pub(crate) const ACK: u8 = 2;
pub(crate) const BAD_CLUSTER: u8 = 3;

const BLOCK_END: u8 = 0;
const BLOCK_COMPRESSED: u8 = 1;
const BLOCK_PLAIN: u8 = 2;

const OP_NODE: u8 = 0;
const OP_KEY_VALUE: u8 = 1;
const OP_MAX_VERSION: u8 = 2;

/// A builder for the bytes of a gossip message, or of a part of one.
#[derive(Debug, Default, Clone)]
pub(crate) struct Written(pub(crate) Vec<u8>);

impl Written {
    /// Starts a message with the header for this message type.
    pub(crate) fn head(kind: u8) -> Self {
        let mut bytes = MAGIC.to_le_bytes().to_vec();
        bytes.extend([VERSION, kind]);
        Self(bytes)
    }

    pub(crate) fn text(self, text: &str) -> Self {
        let len = u16::try_from(text.len()).unwrap_or(u16::MAX).to_le_bytes();
        self.bytes(&len).bytes(text.as_bytes())
    }

    pub(crate) fn number(self, number: u64) -> Self {
        self.bytes(&number.to_le_bytes())
    }

    pub(crate) fn bytes(mut self, bytes: &[u8]) -> Self {
        self.0.extend_from_slice(bytes);
        self
    }

    /// Appends a node's id: its name, its generation, and a loopback address whose port is derived from the generation.
    pub(crate) fn life(self, node: &str, generation: u64) -> Self {
        let port = (generation as u16).to_le_bytes();
        self.text(node)
            .number(generation)
            .bytes(&[4, 127, 0, 0, 1])
            .bytes(&port)
    }

    /// Appends a digest of these nodes, each with its heartbeat, garbage-collected version and highest version.
    pub(crate) fn digest(self, lives: &[(&str, u64, [u64; 3])]) -> Self {
        let count = u16::try_from(lives.len()).unwrap_or(u16::MAX).to_le_bytes();
        lives
            .iter()
            .fold(self.bytes(&count), |out, (node, generation, numbers)| {
                numbers
                    .iter()
                    .fold(out.life(node, *generation), |out, number| out.number(*number))
            })
    }

    /// Appends the operation that starts a node's part of a delta. `forgotten` is the version up to which its deleted keys were
    /// garbage-collected, and `after` the version after which the delta starts.
    pub(crate) fn node(self, node: &str, generation: u64, [forgotten, after]: [u64; 2]) -> Self {
        self.bytes(&[OP_NODE])
            .life(node, generation)
            .number(forgotten)
            .number(after)
    }

    pub(crate) fn key_value(self, key: &str, value: &str, version: u64, status: u8) -> Self {
        self.bytes(&[OP_KEY_VALUE])
            .text(key)
            .text(value)
            .number(version)
            .bytes(&[status])
    }

    pub(crate) fn max_version(self, version: u64) -> Self {
        self.bytes(&[OP_MAX_VERSION]).number(version)
    }

    /// Appends `ops` as blocks.
    pub(crate) fn blocks(self, ops: &Written, compressed: bool) -> Self {
        let block = |out: Self, block: &[u8]| {
            let packed = compressed.then(|| zstd::bulk::compress(block, 0).ok()).flatten();
            let (kind, bytes) = match &packed {
                Some(packed) => (BLOCK_COMPRESSED, &packed[..]),
                None => (BLOCK_PLAIN, block),
            };
            let len = u16::try_from(bytes.len()).unwrap_or(u16::MAX).to_le_bytes();
            out.bytes(&[kind]).bytes(&len).bytes(bytes)
        };
        ops.0.chunks(16_384).fold(self, block).bytes(&[BLOCK_END])
    }
}
