//! Two sequencers on a seeded network, for the tests of this crate and of those above it. Datagrams are lost, repeated and reordered, and
//! the socket stalls as TCP does.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};

use crate::{Sequencer, Transport, Wires};

/// The index of the node's end of the connection. `CLIENT` is the index of the other end.
pub const NODE: usize = 0;
pub const CLIENT: usize = 1;

/// TCP's minimum retransmission timeout.
const RESEND_MS: u64 = 200;

/// The simulated network's delay, loss and other faults. Probabilities are in thousandths.
#[derive(Debug, Clone, Copy, Default)]
pub struct Weather {
    /// The one-way delay of a packet.
    pub delay_ms: u64,
    /// The most extra delay of a datagram, on top of `delay_ms`.
    pub jitter_ms: u64,
    pub loss: u64,
    pub repeats: u64,
    /// For each end, whether all datagrams that it sends are lost.
    pub blocks: [bool; 2],
}

/// A recorded call to a sequencer, with its result.
#[derive(Debug, Clone)]
pub enum Call {
    Push(Bytes),
    Datagram {
        bytes: Bytes,
        delivered: Vec<Bytes>,
    },
    Socket {
        bytes: Bytes,
        delivered: Vec<Bytes>,
    },
    Flush {
        sent: Sent,
        wake_ms: Option<u64>,
        transport: Transport,
    },
}

/// What one flush has written.
#[derive(Debug, Clone, Default)]
pub struct Sent {
    pub socket: Vec<Bytes>,
    pub datagrams: Vec<Bytes>,
}

impl Wires for Sent {
    fn socket(&mut self, frame: &[u8]) {
        self.socket.push(Bytes::copy_from_slice(frame));
    }

    fn datagram(&mut self, datagram: &[u8]) {
        self.datagrams.push(Bytes::copy_from_slice(datagram));
    }
}

#[derive(Debug, Default)]
pub struct End {
    pub sequencer: Sequencer,
    /// The frames that have arrived, with their times. The caller takes them.
    pub delivered: Vec<(u64, Bytes)>,
    /// Every call made to this end's sequencer, with its time. The caller may take them.
    pub calls: Vec<(u64, Call)>,
    has_fresh: bool,
    /// The data in flight to this end on the TCP socket, with arrival times. `datagrams` holds the datagrams in flight.
    socket: VecDeque<(u64, Bytes)>,
    datagrams: BTreeMap<(u64, u64), Bytes>,
}

#[derive(Debug)]
pub struct Connection {
    pub ends: [End; 2],
    pub weather: Weather,
    pub now_ms: u64,
    rng: Xoshiro256PlusPlus,
}

impl Connection {
    pub fn new(seed: u64, now_ms: u64, weather: Weather) -> Self {
        let (ends, rng) = (Default::default(), Xoshiro256PlusPlus::seed_from_u64(seed));
        Self {
            ends,
            weather,
            now_ms,
            rng,
        }
    }

    /// Draws a seeded random number below `limit`.
    pub fn below(&mut self, limit: u64) -> u64 {
        self.rng.next_u64() % limit
    }

    /// Picks random network conditions: good, lossy, or with one or both directions blocked.
    pub fn change_weather(&mut self) {
        self.weather = Weather {
            delay_ms: [1, 20, 75, 200][self.below(4) as usize],
            jitter_ms: [0, 0, 30, 150][self.below(4) as usize],
            loss: [0, 20, 100, 400][self.below(4) as usize],
            repeats: [0, 200][self.below(2) as usize],
            blocks: [self.below(7) == 0, self.below(7) == 0],
        };
    }

    pub fn send(&mut self, from: usize, frame: Bytes) {
        let end = &mut self.ends[from];
        end.calls.push((self.now_ms, Call::Push(frame.clone())));
        end.sequencer.push(frame);
        end.has_fresh = true;
    }

    /// Lets time pass. An end is flushed only when it has new frames or has asked for it.
    ///
    /// # Panics
    /// If a sequencer reports a protocol violation by its peer, or asks to be woken in the past.
    pub fn run_until(&mut self, until_ms: u64) {
        while self.now_ms < until_ms {
            for index in [NODE, CLIENT] {
                self.arrive(index);
                self.flush(index);
            }
            self.now_ms += 1;
        }
    }

    fn arrive(&mut self, index: usize) {
        let (end, now_ms) = (&mut self.ends[index], self.now_ms);
        while let Some(entry) = end.datagrams.first_entry().filter(|entry| entry.key().0 <= now_ms) {
            let bytes = entry.remove();
            end.sequencer.take_datagram(now_ms, &bytes).expect("the peer is honest");
            let delivered = end.deliver(now_ms, None);
            end.calls.push((now_ms, Call::Datagram { bytes, delivered }));
        }
        while let Some((_, bytes)) = end.socket.pop_front_if(|(at_ms, _)| *at_ms <= now_ms) {
            let is_next = end.sequencer.take_from_socket(&bytes).expect("the peer is honest");
            let delivered = end.deliver(now_ms, is_next.then(|| bytes.clone()));
            end.calls.push((now_ms, Call::Socket { bytes, delivered }));
        }
    }

    fn flush(&mut self, index: usize) {
        let (end, now_ms, weather) = (&mut self.ends[index], self.now_ms, self.weather);
        if !std::mem::take(&mut end.has_fresh) && end.sequencer.next_wake().is_none_or(|at_ms| at_ms > now_ms) {
            return;
        }
        let mut sent = Sent::default();
        end.sequencer.flush(now_ms, &mut sent);
        let (wake_ms, transport) = (end.sequencer.next_wake(), end.sequencer.transport());
        assert!(wake_ms.is_none_or(|at_ms| at_ms > now_ms), "its driver would spin");
        for frame in &sent.socket {
            let mut at_ms = now_ms + weather.delay_ms;
            while self.below(1_000) < weather.loss.min(100) {
                at_ms += RESEND_MS + 2 * weather.delay_ms;
            }
            self.ends[1 - index].socket.push_back((at_ms, frame.clone()));
        }
        for datagram in sent.datagrams.iter().filter(|_| !weather.blocks[index]) {
            for _ in 0..1 + u64::from(self.below(1_000) < weather.repeats) {
                let at_ms = now_ms + weather.delay_ms + self.below(weather.jitter_ms + 1);
                if self.below(1_000) >= weather.loss {
                    let way = &mut self.ends[1 - index].datagrams;
                    let place = way.range((at_ms, 0)..(at_ms + 1, 0)).count() as u64;
                    way.insert((at_ms, place), datagram.clone());
                }
            }
        }
        (self.ends[index].calls).push((
            now_ms,
            Call::Flush {
                sent,
                wake_ms,
                transport,
            },
        ));
    }
}

impl End {
    fn deliver(&mut self, now_ms: u64, first: Option<Bytes>) -> Vec<Bytes> {
        let held = std::iter::from_fn(|| self.sequencer.next_frame());
        let frames: Vec<_> = first.into_iter().chain(held).collect();
        (self.delivered).extend(frames.iter().map(|frame| (now_ms, frame.clone())));
        frames
    }

    /// The datagrams that this end has sent, taken from its recorded calls.
    pub fn datagrams_sent(&self) -> impl Iterator<Item = &Bytes> {
        self.calls.iter().flat_map(|(_, call)| match call {
            Call::Flush { sent, .. } => &sent.datagrams[..],
            Call::Push(_) | Call::Datagram { .. } | Call::Socket { .. } => &[],
        })
    }
}
