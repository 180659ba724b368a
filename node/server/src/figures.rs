//! Metrics that are read when they are scraped, not counted as events happen.

use std::sync::Arc;
use std::time::Instant;

use rookery_base::metrics::Metrics;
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
        let cluster = context.cluster();
        let members = cluster.members().borrow().clone();
        let by_state = MemberState::ALL.map(|state| (state.as_str(), members.count(state) as u64));
        metrics.mesh(&cluster.stats(), &by_state.into(), cluster.is_isolated());
    });
}
