//! One host of `store.url`: its options for the driver, and the kinds of encryption that are tried.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::OnceLock;

use sqlx::postgres::{PgConnectOptions, PgSslMode};
use sqlx::{ConnectOptions, Connection, PgConnection};
use url::Url;

use super::addresses::Addresses;
use super::public::{self, is_public};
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
    /// The options that replace all others at a public address. `None` if the operator has chosen a mode.
    verified: Option<PgConnectOptions>,
    way: Way,
    /// The whole URL without its secrets, for messages.
    shown: String,
}

/// How a host is reached.
#[derive(Clone)]
enum Way {
    Socket,
    Address(IpAddr),
    /// A name that is resolved for each connection, with the state for choosing among its addresses.
    Name(Addresses),
}

/// A connection that has failed, and whether it was to be verified because its address is public.
struct Failure {
    error: sqlx::Error,
    is_public: bool,
}

impl Target {
    /// Reads the URL of one host. `whole` is the URL as the operator wrote it, which may list more hosts.
    pub(crate) fn of_url(url: &str, whole: &str) -> Result<Self, StoreError> {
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
        // The driver reads both variables, and ignores a value that it cannot parse.
        let address = known.iter().rfind(|(key, _)| key == "hostaddr");
        let address = address.map(|(_, address)| address.clone());
        let address = address.or_else(|| std::env::var("PGHOSTADDR").ok());
        let address = address.and_then(|address| address.parse::<IpAddr>().ok());
        let has_mode = mode.is_some() || std::env::var("PGSSLMODE").is_ok_and(|mode| mode.parse::<PgSslMode>().is_ok());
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
            verified: (!has_mode).then(|| options.clone().ssl_mode(PgSslMode::VerifyFull)),
            way: match address.or_else(|| host.parse().ok()) {
                _ if is_socket => Way::Socket,
                Some(address) => Way::Address(address),
                None => Way::Name(Addresses::default()),
            },
            shown: rookery_config::mask(whole),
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
                Err(Failure { error, is_public: true }) => {
                    return Err(public::refusal(&error, &self.shown).unwrap_or_else(|| error.into()));
                }
                // The server may accept the other mode. If it does not, the first refusal is the more helpful one.
                Err(Failure { error, .. }) if is_about_encryption(&error) => refusal = refusal.or(Some(error)),
                Err(Failure { error, .. }) => return Err(refusal.unwrap_or(error).into()),
            }
        }
        Err(refusal.expect("there is a way at least").into())
    }

    async fn connect_with(&self, options: &PgConnectOptions) -> Result<PgConnection, Failure> {
        let addresses = match &self.way {
            Way::Socket => return self.connect_to(&[], None, options).await,
            Way::Address(address) => return self.connect_to(&[*address], None, options).await,
            Way::Name(addresses) => addresses,
        };
        let unresolved = |error: std::io::Error| Failure {
            error: error.into(),
            is_public: false,
        };
        let found = tokio::net::lookup_host((options.get_host(), options.get_port())).await;
        let found = Vec::from_iter(found.map_err(unresolved)?);
        if found.is_empty() {
            return Err(unresolved(std::io::Error::other("the host name has no address")));
        }
        // The driver takes no address with a scope.
        let has_scope = (found.iter()).any(|it| matches!(it, SocketAddr::V6(it) if it.scope_id() != 0));
        let found = Vec::from_iter(found.iter().map(SocketAddr::ip));
        if has_scope {
            return self.connect_to(&found, None, options).await;
        }
        let connect = |address: IpAddr| async move { self.connect_to(&[address], Some(address), options).await };
        let is_answer =
            |Failure { error, .. }: &Failure| !matches!(error, sqlx::Error::Io(_)) || is_about_encryption(error);
        addresses.connect(&found, connect, is_answer).await
    }

    /// Connects to `chosen`, or else lets the driver find one of the `possible` addresses.
    async fn connect_to(
        &self,
        possible: &[IpAddr],
        chosen: Option<IpAddr>,
        options: &PgConnectOptions,
    ) -> Result<PgConnection, Failure> {
        let verified = self.verified_at(possible);
        let mut options = verified.unwrap_or(options).clone();
        if let Some(address) = chosen {
            options = options.hostaddr(address);
        }
        let is_public = verified.is_some();
        (PgConnection::connect_with(&options).await).map_err(|error| Failure { error, is_public })
    }

    fn verified_at(&self, addresses: &[IpAddr]) -> Option<&PgConnectOptions> {
        (self.verified.as_ref()).filter(|_| addresses.iter().copied().any(is_public))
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
