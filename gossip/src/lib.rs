//! The mesh between nodes: cluster membership, the facts that each node publishes about itself, and messaging.
//!
//! [`Cluster`] is the handle: it is started with a [`Config`] and an [`Inbound`], keeps the [`Members`] up to date, carries ordered
//! messages, requests and broadcasts, and reports what may be lost when a link breaks.
//!
//! This crate knows nothing of matches or players, makes no promise about ownership (a member that is `Dead` here may be alive elsewhere:
//! whoever takes something over needs a fence of its own), and speaks nothing but mutual TLS 1.3 over QUIC: there is no plaintext mode. The
//! invariants it keeps: one generation of a node at a time, messages of one (peer, channel) in order and never duplicated, every queue
//! bounded.

mod address_book;
mod broadcast;
mod bucket;
mod budget;
mod certificates;
mod cluster;
mod collision;
mod config;
mod control;
mod data_link;
mod dial_limiter;
mod dialler;
mod directory;
mod discovery;
mod error;
mod examine;
mod frame;
#[doc(hidden)]
pub mod fuzzing;
mod gossip_filter;
mod group;
mod handshake_limiter;
mod identity;
mod inbound;
mod latest_lives;
mod listen;
mod member;
mod own;
mod own_address;
mod pace;
mod ping_schedule;
mod quic;
mod reach;
mod refusal;
mod report;
mod secret;
mod setup;
mod silence;
#[cfg(feature = "sim")]
pub mod sim;
mod stats;
mod suspend_detector;
mod suspicion;
mod tick_monitor;
mod transport;
mod view;

pub use broadcast::Broadcast;
pub use certificates::{CertificateFiles, certificate_ends_s};
pub use cluster::{Cluster, Fault, Membership};
pub use config::{Config, Limits, Profile};
pub use directory::{Directory, DirectoryStats, Entry, Key, Message, MessageError, Put, State};
pub use discovery::{AddressStatus, SourceKind, SourceStatus};
pub use error::{
    AdvertiseError, CertificateError, FactError, GroupError, JoinPeerError, RequestError, SecretError, SendError,
    StartError,
};
pub use examine::{Examination, Finding, examine};
pub use identity::{Life, NodeId, NodeIdError, Peer};
pub use inbound::{BoxFuture, Channel, Inbound, LinkEvent};
pub use listen::Listen;
pub use member::{Member, MemberState, Members};
pub use quic::tls::crypto_provider;
pub use reach::Reach;
pub use refusal::RefusedPeer;
pub use report::{ClusterReport, MemberReport, OwnReport, SuspicionReport};
pub use secret::Secret;
pub use stats::{LimitedCounts, RefusedCounts, Stats};
