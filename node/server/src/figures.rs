//! Metrics that are read when they are scraped, not counted as events happen.

use std::sync::Arc;
use std::time::Instant;

use rookery_base::metrics::{MeshFigures, MeshLimit, Metrics};
use rookery_cluster::node_leases::Standing;
use rookery_gossip::MemberState;
use rookery_platform::clock::process_cpu;

use super::parts::Parts;

/// Registers the callback that updates these metrics on every scrape.
pub(super) fn collect(parts: &Parts, metrics: &Metrics) {
    // The metrics outlive the node, so they hold only weak references to it.
    let (hub, services) = (Arc::downgrade(&parts.hub), Arc::downgrade(&parts.services));
    let (directory, leader) = (Arc::downgrade(&parts.directory), Arc::downgrade(&parts.leader));
    let processors = std::thread::available_parallelism().map_or(1, |count| count.get());
    metrics.processors.set(processors as i64);
    let began = Instant::now();
    metrics.on_collect(move |metrics| {
        metrics.uptime.set(began.elapsed().as_secs() as i64);
        metrics.cpu_used(process_cpu());
        let (Some(hub), Some(services)) = (hub.upgrade(), services.upgrade()) else {
            return;
        };
        let (Some(directory), Some(leader)) = (directory.upgrade(), leader.upgrade()) else {
            return;
        };
        let (context, matches) = (hub.context(), hub.matches());
        metrics.set_sessions(hub.sessions().count() as i64);
        metrics.players_online.set(services.presence.players() as i64);
        metrics.presence_watches.set(services.presence.watches() as i64);
        metrics.directory(&directory.stats());
        metrics
            .modules_compiled
            .set(matches.modules().compiled_digests().len() as i64);
        let matches_max = matches.capacity().matches_max().unwrap_or_default();
        metrics.matches_max.set(i64::try_from(matches_max).unwrap_or(i64::MAX));
        metrics.matches_without_backup.set(matches.without_backup() as i64);
        let unsaved = matches.executor().count(|listing| listing.saves.unsaved.is_some());
        metrics.matches_unsaved.set(unsaved as i64);
        let waiting = matches.executor().count(|listing| listing.saves.waiting.is_some());
        metrics.matches_waiting.set(waiting as i64);
        let as_images = matches.executor().count(|listing| listing.saves.as_images.is_some());
        metrics.matches_saved_as_images.set(as_images as i64);
        metrics
            .matches_awaiting_room
            .set(matches.replicator().awaiting_room() as i64);
        metrics.irreplaceable.set(i64::from(matches.others_lack().is_some()));
        let is_cut_off = hub.member().standing() == Standing::CutOff || hub.member().unsupported_for_ms().is_some();
        metrics.cut_off.set(i64::from(is_cut_off || hub.member().is_expelled()));
        metrics
            .backups_overseas
            .set(matches.replicator().backups_overseas() as i64);
        metrics.matches_ending.set(matches.executor().ending().len() as i64);
        metrics.held_requests.set(hub.held_requests() as i64);
        metrics.chat_channels.set(services.chat.open_count() as i64);
        metrics.leader.set(i64::from(leader.term().is_some()));
        metrics.store_up.set(i64::from(*context.store().up().borrow()));
        metrics.store_fault(context.store().diagnosis().map(|it| it.cause.label()));
        metrics.store_down_here.set(hub.member().down_here().is_some().into());
        metrics.store_refusals(context.store().refused_total());
        metrics.store_clock_steps(context.store().clock_steps_total());
        metrics.trace_failures(rookery_base::traces::failed_total());
        let stats = context.cluster().stats();
        let members = context.cluster().members().borrow().clone();
        let states = [
            MemberState::Joining,
            MemberState::Ready,
            MemberState::Draining,
            MemberState::Leaving,
            MemberState::Suspect,
            MemberState::Dead,
        ];
        metrics.mesh(&MeshFigures {
            members: states
                .iter()
                .map(|state| (state.as_str(), members.count(*state) as u64))
                .collect(),
            keys: stats.own_keys,
            gossip_lives: stats.gossip_lives,
            gossip_bytes: stats.gossip_bytes,
            peer_connections: stats.control_connections + stats.data_connections,
            messages_in: stats.messages_received_total,
            messages_out: stats.messages_sent_total,
            queue_dropped: stats.queue_full_total + stats.dropped_total,
            certificate_expiry_s: stats.certificate_expiry_s,
            limited: mesh_limited(&stats.limited_total),
            refused: stats.refused_total.secret
                + stats.refused_total.authority
                + stats.refused_total.cluster_name
                + stats.refused_total.certificate
                + stats.refused_total.superseded
                + stats.refused_total.crowded
                + stats.refused_total.not_admitted,
            suspicions: stats.suspicions_total,
            false_suspicions: stats.false_suspicions_total,
            deaths: stats.deaths_total,
            self_late: stats.self_late_total,
            gossip_ticks: stats.gossip_ticks_total,
            gossip_ticks_late: stats.gossip_ticks_late_20ms_total,
            probes_direct: stats.probes_direct_total,
            probes_indirect: stats.probes_indirect_total,
            nacks_missed: stats.nacks_missed_total,
            local_health: stats.local_health,
            isolated: context.cluster().is_isolated(),
            keys_deleted: stats.own_keys_deleted,
            gossip_refused: stats.gossip_refused_total,
            groups_in_gossip: stats.groups_in_gossip,
            groups_in_directory: stats.groups_in_directory,
            groups_refused: stats.groups_refused_total,
            group_watches: stats.groups_watched,
            group_unanswered: stats.group_unanswered_total,
            directory: stats.directory,
            seed_failures: stats.discovery_failures_seed_total,
            dns_failures: stats.discovery_failures_dns_total,
            rtts: stats.rtt.values().copied().collect(),
        });
    });
}

fn mesh_limited(counts: &rookery_gossip::LimitedCounts) -> Vec<(MeshLimit, u64)> {
    vec![
        (MeshLimit::Proved, counts.proved),
        (MeshLimit::Busy, counts.busy),
        (MeshLimit::TooFast, counts.too_fast),
        (MeshLimit::Gossip, counts.gossip),
        (MeshLimit::Requests, counts.requests),
        (MeshLimit::Slow, counts.slow),
        (MeshLimit::Malformed, counts.malformed),
    ]
}
