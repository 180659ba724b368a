//! Plays seeded matches with a move, an upgrade and a takeover. A viewer of a seat must see what that seat's client had, and no other
//! secret.
//!
//! A seated spectator's client is the reference for the audience's view. The seed decides which inputs are played, but not at which tick
//! they arrive.

use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rookery_features::scaled;
use rookery_tests::harness::placed::{metric_becomes, move_to, pair};
use rookery_tests::harness::{TestCluster, eventually};
use serde_json::json;

use super::comparison::{Comparison, Tally, is_upgraded};
use super::film::number;
use super::parlour::{Edition, Person, Room, builder, publish};

/// The node that is killed. It has no clients.
const DOOMED: usize = 0;

#[derive(Debug, Clone, Copy)]
enum Turn {
    Join,
    Leave,
    Upgrade,
    MoveAndTakeOver,
    FailedCall,
}

struct Story {
    cluster: TestCluster,
    random: StdRng,
    room: Room,
    /// The people with a seat: first the spectator, then the players.
    seated: Vec<Person>,
    gone: Vec<Person>,
    watchers: Vec<Person>,
}

#[tokio::test(flavor = "multi_thread")]
async fn a_viewer_is_shown_what_the_seat_had_and_no_other_secret() {
    let given = std::env::var("ROOKERY_SEED").map(|seed| seed.parse().unwrap());
    for seed in given.map_or(1..=scaled(1, 10), |seed| seed..=seed) {
        let mut story = Story::begin(seed).await;
        let mut turns = [
            Turn::Join,
            Turn::Leave,
            Turn::Upgrade,
            Turn::MoveAndTakeOver,
            Turn::FailedCall,
        ];
        turns.shuffle(&mut story.random);
        println!("seed {seed}: {turns:?}");
        for turn in turns {
            story.play().await;
            story.take(turn).await;
        }
        story.play().await;
        story.finish().await;
        story.check().await;
        story.plant_a_leak().await;
    }
}

impl Story {
    async fn begin(seed: u64) -> Self {
        let (cluster, mut random) = (builder(3).short_timing().start().await, StdRng::seed_from_u64(seed));
        publish(&cluster, Edition::Second).await;
        publish(&cluster, Edition::First).await;
        let room = Room::open(
            &cluster,
            1,
            json!({"params": {"seed": random.random_range(1..1 << 30)}}),
        )
        .await;
        let (mut seated, mut watchers) = (Vec::new(), Vec::new());
        for (node, role) in [(2, "spectator"), (1, "player"), (2, "player"), (2, "player")] {
            let person = Person::seated(&cluster, node, &room, role).await;
            watchers.push(Person::watching(&cluster, 2, &room, view_of(&person)).await);
            seated.push(person);
        }
        let gone = Vec::new();
        Self {
            cluster,
            random,
            room,
            seated,
            gone,
            watchers,
        }
    }

    /// Has each player deal a round, and adds a watcher. A client may skip published values, so everybody waits for each round.
    async fn play(&mut self) {
        for player in 1..self.seated.len() {
            let round = self.seated[player].send(&self.room, "deal").await;
            for person in self.seated.iter_mut().chain(&mut self.watchers) {
                person.sees_round(round).await;
            }
            let later = self.seated[0].film.end() + self.random.random_range(1..200);
            self.seated[0].sees("more ticks", |film| film.end() >= later).await;
        }
        let view = view_of(&self.seated[self.random.random_range(0..self.seated.len())]);
        let node = self.random.random_range(1..=2);
        self.watchers
            .push(Person::watching(&self.cluster, node, &self.room, view).await);
    }

    async fn take(&mut self, turn: Turn) {
        let Self {
            cluster, room, seated, ..
        } = self;
        match turn {
            Turn::Join => seated.push(Person::seated(cluster, 1, room, "player").await),
            Turn::Leave => {
                let mut player = seated.remove(self.random.random_range(1..seated.len()));
                player.must("match.leave", &room.id, json!({})).await;
                self.gone.push(player);
            }
            Turn::FailedCall => drop(seated[1].send(room, "fail").await),
            Turn::Upgrade => {
                let path = format!("/v1/matches/{}/upgrade", room.id);
                eventually("it is upgraded", async || {
                    cluster.ops(1).post(&path, json!({"to": "2.0.0"})).await.0 == 200
                })
                .await;
            }
            Turn::MoveAndTakeOver => {
                move_to(cluster, &room.id, DOOMED).await;
                eventually("it has a backup", async || pair(cluster, 1, &room.id).await.0 == DOOMED).await;
                self.play().await;
                let mut viewer = Person::new(&self.cluster, 1).await;
                viewer.open_until(&self.room, self.seated[0].film.end()).await;
                self.play().await;
                // A recording stays whole only if the events before the backup's snapshot are written, and any tick may bring a snapshot.
                metric_becomes(&self.cluster, DOOMED, "rookery_recording_waiting_bytes", 0.0).await;
                self.cluster.node_mut(DOOMED).kill();
            }
        }
    }

    async fn finish(&mut self) {
        let round = self.seated[1].send(&self.room, "finish").await;
        for person in self.seated.iter_mut().chain(&mut self.watchers) {
            person.sees_push("match.ended").await;
            let (_, ended) = person.film.pushes("match.ended").next().unwrap();
            assert_eq!(ended["result"], json!({"rounds": round}));
            assert!(is_upgraded(person.film.last().state.unwrap()));
        }
        for person in self.seated.iter_mut().chain(&mut self.gone) {
            person.film.date_players();
        }
    }

    async fn check(&mut self) {
        let Self { room, random, .. } = self;
        let mut viewer = Person::new(&self.cluster, random.random_range(1..=2)).await;
        let end = self.seated[0].film.end();
        viewer.open_ended(room).await;
        let opened = viewer.open_until(room, end).await;
        let (_, timeline) = self.cluster.ops(1).get(&format!("/v1/timelines/{}", room.id)).await;
        assert_eq!(opened["partial"], false, "{}", timeline["gaps"]);
        let start = number(&opened["start"]);
        let [mut live, mut played, mut sought] = [(); 3].map(|()| Tally::default());
        for player in self.seated.iter().chain(&self.gone) {
            let (comparison, view) = (Comparison::with(player), view_of(player));
            let mut times = vec![start, end];
            times.extend((0..20).map(|_| random.random_range(start..end)));
            times.sort_unstable();
            let whole = viewer.replay(room, view, &times).await;
            assert_eq!(whole.count("match.ended"), 1);
            assert_eq!(whole.leaks(view), [""; 0], "seat {view}");
            comparison.replayed(&whole, start..=end, &mut played);

            // Every other seek is for the very millisecond of an event.
            for seek in 0..24 {
                let from = match seek % 2 {
                    0 => random.random_range(comparison.span.clone()),
                    _ => player.film.cues[random.random_range(0..player.film.cues.len())]
                        .0
                        .max(start),
                };
                let times =
                    [0, random.random_range(0..100), random.random_range(100..300)].map(|ms| end.min(from + ms));
                let film = viewer.replay(room, view, &times).await;
                assert_eq!(film.leaks(view), [""; 0], "seat {view} from {from}");
                comparison.replayed(&film, from..=times[2], &mut sought);
            }

            // Random seeks may miss the few times at which a chapter has a row on the edge.
            for at in comparison.lingering_times().step_by(3) {
                comparison.replayed(&viewer.replay(room, view, &[at, at]).await, at..=at, &mut sought);
            }

            let mut films = vec![&whole];
            for watcher in self.watchers.iter().filter(|watcher| watcher.seat == view) {
                assert_eq!(watcher.film.leaks(view), [""; 0], "seat {view}");
                comparison.live(&watcher.film, &mut live);
                // A late watcher shares the first one's view, with the rows on its edge.
                let first = self
                    .watchers
                    .iter()
                    .find(|first| (first.seat, first.node) == (view, watcher.node));
                for (at, ..) in watcher.film.states() {
                    assert_eq!(watcher.film.picture(at).state, first.unwrap().film.picture(at).state);
                }
                watcher.was_never_told_of(room);
                films.push(&watcher.film);
            }

            let time_of = |change: &str| self.seated[0].film.messages().find(|(_, data)| data[change] == view);
            let Some((joined, _)) = time_of("joined") else { continue };
            let taken = joined..=time_of("left").map_or(u64::MAX, |(at, _)| at);
            let sought = viewer.replay(room, view, &[end, end]).await;
            for film in films.into_iter().chain([&sought]) {
                for (at, cue) in film.cues.iter().filter(|(at, _)| !taken.contains(at)) {
                    let shown = format!("{cue:?} {:?}", film.picture(*at).values);
                    assert!(
                        !shown.contains("secret-"),
                        "seat {view} is taken in {taken:?}, and at {at} shows {shown}"
                    );
                }
            }
        }
        viewer.was_never_told_of(room);
        for (name, tally) in [("live", live), ("played", played), ("sought", sought)] {
            println!("{name}: {tally:?}");
            assert!(tally.compared > 50 && tally.lingering > 0);
        }
    }

    /// Checks that the leak detector works, in a separate match in which the game copies a card into a public field.
    async fn plant_a_leak(&self) {
        let room = Room::open(&self.cluster, 1, json!({})).await;
        let mut player = Person::seated(&self.cluster, 1, &room, "player").await;
        let mut viewer = Person::watching(&self.cluster, 2, &room, 0).await;
        player.play(&room, "leak").await;
        player.play(&room, "finish").await;
        viewer.sees_push("match.ended").await;
        assert_eq!(viewer.film.leaks(0), ["seat1"]);
        let end = number(&viewer.open_until(&room, viewer.film.end()).await["end"]);
        assert_eq!(viewer.replay(&room, 0, &[end, end]).await.leaks(0), ["seat1"]);
    }
}

/// Returns the view to request for this person: their seat, or 0 (the audience's view) for the spectator, who has seat 1.
fn view_of(person: &Person) -> u64 {
    if person.seat == 1 { 0 } else { person.seat }
}
