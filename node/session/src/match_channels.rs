//! Rejoins the matches' chat channels that a resumed session lists. Only a player with a seat may be in such a channel, so each is joined
//! once its seat is restored.

use std::time::{Duration, Instant};

use rookery_protocol::MatchId;
use rookery_protocol::client::{ChannelRequest, Request, Resume};

use super::Session;

/// How long requests for a match's chat channel wait for a resumed session's seat to be restored.
const SEATED_WITHIN: Duration = Duration::from_secs(10);

impl Session {
    /// Removes the chat channels of the resumed matches from `resume`, to be joined once their seats are restored.
    pub(crate) fn defer_match_channels(&self, resume: &mut Resume) {
        let channels_max = self.hub.context().config().limits.channels_per_session as usize;
        resume.channels.truncate(channels_max);
        let is_named = |id: &str| resume.matches.iter().any(|(named, _)| named == id);
        let deferred = resume
            .channels
            .extract_if(.., |(channel, _)| channel.strip_prefix("match:").is_some_and(is_named));
        *self.deferred_channels.lock() = deferred
            .map(|(channel, since)| (channel, since, Instant::now()))
            .collect();
    }

    /// Whether the seat that this chat channel requires may still be being restored. A line that was typed offline must wait for it.
    pub fn awaits_seat_for(&self, channel: &str) -> bool {
        let deferred = self.deferred_channels.lock();
        (deferred.iter()).any(|(name, _, resumed)| name == channel && resumed.elapsed() < SEATED_WITHIN)
    }

    pub(crate) fn resume_match_channel(&self, match_id: MatchId) {
        let channel = format!("match:{match_id}");
        if let since @ Some(_) = self.take_deferred_channel(&channel)
            && let Some(session) = self.hub.sessions().get(self.id())
        {
            let join = Request::Channel(ChannelRequest::Join { channel, since });
            self.hub.services().request(&session, None, join);
        }
    }

    /// Removes a chat channel from those that wait for a seat. If it was waiting, returns the number of the last line that the client has.
    pub(crate) fn take_deferred_channel(&self, channel: &str) -> Option<u64> {
        let mut deferred = self.deferred_channels.lock();
        let index = deferred.iter().position(|(name, ..)| name == channel)?;
        Some(deferred.swap_remove(index).1)
    }
}
