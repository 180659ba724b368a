//! Id types for matches, players, sessions, seats, modules and nodes. They are distinct types, so that one cannot be passed in place of
//! another. No id reveals which node holds the thing that it names.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use ulid::Ulid;

/// Text that is not an id of the wanted kind.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("not a {kind} id")]
pub struct ParseIdError {
    kind: &'static str,
}

macro_rules! ulid_id {
    ($(#[$doc:meta])* $name:ident, $kind:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(u128);

        impl $name {
            /// Builds an id from the time it is made (Unix milliseconds, 48 bits kept) and 80 random bits; ids sort by time.
            pub fn from_parts(unix_ms: u64, random: u128) -> Self {
                Self(Ulid::from_parts(unix_ms, random).0)
            }

            /// When the id was made, in Unix milliseconds.
            pub fn unix_ms(self) -> u64 {
                Ulid(self.0).timestamp_ms()
            }

            /// The bits, for compact storage.
            pub fn to_u128(self) -> u128 {
                self.0
            }

            /// The id with these bits.
            pub const fn from_u128(bits: u128) -> Self {
                Self(bits)
            }

            /// The id as text, in lower case.
            pub(crate) fn to_text(self, buffer: &mut [u8; ulid::ULID_LEN]) -> &str {
                let text = Ulid(self.0).array_to_str(buffer);
                text.make_ascii_lowercase();
                text
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(self.to_text(&mut [0; _]))
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }

        impl FromStr for $name {
            type Err = ParseIdError;

            fn from_str(text: &str) -> Result<Self, ParseIdError> {
                Ulid::from_string(text).map(|id| Self(id.0)).map_err(|_| ParseIdError { kind: $kind })
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.to_text(&mut [0; _]))
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                struct Visitor;
                impl serde::de::Visitor<'_> for Visitor {
                    type Value = $name;
                    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                        f.write_str(concat!("a ", $kind, " id"))
                    }
                    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<$name, E> {
                        text.parse().map_err(E::custom)
                    }
                }
                deserializer.deserialize_str(Visitor)
            }
        }
    };
}

ulid_id!(
    /// A match's id, valid as long as the match has a database row. It has 26 characters on the wire, and sorts by creation time.
    MatchId,
    "match"
);
ulid_id!(
    /// A player account.
    PlayerId,
    "player"
);
ulid_id!(
    /// The id of a session: a player's logical connection, which survives reconnects to any node.
    SessionId,
    "session"
);

ulid_id!(
    /// The id of a matchmaking ticket: a player's entry in a queue.
    TicketId,
    "ticket"
);
ulid_id!(
    /// The id of a party: a group of players who queue together.
    PartyId,
    "party"
);
ulid_id!(
    /// A lasting group of players, such as a clan.
    GroupId,
    "group"
);

/// The number of a player's seat in one match. It is small, and never reused within the match.
pub type Seat = u32;

/// A node's name, as operators know it: 1 to 63 characters of a-z, A-Z, 0-9, '-', '_' and '.'.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeName(Arc<str>);

impl NodeName {
    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for NodeName {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
        if text.is_empty() || text.len() > 63 || !text.chars().all(allowed) {
            return Err(ParseIdError { kind: "node" });
        }
        Ok(Self(text.into()))
    }
}

impl fmt::Display for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl fmt::Debug for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// One run of a node, from its start to its end. A restarted node has the same name and another generation.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NodeLife {
    pub name: NodeName,
    /// Distinguishes the runs of one node. It increases each time the node starts.
    pub generation: u64,
}

/// The SHA-256 of a component: the identity of a module version. 64 lower-case hex digits as text.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Digest(pub [u8; 32]);

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for byte in self.0 {
            write!(f, "{byte:02x}")?;
        }
        Ok(())
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for Digest {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        let wrong = ParseIdError { kind: "digest" };
        let text = text.as_bytes();
        if text.len() != 64 {
            return Err(wrong);
        }
        let nibble = |c: u8| (c as char).to_digit(16).map(|n| n as u8);
        let mut bytes = [0; 32];
        for (byte, pair) in bytes.iter_mut().zip(text.as_chunks::<2>().0) {
            match (nibble(pair[0]), nibble(pair[1])) {
                (Some(high), Some(low)) => *byte = high << 4 | low,
                _ => return Err(wrong),
            }
        }
        Ok(Self(bytes))
    }
}

impl Serialize for Digest {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Digest {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = <std::borrow::Cow<'de, str>>::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_read_back_what_they_print() {
        let id = MatchId::from_parts(1_700_000_000_000, 42);
        assert_eq!(id.to_string().len(), 26);
        assert_eq!(id.to_string().parse(), Ok(id));
        assert_eq!(id.to_string().to_uppercase().parse(), Ok(id));
        let digest = Digest([0xab; 32]);
        assert_eq!(digest.to_string().parse(), Ok(digest));
        assert!("xyz".parse::<MatchId>().is_err());
        assert!("".parse::<NodeName>().is_err());
        assert!("node 1".parse::<NodeName>().is_err());
    }
}
