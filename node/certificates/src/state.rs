//! The stored ACME state that all nodes share. The rules are in `schedule`. Times are Unix milliseconds by the database's clock.
//!
//! Types with a private key have no `Debug`. A new field needs a default, because two versions share the state during an upgrade.

use std::collections::BTreeMap;

use ring::digest::{SHA256, digest};
use rookery_config::AcmeSection;
use serde::{Deserialize, Serialize};

use crate::issued::Issued;

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct State {
    pub claim: Option<Claim>,
    /// The ACME accounts, keyed by the URL of their directory.
    pub accounts: BTreeMap<String, StoredAccount>,
    pub entries: Vec<Entry>,
}

/// A lease that lets one node talk to certificate authorities. There is a single one for all certificates, because two of them may need a
/// challenge for the same domain.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Claim {
    pub id: u64,
    pub node: String,
    pub until_ms: u64,
    pub challenges: Vec<Challenge>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Challenge {
    pub domain: String,
    pub token: String,
    /// The key authorization of RFC 8555, 8.1.
    pub proof: String,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct StoredAccount {
    /// The ACME library's `AccountCredentials`, serialized.
    pub credentials: serde_json::Value,
    pub contact: Vec<String>,
}

/// The authority and the domains of a certificate. Nodes with equal subjects share one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Subject {
    pub directory: String,
    /// The certificate's domains, sorted.
    pub domains: Vec<String>,
}

/// The certificate for one authority and set of domains, and the state of the attempts to obtain the next one.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Entry {
    pub subject: Subject,
    /// When a node last started a job for this certificate.
    pub wanted_ms: u64,
    pub certificate: Option<Issued>,
    pub pending: Option<Pending>,
    /// The time of renewal that the authority suggests.
    pub suggested_ms: Option<u64>,
    /// When to next ask the certificate authority for its suggested renewal time.
    pub ask_ms: u64,
    /// The challenge to try next.
    pub method: Method,
    pub backoff: Backoff,
    pub usage: Usage,
}

/// An ACME order that may already have been finalized. The node that resumes it fetches its certificate instead of ordering another.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Pending {
    pub url: String,
    pub key_pem: String,
    #[serde(default)]
    pub since_ms: u64,
}

/// The failures since the last certificate was issued, and when to retry.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Backoff {
    /// The number of orders that failed because a challenge could not be validated.
    pub refusals: u32,
    /// The number of consecutive orders that failed for a reason other than validation.
    pub errors: u32,
    pub retry_ms: u64,
    /// Until when the authority has asked us to wait.
    pub held_ms: u64,
    /// Whether the cause of the failures may have been fixed. The next order may then take the last, reserved use of each rate limit.
    pub is_urged: bool,
    pub rehearsals: u32,
    pub rehearse_ms: u64,
    pub refused: BTreeMap<Method, String>,
    pub error: Option<String>,
}

/// The times of the most recent operations that count against each of the certificate authority's rate limits.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Usage {
    pub orders: Vec<u64>,
    pub accounts: Vec<u64>,
    /// The times of validations that count as failed. Each is recorded before it is requested, and counts until it has succeeded.
    pub validations: Vec<u64>,
    pub certificates: Vec<u64>,
}

/// A type of challenge.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Method {
    #[default]
    TlsAlpn,
    Http,
}

impl Method {
    pub(crate) fn other(self) -> Self {
        match self {
            Self::TlsAlpn => Self::Http,
            Self::Http => Self::TlsAlpn,
        }
    }
}

impl Subject {
    pub(crate) fn of(config: &AcmeSection) -> Self {
        let mut domains: Vec<_> = config.domains.iter().map(ToString::to_string).collect();
        domains.sort();
        Self {
            directory: config.directory.clone(),
            domains,
        }
    }

    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        self.domains.iter().any(|domain| other.domains.contains(domain))
    }

    /// Returns a short hash of the ACME directory and the domains, for publishing in gossip.
    pub(crate) fn digest(&self) -> String {
        let hash = digest(
            &SHA256,
            format!("{} {}", self.directory, self.domains.join(" ")).as_bytes(),
        );
        hex::encode(&hash.as_ref()[..8])
    }
}

impl State {
    pub(crate) fn entry(&self, subject: &Subject) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.subject == *subject)
    }

    /// Returns the entry of a subject, which is added if it is missing.
    pub(crate) fn entry_mut(&mut self, subject: &Subject) -> &mut Entry {
        let found = self.entries.iter().position(|entry| entry.subject == *subject);
        let at = found.unwrap_or_else(|| {
            self.entries.push(Entry {
                subject: subject.clone(),
                ..Entry::default()
            });
            self.entries.len() - 1
        });
        &mut self.entries[at]
    }

    pub(crate) fn certificate(&self, subject: &Subject) -> Option<&Issued> {
        self.entry(subject)?.certificate.as_ref()
    }

    /// Returns the claim if it is still the one with this id.
    pub(crate) fn claim_mut(&mut self, id: u64) -> Option<&mut Claim> {
        self.claim.as_mut().filter(|claim| claim.id == id)
    }
}
