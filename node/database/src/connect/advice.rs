//! Advice for operators whose PostgreSQL cannot be opened, and whether a retry may help. Nothing is connected or tried here.

use crate::error::class::{self, Class};
use crate::error::{Outage, StoreError};

/// The operation's name in the timeout error that occurs when a connection pooler has too few sessions.
pub(super) const SECOND_CONNECTION: &str = "a second connection";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Advice {
    pub(super) remedy: &'static str,
    /// Whether the same attempt may succeed a moment later.
    pub(super) retry_helps: bool,
}

const fn retry(remedy: &'static str) -> Advice {
    Advice {
        remedy,
        retry_helps: true,
    }
}

const fn fix(remedy: &'static str) -> Advice {
    Advice {
        remedy,
        retry_helps: false,
    }
}

const GENERAL: &str =
    "check store.url, and that PostgreSQL runs, may be reached from here and knows this user and database";

/// Whether a failed attempt to connect may succeed a moment later.
pub(crate) fn may_pass(error: &StoreError) -> bool {
    matches!(error, StoreError::Unavailable { cause } if advice(cause).retry_helps)
}

pub(super) fn advice(cause: &Outage) -> Advice {
    let error = match cause {
        Outage::Database(error) => error.as_ref(),
        Outage::Late {
            operation: SECOND_CONNECTION,
            ..
        } => {
            return retry(
                "a pooler in session mode needs as many server connections (default_pool_size) as all nodes may open \
                 (store.connections each): raise the one, lower the other, or use transaction mode",
            );
        }
        Outage::Unverified(_) => {
            return fix("a database at a public address needs verified TLS, unless store.url has an sslmode");
        }
        Outage::Late { .. } | Outage::Locked(_) | Outage::File { .. } | Outage::Closed => return retry(GENERAL),
    };
    if let Some(error) = tls_error(error) {
        return of_tls(error);
    }
    match error {
        sqlx::Error::Tls(error) if error.to_string().contains("does not support TLS") => fix(
            "the server offers no TLS: turn it on there, or write sslmode=disable in store.url if the way there is safe",
        ),
        sqlx::Error::Tls(_) | sqlx::Error::Configuration(_) => {
            fix("check the host name, sslmode, sslrootcert, sslcert and sslkey in store.url")
        }
        sqlx::Error::Database(error) => of_server(error.code().as_deref().unwrap_or_default(), error.message()),
        _ => retry(GENERAL),
    }
}

/// Returns advice for an error code and message from the server or a pooler. The message matters: PgBouncer has one code for all refusals.
fn of_server(code: &str, message: &str) -> Advice {
    let says = |text: &str| message.contains(text);
    match code {
        "28000" if says("no encryption") || says("SSL off") => ENCRYPT,
        "08P01" if says("SSL required") => ENCRYPT,
        "08P01" if says("startup parameter") => fix(
            "the pooler refuses a parameter: take `options` out of store.url, or name it in ignore_startup_parameters",
        ),
        _ if says("statement pooling") => {
            fix("a pooler in statement mode has no transactions: set its pool_mode to transaction or session")
        }
        "53300" => retry(
            "the server has no connection left: lower store.connections, raise its max_connections, or put a pooler in between",
        ),
        "55000" if says("accepting connections") => {
            retry("allow them: alter database NAME with allow_connections true")
        }
        // Waiting does not fix a wrong password or database name. Proxies may report a password with their code for everything.
        "28000" | "28P01" | "3D000" => fix(GENERAL),
        "XX000" if says("password authentication failed") => fix(GENERAL),
        code => Advice {
            remedy: GENERAL,
            retry_helps: class::of_postgres(code) != Class::Refusal,
        },
    }
}

const ENCRYPT: Advice = fix(
    "the server takes encrypted connections only: take sslmode=disable out of store.url, or set server_tls_sslmode of the pooler \
     in between",
);

fn of_tls(error: &rustls::Error) -> Advice {
    use rustls::CertificateError as Fault;
    fix(match error {
        rustls::Error::InvalidCertificate(fault) => match fault {
            Fault::UnknownIssuer => {
                "this machine does not know the authority of the server's certificate: name its file, as in \
                 ?sslmode=verify-full&sslrootcert=/etc/rookery/database-ca.pem in store.url"
            }
            Fault::NotValidForName | Fault::NotValidForNameContext { .. } => {
                "the server's certificate is for another name: write that name in store.url, or sslmode=verify-ca"
            }
            Fault::Expired | Fault::ExpiredContext { .. } | Fault::NotValidYet | Fault::NotValidYetContext { .. } => {
                "the server's certificate is not valid now: renew it, and compare this machine's clock"
            }
            fault if format!("{fault:?}").contains("CaUsedAsEndEntity") => {
                "the server shows an authority's own certificate: let that authority issue one for the server, or write \
                 sslmode=require without sslrootcert in store.url, which encrypts and does not check who answers"
            }
            _ => "the server's certificate cannot be used: issue a new one (X.509 version 3, with the server's name)",
        },
        _ => {
            "the server and this node do not agree on TLS: it must speak TLS 1.2 or 1.3, and know sslcert where it asks for one"
        }
    })
}

/// Extracts the underlying rustls error from a sqlx error, if it has one.
pub(super) fn tls_error(error: &sqlx::Error) -> Option<&rustls::Error> {
    match error {
        sqlx::Error::Io(error) => error.get_ref()?.downcast_ref(),
        sqlx::Error::Tls(error) => error.downcast_ref(),
        _ => None,
    }
}

/// Whether the error is about encryption, so that the server may accept another `sslmode`.
pub(super) fn is_about_encryption(error: &sqlx::Error) -> bool {
    match error {
        sqlx::Error::Tls(_) => true,
        sqlx::Error::Database(error) => match error.code().as_deref() {
            Some("28000") => true,
            Some("08P01") => error.message().contains("SSL required"),
            _ => false,
        },
        error => tls_error(error).is_some(),
    }
}
