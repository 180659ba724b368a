//! Tests that watchers never see a running match ahead of its configured delay. The tests assert only lower bounds on time, so a slow
//! machine cannot fail them.

use std::time::{Duration, Instant};

use rookery_tests::harness::{TestCluster, eventually};
use serde_json::json;

use super::access::asked;
use super::comparison::{Comparison, Tally};
use super::film::{Film, number};
use super::parlour::{Edition, Person, Room, any_seat, builder, publish};

/// The watch delay of the game's delayed edition. It is longer than a recording's normal lag.
const DELAY_MS: u64 = 4_000;

/// The shortest real delay that the tests accept. It allows for a match's clock starting at up to 50 ms.
const AT_LEAST: Duration = Duration::from_millis(DELAY_MS - 50);

#[tokio::test(flavor = "multi_thread")]
async fn a_running_match_is_never_shown_ahead_of_its_delay() {
    let cluster = builder(2).start().await;
    publish(&cluster, Edition::First).await;
    let older = Room::open(&cluster, 0, json!({})).await;
    let before_the_delay = Person::watching(&cluster, 1, &older, 0).await;
    publish(&cluster, Edition::Delayed).await;
    let mut eve = Person::new(&cluster, 1).await;
    eventually("the newest version is asked", async || {
        asked(&mut eve, "watch.join", &older).await["edition"] == "Delayed"
    })
    .await;
    let newer = Room::open(&cluster, 0, json!({})).await;
    let from_the_start = Person::watching(&cluster, 1, &newer, 0).await;
    tokio::join!(
        a_round_is_held_back(&cluster, &older, before_the_delay),
        a_round_is_held_back(&cluster, &newer, from_the_start),
        the_first_watcher_does_not_wait(&cluster),
    );

    publish(&cluster, Edition::Unwatched).await;
    eventually("the newest version is asked", async || {
        asked(&mut eve, "replay.open", &newer).await["edition"] == "Unwatched"
    })
    .await;
    let unwatched = Room::open(&cluster, 1, json!({})).await;
    eve.is_refused("watch.join", &unwatched.link, json!({}), "forbidden")
        .await;

    publish(&cluster, Edition::Second).await;
    eventually("the newest version is asked", async || {
        asked(&mut eve, "replay.open", &newer).await["edition"] == "Second"
    })
    .await;
    for room in [&newer, &unwatched] {
        assert_eq!(
            eve.must("watch.join", &room.link, json!({})).await["delay_ms"],
            DELAY_MS
        );
    }
}

async fn a_round_is_held_back(cluster: &TestCluster, room: &Room, first: Person) {
    let mut ana = Person::seated(cluster, 0, room, "player").await;
    let mut early = Person::new(cluster, 1).await;
    assert_eq!(
        early.must("watch.join", &room.link, any_seat(1)).await["delay_ms"],
        DELAY_MS
    );
    let since = Instant::now();
    let round = ana.play(room, "mark").await;
    let at = ana.film.time_of(round).unwrap();
    let live = async |mut watcher: Person| {
        watcher.sees_round(round).await;
        assert!(since.elapsed() >= AT_LEAST, "live after {:?}", since.elapsed());
    };
    let late = async |node: usize| live(Person::watching(cluster, node, room, 0).await).await;
    let mut eve = Person::new(cluster, 1).await;
    let replayed = eventually("the replay has the round", async || {
        let opened = eve.ask("replay.open", &room.link, any_seat(0)).await;
        if opened["type"] == "error" {
            return false;
        }
        let (clip, mut film) = (
            eve.must("replay.read", &room.link, json!({"from": at, "until": at + 1}))
                .await,
            Film::default(),
        );
        film.add_clip(&clip);
        let signs = [
            opened["marks"] != json!([]),
            number(&opened["end"]) >= at,
            film.time_of(round).is_some(),
        ];
        assert!(
            signs == [false; 3] || since.elapsed() >= AT_LEAST,
            "{signs:?} after {:?}",
            since.elapsed()
        );
        signs == [true; 3]
    });
    tokio::join!(live(first), live(early), late(0), late(1), replayed);
    let marks = json!([{"at": at, "text": format!("<round {round}>")}]);
    assert_eq!(eve.open_until(room, at).await["marks"], marks);
}

async fn the_first_watcher_does_not_wait(cluster: &TestCluster) {
    let room = Room::open(cluster, 0, json!({"params": {"seed": 1}})).await;
    let mut ana = Person::seated(cluster, 0, &room, "player").await;
    let later = ana.film.end() + DELAY_MS + 500;
    ana.sees("the delay pass", |film| film.end() > later).await;
    let mut eve = Person::watching(cluster, 1, &room, 1).await;
    eve.sees("a state", |film| film.last().state.is_some()).await;
    assert!(eve.film.pushes("match.waiting").all(|(_, push)| push["why"] != "delay"));

    // What is held back outlasts the match.
    ana.play(&room, "finish").await;
    ana.sees_push("match.ended").await;
    eve.sees_push("match.ended").await;
    assert_eq!(eve.film.count("match.joined"), 1);
    Comparison::with(&ana).live(&eve.film, &mut Tally::default());
}
