//! Chooses the certificate for WebTransport: the operator's while it is valid for the advertised host, or else a self-signed one.
//!
//! Browsers accept a certificate by its hash if it is ECDSA and lasts at most 14 days. The node has two self-signed ones: the current one,
//! and the next. An offer names both, so it stays valid across a rotation. They are renewed on demand, which also works after a system
//! sleep or a clock jump.

use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Context;
use parking_lot::{Mutex, MutexGuard};
use rookery_datagrams::webtransport::certificate_hash;
use rustls::server::{ClientHello, ParsedCertificate, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls_pki_types::{PrivatePkcs8KeyDer, ServerName};
use tracing::error;

use crate::tls::CertificateResolver;

const DAY_S: u64 = 24 * 60 * 60;

/// How long each self-signed certificate is served before the next replaces it, in seconds.
const SHOWN_FOR_S: u64 = 5 * DAY_S;

/// How long a self-signed certificate is valid before and after it is served, for players with wrong clocks. That makes 13 days in all.
const MARGIN_S: u64 = 4 * DAY_S;

#[derive(Debug)]
pub(super) struct Certificates {
    host: ServerName<'static>,
    of_operator: Option<Arc<CertificateResolver>>,
    own: Mutex<[Own; 2]>,
}

#[derive(Debug, Clone)]
struct Own {
    key: Arc<CertifiedKey>,
    hash: String,
    /// The period in which this certificate is served, in Unix seconds.
    shown: Range<u64>,
}

impl Certificates {
    /// Creates the self-signed certificates for `address`, the `host:port` that is offered to clients.
    pub(super) fn new(address: &str, of_operator: Option<Arc<CertificateResolver>>) -> anyhow::Result<Self> {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let host = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
        let host = host.with_context(|| format!("`{address}` has no valid host"))?;
        let own = Mutex::new(Own::two_from(&host, now_s())?);
        Ok(Self { host, of_operator, own })
    }

    /// The hashes for an offer; none for the operator's certificate, which clients check by its authority.
    pub(super) fn hashes(&self) -> Vec<String> {
        match self.of_operator(now_s()) {
            Some(_) => Vec::new(),
            None => self.own(now_s()).iter().map(|own| own.hash.clone()).collect(),
        }
    }

    fn of_operator(&self, now_s: u64) -> Option<Arc<CertifiedKey>> {
        let key = self.of_operator.as_ref()?.current();
        let leaf = key.end_entity_cert().ok()?;
        rustls::client::verify_server_name(&ParsedCertificate::try_from(leaf).ok()?, &self.host).ok()?;
        let has_expired = rookery_gossip::certificate_ends_s(leaf).is_some_and(|ends_s| ends_s <= now_s);
        (!has_expired).then_some(key)
    }

    fn own(&self, now_s: u64) -> MutexGuard<'_, [Own; 2]> {
        let mut own = self.own.lock();
        if !own[0].shown.contains(&now_s) {
            let renewed = match own[1].shown.contains(&now_s) {
                true => Own::new(&self.host, own[1].shown.end).map(|next| [own[1].clone(), next]),
                false => Own::two_from(&self.host, now_s),
            };
            match renewed {
                Ok(renewed) => *own = renewed,
                Err(error) => error!(%error, "the certificate for datagrams cannot be renewed"),
            }
        }
        own
    }
}

impl ResolvesServerCert for Certificates {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        (self.of_operator(now_s())).or_else(|| Some(Arc::clone(&self.own(now_s())[0].key)))
    }
}

impl Own {
    fn two_from(host: &ServerName<'_>, from_s: u64) -> anyhow::Result<[Self; 2]> {
        Ok([Self::new(host, from_s)?, Self::new(host, from_s + SHOWN_FOR_S)?])
    }

    fn new(host: &ServerName<'_>, from_s: u64) -> anyhow::Result<Self> {
        let shown = from_s..from_s + SHOWN_FOR_S;
        let date = |unix_s| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(unix_s);
        let mut params = rcgen::CertificateParams::new([host.to_str().into_owned()])?;
        (params.not_before, params.not_after) = (date(from_s.saturating_sub(MARGIN_S)), date(shown.end + MARGIN_S));
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let certificate = params.self_signed(&key)?.der().clone();
        let (hash, key) = (
            certificate_hash(&certificate),
            PrivatePkcs8KeyDer::from(key.serialize_der()),
        );
        let key = CertifiedKey::from_der(
            vec![certificate],
            key.into(),
            &rookery_config::key_pair::crypto_provider(),
        )?;
        let key = Arc::new(key);
        Ok(Self { key, hash, shown })
    }
}

fn now_s() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |now| now.as_secs())
}

#[cfg(test)]
mod tests;
