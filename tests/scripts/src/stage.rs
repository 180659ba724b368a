//! The fixture of these tests: a match to which events are applied one by one, and its answers as text.

use std::sync::OnceLock;

use bytes::Bytes;
use rookery_protocol::client::{LeaveReason, Role};
use rookery_protocol::{MatchId, NodeName, PlayerId, Seat, SessionId};
use rookery_runtime::matches::event::{Attachment, Event, Occupant, Topic};
use rookery_runtime::matches::machine::{Applied, Match};
use rookery_runtime::matches::output::{Audience, Body};
use rookery_runtime::matches::part::{Admission, StartRecord};
use rookery_runtime::wasm::{Engine, EngineConfig, Failure, Module};

/// One engine for all tests, which run in parallel as matches do.
pub(super) fn engine() -> &'static Engine {
    static ENGINE: OnceLock<Engine> = OnceLock::new();
    ENGINE.get_or_init(|| Engine::new(caches()).unwrap())
}

/// Under nextest each test is a process, and would compile the engine of scripts for seconds. It is kept by its digest.
pub(super) fn caches() -> EngineConfig {
    EngineConfig {
        cache_dir: std::env::var_os("ROOKERY_TEST_COMPILED").map(Into::into),
        shared_cache_dir: Some(std::env::current_exe().unwrap().with_file_name("shared-code")),
    }
}

pub(super) fn start_record(module: &Module) -> StartRecord {
    StartRecord::new(MatchId::from_u128(77), module, 42, 1_700_000_000_000)
}

pub(super) struct Stage {
    pub(super) game: Match,
    pub(super) now_ms: u64,
    pub(super) last: Applied,
}

impl Stage {
    /// A match that has not started.
    pub(super) fn playing(module: &Module) -> Stage {
        Stage {
            game: Match::create(module, start_record(module)).unwrap(),
            now_ms: 0,
            last: Applied::default(),
        }
    }

    pub(super) fn apply(&mut self, event: Event) -> &Applied {
        self.game.apply(self.now_ms, event, &mut self.last);
        &self.last
    }

    /// Seats a person on the seat that the match offers.
    pub(super) fn join(&mut self, person: u128, role: Role) -> Seat {
        let player = PlayerId::from_u128(person);
        let Admission::Free { seat, team } = self.game.part().admit(player, role) else {
            panic!("no free seat")
        };
        self.apply(Event::Join {
            seat,
            occupant: occupant(person, role, team),
            ctx: Bytes::new(),
        });
        seat
    }

    pub(super) fn send(&mut self, seat: Seat, data: &[u8]) -> &Applied {
        self.apply(Event::Message {
            seat,
            n: 0,
            data: Bytes::copy_from_slice(data),
        })
    }

    /// Saves the match.
    pub(super) fn save(&mut self) -> Result<Bytes, Failure> {
        self.apply(Event::Save);
        match self.last.saved.take() {
            Some(state) => Ok(state),
            None => Err(self.failure().clone()),
        }
    }

    pub(super) fn leave(&mut self, seat: Seat) -> &Applied {
        self.apply(Event::Leave {
            seat,
            reason: LeaveReason::Left,
        })
    }

    pub(super) fn away(&mut self, seat: Seat) -> &Applied {
        self.apply(Event::Signal {
            topic: Topic::SeatAway { seat },
        })
    }

    pub(super) fn resync(&mut self, seat: Seat, number: u64) -> &Applied {
        self.apply(Event::Resync {
            seat,
            attach: Some(attachment(number)),
        })
    }

    /// Sends a message, and returns the [`Stage::result`].
    pub(super) fn run(&mut self, code: &str) -> String {
        self.send(1, &serde_json::to_vec(code).unwrap());
        self.result()
    }

    /// The outputs of the last event, or why it failed. Messages to seat 1 appear as their text.
    pub(super) fn result(&self) -> String {
        match (&self.last.failure, self.last.log.last()) {
            (Some(failure), Some((_, line))) if line.starts_with("uncaught") => {
                format!("{}: {line}", failure.kind.as_str())
            }
            (Some(failure), _) => failure.to_string(),
            (None, _) => {
                let texts = self
                    .last
                    .outputs
                    .iter()
                    .map(|output| match (&output.audience, &output.body) {
                        (Audience::One(1), Body::Data { data }) => String::from_utf8_lossy(data).into_owned(),
                        (Audience::Everyone, Body::Data { data }) => {
                            format!("everyone {}", String::from_utf8_lossy(data))
                        }
                        other => format!("{other:?}"),
                    });
                texts.collect::<Vec<_>>().join(" ")
            }
        }
    }

    /// A copy of the match, made by replaying its history.
    pub(super) fn replayed(&self, module: &Module) -> Match {
        let history = self.game.history().unwrap();
        let mut copy = Match::from_base(module, history.part().clone(), history.image().cloned()).unwrap();
        for recorded in history.journal().records() {
            copy.follow(recorded.unwrap(), module, &mut Applied::default()).unwrap();
        }
        copy
    }

    /// The size of the guest's memory.
    pub(super) fn memory_bytes(&self) -> u64 {
        let budgets = self.game.usage().budgets;
        budgets
            .iter()
            .find(|budget| budget.name == "memory_bytes")
            .unwrap()
            .used
    }

    pub(super) fn failure(&self) -> &Failure {
        self.last.failure.as_ref().expect("the event was cut off")
    }
}

fn attachment(number: u64) -> Attachment {
    Attachment {
        number,
        session: SessionId::from_u128(number.into()),
        node: "node-1".parse::<NodeName>().unwrap(),
        generation: 1,
    }
}

fn occupant(person: u128, role: Role, team: Option<u32>) -> Occupant {
    Occupant {
        player: PlayerId::from_u128(person),
        name: format!("p{person}"),
        role,
        team,
        attachment: attachment(person as u64),
        previous_seat: None,
        via: None,
    }
}
