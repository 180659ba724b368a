//! The clients' requests `leaderboard.*`. A client names a module, and reads the boards of its namespace.

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use rookery_protocol::client::{LeaderboardRequest, ServerMessage};
use rookery_protocol::error::Refusal;
use rookery_rules::requests::{Query, View};

use super::{Leaderboards, refusal};

#[boxed]
impl Leaderboards {
    /// Answers a player's request.
    ///
    /// # Errors
    /// `module.not_found`, `leaderboard.not_found`, `bad_message`, `unavailable`.
    pub async fn serve(&self, player: PlayerId, request: LeaderboardRequest) -> Result<ServerMessage, Refusal> {
        let (asked, view) = match request {
            LeaderboardRequest::Top { query, cursor } => (query, View::Top { cursor }),
            LeaderboardRequest::Around { query } => (query, View::Around(player.to_string())),
            LeaderboardRequest::Friends { query } => (query, View::Friends(player)),
        };
        let module = self.modules.resolve(&asked.module).await?.row.name;
        let query = Query {
            board: asked.board,
            view,
            bucket: asked.bucket,
            period: asked.period,
            limit: asked.limit,
        };
        let page = self.page(&self.context.namespace(&module), &query).await;
        Ok(ServerMessage::Leaderboard(page.map_err(refusal)?))
    }
}
