//! Lets a node with high latency to the database (a far node) have a near node run whole operations for it. `rookery_cluster::relay`
//! transports the requests.
//!
//! A method is relayed if it has the attribute `#[near]` and is named in the list below. Every transaction has the attribute, so that no
//! lock is held across slow round trips. So do the reads that players wait for, which would otherwise queue for a far node's few
//! connections. Operations on leases and witnesses are not relayed, because they must prove that this node itself reaches the database. An
//! operation that is too large for one message between nodes also uses the node's own connections, as all operations do while no node is
//! near.

pub(crate) mod carrier;

use std::sync::{Arc, Weak};
use std::time::Instant;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use rookery_base::share::{Lane, lane};
use rookery_database::gate::is_inspecting;
use rookery_protocol::peer;
use serde::{Deserialize, Serialize};

pub use self::carrier::{Asking, Carrier};
use crate::{Store, StoreError};

/// A future for the encoded result of an operation that this node runs for another node. It yields `None` if the request cannot be decoded.
pub type Serving<'a> = BoxFuture<'a, Option<Bytes>>;

/// The operations after which the caller would call [`Store::note_notable_write`]. When they are relayed, the node that runs them calls it
/// instead, because its commit counters are the ones that advance.
const NOTABLE: [&str; 6] = [
    "begin_erasure",
    "impose",
    "lift",
    "revoke_family",
    "write_audit",
    "write_password",
];

tokio::task_local! {
    static HERE: ();
}

/// Runs `work` so that its store operations use this node's own connections, and are never relayed to another node.
pub fn here<F: Future>(work: F) -> impl Future<Output = F::Output> {
    HERE.scope((), work)
}

/// Decodes the arguments or the result of a store operation that is relayed between nodes.
pub fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, StoreError> {
    peer::decode_borrowed(bytes)
        .map_err(|error| StoreError::away(&format!("has answered through a node in an unknown way: {error}")))
}

impl Store {
    /// Sets the transport that relays operations to a node closer to the database. Only the first call has an effect.
    pub fn relay_by(&self, carrier: Weak<dyn Carrier>) {
        self.inner.carrier.get_or_init(|| carrier);
    }

    /// Whether this task's store operations are relayed to a node closer to the database.
    pub fn is_relayed(&self) -> bool {
        self.carrier().is_some()
    }

    /// Relays an operation to a node closer to the database. `None` if there is no such node.
    pub fn hand_over(&self, operation: &'static str, arguments: &impl Serialize) -> Option<Asking> {
        Some(self.observed(self.carrier()?.carry(operation, peer::encode(arguments))))
    }

    /// Runs an operation that a node farther from the database has relayed to this one.
    pub fn serve_relayed<'a>(&'a self, operation: &str, arguments: &'a [u8]) -> Serving<'a> {
        match SERVED
            .iter()
            .find(|(name, _)| name.strip_suffix("_served") == Some(operation))
        {
            Some((_, serve)) => {
                let is_notable = NOTABLE.contains(&operation);
                Box::pin(async move {
                    let answer = here(serve(self, arguments)).await;
                    if is_notable {
                        self.note_notable_write();
                    }
                    answer
                })
            }
            None => Box::pin(std::future::ready(None)),
        }
    }

    fn carrier(&self) -> Option<Arc<dyn Carrier>> {
        let stays = || HERE.try_with(|()| ()).is_ok() || lane() == Lane::Lease || is_inspecting();
        self.inner
            .carrier
            .get()?
            .upgrade()
            .filter(|carrier| carrier.has_route() && !stays())
    }

    fn observed(&self, asking: Asking) -> Asking {
        let (observe, asked) = (self.inner.observe.clone(), Instant::now());
        Box::pin(async move {
            let answer = asking.await;
            observe.inspect(|observe| observe("relayed", asked.elapsed()));
            answer
        })
    }
}

type Served = for<'a> fn(&'a Store, &'a [u8]) -> Serving<'a>;

/// Builds the table of methods that other nodes may relay to this one. The compiler reports an unlisted `#[near]` method as unused.
macro_rules! served {
    ($($method:ident)*) => {
        const SERVED: &[(&str, Served)] = &[$((stringify!($method), Store::$method)),*];
    };
}

served! {
    add_recording_mark_served match_ids_between_served prolong_recording_served recording_marks_served
    activate_release_served put_chunks_served remove_chunks_served remove_released_module_served remove_releases_served want_chunks_served
    add_boards_served add_operator_served append_line_served append_log_rows_served append_recordings_served apply_effects_served
    are_apart_served ban_of_served barred_among_served begin_erasure_served board_scores_served claim_account_served
    claim_backfill_served claim_tickets_served clear_board_served clear_quick_key_served counter_values_served create_match_served
    create_party_served declare_schedules_served delete_job_served delete_jobs_served delete_provider_token_served
    delete_void_recordings_served dissolve_dead_pairs_except_served empty_records_served erase_for_served expire_guest_served
    expire_invitations_served expire_recordings_served find_board_served find_credential_served find_party_served fold_moves_served
    forget_board_served forget_effects_served forget_node_served forget_tickets_served friends_of_served get_match_served impose_served
    join_party_served join_queue_served keep_provider_token_served keep_recording_served key_names_served kick_from_party_served
    leave_party_served leave_queue_served lift_served lines_before_served link_credential_on_served list_groups_served list_records_served
    lose_abandoned_served lose_matches_of_served lose_missing_served lose_unleased_except_served mark_read_served members_of_served
    miss_players_served move_module_head_with_served move_provider_key_served namesakes_served notifications_of_served notify_served
    open_account_served open_gated_account_served page_around_served page_from_served parties_of_served pin_to_image_served
    player_names_served put_module_with_served raise_channels_served raise_inboxes_served read_counters_served read_group_served
    read_inboxes_served read_match_served read_matches_served read_numbered_served read_player_served read_receipt_served
    read_sign_ins_served read_value_served reassign_starting_served relate_served relations_of_served remove_module_served
    remove_of_owner_served remove_operator_served rename_player_served rename_without_change_served replace_answer_served
    replace_token_served retake_match_served retry_job_served retry_jobs_served revoke_family_served rewrite_access_served
    rewrite_revocations_served rewrite_sign_ins_served rotate_served save_matches_served scan_values_served
    see_party_members_served see_players_served see_tickets_served set_running_served settle_ban_served settle_due_bans_served
    settle_scores_served start_family_on_served step_schedule_served submit_commits_served swap_owner_served
    sweep_audit_served sweep_board_served sweep_commit_keys_served sweep_content_served sweep_effects_served sweep_images_served
    sweep_inboxes_served sweep_jobs_served sweep_ledger_served sweep_lines_served sweep_matches_served sweep_nodes_served
    sweep_old_tickets_served sweep_parties_served sweep_relations_served sweep_tickets_after_pause_served
    sweep_tokens_served
    take_over_unleased_served tickets_of_served turn_jobs_served unlink_credentials_on_served use_tickets_served view_channel_served
    write_audit_served write_claim_served write_content_served write_off_served write_pin_served write_players_served
    change_mod_served change_modder_served erase_mod_rows_served join_mods_served joined_among_served put_mod_served remove_mod_versions_served
    add_reset_code_served password_of_served reset_code_holder_served rewrite_mute_served rewrite_password_served write_password_served
    discard_parked_served park_matches_served
    count_sleepers_of_served note_wake_failure_served played_matches_served read_sleepers_served sleep_matches_served
    read_sleeper_state_served reincarnate_sleeper_served rouse_sleepers_of_served
    matches_awaiting_served owe_upgrade_served settle_upgrade_served write_sleeper_upgrade_served
    write_release_served write_swaps_served write_value_served
}
