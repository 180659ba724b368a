//! Listing live matches, of this node and of the whole cluster.

use std::time::Duration;

use rookery_boxed::boxed;
use rookery_cluster::peers::ASK_WITHIN;
use rookery_protocol::client::ListedMatch;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::{ListQuery, PeerAnswer, PeerRequest};

use super::matches::Matches;

/// The most matches in one list.
pub const LIST_MAX: u32 = 500;

/// The number of matches if the request names none.
const LIST_LEN: u32 = 100;

#[boxed]
impl Matches {
    /// Live matches of the whole cluster, in the order of their ids, and the cursor for the next page.
    ///
    /// # Errors
    /// `bad_message` for an invalid cursor.
    pub async fn list(
        &self,
        module: Option<String>,
        label: Vec<(String, String)>,
        limit: Option<u32>,
        cursor: Option<String>,
    ) -> Result<(Vec<ListedMatch>, Option<String>), Refusal> {
        let after = match cursor {
            None => None,
            Some(cursor) => Some(
                cursor
                    .parse()
                    .map_err(|_| Refusal::new(ErrorCode::BadMessage, "cursor: not one of ours"))?,
            ),
        };
        let limit = limit.unwrap_or(LIST_LEN).clamp(1, LIST_MAX);
        let query = ListQuery {
            module,
            label,
            after,
            limit,
            quick: None,
        };
        let mut found = self.gather(&query, ASK_WITHIN).await;
        found.truncate(limit as usize);
        let cursor = (found.len() == limit as usize)
            .then(|| found.last().map(|last| last.target.to_string()))
            .flatten();
        Ok((found, cursor))
    }

    /// Asks every node for its part of a list. A node that does not answer in time is left out.
    pub async fn gather(&self, query: &ListQuery, within: Duration) -> Vec<ListedMatch> {
        let mut found = self.list_here(query);
        let request = PeerRequest::List(query.clone());
        for (_, answer) in self.peers.ask_all_within(&request, within).await {
            if let PeerAnswer::Listed(listed) = answer {
                found.extend(listed);
            }
        }
        found.sort_unstable_by_key(|listed| listed.target);
        found
    }

    /// This node's part of a list.
    pub fn list_here(&self, query: &ListQuery) -> Vec<ListedMatch> {
        let limit = query.limit.min(LIST_MAX) as usize;
        self.executor.list(query.after, limit, |listing| {
            let Some(listed) = &listing.listed else { return false };
            query.module.as_ref().is_none_or(|module| *module == listed.module)
                && query.label.iter().all(|wanted| listed.label.contains(wanted))
                && query
                    .quick
                    .is_none_or(|digest| listing.quick && listed.joinable && listing.digest == digest)
        })
    }
}
