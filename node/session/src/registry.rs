//! A registry of the sessions that have a socket on this node, by id and by player. Services use it to find the sessions to send to.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use rookery_protocol::{PlayerId, SessionId};

use super::Session;
use super::listener::Listener;

/// The sessions of this node.
#[derive(Default)]
pub struct Sessions(Mutex<Index>);

#[derive(Default)]
struct Index {
    by_id: HashMap<SessionId, Arc<Session>>,
    by_player: BTreeSet<(PlayerId, SessionId)>,
}

impl Sessions {
    pub(super) fn insert(&self, session: Arc<Session>) {
        let mut index = self.0.lock();
        index.by_player.insert((session.player(), session.id()));
        index.by_id.insert(session.id(), session);
    }

    pub(super) fn remove(&self, session: &Session) {
        let mut index = self.0.lock();
        index.by_player.remove(&(session.player(), session.id()));
        index.by_id.remove(&session.id());
    }

    pub fn count(&self) -> usize {
        self.0.lock().by_id.len()
    }

    pub fn all(&self) -> Vec<Arc<Session>> {
        self.0.lock().by_id.values().cloned().collect()
    }

    /// The sessions whose sign-in id (token family) satisfies `fits`.
    pub(crate) fn of_sign_ins(&self, fits: impl Fn(&str) -> bool) -> Vec<Arc<Session>> {
        let index = self.0.lock();
        let fitting = index
            .by_id
            .values()
            .filter(|session| session.family().is_some_and(&fits));
        fitting.cloned().collect()
    }

    /// The sessions whose sign-in has expired at this time, in Unix seconds.
    pub(super) fn expired(&self, now_s: u64) -> Vec<Arc<Session>> {
        let index = self.0.lock();
        let sessions = index.by_id.values();
        sessions
            .filter(|session| now_s >= session.signed_in_until_s)
            .cloned()
            .collect()
    }

    /// The session with this id, if its socket is on this node.
    pub fn get(&self, id: SessionId) -> Option<Arc<Session>> {
        self.0.lock().by_id.get(&id).cloned()
    }

    /// The sessions of a player that have their socket on this node.
    pub fn of_player(&self, player: PlayerId) -> Vec<Arc<Session>> {
        let (first, last) = (SessionId::from_u128(0), SessionId::from_u128(u128::MAX));
        let index = self.0.lock();
        let ids = index.by_player.range((player, first)..=(player, last));
        ids.filter_map(|(_, session)| index.by_id.get(session).cloned())
            .collect()
    }
}
