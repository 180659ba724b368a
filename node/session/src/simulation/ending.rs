//! Tests a match that ends while a gateway is behind. The gateway's clients must get all outputs before the end, however the gateway learns
//! of the end.

use rookery_protocol::peer::Over;

use super::*;

/// How a gateway that was cut off learns that the match has ended.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Way {
    /// The owner's stream to the gateway becomes writable again.
    Stream,
    /// The gateway notices that frames were lost, and asks for them.
    Gap,
    /// The owner has dropped the gateway as gone, and answers its next report with the match's end.
    GivenUp,
    /// The gateway reads the match's row in the database.
    Lookup,
}

pub(super) const WAYS: [Way; 4] = [Way::Stream, Way::Gap, Way::GivenUp, Way::Lookup];

impl Way {
    /// Ends the match, and has the gateway learn of that.
    pub(super) fn end<L: Listener>(
        self,
        now_ms: u64,
        room: &mut Room,
        gateway: &NodeLife,
        link: &mut MatchLink<L>,
        uplink: &Transport,
    ) {
        if self == Way::GivenUp {
            room.gateway_gone(now_ms, &gateway.name, 1, &mut Vec::new());
        }
        room.end(now_ms, EndReason::Operator, &mut Vec::new());
        match self {
            Way::Stream => room.writable(now_ms, &gateway.name, &mut Vec::new()),
            Way::Gap => {
                room.writable(now_ms, &gateway.name, &mut Vec::new());
                room.flush(|_, _| true);
                ["a", "b", "c"].iter().for_each(|name| room.link_lost(&life(name).name));
            }
            Way::GivenUp => link.resend(now_ms, uplink),
            Way::Lookup => {
                let (result, commits) = (Bytes::new(), None);
                link.end_by_row(&Over::Ended { result, commits }, Some(&life("owner")));
            }
        }
    }
}

/// Sends the final view of an ended match to a seat that waits for it, as the gateway's session hub would.
pub(super) fn serve_last_view(room: &mut Room, waiting: &Mutex<Option<LateSeat>>) {
    if let Some(seat) = waiting.lock().take() {
        let view = room.for_returning_players().unwrap().view_of(seat.player, seat.since);
        seat.end(view.as_ref());
    }
}

/// Cuts a gateway off for most of the match, and returns what its clients have received by the end.
fn cut_off_until_the_end(seed: u64, line_bytes: usize, way: Way) -> Vec<Received> {
    println!("ROOKERY_SEED={seed}, {way:?}");
    let mut simulation = Simulation::new(seed, line_bytes);
    (0..20).for_each(|_| simulation.step(false));
    simulation.gateways[0].full = true;
    (0..300).for_each(|_| simulation.step(false));
    for (client, _) in simulation.gateways.iter().flat_map(|gateway| &gateway.clients) {
        client.over.store(true, Ordering::Relaxed);
    }
    let GatewayNode {
        life,
        link,
        uplink,
        full,
        ..
    } = &mut simulation.gateways[0];
    *full = false;
    way.end(simulation.now_ms, &mut simulation.room, life, link, uplink);
    simulation.heal();
    let clients = simulation.gateways.swap_remove(0).clients;
    clients.into_iter().map(|(_, received)| received).collect()
}

#[test]
fn the_last_outputs_and_acknowledgements_come_before_the_end() {
    for seed in seeds() {
        for received in cut_off_until_the_end(seed, 0, WAYS[seed as usize % WAYS.len()]) {
            assert_eq!((received.ends, received.resets, received.acked), (1, 0, INPUTS));
            assert_eq!(Vec::from_iter(received.from.into_values()), [INPUTS; 6]);
        }
    }
}

#[test]
fn a_reset_comes_before_the_end_if_the_last_outputs_are_not_kept() {
    for way in WAYS {
        for received in cut_off_until_the_end(1, 12_000, way) {
            assert_eq!((received.ends, received.resets), (1, 1));
        }
    }
}
