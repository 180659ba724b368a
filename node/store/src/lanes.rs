//! Assigns database operations to priority classes. Operations on match ownership and leader leases never wait behind a player's requests,
//! whoever caused them.

use rookery_base::share::Lane;

pub(crate) fn lane_of(operation: &str) -> Lane {
    match operation {
        "acquire_lease" | "release_lease" | "register_node" | "release_node" | "set_running" | "finish_match"
        | "pin_match" | "swap_owner" | "take_over" | "reassign_matches" | "lose_matches" | "count_unleased" => {
            Lane::Ownership
        }
        _ => Lane::Ordinary,
    }
}
