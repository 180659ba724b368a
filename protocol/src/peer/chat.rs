//! Messages between nodes about chat: which channels a node subscribes to, their lines, and their members. Channels are named as in the
//! database.

use serde::{Deserialize, Serialize};

use crate::PlayerId;
use crate::client::ChatLine;

/// A message about chat. Messages between two nodes arrive in order; after a lost connection each sends its whole state again.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ChatWord {
    /// Changes the channels that the sender subscribes to. Acknowledged by [`ChatWord::Heard`].
    Interest {
        #[serde(rename = "s")]
        seq: u64,
        /// Whether this message replaces all of the sender's earlier subscriptions.
        #[serde(rename = "n", default)]
        anew: bool,
        /// Whether the list of channels continues in the next message. Only the last message is acknowledged.
        #[serde(rename = "m", default)]
        more: bool,
        #[serde(rename = "a", default)]
        add: Vec<String>,
        #[serde(rename = "d", default)]
        drop: Vec<String>,
    },
    /// Acknowledges the `Interest` messages up to `seq`. Chat lines written from now on will be sent for those subscriptions.
    Heard {
        #[serde(rename = "s")]
        seq: u64,
    },
    /// New lines of a channel.
    Lines {
        #[serde(rename = "c")]
        channel: String,
        #[serde(rename = "l")]
        lines: Vec<ChatLine>,
    },
    /// Players who joined or left a channel on the sending node. With `anew`, `joined` lists all of the channel's members on that node.
    Members {
        #[serde(rename = "c")]
        channel: String,
        #[serde(rename = "n", default)]
        anew: bool,
        #[serde(rename = "j", default)]
        joined: Vec<PlayerId>,
        #[serde(rename = "l", default)]
        left: Vec<PlayerId>,
    },
    /// Tells the receiver that chat lines sent to it may have been lost, so it should check the database for missing ones.
    Check,
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::super::{decode, encode};
    use super::*;

    fn hex(bytes: &[u8]) -> String {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    #[test]
    fn words_are_read_back_and_keep_their_bytes() {
        let player = PlayerId::from_u128(1);
        let line = ChatLine {
            message: 7,
            from: Arc::from("p"),
            text: Arc::from("hi"),
            at: 9,
        };
        let words = [
            (
                ChatWord::Interest {
                    seq: 3,
                    anew: true,
                    more: false,
                    add: vec!["room:a".into()],
                    drop: Vec::new(),
                },
                "81a8496e74657265737485a17303a16ec3a16dc2a16191a6726f6f6d3a61a16490",
            ),
            (ChatWord::Heard { seq: 3 }, "81a5486561726481a17303"),
            (
                ChatWord::Lines {
                    channel: "room:a".into(),
                    lines: vec![line],
                },
                "81a54c696e657382a163a6726f6f6d3a61a16c9184a16e07a166a170a174a26869a16109",
            ),
            (
                ChatWord::Members {
                    channel: "room:a".into(),
                    anew: false,
                    joined: vec![player],
                    left: Vec::new(),
                },
                "81a74d656d6265727384a163a6726f6f6d3a61a16ec2a16a91ba3030303030303030303030303030303030303030303030303031a16c90",
            ),
            (ChatWord::Check, "a5436865636b"),
        ];
        for (word, bytes) in words {
            let encoded = encode(&word);
            assert_eq!(hex(&encoded), bytes, "{word:?}");
            assert_eq!(decode::<ChatWord>(&encoded).unwrap(), word);
        }
    }

    #[test]
    fn what_an_older_version_left_out_has_its_default() {
        let encoded = rmp_serde::to_vec_named(&serde_json::json!({"Interest": {"s": 1}})).unwrap();
        let Ok(ChatWord::Interest {
            seq: 1,
            anew: false,
            more: false,
            add,
            drop,
        }) = decode(&encoded)
        else {
            panic!("not read")
        };
        assert!(add.is_empty() && drop.is_empty());
    }
}
