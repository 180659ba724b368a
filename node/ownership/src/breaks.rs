//! Faults that tests plant in the machines, to see that the simulation and the search find them. Nothing is ever broken
//! outside of this crate's tests.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(not(test), allow(dead_code, reason = "only tests plant one"))]
pub(crate) enum Break {
    /// A backup accepts records from an owner that it has replaced. Breaks `one_owner_is_heard`.
    NoEpochCheck,
    /// An owner releases events before its backup has them. Breaks `cleared_is_kept`.
    ClearEarly,
    /// A third node claims matches of nodes that are merely late. Breaks `one_owner_is_heard`.
    TakeOverOnSuspicion,
    /// A backup that may own the match acknowledges although its lease is over. Breaks `one_owner_is_heard`.
    AcknowledgeWithoutLease,
    /// A node marks a match as lost merely because it gets no messages from the owner. Breaks `no_healthy_match_is_written_off`.
    VerdictWithoutWitness,
    /// A copy that waits to be rebuilt counts as a missing match. Breaks `no_healthy_match_is_written_off`.
    RetakeWhileRebuilding,
    /// The vote of one witness, instead of a majority, ends the lease of an owner and backup pair. Breaks `given_up_holds_no_lease`.
    GiveUpWithoutMajority,
    /// A backup still accepts events from the owner after it has asked the database to make it the owner. Breaks `cleared_is_kept`.
    AppendWhileExchanging,
    /// A node holds its lease for longer than the database grants it. Breaks `one_owner_is_heard`.
    HoldTooLong,
    /// A lease that had expired is counted from the database's answer, not from the request. Breaks `given_up_holds_no_lease`.
    CountFromAnswer,
}

#[cfg(test)]
thread_local! {
    static PLANTED: std::cell::Cell<Option<Break>> = const { std::cell::Cell::new(None) };
}

#[cfg(test)]
pub(crate) fn is_broken(what: Break) -> bool {
    PLANTED.get() == Some(what)
}

#[cfg(not(test))]
pub(crate) const fn is_broken(_: Break) -> bool {
    false
}

/// Runs `work` on this thread with a fault planted.
#[cfg(test)]
pub(crate) fn with<T>(what: Break, work: impl FnOnce() -> T) -> T {
    PLANTED.set(Some(what));
    let result = work();
    PLANTED.set(None);
    result
}
