//! Tests which answer a client gets when a request with an `id` is lost, late, dropped or repeated.

use rookery_executor::room::RoomConfig;
use rookery_test_guest::Guest;

use super::*;

/// A client of the first gateway, in a match with paced inputs that fails on every input.
struct Asking {
    room: Room,
    gateway: GatewayNode,
    client: Arc<Client>,
}

impl Asking {
    fn new() -> Self {
        let guest = Guest::new("paced")
            .ticking(20)
            .extra("paced-hz", "20")
            .on("message", "unreachable");
        let module = Engine::new(EngineConfig::default())
            .unwrap()
            .compile(&guest.component())
            .unwrap();
        let game = Match::create(&module, StartRecord::new(MatchId::from_u128(7), &module, 1, 0)).unwrap();
        let mut room = Room::new(game, RoomConfig::of_tests(life("owner").name, 1));
        room.start(0, &mut Vec::new()).unwrap();
        room.open(0, &mut Vec::new());
        let gateway = Simulation::new(1, 0).gateways.remove(0);
        let client = Arc::clone(&gateway.clients[0].0);
        let mut asking = Self { room, gateway, client };
        asking.answers(0);
        asking
    }

    fn join(&mut self, id: Option<i64>) {
        let options = JoinOptions {
            place: None,
            role: JoinRole::Player,
            ctx: WirePayload::Absent,
            moved_from: None,
            returning: None,
            password: None,
            via: None,
        };
        let request = SeatRequest {
            session: Arc::clone(&self.client),
            id,
            options,
            reply: None,
        };
        self.gateway.link.join(0, request, &self.gateway.uplink);
    }

    fn send(&mut self, id: Option<i64>, n: Option<u64>) {
        let (seat, data) = (self.client.seat.lock().unwrap(), Payload::Raw("1".into()));
        (self.gateway.link).send(0, &self.client, seat, ClientInput { id, n, data }, &self.gateway.uplink);
    }

    /// Delivers all queued messages at `now_ms`. Returns each answer's error code, or its type if it has none.
    fn answers(&mut self, now_ms: u64) -> Vec<String> {
        let GatewayNode {
            life: from,
            link,
            uplink,
            ..
        } = &mut self.gateway;
        for (_, up) in uplink.queue.lock().drain(..) {
            self.room.up(now_ms, from, up, &mut Vec::new());
        }
        self.room.wake(now_ms, || true, &mut Vec::new());
        self.room.flush(|_, frame| {
            link.receive_frame(now_ms, &life("owner"), frame, uplink);
            true
        });
        link.wake(now_ms, uplink);
        let answer = |frame: Bytes| {
            let tree = Tree::read(Encoding::Json, &frame).unwrap();
            tree.get("id")?;
            Some(tree.get("code").or(tree.get("type"))?.as_text()?.to_owned())
        };
        self.client.frames.lock().drain(..).filter_map(answer).collect()
    }
}

#[test]
fn an_input_beyond_the_pace_is_refused_at_once() {
    let mut asking = Asking::new();
    (0..30).for_each(|_| asking.send(None, None));
    asking.send(Some(1), None);
    assert_eq!(asking.answers(1), ["rate_limited"]);
}

#[test]
fn an_input_that_is_lost_with_a_connection_is_refused_soon() {
    let mut asking = Asking::new();
    asking.send(Some(1), None);
    asking.gateway.uplink.queue.lock().clear();
    asking.gateway.link.resend(0, &asking.gateway.uplink);
    assert_eq!(asking.answers(2_000), ["unavailable"]);
}

#[test]
fn an_input_behind_a_second_join_is_answered() {
    let mut asking = Asking::new();
    asking.join(None);
    asking.send(Some(1), None);
    assert!(asking.answers(1).is_empty());
    assert_eq!(asking.answers(500), ["match.input_failed"]);
}

#[test]
fn a_failed_input_that_is_repeated_gets_the_same_answer() {
    let mut asking = Asking::new();
    asking.send(Some(1), Some(1));
    asking.answers(1);
    assert_eq!(asking.answers(500), ["match.input_failed"]);
    asking.send(Some(2), Some(1));
    assert_eq!(asking.answers(501), ["match.input_failed"]);
}

#[test]
fn a_join_that_passes_its_check_at_the_last_moment_waits_for_the_owner() {
    let mut asking = Asking::new();
    asking.join(Some(1));
    let GatewayNode { link, uplink, .. } = &mut asking.gateway;
    let join = uplink.queue.lock().drain(..).find_map(|(_, up)| match up.body {
        rookery_protocol::peer::UpBody::Join(request) => Some(crate::listener::JoinId {
            match_id: link.match_id(),
            stream: up.stream,
            req: request.req,
        }),
        _ => None,
    });
    link.password_checked(14_990, join.unwrap(), Ok(()), &*uplink);
    link.wake(15_010, &*uplink);
    assert_eq!(asking.answers(15_020), ["match.joined"]);
}

#[test]
fn the_late_answer_to_a_repeated_leave_does_not_take_the_next_seat() {
    let mut asking = Asking::new();
    for id in [1, 2] {
        (asking.gateway.link).leave(0, &asking.client, Some(id), &asking.gateway.uplink);
    }
    let lost = asking.gateway.uplink.queue.lock().pop_back();
    // The client panics if it is told to forget the match at any other time.
    asking.client.over.store(true, Ordering::Relaxed);
    assert_eq!(asking.answers(1), ["match.left"]);
    asking.client.over.store(false, Ordering::Relaxed);
    asking.join(Some(3));
    assert_eq!(asking.answers(2), ["match.joined"]);
    asking.gateway.uplink.queue.lock().extend(lost);
    assert_eq!(asking.answers(3), ["match.left"]);
    asking.send(Some(4), None);
    asking.answers(4);
    assert_eq!(asking.answers(500), ["match.input_failed"]);
}
