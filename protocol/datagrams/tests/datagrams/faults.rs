//! Tests of the wire format's exact bytes, and of peers that violate the format.

use bytes::Bytes;
use rookery_datagrams::Sequencer;
use rookery_datagrams::envelope::{self, DATAGRAM_MAX, Envelope, Header};

#[test]
fn the_bytes_are_those_of_the_reference() {
    let header = Header {
        sees_loss: true,
        sees_fresh_loss: false,
        asks: false,
        count: 9,
        echo: 7,
        received: 300,
    };
    let mut bytes = Vec::new();
    envelope::write(&mut bytes, header, 5, [&b"ab"[..], b"c"].into_iter());
    assert_eq!(bytes, b"\x01\x09\x07\xac\x02\x05\x02ab\x01c");
    let read = Envelope::read(&bytes).unwrap();
    assert_eq!(
        (read.header, read.frames().collect()),
        (header, vec![(5, &b"ab"[..]), (6, b"c")])
    );
    assert_eq!(envelope::mark(300), b"\xc1\x07\xac\x02");
}

#[test]
fn a_frame_leaves_out_what_the_one_before_has_at_the_same_place() {
    let (mut bytes, frames) = (
        Vec::new(),
        [&b"1:steer left"[..], b"2:steer right", b"3:steer right", b""],
    );
    envelope::write(&mut bytes, Header::default(), 5, frames.into_iter());
    assert_eq!(
        bytes,
        b"\x08\0\0\0\x05\x0c1:steer left\x0d\x01\x072right\x0d\x01\x0c3\0\0\0"
    );
    assert!(Envelope::read(&bytes).unwrap().frames().eq((5..).zip(frames)));
}

#[test]
fn a_damaged_datagram_is_refused_whole() {
    let too_long = [&[0, 1, 0, 0, 1][..], &[0; DATAGRAM_MAX]].concat();
    let swelling = [&[8, 1, 0, 0, 1, 100][..], &[0; 100], &[100, 0, 100].repeat(9)].concat();
    for datagram in [
        &b""[..],
        b"\x00\x01\x00",
        b"\x00\x01\x00\x80",
        b"\x00\x01\x00\xff\xff\xff\xff\xff\xff\xff\x01",
        b"\x00\x01\x00\x00\x00\x01a",
        b"\x00\x01\x00\x00\x01",
        b"\x00\x01\x00\x00\x01\x01a\x02b",
        // Spans beyond the frame before, and beyond their own.
        b"\x08\x01\x00\x00\x01\x01a\x02\x00\x02",
        b"\x08\x01\x00\x00\x01\x02ab\x01\x00\x02",
        &swelling,
        // It confirms a frame that was never sent.
        b"\x00\x01\x00\x01\x01\x01a",
        &too_long,
    ] {
        let mut sequencer = Sequencer::default();
        assert_eq!(sequencer.take_from_socket(&envelope::mark(1)), Ok(false));
        assert!(
            sequencer.take_datagram(0, &Bytes::copy_from_slice(datagram)).is_err(),
            "{datagram:?}"
        );
        assert_eq!(sequencer.next_frame(), None);
    }
}

#[test]
fn a_mark_may_neither_go_back_nor_leave_a_gap() {
    for (number, is_taken) in [(0, false), (2, false), (3, true), (4, false)] {
        let mut sequencer = Sequencer::default();
        assert!(sequencer.take_from_socket(&envelope::mark(2)).is_err());
        for frame in [&envelope::mark(1)[..], b"a", b"b"] {
            sequencer.take_from_socket(frame).unwrap();
        }
        assert_eq!(sequencer.take_from_socket(&envelope::mark(number)).is_ok(), is_taken);
    }
}

#[test]
fn only_a_window_of_frames_waits_behind_a_gap() {
    let mut sequencer = Sequencer::default();
    for first in (2..1_000).chain([1 << 48]) {
        let mut bytes = Vec::new();
        envelope::write(&mut bytes, Header::default(), first, [&b"early"[..]].into_iter());
        sequencer.take_datagram(0, &bytes.into()).unwrap();
    }
    assert_eq!(sequencer.take_from_socket(&envelope::mark(1)), Ok(false));
    assert_eq!(sequencer.take_from_socket(b"first"), Ok(true));
    assert_eq!(std::iter::from_fn(|| sequencer.next_frame()).count(), 127);
}
