//! Connects a mock match to its [`Cluster`]. It records the cluster's answers, so that an undo can replay the match without repeating the
//! requests.

use std::collections::VecDeque;

use serde_json::Value;

use super::cluster::{Cluster, Outcome, SCAN_MAX};
use super::outputs::Request;
use super::recorder::{Recorder, Unserved};
use crate::context::SCAN_MORE;
use crate::payload::Payload;
use crate::types::Entry;

#[derive(Default)]
pub(super) struct Link {
    /// Each answer so far, with its request's number.
    pub(super) answers: Vec<(u32, Outcome)>,
    /// During the replay for an undo: the recorded answers that have not been used yet.
    pub(super) replay: Option<VecDeque<(u32, Outcome)>>,
}

impl Link {
    /// Has the cluster perform a request, and returns its answer.
    pub(super) fn serve(
        &mut self,
        cluster: &Cluster,
        match_id: &str,
        recorder: &Recorder,
        request: Unserved,
    ) -> (u32, Outcome) {
        let replayed = self.replay.as_mut().and_then(VecDeque::pop_front);
        let answer = replayed.unwrap_or_else(|| {
            cluster.keep_up(recorder.unix_start_ms + recorder.now_ms);
            match request {
                Unserved::Backend { request, json } => (request, cluster.serve(match_id, &json)),
                Unserved::Storage { request, cursor } => {
                    let (number, outcome) = cluster.serve_storage(&request).expect("the request is for storage");
                    match (request, outcome) {
                        (Request::Scan { limit, .. }, Ok(all)) => (number, Ok(page(&all, "", &cursor, limit))),
                        (_, outcome) => (number, outcome),
                    }
                }
            }
        });
        self.answers.push(answer.clone());
        answer
    }
}

/// Returns the line that a node logs if this is the answer to a refused commit.
pub(super) fn refusal_in(outcome: &Outcome) -> Option<String> {
    let answer: Value = outcome.as_ref().ok()?.first()?.data.json().ok()?;
    let (error, message) = (answer["error"].as_str()?, answer["message"].as_str()?);
    Some(format!("a commit was refused, {error}: {message}"))
}

/// Returns the answer to a scan of these values, with a cursor if more remain.
pub(super) fn page(stored: &[Entry], prefix: &str, cursor: &str, limit: u32) -> Vec<Entry> {
    let found = stored
        .iter()
        .filter(|entry| entry.key.starts_with(prefix) && *entry.key > *cursor);
    let mut page: Vec<Entry> = found.cloned().collect();
    page.sort_by(|one, other| one.key.cmp(&other.key));
    let limit = SCAN_MAX.min(limit) as usize;
    if page.len() > limit {
        page.truncate(limit);
        let more = page.last().map(|last| Entry {
            key: SCAN_MORE.to_owned(),
            data: Payload::default(),
            version: last.key.clone(),
        });
        page.extend(more);
    }
    page
}
