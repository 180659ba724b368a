//! The mesh's own metrics, which are copied on each scrape.

use std::collections::BTreeMap;

use prometheus::IntCounterVec;
use rookery_gossip::{LimitedCounts, Stats};

use super::labels::MEMBER_STATES;
use super::{Metrics, as_gauge, raise_to, set_states};

/// Returns each count with the label of its limit.
pub(super) fn limited(counts: &LimitedCounts) -> [(&'static str, u64); 7] {
    [
        ("proved", counts.proved),
        ("busy", counts.busy),
        ("too_fast", counts.too_fast),
        ("gossip", counts.gossip),
        ("requests", counts.requests),
        ("slow", counts.slow),
        ("malformed", counts.malformed),
    ]
}

impl Metrics {
    /// Copies the mesh's totals into the metrics. `members` has the number of members in each state that has any.
    pub fn mesh(&self, stats: &Stats, members: &BTreeMap<&'static str, u64>, is_isolated: bool) {
        set_states(&self.members, MEMBER_STATES, members);
        for (gauge, value) in [
            (&self.gossip_keys, stats.own_keys),
            (&self.gossip_lives, stats.gossip_lives),
            (&self.gossip_bytes, stats.gossip_bytes),
            (&self.gossip_keys_deleted, stats.own_keys_deleted),
            (&self.groups.with_label_values(&["gossip"]), stats.groups_in_gossip),
            (
                &self.peer_connections,
                stats.control_connections + stats.data_connections,
            ),
            (&self.mesh_local_health, stats.local_health),
            (&self.mesh_isolated, is_isolated.into()),
            (&self.mesh_certificate_expiry, stats.certificate_expiry_s),
        ] {
            gauge.set(as_gauge(value));
        }
        let of = |family: &IntCounterVec, label: &str| family.with_label_values(&[label]);
        for (limit, counted) in limited(&stats.limited_total) {
            raise_to(&of(&self.mesh_limited, limit), counted);
        }
        for (counter, counted) in [
            (&of(&self.peer_messages, "in"), stats.messages_received_total),
            (&of(&self.peer_messages, "out"), stats.messages_sent_total),
            (&self.peer_queue_dropped, stats.queue_full_total + stats.dropped_total),
            (&self.peers_refused, stats.refused_total.sum()),
            (&self.gossip_refused, stats.gossip_refused_total),
            (&self.groups_refused, stats.groups_refused_total),
            (&self.suspicions, stats.suspicions_total),
            (&self.false_suspicions, stats.false_suspicions_total),
            (&self.mesh_deaths, stats.deaths_total),
            (&self.mesh_self_late, stats.self_late_total),
            (&self.mesh_gossip_ticks, stats.gossip_ticks_total),
            (&self.mesh_gossip_ticks_late, stats.gossip_ticks_late_20ms_total),
            (&of(&self.mesh_probes, "direct"), stats.probes_direct_total),
            (&of(&self.mesh_probes, "indirect"), stats.probes_indirect_total),
            (&self.mesh_nacks_missed, stats.nacks_missed_total),
            (
                &of(&self.discovery_failures, "seed"),
                stats.discovery_failures_seed_total,
            ),
            (&of(&self.discovery_failures, "dns"), stats.discovery_failures_dns_total),
        ] {
            raise_to(counter, counted);
        }
        for rtt in stats.rtt.values() {
            self.peer_rtt_seconds.observe(rtt.as_secs_f64());
        }
    }
}
