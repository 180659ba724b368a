//! Watches the files of `tls.cert` and `tls.key`, because tools that renew certificates replace them without notice.
//! New clients get the new certificate. If it cannot be used that is logged once, and the old one stays in use.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use prometheus::IntGauge;
use rookery_config::key_pair::TlsError;
use rookery_config::text::pem;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{MissedTickBehavior, interval};
use tracing::{info, warn};

use super::tls::{CertificateResolver, Pair};

/// How often the certificate and key files are checked. Both are small, so they are read in full each time. That detects every way of
/// replacing them: overwriting, renaming, or changing a symbolic link as Kubernetes does. The mesh reads its own files as often.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

pub const EXPIRED: &str = "the players' certificate has expired: browsers refuse this node";

/// The certificate of the client listener, and the files it is read from.
pub struct Renewal {
    files: Files,
    /// The contents that were applied or rejected last.
    applied: FileContents,
    resolver: Arc<CertificateResolver>,
    /// The gauge for the certificate's expiry time: `rookery_tls_certificate_expiry_timestamp_seconds`.
    expiry: IntGauge,
    /// The gauge for the certificate's total period of validity: `rookery_tls_certificate_lifetime_seconds`.
    lifetime: Option<IntGauge>,
}

/// The paths of the certificate and its key.
#[derive(Debug, Clone)]
pub struct Files {
    pub cert: PathBuf,
    pub key: PathBuf,
}

/// The contents of both files, or why they cannot be read. Has no `Debug`, because one of them is a private key.
type FileContents = Result<(Vec<u8>, Vec<u8>), String>;

impl Files {
    /// Reads and parses the certificate and key that the files currently hold.
    pub fn pair(&self) -> anyhow::Result<Pair> {
        let (cert, key) = self.read().map_err(anyhow::Error::msg)?;
        Ok(Pair::read(&cert, &key)?)
    }

    fn read(&self) -> FileContents {
        let read =
            |path: &Path| std::fs::read(path).map_err(|error| format!("cannot read {}: {error}", path.display()));
        Ok((pem(&read(&self.cert)?), pem(&read(&self.key)?)))
    }
}

impl Renewal {
    /// Reads the files for the first time.
    ///
    /// # Errors
    /// The files cannot be read, or are no certificate with its key. An expired certificate is accepted, because some
    /// clients do not check it.
    pub fn start(files: Files, expiry: IntGauge) -> anyhow::Result<Self> {
        let (cert, key) = files.read().map_err(anyhow::Error::msg)?;
        let pair = Pair::read(&cert, &key)?;
        if has_expired(&pair) {
            warn!(cert = %files.cert.display(), "{EXPIRED}");
        }
        expiry.set(expiry_seconds(&pair));
        Ok(Self {
            files,
            applied: Ok((cert, key)),
            resolver: CertificateResolver::new(&pair),
            expiry,
            lifetime: None,
        })
    }

    /// Also reports the certificate's whole lifetime, in seconds.
    #[must_use]
    pub fn with_lifetime(mut self, lifetime: IntGauge) -> Self {
        self.lifetime = Some(lifetime);
        self.report_lifetime();
        self
    }

    fn report_lifetime(&self) {
        let Some(lifetime) = &self.lifetime else { return };
        let key = self.resolver.current();
        let leaf = key
            .cert
            .first()
            .and_then(|leaf| x509_parser::parse_x509_certificate(leaf).ok());
        lifetime.set(leaf.map_or(0, |(_, leaf)| {
            leaf.validity.not_after.timestamp() - leaf.validity.not_before.timestamp()
        }));
    }

    /// The certificate for the listener. It changes when the files do.
    pub fn resolver(&self) -> Arc<CertificateResolver> {
        Arc::clone(&self.resolver)
    }

    /// Runs until the node stops. `reload` changes when an operator asks for the files to be read now.
    pub async fn run(mut self, mut reload: watch::Receiver<u64>) {
        let mut polls = interval(POLL_INTERVAL);
        polls.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut last_read = self.applied.clone();
        loop {
            let is_asked = tokio::select! {
                _ = polls.tick() => false,
                Ok(()) = reload.changed() => true,
            };
            let files = self.files.clone();
            let Ok(contents) = spawn_blocking(move || files.read()).await else {
                // The runtime shuts down.
                return;
            };
            // The two files are not replaced at the same instant. New contents count when they were read twice without
            // a change, or when an operator asked.
            if contents != last_read && !is_asked {
                last_read = contents;
                continue;
            }
            last_read.clone_from(&contents);
            if contents != self.applied {
                self.apply(&contents);
                self.applied = contents;
            }
        }
    }

    fn apply(&self, contents: &FileContents) {
        let usable = match contents {
            Ok((cert, key)) => Pair::read(cert, key).and_then(|pair| match has_expired(&pair) {
                true => Err(TlsError::Expired),
                false => Ok(pair),
            }),
            Err(error) => {
                return warn!(%error, "the players' certificate cannot be read again; the one from before is shown");
            }
        };
        match usable {
            Ok(pair) => {
                self.resolver.replace(&pair);
                self.expiry.set(expiry_seconds(&pair));
                self.report_lifetime();
                info!(
                    not_after_s = pair.not_after_s,
                    "the players' changed certificate is in use"
                );
            }
            Err(error) => {
                let cause = std::error::Error::source(&error).map(ToString::to_string);
                warn!(%error, cause, "the players' changed certificate is not used; the one from before is shown");
            }
        }
    }
}

fn has_expired(pair: &Pair) -> bool {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    pair.not_after_s.is_some_and(|ends| ends < now.as_secs())
}

fn expiry_seconds(pair: &Pair) -> i64 {
    pair.not_after_s.unwrap_or_default().try_into().unwrap_or(i64::MAX)
}
