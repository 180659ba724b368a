//! Streams a match to its audience, on the owner's side. It keeps a log of the match's recent beats (the visible changes of each event),
//! and each gateway's position in it. The log is not part of the match's state, so a new owner begins a new one.
//!
//! It does no IO. Invariants: a frame continues the one before it, or begins with a scene (a full snapshot). Nothing here grows with the
//! number of watchers: the owner knows only which gateways have an audience, and how large it is.

#![deny(clippy::disallowed_methods)]

use std::collections::VecDeque;
use std::sync::Arc;

use rookery_protocol::output::Body;
use rookery_protocol::peer::audience::{Beat, Change, Installment, RENEWED_EVERY_MS, Roster, STREAM, Subscription};
use rookery_protocol::peer::{DownFrame, Item};
use rookery_protocol::{MatchId, NodeLife};

const SUBSCRIBED_FOR_MS: u64 = 5 * RENEWED_EVERY_MS;

/// The audience's log reaches this much further back than the watch delay, for a gateway that has missed a frame.
const SPARE_MS: u64 = 3 * RENEWED_EVERY_MS;

const LOG_BYTES_MAX: usize = 16 << 20;

/// A section of the audience's log ends after this time, once its updates outgrow its snapshot. It also ends at `SECTION_BYTES_MAX`.
const SECTION_MS: u64 = 5_000;
const SECTION_BYTES_MAX: usize = 2 << 20;

/// A frame for an audience gets no further updates once it has this size, because players' frames wait behind it.
const FRAME_BYTES: usize = 512 << 10;

/// The pause between frames for a gateway more than one frame behind. It keeps the audience's log from crowding out players' frames.
const CATCH_UP_EVERY_MS: u64 = 100;

#[derive(Debug, Default)]
pub struct Broadcast {
    delay_ms: u64,
    now_ms: u64,
    /// The recent snapshots and updates for the audience. Empty while there is neither a watch delay nor a subscribed gateway.
    log: VecDeque<Section>,
    gateways: Vec<Gateway>,
}

/// One section of the audience's log: a full snapshot (scene) and the updates (beats) after it. The scene has the position of the last beat
/// before it.
#[derive(Debug)]
struct Section {
    scene: Arc<Beat>,
    scene_bytes: usize,
    beats: Vec<Arc<Beat>>,
    bytes: usize,
}

#[derive(Debug)]
struct Gateway {
    node: NodeLife,
    watchers: u32,
    until_ms: u64,
    sent: u64,
    paused_until_ms: u64,
    is_roster_due: bool,
}

impl Section {
    fn new(scene: Beat) -> Self {
        Self {
            scene_bytes: scene.bytes(),
            scene: Arc::new(scene),
            beats: Vec::new(),
            bytes: 0,
        }
    }

    fn last(&self) -> u64 {
        self.beats.last().unwrap_or(&self.scene).place
    }
}

impl Broadcast {
    pub fn set_delay(&mut self, delay_ms: u64) {
        if std::mem::replace(&mut self.delay_ms, delay_ms) != delay_ms {
            self.renew_rosters();
        }
    }

    /// Whether the match must produce updates for an audience.
    pub fn is_on(&self) -> bool {
        self.delay_ms > 0 || !self.log.is_empty()
    }

    pub fn watchers(&self) -> u32 {
        (self.gateways.iter()).fold(0, |sum, gateway| sum.saturating_add(gateway.watchers))
    }

    /// Appends an update to the audience's log. When a new section starts, `scene` builds a full snapshot as of after the update.
    pub fn note(&mut self, beat: Beat, scene: impl FnOnce() -> Beat) {
        self.now_ms = self.now_ms.max(beat.at_ms);
        let seats_somebody = |body: &Body| matches!(body, Body::Players { joined, .. } if !joined.is_empty());
        if (beat.changes.iter()).any(|change| matches!(change, Change::Output(said) if seats_somebody(&said.body))) {
            self.renew_rosters();
        }
        if let Some(section) = self.log.back_mut() {
            section.bytes += beat.bytes();
            section.beats.push(Arc::new(beat));
            let is_long = self.now_ms >= section.scene.at_ms + SECTION_MS && section.bytes >= section.scene_bytes;
            if !is_long && section.bytes < SECTION_BYTES_MAX {
                return;
            }
        }
        self.log.push_back(Section::new(scene()));
        let bytes = |log: &VecDeque<Section>| log.iter().map(|part| part.scene_bytes + part.bytes).sum::<usize>();
        while let Some(second) = self.log.get(1)
            && (second.scene.at_ms + self.delay_ms + SPARE_MS <= self.now_ms || bytes(&self.log) > LOG_BYTES_MAX)
        {
            self.log.pop_front();
        }
    }

    /// Appends the match's end to the audience's log, unless it is already there.
    pub fn finish(&mut self, end: Beat) {
        if let Some(section) = self.log.back_mut().filter(|section| section.last() < end.place) {
            section.beats.push(Arc::new(end));
        }
    }

    pub fn subscribe(&mut self, now_ms: u64, node: &NodeLife, asked: Subscription, scene: impl FnOnce() -> Beat) {
        self.now_ms = self.now_ms.max(now_ms);
        if self.log.is_empty() {
            self.log.push_back(Section::new(scene()));
        }
        let known = self.gateways.iter().position(|gateway| gateway.node == *node);
        let sent = known.map(|index| self.gateways.swap_remove(index).sent);
        self.gateways.push(Gateway {
            node: node.clone(),
            watchers: asked.watchers,
            until_ms: now_ms + SUBSCRIBED_FOR_MS,
            sent: sent.filter(|_| !asked.has_gap).unwrap_or(asked.last),
            paused_until_ms: 0,
            is_roster_due: true,
        });
    }

    pub fn next_wake_ms(&self) -> Option<u64> {
        self.gateways.iter().map(|gateway| gateway.until_ms).min()
    }

    /// Drops the gateways whose subscriptions have expired.
    pub fn wake(&mut self, now_ms: u64) {
        self.gateways.retain(|gateway| now_ms < gateway.until_ms);
        if self.gateways.is_empty() && self.delay_ms == 0 {
            self.log.clear();
        }
    }

    /// Passes the frames that are due to `send`. A gateway detects a lost frame, and requests it again.
    pub fn flush(
        &mut self,
        (target, epoch): (MatchId, u64),
        roster: impl FnOnce() -> Roster,
        mut send: impl FnMut(&NodeLife, DownFrame),
    ) {
        let roster = self.gateways.iter().any(|gateway| gateway.is_roster_due).then(|| {
            Arc::new(Roster {
                delay_ms: self.delay_ms,
                watchers: self.watchers(),
                ..roster()
            })
        });
        let last = self.log.back().map_or(0, Section::last);
        for gateway in &mut self.gateways {
            // After the end the clock stands still.
            if self.now_ms < gateway.paused_until_ms && last != u64::MAX && !gateway.is_roster_due {
                continue;
            }
            let (prev, beats) = beats_after(&self.log, gateway.sent);
            let roster = roster.clone().filter(|_| std::mem::take(&mut gateway.is_roster_due));
            if beats.is_empty() && roster.is_none() {
                continue;
            }
            gateway.sent = beats.last().map_or(gateway.sent, |beat| beat.place);
            let now_ms = self.now_ms;
            gateway.paused_until_ms = if gateway.sent < last {
                now_ms + CATCH_UP_EVERY_MS
            } else {
                0
            };
            let frame = DownFrame {
                target,
                stream: STREAM,
                epoch,
                prev,
                last: gateway.sent,
                head: None,
                served: None,
                items: vec![Item::Audience(Installment { beats, now_ms, roster })],
                waits: None,
                paces: Vec::new(),
            };
            send(&gateway.node, frame);
        }
    }

    fn renew_rosters(&mut self) {
        (self.gateways.iter_mut()).for_each(|gateway| gateway.is_roster_due = true);
    }
}

/// Returns the updates for a gateway's next frame, and the position that they follow. That position is 0 if the log no longer reaches back
/// to `sent`; the updates then begin with a full snapshot.
fn beats_after(log: &VecDeque<Section>, sent: u64) -> (u64, Vec<Arc<Beat>>) {
    let scene = log.front().map(|first| &first.scene).filter(|scene| sent < scene.place);
    let sections = log.range(log.partition_point(|section| section.last() <= sent)..);
    let beats = sections.flat_map(|section| &section.beats[section.beats.partition_point(|beat| beat.place <= sent)..]);
    let mut bytes = 0;
    let fitting = scene.into_iter().chain(beats).take_while(|beat| {
        let has_room = bytes < FRAME_BYTES;
        bytes += beat.bytes();
        has_room
    });
    (if scene.is_some() { 0 } else { sent }, fitting.cloned().collect())
}
