//! Runs the synced state simulation with a datagram sequencer between each client and its gateway, on a network whose delay and loss keep
//! changing.

use rookery_datagrams::simulation::{NODE, Weather};

use super::*;

/// Counts notable datagram events over all connections of all runs.
#[derive(Debug, Default)]
pub(super) struct Seen {
    missed: u64,
    repaired: u64,
    fallbacks: u64,
    own_secrets: usize,
}

impl Player {
    /// Lets the network carry frames until now. Returns those that have reached the client, and those that have reached the gateway.
    pub(super) fn carry(&mut self, now_ms: u64, seen: &mut Seen) -> Option<[Vec<Bytes>; 2]> {
        let connection = self.connection.as_mut()?;
        (self.socket.frames.lock().drain(..)).for_each(|frame| connection.send(NODE, frame));
        connection.run_until(now_ms);
        let secrets = connection.ends[NODE]
            .datagrams_sent()
            .flat_map(|bytes| secrets_in(bytes));
        for owner in secrets {
            // The client may not have heard yet which seat it has.
            let first = *self.secret_of.get_or_insert(owner);
            assert_eq!(
                [first, self.seat.unwrap_or(first)],
                [owner; 2],
                "a datagram has another seat's secret"
            );
            seen.own_secrets += 1;
        }
        Some([CLIENT, NODE].map(|at| {
            let end = &mut connection.ends[at];
            let counts = end.sequencer.take_counts();
            seen.missed += counts.missed;
            seen.repaired += counts.repaired;
            seen.fallbacks += counts.fallbacks;
            end.calls.clear();
            end.delivered.drain(..).map(|(_, frame)| frame).collect()
        }))
    }
}

/// Returns the seats whose `secret` value appears in these bytes, at any bit offset.
fn secrets_in(bytes: &[u8]) -> Vec<Seat> {
    let shifted = (0..8).map(|by| {
        let pairs = bytes.iter().zip(bytes.iter().skip(1).chain(&[0]));
        Vec::from_iter(pairs.map(|(low, high)| (u16::from_le_bytes([*low, *high]) >> by) as u8))
    });
    let seats = |bytes: Vec<u8>| {
        let digits = bytes.windows(11).filter_map(|text| text.strip_prefix(b"secret of "));
        Vec::from_iter(digits.map(|digit| Seat::from(digit[0] - b'0')))
    };
    shifted.flat_map(seats).collect()
}

pub(super) fn every_promise_holds_over_datagrams(seeds: impl Iterator<Item = u64>) {
    let mut seen = Seen::default();
    for seed in seeds {
        println!("ROOKERY_SEED={seed}, with datagrams");
        let versions = [&versions().ticking, &versions().quiet][seed as usize % 2];
        let mut game = Game::new(seed, &versions[0]);
        game.seen = seen;
        for (player, index) in game.players[..4].iter_mut().zip(0..) {
            player.connection = Some(Connection::new(seed * 4 + index, 0, Weather::default()));
        }
        for _ in 0..1_200 {
            for connection in game.players.iter_mut().filter_map(|player| player.connection.as_mut()) {
                if connection.below(100) == 0 {
                    connection.change_weather();
                }
            }
            game.disturb(versions);
            game.step(true);
        }
        let connections = game.players.iter_mut().filter_map(|player| player.connection.as_mut());
        connections.for_each(|connection| connection.weather = Weather::default());
        game.settle();
        game.assert_all_have_the_end();
        seen = game.seen;
    }
    println!("{seen:?}");
    let is_hard = seen.missed > 0 && seen.repaired > 0 && seen.fallbacks > 0 && seen.own_secrets > 0;
    assert!(is_hard || std::env::var("ROOKERY_SEED").is_ok());
}
