//! Manages the output streams from a match to its gateways, and lets a gateway catch up on what it missed.
//!
//! Pure. Invariant: a gateway has at most one stream, the one with its highest number. A gateway that reports a gap gets the missing
//! outputs from the match's ring buffer, or else its seats are reset. Steps of synced state are not kept for this purpose: the gateway gets
//! a snapshot instead.

#![deny(clippy::disallowed_methods)]

pub(super) mod missed;

use std::ops::{Index, IndexMut};
use std::sync::Arc;

use rookery_protocol::peer::{DownFrame, Item, MatchHead, Over};
use rookery_protocol::{NodeLife, NodeName, Seat};
use rookery_runtime::matches::machine::{Applied, Match};
use rookery_runtime::matches::part::HostPart;

use crate::stream::Stream;

/// The most streams that one match has at once: one for each node of the cluster, plus some that are closing.
const STREAMS_MAX: usize = 1_024;

/// The streams of one match. An index is valid until the next [`Streams::drop_idle`] or [`Streams::close`].
#[derive(Debug, Default)]
pub(super) struct Streams {
    all: Vec<Stream>,
    /// Until this time, the ring buffer also keeps outputs that gateways have already confirmed.
    keeps_outputs_until_ms: u64,
    /// For a mod's match, the traffic sent since this counter was last taken, as the sum of [`Stream::weight`] over its frames.
    pub(super) sent: u64,
}

impl Streams {
    /// Continues the streams of a previous owner.
    pub(super) fn replace(&mut self, streams: impl Iterator<Item = Stream>) {
        self.all = streams.take(STREAMS_MAX).collect();
    }

    pub(super) fn iter(&self) -> std::slice::Iter<'_, Stream> {
        self.all.iter()
    }

    pub(super) fn iter_mut(&mut self) -> std::slice::IterMut<'_, Stream> {
        self.all.iter_mut()
    }

    pub(super) fn indices(&self) -> std::ops::Range<usize> {
        0..self.all.len()
    }

    pub(super) fn find(&self, from: &NodeLife, number: u64) -> Option<usize> {
        (self.iter()).position(|stream| stream.gateway() == from && stream.number() == number)
    }

    pub(super) fn find_mut(&mut self, from: &NodeLife, number: u64) -> Option<&mut Stream> {
        self.find(from, number).map(|index| &mut self.all[index])
    }

    /// The index of the stream that serves this seat.
    pub(super) fn of_seat(&self, seat: Seat) -> Option<usize> {
        self.iter().position(|stream| stream.has(seat))
    }

    /// When the client of the seat's current connection asked for the seat.
    pub(super) fn asked_ms(&self, seat: Seat) -> Option<u64> {
        self.iter().find_map(|stream| stream.asked_ms(seat))
    }

    /// The index of the stream with this number. A stream is opened if the number is higher than that of the gateway's
    /// current one. None if the number is lower, or if there are too many streams.
    pub(super) fn open(&mut self, from: &NodeLife, number: u64) -> Option<usize> {
        if let Some(index) = self.find(from, number) {
            return Some(index);
        }
        if let Some(index) = self.iter().position(|stream| stream.gateway() == from) {
            if self.all[index].number() > number {
                return None;
            }
            // The gateway has started a new stream, so it has given up the seats of the old one.
            self.all[index] = Stream::new(from.clone(), number);
            return Some(index);
        }
        if self.all.len() >= STREAMS_MAX {
            return None;
        }
        self.all.push(Stream::new(from.clone(), number));
        Some(self.all.len() - 1)
    }

    /// Adds an item to a gateway's stream, which is opened if need be.
    pub(super) fn send(&mut self, to: &NodeLife, number: u64, item: Item) {
        if let Some(index) = self.open(to, number) {
            self.all[index].item(item);
        }
    }

    /// Ends the streams of a node up to this generation. Returns whether the node had any stream.
    pub(super) fn close(&mut self, node: &NodeName, generation: u64) -> bool {
        let had_one = self.iter().any(|stream| stream.gateway().name == *node);
        (self.all).retain(|stream| stream.gateway().name != *node || stream.gateway().generation > generation);
        had_one
    }

    /// Adds the outputs of an event, and its step of synced state in its place among them.
    pub(super) fn collect(&mut self, part: &HostPart, applied: &Applied) {
        let step = applied.step.as_ref();
        let (before, after) = applied.outputs.split_at(step.map_or(0, |step| step.place));
        for stream in &mut self.all {
            before.iter().for_each(|output| missed::collect(stream, part, output));
            step.into_iter().for_each(|step| stream.collect_step(step));
            after.iter().for_each(|output| missed::collect(stream, part, output));
        }
    }

    /// Takes a seat out of its stream. `notice` is for the connection that had it.
    pub(super) fn unseat(&mut self, seat: Seat, notice: Option<Item>) {
        for stream in self.all.iter_mut().filter(|stream| stream.has(seat)) {
            if let Some(notice) = &notice {
                stream.item(notice.clone());
            }
            stream.remove(seat);
        }
    }

    /// Tells every gateway of the match's end.
    pub(super) fn finish(&mut self, part: &HostPart, over: &Over) {
        for stream in &mut self.all {
            stream.finish(over.clone(), part.last_seq() + 1);
        }
    }

    /// Makes the ring buffer keep even confirmed outputs until `until_ms`, for clients that reconnect.
    pub(super) fn keep_outputs_until(&mut self, until_ms: u64) {
        self.keeps_outputs_until_ms = self.keeps_outputs_until_ms.max(until_ms);
    }

    /// Records that a gateway has received the outputs up to `last`. Returns the `seq` up to which the ring buffer may drop outputs, or
    /// `None` while it must keep them all.
    pub(super) fn confirm(&mut self, now_ms: u64, from: &NodeLife, number: u64, last: u64) -> Option<u64> {
        if let Some(stream) = self.find_mut(from, number) {
            stream.confirm(last);
        }
        (now_ms >= self.keeps_outputs_until_ms).then(|| self.iter().filter_map(Stream::received).min().unwrap_or(0))
    }

    /// Resends a stream from `last` on, together with each seat's failed inputs (`failures`). Returns whether the ring buffer had all the
    /// outputs. If not, the stream's seats get a reset with the roster and the published values.
    pub(super) fn serve_or_reset<I: Iterator<Item = Item>>(
        &mut self,
        index: usize,
        last: u64,
        part: &HostPart,
        failures: impl Fn(Seat) -> I,
    ) -> bool {
        let (stream, seq) = (&mut self.all[index], part.last_seq());
        stream.rewind(last);
        let seats: Vec<Seat> = stream.seats().collect();
        seats.iter().for_each(|seat| stream.repeat_failures(failures(*seat)));
        let here = stream.seats().filter_map(|seat| Some((seat, part.seat(seat)?.last_n)));
        let applied: Vec<(Seat, u64)> = here.chain(stream.departed()).filter(|(_, n)| *n > 0).collect();
        for (seat, n) in applied {
            stream.acknowledge(seat, n, seq);
        }
        if let Some(missed) = part.since(last) {
            missed.for_each(|output| missed::collect(stream, part, output));
            return true;
        }
        stream.reset(seq);
        for seat in seats {
            if let Some(seated) = part.seat(seat).filter(|_| !stream.is_unannounced(seat, last)) {
                stream.item(Item::Reset {
                    seat,
                    seq,
                    n: seated.last_n,
                    values: part.visible_values(seat),
                    players: part.players(),
                });
            }
        }
        false
    }

    /// Passes the frames that are due to `send`, which returns whether the transport took them.
    pub(super) fn flush(
        &mut self,
        game: &Match,
        epoch: u64,
        head: &Arc<MatchHead>,
        mut send: impl FnMut(&NodeLife, DownFrame) -> bool,
    ) {
        let (match_id, mut snapshot) = (game.part().start().match_id, None);
        for stream in &mut self.all {
            if let Some(state) = game.part().state() {
                stream.complete_state(state, game.module().inputs(), &mut snapshot);
            }
            if let Some(frame) = stream.take_frame(match_id, epoch, head) {
                let prev = frame.prev;
                if rookery_protocol::mods::is_marked(match_id) {
                    self.sent += stream.weight(&frame);
                }
                if !send(stream.gateway(), frame) {
                    stream.refused(prev);
                }
            }
        }
    }

    /// Drops the streams that serve nobody any more.
    pub(super) fn drop_idle(&mut self) {
        self.all.retain(|stream| !stream.is_idle());
    }
}

impl Index<usize> for Streams {
    type Output = Stream;

    fn index(&self, index: usize) -> &Stream {
        &self.all[index]
    }
}

impl IndexMut<usize> for Streams {
    fn index_mut(&mut self, index: usize) -> &mut Stream {
        &mut self.all[index]
    }
}
