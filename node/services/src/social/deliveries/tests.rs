//! Tests of notification delivery, where sessions open and close and writes happen between any two steps of a database read.

use proptest::prelude::*;

use super::*;

const ANA: PlayerId = PlayerId::from_u128(1);

#[derive(Default)]
struct World {
    deliveries: Deliveries,
    inbox: Inbox,
    /// Notifications up to this number are deleted.
    deleted: u64,
    is_busy: bool,
    /// The open sessions, each with the numbers of the notifications that it received.
    sessions: BTreeMap<SessionId, Vec<u64>>,
    opened: u128,
}

impl World {
    fn happen(&mut self, (what, amount): (u8, u64)) {
        match what {
            0 => {
                self.opened += 1;
                let session = SessionId::from_u128(self.opened);
                self.sessions.insert(session, Vec::new());
                self.deliveries.opened(0, ANA, session);
            }
            1 => {
                if let Some((session, _)) = self.sessions.pop_first() {
                    self.deliveries.closed(ANA, session);
                }
            }
            2 | 3 => self.inbox.last += amount,
            4 => self.inbox.read = self.inbox.last.min(self.inbox.read + amount),
            5 => self.deleted = self.inbox.last.min(self.deleted + amount),
            6 => self.is_busy = !self.is_busy,
            _ => {}
        }
    }

    /// Simulates one read of the inbox, with an event from `between` after each query. Its last query fails unless `succeeds` is set.
    fn read(&mut self, between: [(u8, u64); 3], succeeds: bool) -> Plan {
        let inboxes = Inboxes {
            by_player: BTreeMap::from([(ANA, self.inbox)]),
            now_ms: 0,
        };
        self.happen(between[0]);
        let searches = self.deliveries.searches(0, &[ANA], &inboxes);
        let first = (self.deleted < self.inbox.last).then_some((ANA, self.deleted + 1));
        let skipped = Skipped::of(&searches, &inboxes, &first.into_iter().collect(), &BTreeMap::new());
        self.happen(between[1]);
        let plan = self.deliveries.plan(&[ANA], &inboxes, &skipped, |_| self.is_busy);
        let deleted = self.deleted;
        self.happen(between[2]);
        for range in plan.notifications.iter().filter(|_| succeeds) {
            for (session, above) in self.deliveries.take_notifications(*range, |_| self.is_busy) {
                let numbers = above.max(deleted) + 1..=range.through;
                self.sessions.get_mut(&session).unwrap().extend(numbers);
            }
        }
        plan
    }
}

fn event() -> impl Strategy<Value = (u8, u64)> {
    (0u8..9, 0u64..50)
}

proptest! {
    #[test]
    fn a_session_gets_each_unread_notification_once_and_in_order(
        readings in prop::collection::vec((event(), [event(), event(), event()], any::<bool>()), 1..30),
    ) {
        let mut world = World::default();
        for (before, between, succeeds) in readings {
            world.happen(before);
            world.read(between, succeeds);
        }
        world.is_busy = false;
        let rounds = (0..1_000).take_while(|_| !world.read([(9, 0); 3], true).again.is_empty()).count();
        prop_assert!(rounds < 1_000);
        for got in world.sessions.values() {
            prop_assert!(got.is_sorted_by(|a, b| a < b));
            let kept: Vec<u64> = got.iter().copied().filter(|number| *number > world.deleted).collect();
            let first = kept.first().map_or(world.inbox.last + 1, |first| *first);
            prop_assert!(first <= world.inbox.read.max(world.deleted) + 1, "an unread one is missing");
            prop_assert!(kept.windows(2).all(|pair| pair[0] + 1 == pair[1]));
            prop_assert!(kept.last().is_none_or(|last| *last == world.inbox.last));
        }
    }
}

#[test]
fn a_session_begins_after_what_is_read_and_what_is_deleted_costs_no_reading() {
    let mut world = World::default();
    (world.inbox.last, world.inbox.read) = (1_000_005, 3);
    world.deleted = 1_000_000;
    world.happen((0, 0));
    assert_eq!(world.read([(9, 0); 3], true).again, []);
    world.inbox.read = 1_000_003;
    world.happen((0, 0));
    world.read([(9, 0); 3], true);
    let got: Vec<usize> = world.sessions.values().map(Vec::len).collect();
    assert_eq!(got, [5, 2]);
}

#[test]
fn blocks_that_were_read_before_an_announcement_do_not_count() {
    let mut world = World::default();
    world.happen((0, 0));
    let early = world.read([(9, 0); 3], true).access[0];
    assert!(world.deliveries.doubt_access(ANA));
    assert!(!world.deliveries.take_access(early));
    let late = world.read([(9, 0); 3], true).access[0];
    assert!(world.deliveries.take_access(late));
    assert_eq!(world.read([(9, 0); 3], true).access, []);
}

#[test]
fn a_crowd_shares_a_reading_and_those_beyond_it_come_next() {
    let (mut deliveries, mut inboxes) = (Deliveries::default(), Inboxes::default());
    let players: Vec<PlayerId> = (0..1_000).map(PlayerId::from_u128).collect();
    for player in &players {
        deliveries.opened(0, *player, SessionId::from_u128(player.to_u128()));
        inboxes.by_player.insert(
            *player,
            Inbox {
                last: 10,
                ..Inbox::default()
            },
        );
    }
    assert_eq!(deliveries.searches(0, &players, &inboxes), Searches::default());
    let plan = deliveries.plan(&players, &inboxes, &Skipped::default(), |_| false);
    assert_eq!((plan.notifications.len(), &plan.again[..]), (200, &players[200..]));
}
