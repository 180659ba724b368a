//! The match owner's side of backfill (sending waiting players to running matches): announces that matches on this node ask for players,
//! lists them, and reserves their seats.
//!
//! A request for players is stored only in the match itself. So it moves and ends with the match, and survives a takeover.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use rookery_base::beat;
use rookery_boxed::boxed;
use rookery_executor::executor::Listing;
use rookery_protocol::peer::backfill::{Reservation, Vacancy, VacancyNews};
use rookery_protocol::peer::{self, PeerAnswer};
use rookery_protocol::{MatchId, NodeName};
use tokio::time::{Instant, timeout};

use super::Matchmaker;

/// The name of the broadcast group of the nodes that serve backfill.
pub const GROUP: &str = "backfill";

/// How often the node checks for matches that ask for players.
const LOOK_EVERY: Duration = Duration::from_millis(100);
const REPEAT_EVERY: Duration = Duration::from_secs(1);

/// How long after its last announcement a node is still asked for its matches with free seats.
const ANNOUNCED_FOR: Duration = Duration::from_secs(3);

/// The most matches in one answer that lists vacancies. The next answer continues after them.
const VACANCIES_MAX: usize = 128;
const BYTES_MAX: usize = 256 << 10;

/// How long listing vacancies waits for a match whose thread is busy. The whole matchmaking queue waits meanwhile.
const VACANCY_WITHIN: Duration = Duration::from_millis(200);

/// How long a reservation waits for its match, and for that match's backup.
pub(super) const RESERVED_WITHIN: Duration = Duration::from_secs(1);

/// The nodes that have announced matches which ask for players, each with those matches' modules and the time of its last announcement.
#[derive(Default)]
pub(super) struct Announced(BTreeMap<NodeName, (Vec<String>, Instant)>);

impl Announced {
    /// The nodes to ask for the vacancies of a module.
    pub(super) fn nodes_of(&mut self, module: &str) -> Vec<NodeName> {
        self.0.retain(|_, (_, at)| at.elapsed() < ANNOUNCED_FOR);
        let nodes = self
            .0
            .iter()
            .filter(|(_, (modules, _))| modules.iter().any(|name| name == module));
        nodes.map(|(node, _)| node.clone()).collect()
    }

    /// Forgets a node that did not answer. It is not asked for vacancies again until its next announcement.
    pub(super) fn forget(&mut self, node: &NodeName) {
        self.0.remove(node);
    }

    fn note(&mut self, news: VacancyNews) {
        self.0.insert(news.node, (news.modules, Instant::now()));
    }
}

#[boxed]
impl Matchmaker {
    /// Announces to all nodes which modules have matches here that ask for players. Runs while the node has queues.
    pub(super) async fn announce_vacancies(self: Arc<Self>) {
        let (mut announced, mut repeat_at) = (Vec::<String>::new(), Instant::now());
        loop {
            if announced.is_empty() {
                self.matches.executor().until_owning().await;
            }
            beat::within(LOOK_EVERY).await;
            let seats = self.matches.executor().backfill_seats();
            let modules: Vec<String> = seats.keys().cloned().collect();
            if modules != announced || (!modules.is_empty() && Instant::now() >= repeat_at) {
                (announced, repeat_at) = (modules.clone(), Instant::now() + REPEAT_EVERY);
                let node = self.context.local().name.clone();
                let news = VacancyNews { node, modules };
                // A node that does not get this gets the next one.
                let _ = self.context.cluster().broadcast(GROUP, &peer::encode(&news));
                self.announced.lock().note(news);
            }
            let gauge = &self.context.metrics().backfill_seats;
            gauge.set(seats.values().sum::<u64>() as i64);
        }
    }

    /// Handles another node's announcement that it has matches which ask for players, or no longer has any.
    pub(crate) fn vacancies_announced(&self, bytes: &bytes::Bytes) {
        match peer::decode(bytes) {
            Ok(news) => self.announced.lock().note(news),
            Err(_) => self.context.metrics().peer_undecodable.inc(),
        }
    }

    /// Answers [`peer::PeerRequest::Vacancies`].
    pub async fn vacancies_here(&self, module: &str, after: Option<MatchId>) -> Vec<Vacancy> {
        let executor = self.matches.executor();
        let asks = |listing: &Listing| listing.backfill_seats.is_some() && listing.module == module;
        let mut ids = executor.ids(after, VACANCIES_MAX, asks);
        ids.extend(executor.ids(None, VACANCIES_MAX - ids.len(), asks));
        let mut seen = BTreeSet::new();
        ids.retain(|id| seen.insert(*id));
        let asked = ids.into_iter().map(|id| timeout(VACANCY_WITHIN, executor.vacancy(id)));
        let answers = join_all(asked).await.into_iter().flatten().flatten();
        let mut bytes = 0;
        answers
            .take_while(|vacancy| {
                let has_room = bytes < BYTES_MAX;
                bytes += peer::encode(vacancy).len();
                has_room
            })
            .collect()
    }

    /// Answers [`peer::PeerRequest::Reserve`].
    pub async fn reserve_here(&self, reservation: Reservation) -> PeerAnswer {
        match timeout(RESERVED_WITHIN, self.matches.executor().reserve(reservation)).await {
            Ok(Some(Ok(()))) => PeerAnswer::Done,
            Ok(Some(Err(refusal))) => PeerAnswer::Refused(refusal),
            Ok(None) | Err(_) => PeerAnswer::NotHere,
        }
    }
}
