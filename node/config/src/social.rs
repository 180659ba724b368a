//! The keys for friends, blocks, groups and notifications.

use std::time::Duration;

use super::setting::{section, words};

section! {
    /// Friends, blocks, groups and notifications. Give all nodes the same values: each applies its own. Lowering a limit removes nothing.
    SocialSection {
        /// Friends of one player, counting the invitations that they have sent. Keep it within `limits.presence_watches`.
        friends: u32 = 1_000,
        /// Players whom one player may block. Raise it if players run into it.
        blocks: u32 = 1_000,
        /// Groups that one player may be in, counting those that they have asked to join. Set it to 1 for clans.
        groups: u32 = 100,
        /// Who may create, join, leave and change groups: `clients`, or `server` (modules only). Set `server` if your functions have the
        /// rules of your clans.
        group_changes: GroupChanges = GroupChanges::Clients,
        /// Notifications that are kept for one player, read or not; a new one replaces the oldest. Lower it to spare the database.
        notifications: u32 = 1_000,
        /// How long a notification is kept, read or not. Raise it if players who return after months shall find theirs.
        notifications_for: Duration = Duration::from_secs(30 * 86_400),
    }
}

words! {
    /// Who may change groups.
    GroupChanges {
        Clients = "clients",
        Server = "server",
    }
}
