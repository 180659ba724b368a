//! The refresh intervals and time-to-live values of the directory's entries and watches.

use std::time::Duration;

/// How often a holder confirms its entries to each replica.
pub(super) const REFRESH: Duration = Duration::from_secs(8);

/// An entry that was not confirmed for this long is dropped: three refreshes, of which two may be lost.
pub(super) const ENTRY_TTL: Duration = Duration::from_secs(25);

/// How long an entry that another node forwarded is kept. By then the nodes agree on the replicas, and its holder has sent it directly.
pub(super) const FORWARDED_FOR: Duration = Duration::from_secs(10);

/// How often a watcher renews its watches.
pub(super) const WATCH_REFRESH: Duration = Duration::from_secs(30);

/// A watch that was not renewed for this long is dropped.
pub(super) const WATCH_TTL: Duration = Duration::from_secs(75);

/// How long the answer of a key's former replica stays valid, since the new replica may not have the entry yet.
pub(super) const FORMER_REPLICA_FOR: Duration = Duration::from_secs(5);
