//! The cluster's directory: on which nodes players, matches and names currently are. It wraps the mesh's directory
//! (`rookery_gossip::Directory`) with this crate's types.
//!
//! Owners register their matches and those matches' names, gateways their players. The directory is a cache that
//! repairs itself, not a source of truth: a caller that follows an entry and finds nothing there asks the store. The
//! rules are in the mesh's `Directory`; `task` sends and receives its messages.

mod task;

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use rookery_boxed::boxed;
use rookery_gossip::{Entry, Key};
use rookery_protocol::peer::{PeerAnswer, PeerRequest, PresenceFact, Whereabouts, decode, encode};
use rookery_protocol::{MatchId, NodeLife, PlayerId};
use tokio::sync::{Notify, watch};

use super::member::LocalMember;
use super::peers::Peers;
use crate::context::NodeContext;

/// The class of directory keys for matches. `PLAYERS` and `NAMES` are the other classes.
const MATCHES: u8 = 1;
const PLAYERS: u8 = 2;
const NAMES: u8 = 3;

/// The most entries and watches that this node stores as a replica: a million players and matches, at some 300 bytes
/// each.
const KEPT_MAX: usize = 1 << 20;

/// The timeout for asking a directory replica where a match is. If no replica answers, the database is queried.
const REPLICA_TIMEOUT: Duration = Duration::from_millis(250);

/// Identifies one period of a match's ownership: its epoch in the database, and its incarnation (a count of restores that lost outputs).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tenure {
    pub epoch: u64,
    pub incarnation: u64,
}

/// Is notified of players for whom the directory has new information. Called from the directory's task, so it must not
/// block.
pub trait PlayerListener: Send + Sync + 'static {
    fn players_changed(self: Arc<Self>, keys: &[Key]);
}

/// This node's part of the directory.
pub struct ClusterDirectory {
    context: Arc<NodeContext>,
    member: Arc<LocalMember>,
    peers: Peers,
    began: Instant,
    table: Mutex<rookery_gossip::Directory>,
    /// Registrations of matches that executor threads have queued and the directory's task has not applied yet. The queue keeps those
    /// threads from waiting for the table's lock. It is bounded by the number of matches that started or ended meanwhile.
    registrations: Mutex<Vec<Registration>>,
    names: Mutex<Names>,
    /// How many parts of this node watch each player. The table itself knows only one watch for a key.
    watching: Mutex<HashMap<PlayerId, u32>>,
    /// Wakes the directory's task when there may be messages to send.
    outgoing: Notify,
    /// Counts notifications about players; subscribers wake with each of them.
    heard: watch::Sender<u64>,
    listeners: Mutex<Vec<Weak<dyn PlayerListener>>>,
}

/// Names of the matches that are registered here. A name may pass to its next match before the previous one is
/// released.
#[derive(Debug, Default)]
struct Names {
    by_match: HashMap<MatchId, String>,
    by_name: HashMap<String, MatchId>,
}

/// A queued update of the directory: a match now runs on this node, or no longer does.
#[derive(Debug)]
enum Registration {
    Here {
        match_id: MatchId,
        tenure: Tenure,
        name: Option<String>,
    },
    Gone {
        match_id: MatchId,
    },
}

/// What one node reports about a player.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sighting {
    /// The attachment number of the player's newest session on that node.
    pub attachment: u64,
    pub fact: PresenceFact,
}

/// The directory's figures for metrics.
use rookery_gossip::DirectoryStats;

fn match_key(match_id: MatchId) -> Key {
    Key::new(MATCHES, &match_id.to_u128().to_be_bytes())
}

fn name_key(name: &str) -> Key {
    Key::new(NAMES, name.as_bytes())
}

/// The key of a player in the directory.
pub fn player_key(player: PlayerId) -> Key {
    Key::new(PLAYERS, &player.to_u128().to_be_bytes())
}

#[boxed]
impl ClusterDirectory {
    // Matches and names

    /// Registers a match that this node now owns. Called from executor threads.
    pub fn match_here(&self, match_id: MatchId, tenure: Tenure, name: Option<String>) {
        self.register(Registration::Here { match_id, tenure, name });
    }

    /// Removes a match that this node no longer owns. Called from executor threads.
    pub fn match_gone(&self, match_id: MatchId) {
        self.register(Registration::Gone { match_id });
    }

    fn register(&self, registration: Registration) {
        self.registrations.lock().push(registration);
        self.outgoing.notify_one();
    }

    /// Looks up the owner of a match. None if the directory knows no live owner.
    pub async fn whereis(&self, match_id: MatchId) -> Option<Whereabouts> {
        let answer = self.find(
            match_key(match_id),
            |entries| self.match_in(match_id, entries),
            || PeerRequest::WhereIs { target: match_id },
        );
        self.counted(answer.await)
    }

    /// Looks up which match has this name, and its owner. None if the directory knows no live owner.
    pub async fn whois(&self, name: &str) -> Option<Whereabouts> {
        let asking = || PeerRequest::WhoIs { name: name.to_owned() };
        let answer = self.find(name_key(name), |entries| self.named_in(entries), asking);
        self.counted(answer.await)
    }

    fn counted(&self, answer: Option<Whereabouts>) -> Option<Whereabouts> {
        let lookups = self.context.metrics().directory_lookup(answer.is_some());
        lookups.inc();
        answer
    }

    /// Looks up a match's owner in this node's own replica of the directory, without asking other nodes.
    pub fn whereis_here(&self, match_id: MatchId) -> Option<Whereabouts> {
        let kept = self.table().kept(self.now(), match_key(match_id));
        self.match_in(match_id, &kept)
    }

    /// Looks up a match by name in this node's own replica of the directory, without asking other nodes.
    pub fn whois_here(&self, name: &str) -> Option<Whereabouts> {
        let kept = self.table().kept(self.now(), name_key(name));
        self.named_in(&kept)
    }

    /// Returns a match's location from its directory entries. The entry with the highest epoch wins.
    fn match_in(&self, match_id: MatchId, entries: &[Entry]) -> Option<Whereabouts> {
        let entry = entries.iter().max_by_key(|entry| entry.epoch)?;
        let incarnation = entry.value.first_chunk().map(|bytes| u64::from_be_bytes(*bytes))?;
        Some(Whereabouts {
            target: match_id,
            owner: life_of(entry)?,
            epoch: entry.epoch,
            incarnation,
        })
    }

    /// Returns the location of a named match from the name's directory entries. If several matches have the name, the newest wins: ids sort
    /// by time, and the older ones are about to end.
    fn named_in(&self, entries: &[Entry]) -> Option<Whereabouts> {
        let named = entries.iter().filter_map(|entry| {
            let (match_id, incarnation) = read_named(&entry.value)?;
            Some(Whereabouts {
                target: match_id,
                owner: life_of(entry)?,
                epoch: entry.epoch,
                incarnation,
            })
        });
        named.max_by_key(|known| (known.target, known.epoch))
    }

    /// Looks at this node's own replica first, then asks the other replicas in parallel. The first answer that names a
    /// live owner is returned.
    async fn find(
        &self,
        key: Key,
        here: impl Fn(&[Entry]) -> Option<Whereabouts>,
        request: impl Fn() -> PeerRequest,
    ) -> Option<Whereabouts> {
        let (replicas, kept) = {
            let table = self.table();
            (table.replicas(key), table.kept(self.now(), key))
        };
        if let Some(known) = here(&kept).filter(|known| self.member.is_member(&known.owner)) {
            return Some(known);
        }
        let mut asking = tokio::task::JoinSet::new();
        for replica in replicas {
            let Ok(name) = replica.as_str().parse() else { continue };
            if name != self.context.local().name {
                let (peers, request) = (self.peers.clone(), request());
                asking.spawn(async move { peers.ask_other(&name, &request, REPLICA_TIMEOUT).await });
            }
        }
        while let Some(asked) = asking.join_next().await {
            if let Ok(Ok(PeerAnswer::Whereabouts(known))) = asked
                && self.member.is_member(&known.owner)
            {
                return Some(known);
            }
        }
        None
    }

    // Players

    /// Publishes the combined presence of a player's sessions on this node.
    pub fn hold_player(&self, player: PlayerId, attachment: u64, fact: &PresenceFact) {
        self.table()
            .hold(self.now(), player_key(player), attachment, encode(fact));
        self.outgoing.notify_one();
    }

    /// Removes a player that has no session here any more.
    pub fn release_player(&self, player: PlayerId) {
        self.table().release(self.now(), player_key(player));
        self.outgoing.notify_one();
    }

    /// Subscribes to a player's directory entries. Each call must be paired with a call of [`ClusterDirectory::unwatch_player`].
    pub fn watch_player(&self, player: PlayerId) {
        let mut watching = self.watching.lock();
        let watches = watching.entry(player).or_default();
        *watches += 1;
        if *watches == 1 {
            self.table().watch(self.now(), player_key(player));
            self.outgoing.notify_one();
        }
    }

    pub fn unwatch_player(&self, player: PlayerId) {
        let mut watching = self.watching.lock();
        let Some(watches) = watching.get_mut(&player) else {
            return;
        };
        *watches -= 1;
        if *watches == 0 {
            watching.remove(&player);
            self.table().unwatch(self.now(), player_key(player));
            self.outgoing.notify_one();
        }
    }

    /// Whether every directory replica has answered the subscription to this player.
    pub fn is_answered(&self, player: PlayerId) -> bool {
        self.table().unanswered(player_key(player)) == 0
    }

    /// Whether at least one directory replica has answered the subscription to this player.
    pub fn is_known(&self, player: PlayerId) -> bool {
        self.table().is_known(player_key(player))
    }

    /// What each node reports about a player that is watched or has sessions here.
    pub fn sightings(&self, player: PlayerId) -> Vec<Sighting> {
        let seen = self.table().seen(player_key(player));
        let sighting = |entry: Entry| Sighting {
            attachment: entry.epoch,
            // A newer version may send a fact that this one cannot decode; the player is online there all the same.
            fact: decode(&entry.value).unwrap_or_default(),
        };
        seen.into_iter().map(sighting).collect()
    }

    /// The nodes with sessions of a player that is watched or has sessions here.
    pub fn nodes_of(&self, player: PlayerId) -> Vec<NodeLife> {
        let seen = self.table().seen(player_key(player));
        seen.iter().filter_map(life_of).collect()
    }

    /// Notifies `listener` of every change of players that are watched or have sessions here.
    pub fn listen<L: PlayerListener>(&self, listener: &Arc<L>) {
        let listener: Weak<L> = Arc::downgrade(listener);
        self.listeners.lock().push(listener);
    }

    /// Returns a receiver whose value changes whenever the directory has new information about players.
    pub fn heard(&self) -> watch::Receiver<u64> {
        self.heard.subscribe()
    }

    /// How many online players this node counts. Each player is counted by one node, so the sum over all nodes is the
    /// cluster's total.
    pub fn players_counted(&self) -> u64 {
        self.table().count(PLAYERS)
    }

    pub fn stats(&self) -> DirectoryStats {
        self.table().stats()
    }

    fn table(&self) -> MutexGuard<'_, rookery_gossip::Directory> {
        self.table.lock()
    }

    fn now(&self) -> Duration {
        self.began.elapsed()
    }

    /// Applies the registrations of matches that executor threads have queued.
    fn take_registrations(&self) {
        let registrations = std::mem::take(&mut *self.registrations.lock());
        if registrations.is_empty() {
            return;
        }
        let mut names = self.names.lock();
        let mut table = self.table();
        let now = self.now();
        for registration in registrations {
            match registration {
                Registration::Here { match_id, tenure, name } => {
                    let incarnation = tenure.incarnation.to_be_bytes();
                    table.hold(
                        now,
                        match_key(match_id),
                        tenure.epoch,
                        Bytes::copy_from_slice(&incarnation),
                    );
                    if let Some(name) = name {
                        let id = match_id.to_u128().to_be_bytes();
                        let value = [&id[..], &incarnation[..]].concat();
                        table.hold(now, name_key(&name), tenure.epoch, value.into());
                        names.by_name.insert(name.clone(), match_id);
                        names.by_match.insert(match_id, name);
                    }
                }
                Registration::Gone { match_id } => {
                    table.release(now, match_key(match_id));
                    if let Some(name) = names.by_match.remove(&match_id)
                        && names.by_name.get(&name) == Some(&match_id)
                    {
                        names.by_name.remove(&name);
                        table.release(now, name_key(&name));
                    }
                }
            }
        }
    }
}

/// Decodes the value of a name's entry: the match's id and its incarnation.
pub fn read_named(value: &[u8]) -> Option<(MatchId, u64)> {
    let (id, rest) = value.split_first_chunk()?;
    let incarnation = rest.first_chunk().map(|bytes| u64::from_be_bytes(*bytes))?;
    Some((MatchId::from_u128(u128::from_be_bytes(*id)), incarnation))
}

fn life_of(entry: &Entry) -> Option<NodeLife> {
    Some(NodeLife {
        name: entry.holder.node.as_str().parse().ok()?,
        generation: entry.holder.generation,
    })
}
