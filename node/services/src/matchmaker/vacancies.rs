//! Backfill on the node that runs a match: announces that matches here ask for players, lists them, and reserves their seats.
//!
//! Nothing is kept of a request but in the match itself. So it moves and ends with the match, and survives a take-over.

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

/// The group of the nodes that serve backfill.
pub const GROUP: &str = "backfill";

/// How often the node looks for matches that ask, and how often it repeats that there are some.
const LOOK_EVERY: Duration = Duration::from_millis(100);
const REPEAT_EVERY: Duration = Duration::from_secs(1);

/// For how long a node is asked after its last announcement.
const ANNOUNCED_FOR: Duration = Duration::from_secs(3);

/// The matches and the bytes of one answer. The next one continues behind them.
const VACANCIES_MAX: usize = 128;
const BYTES_MAX: usize = 256 << 10;

/// How long the list waits for a match whose thread is busy. The whole queue waits with it.
const VACANCY_WITHIN: Duration = Duration::from_millis(200);

/// How long a reservation waits for its match, and for that match's backup.
pub(super) const RESERVED_WITHIN: Duration = Duration::from_secs(1);

/// The nodes with matches that ask for players: of which modules, and when they last said so.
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

    /// A node does not answer: it is not asked again before it announces itself.
    pub(super) fn forget(&mut self, node: &NodeName) {
        self.0.remove(node);
    }

    fn note(&mut self, news: VacancyNews) {
        self.0.insert(news.node, (news.modules, Instant::now()));
    }
}

#[boxed]
impl Matchmaker {
    /// Runs while the node has queues.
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

    /// Another node has matches that ask for players, or has none any more.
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
