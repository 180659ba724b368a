//! Tests each component of a room in isolation, with a match but without a room.

use rookery_protocol::client::Role;
use rookery_protocol::peer::audience::Subscription;
use rookery_protocol::peer::{Asked, Receipt};

use super::*;
use crate::room::admission::{Seating, occupant};
use crate::room::copying::Progress;
use crate::room::inputs::input_of;
use crate::room::mail::Fate;
use crate::stream::Stream;

fn apply(game: &mut Match, event: Event) -> Applied {
    let mut applied = Applied::default();
    game.apply(0, event, &mut applied);
    applied
}

/// A match in which player 1 has seat 1, and the stream that serves it.
fn seated() -> (Match, Streams) {
    let mut game = Match::create(keeper(), StartRecord::new(MatchId::from_u128(7), keeper(), 1, 0)).unwrap();
    game.keep_history();
    apply(&mut game, Event::Start);
    let (occupant, ctx) = (occupant(game.part(), &join_request("a", 1), Role::Player), Bytes::new());
    apply(&mut game, Event::Join { seat: 1, occupant, ctx });
    let mut streams = Streams::default();
    let index = streams.open(&life("a"), 1).unwrap();
    streams[index].seat(1, Role::Player, 1, 0);
    (game, streams)
}

fn answers(game: &Match, stream: &mut Stream) -> Vec<Item> {
    let frame = stream.take_frame(MatchId::from_u128(7), 1, &head_of(game, &config(1)));
    frame.map(|frame| frame.items).unwrap_or_default()
}

#[test]
fn admission_gives_a_newcomer_the_next_seat_and_asks_a_second_connection_first() {
    let ((game, mut streams), mut admissions) = (seated(), Admissions::default());
    let mut admit = |who| {
        admissions
            .admit(&game, &config(1), &join_request("a", who), &mut streams[0])
            .unwrap()
    };
    assert!(matches!(admit(2), Some(Seating::New { seat: 2, .. })));
    assert_eq!(admit(1), Some(Seating::Held(1)));

    let index = streams.open(&life("b"), 1).unwrap();
    let mut claim = |over| {
        let mut second = JoinRequest {
            attachment: attachment(9, "b"),
            asked: Asked { ago_ms: 0, over },
            ..join_request("b", 1)
        };
        admissions.claim(0, game.part(), (index, 1), &mut second, &mut streams)
    };
    assert!(claim(None).is_none());
    let notice = claim(Some(1)).unwrap().notice;
    assert!(matches!(notice, Some(Item::Replaced { attachment: 1, .. })));
    assert_eq!(
        answers(&game, &mut streams[index]),
        [Item::Contested { req: 1, held: 1 }]
    );
}

#[test]
fn inputs_let_only_the_next_number_of_the_seats_connection_pass() {
    let ((game, mut streams), mut inputs) = (seated(), Inputs::default());
    let mut passes = |attachment, n| {
        let (seat, id, data) = (1, None, Bytes::new());
        let input = input_of(&UpBody::Input {
            seat,
            attachment,
            n,
            id,
            data,
        });
        (inputs.check_order(game.part(), (&life("a"), 1), &input.unwrap(), &mut streams)).is_some()
    };
    assert_eq!(
        [passes(1, 1), passes(1, 0), passes(2, 1), passes(1, 2)],
        [true, true, false, false]
    );
    assert_eq!(answers(&game, &mut streams[0]), [Item::Resend { seat: 1, n: 1 }]);
}

#[test]
fn mail_that_may_have_arrived_gets_no_error() {
    let ((game, _), mut mail) = (seated(), Mailbox::default());
    let effect = EffectId {
        incarnation: 0,
        event: 1,
        index: 0,
    };
    [1, 2, 2].into_iter().for_each(|number| mail.routed(number));
    [1, 2].into_iter().for_each(|number| mail.not_received(number));
    let fates = [1, 2].map(|number| mail.fate_without_target(game.part(), (number, effect), Absence::Gone));
    assert_eq!(fates, [Fate::Failed("no_target"), Fate::Settled]);

    let receipt = Receipt {
        reasons: Vec::new(),
        from: MatchId::from_u128(8),
        to: MatchId::from_u128(7),
        last: 4,
        refused: vec![4],
        is_over: false,
        epoch: 1,
    };
    let fates = [3, 4, 5].map(|number| mail.fate_by_receipt(number, &receipt));
    assert_eq!(fates, [Some(Fate::Settled), Some(Fate::Refused(None)), None]);
}

#[test]
fn copying_sends_the_rooms_state_only_after_a_change() {
    let ((mut game, mut streams), mut copying) = (seated(), Copying::new());
    game.begin_copying();
    let progress = Progress {
        end: None,
        upgrade: None,
        seats_held_until_ms: None,
    };
    let mut take = |copying: &mut Copying, game: &mut Match| {
        let changes = copying.take_changes(0, game, &mut streams, progress);
        changes.map(|(events, changes)| (events, changes.room.is_some()))
    };
    assert_eq!(
        [take(&mut copying, &mut game), take(&mut copying, &mut game)],
        [Some((0, true)), None]
    );
    apply(&mut game, Event::Save);
    assert_eq!(take(&mut copying, &mut game), Some((1, false)));
    copying.mark_changed();
    assert_eq!(take(&mut copying, &mut game), Some((0, true)));
}

#[test]
fn an_audience_sends_only_to_gateways_that_have_subscribed() {
    let ((game, _), mut audience) = (seated(), Audience::default());
    let flush = |audience: &mut Audience| {
        let mut gateways = Vec::new();
        audience.flush(&game, 1, None, |gateway, _| gateways.push(gateway.clone()));
        gateways
    };
    audience.follow(&game);
    assert_eq!((flush(&mut audience), audience.due_ms(&game)), (vec![], None));
    audience.subscribe(
        0,
        &game,
        &life("b"),
        Subscription {
            watchers: 3,
            last: 0,
            has_gap: false,
        },
    );
    assert_eq!(flush(&mut audience), [life("b")]);
    assert_eq!(audience.wake(5_000, &game), None, "the module has no gate `watch`");
}
