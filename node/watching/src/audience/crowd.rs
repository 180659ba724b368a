//! Tracks the watchers of one match on this node, and sends them clips (batches of updates).
//!
//! Invariants: a clip is encoded once for each view and encoding. After an opening (a full snapshot), a watcher gets every clip of their
//! view.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use rookery_base::metrics::Metrics;
use rookery_protocol::client::{ServerMessage, WatchMessage};
use rookery_protocol::peer::audience::{Beat, Roster};
use rookery_protocol::{PlayerId, Seat, SessionId};
use rookery_session::Session;
use rookery_session::encoded::EncodedOnce;
use rookery_session::listener::Listener;
use rookery_state::StepError;

use crate::camera::{self, Camera};
use crate::stage::Stage;

/// The minimum time between two clips (batches of updates) to watchers. The interval is 1 ms per watcher, up to `EVERY_MS_MAX`, because a
/// socket write costs far more than the bytes in it.
pub(super) const EVERY_MS_MIN: u64 = 25;
const EVERY_MS_MAX: u64 = 200;

/// A watcher starts to skip clips (batches of updates) when this many are queued for their socket, and stops when the queue is empty.
const WAITING_CLIPS_MAX: usize = 64;
const WAITING_BYTES_MAX: usize = 1 << 20;

/// The minimum time between two updates of the audience size while the match itself sends nothing.
const COUNTED_EVERY_MS: u64 = 5_000;

pub(super) struct Crowd {
    pub(super) stage: Stage,
    /// One camera for each view (the audience's or a seat's) that has watchers.
    cameras: Vec<Camera>,
    watchers: BTreeMap<Seat, HashMap<SessionId, Watcher>>,
    waits_for: Option<&'static str>,
    /// The audience size that was last sent to all watchers, and when it was sent.
    counted: (u32, u64),
}

struct Watcher {
    session: Arc<Session>,
    is_in_step: bool,
    /// Whether the watcher chose this view as that of their own seat.
    has_own_view: bool,
}

impl Crowd {
    pub(super) fn new(stage: Stage) -> Self {
        Self {
            stage,
            cameras: Vec::new(),
            watchers: BTreeMap::new(),
            waits_for: None,
            counted: (0, 0),
        }
    }

    pub(super) fn size(&self) -> u32 {
        self.watchers.values().map(|watchers| watchers.len() as u32).sum()
    }

    pub(super) fn every_ms(&self) -> u64 {
        u64::from(self.size()).clamp(EVERY_MS_MIN, EVERY_MS_MAX)
    }

    pub(super) fn has(&self, session: SessionId) -> bool {
        self.watchers.values().any(|watchers| watchers.contains_key(&session))
    }

    pub(super) fn add(&mut self, session: Arc<Session>, view: Seat, own: &[Seat]) {
        self.remove(session.id());
        let watchers = self.watchers.entry(view).or_insert_with(|| {
            self.cameras.push(Camera::new(view, &mut self.stage));
            HashMap::new()
        });
        let (is_in_step, has_own_view) = (false, own.contains(&view));
        watchers.insert(
            session.id(),
            Watcher {
                session,
                is_in_step,
                has_own_view,
            },
        );
    }

    pub(super) fn remove(&mut self, session: SessionId) {
        (self.watchers.values_mut()).for_each(|watchers| drop(watchers.remove(&session)));
    }

    /// Removes the watchers who are now players in the match, unless they are watching from their own seat.
    pub(super) fn dismiss_players(&mut self, roster: &Roster) {
        let seated = roster.players.iter();
        let seated = seated.filter_map(|member| Some((member.player.parse().ok()?, Some(member.seat))));
        let expected = roster.expected.iter().map(|player| (*player, None));
        let own: BTreeMap<PlayerId, Option<Seat>> = expected.chain(seated).collect();
        let left = ServerMessage::Watch(WatchMessage::Left { link: self.stage.link });
        for (view, watchers) in &mut self.watchers {
            let is_taken = roster.players.iter().any(|member| member.seat == *view);
            let peeks = |watcher: &Watcher| match own.get(&watcher.session.player()) {
                Some(own) => *own != Some(*view),
                // A match that is restored from a save gives its last seats out again.
                None => watcher.has_own_view && is_taken,
            };
            for (_, watcher) in watchers.extract_if(|_, watcher| peeks(watcher)) {
                watcher.session.send(None, &left);
            }
        }
    }

    /// Applies one event's changes to the watched match's state, and queues the resulting updates for each view.
    ///
    /// # Errors
    /// As [`Stage::apply`].
    pub(super) fn play(&mut self, beat: &Beat) -> Result<(), StepError> {
        self.wait_for(None);
        camera::play(beat, &mut self.stage, &mut self.cameras)
    }

    /// Clears the watched match's state until the next scene (full snapshot) arrives.
    pub(super) fn blank(&mut self) {
        self.stage = Stage::new(self.stage.link, self.stage.head.clone());
        (self.watchers.values_mut().flat_map(HashMap::values_mut)).for_each(|watcher| watcher.is_in_step = false);
    }

    /// Tells the watchers why the stream is paused, or that it has resumed if `why` is `None`.
    pub(super) fn wait_for(&mut self, why: Option<&'static str>) {
        if std::mem::replace(&mut self.waits_for, why) != why {
            let target = self.stage.link;
            let message = self
                .waiting()
                .unwrap_or(ServerMessage::MatchAck { target, n: 0, seq: 0 });
            (self.cameras.iter_mut()).for_each(|camera| camera.cues.message(&self.stage, &message));
        }
    }

    fn waiting(&self) -> Option<ServerMessage> {
        let (target, why) = (self.stage.link, self.waits_for?.into());
        Some(ServerMessage::MatchWaiting { target, why })
    }

    /// Sends each watcher their pending updates, or a full snapshot if they are new or behind. `audience` counts all nodes' watchers.
    pub(super) fn send(&mut self, now_ms: u64, audience: u32, metrics: &Metrics) {
        let (link, watchers, every_ms) = (self.stage.link, audience.max(self.size()), self.every_ms());
        let message = |data| {
            ServerMessage::Watch(WatchMessage::Clip {
                link,
                data,
                watchers,
                every_ms,
            })
        };
        let is_count_due = watchers != self.counted.0 && now_ms >= self.counted.1 + COUNTED_EVERY_MS;
        if is_count_due {
            self.counted = (watchers, now_ms);
        }
        let (waiting, is_last) = (self.waiting(), self.stage.over.is_some());
        for camera in &mut self.cameras {
            let cues = camera.cues.take();
            let (mut clip, mut opening) = (EncodedOnce::default(), EncodedOnce::default());
            let watchers = self.watchers.entry(camera.view).or_default();
            watchers.retain(
                |_,
                 Watcher {
                     session, is_in_step, ..
                 }| {
                    // After a stall of this thread, an opening is shorter than all that has happened.
                    *is_in_step &= cues.len() < WAITING_BYTES_MAX;
                    let (clips, bytes) = session.outbox().waiting_views();
                    if *is_in_step && (clips >= WAITING_CLIPS_MAX || bytes >= WAITING_BYTES_MAX) {
                        *is_in_step = false;
                        metrics.watch_skips.inc();
                    }
                    let frame = match *is_in_step {
                        true if !cues.is_empty() || is_count_due => clip.frame(session.encoding(), |encoding| {
                            message(cues.clone()).encode(None, encoding)
                        }),
                        false if clips == 0 || is_last => opening.frame(session.encoding(), |encoding| {
                            let mut cues = camera.opening(&mut self.stage);
                            waiting.iter().for_each(|waiting| cues.message(&self.stage, waiting));
                            message(cues.take()).encode(None, encoding)
                        }),
                        true | false => return !session.is_closed(),
                    };
                    *is_in_step = true;
                    metrics.watch_clips.inc();
                    metrics.watch_bytes.inc_by(frame.len() as u64);
                    session.outbox().write_clip(frame);
                    !session.is_closed() && !is_last
                },
            );
        }
        self.watchers.retain(|_, watchers| !watchers.is_empty());
        self.cameras.retain(|camera| self.watchers.contains_key(&camera.view));
    }
}
