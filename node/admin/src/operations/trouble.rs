//! Collects the errors and warnings ("trouble") of matches and modules, from whichever node is asked.

use std::collections::BTreeMap;

use futures_util::StreamExt;
use rookery_cluster::peers::Gathered;
use rookery_hosting::logs;
use rookery_protocol::MatchId;
use rookery_protocol::peer::{PeerAnswer, PeerRequest};
use rookery_protocol::trouble::{ModuleTrouble, Trouble};

use super::{ASK_TIMEOUT, Operator};
use crate::ops::insight::TroubleView;

/// How many match logs one request reads to find examples of errors and warnings.
const LOGS_MAX: usize = 64;
const LOGS_AT_ONCE: usize = 4;

impl Operator {
    /// Merges the error and warning counts in a match's stored log with `own`, the owner's counts. Without the database only `own` is used.
    pub(super) async fn with_stored_trouble(&self, match_id: MatchId, own: Vec<Trouble>) -> Vec<Trouble> {
        let lines = self.parts.context.store().read_log(match_id, 0).await;
        let stored = lines.into_iter().flatten().filter_map(|line| Some(*line.trouble?));
        logs::current_trouble(own.into_iter().chain(stored))
    }

    pub(super) async fn trouble_view(&self) -> TroubleView {
        let peers = &self.parts.peers;
        let Gathered {
            mut answers,
            unanswered,
        } = peers.gather(&PeerRequest::Trouble, ASK_TIMEOUT).await;
        let here = peers.ask_here(PeerRequest::Trouble).await;
        answers.push((self.parts.context.local().name.clone(), here));
        let (mut nodes, mut sums) = (Vec::new(), BTreeMap::<_, ModuleTrouble>::new());
        for (node, answer) in answers {
            let PeerAnswer::Trouble(counts) = answer else { continue };
            nodes.push(node.to_string());
            for mut one in counts {
                let key = (one.module.clone(), one.trouble.kind.clone(), one.trouble.place.clone());
                if let Some(before) = sums.get(&key) {
                    one.trouble.count += before.trouble.count;
                    one.trouble.first_us = one.trouble.first_us.min(before.trouble.first_us);
                }
                sums.insert(key, one);
            }
        }
        nodes.sort();
        let mut trouble = Vec::from_iter(sums.into_values());
        self.add_stored_examples(&mut trouble).await;
        TroubleView {
            trouble,
            nodes,
            unanswered,
        }
    }

    async fn add_stored_examples(&self, all: &mut [ModuleTrouble]) {
        let lacking = all.iter().filter(|one| one.trouble.example.is_empty());
        let mut ids = Vec::from_iter(lacking.map(|one| one.match_id));
        ids.sort_by_key(|id| std::cmp::Reverse(*id));
        ids.dedup();
        ids.truncate(LOGS_MAX);
        let read = |id: MatchId| async move { (id, self.with_stored_trouble(id, Vec::new()).await) };
        let logs = futures_util::stream::iter(ids).map(read).buffer_unordered(LOGS_AT_ONCE);
        let stored: BTreeMap<MatchId, Vec<Trouble>> = logs.collect().await;
        for ModuleTrouble { match_id, trouble, .. } in all {
            if let Some(own) = stored
                .get(match_id)
                .into_iter()
                .flatten()
                .find(|own| own.is_like(trouble) && !own.example.is_empty())
            {
                trouble.example.clone_from(&own.example);
            }
        }
    }
}
