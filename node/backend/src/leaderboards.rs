//! Leaderboards as modules, clients and operators read them: one query, checked in one place. Scores are written by commits.
//!
//! Nothing of a board is kept here. The rules and the ranks are in `rookery_store::boards`.

mod clients;
mod guests;
mod operators;
mod upkeep;

use std::sync::Arc;

use rookery_base::metrics::BoardView;
use rookery_cluster::context::NodeContext;
use rookery_hosting::modules::{Modules, unavailable};
use rookery_protocol::PlayerId;
use rookery_protocol::client::LeaderboardPage;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::Rejection;
use rookery_store::boards::{self, Board, NoPeriod};

pub use self::operators::{BoardSummary, Removed};
use crate::requests::Fault;

/// The entries of a page: when no limit is given, and at most. The store's ranks are exact for pages of up to 100 around an owner.
const PAGE_LEN: u32 = 10;
pub const PAGE_LEN_MAX: u32 = 100;

/// The most owners that one request names.
const OWNERS_MAX: usize = 1_000;

/// The leaderboards of all namespaces.
pub struct Leaderboards {
    context: Arc<NodeContext>,
    modules: Modules,
}

/// A request for one page.
#[derive(Debug, Clone)]
pub struct Query {
    pub board: String,
    pub view: View,
    pub bucket: Option<String>,
    /// 0 is the current period, and -1 the one before.
    pub period: i64,
    pub limit: Option<u32>,
}

/// The entries that a page is made of.
#[derive(Debug, Clone)]
pub enum View {
    Top {
        cursor: Option<String>,
    },
    Around(String),
    Among(Vec<String>),
    /// The player and the player's friends.
    Friends(PlayerId),
}

impl From<NoPeriod> for Fault {
    fn from(why: NoPeriod) -> Self {
        Rejection::invalid(why).into()
    }
}

/// Returns the error that a client or an operator gets.
pub fn refusal(fault: Fault) -> Refusal {
    match fault {
        Fault::Rejected(why) if why.error == "not_found" => Refusal::new(ErrorCode::LeaderboardNotFound, why.message),
        Fault::Rejected(why) => Refusal::new(ErrorCode::BadMessage, why.message),
        Fault::Store(error) => unavailable(&error),
    }
}

impl Leaderboards {
    /// Starts the tasks that keep the counts of ranks and delete old periods.
    pub fn start(context: &Arc<NodeContext>, modules: &Modules) -> Self {
        context.spawn(upkeep::fold(Arc::clone(context)));
        context.spawn(upkeep::sweep(Arc::clone(context)));
        Self {
            context: Arc::clone(context),
            modules: modules.clone(),
        }
    }

    /// Returns one page of a board.
    pub async fn page(&self, namespace: &str, query: &Query) -> Result<LeaderboardPage, Fault> {
        let (view, default_len) = match &query.view {
            View::Top { .. } => (BoardView::Top, PAGE_LEN),
            View::Around(_) => (BoardView::Around, PAGE_LEN),
            View::Among(_) => (BoardView::Among, PAGE_LEN_MAX),
            View::Friends(_) => (BoardView::Friends, PAGE_LEN_MAX),
        };
        let (limit, bucket) = (
            query.limit.unwrap_or(default_len),
            query.bucket.as_deref().unwrap_or_default(),
        );
        if !(1..=PAGE_LEN_MAX).contains(&limit) {
            return Err(Rejection::invalid(format_args!("limit is from 1 to {PAGE_LEN_MAX}, not {limit}")).into());
        }
        boards::check_bucket(bucket)?;
        let (store, board) = (self.context.store(), self.find(namespace, &query.board).await?);
        let ranking = board.ranking(bucket, query.period)?;
        self.context.metrics().leaderboard_read(view);
        Ok(match &query.view {
            View::Top { cursor: None } => store.top_scores(&ranking, limit).await?,
            View::Top { cursor: Some(cursor) } => {
                let page = store.next_scores(&board, bucket, cursor, limit).await?;
                page.ok_or_else(|| Rejection::invalid("the cursor is not one that this board has given"))?
            }
            View::Around(owner) => {
                boards::check_owner(owner)?;
                store.scores_around(&ranking, owner, limit).await?
            }
            View::Among(owners) => {
                check_owners(owners)?;
                store.scores_among(&ranking, owners, limit).await?
            }
            View::Friends(player) => {
                let friends = store.friends_of(*player).await?;
                let owners: Vec<String> = friends.iter().chain([player]).map(PlayerId::to_string).collect();
                store.scores_among(&ranking, &owners, limit).await?
            }
        })
    }

    async fn find(&self, namespace: &str, name: &str) -> Result<Board, Fault> {
        boards::check_name(name)?;
        let board = self.context.store().find_board(namespace, name).await?;
        Ok(board.ok_or_else(|| boards::not_found(namespace, name))?)
    }
}

fn check_owners(owners: &[String]) -> Result<(), Rejection> {
    if owners.len() > OWNERS_MAX {
        let message = format!("a request names at most {OWNERS_MAX} owners, not {}", owners.len());
        return Err(Rejection::invalid(message));
    }
    owners.iter().try_for_each(|owner| boards::check_owner(owner))
}
