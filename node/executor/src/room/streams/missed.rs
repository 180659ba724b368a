//! Adds the outputs that a reconnecting client missed to the answer to its join, if the match's ring buffer still has them.
//!
//! Pure. The answer is an ordinary output of the match, and may be resent after a loss. The missed outputs are not stored in it. They are
//! added each time it enters a stream, so that a replay does not depend on what the ring buffer held.

#![deny(clippy::disallowed_methods)]

use std::sync::Arc;

use rookery_protocol::Seat;
use rookery_protocol::output::{Body, Joined, Output};
use rookery_protocol::peer::JoinRequest;
use rookery_runtime::matches::part::HostPart;

use crate::stream::Stream;

/// The sequence number after which a rejoining client gets the outputs that it missed. `None` if it was not in the match before, or some of
/// those outputs are gone. The match logic is then asked for the full view.
pub(in crate::room) fn resumes_from(part: &HostPart, seat: Seat, request: &JoinRequest) -> Option<u64> {
    let since = request.returning?.seq;
    part.missed_since(seat, since, u64::MAX).map(|_| since)
}

/// Adds an output to a stream. If it is the answer to a rejoin, attaches the outputs that the client missed.
pub(super) fn collect(stream: &mut Stream, part: &HostPart, output: &Arc<Output>) {
    match &output.body {
        Body::Joined(joined) => match with_missed(stream, part, output, joined) {
            Some(complete) => stream.collect(&Arc::new(complete)),
            None => stream.collect(output),
        },
        Body::Data { .. }
        | Body::Published { .. }
        | Body::Players { .. }
        | Body::Kicked { .. }
        | Body::Transferring => stream.collect(output),
    }
}

fn with_missed(stream: &Stream, part: &HostPart, output: &Output, joined: &Joined) -> Option<Output> {
    let since = stream.resumed_from(joined.seat)?;
    let missed = part.missed_since(joined.seat, since, output.seq)?;
    let joined = Joined {
        missed,
        since: Some(since),
        req: Some(stream.join_before(joined.seat, output.seq).unwrap_or(0)),
        ..joined.clone()
    };
    Some(Output {
        body: Body::Joined(Arc::new(joined)),
        ..output.clone()
    })
}

/// Finds the seats whose join answer must be resent to a gateway that has the outputs up to `last`, but whose missed outputs have left the
/// ring buffer. They get the answer without those, and need a full view from the match logic.
pub(in crate::room) fn give_up_unserved(stream: &mut Stream, part: &HostPart, last: u64) -> Vec<Seat> {
    let is_unserved = |seat: &Seat| {
        let since = stream
            .resumed_from(*seat)
            .filter(|_| stream.is_unannounced(*seat, last));
        since.is_some_and(|since| part.missed_since(*seat, since, u64::MAX).is_none())
    };
    let unserved: Vec<Seat> = stream.seats().filter(is_unserved).collect();
    for seat in &unserved {
        stream.set_resumed_from(*seat, None);
    }
    unserved
}
