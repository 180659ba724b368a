//! Listing live matches, of this node and of the whole cluster.
//!
//! Invariant: a list depends on its query alone, never on who asks. That is why watchers may share one.

mod shared;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rookery_base::share::{Lane, in_lane};
use rookery_boxed::boxed;
use rookery_cluster::peers::ASK_WITHIN;
use rookery_gossip::Member;
use rookery_protocol::client::ListedMatch;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::mods::is_mod;
use rookery_protocol::peer::{ListQuery, PeerAnswer, PeerRequest};
use tokio::sync::OnceCell;

use self::shared::SharedAnswers;
use super::matches::Matches;

/// The most matches in one list.
pub const LIST_MAX: u32 = 500;

/// The length of a match list if the request gives no limit.
const LIST_LEN: u32 = 100;

/// Matches, and the cursor for the next page.
type Page = (Vec<ListedMatch>, Option<String>);

/// The cache of list pages that polling clients share. A cell is empty while its page is being gathered.
pub(super) type SharedPages = Mutex<SharedAnswers<ListQuery, Arc<OnceCell<Page>>>>;

#[boxed]
impl Matches {
    /// Like [`Matches::page`], but cached: all callers with the same query within one period share one answer.
    pub async fn shared_page(&self, query: ListQuery) -> Page {
        let query_bytes = query.module.as_ref().map_or(0, String::len) + label_bytes(&query.label);
        let (cell, number) = {
            let mut pages = self.shared_pages.lock();
            pages.share(self.context.now_ms(), &query, query_bytes)
        };
        let mut is_shared = true;
        let gathering = cell.get_or_init(|| {
            is_shared = false;
            in_lane(Lane::Node, self.page(&query))
        });
        let page = gathering.await;
        if is_shared {
            self.context.metrics().match_lists_shared.inc();
        } else {
            let page_bytes =
                page.0.capacity() * size_of::<ListedMatch>() + page.0.iter().map(text_bytes).sum::<usize>();
            self.shared_pages.lock().grow(number, page_bytes);
        }
        page.clone()
    }

    /// One page of the live matches of the whole cluster.
    pub async fn page(&self, query: &ListQuery) -> Page {
        let limit = query.limit as usize;
        let mut found = self.gather(query, ASK_WITHIN).await;
        found.truncate(limit);
        let cursor = found.get(limit - 1).map(|last| last.target.to_string());
        (found, cursor)
    }

    /// Asks every node for its part of a list. A node that does not answer in time is left out.
    pub async fn gather(&self, query: &ListQuery, within: Duration) -> Vec<ListedMatch> {
        self.gather_from(&|_| true, query, within).await
    }

    /// Like [`Matches::gather`], from this node and those that `is_asked` accepts.
    pub async fn gather_from(
        &self,
        is_asked: &(dyn Fn(&Member) -> bool + Sync),
        query: &ListQuery,
        within: Duration,
    ) -> Vec<ListedMatch> {
        let mut found = self.list_here(query);
        let request = PeerRequest::List(query.clone());
        for (_, answer) in self.peers.ask_those(is_asked, &request, within).await {
            if let PeerAnswer::Listed(listed) = answer {
                found.extend(listed);
            }
        }
        found.sort_unstable_by_key(|listed| listed.target);
        found
    }

    /// This node's part of a list that another node gathers.
    pub fn list_for_peer(&self, query: &ListQuery) -> Vec<ListedMatch> {
        self.context.metrics().match_list_peer_requests.inc();
        self.list_here(query)
    }

    /// This node's part of a list.
    pub(crate) fn list_here(&self, query: &ListQuery) -> Vec<ListedMatch> {
        let limit = query.limit.min(LIST_MAX) as usize;
        self.executor.list(query.after, limit, |listing| {
            let Some(listed) = &listing.listed else { return false };
            // Only a query that names a mod gets its matches.
            (query.module.as_ref()).map_or_else(|| !is_mod(&listed.module), |module| *module == listed.module)
                && query.label.iter().all(|wanted| listed.label.contains(wanted))
                && query.joinable.is_none_or(|wanted| wanted == listed.joinable)
                && query
                    .quick
                    .is_none_or(|digest| listing.quick && listed.joinable && listing.digest == digest)
        })
    }
}

/// The query for a client's request. Requests that mean the same give equal queries.
///
/// # Errors
/// `bad_message` for an invalid cursor.
pub fn query_of(
    module: Option<String>,
    mut label: Vec<(String, String)>,
    limit: Option<u32>,
    cursor: Option<String>,
) -> Result<ListQuery, Refusal> {
    let after = cursor.map(|cursor| cursor.parse()).transpose();
    label.sort_unstable();
    Ok(ListQuery {
        module,
        label,
        after: after.map_err(|_| Refusal::new(ErrorCode::BadMessage, "cursor: not one of ours"))?,
        limit: limit.unwrap_or(LIST_LEN).clamp(1, LIST_MAX),
        quick: None,
        joinable: None,
    })
}

fn text_bytes(listed: &ListedMatch) -> usize {
    listed.module.len() + listed.node.len() + label_bytes(&listed.label)
}

fn label_bytes(label: &[(String, String)]) -> usize {
    size_of_val(label) + label.iter().map(|(key, value)| key.len() + value.len()).sum::<usize>()
}
