//! The settings of the client listener, from the configuration: limits, origins, proxies, certificates, counters.

use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;

use anyhow::Context;
use rookery_base::metrics::{Metrics, RateClass};
use rookery_certificates::{Certificates, SealingKeys};
use rookery_cluster::context::NodeContext;
use rookery_config::{Config, Domain};
use rookery_gateway::affinity::Affinity;
use rookery_gateway::datagrams;
use rookery_gateway::handshake::Origins;
use rookery_gateway::outbox::OutboxLimits;
use rookery_gateway::proxies::Proxies;
use rookery_gateway::redirect::Redirect;
use rookery_gateway::renewal::{Files, Renewal};
use rookery_gateway::settings::{Counters, Settings};
use rookery_gateway::tls;

use super::open_files;

fn rate(rate: rookery_config::Rate) -> rookery_gateway::limits::Rate {
    rookery_gateway::limits::Rate {
        per_second: rate.per_second,
        burst: rate.burst,
    }
}

fn counters(metrics: &Metrics) -> Counters {
    Counters {
        messages_in: metrics.client_messages_in().clone(),
        messages_out: metrics.client_messages_out().clone(),
        slow_closed: metrics.client_slow_closed.clone(),
        gathered: metrics.client_gathered.clone(),
        gather_pauses: metrics.client_gather_pause.clone(),
        rate_limited_inputs: metrics.rate_limited(RateClass::Inputs),
        rate_limited_control: metrics.rate_limited(RateClass::Control),
        rate_limited_chat: metrics.rate_limited(RateClass::Chat),
        connections: metrics.connections.clone(),
        connections_refused: metrics.connections_refused.clone(),
    }
}

/// The certificate for clients, if it is from files.
pub(super) fn certificate(config: &Config, metrics: &Metrics) -> anyhow::Result<Option<Renewal>> {
    let (Some(cert), Some(key)) = (&config.tls.cert, &config.tls.key) else {
        return Ok(None);
    };
    let (cert, key) = (cert.clone(), key.clone());
    let renewal = Renewal::start(Files { cert, key }, metrics.tls_certificate_expiry.clone())?;
    Ok(Some(renewal.with_lifetime(metrics.tls_certificate_lifetime.clone())))
}

/// The certificates for clients, if they are obtained through ACME.
pub(super) async fn acme(
    context: &Arc<NodeContext>,
    http: Option<SocketAddr>,
) -> anyhow::Result<Option<Arc<Certificates>>> {
    if !context.config().tls.acme.is_on() {
        return Ok(None);
    }
    let keys = SealingKeys::of(context.config())?;
    Ok(Some(Certificates::open(Arc::clone(context), keys, http).await?))
}

/// Builds the HTTP-to-HTTPS redirect that `listen.http` serves. `url` is the advertised address of the node's client listener.
pub(super) fn redirect(config: &Config, url: &str, acme: Option<Arc<Certificates>>) -> anyhow::Result<Redirect> {
    let target = url
        .parse::<axum::http::Uri>()
        .ok()
        .and_then(|uri| uri.into_parts().authority);
    Ok(Redirect {
        target: target.with_context(|| format!("cannot redirect to {url}: advertise.client needs a host in ASCII"))?,
        hosts: config.tls.acme.domains.iter().map(Domain::host).collect(),
        proofs: Box::new(move |token| acme.as_ref()?.proof(token)),
    })
}

pub(super) fn datagrams(
    socket: UdpSocket,
    config: &Config,
    metrics: &Metrics,
    certificate: Option<&Renewal>,
) -> anyhow::Result<Arc<datagrams::Listener>> {
    let counters = datagrams::Counters {
        sessions: metrics.sessions_on_datagrams(),
        datagrams: metrics.datagrams.clone(),
        lost: metrics.datagrams_lost.clone(),
        repairs: metrics.datagram_repairs.clone(),
        oversized: metrics.datagram_oversized.clone(),
        fallbacks: metrics.datagram_fallbacks.clone(),
        offers: metrics.datagram_offers.clone(),
        connections: metrics.datagram_connections.clone(),
        unused: metrics.datagram_unused_connections.clone(),
    };
    let bound = socket.local_addr()?;
    let advertised = config.advertised_datagrams(bound);
    let listener = datagrams::Listener::new(socket, &advertised, certificate.map(Renewal::resolver), counters);
    let listener = listener.context("cannot serve datagrams (listen.datagrams, advertise.datagrams)")?;
    tracing::info!(%bound, %advertised, "players are offered datagrams");
    Ok(Arc::new(listener))
}

pub(super) fn settings(config: &Config, metrics: &Metrics, certificate: Option<&Renewal>) -> anyhow::Result<Settings> {
    let connections_max = open_files::clients(config.limits.connections);
    let tls = certificate.map(|certificate| tls::server_config(certificate.resolver()));
    metrics.connections_max.set(connections_max as i64);
    metrics.connections_configured.set(config.limits.connections.into());
    Ok(Settings {
        origins: Origins::of(config.listen.origins.clone()),
        proxies: Proxies {
            trusted: config.listen.trusted_proxies.clone(),
            proxy_protocol: config.listen.proxy_protocol,
        },
        advertised_port: config.advertise.client.as_deref().and_then(|client| {
            let (_, port) = client.trim_end_matches('/').rsplit_once(':')?;
            port.parse().ok()
        }),
        frame_bytes_max: config.limits.frame.as_usize(),
        inputs: rate(config.limits.inputs),
        control: rate(config.limits.control),
        chat: rate(config.limits.chat),
        connections_max,
        gather: config.listen.gather,
        tls: tls.transpose()?,
        outbox: OutboxLimits {
            bytes: config.limits.outbox.as_usize(),
            ..OutboxLimits::default()
        },
        counters: counters(metrics),
        affinity: (config.listen.affinity_cookie != "off").then(|| {
            let is_secure = config.serves_tls();
            Affinity::new(&config.listen.affinity_cookie, config.node_name().as_str(), is_secure)
        }),
        ..Settings::default()
    })
}
