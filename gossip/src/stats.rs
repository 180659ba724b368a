//! Defines the mesh's counters and the snapshot through which they are read. They are only for monitoring; no decision depends on them.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::identity::NodeId;

/// Counts refused peers by reason.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RefusedCounts {
    /// Peers refused because they have a different cluster secret.
    pub secret: u64,
    /// Peers refused because their certificate is from another CA, or only one of the two nodes uses operator-provided certificates.
    pub authority: u64,
    /// Peers refused because they have a different cluster name.
    pub cluster_name: u64,
    /// Peers refused because they have no certificate of this cluster, or it has expired, names another node or is otherwise unusable.
    pub certificate: u64,
    /// Peers refused because a newer generation (a later run) of the same node is known.
    pub superseded: u64,
    /// Peers refused because this node had reached its maximum number of peers.
    pub crowded: u64,
    /// Peers refused because the application on either node does not admit the other; see [`Inbound::admit`](crate::Inbound::admit).
    pub not_admitted: u64,
}

impl RefusedCounts {
    /// Returns the number of refusals for any reason.
    pub fn sum(&self) -> u64 {
        let untrusted = self.secret + self.authority + self.cluster_name + self.certificate;
        untrusted + self.superseded + self.crowded + self.not_admitted
    }
}

/// Counts handshakes, messages and requests that were rejected or delayed because their sender exceeded a limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LimitedCounts {
    /// Handshakes that had to validate their source address before they were accepted. This rejects no legitimate peer.
    pub proved: u64,
    /// Handshakes that were refused because there were too many under way, of one host or in all.
    pub busy: u64,
    /// Handshakes that were refused because one host began them too fast.
    pub too_fast: u64,
    /// Gossip messages that exceeded the limit for one sending node.
    pub gossip: u64,
    /// Requests and responses that exceeded what one node may have in flight.
    pub requests: u64,
    /// Requests that timed out while being received, and responses that the peer did not read in time.
    pub slow: u64,
    /// Data connections closed because of malformed data. Malformed gossip is counted in `gossip_refused_total`.
    pub malformed: u64,
}

/// A snapshot of the mesh's metrics. Fields that end in `_total` only increase.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Stats {
    /// Control connections that are up.
    pub control_connections: u64,
    /// Data connections that are up.
    pub data_connections: u64,
    /// How many facts and groups this node publishes in gossip.
    pub own_keys: u64,
    /// How many deleted keys of this node gossip still keeps as tombstones, which it does for 15 minutes.
    pub own_keys_deleted: u64,
    /// How many groups this node publishes in gossip.
    pub groups_in_gossip: u64,
    /// Group joins that were refused because this node had reached its limit of groups.
    pub groups_refused_total: u64,
    /// How many facts and groups all nodes publish together.
    pub cluster_keys: u64,
    /// How many node generations (process runs) gossip tracks and spreads, including this one and those considered dead. A dead node drops
    /// out within seconds.
    pub gossip_lives: u64,
    /// The size of gossip's state for all nodes, in bytes: names, keys and values, including deleted keys.
    pub gossip_bytes: u64,
    /// When this node's operator-provided certificate expires, in Unix seconds. 0 if it has none.
    pub certificate_expiry_s: u64,
    /// Refused peers.
    pub refused_total: RefusedCounts,
    /// Counts of handshakes, messages and requests whose sender exceeded a limit.
    pub limited_total: LimitedCounts,
    /// Messages handed to data connections.
    pub messages_sent_total: u64,
    /// Messages that came from data connections.
    pub messages_received_total: u64,
    /// Sends refused because a queue was full.
    pub queue_full_total: u64,
    /// Messages dropped because their peer was gone, and broadcasts that found a full queue.
    pub dropped_total: u64,
    /// Gossip messages dropped; gossip repairs itself.
    pub gossip_dropped_total: u64,
    /// Ticks of gossip.
    pub gossip_ticks_total: u64,
    /// Ticks of gossip that came more than 20 ms after they were due.
    pub gossip_ticks_late_20ms_total: u64,
    /// Ticks of gossip that came more than a gossip interval after they were due.
    pub gossip_ticks_late_interval_total: u64,
    /// The longest delay of any gossip tick since the start.
    pub gossip_tick_late_max: Duration,
    /// Gossip messages that broke a rule and were not taken.
    pub gossip_refused_total: u64,
    /// How many times a data connection was lost.
    pub links_lost_total: u64,
    /// Dials that are under way, those that wait for their turn included.
    pub dials_under_way: u64,
    /// Failed attempts to connect.
    pub dial_failures_total: u64,
    /// Failed look-ups of seeds and failed attempts to reach them.
    pub discovery_failures_seed_total: u64,
    /// Failed look-ups of DNS names.
    pub discovery_failures_dns_total: u64,
    /// Members that were suspected.
    pub suspicions_total: u64,
    /// Suspicions that proved wrong.
    pub false_suspicions_total: u64,
    /// How many times this node found that it had been paused or starved, and so distrusted its view of its peers.
    pub self_late_total: u64,
    /// Members that were declared dead.
    pub deaths_total: u64,
    /// Direct probes started. Each retries until it is answered or its suspicion round ends.
    pub probes_direct_total: u64,
    /// Indirect probes: requests to other members to probe a suspect.
    pub probes_indirect_total: u64,
    /// Members that did not reply in time when asked to probe a suspect. This points to a fault of this node rather than of the suspect.
    pub nacks_missed_total: u64,
    /// This node's local health score, as in the Lifeguard failure detector: 0 is healthy, 8 is the worst.
    pub local_health: u64,
    /// The round trip to each peer with a control connection.
    pub rtt: BTreeMap<NodeId, Duration>,
}

macro_rules! counters {
    ($($name:ident,)*) => {
        /// The counters behind [`Stats`].
        #[derive(Debug, Default)]
        pub(crate) struct Counters {
            $(pub(crate) $name: Counter,)*
        }
    };
}

counters! {
    certificate_expiry_s,
    control_connections,
    data_connections,
    own_keys,
    cluster_keys,
    own_keys_deleted,
    gossip_lives,
    gossip_bytes,
    refused_secret,
    refused_authority,
    refused_cluster_name,
    refused_certificate,
    refused_superseded,
    refused_crowded,
    refused_not_admitted,
    limited_proved,
    limited_busy,
    limited_too_fast,
    limited_gossip,
    limited_requests,
    limited_slow,
    malformed,
    messages_sent,
    messages_received,
    queue_full,
    dropped,
    gossip_dropped,
    gossip_refused,
    gossip_ticks,
    gossip_ticks_late_20ms,
    gossip_ticks_late_interval,
    gossip_tick_late_max_us,
    dials_under_way,
    links_lost,
    dial_failures,
    discovery_failures_seed,
    discovery_failures_dns,
    suspicions,
    false_suspicions,
    self_late,
    deaths,
    probes_direct,
    probes_indirect,
    nacks_missed,
    local_health,
}

/// A counter that several tasks can update concurrently.
#[derive(Debug, Default)]
pub(crate) struct Counter(AtomicU64);

impl Counter {
    pub(crate) fn add(&self, count: u64) {
        self.0.fetch_add(count, Ordering::Relaxed);
    }

    pub(crate) fn subtract(&self, count: u64) {
        self.0.fetch_sub(count, Ordering::Relaxed);
    }

    pub(crate) fn set(&self, count: u64) {
        self.0.store(count, Ordering::Relaxed);
    }

    pub(crate) fn raise_to(&self, count: u64) {
        self.0.fetch_max(count, Ordering::Relaxed);
    }

    pub(crate) fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

impl Counters {
    /// Takes the snapshot.
    pub(crate) fn snapshot(&self, rtt: BTreeMap<NodeId, Duration>) -> Stats {
        Stats {
            control_connections: self.control_connections.get(),
            data_connections: self.data_connections.get(),
            own_keys: self.own_keys.get(),
            own_keys_deleted: self.own_keys_deleted.get(),
            groups_in_gossip: 0,
            groups_refused_total: 0,
            cluster_keys: self.cluster_keys.get(),
            gossip_lives: self.gossip_lives.get(),
            gossip_bytes: self.gossip_bytes.get(),
            certificate_expiry_s: self.certificate_expiry_s.get(),
            refused_total: RefusedCounts {
                secret: self.refused_secret.get(),
                authority: self.refused_authority.get(),
                cluster_name: self.refused_cluster_name.get(),
                certificate: self.refused_certificate.get(),
                superseded: self.refused_superseded.get(),
                crowded: self.refused_crowded.get(),
                not_admitted: self.refused_not_admitted.get(),
            },
            limited_total: LimitedCounts {
                proved: self.limited_proved.get(),
                busy: self.limited_busy.get(),
                too_fast: self.limited_too_fast.get(),
                gossip: self.limited_gossip.get(),
                requests: self.limited_requests.get(),
                slow: self.limited_slow.get(),
                malformed: self.malformed.get(),
            },
            messages_sent_total: self.messages_sent.get(),
            messages_received_total: self.messages_received.get(),
            queue_full_total: self.queue_full.get(),
            dropped_total: self.dropped.get(),
            gossip_dropped_total: self.gossip_dropped.get(),
            gossip_refused_total: self.gossip_refused.get(),
            gossip_ticks_total: self.gossip_ticks.get(),
            gossip_ticks_late_20ms_total: self.gossip_ticks_late_20ms.get(),
            gossip_ticks_late_interval_total: self.gossip_ticks_late_interval.get(),
            gossip_tick_late_max: Duration::from_micros(self.gossip_tick_late_max_us.get()),
            dials_under_way: self.dials_under_way.get(),
            links_lost_total: self.links_lost.get(),
            dial_failures_total: self.dial_failures.get(),
            discovery_failures_seed_total: self.discovery_failures_seed.get(),
            discovery_failures_dns_total: self.discovery_failures_dns.get(),
            suspicions_total: self.suspicions.get(),
            false_suspicions_total: self.false_suspicions.get(),
            self_late_total: self.self_late.get(),
            deaths_total: self.deaths.get(),
            probes_direct_total: self.probes_direct.get(),
            probes_indirect_total: self.probes_indirect.get(),
            nacks_missed_total: self.nacks_missed.get(),
            local_health: self.local_health.get(),
            rtt,
        }
    }
}
