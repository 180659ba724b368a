//! Fuzzes a node's sequencer with a client's datagrams. An input is a series of length-prefixed pieces, as for synced state.

use bytes::Bytes;
use rookery_datagrams::envelope::{self, DATAGRAM_MAX, Envelope, FRAMES_ROOM, Header, room_for};
use rookery_datagrams::{Sequencer, Wires};

use super::state::{joined, pieces};

/// The tag of a fuzz input piece that is a received datagram. The low two bits of a piece's first byte are the tag, and the higher bits set
/// how much time has passed.
const DATAGRAM: u8 = 0;
const SOCKET: u8 = 1;
const PUSH: u8 = 2;
const FLUSH: u8 = 3;

struct Checked;

impl Wires for Checked {
    fn socket(&mut self, _: &[u8]) {}

    fn datagram(&mut self, datagram: &[u8]) {
        assert!(datagram.len() <= DATAGRAM_MAX && Envelope::read(datagram).is_ok());
    }
}

/// Fuzzes the sequencer. A parsed datagram must survive being written and parsed again, and no peer can make the sequencer panic, spin, or
/// send a malformed datagram.
pub(super) fn sequencer(input: &[u8]) {
    let (mut sequencer, mut now_ms) = (Sequencer::default(), 0);
    for (kind, bytes) in pieces(input).filter_map(<[u8]>::split_first) {
        now_ms += u64::from(kind / 4).pow(2);
        match kind % 4 {
            DATAGRAM => {
                let fits =
                    |read: &Envelope| read.frames().map(|(_, frame)| room_for(frame)).sum::<usize>() <= FRAMES_ROOM;
                if let Some(read) = Envelope::read(bytes).ok().filter(fits) {
                    let mut again = Vec::new();
                    envelope::write(
                        &mut again,
                        read.header,
                        read.first,
                        read.frames().map(|(_, frame)| frame),
                    );
                    assert!(
                        Envelope::read(&again)
                            .is_ok_and(|again| again.header == read.header && again.frames().eq(read.frames()))
                    );
                }
                let _ = sequencer.take_datagram(now_ms, &Bytes::copy_from_slice(bytes));
            }
            SOCKET if sequencer.take_from_socket(bytes).is_err() => return,
            SOCKET => {}
            PUSH => sequencer.push(Bytes::copy_from_slice(bytes)),
            _ => {
                sequencer.flush(now_ms, &mut Checked);
                assert!(sequencer.next_wake().is_none_or(|at_ms| at_ms > now_ms));
            }
        }
        while sequencer.next_frame().is_some() {}
    }
}

pub(super) fn sequencer_seeds() -> Vec<Vec<u8>> {
    let datagram = |count, received, first, frames: &[&[u8]]| {
        let (mut piece, echo) = (vec![DATAGRAM], count);
        let header = Header {
            count,
            echo,
            received,
            ..Header::default()
        };
        envelope::write(&mut piece, header, first, frames.iter().copied());
        piece
    };
    let (mark, large) = (
        [vec![SOCKET], envelope::mark(1)].concat(),
        [vec![PUSH], vec![7; 900]].concat(),
    );
    let (flush, later) = (vec![FLUSH], vec![FLUSH + 80]);
    vec![
        joined(&[
            datagram(1, 0, 2, &[b"a long frame", b"a long flame", b"c"]),
            mark,
            vec![SOCKET, b'a'],
            flush.clone(),
        ]),
        joined(&[
            datagram(1, 0, 0, &[]),
            large.clone(),
            large,
            flush,
            datagram(4, 1, 0, &[]),
            later.clone(),
            later,
        ]),
    ]
}
