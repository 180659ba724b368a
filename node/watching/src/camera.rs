//! Encodes one view of a watched match (the audience's or a seat's) as cues: timestamped frames for the client. All viewers who share the
//! view get the same bytes. Pure logic, without IO.
//!
//! Invariant: a client that has an [opening](Camera::opening) and all cues after it has the same state as the view's seat had.

#![deny(clippy::disallowed_methods)]

use bytes::Bytes;
use rookery_protocol::Seat;
use rookery_protocol::client::{Encoding, MatchJoined, PayloadOut, Role, ServerMessage, encode_match_data};
use rookery_protocol::output::{Audience, Body, Output};
use rookery_protocol::peer::Over;
use rookery_protocol::peer::audience::{Beat, Change};
use rookery_state::{StepError, Viewer, wire};

use crate::access::AUDIENCE;
use crate::stage::Stage;

const CHANNEL: u64 = 0;

pub(crate) struct Camera {
    pub(crate) view: Seat,
    viewer: Viewer,
    pub(crate) cues: Cues,
}

#[derive(Default)]
pub(crate) struct Cues(Vec<u8>);

/// Applies one event's changes (a beat) to the match state in `stage`, and lets each camera encode them for its view.
///
/// # Errors
/// As [`Stage::apply`].
pub(crate) fn play(beat: &Beat, stage: &mut Stage, cameras: &mut [Camera]) -> Result<(), StepError> {
    for change in &beat.changes {
        if let Some(change) = stage.without_spectators(change) {
            stage.apply(beat.at_ms, &change)?;
            cameras.iter_mut().for_each(|camera| camera.film(stage, &change));
        }
    }
    Ok(())
}

impl Camera {
    pub(crate) fn new(view: Seat, stage: &mut Stage) -> Self {
        let (mut viewer, eye, cues) = (Viewer::new(view, CHANNEL), stage.eye_of(view), Cues::default());
        if let Some((replica, sight)) = stage.state.as_mut().filter(|(replica, _)| replica.seq() > 0) {
            viewer.frame_of(eye, replica, sight);
        }
        Self { view, viewer, cues }
    }

    /// Creates a camera with a [widest](Viewer::widest) viewer, which has every row that the seat's client could have. It is used only for
    /// comparison, and its output is never sent.
    pub(crate) fn widest(view: Seat, stage: &mut Stage) -> Self {
        let (mut camera, eye) = (Self::new(view, stage), stage.eye_of(view));
        if let Some((replica, sight)) = &mut stage.state {
            camera.viewer = Viewer::widest(eye, replica, sight);
        }
        camera
    }

    pub(crate) fn has_rows_of(&self, other: &Self, stage: &Stage) -> bool {
        (stage.state.as_ref()).is_none_or(|(replica, _)| self.viewer.has_rows_of(&other.viewer, replica))
    }

    /// Returns the frames that give a new client the full current state of this view.
    pub(crate) fn opening(&mut self, stage: &mut Stage) -> Cues {
        let mut cues = Cues::default();
        let joined = MatchJoined {
            target: stage.link,
            module: stage.head.module.clone(),
            seat: self.view,
            seq: 0,
            n: 0,
            at: stage.at_ms,
            players: stage.players.values().cloned().collect(),
            codec: stage.head.codec,
            tick_hz: stage.head.tick_hz,
            rejoined: false,
            synced: stage.head.synced,
            lasting: false,
        };
        cues.message(stage, &ServerMessage::MatchJoined(joined));
        // A key may have a value for everyone and one for the seat. A client has the later one.
        let mut values: Vec<_> = stage.values.visible(self.view).collect();
        values.sort_by_key(|value| value.seq);
        for value in values {
            cues.data(stage, (value.seq, value.at_ms), Some(&value.key), Some(&value.data));
        }
        if let Some((replica, sight)) = &mut stage.state {
            let schema = wire::schema_frame(CHANNEL, &stage.link.to_string(), replica.schema().text());
            cues.frame(stage.at_ms, &schema);
            if self.viewer.has_begun() {
                cues.frame(stage.at_ms, self.viewer.restate(replica, sight));
            }
        }
        stage.over.iter().for_each(|over| cues.end(stage, over));
        cues
    }

    /// Encodes, for this camera's view, a change that was just applied to `stage`.
    fn film(&mut self, stage: &mut Stage, change: &Change) {
        match change {
            Change::Scene(_) => self.begin_anew(stage),
            Change::Step(_) => self.film_state(stage),
            Change::Output(output) => self.film_output(stage, output),
            Change::Over(over) => self.cues.end(stage, over),
        }
    }

    fn begin_anew(&mut self, stage: &mut Stage) {
        self.viewer = Self::new(self.view, stage).viewer;
        let opening = self.opening(stage);
        self.cues.0.extend(opening.0);
    }

    fn film_state(&mut self, stage: &mut Stage) {
        let eye = stage.eye_of(self.view);
        if let Some((replica, sight)) = &mut stage.state
            && let Some(frame) = self.viewer.frame_of(eye, replica, sight)
        {
            self.cues.frame(stage.at_ms, frame);
        }
    }

    fn film_output(&mut self, stage: &mut Stage, output: &Output) {
        let hears = match stage.players.get(&self.view) {
            Some(player) => output.audience.includes(self.view, player.role),
            None if self.view == AUDIENCE => {
                // A game may use 0 for no seat.
                let is_personal = matches!(output.audience, Audience::One(_) | Audience::Some(_));
                !is_personal && output.audience.includes(Seat::MAX, Role::Spectator)
            }
            None => output.audience == Audience::Everyone,
        };
        let when = (output.seq, output.at_ms);
        match &output.body {
            Body::Data { data } if hears => self.cues.data(stage, when, None, Some(data)),
            Body::Published { key, data } if hears => self.cues.data(stage, when, Some(key), data.as_ref()),
            Body::Players {
                joined,
                left,
                away,
                back,
            } => {
                let message = ServerMessage::MatchPlayers {
                    target: stage.link,
                    seq: output.seq,
                    joined: joined.clone(),
                    left: left.clone(),
                    away: away.clone(),
                    back: back.clone(),
                };
                self.cues.message(stage, &message);
                if left.iter().any(|departure| departure.seat == self.view) {
                    self.begin_anew(stage);
                }
                // The player's own client gets a new view here.
                if back.contains(&self.view) {
                    self.viewer = Viewer::new(self.view, CHANNEL);
                    self.film_state(stage);
                }
            }
            Body::Data { .. } | Body::Published { .. } | Body::Kicked { .. } | Body::Transferring | Body::Joined(_) => {
            }
        }
    }
}

impl Cues {
    pub(crate) fn bytes(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn take(&mut self) -> Bytes {
        std::mem::take(&mut self.0).into()
    }

    pub(crate) fn message(&mut self, stage: &Stage, message: &ServerMessage) {
        self.frame(stage.at_ms, &message.encode(None, Encoding::Json));
    }

    fn data(&mut self, stage: &Stage, (seq, at_ms): (u64, u64), key: Option<&str>, data: Option<&Bytes>) {
        let codec = stage.head.codec;
        let data = data.cloned().map(|bytes| PayloadOut { codec, bytes });
        let frame = encode_match_data(
            Encoding::Json,
            stage.link,
            seq,
            at_ms,
            key,
            data.as_ref(),
            data.is_none(),
        );
        self.frame(stage.at_ms, &frame);
    }

    fn end(&mut self, stage: &Stage, over: &Over) {
        let (target, codec) = (stage.link, stage.head.codec);
        let message = match over.clone() {
            Over::Ended { result: bytes, .. } => ServerMessage::MatchEnded {
                target,
                result: PayloadOut { codec, bytes },
                commits: None,
                receipt: None,
            },
            Over::Failed { reason } => ServerMessage::MatchFailed { target, reason },
            Over::Lost => ServerMessage::MatchLost { target },
        };
        self.message(stage, &message);
    }

    fn frame(&mut self, at_ms: u64, frame: &[u8]) {
        for mut number in [at_ms, frame.len() as u64] {
            while number >= 0x80 {
                self.0.push(number as u8 | 0x80);
                number >>= 7;
            }
            self.0.push(number as u8);
        }
        self.0.extend_from_slice(frame);
    }
}
