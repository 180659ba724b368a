//! Parses and loads the strings and files of a [`Config`](crate::Config). Start-up and `examine.rs` share this code, so both reject the
//! same settings with the same messages.

use std::io;
use std::net::SocketAddr;

use rustls_pki_types::UnixTime;

use crate::certificates::{CertificateFiles, Certificates, Contents};
use crate::discovery::dns::Resolver;
use crate::discovery::{SourceKind, Target};
use crate::error::{AdvertiseError, StartError};
use crate::identity::NodeId;

/// Parses the configured seeds and DNS names. Returns each one's original text, its kind and its parsed target.
pub(crate) fn sources(seeds: &[String], names: &[String]) -> Result<Vec<(String, SourceKind, Target)>, StartError> {
    let seeds = seeds.iter().map(|text| (SourceKind::Seed, text));
    let names = names.iter().map(|text| (SourceKind::Dns, text));
    let source = |(kind, text): (SourceKind, &String)| {
        let target =
            Target::parse(text).filter(|target| kind == SourceKind::Dns || !matches!(target, Target::Service(_)));
        let target = target.ok_or_else(|| StartError::Source { text: text.clone() })?;
        Ok((text.clone(), kind, target))
    };
    seeds.chain(names).map(source).collect()
}

/// Loads the operator's certificates, if any are configured. Also returns the files' raw contents.
pub(crate) fn certificates(
    files: Option<&CertificateFiles>,
    node: &NodeId,
) -> Result<Option<(Certificates, Contents)>, StartError> {
    let Some(files) = files else { return Ok(None) };
    let contents = files.read()?;
    Ok(Some((
        Certificates::new(files, &contents, node, UnixTime::now())?,
        contents,
    )))
}

/// The advertised address as this machine resolves it, for the certificate and for gossip.
pub(crate) async fn resolve_advertised(advertise: &str, bound: SocketAddr) -> Result<SocketAddr, AdvertiseError> {
    let addr = || advertise.to_owned();
    let host_and_port = advertise
        .rsplit_once(':')
        .and_then(|(host, port)| Some((host, port.parse::<u16>().ok()?)));
    let Some((host, port)) = host_and_port.filter(|(host, _)| !host.is_empty()) else {
        return Err(AdvertiseError::Malformed { addr: addr() });
    };
    let mut found = match advertise.parse() {
        Ok(literal) => vec![literal],
        Err(_) => Resolver::new(None)
            .addresses(host, port)
            .await
            .map_err(|why| AdvertiseError::Unresolved {
                addr: addr(),
                source: io::Error::other(why),
            })?,
    };
    let is_heard =
        |found: &SocketAddr| found.is_ipv4() == bound.is_ipv4() || bound.is_ipv6() && bound.ip().is_unspecified();
    found.sort_by_key(|found| (!is_heard(found), found.ip().is_loopback() != bound.ip().is_loopback()));
    match found.first() {
        Some(found) if found.port() != 0 && !found.ip().is_unspecified() => Ok(*found),
        _ => Err(AdvertiseError::Unreachable { addr: addr() }),
    }
}
