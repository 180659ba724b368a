//! A certificate as operators see it, in the log and in `rookery status`.

use std::fmt;
use std::time::{Duration, UNIX_EPOCH};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::schedule::order_ms;
use crate::state::{State, Subject};

/// A certificate that nodes get by ACME. Times are Unix milliseconds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CertificateView {
    pub domains: Vec<String>,
    pub directory: String,
    /// The nodes that have these domains and this directory.
    pub nodes: Vec<String>,
    /// When the certificate expires. None before the first is issued.
    pub expires_at: Option<u64>,
    pub expired: bool,
    /// When the next certificate will be ordered. None while an order is due or under way.
    pub next_order_at: Option<u64>,
    /// Why the last orders failed, with the likely fix.
    pub failures: Vec<String>,
}

impl CertificateView {
    pub(crate) fn of(state: &State, subject: &Subject, now_ms: u64) -> Self {
        let expires_at = state.certificate(subject).map(|issued| issued.ends_ms);
        let backoff = state.entry(subject).map(|entry| &entry.backoff);
        Self {
            domains: subject.domains.clone(),
            directory: subject.directory.clone(),
            nodes: Vec::new(),
            expires_at,
            expired: expires_at.is_some_and(|at_ms| at_ms <= now_ms),
            next_order_at: Some(order_ms(state, subject)).filter(|at_ms| now_ms < *at_ms),
            failures: backoff
                .iter()
                .flat_map(|backoff| backoff.refused.values().chain(&backoff.error))
                .cloned()
                .collect(),
        }
    }

    pub(crate) fn next_order(&self) -> String {
        self.next_order_at.map_or("now".into(), time)
    }
}

impl fmt::Display for CertificateView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = match self.expires_at.map(time) {
            Some(at) if self.expired => format!("expired at {at}"),
            Some(at) => format!("valid until {at}"),
            None => "none yet".into(),
        };
        let next = if self.expires_at.is_some() && self.failures.is_empty() {
            "renewal"
        } else {
            "next try"
        };
        let (domains, nodes) = (self.domains.join(", "), self.nodes.join(", "));
        write!(
            f,
            "certificate for {domains} on {nodes}: {state}, {next} {}",
            self.next_order()
        )?;
        if !self.failures.is_empty() {
            write!(f, "\n  {}\n  {RETRY}", self.failures.join("\n  "))?;
        }
        Ok(())
    }
}

pub(crate) const RETRY: &str = "SIGHUP (systemctl reload rookery) tries again as soon as the authority's limits allow";

pub(crate) fn time(unix_ms: u64) -> String {
    humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(unix_ms)).to_string()
}
