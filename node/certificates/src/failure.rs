//! Describes why an ACME job failed, with the certificate authority's message and the likely fix.

use std::time::Instant;

use instant_acme::{Error, Problem};
use rookery_store::StoreError;

use crate::state::Method;

/// The most characters that are kept of a certificate authority's error text. It must fit Let's Encrypt's unpause link, which encodes up to
/// 15 domain names and comes after those names in the text.
const QUOTE_LEN_MAX: usize = 2_000;

#[derive(Debug, Clone, Default)]
pub(crate) struct Failure {
    pub reason: String,
    /// The challenge that the authority could not validate, if that is the cause.
    pub refused: Option<Method>,
    /// How long to wait before the next request to the certificate authority.
    pub wait_ms: u64,
    /// Whether the account no longer exists, so that another may be registered.
    pub is_account_gone: bool,
}

impl Failure {
    pub(crate) fn new(reason: impl Into<String>) -> Self {
        Self {
            reason: reason.into(),
            ..Self::default()
        }
    }

    pub(crate) fn of_validation(domain: &str, method: Method, problem: &Problem) -> Self {
        let (name, port, key) = match method {
            Method::TlsAlpn => ("TLS-ALPN-01", 443, "listen.client"),
            Method::Http => ("HTTP-01", 80, "listen.http"),
        };
        let cure = match kind(problem) {
            "dns" => "give the name an A or AAAA record in DNS with this server's public address".into(),
            "caa" => "allow this authority in the name's CAA record in DNS".into(),
            _ => format!(
                "check that DNS (A and AAAA) leads to this server, and that TCP port {port} is open in the firewall and reaches {key}"
            ),
        };
        Self {
            refused: Some(method),
            ..Self::new(format!(
                "{name} for {} failed: {}; {cure}",
                quote(domain),
                words(problem)
            ))
        }
    }

    /// Builds the failure for a new order that could not be created. `account` is the URL of the ACME account.
    pub(crate) fn of_order(account: &str, error: Error) -> Self {
        let is_barred = matches!(&error, Error::Api(problem) if kind(problem) == "unauthorized");
        let mut failure = Self::from(error);
        if is_barred && !failure.is_account_gone {
            failure.reason += &format!(
                "; it may have blocked the account {}, so no other is registered: ask the authority, or use another \
                 tls.acme.directory, or tls.cert",
                quote(account)
            );
        }
        failure
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        match error {
            Error::Api(problem) => {
                let is_account_gone = is_account_gone(&problem);
                let cure = match kind(&problem) {
                    _ if is_account_gone => "; a new account will be registered",
                    "rejectedIdentifier" | "unsupportedIdentifier" => {
                        "; check that tls.acme.domains has only public names and addresses"
                    }
                    "invalidContact" | "unsupportedContact" => "; change tls.acme.contact",
                    "externalAccountRequired" => {
                        "; external accounts are not supported: use another tls.acme.directory, or tls.cert"
                    }
                    _ => "",
                };
                Self {
                    is_account_gone,
                    ..Self::new(format!("the authority refuses: {}{cure}", words(&problem)))
                }
            }
            Error::Timeout(until) => Self {
                wait_ms: until.map_or(0, |until| {
                    until.saturating_duration_since(Instant::now()).as_millis() as u64
                }),
                ..Self::new("the authority has not finished the order in time")
            },
            Error::Json(error) => Self::new(format!(
                "the answer is not ACME ({}); check tls.acme.directory",
                quote(&error.to_string())
            )),
            other => Self::new(quote(&other.to_string())),
        }
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        Self::new(format!("the order could not be stored: {error}"))
    }
}

impl From<rcgen::Error> for Failure {
    fn from(error: rcgen::Error) -> Self {
        Self::new(format!("cannot make a certificate request: {error}"))
    }
}

/// Returns the type of a problem without its namespace, such as `rateLimited`.
pub(crate) fn kind(problem: &Problem) -> &str {
    (problem.r#type.as_deref())
        .and_then(|urn| urn.rsplit(':').next())
        .unwrap_or("unknown")
}

/// Whether the error means that the ACME account is unknown, or was deactivated with its own key (RFC 8555, 7.3.6). Only the wording
/// distinguishes deactivation from a block: Boulder also returns `unauthorized` for an account that it has revoked or blocked, or that may
/// not use a profile.
fn is_account_gone(problem: &Problem) -> bool {
    const BOULDER: &str = "Account is not valid, has status \"deactivated\"";
    const PEBBLE: &str = "Account has been deactivated";
    let detail = problem.detail.as_deref().unwrap_or_default();
    match kind(problem) {
        "accountDoesNotExist" => true,
        "unauthorized" => detail.ends_with(BOULDER) || detail == PEBBLE,
        _ => false,
    }
}

fn words(problem: &Problem) -> String {
    let parts = problem.subproblems.iter().map(ToString::to_string);
    let parts: Vec<_> = problem.detail.clone().into_iter().chain(parts).collect();
    format!("{} ({})", quote(&parts.join(", ")), quote(kind(problem)))
}

/// Truncates a certificate authority's error text and makes it one line. It may quote any server that the authority reached.
pub(crate) fn quote(text: &str) -> String {
    text.chars()
        .map(|c| if c.is_control() { ' ' } else { c })
        .take(QUOTE_LEN_MAX)
        .collect()
}
