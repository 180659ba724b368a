//! One stream from a match to one gateway: which seats it serves, what was sent last, and what waits for the next
//! frame.
//!
//! Pure. Invariant: every frame names in `prev` the highest `seq` that was sent in this stream before it, and an output
//! is in the stream if and only if one of the stream's seats is in its audience. All other items (acknowledgements,
//! answers) are cumulative, or the gateway asks for them again, so they may be lost with a frame.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use rookery_protocol::client::Role;
use rookery_protocol::output::Output;
use rookery_protocol::peer::{DownFrame, HandedSeat, HandedStream, Item, MatchHead, Over};
use rookery_protocol::{MatchId, NodeLife, Seat};
use rookery_runtime::matches::machine::Step;
use rookery_state::Replica;
use rookery_state::inputs::InputSchema;

/// The most bytes of synced-state steps in a frame. Beyond that a snapshot is sent, so that the frame fits into a message between nodes.
const STEP_BYTES_MAX: usize = 1 << 20;

/// A seat in a stream.
#[derive(Debug, Clone, PartialEq, Eq)]
struct StreamSeat {
    role: Role,
    /// The request id of the join that added the seat to this stream, so that a repeated join is recognized.
    req: u64,
    /// When the seat's client asked for it, in the room's time. `None` if it asked a previous owner.
    asked_ms: Option<u64>,
    /// The last `seq` before the seat was added. A gateway that has no more than this does not know yet that the player
    /// is seated.
    since: u64,
    /// Set when the player has left: the seat still gets its outputs up to this `seq`, until the gateway has confirmed
    /// them.
    left_at: Option<u64>,
    /// The number of the last applied input of a seat whose player has left. It is acknowledged again if the acknowledgement was lost.
    left_n: u64,
    /// Set if the client was in the match before. The answer to its join then includes the outputs that it missed after this `seq`.
    resumed_from: Option<u64>,
}

/// The owner's end of the output stream from one match to one gateway.
#[derive(Debug)]
pub struct Stream {
    gateway: NodeLife,
    number: u64,
    seats: BTreeMap<Seat, StreamSeat>,
    /// The highest `seq` handed to the transport.
    sent: u64,
    /// The highest `seq` that the gateway has confirmed.
    confirmed: u64,
    /// The highest `seq` among `items`; `sent` if there is none.
    collected: u64,
    items: Vec<Item>,
    acks: Vec<(Seat, u64, u64)>,
    /// Results of single inputs, which must come before the acknowledgement that covers them.
    before_acks: Vec<Item>,
    /// The input rates to advise to seats' clients, in thousandths. They are sent with the next frame.
    paces: Vec<(Seat, u16)>,
    head_due: bool,
    /// A frame is due even if it is empty, so that the gateway can compare `prev` with what it has.
    check_due: bool,
    /// The transport refused a frame: nothing is sent until it has room again.
    stalled: bool,
    /// Whether the stream's seats have changed since they were last sent to the backup.
    is_changed: bool,
    /// The `seq` of the synced state that the gateway has after the waiting items; none if it may have missed a step.
    state_seq: Option<u64>,
    /// The size of the steps among `items`.
    step_bytes: usize,
}

/// The overhead counted for each message that a gateway sends, in addition to its bytes.
const MESSAGE_WEIGHT: usize = 128;

impl Stream {
    /// About how many bytes the gateway sends to players for a frame of this stream.
    pub(crate) fn weight(&self, frame: &DownFrame) -> u64 {
        use rookery_protocol::output::{Audience, Body};
        let of_item = |item: &Item| match item {
            Item::Output(output) => {
                let receivers = match &output.audience {
                    Audience::One(_) => 1,
                    Audience::Some(seats) => seats.len().min(self.seats.len()),
                    Audience::Everyone | Audience::Players | Audience::Spectators | Audience::Except(_) => {
                        self.seats.len()
                    }
                };
                let bytes = match &output.body {
                    Body::Data { data } => data.len(),
                    Body::Published { key, data } => key.len() + data.as_ref().map_or(0, bytes::Bytes::len),
                    Body::Players { .. } | Body::Kicked { .. } | Body::Transferring | Body::Joined(_) => {
                        rookery_protocol::peer::encode(&output.body).len()
                    }
                };
                (bytes + MESSAGE_WEIGHT) * receivers
            }
            Item::Step(bytes) => bytes.len() * self.seats.len(),
            Item::Snapshot(bytes) => bytes.len(),
            _ => 0,
        };
        frame.items.iter().map(of_item).sum::<usize>() as u64
    }

    /// A new stream, without seats.
    pub(crate) fn new(gateway: NodeLife, number: u64) -> Self {
        Self {
            gateway,
            number,
            seats: BTreeMap::new(),
            sent: 0,
            confirmed: 0,
            collected: 0,
            items: Vec::new(),
            acks: Vec::new(),
            before_acks: Vec::new(),
            paces: Vec::new(),
            head_due: true,
            check_due: false,
            stalled: false,
            is_changed: true,
            state_seq: None,
            step_bytes: 0,
        }
    }

    /// Continues the stream of a previous owner, from what the gateway has confirmed. Missing outputs are resent from the match's ring
    /// buffer.
    pub(crate) fn handed(handed: HandedStream) -> Self {
        let seats = handed.seats.into_iter().map(|seat| {
            let HandedSeat {
                seat,
                role,
                req,
                since,
                left_at,
                left_n,
                resumed_from,
            } = seat;
            let state = StreamSeat {
                role,
                req,
                asked_ms: None,
                since,
                left_at,
                left_n,
                resumed_from,
            };
            (seat, state)
        });
        Self {
            seats: seats.collect(),
            sent: handed.confirmed,
            confirmed: handed.confirmed,
            collected: handed.confirmed,
            ..Self::new(handed.gateway, handed.number)
        }
    }

    /// Continues a previous owner's stream from a replica, after `last`, the highest `seq` in it. The first frame shows the gateway whether
    /// it has missed anything, and it then asks for that.
    pub(crate) fn copied(handed: HandedStream, last: u64) -> Self {
        Self {
            sent: last,
            collected: last,
            check_due: true,
            ..Self::handed(handed)
        }
    }

    /// Counts an output as sent by the previous owner.
    pub(crate) fn pass(&mut self, output: &Output) {
        if self.includes(output) {
            (self.sent, self.collected) = (output.seq, output.seq);
        }
    }

    /// The highest `seq` in the stream; none while it is stalled, and collects nothing.
    pub(crate) fn last(&self) -> Option<u64> {
        (!self.stalled).then_some(self.collected)
    }

    /// Whether the seats have changed since the last call.
    pub(crate) fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.is_changed)
    }

    /// Whether the stream has nothing to send to its gateway, and no change to send to the backup.
    pub(crate) fn is_quiet(&self, state: Option<&Replica>) -> bool {
        let lacks_state = state.is_some_and(|state| self.lacks(state));
        !self.has_frame() && !lacks_state && !self.is_changed
    }

    /// Exports the stream's state for the match's next owner.
    pub(crate) fn hand_over(&self) -> HandedStream {
        let seats = self.seats.iter().map(|(seat, state)| HandedSeat {
            seat: *seat,
            role: state.role,
            req: state.req,
            since: state.since,
            left_at: state.left_at,
            left_n: state.left_n,
            resumed_from: state.resumed_from,
        });
        HandedStream {
            gateway: self.gateway.clone(),
            number: self.number,
            confirmed: self.confirmed,
            seats: seats.collect(),
        }
    }

    pub(crate) fn gateway(&self) -> &NodeLife {
        &self.gateway
    }

    pub(crate) fn number(&self) -> u64 {
        self.number
    }

    pub(crate) fn is_stalled(&self) -> bool {
        self.stalled
    }

    /// The seats that are present in this stream.
    pub(crate) fn seats(&self) -> impl Iterator<Item = Seat> + '_ {
        self.seats
            .iter()
            .filter(|(_, seat)| seat.left_at.is_none())
            .map(|(number, _)| *number)
    }

    pub(crate) fn has(&self, seat: Seat) -> bool {
        self.seats.get(&seat).is_some_and(|seat| seat.left_at.is_none())
    }

    /// Whether the seat was added by this join.
    pub(crate) fn has_join(&self, seat: Seat, req: u64) -> bool {
        self.seats
            .get(&seat)
            .is_some_and(|seat| seat.left_at.is_none() && seat.req == req)
    }

    /// The request id of the join that added the seat, unless the seat was added after the output `seq`.
    pub(crate) fn join_before(&self, seat: Seat, seq: u64) -> Option<u64> {
        self.seats
            .get(&seat)
            .filter(|seat| seat.since < seq)
            .map(|seat| seat.req)
    }

    /// Adds a seat: its outputs are sent in this stream from now on.
    pub(crate) fn seat(&mut self, seat: Seat, role: Role, req: u64, since: u64) {
        self.is_changed = true;
        self.seats.insert(
            seat,
            StreamSeat {
                role,
                req,
                asked_ms: None,
                since,
                left_at: None,
                left_n: 0,
                resumed_from: None,
            },
        );
    }

    /// Sets from which `seq` on the client of this seat gets what it missed, with the answer to its join.
    pub(crate) fn set_resumed_from(&mut self, seat: Seat, since: Option<u64>) {
        if let Some(seat) = self.seats.get_mut(&seat) {
            seat.resumed_from = since;
            self.is_changed = true;
        }
    }

    pub(crate) fn resumed_from(&self, seat: Seat) -> Option<u64> {
        self.seats
            .get(&seat)
            .filter(|seat| seat.left_at.is_none())?
            .resumed_from
    }

    /// Sets when the client of this seat asked for it.
    pub(crate) fn set_asked(&mut self, seat: Seat, at_ms: u64) {
        if let Some(seat) = self.seats.get_mut(&seat) {
            seat.asked_ms = Some(at_ms);
        }
    }

    /// When the client of this seat asked for it, if that is known.
    pub(crate) fn asked_ms(&self, seat: Seat) -> Option<u64> {
        self.seats.get(&seat).filter(|seat| seat.left_at.is_none())?.asked_ms
    }

    /// Whether a gateway that has everything up to `last` does not know yet that the player is seated.
    pub(crate) fn is_unannounced(&self, seat: Seat, last: u64) -> bool {
        self.seats.get(&seat).is_some_and(|seat| last <= seat.since)
    }

    /// Seats that were left and whose last outputs are not confirmed, each with its last applied input.
    pub(crate) fn departed(&self) -> impl Iterator<Item = (Seat, u64)> + '_ {
        self.seats
            .iter()
            .filter(|(_, seat)| seat.left_at.is_some())
            .map(|(number, seat)| (*number, seat.left_n))
    }

    /// Records that the player has left the seat, but must still get its outputs up to `seq`. `last_n` is their last applied input.
    pub(crate) fn mark_left(&mut self, seat: Seat, seq: u64, last_n: u64) {
        self.is_changed |= self.seats.contains_key(&seat);
        if seq <= self.confirmed || (!self.stalled && self.collected <= self.confirmed) {
            self.seats.remove(&seat);
        } else if let Some(seat) = self.seats.get_mut(&seat)
            && seat.left_at.is_none()
        {
            (seat.left_at, seat.left_n) = (Some(seq), last_n);
        }
    }

    /// Removes a seat that is served elsewhere now, or whose socket is gone: nothing more is sent to it here.
    pub(crate) fn remove(&mut self, seat: Seat) {
        self.is_changed |= self.seats.remove(&seat).is_some();
    }

    /// Whether one of the stream's seats is in the output's audience.
    pub(crate) fn includes(&self, output: &Output) -> bool {
        self.seats.iter().any(|(number, seat)| {
            seat.left_at.is_none_or(|left_at| output.seq <= left_at) && output.audience.includes(*number, seat.role)
        })
    }

    /// Adds an output if one of the seats is in its audience. Outputs come in `seq` order.
    pub(crate) fn collect(&mut self, output: &Arc<Output>) {
        if !self.stalled && self.includes(output) {
            self.collected = output.seq;
            self.items.push(Item::Output(Arc::clone(output)));
        }
    }

    /// Adds a step of the synced state, if the gateway can follow it. Otherwise [`Stream::complete_state`] adds a snapshot.
    pub(crate) fn collect_step(&mut self, step: &Step) {
        let is_followed = self.state_seq == Some(step.after) && !self.stalled && !self.seats.is_empty();
        self.state_seq = (is_followed && self.step_bytes <= STEP_BYTES_MAX).then_some(step.seq);
        if self.state_seq.is_some() {
            self.step_bytes += step.bytes.len();
            self.items.push(Item::Step(step.bytes.clone()));
        }
    }

    /// Inserts a snapshot of the synced state before all queued items, unless those already bring the gateway up to `state`. `snapshot`
    /// caches the encoded snapshot for all of the match's streams.
    pub(crate) fn complete_state(
        &mut self,
        state: &Replica,
        inputs: Option<&InputSchema>,
        snapshot: &mut Option<Bytes>,
    ) {
        if self.lacks(state) {
            self.state_seq = Some(state.seq());
            self.items.retain(|item| !matches!(item, Item::Step(_)));
            let snapshot = snapshot.get_or_insert_with(|| state.snapshot_with(inputs).into());
            self.items.insert(0, Item::Snapshot(snapshot.clone()));
        }
    }

    fn lacks(&self, state: &Replica) -> bool {
        self.state_seq != Some(state.seq()) && !self.stalled && !self.seats.is_empty()
    }

    fn has_frame(&self) -> bool {
        !self.stalled
            && (!self.items.is_empty() || !self.acks.is_empty() || !self.before_acks.is_empty() || self.check_due)
    }

    /// Makes the next frame carry the match's `MatchHead` (its module, codec and tick rate) again, because that has changed.
    pub(crate) fn renew_head(&mut self) {
        (self.head_due, self.check_due) = (true, true);
    }

    /// Adds an item that is not an output.
    pub(crate) fn item(&mut self, item: Item) {
        if !self.stalled {
            self.items.push(item);
        }
    }

    /// The position of the next item, for [`Stream::item_at`].
    pub(crate) fn place(&self) -> usize {
        self.items.len()
    }

    /// Inserts an item that is not an output at a position of [`Stream::place`].
    pub(crate) fn item_at(&mut self, place: usize, item: Item) {
        if !self.stalled {
            self.items.insert(place.min(self.items.len()), item);
        }
    }

    /// Adds the failure of an input. It is sent before all acknowledgements.
    pub(crate) fn input_failed(&mut self, item: Item) {
        if !self.stalled {
            self.before_acks.push(item);
        }
    }

    /// Adds all known input failures of a seat, oldest first, unless the next frame already has them. That check matters because a gateway
    /// resends many inputs at once.
    pub(crate) fn repeat_failures(&mut self, items: impl Iterator<Item = Item>) {
        let mut items = items.peekable();
        if !self.stalled && items.peek().is_some_and(|oldest| !self.before_acks.contains(oldest)) {
            self.before_acks.extend(items);
        }
    }

    /// Adds the end of the match, as if it were an output with this `seq`, so that a gateway that misses it asks for it
    /// again.
    pub(crate) fn finish(&mut self, over: Over, seq: u64) {
        if !self.stalled {
            self.collected = self.collected.max(seq);
            self.items.push(Item::Over(over));
        }
    }

    /// Acknowledges a seat's inputs up to `n`, all of whose results are in outputs up to `seq`. Only the newest acknowledgement of each
    /// seat is kept. It is sent before the frame's outputs.
    pub(crate) fn acknowledge(&mut self, seat: Seat, n: u64, seq: u64) {
        match self.acks.iter_mut().find(|(acked, ..)| *acked == seat) {
            Some(ack) => *ack = (seat, n, seq),
            None => self.acks.push((seat, n, seq)),
        }
    }

    /// Adds the pace at which a seat's client is to make its inputs. Only the newest of each seat is kept.
    pub(crate) fn advise(&mut self, seat: Seat, pace: u16) {
        self.paces.retain(|(advised, _)| *advised != seat);
        self.paces.push((seat, pace));
    }

    /// Forces a frame to be sent, so that the gateway can check for gaps, for example after its connection broke.
    pub(crate) fn check(&mut self) {
        self.state_seq = None;
        self.check_due = true;
    }

    /// Records that the gateway has received everything up to `seq`.
    pub(crate) fn confirm(&mut self, seq: u64) {
        self.confirmed = self.confirmed.max(seq.min(self.sent));
        let confirmed = self.confirmed;
        // The last output to a seat that was left may be lower than `left_at`, which was an output for others.
        let settled = !self.stalled && self.collected <= confirmed;
        let seats = self.seats.len();
        self.seats
            .retain(|_, seat| seat.left_at.is_none_or(|left_at| !settled && left_at > confirmed));
        self.is_changed |= self.seats.len() < seats;
    }

    /// The highest `seq` that the gateway has confirmed, or `None` if the stream has no seats. After a broken connection the gateway asks
    /// for everything above it, even outputs for other gateways. If the ring buffer had dropped those, its players would get a reset.
    pub(crate) fn received(&self) -> Option<u64> {
        (!self.seats.is_empty()).then_some(self.confirmed)
    }

    /// Whether the gateway has confirmed all that was sent.
    pub(crate) fn is_settled(&self) -> bool {
        !self.stalled && self.items.is_empty() && self.acks.is_empty() && self.confirmed >= self.sent
    }

    /// Whether the stream has no seats, and nothing left to send.
    pub(crate) fn is_idle(&self) -> bool {
        self.seats.is_empty() && self.items.is_empty() && self.acks.is_empty() && !self.check_due
    }

    /// Restarts the stream after the output `last`. Queued items are dropped, since the match's ring buffer has them. The caller must
    /// collect from that buffer next.
    pub(crate) fn rewind(&mut self, last: u64) {
        self.items.clear();
        self.state_seq = None;
        self.before_acks.clear();
        self.sent = last;
        self.collected = last;
        self.stalled = false;
        self.head_due = true;
        self.check_due = true;
    }

    /// The highest `seq` handed to the transport. A stalled stream is resent from here.
    pub(crate) fn sent(&self) -> u64 {
        self.sent
    }

    /// Skips the stream ahead to `seq`, because the outputs that the gateway missed are no longer in the ring buffer.
    pub(crate) fn reset(&mut self, seq: u64) {
        self.collected = self.collected.max(seq);
    }

    /// The next frame, if there is anything to send. If the transport refuses it, the caller must call
    /// [`Stream::refused`].
    pub(crate) fn take_frame(&mut self, match_id: MatchId, epoch: u64, head: &Arc<MatchHead>) -> Option<DownFrame> {
        if !self.has_frame() {
            return None;
        }
        let items = if self.acks.is_empty() && self.before_acks.is_empty() {
            std::mem::take(&mut self.items)
        } else {
            let mut items = Vec::with_capacity(self.before_acks.len() + self.acks.len() + self.items.len());
            items.append(&mut self.before_acks);
            items.extend(self.acks.drain(..).map(|(seat, n, seq)| Item::Ack { seat, n, seq }));
            items.append(&mut self.items);
            items
        };
        let frame = DownFrame {
            target: match_id,
            stream: self.number,
            epoch,
            prev: self.sent,
            last: self.collected,
            served: (self.head_due || self.sent == 0).then(|| self.served()),
            head: std::mem::take(&mut self.head_due).then(|| Arc::clone(head)),
            items,
            waits: None,
            paces: std::mem::take(&mut self.paces),
        };
        self.sent = self.collected;
        self.check_due = false;
        self.step_bytes = 0;
        Some(frame)
    }

    /// Lists the stream's seats for [`DownFrame::served`]. A seat reattached on the gateway's report is one without a join request.
    fn served(&self) -> Box<[(Seat, u64)]> {
        let seats = self.seats.iter();
        seats
            .map(|(number, seat)| (*number, if seat.req == 0 { seat.since } else { 0 }))
            .collect()
    }

    /// Marks the stream as stalled, because the transport was too full for the frame with this `prev`.
    pub(crate) fn refused(&mut self, prev: u64) {
        self.sent = prev;
        self.collected = prev;
        self.head_due = true;
        self.stalled = true;
    }
}

#[cfg(test)]
mod tests {
    use rookery_protocol::output::{Audience, Body};

    use super::*;

    fn output(seq: u64, audience: Audience) -> Arc<Output> {
        Arc::new(Output {
            seq,
            at_ms: 0,
            audience,
            body: Body::Kicked { reason: String::new() },
        })
    }

    fn stream() -> Stream {
        Stream::new(
            NodeLife {
                name: "a".parse().unwrap(),
                generation: 1,
            },
            1,
        )
    }

    fn frame(stream: &mut Stream) -> Option<DownFrame> {
        let head = Arc::new(MatchHead {
            keeps_seats: false,
            module: "m".into(),
            codec: rookery_protocol::client::PayloadCodec::Json,
            tick_hz: 0,
            public: true,
            synced: false,
        });
        stream.take_frame(MatchId::from_u128(1), 1, &head)
    }

    #[test]
    fn a_gateway_whose_seats_hear_little_holds_back_what_it_would_ask_for() {
        let mut stream = stream();
        assert_eq!(stream.received(), None);
        stream.seat(1, Role::Player, 1, 0);
        stream.collect(&output(3, Audience::One(1)));
        frame(&mut stream).unwrap();
        stream.confirm(3);
        stream.collect(&output(500, Audience::One(9)));
        assert_eq!(stream.received(), Some(3));
    }

    #[test]
    fn frames_name_the_seq_before_them_though_the_numbering_is_not_dense() {
        let mut stream = stream();
        stream.seat(1, Role::Player, 1, 0);
        stream.collect(&output(1, Audience::Everyone));
        stream.collect(&output(2, Audience::One(9)));
        stream.collect(&output(3, Audience::One(1)));
        let first = frame(&mut stream).unwrap();
        assert_eq!((first.prev, first.last, first.items.len()), (0, 3, 2));
        assert!(first.head.is_some());
        stream.collect(&output(7, Audience::Except(9)));
        let second = frame(&mut stream).unwrap();
        assert_eq!((second.prev, second.last), (3, 7));
        assert!(second.head.is_none());
        assert!(frame(&mut stream).is_none());
    }

    #[test]
    fn a_seat_that_left_is_owed_what_was_said_to_it_until_confirmed() {
        let mut stream = stream();
        stream.seat(1, Role::Player, 1, 0);
        stream.collect(&output(4, Audience::One(1)));
        frame(&mut stream).unwrap();
        stream.mark_left(1, 4, 0);
        assert!(!stream.has(1));
        assert!(stream.includes(&output(4, Audience::One(1))));
        assert!(!stream.includes(&output(5, Audience::Everyone)));
        assert!(!stream.is_idle());
        stream.confirm(4);
        assert!(stream.is_idle());
    }

    #[test]
    fn a_seat_that_left_is_owed_nothing_once_all_that_was_sent_is_confirmed() {
        let mut stream = stream();
        stream.seat(1, Role::Player, 1, 0);
        stream.collect(&output(4, Audience::One(1)));
        // Output 5 is the news for the others that the player left. It is not in this stream.
        stream.mark_left(1, 5, 0);
        frame(&mut stream).unwrap();
        assert!(!stream.is_idle());
        stream.confirm(4);
        assert!(stream.is_idle());
    }

    #[test]
    fn a_refused_frame_is_sent_again_from_the_ring() {
        let mut stream = stream();
        stream.seat(1, Role::Player, 1, 0);
        let said: Vec<_> = (1..=3).map(|seq| output(seq, Audience::Everyone)).collect();
        stream.collect(&said[0]);
        let refused = frame(&mut stream).unwrap();
        stream.refused(refused.prev);
        stream.collect(&said[1]);
        assert!(frame(&mut stream).is_none());
        stream.rewind(stream.sent());
        said.iter().for_each(|output| stream.collect(output));
        let again = frame(&mut stream).unwrap();
        assert_eq!((again.prev, again.last, again.items.len()), (0, 3, 3));
    }

    #[test]
    fn acknowledgements_lead_their_frame_and_the_newest_counts() {
        let mut stream = stream();
        stream.seat(1, Role::Player, 1, 0);
        stream.collect(&output(1, Audience::Everyone));
        stream.acknowledge(1, 1, 1);
        stream.acknowledge(1, 2, 1);
        let frame = frame(&mut stream).unwrap();
        assert_eq!(frame.items[0], Item::Ack { seat: 1, n: 2, seq: 1 });
        assert_eq!(frame.items.len(), 2);
    }
}
