//! Logs and lists refused peers, so that an operator can see why a node cannot join. It logs one line per minute and peer, however often
//! the peer retries. The log lines are a public interface; do not reword them.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tracing::warn;

use crate::identity::NodeId;
use crate::quic::DialError;
use crate::quic::tls::Sort;
use crate::stats::Counters;

/// How long the same refusal of the same peer is not logged again.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// How many refusal lines one host can cause in the log per minute. An unauthenticated peer can change its fingerprint, name and port with
/// each attempt, so deduplication alone is no limit. The counters still count every refusal.
const LINES_MAX_HOST: usize = 8;
const LINES_MAX: usize = 128;

/// How many refused peers are listed for operators in total. As with log lines, one host can fill only a part of the list. An entry expires
/// `SHOWN_FOR` after the last attempt.
const SHOWN_MAX: usize = 64;
const SHOWN_FOR: Duration = Duration::from_secs(600);

/// Describes a peer that was refused lately.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefusedPeer {
    /// The address of the peer's latest attempt.
    pub addr: SocketAddr,
    /// Why the peer was refused.
    pub why: String,
    /// How many times the peer was refused.
    pub times: u64,
    /// How long ago the peer was last refused.
    pub ago: Duration,
}

/// Why a peer was refused.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Refusal {
    /// The peer has a different cluster secret. Holds the fingerprints of both secrets.
    Secret { ours: String, theirs: String },
    /// The peer's certificate is from a different operator-provided CA. Holds the fingerprints of both CAs.
    Authority { ours: String, theirs: String },
    /// One of the two nodes authenticates with the cluster secret, and the other with an operator's certificates. Holds both fingerprints.
    Sort { ours: (Sort, String), theirs: String },
    /// The peer has our secret, but a different cluster name.
    ClusterName { ours: String, theirs: String },
    /// The peer presented no certificate, or none of this cluster.
    Certificate { from: SocketAddr },
    /// The peer's certificate is from our CA but unusable, for example expired.
    Unfit { why: String, from: SocketAddr },
    /// The peer rejected this node's certificate.
    Ours { why: String, by: SocketAddr },
    /// The peer's certificate does not name the node that the peer claims to be.
    Node { node: NodeId, from: SocketAddr },
    /// This node has reached its maximum number of peers.
    Crowded { node: NodeId, max: usize },
    /// The peer sent malformed data on a data connection, which was therefore closed.
    Malformed { node: NodeId, why: String },
    /// The peer's generation number is so high that no later run of that node could exceed it.
    Generation { node: NodeId, generation: u64 },
    /// The application that embeds the mesh on this node does not admit the peer.
    NotAdmitted { node: NodeId, why: String },
    /// The application that embeds the mesh on the peer does not admit this node.
    NotAdmittedThere { why: String },
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "peer refused: ")?;
        match self {
            Refusal::Secret { ours, theirs } => write!(f, "cluster secret differs, ours {ours}, theirs {theirs}"),
            Refusal::Authority { ours, theirs } => {
                write!(f, "certificate authority differs, ours {ours}, theirs {theirs}")
            }
            Refusal::Sort {
                ours: (Sort::Secret, ours),
                theirs,
            } => write!(
                f,
                "it has certificates of an authority, this node has the cluster secret alone, ours {ours}, theirs {theirs}"
            ),
            Refusal::Sort {
                ours: (Sort::Operator, ours),
                theirs,
            } => write!(
                f,
                "it has the cluster secret alone, this node has certificates of an authority, ours {ours}, theirs {theirs}"
            ),
            Refusal::ClusterName { ours, theirs } => write!(f, "cluster name differs, ours {ours}, theirs {theirs}"),
            Refusal::Certificate { from } => write!(f, "no certificate of this cluster, from {from}"),
            Refusal::Unfit { why, from } => write!(f, "its certificate does not do: {why}, from {from}"),
            Refusal::Ours { why, by } => write!(f, "it turns our certificate down: {why}, at {by}"),
            Refusal::Node { node, from } => write!(f, "its certificate does not name node {node}, from {from}"),
            Refusal::Crowded { node, max } => write!(f, "there are {max} peers, as many as may be, before node {node}"),
            Refusal::Malformed { node, why } => write!(f, "what node {node} sends does not follow the format: {why}"),
            Refusal::NotAdmitted { node, why } => write!(f, "node {node} is not admitted: {why}"),
            Refusal::NotAdmittedThere { why } => write!(f, "it does not admit this node, and says: {why}"),
            Refusal::Generation { node, generation } => {
                write!(
                    f,
                    "generation {generation} of node {node} is none that a later life could exceed"
                )
            }
        }
    }
}

impl Refusal {
    /// Whether the refusal means that the two nodes belong to different clusters, rather than that one of them has a fault of its own.
    pub(crate) fn is_of_cluster(&self) -> bool {
        match self {
            Refusal::Secret { .. }
            | Refusal::Authority { .. }
            | Refusal::Sort { .. }
            | Refusal::ClusterName { .. }
            | Refusal::Ours { .. }
            | Refusal::NotAdmitted { .. }
            | Refusal::NotAdmittedThere { .. } => true,
            Refusal::Certificate { .. }
            | Refusal::Unfit { .. }
            | Refusal::Node { .. }
            | Refusal::Crowded { .. }
            | Refusal::Malformed { .. }
            | Refusal::Generation { .. } => false,
        }
    }

    /// Advice for an operator on how to fix this refusal. `None` for a refusal by the application, whose reason contains its own advice.
    pub(crate) fn remedy(&self) -> Option<&'static str> {
        match self {
            Refusal::Secret { .. } => Some("give all nodes the same cluster.secret"),
            Refusal::ClusterName { .. } => Some("give all nodes the same cluster.name"),
            Refusal::Authority { .. }
            | Refusal::Sort { .. }
            | Refusal::Unfit { .. }
            | Refusal::Ours { .. }
            | Refusal::Node { .. } => {
                Some("give each node a valid cluster.cert with its name, under the same cluster.ca")
            }
            Refusal::Certificate { .. }
            | Refusal::Crowded { .. }
            | Refusal::Malformed { .. }
            | Refusal::Generation { .. }
            | Refusal::NotAdmitted { .. }
            | Refusal::NotAdmittedThere { .. } => None,
        }
    }

    /// A short description of the refusal. It is worded differently from the log line, so that it is not counted as another such line.
    pub(crate) fn in_short(&self) -> String {
        match self {
            Refusal::Secret { ours, theirs } => {
                format!("refused, its secret is another one (ours {ours}, theirs {theirs})")
            }
            Refusal::Authority { ours, theirs } => {
                format!("refused, its certificate authority is another one (ours {ours}, theirs {theirs})")
            }
            Refusal::Sort {
                ours: (Sort::Secret, _),
                ..
            } => "refused, it has certificates of an authority and this node has none".to_owned(),
            Refusal::Sort {
                ours: (Sort::Operator, _),
                ..
            } => "refused, it has no certificate of an authority and this node has".to_owned(),
            Refusal::ClusterName { ours, theirs } => {
                format!("refused, its cluster is another one (ours {ours}, theirs {theirs})")
            }
            Refusal::Certificate { .. } => "refused, it has no certificate of this cluster".to_owned(),
            Refusal::Unfit { why, .. } => format!("refused, its certificate does not do: {why}"),
            Refusal::Ours { why, .. } => format!("it turns our certificate down: {why}"),
            Refusal::Node { node, .. } => format!("refused, its certificate does not name node {node}"),
            Refusal::Crowded { max, .. } => format!("refused, there are {max} peers, as many as may be"),
            Refusal::Malformed { why, .. } => format!("refused, it does not follow the format: {why}"),
            Refusal::Generation { generation, .. } => format!("refused, its generation {generation} is too high"),
            Refusal::NotAdmitted { why, .. } => format!("refused, {why}"),
            Refusal::NotAdmittedThere { why } => format!("refused, it says: {why}"),
        }
    }
}

/// The key that deduplicates refusals: host, reason, and what the peer presented. It omits the port, which may change with each attempt.
type Key = (IpAddr, &'static str, String);

impl Refusal {
    fn key(&self, from: SocketAddr) -> Key {
        let (reason, what) = match self {
            Refusal::Secret { theirs, .. } => ("secret", theirs.clone()),
            Refusal::Authority { theirs, .. } => ("authority", theirs.clone()),
            Refusal::Sort { theirs, .. } => ("sort", theirs.clone()),
            Refusal::ClusterName { theirs, .. } => ("cluster_name", theirs.clone()),
            Refusal::Certificate { .. } => ("certificate", String::new()),
            Refusal::Unfit { .. } => ("unfit", String::new()),
            Refusal::Ours { .. } => ("ours", String::new()),
            Refusal::Node { node, .. } => ("node", node.to_string()),
            Refusal::Crowded { .. } => ("crowded", String::new()),
            Refusal::Malformed { node, .. } => ("malformed", node.to_string()),
            Refusal::Generation { node, .. } => ("generation", node.to_string()),
            Refusal::NotAdmitted { node, .. } => ("not_admitted", node.to_string()),
            Refusal::NotAdmittedThere { .. } => ("not_admitted_there", String::new()),
        };
        (from.ip(), reason, what)
    }
}

/// Rate-limits the logging of refusals. The caller passes in the time.
#[derive(Debug, Default)]
struct Limiter {
    said_at: BTreeMap<Key, Instant>,
}

impl Limiter {
    fn may_say(&mut self, now: Instant, key: Key) -> bool {
        self.said_at.retain(|_, at| now.duration_since(*at) < LOG_INTERVAL);
        let of_host = self.said_at.keys().filter(|(host, ..)| *host == key.0).count();
        if self.said_at.contains_key(&key) || of_host >= LINES_MAX_HOST || self.said_at.len() >= LINES_MAX {
            return false;
        }
        self.said_at.insert(key, now);
        true
    }
}

/// The list of recently refused peers that operators see. The caller passes in the time.
#[derive(Debug, Default)]
struct Shown {
    peers: BTreeMap<Key, ShownPeer>,
}

#[derive(Debug)]
struct ShownPeer {
    addr: SocketAddr,
    why: String,
    times: u64,
    at: Instant,
}

impl Shown {
    fn note(&mut self, now: Instant, key: Key, addr: SocketAddr, why: impl FnOnce() -> String) {
        self.peers.retain(|_, peer| now.duration_since(peer.at) < SHOWN_FOR);
        if let Some(peer) = self.peers.get_mut(&key) {
            (peer.addr, peer.at) = (addr, now);
            peer.times += 1;
            return;
        }
        let of_host = self.peers.keys().filter(|(host, ..)| *host == key.0).count();
        if of_host < LINES_MAX_HOST && self.peers.len() < SHOWN_MAX {
            let (why, times, at) = (why(), 1, now);
            self.peers.insert(key, ShownPeer { addr, why, times, at });
        }
    }

    fn list(&self, now: Instant) -> Vec<RefusedPeer> {
        let peers = self.peers.values().map(|peer| RefusedPeer {
            addr: peer.addr,
            why: peer.why.clone(),
            times: peer.times,
            ago: now.duration_since(peer.at),
        });
        peers.filter(|peer| peer.ago < SHOWN_FOR).collect()
    }
}

/// Counts refusals, logs them without repeats, and remembers the refused peers.
#[derive(Debug)]
pub(crate) struct Refusals {
    limiter: Mutex<Limiter>,
    shown: Mutex<Shown>,
    counters: Arc<Counters>,
}

impl Refusals {
    pub(crate) fn new(counters: Arc<Counters>) -> Self {
        Self {
            limiter: Mutex::default(),
            shown: Mutex::default(),
            counters,
        }
    }

    /// Takes note of a refused peer at `from`.
    pub(crate) fn note(&self, from: SocketAddr, refusal: &Refusal) {
        let counter = match refusal {
            Refusal::Secret { .. } => &self.counters.refused_secret,
            Refusal::ClusterName { .. } => &self.counters.refused_cluster_name,
            Refusal::Authority { .. } | Refusal::Sort { .. } => &self.counters.refused_authority,
            Refusal::Crowded { .. } => &self.counters.refused_crowded,
            Refusal::NotAdmitted { .. } | Refusal::NotAdmittedThere { .. } => &self.counters.refused_not_admitted,
            Refusal::Malformed { .. } => &self.counters.malformed,
            Refusal::Certificate { .. }
            | Refusal::Unfit { .. }
            | Refusal::Ours { .. }
            | Refusal::Node { .. }
            | Refusal::Generation { .. } => &self.counters.refused_certificate,
        };
        counter.add(1);
        let now = Instant::now();
        let mut shown = self.shown.lock().expect("nothing panics under this lock");
        shown.note(now, refusal.key(from), from, || {
            DialError::Refused(refusal.clone()).explained()
        });
        drop(shown);
        let mut limiter = self.limiter.lock().expect("nothing panics under this lock");
        if limiter.may_say(now, refusal.key(from)) {
            warn!(peer_addr = %from, remedy = refusal.remedy(), "{refusal}");
        }
    }

    /// The peers that were refused recently.
    pub(crate) fn list(&self) -> Vec<RefusedPeer> {
        let shown = self.shown.lock().expect("nothing panics under this lock");
        shown.list(Instant::now())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(n: u32) -> Key {
        (IpAddr::from(n.to_be_bytes()), "secret", "ab".into())
    }

    #[test]
    fn one_line_a_minute_and_peer() {
        let mut limiter = Limiter::default();
        let start = Instant::now();
        assert!(limiter.may_say(start, key(1)));
        assert!(!limiter.may_say(start + Duration::from_secs(59), key(1)));
        assert!(limiter.may_say(start + Duration::from_secs(59), key(2)));
        assert!(limiter.may_say(start + Duration::from_secs(60), key(1)));
    }

    #[test]
    fn a_stranger_that_shows_another_fingerprint_each_time_does_not_fill_the_log() {
        let mut limiter = Limiter::default();
        let start = Instant::now();
        let host = IpAddr::from([10, 0, 0, 1]);
        let mut lines = |seconds: u64| {
            let at = start + Duration::from_secs(seconds);
            let said = (0..5_000).filter(|n| limiter.may_say(at, (host, "secret", format!("{seconds} {n}"))));
            said.count()
        };
        assert_eq!((lines(0), lines(59), lines(60)), (LINES_MAX_HOST, 0, LINES_MAX_HOST));
        // Another host is still heard.
        assert!(limiter.may_say(start + Duration::from_secs(61), key(1)));
    }

    #[test]
    fn operators_see_who_was_refused_lately_and_a_stranger_fills_only_its_own_share() {
        let (mut shown, start) = (Shown::default(), Instant::now());
        let addr = |host: u8, port: u16| SocketAddr::from(([10, 0, 0, host], port));
        let mut note = |seconds: u64, addr: SocketAddr, theirs: String| {
            let at = start + Duration::from_secs(seconds);
            shown.note(at, (addr.ip(), "secret", theirs), addr, || "refused".to_owned());
            shown.list(at)
        };
        for n in 0..5_000 {
            note(0, addr(1, n), n.to_string());
        }
        note(1, addr(2, 7), "aa".to_owned());
        let all = note(3, addr(2, 9), "aa".to_owned());
        assert_eq!(all.len(), LINES_MAX_HOST + 1);
        let last = all.last().unwrap();
        assert_eq!((last.addr, last.times, last.ago), (addr(2, 9), 2, Duration::ZERO));
        assert_eq!(
            note(601, addr(3, 1), "bb".to_owned()).len(),
            2,
            "the first host is forgotten"
        );
    }

    #[test]
    fn many_hosts_do_not_fill_the_log_either() {
        let mut limiter = Limiter::default();
        let start = Instant::now();
        let said = (0..5_000).filter(|n| limiter.may_say(start, key(*n))).count();
        assert_eq!((said, limiter.said_at.len()), (LINES_MAX, LINES_MAX));
        assert!(limiter.may_say(start + Duration::from_secs(60), key(1)));
    }

    #[test]
    fn the_lines_are_those_of_the_contract() {
        let secret = Refusal::Secret {
            ours: "aa".into(),
            theirs: "bb".into(),
        };
        assert_eq!(
            secret.to_string(),
            "peer refused: cluster secret differs, ours aa, theirs bb"
        );
        let name = Refusal::ClusterName {
            ours: "a".into(),
            theirs: "b".into(),
        };
        assert_eq!(name.to_string(), "peer refused: cluster name differs, ours a, theirs b");
        let from = "10.0.0.1:99".parse().unwrap();
        let certificate = Refusal::Certificate { from };
        assert_eq!(
            certificate.to_string(),
            "peer refused: no certificate of this cluster, from 10.0.0.1:99"
        );
    }
}
