//! How many clients fit into this process's limit of open files, each socket being one.

use rookery_platform::process::{open_files_max, raise_open_files_max};

/// Files that are not clients: connections of operators and to the database, listeners, and modules and recordings
/// being read or written. They are reserved, so that a node that is full of clients still answers its operators.
const RESERVED: u64 = 256;

pub(super) const TOO_FEW: &str = "fewer clients can connect than limits.connections";
pub(super) const REMEDY: &str =
    "raise the hard limit of open files (LimitNOFILE= of systemd, `ulimits` of a container, `ulimit -Hn`)";

/// Raises the soft limit to the hard one.
pub(super) fn raise() {
    if let Err(error) = raise_open_files_max() {
        tracing::warn!(%error, "the limit of open files cannot be raised");
    }
}

/// How many clients this process can accept, of the `wanted` number that is configured.
pub(super) fn clients(wanted: u32) -> usize {
    let open_files = open_files_max();
    let room = room(open_files);
    if room < u64::from(wanted) {
        tracing::warn!(
            clients = room,
            open_files,
            limits.connections = wanted,
            "{TOO_FEW}: {REMEDY}"
        );
    }
    usize::try_from(room.min(u64::from(wanted))).unwrap_or(usize::MAX)
}

/// How many clients fit into this process.
pub(super) fn room_now() -> u64 {
    room(open_files_max())
}

/// How many clients fit within a limit of `open_files`. If the limit is small, half of it is reserved for other files.
fn room(open_files: Option<u64>) -> u64 {
    open_files.map_or(u64::MAX, |files| files - RESERVED.min(files / 2))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_leave_room_for_operators_and_the_database() {
        assert_eq!(room(None), u64::MAX);
        assert_eq!(room(Some(100_256)), 100_000);
        assert_eq!(room(Some(1_024)), 768);
        assert_eq!(room(Some(256)), 128);
    }
}
