//! Reads leaderboards for modules, clients and operators, who all use one kind of query that is validated in one place. Scores are written
//! by commits.
//!
//! No board data is held here. The rules are in `rookery_rules`, and the ranks in `rookery_store::boards`.

mod clients;
mod operators;
mod upkeep;

use std::sync::Arc;

use rookery_base::metrics::BoardView;
use rookery_boxed::boxed;
use rookery_cluster::context::NodeContext;
use rookery_hosting::modules::{Modules, unavailable};
use rookery_protocol::PlayerId;
use rookery_protocol::client::LeaderboardPage;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_rules::lists::SeenList;
use rookery_rules::requests::{Query, ScoresQuery, View};
use rookery_store::Seen;
use rookery_store::boards::{self, Board};

pub use self::operators::{BoardSummary, Removed};
use crate::requests::Fault;

/// The leaderboards of all namespaces.
pub struct Leaderboards {
    context: Arc<NodeContext>,
    modules: Modules,
}

/// Returns the error that a client or an operator gets.
pub fn refusal(fault: Fault) -> Refusal {
    match fault {
        Fault::Rejected(why) if why.error == "not_found" => Refusal::new(ErrorCode::LeaderboardNotFound, why.message),
        Fault::Rejected(why) => Refusal::new(ErrorCode::BadMessage, why.message),
        Fault::Store(error) => unavailable(&error),
    }
}

#[boxed]
impl Leaderboards {
    /// Starts the tasks that keep the counts of ranks and delete old periods.
    pub(crate) fn start(context: &Arc<NodeContext>, modules: &Modules) -> Self {
        context.spawn(upkeep::fold(Arc::clone(context)));
        context.spawn(upkeep::sweep(Arc::clone(context)));
        Self {
            context: Arc::clone(context),
            modules: modules.clone(),
        }
    }

    /// Returns a page of a leaderboard.
    pub async fn page(&self, namespace: &str, query: &Query) -> Result<LeaderboardPage, Fault> {
        self.read(namespace, query, None, &mut Vec::new()).await
    }

    /// Returns a page for a module, and records it in `seen`. For a job, relative periods count from its due time, `due_ms`.
    pub(crate) async fn read(
        &self,
        namespace: &str,
        query: &Query,
        due_ms: Option<u64>,
        seen: &mut Vec<Seen>,
    ) -> Result<LeaderboardPage, Fault> {
        let view = match &query.view {
            View::Top { .. } => BoardView::Top,
            View::Around(_) => BoardView::Around,
            View::Among(_) => BoardView::Among,
            View::Friends(_) => BoardView::Friends,
        };
        let (limit, _) = query.check()?;
        let (store, board) = (self.context.store(), self.find(namespace, &query.board).await?);
        let (ranking, from) = query.start(&board, due_ms)?;
        self.context.metrics().leaderboard_read(view);
        let owners = match &query.view {
            View::Top { .. } | View::Around(_) => None,
            View::Among(owners) => Some(owners.clone()),
            View::Friends(player) => {
                let friends = store.friends_of(*player).await?;
                seen.push(Seen::List(SeenList::of_friends(*player, &friends)));
                Some(friends.iter().chain([player]).map(PlayerId::to_string).collect())
            }
        };
        let page = match (&query.view, &owners) {
            (_, Some(owners)) => store.scores_among(&ranking, owners, limit).await?,
            (View::Around(owner), None) => store.scores_around(&ranking, owner, limit).await?,
            (_, None) => store.scores_from(&ranking, from.clone(), limit).await?,
        };
        seen.push(query.seen((ranking, from), owners, &page)?);
        Ok(page)
    }

    /// Answers a module's request `scores`.
    pub(crate) async fn scores(
        &self,
        namespace: &str,
        asked: &ScoresQuery,
        due_ms: Option<u64>,
        seen: &mut Vec<Seen>,
    ) -> Result<String, Fault> {
        let board = self.find(namespace, &asked.board).await?;
        let ranking = asked.ranking(&board, due_ms)?;
        self.context.metrics().leaderboard_read(BoardView::Scores);
        let scores = self.context.store().scores_of(&ranking, &asked.owners).await?;
        Ok(asked.answer(&ranking, &scores, seen))
    }

    async fn find(&self, namespace: &str, name: &str) -> Result<Board, Fault> {
        boards::check_name(name)?;
        let board = self.context.store().find_board(namespace, name).await?;
        Ok(board.ok_or_else(|| boards::not_found(namespace, name))?)
    }
}
