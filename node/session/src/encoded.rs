//! One message for many sessions, encoded at most once for each of the two encodings.

use bytes::Bytes;
use rookery_protocol::client::Encoding;

/// Caches one message's encoded frames, one for each encoding that has been needed so far.
#[derive(Debug, Default)]
pub struct EncodedOnce {
    json: Option<Bytes>,
    msgpack: Option<Bytes>,
}

impl EncodedOnce {
    /// The frame in this encoding. `encode` is called for the first session that uses the encoding, and must give the
    /// same frame for all of them.
    pub fn frame(&mut self, encoding: Encoding, encode: impl FnOnce(Encoding) -> Bytes) -> Bytes {
        let frame = match encoding {
            Encoding::Json => &mut self.json,
            Encoding::MsgPack => &mut self.msgpack,
        };
        frame.get_or_insert_with(|| encode(encoding)).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_encoding_is_encoded_once() {
        let (mut message, mut encoded) = (EncodedOnce::default(), Vec::new());
        for encoding in [Encoding::Json, Encoding::MsgPack, Encoding::Json, Encoding::MsgPack] {
            let frame = message.frame(encoding, |encoding| {
                encoded.push(encoding);
                format!("{encoding:?}").into()
            });
            assert_eq!(frame, format!("{encoding:?}"));
        }
        assert_eq!(encoded, [Encoding::Json, Encoding::MsgPack]);
    }
}
