//! Defines a row of the `matches` table, and the enums that it stores as text.

use std::str::FromStr;

use bytes::Bytes;
use rookery_protocol::{Digest, MatchId, NodeLife, PlayerId};
use serde::{Deserialize, Serialize};

macro_rules! stored_words {
    ($(#[$doc:meta])* $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $word:literal,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "lowercase")]
        pub enum $name {
            $($(#[$variant_doc])* $variant,)*
        }

        impl $name {
            /// Returns the name of this variant as it appears in the database and in responses to operators.
            pub fn as_str(self) -> &'static str {
                match self {
                    $($name::$variant => $word,)*
                }
            }
        }

        impl FromStr for $name {
            type Err = ();

            fn from_str(text: &str) -> Result<Self, ()> {
                match text {
                    $($word => Ok($name::$variant),)*
                    _ => Err(()),
                }
            }
        }
    };
}

stored_words! {
    MatchKind {
        Match = "match",
        Zone = "zone",
    }
}

stored_words! {
    /// Which failures a match must survive (match.wit, `durability`).
    Durability {
        Memory = "memory",
        Replicated = "replicated",
        Stored = "stored",
    }
}

stored_words! {
    MatchStatus {
        /// The match's row exists, but its owner has not started it, and it has sent no output.
        Starting = "starting",
        Running = "running",
        Ended = "ended",
        Failed = "failed",
        Lost = "lost",
    }
}

impl MatchStatus {
    pub fn is_live(self) -> bool {
        match self {
            Self::Starting | Self::Running => true,
            Self::Ended | Self::Failed | Self::Lost => false,
        }
    }
}

/// The owner and backup of a match, and their epoch. Changes of ownership replace one configuration by another.
pub type Configuration = rookery_ownership::row::Configuration<NodeLife>;

/// The owner generation that marks a match as parked. No real node process has this generation.
pub(crate) const PARKED_GENERATION: u64 = 0;

/// The owner name that marks a match as sleeping, together with `PARKED_GENERATION`. SQL statements and triggers hard-code this string.
pub(crate) const SLEEPING_OWNER: &str = "_asleep_";

/// A match's row.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct MatchRow {
    pub id: MatchId,
    pub kind: MatchKind,
    pub name: Option<String>,
    pub module: String,
    pub digest: Digest,
    pub durability: Durability,
    pub params: Bytes,
    pub seed: u64,
    pub limits: String,
    pub invited: String,
    pub creator: Option<PlayerId>,
    pub private: bool,
    pub configuration: Configuration,
    pub incarnation: u64,
    /// Whether nothing has left the match that its write log lacks. False for a match that 0.5.0 may run, until its first write.
    #[serde(default)]
    pub is_logged: bool,
    pub status: MatchStatus,
    pub outcome: Option<Bytes>,
    pub reason: Option<String>,
    /// The error, if one of the match's final commits was refused.
    pub commit_refused: Option<String>,
    pub quick_key: Option<String>,
    pub created_at_ms: u64,
    pub started_at_ms: Option<u64>,
    pub ended_at_ms: Option<u64>,
}

impl MatchRow {
    /// Returns a sample row of a running match, for tests in this crate and in crates that depend on it.
    #[doc(hidden)]
    pub fn of_tests() -> Self {
        let owner = NodeLife {
            name: "a".parse().expect("a valid name"),
            generation: 1,
        };
        Self {
            id: MatchId::from_u128(1),
            kind: MatchKind::Match,
            name: None,
            module: "duel".into(),
            digest: Digest([0; 32]),
            durability: Durability::Stored,
            params: Bytes::new(),
            seed: 0,
            limits: String::new(),
            invited: String::new(),
            creator: None,
            private: false,
            configuration: Configuration {
                epoch: 1,
                owner,
                backup: None,
            },
            incarnation: 0,
            is_logged: false,
            status: MatchStatus::Running,
            outcome: None,
            reason: None,
            commit_refused: None,
            quick_key: None,
            created_at_ms: 0,
            started_at_ms: None,
            ended_at_ms: None,
        }
    }

    /// Whether the match is held under its node's lease: its owner may send output only while the lease lasts, and
    /// no other node takes the match over before that. Any other match plays on without the database.
    pub fn is_leased(&self) -> bool {
        self.is_stored() || self.name.is_some()
    }

    /// Whether the match waits in the store for any node to resume it. Its owner's name is that of the node that parked it.
    pub fn is_parked(&self) -> bool {
        self.status.is_live() && self.configuration.owner.generation == PARKED_GENERATION && !self.is_sleeping()
    }

    /// Whether the match is asleep: it runs on no node, and waits in the database until something wakes it.
    pub fn is_sleeping(&self) -> bool {
        self.status.is_live() && is_nobody(&self.configuration.owner)
    }

    /// Whether the match should have a backup and a write log.
    pub fn is_replicated(&self) -> bool {
        self.kind == MatchKind::Zone || self.durability != Durability::Memory
    }

    /// Whether the match is saved, so that another node can continue it.
    pub fn is_saved(&self) -> bool {
        self.is_logged || self.is_stored()
    }

    pub fn is_stored(&self) -> bool {
        self.kind == MatchKind::Zone || self.durability == Durability::Stored
    }
}

/// Whether `owner` is the placeholder owner of sleeping matches.
pub(crate) fn is_nobody(owner: &NodeLife) -> bool {
    owner.generation == PARKED_GENERATION && owner.name.as_str() == SLEEPING_OWNER
}
