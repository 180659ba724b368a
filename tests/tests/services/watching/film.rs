//! Records everything that a client was shown of a match, by match time. It decodes clips as the reference describes, without using the
//! node's code.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base64::Engine as _;
use rookery_state::wire::{self, Kind};
use rookery_state::{Mirror, Schema};
use serde_json::Value;

/// One frame, decoded.
#[derive(Debug)]
pub(super) enum Shown {
    /// A frame of synced state: its kind, and the whole state after applying it.
    State(Kind, Value),
    Push(Value),
}

#[derive(Default)]
pub(super) struct Film {
    pub(super) cues: Vec<(u64, Shown)>,
    bytes: Vec<u8>,
    mirror: Option<Mirror>,
}

/// The synced state, published values and players that a client has at one point in time.
#[derive(Debug, Default)]
pub(super) struct Picture<'a> {
    pub(super) state: Option<&'a Value>,
    pub(super) values: BTreeMap<&'a str, &'a Value>,
    pub(super) players: BTreeMap<u64, &'a Value>,
}

impl Film {
    /// Records the timed frames of a `watch.clip` or a `replay.clip`.
    pub(super) fn add_clip(&mut self, clip: &Value) {
        self.add_cues(&bytes_of(clip));
    }

    pub(super) fn add_cues(&mut self, mut rest: &[u8]) {
        while !rest.is_empty() {
            let (at, length) = (leb128(&mut rest), leb128(&mut rest));
            let frame = rest.split_off(..length as usize).expect("a cue is whole");
            if frame[0] == wire::MARK {
                assert_eq!(wire::Frame::read(frame).unwrap().channel, 0);
            }
            let shown = self.decode(frame);
            self.cues.extend(shown.map(|shown| (at, shown)));
            assert_eq!(self.mirror.as_ref().map_or(0, Mirror::n), 0, "a clip shows no inputs");
        }
    }

    /// Records a push that a seated client has received. A push without a time gets the time of the previous one.
    pub(super) fn add_seated(&mut self, push: &Value) {
        let frame = match push["type"] == "state" {
            true => bytes_of(push),
            false => push.to_string().into_bytes(),
        };
        let Some(shown) = self.decode(&frame) else { return };
        let at = match shown {
            Shown::State(..) => self.mirror.as_ref().unwrap().at_ms(),
            Shown::Push(_) => push["at"].as_u64().unwrap_or(self.end()),
        };
        self.cues.push((at, shown));
    }

    /// Gives each `match.players` of a seated client the time of the message with which the game announces that change.
    pub(super) fn date_players(&mut self) {
        let messages = Vec::from_iter(self.messages().map(|(at, data)| (at, data.clone())));
        for (at, shown) in &mut self.cues {
            let Shown::Push(push) = shown else { continue };
            for change in ["joined", "left"] {
                let seat = &push[change][0]["seat"];
                let announced = messages.iter().find(|(_, data)| seat.is_u64() && data[change] == *seat);
                *at = announced.map_or(*at, |(at, _)| *at);
            }
        }
    }

    fn decode(&mut self, bytes: &[u8]) -> Option<Shown> {
        self.bytes.extend(bytes);
        let Ok(frame) = wire::Frame::read(bytes) else {
            let push: Value = serde_json::from_slice(bytes).unwrap();
            self.mirror.take_if(|_| push["type"] == "match.joined");
            return Some(Shown::Push(push));
        };
        let kind = frame.kind?;
        if kind == Kind::Schema {
            self.mirror = Some(Mirror::new(Arc::new(Schema::parse(frame.schema().unwrap().1).unwrap())));
            return None;
        }
        let mirror = self.mirror.as_mut().expect("a schema comes first");
        mirror.apply(kind, frame.body).unwrap();
        Some(Shown::State(kind, mirror.value()))
    }

    pub(super) fn end(&self) -> u64 {
        self.cues.iter().map(|(at, _)| *at).max().unwrap_or(0)
    }

    pub(super) fn states(&self) -> impl Iterator<Item = (u64, Kind, &Value)> {
        self.cues.iter().filter_map(|(at, shown)| match shown {
            Shown::State(kind, state) => Some((*at, *kind, state)),
            Shown::Push(_) => None,
        })
    }

    pub(super) fn pushes(&self, kind: &'static str) -> impl Iterator<Item = (u64, &Value)> {
        self.cues.iter().filter_map(move |(at, shown)| match shown {
            Shown::Push(push) => (push["type"] == kind).then_some((*at, push)),
            Shown::State(..) => None,
        })
    }

    pub(super) fn count(&self, kind: &'static str) -> usize {
        self.pushes(kind).count()
    }

    pub(super) fn messages(&self) -> impl Iterator<Item = (u64, &Value)> {
        let messages = self.pushes("match.data").filter(|(_, push)| push["key"].is_null());
        messages.map(|(at, push)| (at, &push["data"]))
    }

    /// Returns the match time at which this recording first shows `round` or a later round.
    pub(super) fn time_of(&self, round: u64) -> Option<u64> {
        let is_it = |push: &Value| push["key"] == "round" && push["data"].as_u64() >= Some(round);
        self.pushes("match.data")
            .find(|(_, push)| is_it(push))
            .map(|(at, _)| at)
    }

    pub(super) fn last(&self) -> Picture<'_> {
        self.picture(u64::MAX)
    }

    /// Returns what the client had after all frames up to and including the millisecond `time`.
    pub(super) fn picture(&self, time: u64) -> Picture<'_> {
        let mut picture = Picture::default();
        for (_, shown) in self.cues.iter().filter(|(at, _)| *at <= time) {
            match shown {
                Shown::State(_, state) => picture.state = Some(state),
                Shown::Push(push) => picture.apply(push),
            }
        }
        picture
    }

    /// Returns the owners of the secrets in this recording. Asserts that the raw bytes contain the same secrets as the decoded values.
    pub(super) fn secrets(&self) -> BTreeSet<String> {
        let decoded = self
            .cues
            .iter()
            .map(|(_, Shown::State(_, value) | Shown::Push(value))| value);
        let decoded = decoded.flat_map(|value| secrets_in(&value.to_string())).collect();
        assert_eq!(
            secrets_in(&shifted(&self.bytes)),
            decoded,
            "the secrets in the bytes, and in the values"
        );
        decoded
    }

    /// Returns the secrets in this recording that the view of `seat` must not contain.
    pub(super) fn leaks(&self, seat: u64) -> Vec<String> {
        let own = match seat {
            0 => vec!["spectators".into()],
            _ => vec!["players".into(), format!("seat{seat}"), format!("team{}", seat % 2)],
        };
        let is_leak = |whose: &String| match whose.strip_prefix("not") {
            Some(excepted) => excepted == seat.to_string(),
            None => !own.contains(whose),
        };
        self.secrets().into_iter().filter(is_leak).collect()
    }
}

impl<'a> Picture<'a> {
    fn apply(&mut self, push: &'a Value) {
        let list = |name: &str| {
            push[name]
                .as_array()
                .unwrap()
                .iter()
                .map(|player| (number(&player["seat"]), player))
        };
        match (push["type"].as_str().unwrap(), push["key"].as_str()) {
            ("match.joined", _) => {
                *self = Self::default();
                self.players.extend(list("players"));
            }
            ("match.players", _) => {
                self.players.extend(list("joined"));
                self.players
                    .retain(|seat, _| list("left").all(|(left, _)| left != *seat));
            }
            ("match.data", Some(key)) if push["removed"] == true => drop(self.values.remove(key)),
            ("match.data", Some(key)) => drop(self.values.insert(key, &push["data"])),
            _ => {}
        }
    }
}

#[track_caller]
pub(super) fn number(value: &Value) -> u64 {
    value.as_u64().expect("a whole number")
}

fn secrets_in(text: &str) -> BTreeSet<String> {
    let secrets = text.split("secret-").skip(1);
    secrets.map(|rest| rest.split('-').next().unwrap().to_owned()).collect()
}

/// Returns the bytes as text, repeated at every bit offset, because text in a frame of synced state need not be byte-aligned.
pub(super) fn shifted(bytes: &[u8]) -> String {
    let pairs = bytes.iter().zip(bytes.iter().skip(1).chain([&0]));
    let words = pairs.map(|(low, high)| u16::from_le_bytes([*low, *high]));
    (0..8)
        .flat_map(|shift| words.clone().map(move |word| char::from((word >> shift) as u8)))
        .collect()
}

pub(super) fn bytes_of(message: &Value) -> Vec<u8> {
    let text = message["data"]
        .as_str()
        .unwrap_or_else(|| panic!("no bytes in {message}"));
    base64::engine::general_purpose::STANDARD.decode(text).unwrap()
}

fn leb128(rest: &mut &[u8]) -> u64 {
    let last = rest.iter().position(|byte| *byte < 0x80).expect("a number ends");
    let bytes = rest.split_off(..=last).unwrap().iter().rev();
    bytes.fold(0, |number, byte| number << 7 | u64::from(byte & 0x7F))
}
