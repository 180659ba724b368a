//! Routes mail between matches, and looks up the nodes of their targets.
//!
//! The router decides nothing and keeps only a cache. The rules are in `executor::room::mail`, and a message or receipt
//! that is lost here is resent by the match that waits for it. Mail between matches of this node takes the same way,
//! but without the mesh.

mod of_mods;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use rookery_cluster::channels::MAIL;
use rookery_cluster::member::node_id;
use rookery_cluster::retry;
use rookery_config::Service;
use rookery_executor::room::Absence;
use rookery_gossip::SendError;
use rookery_protocol::error::ErrorCode;
use rookery_protocol::peer::{self, MailMessage, MailWord, Receipt};
use rookery_protocol::{MatchId, NodeLife};
use rookery_store::{MatchKind, MatchRow, MatchStatus, StoreError};

use crate::locate::{Located, Owner};
use crate::matches::Matches;
use crate::searches::Searches;

/// The most matches whose owner is cached for routing mail. The cache is cleared when it is full.
const ROUTES_MAX: usize = 65_536;

/// The most target matches that are looked up at the same time. A message whose target could not be looked up is resent a second later.
const SEARCHES_MAX: usize = 1_024;

/// The retry delay for creating an on-demand zone, while the database or the zone's node does not answer.
const SUMMON_AGAIN_AFTER: Duration = Duration::from_millis(500);

/// How often creating an on-demand zone is tried while the database is up, before the transfer fails and its player returns.
const SUMMON_TRIES: u32 = 10;

/// Whether a message wakes a target that sleeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Need {
    Wakes,
    Lossy,
}

impl Need {
    fn of(number: u64) -> Self {
        if number == 0 { Self::Lossy } else { Self::Wakes }
    }
}

/// Routes mail between matches, and players who are transferred.
pub struct MailRouter {
    matches: Arc<Matches>,
    /// The last known owners of matches.
    routes: Mutex<HashMap<MatchId, Owner>>,
    /// A cache of the module names of matches on other nodes to which mods have sent mail.
    mods_of_targets: Mutex<HashMap<MatchId, String>>,
    /// Look-ups in progress, and which matches wait for them.
    searches: Mutex<Searches>,
    /// The running look-ups for lossy mail, which does not wake a sleeping target. They are separate so their backoff delays no other mail.
    lossy_searches: Mutex<Searches>,
    /// A handle for spawning tasks. It is needed because matches call from executor threads, which are outside the async runtime.
    runtime: tokio::runtime::Handle,
}

impl MailRouter {
    pub fn new(matches: &Arc<Matches>) -> Arc<Self> {
        Arc::new(Self {
            matches: Arc::clone(matches),
            routes: Mutex::default(),
            mods_of_targets: Mutex::default(),
            searches: Mutex::new(Searches::new(SEARCHES_MAX)),
            lossy_searches: Mutex::new(Searches::new(SEARCHES_MAX)),
            runtime: tokio::runtime::Handle::current(),
        })
    }

    fn routes(&self) -> MutexGuard<'_, HashMap<MatchId, Owner>> {
        self.routes.lock()
    }

    fn searches(&self, need: Need) -> MutexGuard<'_, Searches> {
        match need {
            Need::Wakes => self.searches.lock(),
            Need::Lossy => self.lossy_searches.lock(),
        }
    }

    fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        let _entered = self.runtime.enter();
        self.matches.context.spawn(work);
    }

    fn is_served(&self) -> bool {
        self.matches.context.check_service(Service::Mail).is_ok()
    }

    /// Resolves a match name for a match that sends mail to it. The database query is retried until it is answered.
    pub(crate) fn find(&self, sender: MatchId, name: String) {
        let matches = Arc::clone(&self.matches);
        if !self.is_served() {
            return matches.executor.found(sender, name, Err(Absence::NoPost));
        }
        if let Some(of) = matches.context.mods().of_match(sender) {
            return self.find_for(of, sender, name);
        }
        self.spawn(async move {
            let row = retry::until_answered(
                || matches.context.store().get_match(&name),
                |error| {
                    let error = error as &dyn std::error::Error;
                    tracing::debug!(%sender, error, "mail waits for the store");
                },
            );
            let found = match row.await {
                Ok(Some(row)) => Ok(row.id),
                Ok(None) => Err(Absence::Gone),
                Err(error) => {
                    let error = &error as &dyn std::error::Error;
                    tracing::warn!(%sender, error, "the match that mail goes to cannot be read");
                    Err(Absence::Gone)
                }
            };
            let is_on_demand = || {
                matches
                    .world_rules()
                    .of(&name)
                    .is_some_and(|rules| rules.empty_after_ms.is_some())
            };
            if found.is_err() && !is_on_demand() {
                matches.context.metrics().mail_undeliverable.inc();
            }
            matches.executor.found(sender, name, found);
        });
    }

    /// Finds the zone that a transfer names, and creates it if it is an on-demand zone.
    pub(crate) fn summon(&self, sender: MatchId, name: String) {
        let matches = Arc::clone(&self.matches);
        if matches.context.mods().of_match(sender).is_some() {
            return matches.executor.found(sender, name, Err(Absence::Gone));
        }
        self.spawn(async move {
            let mut tries = 0;
            let found = loop {
                tries += u32::from(*matches.context.store().up().borrow());
                match matches.summon_zone(&name).await.map_err(|refusal| refusal.code) {
                    Ok(found) => break found.ok_or(Absence::Gone),
                    Err(ErrorCode::Unavailable) if tries < SUMMON_TRIES => tokio::time::sleep(SUMMON_AGAIN_AFTER).await,
                    Err(ErrorCode::MatchTooMany) => break Err(Absence::TooManyZones),
                    Err(_) => break Err(Absence::NotStarted),
                }
            };
            matches.executor.found(sender, name, found);
        });
    }

    /// Sends a message if the owner of its target is known, and looks the owner up if not. Returns whether it was sent.
    pub(crate) fn send_mail(self: &Arc<Self>, message: MailMessage) -> bool {
        let (from, to, need) = (message.from, message.to, Need::of(message.number));
        if !self.is_served() {
            self.matches.executor.target_gone(from, to, Absence::NoPost);
            return false;
        }
        let of = self.matches.context.mods().of_match(from);
        if of.as_ref().is_some_and(|of| !self.admits(of, &message)) {
            return false;
        }
        let node = match self.matches.executor.epoch_of(to) {
            Some(_) => Some(self.matches.context.local().clone()),
            None => self.routes().get(&to).map(|owner| owner.node.clone()),
        };
        let Some(node) = node else {
            if of.as_ref().is_none_or(of_mods::pays_for_look_up) {
                self.search(from, to, need, None);
            }
            return false;
        };
        match self.send(&node, MailWord::Letter(Box::new(message))) {
            Ok(()) => {
                self.matches.context.metrics().letters.inc();
                true
            }
            Err(SendError::UnknownNode { .. }) => {
                let stale = self.routes().remove(&to);
                self.search(from, to, need, stale);
                false
            }
            Err(_) => false,
        }
    }

    /// Sends a receipt or a notice to a node, which may be this one. If it is lost, the match that waits for it resends
    /// its mail.
    pub(crate) fn notify(self: &Arc<Self>, to: &NodeLife, word: MailWord) {
        let _ = self.send(to, word);
    }

    fn send(self: &Arc<Self>, to: &NodeLife, word: MailWord) -> Result<(), SendError> {
        if to == self.matches.context.local() {
            self.receive(to, word);
            return Ok(());
        }
        match node_id(&to.name) {
            Some(node) => self.matches.context.cluster().send(&node, MAIL, peer::encode(&word)),
            // No member can have an invalid name.
            None => Ok(()),
        }
    }

    /// Takes a message of another node; false if it cannot be decoded.
    pub fn message(self: &Arc<Self>, from: &NodeLife, bytes: &Bytes) -> bool {
        match peer::decode::<MailWord>(bytes) {
            Ok(word) => {
                self.receive(from, word);
                true
            }
            Err(_) => false,
        }
    }

    fn receive(self: &Arc<Self>, from: &NodeLife, word: MailWord) {
        match word {
            // If the inbox is full the message is dropped: its sender resends it.
            MailWord::Letter(message) => drop(self.matches.executor.mail(from.clone(), *message)),
            MailWord::Receipt(receipt) => drop(self.matches.executor.receipt(from.clone(), receipt)),
            MailWord::NotHere {
                target: match_id,
                sender,
                number,
            } => {
                self.matches.executor.mail_not_received(sender, number);
                let mut routes = self.routes();
                // Messages go to a name, so the answer may come from a later life than the route names.
                // Mail for a match of this node has no route.
                let is_local = from == self.matches.context.local();
                // Lossy mail may have dropped the route a moment ago, and its look-up wakes nobody.
                if is_local || routes.get(&match_id).is_none_or(|owner| owner.node.name == from.name) {
                    let stale = routes.remove(&match_id);
                    drop(routes);
                    self.search(sender, match_id, Need::of(number), stale);
                }
            }
        }
    }

    /// Makes all matches resend their mail that has no receipt. Called when a connection broke, or a full queue has space again.
    pub fn again(&self) {
        self.matches.executor.resend_all_mail();
    }

    /// Drops the cached routes to a node whose process has ended. Its matches are elsewhere by now, or lost.
    pub fn node_gone(&self, node: &NodeLife) {
        self.routes()
            .retain(|_, owner| owner.node.name != node.name || owner.node.generation > node.generation);
    }

    /// The owner of a match has announced itself. If mail was looking for the match, the next message goes there.
    pub fn is_here(&self, match_id: MatchId, owner: Owner) {
        let is_sought = self.searches(Need::Wakes).is_here(match_id);
        if self.searches(Need::Lossy).is_here(match_id) || is_sought {
            self.route(match_id, owner);
        }
    }

    fn route(&self, match_id: MatchId, owner: Owner) {
        let mut routes = self.routes();
        if routes.len() >= ROUTES_MAX {
            routes.clear();
        }
        routes.insert(match_id, owner);
    }

    /// Looks up a match that another one writes to. Many senders share one look-up, and the pause before the next one
    /// grows while the match is not where it was found. `stale` is the owner that turned out not to have the match.
    fn search(self: &Arc<Self>, sender: MatchId, to: MatchId, need: Need, stale: Option<Owner>) {
        let now_ms = self.matches.context.now_ms();
        let due_in_ms = self.searches(need).seek(now_ms, sender, to, rand::random());
        if let Some(wait_ms) = due_in_ms {
            let router = Arc::clone(self);
            self.spawn(async move {
                tokio::time::sleep(Duration::from_millis(wait_ms)).await;
                router.look_up(to, need, stale.map(|owner| owner.epoch)).await;
            });
        }
    }

    /// Reads the final receipts of an ended zone, which tell each sender what has arrived. None if the store has none.
    async fn last_receipts(&self, zone: MatchId) -> Result<Option<Vec<Receipt>>, StoreError> {
        let stored = self.matches.context.store().read_last_receipts(zone).await?;
        Ok(stored.and_then(|bytes| peer::decode(&bytes).ok()))
    }

    /// Sends an ended zone's stored final receipts to `senders`, on the zone's behalf.
    fn hand_out(&self, zone: &MatchRow, receipts: Vec<Receipt>, senders: impl IntoIterator<Item = MatchId>) {
        for sender in senders {
            let none = || Receipt {
                from: zone.id,
                to: sender,
                last: 0,
                refused: Vec::new(),
                reasons: Vec::new(),
                is_over: true,
                epoch: zone.configuration.epoch,
            };
            let receipt = receipts
                .iter()
                .find(|receipt| receipt.to == sender)
                .cloned()
                .unwrap_or_else(none);
            // If the inbox is full, the sender's next mail leads here again.
            self.matches
                .executor
                .receipt(self.matches.context.local().clone(), receipt);
        }
    }

    async fn look_up(&self, to: MatchId, need: Need, stale: Option<u64>) {
        let (mut found, mut cannot_wake) = (self.matches.look_up(to, stale).await, false);
        if let (Ok(Located::Stored(row)), Need::Wakes) = (&mut found, need) {
            match self.matches.wake((**row).clone()).await {
                Ok(awake) => **row = awake,
                Err(refusal) => cannot_wake = refusal.code == ErrorCode::ModuleInvalid,
            }
        }
        let senders = self.searches(need).ended(self.matches.context.now_ms(), to);
        if cannot_wake {
            self.matches
                .context
                .metrics()
                .mail_undeliverable
                .inc_by(senders.len() as u64);
            let refuse = |sender| self.matches.executor.target_gone(sender, to, Absence::NotWoken);
            return senders.into_iter().for_each(refuse);
        }
        let gone = match found {
            Ok(Located::Known(owner)) => {
                self.route(to, owner);
                false
            }
            Ok(Located::Stored(row))
                if row.status == MatchStatus::Running && !row.is_parked() && !row.is_sleeping() =>
            {
                self.route(to, Owner::of(&row));
                false
            }
            // The match is about to run: the message is resent in a second.
            Ok(Located::Stored(row)) if row.status.is_live() => return,
            Ok(Located::Stored(row)) if row.kind == MatchKind::Zone => match self.last_receipts(to).await {
                Ok(Some(receipts)) => return self.hand_out(&row, receipts, senders),
                Ok(None) => true,
                Err(_) => return,
            },
            Ok(Located::Stored(_) | Located::Nowhere) => true,
            Err(error) => {
                tracing::debug!(%to, error = &error as &dyn std::error::Error, "mail waits for the store");
                return;
            }
        };
        for sender in senders {
            if gone {
                self.matches.context.metrics().mail_undeliverable.inc();
                self.matches.executor.target_gone(sender, to, Absence::Gone);
            } else {
                self.matches.executor.resend_mail(sender);
            }
        }
    }
}
