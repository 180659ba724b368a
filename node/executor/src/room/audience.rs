//! Handles a match's audience, the watchers without a seat: broadcasts to their gateways, and tells the match logic their number.
//!
//! Pure. Invariant: the owner does not know individual watchers, only which gateways have watchers and how many. Gateways decide who may
//! watch.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::NodeLife;
use rookery_protocol::peer::DownFrame;
use rookery_protocol::peer::audience::{Beat, Subscription};
use rookery_runtime::matches::broadcast::Broadcast;
use rookery_runtime::matches::machine::{Applied, Match};

use super::effect::MatchEnd;

/// The minimum interval between two signals that tell the match logic its number of watchers.
const TOLD_EVERY_MS: u64 = 2_000;

/// The audience of one match. It takes no memory until the module has the gate `watch`, or a gateway subscribes.
#[derive(Default)]
pub(super) struct Audience(Option<Box<Watchers>>);

#[derive(Default)]
struct Watchers {
    broadcast: Broadcast,
    /// The number of watchers that the match logic was last told. `None` if that happened under another owner or module version.
    told: Option<u32>,
    quiet_until_ms: u64,
}

impl Audience {
    /// Configures the audience from the match's module. Called when the match comes to this node or changes its version.
    pub(super) fn follow(&mut self, game: &Match) {
        let (module, part) = (game.module(), game.part());
        if module.has_watch_gate() || self.0.is_some() {
            let watchers = self.0.get_or_insert_default();
            watchers.broadcast.set_delay(module.manifest().watch_delay_ms());
            watchers.told = (part.event_no() == 0).then_some(0);
            watchers.quiet_until_ms = part.now_ms() + TOLD_EVERY_MS;
        }
    }

    pub(super) fn subscribe(&mut self, now_ms: u64, game: &Match, from: &NodeLife, asked: Subscription) {
        let broadcast = &mut self.0.get_or_insert_default().broadcast;
        // The newest version's gate also opens a match whose own version has none.
        broadcast.set_delay(game.module().manifest().watch_delay_ms());
        broadcast.subscribe(now_ms, from, asked, || game.part().scene());
    }

    /// Adds an event to the broadcast, if there is one.
    pub(super) fn note(&mut self, game: &Match, applied: &Applied) {
        if let Some(watchers) = self.0.as_mut().filter(|watchers| watchers.broadcast.is_on())
            && let Some(beat) = game.part().beat(applied)
        {
            watchers.broadcast.note(beat, || game.part().scene());
        }
    }

    /// Passes the frames that are due to `send`.
    pub(super) fn flush(
        &mut self,
        game: &Match,
        epoch: u64,
        end: Option<&MatchEnd>,
        send: impl FnMut(&NodeLife, DownFrame),
    ) {
        let Some(watchers) = &mut self.0 else { return };
        let part = game.part();
        if let Some(end) = end {
            watchers.broadcast.finish(Beat::end(part.now_ms(), end.over()));
        }
        let roster = || part.roster(game.module().manifest().comes_back());
        (watchers.broadcast).flush((part.start().match_id, epoch), roster, send);
    }

    pub(super) fn has_watchers(&self) -> bool {
        self.0
            .as_ref()
            .is_some_and(|watchers| watchers.broadcast.watchers() > 0)
    }

    pub(super) fn due_ms(&self, game: &Match) -> Option<u64> {
        let watchers = self.0.as_ref()?;
        let telling_ms = watchers.untold(game).map(|_| watchers.quiet_until_ms);
        telling_ms.into_iter().chain(watchers.broadcast.next_wake_ms()).min()
    }

    /// Runs the broadcast's due timers. Returns the number of watchers if the match logic should be told it now.
    pub(super) fn wake(&mut self, now_ms: u64, game: &Match) -> Option<u32> {
        let watchers = self.0.as_mut()?;
        let untold = watchers.untold(game);
        watchers.broadcast.wake(now_ms);
        let count = untold.filter(|_| now_ms >= watchers.quiet_until_ms)?;
        (watchers.told, watchers.quiet_until_ms) = (Some(count), now_ms + TOLD_EVERY_MS);
        Some(count)
    }
}

impl Watchers {
    fn untold(&self, game: &Match) -> Option<u32> {
        Some(self.broadcast.watchers()).filter(|count| self.told != Some(*count) && game.module().has_watch_gate())
    }
}
