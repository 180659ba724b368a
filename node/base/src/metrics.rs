//! The metrics of a node, as Prometheus text. One flat list of families, each with its labels and help.
//!
//! Label values come from closed sets and their series start at 0, so that rates work from the first event. Series for
//! a module or a queue are created when the module's first match starts or the queue is configured. Ids are never
//! labels. Each node has its own registry, so that several nodes in one process (tests) do not share metrics.

mod families;
mod labels;
mod mesh;
mod modules;

use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use prometheus::core::Desc;
use prometheus::{
    Counter, CounterVec, Encoder, Histogram, HistogramVec, IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Registry,
    TextEncoder,
};
use rookery_config::{ProviderKind, Quota};
use rookery_gossip::{DirectoryStats, LimitedCounts};
use rookery_protocol::trap::TrapKind;
use rookery_protocol::trouble::TroubleKind;

use families::{CALL_SECONDS, Families, GATHER_SECONDS, LATE_SECONDS, TRIP_SECONDS, WAIT_SECONDS};
pub use labels::{
    CallOutcome, CommitOutcome, ModuleFault, ModuleWork, MoveReason, ParkingOutcome, PauseReason, Publishing,
    RateClass, ReleaseOutcome, ResumedFrom, SaveOutcome, SleepOutcome, UpgradeOutcome,
};
use labels::{DIRECTIONS, LOOKUP_ANSWERS, MEMBER_STATES, PROBES, ROLES, STORE_FAULTS, ZONE_STATES};
pub use labels::{EndpointOutcome, HookOutcome, JobOutcome, OpsRefusal, PasswordEvent, ProviderOutcome, ReadOutcome};
pub use labels::{GateOutcome, ShareLimit, SharePause};

pub use self::labels::{BoardView, CompressionOutcome, ScoreRemoval};

type Collect = Box<dyn Fn(&Metrics) + Send + Sync>;

/// Declares the metrics of a node, one line each: its field, its type, and how [`Families`] registers it.
macro_rules! metrics {
    ($($(#[$doc:meta])* $vis:vis $field:ident: $type:ty = $kind:ident($($argument:expr),* $(,)?);)*) => {
        /// All metric families of this node. Those without labels are plain fields; those with labels are updated through methods.
        pub struct Metrics {
            registry: Registry,
            /// The description and type of every family, needed for those without samples.
            families: Vec<(Desc, &'static str)>,
            collect: Mutex<Vec<Collect>>,
            /// The families with the label `module`.
            of_modules: Vec<modules::Prune>,
            $($(#[$doc])* $vis $field: $type,)*
        }

        impl Metrics {
            /// Registers all families, at 0.
            pub fn new() -> Arc<Self> {
                let mut families = Families::new();
                $(let $field = families.$kind($($argument),*);)*
                Arc::new(Self {
                    registry: families.registry,
                    families: families.described,
                    collect: Mutex::default(),
                    of_modules: families.of_modules,
                    $($field,)*
                })
            }
        }
    };
}

metrics! {
    members: IntGaugeVec = gauges_from("rookery_members", "Members that this node sees, itself included.", "state", MEMBER_STATES);
    gossip_keys: IntGauge = gauge("rookery_gossip_keys", "Keys that this node gossips about itself.");
    gossip_lives: IntGauge = gauge(
        "rookery_gossip_lives",
        "Lives of nodes that gossip speaks of; above the number of nodes only for seconds after one died or was started again.",
    );
    gossip_bytes: IntGauge = gauge("rookery_gossip_bytes", "Bytes of names, keys and values of all nodes that gossip keeps here.");
    gossip_keys_deleted: IntGauge = gauge(
        "rookery_gossip_keys_deleted",
        "Keys that this node no longer states and that gossip keeps as deleted for a quarter of an hour.",
    );
    gossip_refused: IntCounter = counter("rookery_gossip_refused_total", "Gossip messages of peers that broke a rule and were not taken.");
    groups: IntGaugeVec = gauges_from("rookery_groups", "Groups that this node has members in.", "place", &["gossip"]);
    groups_refused: IntCounter = counter(
        "rookery_groups_refused_total",
        "Joins that were refused because this node is in as many groups as it may be.",
    );
    suspicions: IntCounter = counter("rookery_suspicions_total", "Members that fell silent and were suspected.");
    false_suspicions: IntCounter = counter("rookery_false_suspicions_total", "Suspected members that turned out to be alive.");
    mesh_deaths: IntCounter = counter("rookery_mesh_deaths_total", "Members that were declared dead.");
    mesh_gossip_ticks: IntCounter = counter("rookery_mesh_gossip_ticks_total", "Ticks of gossip on this node.");
    mesh_gossip_ticks_late: IntCounter = counter(
        "rookery_mesh_gossip_ticks_late_total",
        "Ticks of gossip that came more than 20 ms after they were due.",
    );
    mesh_self_late: IntCounter = counter(
        "rookery_mesh_self_late_total",
        "Times that this node was stopped or starved for more than a second and trusted its view of others less.",
    );
    mesh_probes: IntCounterVec = counters_from(
        "rookery_mesh_probes_total",
        "Probes of silent members, by this node itself and asked of others.",
        "kind",
        PROBES,
    );
    mesh_nacks_missed: IntCounter = counter(
        "rookery_mesh_nacks_missed_total",
        "Members that were asked to probe another one and said nothing: a sign that this node is out of touch.",
    );
    mesh_local_health: IntGauge = gauge(
        "rookery_mesh_local_health",
        "This node's own health as a judge of others: 0 is well, 8 is the worst.",
    );
    mesh_isolated: IntGauge = gauge("rookery_mesh_isolated", "1 while this node trusts its view of others less and takes nothing over.");
    peer_connections: IntGauge = gauge("rookery_peer_connections", "Open connections to other nodes.");
    peer_messages: IntCounterVec = counters_from("rookery_peer_messages_total", "Messages between nodes.", "direction", DIRECTIONS);
    peer_queue_dropped: IntCounter = counter("rookery_peer_queue_dropped_total", "Messages refused because a peer's queue was full.");
    pub peer_undecodable: IntCounter = counter("rookery_peer_undecodable_total", "Messages of peers that did not decode.");
    peers_refused: IntCounter = counter(
        "rookery_peers_refused_total",
        "Peers without our secret or authority, of another cluster, or without a certificate that does.",
    );
    mesh_limited: IntCounterVec = counters_from(
        "rookery_mesh_limited_total",
        "Handshakes, gossip and requests of peers and strangers beyond one's share.",
        "limit",
        &mesh::limited(&LimitedCounts::default()).map(|(limit, _)| limit),
    );
    mesh_certificate_expiry: IntGauge = gauge(
        "rookery_mesh_certificate_expiry_timestamp_seconds",
        "Until when this node's certificate of an operator counts, in Unix seconds; 0 without one.",
    );
    pub issuer_failures: IntCounter = counter(
        "rookery_issuer_key_failures_total",
        "Times that another issuer's keys (auth.key) could not be had.",
    );
    provider_checks: IntCounterVec = counters_of_pairs(
        "rookery_provider_checks_total",
        "Sign-ins and links with a provider, by its kind and by what came of checking the player's proof.",
        [("kind", &ProviderKind::ALL.map(ProviderKind::as_str)), ("outcome", ProviderOutcome::LABELS)],
    );
    provider_revocations: IntCounterVec = counters_from(
        "rookery_provider_revocations_total",
        "Attempts to revoke Apple's token of a player who has left, by what came of them.",
        "outcome",
        JobOutcome::LABELS,
    );
    pub passwords_waiting: IntGauge = gauge("rookery_passwords_waiting", "Passwords that wait to be hashed or checked.");
    pub password_wait_seconds: Histogram = histogram(
        "rookery_password_wait_seconds",
        "How long passwords waited until they were hashed or checked.",
        WAIT_SECONDS,
    );
    pub passwords_refused: IntCounter = counter(
        "rookery_passwords_refused_total",
        "Passwords that were not hashed or checked, because their queue was full or too slow.",
    );
    password_events: IntCounterVec = counters_from(
        "rookery_password_events_total",
        "Passwords of accounts that were changed, reset or removed, reset codes that were issued, and wrong guesses of either.",
        "event",
        PasswordEvent::LABELS,
    );
    pub sign_ins_expired: IntCounter = counter(
        "rookery_sign_ins_expired_total",
        "Connections closed because their player had to show a valid token again (auth.reauthenticate_after).",
    );
    pub watchers: IntGauge = gauge("rookery_watchers", "Watchers without a seat on this node, once for each match that they watch.");
    pub watch_clips: IntCounter = counter("rookery_watch_clips_total", "Clips of running matches that were sent to watchers.");
    pub watch_bytes: IntCounter = counter("rookery_watch_bytes_total", "Bytes of the clips that were sent to watchers.");
    pub watch_skips: IntCounter = counter(
        "rookery_watch_skips_total",
        "Times that a watcher read too slowly, and skipped clips.",
    );
    pub replay_seconds: Histogram = histogram(
        "rookery_replay_seconds",
        "How long viewers waited until a part of a replay was computed.",
        WAIT_SECONDS,
    );
    pub bans: IntCounter = counter("rookery_bans_total", "Bans that operators imposed through this node.");
    pub mutes: IntCounter = counter("rookery_mutes_total", "Mutes that operators imposed through this node.");
    pub players_erased: IntCounter = counter(
        "rookery_players_erased_total",
        "Erasures that operators and players began through this node.",
    );
    pub guests_expired: IntCounter = counter(
        "rookery_guests_expired_total",
        "Guests whom this node erased because they stayed away (auth.guests_expire_after).",
    );
    pub tls_certificate_expiry: IntGauge = gauge(
        "rookery_tls_certificate_expiry_timestamp_seconds",
        "Until when the certificate counts that players are shown, in Unix seconds; 0 without one.",
    );
    pub tls_certificate_lifetime: IntGauge = gauge(
        "rookery_tls_certificate_lifetime_seconds",
        "The whole lifetime of the certificate that players are shown; 0 without one.",
    );
    pub acme_certificates: IntCounter = counter("rookery_acme_certificates_total", "Certificates that this node has got by ACME.");
    pub acme_failures: IntCounter = counter("rookery_acme_failures_total", "Orders of a certificate that have failed on this node.");
    pub acme_overdue: IntGauge = gauge(
        "rookery_acme_overdue",
        "1 while the certificate for tls.acme.domains is missing or due for renewal, else 0.",
    );
    peer_rtt_seconds: Histogram = histogram(
        "rookery_peer_rtt_seconds",
        "Round trips to connected peers, sampled on every scrape.",
        TRIP_SECONDS,
    );
    discovery_failures: IntCounterVec = counters_from(
        "rookery_discovery_failures_total",
        "Seeds and names that could not be resolved or reached.",
        "source",
        &["seed", "dns"],
    );

    pub connections: IntGauge = gauge("rookery_connections", "Open sockets of clients.");
    pub connections_max: IntGauge = gauge(
        "rookery_connections_max",
        "Connections of clients that this node takes at once: limits.connections, or fewer when it may not open so many files.",
    );
    pub connections_configured: IntGauge = gauge(
        "rookery_connections_configured",
        "The value of limits.connections. Where rookery_connections_max is lower, the limit of open files binds.",
    );
    pub connections_refused: IntCounter = counter(
        "rookery_connections_refused_total",
        "Connections of clients that were closed as they came, because there were as many as may be.",
    );
    pub sessions: IntGauge = gauge("rookery_sessions", "Sessions whose socket is on this node.");
    sessions_by_transport: IntGaugeVec = gauges_from(
        "rookery_sessions_by_transport",
        "Sessions on this node, by the way that their frames take now.",
        "transport",
        &["websocket", "datagrams"],
    );
    pub players_online: IntGauge = gauge("rookery_players_online", "Players with a session on this node.");
    pub presence_watches: IntGauge = gauge("rookery_presence_watches", "Players that sessions on this node watch.");
    pub directory_entries: IntGauge = gauge(
        "rookery_directory_entries",
        "Entries of the directory that this node keeps as one of their homes.",
    );
    directory_refused: IntCounter = counter(
        "rookery_directory_refused_total",
        "Entries and watches of the directory that were refused because the tables were full.",
    );
    directory_expired: IntCounter = counter(
        "rookery_directory_expired_total",
        "Entries of the directory whose holder fell silent without being dead.",
    );
    directory_repairs: IntCounterVec = counters_from(
        "rookery_directory_repairs_total",
        "Buckets of a directory that were gone through because a holder's digest did not agree with what is kept here.",
        "directory",
        &["matches"],
    );
    directory_forwards: IntCounterVec = counters_from(
        "rookery_directory_forwards_total",
        "Entries, withdrawals and watches that came to this node by mistake and were passed on to their homes.",
        "directory",
        &["matches"],
    );
    directory_lookups: IntCounterVec = counters_from(
        "rookery_directory_lookups_total",
        "Matches that were looked for in the directory, by whether it knew them.",
        "answer",
        LOOKUP_ANSWERS,
    );
    pub match_list_peer_requests: IntCounter = counter("rookery_match_list_peer_requests_total", "Requests of other nodes for this node's part of a list of matches.");
    pub match_lists_shared: IntCounter = counter("rookery_match_lists_shared_total", "Lists of matches for watchers that were answered without asking other nodes again.");
    pub room_passwords_wrong: IntCounter = counter("rookery_room_passwords_wrong_total", "Joins that were refused because their password was wrong.");
    pub room_guesses_limited: IntCounter = counter("rookery_room_guesses_limited_total", "Joins that were refused because their player or address had given too many wrong passwords.");
    pub seats_found_again: IntCounter = counter("rookery_seats_found_again_total", "Calls of match.quick and queue.join that led a player back to their match.");
    sessions_resumed: IntCounterVec = counters_from(
        "rookery_sessions_resumed_total",
        "Sessions that came back, by where they were before.",
        "from",
        ResumedFrom::LABELS,
    );
    client_messages: [IntCounter; 2] = counter_of_each(
        "rookery_client_messages_total",
        "Frames from and to clients.",
        "direction",
        DIRECTIONS,
    );
    pub client_slow_closed: IntCounter = counter("rookery_client_slow_closed_total", "Sockets closed because the client read too slowly.");
    pub datagram_offers: IntCounter = counter("rookery_datagram_offers_total", "Tickets for datagrams that sessions were offered. Far more than opened connections mean that players cannot reach the UDP port.");
    pub datagram_connections: [IntCounter; 4] = counter_of_each(
        "rookery_datagram_connections_total",
        "WebTransport connections: opened by a ticket, refused for a missing or unknown one, turned away because too many had shown none, or expelled later for a flood or a damaged datagram.",
        "outcome",
        &["opened", "no_ticket", "turned_away", "expelled"],
    );
    pub datagram_unused_connections: IntCounter = counter("rookery_datagram_unused_connections_total", "WebTransport connections that ended before they asked for a session. Firefox opens one beside each session; failed handshakes and port scans also count.");
    pub datagrams: [IntCounter; 2] = counter_of_each("rookery_datagrams_total", "Datagrams from and to clients.", "direction", DIRECTIONS);
    pub datagrams_lost: [IntCounter; 2] = counter_of_each(
        "rookery_datagrams_lost_total",
        "Datagrams of clients that had not come when a later one did, and packets to clients that QUIC found lost.",
        "direction",
        DIRECTIONS,
    );
    pub datagram_repairs: IntCounter = counter("rookery_datagram_repairs_total", "Frames that left in datagrams, were not confirmed in time, and were sent again over the WebSocket.");
    pub datagram_oversized: IntCounter = counter("rookery_datagram_oversized_total", "Frames of sessions with datagrams that took the WebSocket because they were too large, or too many at once.");
    pub datagram_fallbacks: IntCounter = counter("rookery_datagram_fallbacks_total", "Times that a session returned to its WebSocket because its datagrams got no answer.");
    pub state_bytes: IntCounter = counter("rookery_state_bytes_total", "Bytes of synced state sent to clients in binary frames.");
    pub state_views: IntCounter = counter("rookery_state_views_total", "Whole views of synced state sent to clients: after joins, resumes, upgrades and missed steps.");
    pub state_catch_ups: IntCounter = counter("rookery_state_catch_ups_total", "Catch-ups of synced state sent to clients that had fallen behind.");
    pub client_gathered: IntCounter = counter("rookery_client_gathered_total", "Intervals for which inputs of clients were gathered.");
    pub client_gather_pause: Histogram = histogram(
        "rookery_client_gather_pause_seconds",
        "Lengths of the intervals for which inputs of clients were gathered.",
        GATHER_SECONDS,
    );
    rate_limited: IntCounterVec = counters_from(
        "rookery_rate_limited_total",
        "Requests refused for their rate.",
        "class",
        RateClass::LABELS,
    );
    player_limited: IntCounterVec = counters_from(
        "rookery_player_limited_total",
        "Sessions and requests that were refused because their player had used up a part of their share.",
        "limit",
        ShareLimit::LABELS,
    );
    player_paused: IntCounterVec = counters_from(
        "rookery_player_paused_total",
        "Pauses of a request whose player had used up their time, and of a socket whose player ignored refusals.",
        "what",
        SharePause::LABELS,
    );

    pub matches_max: IntGauge = gauge(
        "rookery_matches_max",
        "How many matches this node takes before new ones go to other nodes: limits.matches, or what the kernel has mappings for.",
    );
    matches: IntGaugeVec = gauges("rookery_matches", "Live matches on this node.", &["module", "role"]);
    match_events: IntCounterVec = counters("rookery_match_events_total", "Events applied to matches.", &["module"]);
    match_event_seconds: HistogramVec = histograms(
        "rookery_match_event_seconds",
        "Time that one event of a match took.",
        CALL_SECONDS,
        "module",
    );
    match_undo_seconds: HistogramVec = histograms(
        "rookery_match_undo_seconds",
        "Time that an event took whose call was cut off: the call, the state put back, and what is kept of it.",
        CALL_SECONDS,
        "module",
    );
    match_tick_late: IntCounterVec = counters(
        "rookery_match_tick_late_total",
        "Ticks that began more than one interval late.",
        &["module"],
    );
    match_ticks_skipped: IntCounterVec = counters(
        "rookery_match_ticks_skipped_total",
        "Ticks that were left out because the one before took too long, or the node was busy.",
        &["module"],
    );
    match_tick_late_seconds: HistogramVec = histograms(
        "rookery_match_tick_late_seconds",
        "Time between the moment at which a tick was due and the one in which it began, rounded up to a millisecond.",
        LATE_SECONDS,
        "module",
    );
    match_rest_seconds: HistogramVec = histograms(
        "rookery_match_rest_seconds",
        "Time for which matches had to rest because calls of theirs that were cut off cost much.",
        TRIP_SECONDS,
        "module",
    );
    match_log_dropped: IntCounterVec = counters(
        "rookery_match_log_dropped_total",
        "Log lines of matches that were not written because the match writes too many.",
        &["module"],
    );
    match_paced_inputs: IntCounterVec = counters(
        "rookery_match_paced_inputs_total",
        "Paced inputs that were applied, each as one step of its seat.",
        &["module"],
    );
    match_paced_wait: CounterVec = seconds_by(
        "rookery_match_paced_wait_seconds_total",
        "How long paced inputs waited for their tick, summed.",
        &["module"],
    );
    match_paced_missed: IntCounterVec = counters(
        "rookery_match_paced_steps_missed_total",
        "Steps in which a seat stood still because its paced input came up to 300 ms late.",
        &["module"],
    );
    match_sent_to_slow: IntCounterVec = counters(
        "rookery_match_sent_to_slow_thread_total",
        "Times that a running match went to a low-priority thread because of long calls.",
        &["module"],
    );
    match_players_slowed: IntCounterVec = counters(
        "rookery_match_players_slowed_total",
        "Times that a player had to wait because the match logic kept failing on their inputs or joins.",
        &["module"],
    );
    match_players_removed: IntCounterVec = counters(
        "rookery_match_players_removed_total",
        "Players who were removed for such failures, because the manifest asks for it.",
        &["module"],
    );
    match_mail_refused: IntCounterVec = counters(
        "rookery_match_mail_refused_total",
        "Mail and transfers that matches of the module did not take, because its manifest accepts only its namespace.",
        &["module"],
    );
    match_trouble: IntCounterVec = counters(
        "rookery_match_trouble_total",
        "What matches of the module have dropped, swallowed or were cut off for, by kind.",
        &["module", "kind"],
    );
    match_traps: IntCounterVec = counters(
        "rookery_match_traps_total",
        "Calls of match logic that were cut off, by kind.",
        &["module", "kind"],
    );
    match_upgrades: IntCounterVec = counters_from(
        "rookery_match_upgrades_total",
        "Upgrades of this node's matches. One that was done counts again if the match then failed, and returned to its old version or could not.",
        "outcome",
        UpgradeOutcome::LABELS,
    );
    matches_moved: IntCounterVec = counters_from(
        "rookery_matches_moved_total",
        "Matches that came to this node from another one, alive.",
        "reason",
        MoveReason::LABELS,
    );
    match_saves: IntCounterVec = counters_from(
        "rookery_match_saves_total",
        "Saves of matches that went to the store, by what became of them.",
        "outcome",
        SaveOutcome::LABELS,
    );
    pub match_image_bytes: IntCounter = counter("rookery_match_image_bytes_total", "Bytes of images of matches that went into the store.");
    pub match_journal_bytes: IntCounter = counter("rookery_match_journal_bytes_total", "Bytes of events and saved states of matches that went into the store.");
    pub matches_waiting: IntGauge = gauge(
        "rookery_matches_waiting",
        "Matches of this node whose mail, transfers or doors have waited for over 10 s, or whose `leave` keeps failing. `rookery status` says which.",
    );
    pub matches_unsaved: IntGauge = gauge(
        "rookery_matches_unsaved",
        "Matches of this node whose saves fail or are over 10 s late. `rookery status` says why.",
    );
    pub matches_taken_over: IntCounter = counter("rookery_matches_taken_over_total", "Matches that this node took over from a dead one.");
    pub matches_lost: IntCounter = counter("rookery_matches_lost_total", "Matches that ended because nothing of them survived their node.");
    pub matches_parked: IntGauge = gauge("rookery_matches_parked", "Parked matches of the whole cluster that no node has resumed yet.");
    pub matches_unrestored: IntGauge = gauge("rookery_matches_unrestored", "Matches that this node has taken over, and could not restore at the last try.");
    pub matches_sleeping: IntGauge = gauge("rookery_matches_sleeping", "Sleeping matches and zones of the whole cluster, up to a minute ago.");
    pub matches_unwakeable: IntGauge = gauge("rookery_matches_unwakeable", "Those of them that did not wake at the last try.");
    pub matches_overslept: IntGauge = gauge("rookery_matches_overslept", "Sleeping matches whose timer or deadline was due over 30 s ago.");
    match_sleeps: IntCounterVec = counters_from(
        "rookery_match_sleeps_total",
        "Matches that this node put to sleep with their state or as an image, woke, or could not wake.",
        "outcome",
        SleepOutcome::LABELS,
    );
    match_parkings: IntCounterVec = counters_from(
        "rookery_match_parkings_total",
        "Matches that this node parked, could not park, resumed, or ended after `matches.parked_for`. `not_parked` includes its last stop.",
        "outcome",
        ParkingOutcome::LABELS,
    );
    pub letters: IntCounter = counter(
        "rookery_mail_letters_total",
        "Letters and players sent from one match to another, those that were said again included.",
    );
    pub mail_undeliverable: IntCounter = counter(
        "rookery_mail_undeliverable_total",
        "Look-ups of a match that mail was for and that is over, or never was.",
    );
    pub matches_failed: IntCounter = counter("rookery_matches_failed_total", "Matches that this node ended as failed.");
    match_pause_seconds: HistogramVec = histograms_from(
        "rookery_match_pause_seconds",
        "How long matches stood still.",
        WAIT_SECONDS,
        "reason",
        PauseReason::LABELS,
    );
    pub replication_lag_events: IntGauge = gauge("rookery_replication_lag_events", "Events that backups have not acknowledged.");
    pub matches_without_backup: IntGauge = gauge(
        "rookery_matches_without_backup",
        "Zones, replicated and stored matches of this node of which no other node has a copy.",
    );
    pub settings_differing: IntGauge = gauge(
        "rookery_settings_differing",
        "Configuration keys that must be the same on all nodes, and are not.",
    );
    pub nodes_silent: IntGauge = gauge("rookery_nodes_silent", "Nodes with live matches that are not heard and do not renew their rows.");
    pub matches_stranded: IntGauge = gauge(
        "rookery_matches_stranded",
        "Matches of the cluster that wait because their owner, and their backup if they have one, are silent.",
    );
    pub matches_awaiting_room: IntGauge = gauge(
        "rookery_matches_awaiting_room",
        "Matches that this node took over and keeps as copies, because no node has room to run them.",
    );
    pub cut_off: IntGauge = gauge("rookery_cut_off", "1 while this node takes no players, because it hears none of the nodes that the database shows alive, or reaches neither the database nor a majority.");
    cpu_seconds: Counter = seconds("rookery_cpu_seconds_total", "Processor time that this node's process has used, in all threads.");
    pub uptime: IntGauge = gauge("rookery_uptime_seconds", "How long ago this node opened its database and began to count.");
    pub processors: IntGauge = gauge("rookery_processors", "Processors that this node may use. A quota of its cgroup counts in whole ones.");
    pub memory_limit: IntGauge = gauge("rookery_memory_limit_bytes", "The memory that this node plans with (limits.memory); 0 if none is known.");
    pub memory_planned: IntGauge = gauge(
        "rookery_memory_planned_bytes",
        "The memory that this node uses, and would need on top to take over the matches of the owner of which it has most.",
    );
    pub irreplaceable: IntGauge = gauge("rookery_irreplaceable", "1 while the other nodes together lack the room to take over this node's matches.");
    pub shortcuts_offered: IntCounter = counter("rookery_shortcuts_offered_total", "Offers to clients to move to the node that owns their matches (cluster.direct).");
    pub sessions_sent_on: IntCounter = counter("rookery_sessions_sent_on_total", "Sessions that were asked to move to a node that has fewer.");
    pub replication_bytes: IntCounter = counter("rookery_replication_bytes_total", "Snapshots and records that were sent to backups.");
    pub ownership_conflicts: IntCounter = counter(
        "rookery_ownership_conflicts_total",
        "Times this node found that it no longer owned a match.",
    );
    pub held_requests: IntGauge = gauge("rookery_held_requests", "Inputs and joins that wait for an owner to be found.");

    tickets: IntGaugeVec = gauges("rookery_tickets", "Tickets that wait in a queue.", &["queue"]);
    ticket_wait_seconds: HistogramVec = histograms(
        "rookery_ticket_wait_seconds",
        "How long tickets waited until they were matched.",
        WAIT_SECONDS,
        "queue",
    );
    ticket_rtt_seconds: HistogramVec = histograms(
        "rookery_ticket_rtt_seconds",
        "The round trips that matched tickets stated for the region of their match.",
        TRIP_SECONDS,
        "queue",
    );
    tickets_backfilled: IntCounterVec = counters(
        "rookery_tickets_backfilled_total",
        "Tickets that were sent to a running match.",
        &["queue"],
    );
    backfills_failed: IntCounterVec = counters(
        "rookery_backfills_failed_total",
        "Times that a running match refused to reserve seats, or did not answer. The tickets wait on.",
        &["queue"],
    );
    pub backfill_seats: IntGauge = gauge("rookery_backfill_seats", "Seats for which the matches on this node ask a queue for players.");
    publications: IntCounterVec = counters_from(
        "rookery_publications_total",
        "Modules that operators published through this node, by what came of it.",
        "outcome",
        Publishing::LABELS,
    );
    module_faults: IntCounterVec = counters_from(
        "rookery_module_faults_total",
        "Times that a published module could not be used on this node, by why.",
        "reason",
        ModuleFault::LABELS,
    );
    module_compile_seconds: HistogramVec = histograms_from(
        "rookery_module_compile_seconds",
        "Time until a module was fetched and compiled, or loaded from the cache on disk, by what it was for.",
        WAIT_SECONDS,
        "for",
        ModuleWork::LABELS,
    );
    pub release_active: IntGauge = gauge(
        "rookery_release_active",
        "The number of the release that this node serves; 0 without one, and -1 if it refuses the active one.",
    );
    release_activations: IntCounterVec = counters_from(
        "rookery_release_activations_total",
        "Deploys and rollbacks through this node, by what came of them.",
        "outcome",
        ReleaseOutcome::LABELS,
    );
    pub modules_compiled: IntGauge = gauge("rookery_modules_compiled", "Modules that this node has compiled in memory.");
    pub modules_waiting: IntGauge = gauge("rookery_modules_waiting", "Modules that this node has still to compile ahead of their use.");
    pub modules_outdated: IntGauge = gauge(
        "rookery_modules_outdated",
        "Modules of which this node serves an older version, because it has not compiled the newest.",
    );
    zones: IntGaugeVec = gauges_from("rookery_zones", "Zones of all worlds, by state.", "state", ZONE_STATES);
    pub zone_moves: IntCounter = counter("rookery_zone_moves_total", "Zones that came to this node from another one, alive.");
    pub leader: IntGauge = gauge("rookery_leader", "1 while this node leads.");

    leaderboard_reads: IntCounterVec = counters_from(
        "rookery_leaderboard_reads_total",
        "Reads of leaderboards by clients, modules and operators.",
        "view",
        BoardView::LABELS,
    );
    pub leaderboard_changes: IntCounter = counter(
        "rookery_leaderboard_changes_total",
        "Changes of scores that this node has added to the counts behind ranks: one for a new score, and two for one that has moved.",
    );
    scores_removed: IntCounterVec = counters_from(
        "rookery_leaderboard_scores_removed_total",
        "Scores that this node has removed from leaderboards.",
        "reason",
        ScoreRemoval::LABELS,
    );

    pub content_version: IntGauge = gauge("rookery_content_version", "The version of this node's copy of shared content.");
    pub content_values: IntGauge = gauge("rookery_content_values", "Values of shared content on this node.");
    pub content_bytes: IntGauge = gauge("rookery_content_bytes", "What shared content counts against its limit, content.total.");
    pub content_changes: IntCounter = counter(
        "rookery_content_changes_total",
        "Values of shared content that changed while this node ran.",
    );
    pub records_dropped: IntCounter = counter(
        "rookery_records_dropped_total",
        "Players whom the record of a match does not name because the store was away for too long.",
    );
    pub matches_recorded: IntGauge = gauge(
        "rookery_matches_recorded",
        "Matches of this node that are being recorded whole.",
    );
    pub recording_written_bytes: IntCounter = counter(
        "rookery_recording_written_bytes_total",
        "Bytes of whole recordings that this node has written into the store.",
    );
    pub recording_waiting_bytes: IntGauge = gauge(
        "rookery_recording_waiting_bytes",
        "Bytes of whole recordings that wait for the store. From 64 MiB on, recordings get gaps.",
    );
    pub recording_gaps: IntCounter = counter(
        "rookery_recording_gaps_total",
        "Times that a whole recording was interrupted because the store did not take it in time.",
    );
    pub recordings_stopped: IntCounter = counter(
        "rookery_recordings_stopped_total",
        "Whole recordings that stopped at `matches.recording_size` or `matches.recordings_total`.",
    );
    pub recordings_evicted: IntCounter = counter(
        "rookery_recordings_evicted_total",
        "Whole recordings that were deleted early to stay within `matches.recordings_total`.",
    );
    pub effects_waiting: IntGauge = gauge(
        "rookery_effects_waiting",
        "Requests of matches to storage, names and chat that have no definite answer yet.",
    );
    pub effects_repeated: IntCounter = counter(
        "rookery_effects_repeated_total",
        "Times that a request of a match got no definite answer from the store, and was queued again.",
    );
    commits: IntCounterVec = counters_from(
        "rookery_commits_total",
        "Commits of matches, functions and operators. A `stale` one has its function run again. A `reused` one is refused, since its key stands for another.",
        "outcome",
        CommitOutcome::LABELS,
    );
    pub last_commits_refused: IntCounter = counter(
        "rookery_last_commits_refused_total",
        "Matches that have ended without one of their last commits, because it was refused.",
    );
    pub function_runs_locked: IntCounter = counter(
        "rookery_function_runs_locked_total",
        "Runs of functions for which the rows were locked first, because earlier runs had met conflicts.",
    );
    pub receipts_refused: IntCounter = counter(
        "rookery_receipts_refused_total",
        "Calls that were refused because their player has used up `backend.receipts_per_player`.",
    );
    function_calls: IntCounterVec = counters_from(
        "rookery_function_calls_total",
        "Calls of functions, jobs, hooks and gates.",
        "outcome",
        CallOutcome::LABELS,
    );
    function_failures: IntCounterVec = counters(
        "rookery_function_failures_total",
        "Calls of a module's functions, jobs, hooks and gates that threw or exceeded a budget.",
        &["module"],
    );
    join_gate_calls: IntCounterVec = counters_from(
        "rookery_join_gate_calls_total",
        "Calls of the gate `join`. One that has `failed` had no answer, and its player got no seat.",
        "outcome",
        GateOutcome::LABELS,
    );
    pub function_seconds: Histogram = histogram(
        "rookery_function_seconds",
        "The time from a call of a function to its answer, with all waiting and all runs.",
        TRIP_SECONDS,
    );
    pub function_calls_waiting: IntGauge = gauge("rookery_function_calls_waiting", "Calls of functions that have no answer yet.");
    pub matches_ending: IntGauge = gauge(
        "rookery_matches_ending",
        "Matches that are over, and whose record waits for their last writes, their last mail or the store.",
    );
    pub ends_overdue: IntGauge = gauge("rookery_match_ends_overdue", "Matches that have been over for 5 s or more, and whose result and prizes are not written.");
    pub results_unconfirmed: IntGauge = gauge("rookery_results_unconfirmed", "Results that sessions on this node have heard as unconfirmed, and that are not settled.");
    pub results_lost: IntCounter = counter("rookery_results_lost_total", "Times that a session was told that an unconfirmed result does not count.");
    pub backups_overseas: IntGauge = gauge("rookery_backups_overseas", "Matches of this node whose backup is in another region.");
    pub access_rewritten: IntCounter = counter(
        "rookery_access_rewritten_total",
        "Accounts, sign-ins, sign-outs, changed passwords, bans and erasures that the database had lost, and that this node has written again.",
    );

    job_attempts: IntCounterVec = counters_from(
        "rookery_job_attempts_total",
        "Attempts of jobs, webhooks and signals on this node, by what came of them.",
        "outcome",
        JobOutcome::LABELS,
    );
    webhook_attempts: IntCounterVec = counters(
        "rookery_webhook_attempts_total",
        "Attempts of webhooks to a configured endpoint on this node, by what came of them.",
        &["endpoint", "outcome"],
    );
    pub jobs_held: IntCounter = counter(
        "rookery_jobs_held_total",
        "Attempts of jobs that were put off because they would have made more than jobs.waiting_max jobs wait.",
    );
    pub jobs_running: IntGauge = gauge("rookery_jobs_running", "Jobs that this node is running.");
    pub jobs_failed: IntGauge = gauge("rookery_jobs_failed", "Failed jobs of the whole cluster that wait for an operator.");
    pub jobs_late_s: IntGauge = gauge(
        "rookery_jobs_late_seconds",
        "For how long the oldest job of the whole cluster has been due without being begun.",
    );
    pub schedule_jobs: IntCounter = counter("rookery_schedule_jobs_total", "Jobs that this node made for due times of schedules.");
    endpoint_requests: IntCounterVec = counters_from(
        "rookery_endpoint_requests_total",
        "Requests and webhooks to endpoints, by what came of them.",
        "outcome",
        EndpointOutcome::LABELS,
    );
    pub endpoint_requests_open: IntGauge = gauge(
        "rookery_endpoint_requests_open",
        "Requests of modules to endpoints that wait for their turn or their answer.",
    );
    hook_requests: IntCounterVec = counters_from(
        "rookery_hook_requests_total",
        "Requests of other services to hooks, by what came of them.",
        "outcome",
        HookOutcome::LABELS,
    );
    pub page_cache_bytes: IntGauge = gauge("rookery_page_cache_bytes", "The size of the files of releases that this node keeps on its disk.");
    pub page_fetched_bytes: IntCounter = counter("rookery_page_fetched_bytes_total", "Bytes of the pages of releases that this node read from the database.");
    pub page_faults: IntCounter = counter(
        "rookery_page_faults_total",
        "Times that a part of a release's page could not be read from the database, could not be written to disk, or was damaged.",
    );
    page_compressions: IntCounterVec = counters_from(
        "rookery_page_compressions_total",
        "Times that a file of the game's page was compressed, by what came of it. `discarded` saved less than a tenth.",
        "outcome",
        CompressionOutcome::LABELS,
    );
    pub page_compressed_bytes: IntGauge = gauge("rookery_page_compressed_bytes", "The size of the compressed copies of the page's files on this node's disk.");
    public_reads: IntCounterVec = counters_from(
        "rookery_public_reads_total",
        "Requests of `GET /v1/reads/NAME` within their rate, by what came of them. `cached` includes those that shared another's run.",
        "outcome",
        ReadOutcome::LABELS,
    );

    pub chat_lines: IntCounter = counter("rookery_chat_lines_total", "Chat lines that this node wrote.");
    pub chat_copies: IntCounter = counter(
        "rookery_chat_copies_total",
        "Copies of chat lines that this node sent to others: one for each node that wants to hear the channel.",
    );
    pub chat_healed: IntCounter = counter(
        "rookery_chat_healed_total",
        "Chat lines that this node read from the store because they did not come from the node that wrote them.",
    );
    pub chat_channels: IntGauge = gauge("rookery_chat_channels", "Chat channels that are open on this node.");

    pub relation_requests: IntCounter = counter(
        "rookery_relation_requests_total",
        "Changes of friends, blocks and groups that players and operators asked of this node.",
    );
    pub relation_refusals: IntCounter = counter(
        "rookery_relation_refusals_total",
        "Changes of friends, blocks and groups that a rule or a limit refused.",
    );
    pub relation_pushes: IntCounter = counter("rookery_relation_pushes_total", "Changes of relations that were pushed to sessions here.");
    pub blocks_enforced: IntCounter = counter(
        "rookery_blocks_enforced_total",
        "Direct messages that were refused, and players who were taken out of a party, because of a block.",
    );
    pub notifications: IntCounter = counter("rookery_notifications_total", "Notifications that this node wrote.");
    pub notification_pushes: IntCounter = counter(
        "rookery_notification_pushes_total",
        "Notifications that were pushed to sessions here. An unread one is pushed to each new session.",
    );

    pub modders: IntGauge = gauge("rookery_modders", "Modders of the whole cluster, with those who are suspended or have no token.");
    pub mods_loaded: IntGauge = gauge("rookery_mods_loaded", "Versions of mods that this node has in memory, or is compiling.");
    pub mod_refusals: IntCounter = counter("rookery_mod_refusals_total", "Requests of mods for something that they may not reach.");
    mod_quotas_reached: IntCounterVec = counters_from(
        "rookery_mod_quotas_reached_total",
        "Times that a mod was refused or had to wait because its modder had reached a quota.",
        "quota",
        &Vec::from_iter(Quota::ALL.iter().map(|quota| quota.as_str())),
    );

    ops_refused: IntCounterVec = counters_from(
        "rookery_ops_refused_total",
        "Requests to the operators' listener that were refused: for their token, its classes, their origin, or while the store is away.",
        "reason",
        OpsRefusal::LABELS,
    );
    pub audit_waiting: IntGauge = gauge("rookery_audit_waiting", "Writes of the audit log that wait for the database. A request has two.");
    pub audit_dropped: IntCounter = counter(
        "rookery_audit_dropped_total",
        "Writes of the audit log that were given up. The node's log has their entries.",
    );

    store_seconds: HistogramVec = histograms(
        "rookery_store_seconds",
        "Time of one operation of the store, waiting included.",
        TRIP_SECONDS,
        "operation",
    );
    pub store_up: IntGauge = gauge("rookery_store_up", "1 while the database answers.");
    store_fault: IntGaugeVec = gauges_from("rookery_store_fault", "1 for the cause why the node cannot write.", "cause", STORE_FAULTS);
    pub store_down_here: IntGauge = gauge("rookery_store_down_here", "1 while the node is not ready, because it cannot write and other nodes can.");
    pub store_writes_lost: IntCounter = counter(
        "rookery_store_writes_lost_total",
        "Times that the node has found the database behind what it had acknowledged.",
    );
    pub store_split: IntGauge = gauge("rookery_store_split", "1 while the node refuses to write, because PostgreSQL has two primaries.");
    pub store_relayed: IntCounter = counter("rookery_store_relayed_total", "Operations that a node nearer to the database has run for this one.");
    pub clock_difference_s: IntGauge = gauge(
        "rookery_clock_difference_seconds",
        "How far the wall clock of another node is from this one's, in whole seconds, of the one that is farthest off.",
    );
    store_refused: IntCounter = counter("rookery_store_refused_total", "Operations refused because the store's queue was full.");
    store_clock_steps: IntCounter = counter(
        "rookery_store_clock_steps_total",
        "Times that the database's clock stepped against the node's own.",
    );
    trace_exports_failed: IntCounter = counter("rookery_trace_exports_failed_total", "Batches of spans that the collector did not take.");
}

/// The metrics of one module's matches. Looked up once when a match starts; cheap to clone and to update on every event.
#[derive(Debug, Clone)]
pub struct ModuleMetrics {
    pub owned: IntGauge,
    pub backed_up: IntGauge,
    pub events: IntCounter,
    pub event_seconds: Histogram,
    pub undo_seconds: Histogram,
    pub ticks_late: IntCounter,
    pub ticks_skipped: IntCounter,
    pub tick_late_seconds: Histogram,
    pub rest_seconds: Histogram,
    pub log_dropped: IntCounter,
    pub paced_inputs: IntCounter,
    pub paced_wait_seconds: Counter,
    pub paced_missed: IntCounter,
    pub sent_to_slow: IntCounter,
    pub players_slowed: IntCounter,
    pub players_removed: IntCounter,
    pub mail_refused: IntCounter,
    traps: [IntCounter; TrapKind::ALL.len()],
}

impl ModuleMetrics {
    pub fn trapped(&self, kind: TrapKind) {
        let index = TrapKind::ALL.iter().position(|known| *known == kind);
        self.traps[index.expect("ALL holds every kind")].inc();
    }

    /// Counts one finished call of match logic.
    #[cfg(test)]
    fn event(&self, took: Duration) {
        self.events.inc();
        self.event_seconds.observe(took.as_secs_f64());
    }
}

/// The metrics of one configured queue.
#[derive(Debug, Clone)]
pub struct QueueMetrics {
    pub tickets: IntGauge,
    pub wait_seconds: Histogram,
    pub rtt_seconds: Histogram,
    pub backfilled: IntCounter,
    pub backfills_failed: IntCounter,
}

impl Metrics {
    /// Registers a callback that runs before every scrape, for gauges that are read instead of counted. It must not block.
    pub fn on_collect(&self, collect: impl Fn(&Metrics) + Send + Sync + 'static) {
        self.collect.lock().push(Box::new(collect));
    }

    /// The gauge of sessions whose frames take datagrams.
    pub fn sessions_on_datagrams(&self) -> IntGauge {
        self.sessions_by_transport.with_label_values(&["datagrams"])
    }

    /// Sets the number of sessions. Those that are not on datagrams are on their WebSocket.
    pub fn set_sessions(&self, count: i64) {
        self.sessions.set(count);
        let on_sockets = (count - self.sessions_on_datagrams().get()).max(0);
        self.sessions_by_transport
            .with_label_values(&["websocket"])
            .set(on_sockets);
    }

    /// The counter of frames from clients.
    pub fn client_messages_in(&self) -> &IntCounter {
        &self.client_messages[0]
    }

    /// The counter of frames to clients.
    pub fn client_messages_out(&self) -> &IntCounter {
        &self.client_messages[1]
    }

    pub fn mod_quota_reached(&self, quota: Quota) {
        self.mod_quotas_reached.with_label_values(&[quota.as_str()]).inc();
    }

    /// The metrics of one module's matches. The first call creates their series.
    pub fn module(&self, module: &str) -> ModuleMetrics {
        let module = modules::label(module);
        for kind in TroubleKind::ALL {
            self.match_troubled(module, kind, 0);
        }
        let role = |role| self.matches.with_label_values(&[module, role]);
        ModuleMetrics {
            owned: role(ROLES[0]),
            backed_up: role(ROLES[1]),
            events: self.match_events.with_label_values(&[module]),
            event_seconds: self.match_event_seconds.with_label_values(&[module]),
            undo_seconds: self.match_undo_seconds.with_label_values(&[module]),
            ticks_late: self.match_tick_late.with_label_values(&[module]),
            ticks_skipped: self.match_ticks_skipped.with_label_values(&[module]),
            tick_late_seconds: self.match_tick_late_seconds.with_label_values(&[module]),
            rest_seconds: self.match_rest_seconds.with_label_values(&[module]),
            paced_inputs: self.match_paced_inputs.with_label_values(&[module]),
            paced_wait_seconds: self.match_paced_wait.with_label_values(&[module]),
            paced_missed: self.match_paced_missed.with_label_values(&[module]),
            sent_to_slow: self.match_sent_to_slow.with_label_values(&[module]),
            players_slowed: self.match_players_slowed.with_label_values(&[module]),
            players_removed: self.match_players_removed.with_label_values(&[module]),
            mail_refused: self.match_mail_refused.with_label_values(&[module]),
            log_dropped: self.match_log_dropped.with_label_values(&[module]),
            traps: TrapKind::ALL.map(|kind| self.match_traps.with_label_values(&[module, kind.as_str()])),
        }
    }

    pub fn match_troubled(&self, module: &str, kind: TroubleKind, count: u64) {
        self.match_trouble
            .with_label_values(&[modules::label(module), kind.as_str()])
            .inc_by(count);
    }

    /// Removes the series of a queue that no longer exists.
    pub fn forget_queue(&self, queue: &str) {
        // An error means that the series is gone already.
        let _ = self.tickets.remove_label_values(&[queue]);
        let _ = self.ticket_wait_seconds.remove_label_values(&[queue]);
        let _ = self.ticket_rtt_seconds.remove_label_values(&[queue]);
        let _ = self.tickets_backfilled.remove_label_values(&[queue]);
        let _ = self.backfills_failed.remove_label_values(&[queue]);
    }

    /// The metrics of one queue. The first call creates their series.
    pub fn queue(&self, queue: &str) -> QueueMetrics {
        QueueMetrics {
            tickets: self.tickets.with_label_values(&[queue]),
            wait_seconds: self.ticket_wait_seconds.with_label_values(&[queue]),
            rtt_seconds: self.ticket_rtt_seconds.with_label_values(&[queue]),
            backfilled: self.tickets_backfilled.with_label_values(&[queue]),
            backfills_failed: self.backfills_failed.with_label_values(&[queue]),
        }
    }

    /// The counter of requests that this class of rate limits refused.
    pub fn rate_limited(&self, class: RateClass) -> IntCounter {
        self.rate_limited.with_label_values(&[class.label()])
    }

    pub(crate) fn player_limited(&self, limit: ShareLimit) {
        self.player_limited.with_label_values(&[limit.label()]).inc();
    }

    pub(crate) fn player_paused(&self, what: SharePause) {
        self.player_paused.with_label_values(&[what.label()]).inc();
    }

    pub fn session_resumed(&self, from: ResumedFrom) {
        self.sessions_resumed.with_label_values(&[from.label()]).inc();
    }

    pub fn match_upgraded(&self, outcome: UpgradeOutcome) {
        self.match_upgrades.with_label_values(&[outcome.label()]).inc();
    }

    pub fn committed(&self, outcome: CommitOutcome) {
        self.commits.with_label_values(&[outcome.label()]).inc();
    }

    pub fn function_called(&self, outcome: CallOutcome) {
        self.function_calls.with_label_values(&[outcome.label()]).inc();
    }

    pub fn join_gate_answered(&self, outcome: GateOutcome) {
        self.join_gate_calls.with_label_values(&[outcome.label()]).inc();
    }

    pub fn match_moved(&self, reason: MoveReason) {
        self.matches_moved.with_label_values(&[reason.label()]).inc();
    }

    pub fn release_activation(&self, outcome: ReleaseOutcome) {
        self.release_activations.with_label_values(&[outcome.label()]).inc();
    }

    pub fn publishing(&self, outcome: Publishing) {
        self.publications.with_label_values(&[outcome.label()]).inc();
    }

    pub fn leaderboard_read(&self, view: BoardView) {
        self.leaderboard_reads.with_label_values(&[view.label()]).inc();
    }

    pub fn scores_removed(&self, reason: ScoreRemoval, count: u64) {
        self.scores_removed.with_label_values(&[reason.label()]).inc_by(count);
    }

    pub fn module_fault(&self, fault: ModuleFault) {
        self.module_faults.with_label_values(&[fault.label()]).inc();
    }

    pub fn module_compiled(&self, work: ModuleWork, took: Duration) {
        let seconds = self.module_compile_seconds.with_label_values(&[work.label()]);
        seconds.observe(took.as_secs_f64());
    }

    pub fn match_saved(&self, outcome: SaveOutcome) {
        self.match_saves.with_label_values(&[outcome.label()]).inc();
    }

    pub fn count_parkings(&self, outcome: ParkingOutcome, matches: u64) {
        self.match_parkings
            .with_label_values(&[outcome.label()])
            .inc_by(matches);
    }

    pub fn count_sleep(&self, outcome: SleepOutcome) {
        self.match_sleeps.with_label_values(&[outcome.label()]).inc();
    }

    pub fn match_paused(&self, reason: PauseReason, pause: Duration) {
        self.match_pause_seconds
            .with_label_values(&[reason.label()])
            .observe(pause.as_secs_f64());
    }

    /// Creates the series of all store operations at 0, so that they exist before their first use.
    pub fn store_operations(&self, operations: &[&'static str]) {
        for operation in operations {
            self.store_seconds.with_label_values(&[operation]);
        }
    }

    /// Counts a finished operation of the store, whether it succeeded or not.
    pub fn store_operation(&self, operation: &'static str, took: Duration) {
        self.store_seconds
            .with_label_values(&[operation])
            .observe(took.as_secs_f64());
    }

    /// Counts an attempt of a job.
    pub fn job_attempt(&self, outcome: JobOutcome) {
        self.job_attempts.with_label_values(&[outcome.label()]).inc();
    }

    /// The attempts of webhooks to a configured endpoint that had this outcome. The first call creates the endpoint's series.
    pub fn webhook_attempts(&self, endpoint: &str, outcome: JobOutcome) -> IntCounter {
        for label in JobOutcome::LABELS {
            self.webhook_attempts.with_label_values(&[endpoint, label]);
        }
        self.webhook_attempts.with_label_values(&[endpoint, outcome.label()])
    }

    /// The failed calls of a published module's functions. The first call creates its series.
    pub fn function_failures(&self, module: &str) -> IntCounter {
        self.function_failures.with_label_values(&[modules::label(module)])
    }

    /// Counts a request or webhook to an endpoint.
    pub fn endpoint_request(&self, outcome: EndpointOutcome) {
        self.endpoint_requests.with_label_values(&[outcome.label()]).inc();
    }

    /// Counts a request that the operators' listener has refused.
    pub fn ops_refused(&self, reason: OpsRefusal) {
        self.ops_refused.with_label_values(&[reason.label()]).inc();
    }

    /// Counts an event of an account's password.
    pub fn password_event(&self, event: PasswordEvent) {
        self.password_events.with_label_values(&[event.label()]).inc();
    }

    /// Counts a check of a player's proof with a sign-in provider.
    pub fn provider_check(&self, kind: ProviderKind, outcome: ProviderOutcome) {
        self.provider_checks
            .with_label_values(&[kind.as_str(), outcome.label()])
            .inc();
    }

    /// Counts an attempt to revoke a provider's token.
    pub fn provider_revocation(&self, outcome: JobOutcome) {
        self.provider_revocations.with_label_values(&[outcome.label()]).inc();
    }

    /// Counts a public read.
    pub fn public_read(&self, outcome: ReadOutcome) {
        self.public_reads.with_label_values(&[outcome.label()]).inc();
    }

    /// Counts a request to a hook.
    pub fn hook_request(&self, outcome: HookOutcome) {
        self.hook_requests.with_label_values(&[outcome.label()]).inc();
    }

    /// Counts a compression of a page's file.
    pub fn page_compression(&self, outcome: CompressionOutcome) {
        self.page_compressions.with_label_values(&[outcome.label()]).inc();
    }

    /// The counter of directory look-ups, by whether the directory knew the match.
    pub fn directory_lookup(&self, known: bool) -> IntCounter {
        self.directory_lookups
            .with_label_values(&[if known { "hit" } else { "miss" }])
    }

    /// Updates the directory's metrics from its statistics.
    pub fn directory(&self, stats: &DirectoryStats) {
        self.directory_entries.set(stats.kept as i64);
        raise_to(&self.directory_refused, stats.refused_total);
        raise_to(&self.directory_expired, stats.expired_total);
        raise_to(
            &self.directory_repairs.with_label_values(&["matches"]),
            stats.repaired_total,
        );
        raise_to(
            &self.directory_forwards.with_label_values(&["matches"]),
            stats.forwarded_total,
        );
    }

    /// Updates the CPU counter to the total processor time that the process has used.
    pub fn cpu_used(&self, used: Duration) {
        let more = used.as_secs_f64() - self.cpu_seconds.get();
        self.cpu_seconds.inc_by(more.max(0.0));
    }

    /// Updates the counter of span batches that the trace collector did not accept to this total.
    pub fn trace_failures(&self, counted: u64) {
        raise_to(&self.trace_exports_failed, counted);
    }

    /// Updates the counter of operations refused by the store's full queue to this total since the node started.
    pub fn store_refusals(&self, counted: u64) {
        raise_to(&self.store_refused, counted);
    }

    /// Sets the cause why the node cannot write, if there is one.
    pub fn store_fault(&self, cause: Option<&'static str>) {
        set_states(
            &self.store_fault,
            STORE_FAULTS,
            &cause.map(|cause| (cause, 1)).into_iter().collect(),
        );
    }

    /// Updates the counter of jumps of the database's clock to this total since the node started.
    pub fn store_clock_steps(&self, counted: u64) {
        raise_to(&self.store_clock_steps, counted);
    }

    /// Sets how many zones are in each state.
    pub fn zones(&self, by_state: &BTreeMap<&'static str, u64>) {
        set_states(&self.zones, ZONE_STATES, by_state);
    }

    /// The present values of these counters and gauges, each summed over its labels.
    pub fn totals<const N: usize>(&self, names: [&str; N]) -> [f64; N] {
        for collect in self.collect.lock().iter() {
            collect(self);
        }
        let gathered = self.registry.gather();
        names.map(|name| {
            let family = gathered.iter().filter(|family| family.name() == name);
            let samples = family.flat_map(|family| family.get_metric());
            samples.fold(0.0, |sum, sample| {
                sum + sample.get_counter().get_value() + sample.get_gauge().get_value()
            })
        })
    }

    /// The Prometheus text format, including families without samples.
    pub fn render(&self) -> String {
        for collect in self.collect.lock().iter() {
            collect(self);
        }
        let gathered = self.registry.gather();
        let mut text = Vec::with_capacity(32 * 1024);
        TextEncoder::new()
            .encode(&gathered, &mut text)
            .expect("a vector takes everything that is written");
        let mut text = String::from_utf8(text).expect("names, labels and numbers are text");
        let with_samples: Vec<&str> = gathered.iter().map(|family| family.name()).collect();
        for (desc, kind) in &self.families {
            if !with_samples.contains(&desc.fq_name.as_str()) {
                let (name, help) = (&desc.fq_name, &desc.help);
                writeln!(text, "# HELP {name} {help}\n# TYPE {name} {kind}").expect("a string takes everything");
            }
        }
        text
    }
}

/// Raises a counter to a total that is counted elsewhere. It never decreases, even if two scrapes run at once.
fn raise_to(counter: &IntCounter, counted: u64) {
    counter.inc_by(counted.saturating_sub(counter.get()));
}

fn set_states(family: &IntGaugeVec, states: &[&str], counts: &BTreeMap<&'static str, u64>) {
    for state in states {
        let count = counts.get(state).copied().unwrap_or_default();
        family.with_label_values(&[state]).set(as_gauge(count));
    }
}

fn as_gauge(count: u64) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod reference;
#[cfg(test)]
mod tests;
