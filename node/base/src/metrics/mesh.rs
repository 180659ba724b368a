//! The mesh's own metrics, which are copied on each scrape.

use std::collections::BTreeMap;
use std::time::Duration;

use prometheus::IntCounterVec;
use rookery_gossip::DirectoryStats;

use super::labels::{DirectoryKind, DiscoverySource, GroupPlace, MEMBER_STATES, MeshLimit};
use super::{Metrics, as_gauge, raise_to, set_states};

/// The totals that the mesh counted since it started.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct MeshFigures {
    /// How many cluster members are in each state. A state that is missing from the map has no members.
    pub members: BTreeMap<&'static str, u64>,
    pub keys: u64,
    pub gossip_lives: u64,
    pub gossip_bytes: u64,
    pub peer_connections: u64,
    pub messages_in: u64,
    pub messages_out: u64,
    pub queue_dropped: u64,
    pub refused: u64,
    pub certificate_expiry_s: u64,
    pub limited: Vec<(MeshLimit, u64)>,
    pub suspicions: u64,
    pub false_suspicions: u64,
    pub deaths: u64,
    pub self_late: u64,
    pub gossip_ticks: u64,
    /// The number of gossip ticks that ran more than 20 ms late.
    pub gossip_ticks_late: u64,
    pub probes_direct: u64,
    pub probes_indirect: u64,
    pub nacks_missed: u64,
    pub local_health: u64,
    pub isolated: bool,
    /// The number of deleted keys that gossip still keeps as tombstones.
    pub keys_deleted: u64,
    pub gossip_refused: u64,
    pub groups_in_gossip: u64,
    pub groups_in_directory: u64,
    pub groups_refused: u64,
    pub group_watches: u64,
    pub group_unanswered: u64,
    /// Statistics of this node's part of the distributed directory of groups.
    pub directory: DirectoryStats,
    pub seed_failures: u64,
    pub dns_failures: u64,
    /// The last measured round trip of each connected peer.
    pub rtts: Vec<Duration>,
}

impl Metrics {
    /// Copies the mesh's totals into the metrics.
    pub fn mesh(&self, figures: &MeshFigures) {
        set_states(&self.members, MEMBER_STATES, &figures.members);
        self.gossip_keys.set(as_gauge(figures.keys));
        self.gossip_lives.set(as_gauge(figures.gossip_lives));
        self.gossip_bytes.set(as_gauge(figures.gossip_bytes));
        self.gossip_keys_deleted.set(as_gauge(figures.keys_deleted));
        let groups = |place: GroupPlace| self.groups.with_label_values(&[place.label()]);
        groups(GroupPlace::Gossip).set(as_gauge(figures.groups_in_gossip));
        groups(GroupPlace::Directory).set(as_gauge(figures.groups_in_directory));
        self.group_watches.set(as_gauge(figures.group_watches));
        self.group_entries.set(as_gauge(figures.directory.kept));
        self.directory_repairs(DirectoryKind::Groups, &figures.directory);
        self.peer_connections.set(as_gauge(figures.peer_connections));
        self.mesh_local_health.set(as_gauge(figures.local_health));
        self.mesh_isolated.set(i64::from(figures.isolated));
        self.mesh_certificate_expiry.set(as_gauge(figures.certificate_expiry_s));
        for (limit, counted) in &figures.limited {
            raise_to(&self.mesh_limited.with_label_values(&[limit.label()]), *counted);
        }
        let failures = |source: DiscoverySource| self.discovery_failures.with_label_values(&[source.label()]);
        for (counter, counted) in [
            (&self.peer_messages.with_label_values(&["in"]), figures.messages_in),
            (&self.peer_messages.with_label_values(&["out"]), figures.messages_out),
            (&self.peer_queue_dropped, figures.queue_dropped),
            (&self.peers_refused, figures.refused),
            (&self.gossip_refused, figures.gossip_refused),
            (&self.groups_refused, figures.groups_refused),
            (&self.group_unanswered, figures.group_unanswered),
            (&self.suspicions, figures.suspicions),
            (&self.false_suspicions, figures.false_suspicions),
            (&self.mesh_deaths, figures.deaths),
            (&self.mesh_self_late, figures.self_late),
            (&self.mesh_gossip_ticks, figures.gossip_ticks),
            (&self.mesh_gossip_ticks_late, figures.gossip_ticks_late),
            (&self.mesh_probes.with_label_values(&["direct"]), figures.probes_direct),
            (
                &self.mesh_probes.with_label_values(&["indirect"]),
                figures.probes_indirect,
            ),
            (&self.mesh_nacks_missed, figures.nacks_missed),
            (&failures(DiscoverySource::Seed), figures.seed_failures),
            (&failures(DiscoverySource::Dns), figures.dns_failures),
        ] {
            raise_to(counter, counted);
        }
        for rtt in &figures.rtts {
            self.peer_rtt_seconds.observe(rtt.as_secs_f64());
        }
    }

    pub(super) fn directory_repairs(&self, kind: DirectoryKind, stats: &DirectoryStats) {
        let of = |counters: &IntCounterVec| counters.with_label_values(&[kind.label()]);
        raise_to(&of(&self.directory_repairs), stats.repaired_total);
        raise_to(&of(&self.directory_forwards), stats.forwarded_total);
    }
}
