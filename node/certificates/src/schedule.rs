//! Decides which ACME job to run, when, and on which node. It has no clock and no IO; `worker` drives it.
//!
//! Invariant: a job is counted against a rate limit in the stored state before the certificate authority is contacted, so no crash or
//! restart can exceed a limit.
#![deny(clippy::disallowed_methods)]

use std::ops::Range;

use crate::failure::Failure;
use crate::issued::Issued;
use crate::state::{Backoff, Claim, Entry, Method, State, Subject, Usage};

const SECOND: u64 = 1_000;
const MINUTE: u64 = 60 * SECOND;
pub(crate) const HOUR: u64 = 60 * MINUTE;
pub(crate) const DAY: u64 = 24 * HOUR;

/// How long a node's claim (lease) on an ACME job lasts unless it is extended.
pub(crate) const CLAIM_MS: u64 = 12 * SECOND;

/// The longest wait requested by a certificate authority that is honoured. The longest window of Let's Encrypt's rate limits is a week.
const HELD_MS_MAX: u64 = 8 * DAY;

/// An entry without a valid certificate is removed from the state when no node has started a job for it for this long.
const UNWANTED_MS: u64 = 14 * DAY;

/// A rate limit: a count, and a window in ms. The last use is reserved for an urgent retry, made when a failure's cause may be fixed.
struct Limit(usize, u64);

// Let's Encrypt allows 300 orders and 10 accounts in three hours, 5 failed validations an hour, and 5 equal certificates a week.
const ORDERS: Limit = Limit(40, HOUR);
const ACCOUNTS: Limit = Limit(5, 3 * HOUR);
const VALIDATIONS: Limit = Limit(5, HOUR + 2 * MINUTE);
const CERTIFICATES: Limit = Limit(5, 7 * DAY);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Job {
    Order(Method),
    /// Tries a validation against the certificate authority's staging server.
    Rehearse(Method),
    /// Asks the certificate authority when to renew (ACME renewal information).
    Ask,
}

pub(crate) enum Outcome {
    Issued(Issued),
    Rehearsed(Method),
    Advised {
        window_ms: Option<Range<u64>>,
        again_in_ms: u64,
    },
    Failed(Failure),
}

/// Decides which ACME job this node should run next.
pub(crate) struct Schedule {
    pub node: String,
    pub subject: Subject,
    pub has_staging: bool,
    /// Whether HTTP-01 may be tried.
    pub has_http: bool,
}

impl Schedule {
    /// Claims the job that is due, unless there is none or another node holds the claim. An existing claim in this node's name is left over
    /// from an earlier job, and is replaced.
    pub(crate) fn begin(&self, state: &mut State, id: u64, now_ms: u64) -> Option<Job> {
        forget_future(state, now_ms);
        if (state.claim.as_ref()).is_some_and(|claim| claim.node != self.node && now_ms < claim.until_ms) {
            return None;
        }
        let order_ms = order_ms(state, &self.subject);
        let entry = state.entry_mut(&self.subject);
        let usable = |method| if self.has_http { method } else { Method::TlsAlpn };
        let backoff = &entry.backoff;
        let rehearses = self.has_staging && backoff.refusals > 0;
        let job = if order_ms <= now_ms {
            note(&mut entry.usage.orders, now_ms);
            Job::Order(usable(entry.method))
        } else if rehearses && backoff.rehearse_ms <= now_ms {
            Job::Rehearse(usable([Method::TlsAlpn, Method::Http][backoff.rehearsals as usize % 2]))
        } else if now_ms < renewal_ms(entry) && entry.ask_ms <= now_ms {
            Job::Ask
        } else {
            return None;
        };
        entry.wanted_ms = now_ms;
        let is_valid = |entry: &Entry| entry.certificate.as_ref().is_some_and(|issued| now_ms < issued.ends_ms);
        state
            .entries
            .retain(|entry| is_valid(entry) || now_ms < entry.wanted_ms + UNWANTED_MS);
        state.claim = Some(Claim {
            id,
            node: self.node.clone(),
            until_ms: now_ms + CLAIM_MS,
            challenges: Vec::new(),
        });
        Some(job)
    }

    /// Records the outcome of a job in the state, and releases the claim.
    pub(crate) fn finish(&self, state: &mut State, job: Job, outcome: &Outcome, now_ms: u64) {
        state.claim = None;
        let entry = state.entry_mut(&self.subject);
        match (outcome, job) {
            (Outcome::Issued(issued), _) => adopt(entry, issued, now_ms),
            (Outcome::Rehearsed(method), _) => {
                entry.method = *method;
                let backoff = &mut entry.backoff;
                // The test service may keep passing what the authority refuses.
                (backoff.rehearse_ms, backoff.is_urged, backoff.retry_ms) = (now_ms + HOUR, true, 0);
            }
            (Outcome::Advised { window_ms, again_in_ms }, _) => {
                entry.ask_ms = now_ms + (*again_in_ms).clamp(shortened(entry, MINUTE), DAY);
                // Clients must spread over the window. The millisecond of issuance is as good as chance, and the same at each asking.
                let thousandths = entry.certificate.as_ref().map_or(0, |issued| issued.begins_ms % 1_000);
                let point =
                    |window: &Range<u64>| window.start + window.end.saturating_sub(window.start) / 1_000 * thousandths;
                entry.suggested_ms = window_ms.as_ref().map(point);
            }
            (Outcome::Failed(failure), Job::Order(_)) => self.back_off(entry, failure, now_ms),
            (Outcome::Failed(failure), Job::Rehearse(_)) => {
                let backoff = &mut entry.backoff;
                backoff.rehearsals += 1;
                let wait_ms = match failure.refused {
                    Some(_) if backoff.rehearsals < 60 => doubled(5 * SECOND, backoff.rehearsals).min(MINUTE),
                    Some(_) | None => 20 * MINUTE,
                };
                backoff.rehearse_ms = now_ms + failure.wait_ms.clamp(wait_ms, HELD_MS_MAX);
            }
            (Outcome::Failed(failure), Job::Ask) => {
                entry.ask_ms = now_ms + failure.wait_ms.clamp(shortened(entry, HOUR), DAY)
            }
        }
    }

    fn back_off(&self, entry: &mut Entry, failure: &Failure, now_ms: u64) {
        // An order that is stuck at the authority must not keep us from placing another.
        let patience_ms = shortened(entry, HOUR);
        entry
            .pending
            .take_if(|pending| pending.since_ms.abs_diff(now_ms) >= patience_ms);
        let backoff = &mut entry.backoff;
        let wait_ms = if let Some(method) = failure.refused {
            entry.method = method.other();
            backoff.refused.insert(method, failure.reason.clone());
            (backoff.refusals, backoff.errors, backoff.error) = (backoff.refusals + 1, 0, None);
            match backoff.refusals {
                1 if self.has_http => 0,
                1 | 2 => MINUTE,
                refusals => doubled(20 * MINUTE, refusals - 2).min(6 * HOUR),
            }
        } else {
            (backoff.errors, backoff.error) = (backoff.errors + 1, Some(failure.reason.clone()));
            doubled(2 * SECOND, backoff.errors).min(HOUR)
        };
        backoff.is_urged &= wait_ms == 0;
        backoff.held_ms = now_ms + failure.wait_ms.min(HELD_MS_MAX);
        entry.backoff.retry_ms = now_ms + shortened(entry, wait_ms);
    }

    /// Returns the timeout for one request to the certificate authority. It is shorter for a short-lived certificate, because a hanging job
    /// delays the renewal. After a failed order it is not shortened, because the authority may just be slow.
    pub(crate) fn answer_within_ms(&self, state: &State) -> u64 {
        let entry = state.entry(&self.subject).filter(|entry| entry.backoff.errors == 0);
        entry.map_or(MINUTE, |entry| shortened(entry, MINUTE).max(10 * SECOND))
    }

    /// Cancels our own backoff, because an operator may have fixed the cause of the failure. Rate limits and any wait requested by the
    /// certificate authority still apply.
    pub(crate) fn urge(&self, state: &mut State) {
        let backoff = &mut state.entry_mut(&self.subject).backoff;
        if backoff.error.is_some() || !backoff.refused.is_empty() {
            (backoff.is_urged, backoff.retry_ms, backoff.refusals) = (true, 0, 0);
            backoff.rehearsals = 0;
        }
    }
}

/// Stores `issued` as the entry's certificate, unless the entry already has a newer one.
pub(crate) fn adopt(entry: &mut Entry, issued: &Issued, now_ms: u64) {
    if issued.is_newer_than(entry.certificate.as_ref()) {
        entry.certificate = Some(issued.clone());
        (entry.pending, entry.suggested_ms, entry.ask_ms, entry.backoff) = (None, None, 0, Backoff::default());
        note(&mut entry.usage.certificates, now_ms);
    }
}

/// Returns when renewal is due: when the certificate authority suggests, or else when a third of the certificate's lifetime is left.
pub(crate) fn renewal_ms(entry: &Entry) -> u64 {
    entry.certificate.as_ref().map_or(0, |issued| match entry.suggested_ms {
        // The alert fires with a sixth left.
        Some(suggested_ms) => suggested_ms.min(issued.ends_ms - issued.lifetime_ms() / 5),
        None => issued.ends_ms - issued.lifetime_ms() / 3,
    })
}

/// Returns the earliest time of the next certificate order, given the renewal time, backoff and rate limits.
pub(crate) fn order_ms(state: &State, subject: &Subject) -> u64 {
    let new = Entry::default();
    let entry = state.entry(subject).unwrap_or(&new);
    // An authority whose certificates last minutes has no limits by the week.
    let window_ms_max = entry
        .certificate
        .as_ref()
        .map_or(u64::MAX, |issued| (issued.lifetime_ms() / 2).max(5 * SECOND));
    let free_ms = |mut times: Vec<u64>, Limit(count, window_ms)| {
        times.sort_unstable();
        let allowed = count - usize::from(!entry.backoff.is_urged);
        times
            .iter()
            .nth_back(allowed - 1)
            .map_or(0, |at_ms| at_ms + window_ms_max.min(window_ms))
    };
    let sharing_a_name = state
        .entries
        .iter()
        .filter(|other| other.subject.directory == subject.directory && other.subject.overlaps(subject));
    let validations = sharing_a_name.flat_map(|other| other.usage.validations.clone());
    let has_account = state.accounts.contains_key(&subject.directory);
    let bounds = [
        entry.backoff.retry_ms,
        entry.backoff.held_ms,
        free_ms(entry.usage.orders.clone(), ORDERS),
        free_ms(entry.usage.certificates.clone(), CERTIFICATES),
        free_ms(validations.collect(), VALIDATIONS),
        if has_account {
            0
        } else {
            free_ms(entry.usage.accounts.clone(), ACCOUNTS)
        },
    ];
    bounds.into_iter().fold(renewal_ms(entry), u64::max)
}

/// Records one use of a rate limit by appending the time to one of the lists in [`Usage`].
pub(crate) fn note(times: &mut Vec<u64>, now_ms: u64) {
    times.push(now_ms);
    times.drain(..times.len().saturating_sub(ORDERS.0));
}

/// Discards claims and waits that were written with a clock that was far ahead. They could last beyond the certificate's expiry.
fn forget_future(state: &mut State, now_ms: u64) {
    state.claim.take_if(|claim| claim.until_ms > now_ms + HOUR);
    for entry in state.entries.iter_mut().filter(|entry| entry.wanted_ms > now_ms + HOUR) {
        (entry.wanted_ms, entry.ask_ms, entry.backoff, entry.usage) = (now_ms, 0, Backoff::default(), Usage::default());
    }
}

/// Shortens a wait so that ten fit into the last third of the certificate's life.
fn shortened(entry: &Entry, wait_ms: u64) -> u64 {
    (entry.certificate.as_ref()).map_or(wait_ms, |issued| wait_ms.min((issued.lifetime_ms() / 30).max(SECOND)))
}

/// Returns the `nth` delay of an exponential backoff, counted from 1.
fn doubled(first_ms: u64, nth: u32) -> u64 {
    first_ms << (nth - 1).min(20)
}

#[cfg(test)]
mod tests;
