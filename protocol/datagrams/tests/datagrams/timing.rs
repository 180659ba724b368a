//! Tests of the frame latency that a game experiences, in virtual time with a round trip of 150 ms.

use bytes::Bytes;
use rookery_datagrams::Transport;
use rookery_datagrams::envelope::Envelope;
use rookery_datagrams::simulation::{CLIENT, Connection, NODE, Weather};

const ONE_WAY_MS: u64 = 75;

fn connected(loss: u64) -> Connection {
    let delay_ms = ONE_WAY_MS;
    let mut connection = Connection::new(
        1,
        0,
        Weather {
            delay_ms,
            ..Weather::default()
        },
    );
    connection.run_until(1_000);
    connection.weather.loss = loss;
    assert_eq!(transports(&connection), [Transport::Datagrams; 2]);
    connection
}

fn transports(connection: &Connection) -> [Transport; 2] {
    connection.ends.each_ref().map(|end| end.sequencer.transport())
}

fn send(connection: &mut Connection, from: usize, len: usize) {
    let mut frame = connection.now_ms.to_be_bytes().to_vec();
    frame.resize(len, 0);
    connection.send(from, Bytes::from(frame));
}

/// Runs `ticks` ticks of 50 ms. In each, the node sends a frame of `len` bytes and the client a small one.
fn tick(connection: &mut Connection, ticks: u64, len: usize) {
    for _ in 0..ticks {
        send(connection, NODE, len);
        send(connection, CLIENT, 20);
        connection.run_until(connection.now_ms + 50);
    }
}

/// Runs `ticks` ticks during which all of the node's datagrams are lost.
fn lose(connection: &mut Connection, ticks: u64, len: usize) {
    connection.weather.blocks[NODE] = true;
    tick(connection, ticks, len);
    connection.weather.blocks[NODE] = false;
}

/// Takes the frames that an end has got, and returns how much later than the network's delay each came.
fn lateness(connection: &mut Connection, at: usize) -> Vec<u64> {
    let sent_ms = |frame: Bytes| u64::from_be_bytes(*frame.first_chunk().unwrap());
    let delivered = connection.ends[at].delivered.drain(..);
    delivered
        .map(|(at_ms, frame)| at_ms - sent_ms(frame) - ONE_WAY_MS)
        .collect()
}

fn worst(connection: &mut Connection, at: usize) -> u64 {
    lateness(connection, at).into_iter().max().unwrap()
}

#[test]
fn without_loss_a_tick_is_one_datagram_with_one_repeat_and_nothing_waits() {
    let mut connection = connected(0);
    tick(&mut connection, 20, 80);
    connection.ends[NODE].calls.clear();
    tick(&mut connection, 100, 80);
    let sent = connection.ends[NODE].datagrams_sent();
    let frames: Vec<_> = sent
        .map(|bytes| Envelope::read(bytes).unwrap().frames().count())
        .collect();
    assert_eq!(frames, [2; 100]);
    assert_eq!([NODE, CLIENT].map(|at| worst(&mut connection, at)), [0, 0]);
}

#[test]
fn one_lost_datagram_costs_a_tick_and_from_then_on_so_does_each_of_a_burst() {
    let mut connection = connected(0);
    tick(&mut connection, 20, 80);
    for burst in [1, 2, 4] {
        lose(&mut connection, burst, 80);
        tick(&mut connection, 20, 80);
        assert_eq!(worst(&mut connection, CLIENT), 50 * burst);
    }
}

#[test]
fn frames_that_fill_a_datagram_are_repaired_in_a_round_trip_and_then_in_a_tick() {
    let mut connection = connected(0);
    tick(&mut connection, 20, 1_000);
    for most_ms in [250, 50] {
        lose(&mut connection, 1, 1_000);
        tick(&mut connection, 20, 1_000);
        assert!((50..=most_ms).contains(&worst(&mut connection, CLIENT)));
    }
}

#[test]
fn the_last_frame_before_a_rest_is_repeated_without_a_fall_back() {
    let mut connection = connected(0);
    for expected_ms in [300, 20] {
        connection.weather.blocks[NODE] = true;
        send(&mut connection, NODE, 80);
        connection.run_until(connection.now_ms + 10);
        connection.weather.blocks[NODE] = false;
        connection.run_until(connection.now_ms + 2_000);
        assert_eq!(lateness(&mut connection, CLIENT), [expected_ms]);
    }
    assert_eq!(connection.ends[NODE].sequencer.take_counts().fallbacks, 0);
}

#[test]
fn at_ten_percent_loss_few_frames_are_late_by_a_tick_and_none_by_more_than_two() {
    let mut connection = connected(100);
    tick(&mut connection, 6_000, 80);
    for at in [NODE, CLIENT] {
        let lateness = lateness(&mut connection, at);
        let [late, very_late] = [20, 100].map(|by| lateness.iter().filter(|ms| **ms > by).count());
        assert!(
            (1..120).contains(&late) && very_late == 0,
            "{late} and {very_late} of 6,000"
        );
        assert_eq!(connection.ends[at].sequencer.take_counts().fallbacks, 0);
    }
}

#[test]
fn when_either_direction_is_blocked_both_ends_are_on_the_socket_within_a_second_and_come_back() {
    for blocks in [[true, true], [true, false], [false, true]] {
        let mut connection = connected(0);
        tick(&mut connection, 20, 80);
        connection.weather.blocks = blocks;
        tick(&mut connection, 100, 80);
        assert_eq!(transports(&connection), [Transport::WebSocket; 2], "{blocks:?}");
        assert!([NODE, CLIENT].iter().all(|at| worst(&mut connection, *at) < 900));
        tick(&mut connection, 100, 80);
        assert_eq!(worst(&mut connection, CLIENT), 0);
        connection.weather.blocks = [false; 2];
        tick(&mut connection, 50, 80);
        assert_eq!(transports(&connection), [Transport::Datagrams; 2], "{blocks:?}");
    }
}

#[test]
fn datagrams_that_never_work_delay_nothing_and_leave_the_socket_as_it_was() {
    let (delay_ms, blocks) = (ONE_WAY_MS, [true; 2]);
    let mut connection = Connection::new(
        1,
        0,
        Weather {
            delay_ms,
            blocks,
            ..Weather::default()
        },
    );
    tick(&mut connection, 200, 80);
    assert_eq!(lateness(&mut connection, CLIENT), [0; 199]);
    assert!(connection.ends[NODE].datagrams_sent().count() < 10);
}

#[test]
fn a_path_that_keeps_failing_is_tried_ever_more_rarely() {
    let mut connection = connected(0);
    for _ in 0..1_200 {
        // It answers probes, and nothing else.
        connection.weather.blocks[NODE] = transports(&connection)[NODE] == Transport::Datagrams;
        tick(&mut connection, 1, 80);
    }
    assert_eq!(
        connection.ends[NODE].sequencer.take_counts().fallbacks,
        6,
        "in a minute"
    );
}
