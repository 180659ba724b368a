//! Opens PostgreSQL: reads `store.url`, negotiates TLS, finds out whether there is a pooler, and creates the connection pool.
//!
//! Error messages, and whether a retry may help, are in `connect/advice.rs`. The start-up packet contains nothing that
//! poolers refuse; settings are sent once the connection is open.

mod pooler;

use std::path::Path;
use std::time::Duration;

use rookery_base::standstill;
use sqlx::postgres::{PgConnectOptions, PgPoolOptions, PgSslMode};
use sqlx::{ConnectOptions, Connection, PgConnection, PgPool};
use tokio::sync::Semaphore;
use tokio::time::Instant;
use url::Url;

use super::Schema;
use super::advice::{Advice, advice, is_about_encryption};
use crate::error::{Outage, StoreError};
use crate::sql::{Database, Server, Sessions, Sql, args, timeouts};
use crate::timing::POSTGRES_DEADLINE;
use crate::turns::Turns;
use crate::{StoreOptions, migrate};

/// A connection that was idle for longer is pinged before it is used, so that after a restart of the database the next
/// caller gets a new connection instead of an error.
const PROBE_AFTER_IDLE: Duration = Duration::from_secs(1);

/// Makes PostgreSQL end what a paused process leaves behind: its statements, its waits for locks and its open
/// transactions. Also closes its connection when the network has been silent.
const SETTINGS: &str = concat!(
    timeouts!("set", "2s", "3s"),
    "set tcp_user_timeout = '5s';
     set tcp_keepalives_idle = '5s';
     set tcp_keepalives_interval = '2s';
     set tcp_keepalives_count = 3;"
);

/// The first retries follow quickly, because most databases that do not answer are about to start.
const RETRY_EVERY: Duration = Duration::from_millis(250);
const RETRY_EVERY_MAX: Duration = Duration::from_secs(2);

/// How long the first attempt to connect and create the tables may take: an answer can be lost. The time doubles, for a slow database.
const FIRST_ATTEMPT_WITHIN: Duration = Duration::from_secs(15);

/// The timeout of each attempt to connect. Creating the tables may take all of the remaining time.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(8);

/// How often a node that waits for its database logs it.
const LOG_EVERY: Duration = Duration::from_secs(15);

/// A node counts as using connections if it renewed its row within this time.
const NODE_ALIVE_MS: i64 = 30_000;

/// At most one in this many connections may transfer a whole component.
const LARGE_SHARE: u32 = 4;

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
const ROOTS: &[&str] = &["sslrootcert", "ssl-root-cert", "ssl-ca"];

/// Opens the database. Retries until `until` as long as waiting may help.
pub(super) async fn open(
    url: &str,
    options: &StoreOptions,
    schema: Schema,
    mut until: Instant,
) -> Result<Database, StoreError> {
    let target = Target::of_url(url)?;
    let place = target.place();
    let (mut pause, mut logged, mut last) = (RETRY_EVERY, None::<Instant>, None);
    let mut within = FIRST_ATTEMPT_WITHIN;
    loop {
        let deadline = until.min(Instant::now() + within);
        let attempt = tokio::time::timeout_at(deadline, Box::pin(attempt(&target, options, schema)));
        let (attempted, stood_still) = standstill::during(attempt).await;
        until += stood_still;
        let cause = match attempted {
            Ok(Ok(database)) => return Ok(database),
            Ok(Err(StoreError::Unavailable { cause })) => cause,
            Ok(Err(StoreError::Statement { cause })) => Outage::Database(cause),
            Ok(Err(error)) => return Err(error),
            Err(_) if deadline < until => {
                let deadline = within;
                within *= 2;
                Outage::Late {
                    operation: "migrating",
                    deadline,
                }
            }
            Err(_) => last.take().unwrap_or(Outage::Late {
                operation: "connecting",
                deadline: options.reach_within,
            }),
        };
        let Advice { remedy, retry_helps } = advice(&cause);
        if !retry_helps || Instant::now() + pause >= until {
            return Err(StoreError::Unreachable { place, remedy, cause });
        }
        if logged.is_none_or(|logged| logged.elapsed() >= LOG_EVERY) {
            logged = Some(Instant::now());
            let left_s = until.saturating_duration_since(Instant::now()).as_secs();
            let error = &cause as &dyn std::error::Error;
            tracing::warn!(%place, error, remedy, left_s, "waiting for the database");
        }
        until += standstill::during(tokio::time::sleep(pause)).await.1;
        pause = (pause * 2).min(RETRY_EVERY_MAX);
        last = Some(cause);
    }
}

async fn attempt(target: &Target, options: &StoreOptions, schema: Schema) -> Result<Database, StoreError> {
    let connecting = async {
        let (options_used, first) = target.connect().await?;
        let sessions = pooler::detect(first, &options_used).await?;
        let pool = pool(options_used, sessions, options.connections).await?;
        Ok::<_, StoreError>(Server {
            pool,
            sessions,
            large: Semaphore::new((options.connections / LARGE_SHARE).max(1) as usize),
            turns: Turns::new(options.connections),
            jobs: Default::default(),
        })
    };
    let connected = tokio::time::timeout(CONNECT_TIMEOUT, connecting).await;
    let server = connected.map_err(|_| StoreError::late("connecting", CONNECT_TIMEOUT))??;
    let is_dedicated = server.sessions == Sessions::Dedicated;
    let database = Database::Postgres(server);
    if schema == Schema::Leave {
        return Ok(database);
    }
    migrate::create(&database).await?;
    if is_dedicated {
        warn_of_too_few_connections(&database, options.connections).await;
    }
    Ok(database)
}

/// The server that `store.url` names.
struct Target {
    /// The connection options to try, the preferred ones first. Only `prefer` and `allow` have a second entry.
    attempts: Vec<PgConnectOptions>,
}

impl Target {
    fn of_url(url: &str) -> Result<Self, StoreError> {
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
        })
    }

    fn place(&self) -> String {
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
    async fn connect(&self) -> Result<(PgConnectOptions, PgConnection), StoreError> {
        let mut refusal = None;
        for options in &self.attempts {
            match PgConnection::connect_with(options).await {
                Ok(connection) => {
                    if let Some(error) = &refusal {
                        let place = self.place();
                        tracing::warn!(%place, %error, encrypted = encrypts(options), "the database takes connections in another way");
                    }
                    return Ok((options.clone(), connection));
                }
                // The server may accept the other mode. If it does not, the first refusal is the more helpful one.
                Err(error) if is_about_encryption(&error) => refusal = refusal.or(Some(error)),
                Err(error) => return Err(refusal.unwrap_or(error).into()),
            }
        }
        Err(refusal.expect("there is a way at least").into())
    }
}

fn encrypts(options: &PgConnectOptions) -> bool {
    !matches!(options.get_ssl_mode(), PgSslMode::Disable | PgSslMode::Allow)
}

/// Checks that the file of root certificates can be used. sqlx names the file only in some errors.
fn check_roots(roots: &str) -> Result<(), String> {
    use rustls_pki_types::CertificateDer;
    use rustls_pki_types::pem::PemObject;
    if roots.trim_start().starts_with("-----BEGIN") {
        return Ok(());
    }
    let pem = std::fs::read(Path::new(roots)).map_err(|error| format!("cannot read sslrootcert={roots}: {error}"))?;
    match CertificateDer::pem_slice_iter(&pem).next() {
        Some(Ok(_)) => Ok(()),
        Some(Err(_)) | None => Err(format!("sslrootcert={roots} holds no certificate in PEM")),
    }
}

async fn pool(options: PgConnectOptions, sessions: Sessions, connections: u32) -> Result<PgPool, StoreError> {
    let pool = PgPoolOptions::new()
        .max_connections(connections)
        .acquire_timeout(POSTGRES_DEADLINE)
        .test_before_acquire(false)
        .before_acquire(|connection, meta| {
            Box::pin(async move {
                if meta.idle_for > PROBE_AFTER_IDLE {
                    connection.ping().await?;
                }
                Ok(true)
            })
        })
        .after_connect(move |connection, _| {
            Box::pin(async move {
                if sessions == Sessions::Dedicated {
                    sqlx::raw_sql(SETTINGS).execute(connection).await?;
                }
                Ok(())
            })
        })
        .connect_with(options)
        .await?;
    if sessions == Sessions::Pooled {
        tracing::info!("the database is behind a pooler that lends sessions for single transactions");
    }
    Ok(pool)
}

/// Warns if all nodes together may need more connections than the server allows. The node starts anyway, because
/// connections are opened only when they are needed.
async fn warn_of_too_few_connections(database: &Database, connections: u32) {
    const COUNT: Sql = Sql {
        sqlite: "select 0 as most, 0 as nodes",
        postgres: "select current_setting('max_connections')::bigint
                          - current_setting('superuser_reserved_connections')::bigint as most,
                          (select count(*) from nodes where renewed_at > (select now_ms from clock) - $1) as nodes",
    };
    let Ok(rows) = database.rows(&COUNT, args![NODE_ALIVE_MS]).await else {
        return;
    };
    let count = |column| rows.first().and_then(|row| row.unsigned(column).ok()).unwrap_or(0);
    // This node is not counted yet, or is counted by its previous life.
    let (most, nodes) = (count("most"), count("nodes").max(1));
    let wanted = nodes * u64::from(connections);
    if wanted > most {
        tracing::warn!(
            most,
            nodes,
            wanted,
            "the nodes may want more connections than the database gives: lower store.connections, raise max_connections, or \
             put a pooler in between"
        );
    }
}

#[cfg(test)]
mod tests;
