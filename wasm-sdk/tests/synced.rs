//! Synced state on the mock host, whose views come through the node's own tables and frames.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rookery_sdk::Value;
use rookery_sdk::prelude::*;
use serde::{Deserialize, Serialize};

/// Defines a match `Game` that holds a synced `State`. The closure is called with each input.
macro_rules! game {
    ($tick_hz:expr, |$state:ident, $ctx:ident, $input:ident| $rules:expr) => {
        struct Game {
            state: State,
        }

        impl Match for Game {
            fn manifest() -> Manifest {
                Manifest::json("synced").tick_hz($tick_hz).spectators(2)
            }

            fn start(_: &mut Context, _: &Setup) -> Result<Self, Refusal> {
                Ok(Game {
                    state: State::default(),
                })
            }

            fn load(_: &mut Context, _: &Setup, saved: Saved) -> Result<Self, Refusal> {
                Ok(Game {
                    state: rookery_sdk::state::read(&saved.state)?,
                })
            }

            fn message(&mut self, $ctx: &mut Context, _: Seat, input: Payload) {
                let ($state, $input) = (&mut self.state, input.json::<Value>().unwrap());
                match $input.get("set") {
                    Some(state) => *$state = serde_json::from_value(state.clone()).unwrap(),
                    None => $rules,
                }
            }
        }

        rookery_sdk::export!(Game, state = state);
    };
}

/// A match with the seats 1, 2 and 3, whose state has been replaced.
fn with<M: Match>(state: Value) -> mock::Host<M> {
    let mut host = mock::Host::start(json!(null)).unwrap();
    for name in ["ana", "ben", "cid"] {
        host.join(name).unwrap();
    }
    host.message(Seat(1), json!({ "set": state }));
    host
}

fn keys(map: &Value) -> Vec<&str> {
    map.as_object().unwrap().keys().map(String::as_str).collect()
}

mod types {
    use super::*;

    #[derive(Synced, Serialize, Deserialize, Default, PartialEq, Eq, PartialOrd, Ord)]
    #[serde(rename_all = "snake_case")]
    enum Suit {
        #[default]
        Clubs,
        RedHearts,
    }

    #[derive(Synced, Serialize, Deserialize, Default, PartialEq, Eq, PartialOrd, Ord)]
    struct Id(u16);

    #[derive(Synced, Serialize, Deserialize, Default)]
    struct Metres(f32);

    #[derive(Synced, Serialize, Deserialize, Default)]
    struct Pair<T> {
        left: T,
        rest: Vec<T>,
    }

    #[derive(Synced, Serialize, Deserialize, Default)]
    #[serde(default, rename_all = "camelCase")]
    struct State {
        is_open: bool,
        narrow: (i8, u8, i16, u16),
        words: (i32, u32, usize),
        wide: (i64, u64),
        reals: (f32, f64),
        #[sync(fixed = 4)]
        fixed: Vec<(f32, f64)>,
        suit: Suit,
        #[serde(rename = "a \"name\"")]
        name: String,
        letter: char,
        #[sync(bytes)]
        bytes: (Vec<u8>, Option<[u8; 2]>, Vec<Vec<u8>>),
        none: (Option<u64>, Option<String>, Option<Suit>, Option<f32>),
        some: (Option<u64>, Option<Seat>),
        id: Id,
        nested: Box<Pair<Pair<u8>>>,
        maybe: Option<Pair<bool>>,
        grid: [[Option<Seat>; 2]; 2],
        others: (VecDeque<i8>, BTreeSet<String>),
        by_int: BTreeMap<i64, BTreeMap<String, Vec<Id>>>,
        by_suit: BTreeMap<Suit, u8>,
        #[sync(fixed = 2)]
        by_id: BTreeMap<Id, Metres>,
        r#type: u8,
    }

    game!(0, |_state, _ctx, _input| ());

    #[test]
    fn every_type_reaches_the_client() {
        let mut state = json!({
            "isOpen": true, "narrow": [-128, 255, -300, 65_535], "words": [i32::MIN, i32::MAX, 7], "wide": [-(1i64 << 52), 1u64 << 40],
            "reals": [0.5, 0.1], "fixed": [[1.3, -1.3]], "suit": "red_hearts", "a \"name\"": "Ünal", "letter": "ß",
            "bytes": [[1, 2, 3], [4, 5], [[6], []]], "none": [null, null, null, null], "some": [9, 2], "id": 4,
            "nested": { "left": { "left": 1, "rest": [2] }, "rest": [{ "left": 3, "rest": [4, 5] }, { "left": 6, "rest": [7] }] },
            "maybe": { "left": true, "rest": [false] }, "grid": [[null, 1], [2, null]], "others": [[-1], ["a", "b"]],
            "byInt": { "-5": { "a": [1], "b": [2, 3] }, "6": { "a": [4] } }, "bySuit": { "clubs": 1, "red_hearts": 2 }, "byId": { "8": 1.5 }, "type": 3,
        });
        let host = with::<Game>(state.clone());
        (state["wide"], state["some"][0]) = (json!([-(2f64.powi(52)), 2f64.powi(40)]), json!(9.0));
        let tuple = |members: &Value| {
            (0..)
                .map(|at| format!("{at}"))
                .zip(members.as_array().unwrap().clone())
                .collect()
        };
        for name in ["narrow", "words", "wide", "reals", "bytes", "none", "some", "others"] {
            state[name] = tuple(&state[name]);
        }
        state["fixed"] = json!([{ "0": 1.25, "1": -1.25 }]);
        assert_eq!(host.view(Seat(2)), state);
        assert_eq!(host.log(), []);
        assert_eq!(with::<Game>(json!({})).view(Seat(2)).get("maybe"), None);
    }
}

mod rules {
    use super::*;

    const RADIUS: u32 = 100;

    #[derive(Synced, Serialize, Deserialize, Default)]
    #[serde(default)]
    struct Place {
        #[sync(fixed = 16, smooth)]
        x: f32,
        #[sync(smooth, jump = 500)]
        y: f32,
    }

    #[derive(Synced, Serialize, Deserialize, Default)]
    #[serde(default)]
    struct Car {
        place: Place,
        #[sync(owner)]
        hand: Vec<u8>,
        #[sync(group = team)]
        fuel: u8,
        team: u8,
        #[sync(skip)]
        secret: u8,
    }

    #[derive(Synced, Serialize, Deserialize)]
    struct Mine {
        holder: Option<Seat>,
    }

    #[derive(Synced, Serialize, Deserialize, Default)]
    #[serde(default)]
    struct State {
        #[sync(near(place.x, place.y, radius = RADIUS), history = 500)]
        cars: BTreeMap<Seat, Car>,
        #[sync(owner = holder)]
        mines: BTreeMap<u32, Mine>,
        #[sync(group)]
        plans: BTreeMap<String, String>,
        viewers: Viewers,
    }

    game!(0, |state, ctx, input| {
        let seen = ctx.as_seen("cars", &Seat(input.as_u64().unwrap() as u32));
        ctx.send_json(To::Everyone, &(ctx.seen_at_ms(), seen.map(|seen| seen["place.x"])));
        state.plans.clear();
    });

    #[test]
    fn a_seat_sees_what_it_owns_and_what_its_groups_have() {
        let host = with::<Game>(json!({
            "cars": { "1": { "hand": [7], "fuel": 5, "team": 1, "secret": 9 }, "2": { "hand": [8], "fuel": 6, "team": 2 } },
            "mines": { "10": { "holder": 2 }, "11": { "holder": null } },
            "plans": { "red": "attack", "blue": "wait" },
            "viewers": { "1": { "groups": ["1", "red"] }, "3": { "all": true } },
        }));
        let place = json!({ "x": 0.0, "y": 0.0 });
        let cars = json!({ "1": { "place": place, "hand": [7], "fuel": 5, "team": 1 }, "2": { "place": place, "hand": [], "team": 2 } });
        assert_eq!(
            host.view(Seat(1)),
            json!({ "cars": cars, "mines": {}, "plans": { "red": "attack" } })
        );
        assert_eq!(keys(&host.view(Seat(2))["mines"]), ["10"]);
        assert_eq!(keys(&host.view(Seat(3))["plans"]), ["blue", "red"]);
    }

    #[test]
    fn a_row_comes_at_the_radius_and_goes_a_little_beyond() {
        let mut host = with::<Game>(json!({}));
        for (x, is_seen) in [(105, false), (99, true), (105, true), (111, false)] {
            host.message(
                Seat(1),
                json!({ "set": { "cars": { "1": {}, "2": { "place": { "x": x } } } } }),
            );
            assert_eq!(host.view(Seat(1))["cars"].get("2").is_some(), is_seen, "at {x}");
        }
    }

    #[test]
    fn an_input_sees_rows_as_its_sender_did() {
        let mut host = with::<Game>(json!({ "cars": { "1": {} } }));
        for x in [0, 10, 30] {
            host.advance(if x == 0 { 1_000 } else { 50 });
            host.message(Seat(1), json!({ "set": { "cars": { "2": { "place": { "x": x } } } } }));
        }
        host.message_seen(Seat(1), 1_075, json!(2));
        host.message_seen(Seat(1), 0, json!(2));
        host.message(Seat(1), json!(2));
        host.message(Seat(1), json!(3));
        let expected = [
            json!([1_075.0, 20.0]),
            json!([600.0, null]),
            json!([1_100.0, 30.0]),
            json!([1_100.0, null]),
        ];
        assert_eq!(host.heard_json(Seat(1)), expected);
    }
}

mod renewing {
    use super::*;

    #[derive(Synced, Serialize, Deserialize, Default)]
    struct Ball {
        #[sync(smooth)]
        x: f32,
        #[sync(manual)]
        marks: Vec<u8>,
    }

    #[derive(Synced, Serialize, Deserialize, Default)]
    struct State {
        #[sync(history = 500)]
        balls: BTreeMap<String, Ball>,
    }

    game!(0, |state, ctx, input| {
        if let Some(x) = input.as_f64() {
            let (x, marks) = (x as f32, vec![7]);
            state.balls.insert("ball".into(), Ball { x, marks });
            ctx.renew("balls", "ball");
        }
        ctx.send_json(To::Everyone, &ctx.as_seen("balls", "ball").map(|seen| seen["x"]));
    });

    #[test]
    fn a_renewed_row_has_no_past_and_keeps_its_manual_tables() {
        let mut host = with::<Game>(json!({ "balls": { "ball": { "x": 500, "marks": [] } } }));
        host.advance(50);
        host.message_seen(Seat(1), 25, json!(null));
        host.message_seen(Seat(1), 25, json!(-500));
        host.message_seen(Seat(1), 25, json!(null));
        host.message(Seat(1), json!(null));
        let expected = [json!(500.0), json!(null), json!(null), json!(-500.0)];
        assert_eq!(host.heard_json(Seat(1)), expected);
        assert_eq!(host.view(Seat(1))["balls"]["ball"]["marks"], json!([7]));
    }
}

mod timing {
    use super::*;

    #[derive(Synced, Serialize, Deserialize, Default)]
    #[serde(default)]
    struct State {
        count: u8,
        #[sync(manual)]
        walls: Vec<u8>,
    }

    game!(20, |state, ctx, input| {
        state.count += 1;
        match input.as_str().unwrap() {
            "sync" => ctx.sync(),
            "finish" => ctx.finish_json(&0),
            table => ctx.touch(table),
        }
    });

    #[test]
    fn a_ticking_match_syncs_after_a_tick_when_it_asks_and_at_its_end() {
        let mut host = with::<Game>(json!({ "count": 1 }));
        let count = |host: &mock::Host<Game>| host.view(Seat(1))["count"].clone();
        assert_eq!(count(&host), 0);
        host.tick();
        assert_eq!(count(&host), 1);
        host.message(Seat(1), json!("sync"));
        assert_eq!(count(&host), 2);
        host.message(Seat(1), json!("walls"));
        assert_eq!(count(&host), 2);
        host.end("operator");
        assert_eq!(count(&host), 3);
    }

    #[test]
    fn a_manual_table_is_synced_after_a_touch_and_a_load() {
        let mut host = with::<Game>(json!({ "walls": [1] }));
        let mut walls_after = |play: &dyn Fn(&mut mock::Host<Game>)| {
            play(&mut host);
            host.tick();
            host.view(Seat(1))["walls"].clone()
        };
        assert_eq!(walls_after(&|_| ()), json!([]));
        assert_eq!(walls_after(&|host| host.message(Seat(1), json!("walls"))), json!([1]));
        assert_eq!(
            walls_after(&|host| host.message(Seat(1), json!({ "set": {} }))),
            json!([1])
        );
        assert_eq!(walls_after(&|host| drop(host.load("0.1.0", "nonsense"))), json!([1]));
        assert_eq!(
            walls_after(&|host| host.load("0.1.0", r#"{"walls":[2]}"#).unwrap()),
            json!([2])
        );
        let words = host.undone(|host| host.message(Seat(1), json!("wals")));
        assert!(words.contains("no table `wals`"), "{words}");
        assert_eq!(host.view(Seat(1)), json!({ "count": 0, "walls": [2] }));
    }
}

mod faults {
    use super::*;

    #[derive(Synced, Serialize, Deserialize, Default, Clone)]
    struct Look {
        name: String,
        #[sync(angle = 2)]
        angle: f64,
    }

    #[derive(Synced, Serialize, Deserialize, Default, Clone)]
    struct Car {
        #[sync(fixed = 16)]
        x: f32,
        look: Look,
    }

    #[derive(Synced, Serialize, Deserialize, Default)]
    struct State {
        cars: BTreeMap<u64, Car>,
        count: u32,
        id: u64,
        marks: Vec<bool>,
    }

    game!(10, |state, _ctx, input| if input == "rows" {
        state.marks = vec![true; 70_000];
    } else {
        let (x, angle) = if input == "fine" { (1.0, 0.0) } else { (1e30, f64::NAN) };
        let car = |x, name: &str, angle| {
            let name = name.into();
            let look = Look { name, angle };
            Car { x, look }
        };
        let long = "x".repeat(2 << 20);
        state.cars = [
            (1, car(x, "", angle)),
            (2, car(2.0, &long, 0.0)),
            (u64::MAX, car(0.0, "", 0.0)),
        ]
        .into();
        (state.count, state.id) = if input == "fine" { (7, 8) } else { (u32::MAX, u64::MAX) };
    });

    #[test]
    fn a_value_that_does_not_fit_reaches_no_client_and_its_path_is_logged_once() {
        let mut host = mock::Host::<Game>::start(json!(null)).unwrap();
        let ana = host.join("ana").unwrap();
        for input in ["fine", "wrong", "wrong"] {
            host.message(ana, json!(input));
            host.tick();
        }
        let car = json!({ "x": 2.0, "look": { "name": "", "angle": 0.0 } });
        assert_eq!(
            host.view(ana),
            json!({ "cars": { "2": car }, "count": 7, "id": 8.0, "marks": [] })
        );
        let paths = Vec::from_iter(host.log().iter().map(|(_, line)| line.split(' ').next().unwrap()));
        assert_eq!(
            paths.join(" "),
            "state.cars.look.name state.cars state.cars.x state.cars.look.angle state.count state.id"
        );
    }

    mod without_ticks {
        use super::*;

        game!(0, |state, _ctx, _input| state.count = 3_000_000_000);

        #[test]
        #[should_panic = "state.count does not fit a signed integer of 32 bits"]
        fn a_number_that_does_not_fit_fails_the_call() {
            with::<Game>(json!(State::default())).message(Seat(1), json!(null));
        }
    }

    #[test]
    fn too_many_rows_are_left_out_and_logged() {
        let mut host = mock::Host::<Game>::start(json!(null)).unwrap();
        let ana = host.join("ana").unwrap();
        host.message(ana, json!("rows"));
        host.tick();
        assert!(
            matches!(host.log(), [(Level::Warn, line)] if line.starts_with("state.marks")),
            "{:?}",
            host.log()
        );
    }

    #[test]
    fn a_step_rounds_as_clients_do() {
        let mut car = Car::default();
        car.step(|car| (car.x, car.look.angle) = (-1.03, -1.5));
        assert_eq!((car.x, car.look.angle), (-1.0, 1.5 * std::f64::consts::PI));
        car.step(|car| car.x = f32::NAN);
        assert!(car.x.is_nan(), "it stays for the next sync to report");
    }
}

mod stepping {
    use super::*;

    #[derive(Synced, Default, Serialize, Deserialize)]
    #[serde(default)]
    struct State {
        #[sync(fixed = 16)]
        x: f64,
        #[sync(fixed = 16)]
        v: f32,
        #[sync(fixed = 16)]
        tanks: BTreeMap<u32, f64>,
        #[sync(fixed = 16)]
        fuel: f64,
        #[sync(angle = 8)]
        angle: f64,
    }

    game!(0, |state, _ctx, input| for _ in 0..300 {
        match input.as_str().unwrap() {
            "brake" => state.step(|car| (car.v, car.angle, car.x) = (car.v * 0.95, 1.2345, car.x + 3.3)),
            _ => {
                state.x += 0.02;
                state.step(|car| car.x += 1.0);
            }
        }
    });

    #[test]
    fn numbers_that_a_step_does_not_change_stay_exact_and_the_step_sees_them_as_clients_do() {
        let mut car = State::default();
        (car.fuel, car.tanks) = (100.0, BTreeMap::from([(9, 100.0)]));
        let mut predicted = 0.0;
        for count in 0..300 {
            car.fuel -= 0.04;
            *car.tanks.get_mut(&9).unwrap() -= 0.04;
            predicted += 10.0 * (car.fuel * 16.0).round() / 16.0;
            car.step(|car| {
                car.x += 10.0 * car.fuel;
                car.tanks.insert(count % 5, 1.01);
            });
        }
        assert!((car.fuel - 88.0).abs() < 1e-9 && (car.tanks[&9] - 88.0).abs() < 1e-9);
        assert_eq!((car.x, car.tanks[&4]), (predicted, 1.0));
    }

    #[test]
    fn a_field_whose_changes_are_rounded_away_is_named_once_and_none_that_is_merely_set() {
        for (input, words) in [
            ("brake", "the step function's changes of v: 0.59375 became 0.625"),
            ("drift", "what is done to x between steps"),
        ] {
            let mut host = with::<Game>(json!({"v": 10}));
            host.message(Seat(1), json!(input));
            host.message(Seat(1), json!(input));
            let log = host.log();
            assert!(matches!(log, [(Level::Warn, line)] if line.contains(words)), "{log:?}");
        }
    }
}

mod unowned {
    use super::*;

    #[derive(Synced, Serialize, Deserialize, Default)]
    struct State {
        #[sync(owner)]
        hands: BTreeMap<u32, u8>,
    }

    game!(0, |_state, _ctx, _input| ());

    #[test]
    #[should_panic(expected = "`hands` has `owner`, but is in no map with `Seat` keys")]
    fn an_owner_that_nothing_names_is_refused() {
        with::<Game>(json!({}));
    }
}

mod wrong_sight {
    use super::*;

    #[derive(Synced, Serialize, Deserialize, Default)]
    struct Plan {
        steps: Vec<String>,
        note: Option<f64>,
        team: u32,
    }

    #[derive(Synced, Serialize, Deserialize, Default)]
    struct Car {
        #[sync(group = team)]
        orders: Vec<u8>,
        team: u32,
        x: f32,
        y: f32,
    }

    #[derive(Synced, Serialize, Deserialize, Default)]
    struct Coin {
        #[sync(fixed = 16)]
        x: f64,
        y: f32,
        #[sync(manual)]
        marks: Vec<u8>,
    }

    #[derive(Synced, Serialize, Deserialize, Default)]
    struct State {
        #[sync(group = team)]
        plans: BTreeMap<String, Plan>,
        cars: BTreeMap<Seat, Car>,
        #[sync(near(x, y, radius = 100))]
        coins: BTreeMap<u32, Coin>,
        viewers: Viewers,
    }

    game!(10, |state, ctx, input| {
        ctx.sync();
        let value: f32 = input[1].as_str().unwrap().parse().unwrap();
        match input[0].as_str().unwrap() {
            "car" => state.cars.get_mut(&Seat(1)).unwrap().x = value,
            "coin" => state.coins.get_mut(&1).unwrap().x = value.into(),
            "eye" => state.viewers.get_mut(&Seat(1)).unwrap().x = Some(value),
            _ => ctx.touch("coins.marks"),
        }
    });

    fn playing() -> mock::Host<Game> {
        let max = i32::MAX;
        let car = |team: u32| json!({ "orders": [7], "team": team, "x": 0, "y": 0 });
        let mut host = with(json!({
            "plans": { "a": { "steps": ["hush"], "team": u32::MAX }, "b": { "steps": ["go"], "note": 0.5, "team": max } },
            "cars": { "1": car(0), "2": car(max as u32), "3": car(u32::MAX) },
            "coins": { "1": { "x": 0, "y": 0, "marks": [5] } },
            "viewers": { "1": { "groups": [max.to_string()], "y": 0 } },
        }));
        host.tick();
        host
    }

    #[test]
    fn a_group_that_does_not_fit_is_nobodys() {
        let host = playing();
        let view = host.view(Seat(1));
        assert_eq!(
            view["plans"],
            json!({ "b": { "steps": ["go"], "note": 0.5, "team": i32::MAX } })
        );
        assert_eq!(
            [&view["cars"]["3"], &view["cars"]["2"]["orders"]],
            [&json!(null), &json!([7])]
        );
        let line = &host.log()[0].1;
        assert!(
            line.starts_with("state.plans.team does not fit") && line.contains("nobody gets"),
            "{line}"
        );
    }

    #[test]
    fn a_position_that_does_not_fit_is_near_nothing_until_it_is_mended() {
        let mut host = playing();
        host.message(Seat(1), json!(["touch", "0"]));
        for (what, wrong) in [("car", "NaN"), ("coin", "inf"), ("coin", "1e30"), ("eye", "NaN")] {
            host.message(Seat(1), json!([what, wrong]));
            assert_eq!(host.view(Seat(1))["coins"], json!({}), "{what} at {wrong}");
            host.message(Seat(1), json!([what, "0"]));
            assert_eq!(
                host.view(Seat(1))["coins"]["1"]["marks"],
                json!([5]),
                "{what} after {wrong}"
            );
        }
    }
}
