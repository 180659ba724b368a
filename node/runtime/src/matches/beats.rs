//! Builds what a match shows to watchers without a seat, live or in a replay: a beat (the visible changes) for each event, and scenes (full
//! snapshots). Seated spectators are in no list of players.

use std::sync::Arc;

use rookery_protocol::client::{PlayerInfo, Role};
use rookery_protocol::output::Body;
use rookery_protocol::peer::MatchHead;
use rookery_protocol::peer::audience::{Beat, Change, Roster, Scene};

use super::event::Event;
use super::machine::Applied;
use super::part::{HostPart, SEQ_PER_INCARNATION, player_info};

/// The [position](Beat::place) of an event in the stream for watchers. It keeps rising across incarnations.
pub fn place(incarnation: u32, event: u64) -> u64 {
    u64::from(incarnation) * SEQ_PER_INCARNATION + event
}

impl HostPart {
    /// The seated players and bots, without spectators.
    pub fn cast(&self) -> Vec<PlayerInfo> {
        let seats = self.seats().filter(|(_, seated)| seated.role != Role::Spectator);
        seats.map(|(seat, seated)| player_info(seat, seated)).collect()
    }

    /// The roster that decides who may watch the match, with its delay and its count of watchers left at 0. `comes_back` is the manifest's
    /// setting of whether players still belong to the match after their grace period.
    pub fn roster(&self, comes_back: bool) -> Roster {
        let invited = self.reservations().iter().map(|invitee| invitee.player);
        let lapsed = self.lapsed().iter().filter(|_| comes_back).map(|lapsed| lapsed.player);
        Roster {
            head: self.head(),
            delay_ms: 0,
            label: self.label().to_vec(),
            players: self.cast(),
            expected: invited.chain(lapsed).collect(),
            next_seat: self.next_seat(),
            watchers: 0,
        }
    }

    /// A full snapshot of the match for watchers, as a beat that needs no earlier ones.
    pub fn scene(&self) -> Beat {
        let scene = Scene {
            head: self.head(),
            players: self.cast(),
            values: self.published.iter().map(|(to, value)| (to, value.clone())).collect(),
            state: self.state().map(|state| state.snapshot().into()),
        };
        self.beat_of(vec![Change::Scene(Box::new(scene))])
    }

    /// The changes that the last event shows to watchers. `None` if it shows nothing.
    pub fn beat(&self, applied: &Applied) -> Option<Beat> {
        let output = |output| Change::Output(Arc::clone(output));
        // A new instance begins a new state.
        if matches!(
            applied.record.event,
            Event::Start | Event::Load { .. } | Event::Upgrade { .. }
        ) {
            let mut beat = self.scene();
            let messages = applied
                .outputs
                .iter()
                .filter(|said| matches!(said.body, Body::Data { .. }));
            beat.changes.extend(messages.map(output));
            return Some(beat);
        }
        let mut changes = Vec::with_capacity(applied.outputs.len() + usize::from(applied.step.is_some()));
        changes.extend(applied.outputs.iter().map(output));
        if let Some(step) = &applied.step {
            changes.insert(step.place, Change::Step(step.bytes.clone()));
        }
        let is_of_connection = |body: &Body| matches!(body, Body::Joined(_) | Body::Kicked { .. } | Body::Transferring);
        changes.retain(|change| !matches!(change, Change::Output(said) if is_of_connection(&said.body)));
        (!changes.is_empty()).then(|| self.beat_of(changes))
    }

    fn beat_of(&self, changes: Vec<Change>) -> Beat {
        Beat {
            place: place(self.start().incarnation, self.event_no()),
            at_ms: self.now_ms(),
            changes,
        }
    }

    fn head(&self) -> MatchHead {
        let start = self.start();
        MatchHead {
            module: start.module.clone(),
            codec: start.codec,
            tick_hz: start.tick_hz,
            synced: self.state().is_some(),
            public: false,
            keeps_seats: false,
        }
    }
}
