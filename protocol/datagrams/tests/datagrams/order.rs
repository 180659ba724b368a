//! Tests that frames of all sizes arrive in order in both directions, under any network conditions.

use bytes::Bytes;
use rookery_datagrams::envelope::{DATAGRAM_MAX, FRAMES_ROOM};
use rookery_datagrams::simulation::{CLIENT, Connection, NODE, Weather};
use rookery_datagrams::{Counts, Transport};

/// Runs the connection for `seconds`, with a frame from each end about `every_ms`. Returns what each end has sent.
pub(super) fn play(connection: &mut Connection, seconds: u64, every_ms: u64) -> [Vec<Bytes>; 2] {
    let (mut sent, until_ms) = ([Vec::new(), Vec::new()], connection.now_ms + seconds * 1_000);
    while connection.now_ms < until_ms {
        if connection.below(2_000 / every_ms * 2) == 0 {
            connection.change_weather();
        }
        let from = connection.below(2) as usize;
        let burst = if connection.below(200) == 0 { 150 } else { 3 };
        for _ in 0..1 + connection.below(burst) * connection.below(2) {
            let len = match connection.below(100) {
                0 => 3_000,
                1 | 2 => FRAMES_ROOM as u64 - 4 + connection.below(5),
                3..12 => 120 + connection.below(600),
                _ => connection.below(60),
            };
            let number = (sent[from].len() as u32).to_be_bytes();
            let frame = number.into_iter().chain(std::iter::repeat(b'x')).take(len as usize);
            sent[from].push(Bytes::from_iter(frame));
            connection.send(from, sent[from].last().unwrap().clone());
        }
        let pause_ms = connection.below(every_ms);
        connection.run_until(connection.now_ms + pause_ms);
    }
    sent
}

fn assert_delivered(connection: &Connection, sent: &[Vec<Bytes>; 2]) {
    for from in [NODE, CLIENT] {
        let delivered = connection.ends[1 - from].delivered.iter().map(|(_, frame)| frame);
        assert!(delivered.eq(&sent[from]), "the frames of end {from} differ");
        assert!(
            connection.ends[from]
                .datagrams_sent()
                .all(|datagram| datagram.len() <= DATAGRAM_MAX)
        );
    }
}

fn seeds() -> std::ops::Range<u64> {
    0..std::env::var("ROOKERY_SEEDS").map_or(100, |seeds| seeds.parse().unwrap())
}

#[test]
fn every_frame_arrives_once_and_in_order_and_datagrams_come_back() {
    let mut all = Counts::default();
    for seed in seeds() {
        println!("seed {seed}");
        let mut connection = Connection::new(seed, 0, Weather::default());
        connection.change_weather();
        let sent = play(&mut connection, 30, [10, 50, 400][seed as usize % 3]);
        connection.weather = Weather::default();
        connection.run_until(70_000);
        assert_delivered(&connection, &sent);
        for end in &mut connection.ends {
            assert_eq!(end.sequencer.transport(), Transport::Datagrams);
            assert_eq!(end.sequencer.next_wake(), None, "it does not come to rest");
            let counts = end.sequencer.take_counts();
            all.missed += counts.missed;
            all.repaired += counts.repaired;
            all.oversized += counts.oversized;
            all.fallbacks += counts.fallbacks;
        }
    }
    println!("{all:?}");
    assert!(
        [all.missed, all.repaired, all.oversized, all.fallbacks]
            .iter()
            .all(|count| *count > 50)
    );
}

#[test]
fn after_a_close_the_socket_alone_brings_all_frames() {
    for seed in seeds() {
        println!("seed {seed}");
        let mut connection = Connection::new(seed, 0, Weather::default());
        let sent = play(&mut connection, 3, 20);
        connection.ends.iter_mut().for_each(|end| end.sequencer.close());
        connection.weather.blocks = [true; 2];
        connection.run_until(connection.now_ms + 1);
        assert!(connection.ends.iter().all(|end| end.sequencer.next_wake().is_none()));
        connection.run_until(20_000);
        assert_delivered(&connection, &sent);
    }
}
