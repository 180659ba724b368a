//! The modules' requests `leaderboard` and `scores`, in the format of docs/backend-requests.md.

use rookery_base::metrics::BoardView;
use rookery_store::{Rejection, Seen, boards, op};
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::{Leaderboards, Query, View, check_owners};
use crate::requests::{Fault, json_of};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AskedPage {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    board: String,
    view: String,
    owner: Option<String>,
    owners: Option<Vec<String>>,
    bucket: Option<String>,
    period: Option<i64>,
    limit: Option<u32>,
    cursor: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AskedScores {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    board: String,
    owners: Vec<String>,
    bucket: Option<String>,
    period: Option<i64>,
}

impl Leaderboards {
    /// Answers the request `leaderboard`.
    pub(crate) async fn answer_page(&self, namespace: &str, json: &str) -> Result<String, Fault> {
        let asked: AskedPage = op::read(json)?;
        let view = match (&*asked.view, asked.owner, asked.owners, asked.cursor) {
            ("top", None, None, cursor) => View::Top { cursor },
            ("around", Some(owner), None, None) => View::Around(owner),
            ("friends", Some(owner), None, None) => View::Friends(op::player("owner", &owner)?),
            ("among", None, Some(owners), None) => View::Among(owners),
            _ => {
                let message =
                    "view is top (with or without a cursor), around or friends (with an owner), or among (with owners)";
                return Err(Rejection::invalid(message).into());
            }
        };
        let query = Query {
            board: asked.board,
            view,
            bucket: asked.bucket,
            period: asked.period.unwrap_or(0),
            limit: asked.limit,
        };
        Ok(json_of(&self.page(namespace, &query).await?))
    }

    /// Answers the request `scores`, and adds the conditions that these scores are unchanged.
    pub(crate) async fn answer_scores(
        &self,
        namespace: &str,
        json: &str,
        seen: &mut Vec<Seen>,
    ) -> Result<String, Fault> {
        let asked: AskedScores = op::read(json)?;
        let bucket = asked.bucket.as_deref().unwrap_or_default();
        boards::check_bucket(bucket)?;
        check_owners(&asked.owners)?;
        let board = self.find(namespace, &asked.board).await?;
        let ranking = board.ranking(bucket, asked.period.unwrap_or(0))?;
        self.context.metrics().leaderboard_read(BoardView::Scores);
        let scores = self.context.store().scores_of(&ranking, &asked.owners).await?;
        let read = asked.owners.iter().zip(&scores);
        seen.extend(read.map(|(owner, score)| Seen::Score(ranking.seen(owner, *score))));
        Ok(json_of(&scores))
    }
}
