//! One host of `store.url`: its options for the driver, and the kinds of encryption that are tried.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::OnceLock;

use sqlx::postgres::{PgConnectOptions, PgSslMode};
use sqlx::{ConnectOptions, Connection, PgConnection};
use url::Url;

use super::addresses::Addresses;
use crate::connect::advice::is_about_encryption;
use crate::error::StoreError;

/// The size of each connection's prepared-statement cache. It exceeds the store's number of statements, so none is prepared twice there.
const STATEMENTS_KEPT: &str = "1024";

/// The parameters of a URL that sqlx knows.
const PARAMETERS: &[&str] = &[
    "sslmode",
    "ssl-mode",
    "sslrootcert",
    "ssl-root-cert",
    "ssl-ca",
    "sslcert",
    "ssl-cert",
    "sslkey",
    "ssl-key",
    "statement-cache-capacity",
    "host",
    "hostaddr",
    "port",
    "dbname",
    "user",
    "password",
    "application_name",
    "options",
];
const MODE: &[&str] = &["sslmode", "ssl-mode"];
const OWN_FILES: &[&str] = &["sslcert", "ssl-cert", "sslkey", "ssl-key"];
const ROOTS: &[&str] = &["sslrootcert", "ssl-root-cert", "ssl-ca"];

#[derive(Clone)]
pub(crate) struct Target {
    /// The connection options to try, the preferred ones first. Only `prefer` and `allow` have a second entry.
    attempts: Vec<PgConnectOptions>,
    /// The connection options that the server has accepted. Later connections use no others.
    accepted: OnceLock<PgConnectOptions>,
    /// The state for choosing among the host's IP addresses. `None` unless the host is a name that has to be resolved.
    addresses: Option<Addresses>,
}

impl Target {
    pub(crate) fn of_url(url: &str) -> Result<Self, StoreError> {
        // The URL is not repeated in the error, as it may contain a password.
        let fault = |problem: String| StoreError::Url { problem };
        let mut parsed = Url::parse(url).map_err(|error| {
            fault(format!(
                "not a valid URL ({error}), as in postgres://user:password@host:5432/rookery; characters such as / ? # @ and % in \
                 the password are written %2F %3F %23 %40 and %25"
            ))
        })?;
        // Unknown parameters are logged by name and dropped. sqlx would log their values, whatever they are.
        let (known, unknown): (Vec<_>, Vec<_>) = parsed
            .query_pairs()
            .map(|(key, value)| (key.into_owned(), value.into_owned()))
            .partition(|(key, _)| PARAMETERS.contains(&key.as_str()) || key.starts_with("options["));
        for (key, _) in unknown {
            tracing::warn!(key, "a parameter of store.url means nothing here, and is ignored");
        }
        let (roots, mut known): (Vec<_>, Vec<_>) =
            known.into_iter().partition(|(key, _)| ROOTS.contains(&key.as_str()));
        let roots = roots.into_iter().next_back().map(|(_, roots)| roots);
        let mode = known.iter().rfind(|(key, _)| MODE.contains(&key.as_str()));
        let mode = mode.map(|(_, mode)| mode.clone());
        // As in libpq, `system` means the root certificates of this machine, and full verification unless another mode is set.
        let is_system = roots.as_deref() == Some("system");
        if let Some(roots) = roots.as_ref().filter(|_| !is_system) {
            check_roots(roots).map_err(fault)?;
            known.push((ROOTS[0].into(), roots.clone()));
        }
        let needs_tls = mode
            .as_deref()
            .is_some_and(|mode| mode == "require" || mode.starts_with("verify"));
        for (key, path) in known
            .iter()
            .filter(|(key, _)| needs_tls && OWN_FILES.contains(&key.as_str()))
        {
            read_pem(key, path).map_err(fault)?;
        }
        let has_address = known.iter().any(|(key, _)| key == "hostaddr") || std::env::var_os("PGHOSTADDR").is_some();
        known.insert(0, ("statement-cache-capacity".into(), STATEMENTS_KEPT.into()));
        parsed.query_pairs_mut().clear().extend_pairs(known);
        let options = PgConnectOptions::from_url(&parsed).map_err(|error| {
            fault(match &mode {
                Some(mode) if mode.parse::<PgSslMode>().is_err() => {
                    format!("sslmode={mode} is none of disable, allow, prefer, require, verify-ca and verify-full")
                }
                _ => format!("{error}, as in postgres://user:password@host:5432/rookery"),
            })
        })?;
        // An IPv6 address has brackets in a URL, but not in a certificate.
        let host = options.get_host().trim_matches(['[', ']']).to_owned();
        let options = options
            .host(&host)
            .application_name("rookery")
            // PostgreSQL's own default since version 12. PgBouncer refuses the parameter.
            .extra_float_digits(None)
            .disable_statement_logging();
        let has_roots = (roots.is_some() && !is_system) || std::env::var_os("PGSSLROOTCERT").is_some();
        let is_socket = options.get_socket().is_some() || host.starts_with('/');
        let modes: &[PgSslMode] = match options.get_ssl_mode() {
            // Unix sockets have no TLS, whatever the URL says; libpq behaves in the same way.
            _ if is_socket => &[PgSslMode::Disable],
            PgSslMode::Disable => &[PgSslMode::Disable],
            PgSslMode::Allow => &[PgSslMode::Disable, PgSslMode::Require],
            PgSslMode::Prefer if is_system && mode.is_none() => &[PgSslMode::VerifyFull],
            PgSslMode::Prefer => &[PgSslMode::Prefer, PgSslMode::Disable],
            // If an authority is named, the server's certificate is checked against it. sqlx would ignore it in this mode.
            PgSslMode::Require if has_roots => &[PgSslMode::VerifyCa],
            PgSslMode::Require => &[PgSslMode::Require],
            PgSslMode::VerifyCa => &[PgSslMode::VerifyCa],
            PgSslMode::VerifyFull => &[PgSslMode::VerifyFull],
        };
        Ok(Self {
            attempts: modes.iter().map(|mode| options.clone().ssl_mode(*mode)).collect(),
            accepted: OnceLock::new(),
            addresses: (!is_socket && !has_address && host.parse::<IpAddr>().is_err()).then(Addresses::default),
        })
    }

    pub(crate) fn place(&self) -> String {
        let options = &self.attempts[0];
        match options.get_socket() {
            Some(socket) => socket.display().to_string(),
            None if options.get_host().contains(':') => {
                format!("postgres://[{}]:{}", options.get_host(), options.get_port())
            }
            None => format!("postgres://{}:{}", options.get_host(), options.get_port()),
        }
    }

    /// Connects with the first options that the server accepts.
    pub(crate) async fn connect(&self) -> Result<PgConnection, StoreError> {
        let mut refusal = None;
        for options in self.accepted.get().map_or(&self.attempts[..], std::slice::from_ref) {
            match self.connect_with(options).await {
                Ok(connection) => {
                    if let Some(error) = &refusal {
                        let place = self.place();
                        tracing::warn!(%place, %error, encrypted = encrypts(options), "the database takes connections in another way");
                    }
                    self.accepted.get_or_init(|| options.clone());
                    return Ok(connection);
                }
                // The server may accept the other mode. If it does not, the first refusal is the more helpful one.
                Err(error) if is_about_encryption(&error) => refusal = refusal.or(Some(error)),
                Err(error) => return Err(refusal.unwrap_or(error).into()),
            }
        }
        Err(refusal.expect("there is a way at least").into())
    }

    async fn connect_with(&self, options: &PgConnectOptions) -> sqlx::Result<PgConnection> {
        let Some(addresses) = &self.addresses else {
            return PgConnection::connect_with(options).await;
        };
        let found = Vec::from_iter(tokio::net::lookup_host((options.get_host(), options.get_port())).await?);
        // The driver takes no address with a scope.
        let has_scope = |address: &SocketAddr| matches!(address, SocketAddr::V6(address) if address.scope_id() != 0);
        if found.is_empty() || found.iter().any(has_scope) {
            return PgConnection::connect_with(options).await;
        }
        let found = Vec::from_iter(found.iter().map(SocketAddr::ip));
        let connect = |address: IpAddr| {
            let options = options.clone().hostaddr(address);
            async move { PgConnection::connect_with(&options).await }
        };
        let is_answer = |error: &sqlx::Error| !matches!(error, sqlx::Error::Io(_)) || is_about_encryption(error);
        addresses.connect(&found, connect, is_answer).await
    }
}

fn encrypts(options: &PgConnectOptions) -> bool {
    !matches!(options.get_ssl_mode(), PgSslMode::Disable | PgSslMode::Allow)
}

/// Checks that the file of root certificates can be used. sqlx names the file only in some errors.
fn check_roots(roots: &str) -> Result<(), String> {
    use rustls_pki_types::CertificateDer;
    use rustls_pki_types::pem::PemObject;
    let pem = read_pem(ROOTS[0], roots)?;
    match CertificateDer::pem_slice_iter(&pem).next() {
        Some(Ok(_)) => Ok(()),
        _ if roots.trim_start().starts_with("-----BEGIN") => Ok(()),
        Some(Err(_)) | None => Err(format!("sslrootcert={roots} holds no certificate in PEM")),
    }
}

/// Reads the PEM that a URL parameter gives, either inline or as the path of a file.
fn read_pem(key: &str, value: &str) -> Result<Vec<u8>, String> {
    match value.trim_start().starts_with("-----BEGIN") {
        true => Ok(value.into()),
        false => std::fs::read(Path::new(value)).map_err(|error| format!("cannot read {key}={value}: {error}")),
    }
}

#[cfg(test)]
mod tests;
