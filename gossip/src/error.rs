//! The crate's public error types: one enum for each kind of call, with one variant for each case that a caller would handle differently.

use std::io;
use std::path::PathBuf;

use crate::identity::NodeId;

/// A cluster secret that cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SecretError {
    /// The secret is too short, and could be brute-forced.
    #[error("the cluster secret has {len} bytes, at least {min} are needed; `rookery secret` prints one")]
    TooShort {
        /// The secret's length in bytes.
        len: usize,
        /// The minimum length in bytes.
        min: usize,
    },
}

/// The reason why this node cannot use an operator's certificate files. Any certificates already in use stay in use.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    /// A file cannot be read.
    #[error("{} cannot be read", .path.display())]
    Unreadable {
        /// The path of the unreadable file.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// A file does not contain the expected certificate or key.
    #[error("{} is not what it should be: {why}", .path.display())]
    Malformed {
        /// The path of the malformed file.
        path: PathBuf,
        /// What is wrong with the file.
        why: String,
    },
    /// The private key does not match the certificate.
    #[error("{} is not the key of {}", .key.display(), .cert.display())]
    OtherKey {
        /// The certificate's file.
        cert: PathBuf,
        /// The key's file.
        key: PathBuf,
    },
    /// Peers with the same authority would refuse the certificate.
    #[error("{} would be refused under {}: {why}", .cert.display(), .ca.display())]
    Unfit {
        /// The certificate's file.
        cert: PathBuf,
        /// The authorities' file.
        ca: PathBuf,
        /// Why peers would refuse the certificate.
        why: String,
    },
    /// The certificate does not have this node's name.
    #[error("{} does not name this node: neither a DNS name nor the common name is {node}", .cert.display())]
    OtherName {
        /// The certificate's file.
        cert: PathBuf,
        /// This node's name.
        node: NodeId,
    },
}

/// An advertised address that peers could not use.
#[derive(Debug, thiserror::Error)]
pub enum AdvertiseError {
    /// The text is not `host:port`.
    #[error("{addr:?} is not host:port")]
    Malformed {
        /// The advertised address, as given.
        addr: String,
    },
    /// The host does not resolve here.
    #[error("{addr} does not resolve")]
    Unresolved {
        /// The advertised address, as given.
        addr: String,
        /// The resolver's error.
        source: io::Error,
    },
    /// The address is a wildcard or has port zero, so no peer can dial it.
    #[error("{addr} is no address that a peer can reach")]
    Unreachable {
        /// The advertised address, as given.
        addr: String,
    },
}

/// The reason why the mesh could not start. Nothing is left running.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The cluster's name is empty or too long.
    #[error("a cluster name has 1 to {max} bytes")]
    ClusterName {
        /// The maximum length of a cluster name, in bytes.
        max: usize,
    },
    /// The advertised address cannot be used.
    #[error("the advertised address cannot be used")]
    Advertise(#[from] AdvertiseError),
    /// A seed or DNS name has the wrong form.
    #[error("{text:?} is neither host:port nor _service._proto.name")]
    Source {
        /// The seed or DNS name, as given.
        text: String,
    },
    /// The node's TLS certificates could not be created.
    #[error("certificates could not be made from the cluster secret")]
    Certificates(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// The operator's certificates cannot be used.
    #[error("the certificates of this node cannot be used")]
    CertificateFiles(#[from] CertificateError),
    /// The generation is too high: a later start of the node could not exceed it.
    #[error("generation {generation} is above {max}, which no later life of this node could exceed")]
    Generation {
        /// The generation that was given.
        generation: u64,
        /// The highest allowed generation.
        max: u64,
    },
    /// The socket could not be used.
    #[error("the peer socket cannot be used")]
    Socket(#[source] io::Error),
    /// The system's resolver could not be set up.
    #[error("the resolver cannot be set up")]
    Resolver(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// The gossip library did not start.
    #[error("gossip did not start")]
    Gossip(#[source] Box<dyn std::error::Error + Send + Sync>),
}

/// The reason why a fact could not be set. The old value is kept.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FactError {
    /// The key is empty, too long, or not printable ASCII.
    #[error("a key is 1 to {max} printable ASCII characters")]
    Key {
        /// The maximum length of a key.
        max: usize,
    },
    /// The value is too long.
    #[error("the value has {len} bytes, at most {max} are allowed")]
    Value {
        /// The value's length in bytes.
        len: usize,
        /// The maximum length of a value, in bytes.
        max: usize,
    },
    /// The node has reached its limit of gossip keys. Facts removed within the last 15 minutes still count.
    #[error("this node already states {max} facts and groups")]
    Budget {
        /// The maximum number of gossip keys per node.
        max: usize,
    },
}

/// The reason why a group could not be joined.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GroupError {
    /// The name is empty or too long once encoded.
    #[error("a group name has 1 to {max} bytes once percent-encoded")]
    Name {
        /// The maximum length of an encoded group name.
        max: usize,
    },
    /// The node has reached its limit of groups (`Limits::groups_max`, and `Limits::keys_hard` minus its facts). Groups that it left within
    /// the last 15 minutes still count, and can be joined again.
    #[error("this node is already in {max} groups, counting those that it left within the last quarter of an hour")]
    TooMany {
        /// The maximum number of groups.
        max: usize,
    },
}

/// The reason why a message could not be sent. Nothing was queued.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    /// No live member has this name.
    #[error("node {node} is not a member")]
    UnknownNode {
        /// The name of the destination node.
        node: NodeId,
    },
    /// The channel's queue is full; `LinkEvent::Writable` follows.
    #[error("the queue is full")]
    Full,
    /// The message is longer than a frame may be.
    #[error("the message has {len} bytes, at most {max} are allowed")]
    TooLarge {
        /// The message's length in bytes.
        len: usize,
        /// The maximum message length, in bytes.
        max: usize,
    },
    /// This node has left the mesh.
    #[error("this node has left the mesh")]
    Closed,
}

/// The reason why a request to another node got no answer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// No live member has this name. Nothing was sent.
    #[error("node {node} is not a member")]
    UnknownNode {
        /// The name of the destination node.
        node: NodeId,
    },
    /// The request or its answer is longer than allowed.
    #[error("the message is longer than {max} bytes")]
    TooLarge {
        /// The maximum message length, in bytes.
        max: usize,
    },
    /// No answer came in time. The request may have been carried out.
    #[error("no answer in time")]
    Deadline,
    /// The connection broke. The request may have been carried out.
    #[error("the connection broke before the answer")]
    Lost,
    /// This node has left the mesh.
    #[error("this node has left the mesh")]
    Closed,
}

/// The reason why joining through a peer failed. The address stays a seed, and is tried again.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JoinPeerError {
    /// The text is not `host:port`.
    #[error("{addr:?} is not host:port")]
    Malformed {
        /// The peer's address, as given.
        addr: String,
    },
    /// The name does not resolve.
    #[error("{addr} does not resolve: {why}")]
    Unresolved {
        /// The peer's address, as given.
        addr: String,
        /// The resolver's error.
        why: String,
    },
    /// No node of this cluster answered at the address.
    #[error("no answer from {addr}: {why}")]
    NoAnswer {
        /// The peer's address, as given.
        addr: String,
        /// Why the dial failed.
        why: String,
    },
    /// This node has left the mesh.
    #[error("this node has left the mesh")]
    Closed,
}
