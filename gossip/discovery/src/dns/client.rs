//! A DNS client, used for SRV records and for a name server other than the system's. Each look-up creates a new one, so a node uses the
//! current servers even if it started before its network was up or has changed networks.

use std::net::SocketAddr;
use std::time::Duration;

use hickory_resolver::TokioResolver;
use hickory_resolver::config::{LookupIpStrategy, NameServerConfig, ResolverConfig, ResolverOpts};
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::proto::rr::{Name, RData};
use hickory_resolver::system_conf::read_system_conf;

/// How long one query waits for its server.
const QUERY_TIMEOUT: Duration = Duration::from_secs(1);

/// A DNS client that queries its servers in order, as the system's resolver does. The first may know private names that the others do not.
pub(super) struct Client {
    servers: Vec<TokioResolver>,
}

impl Client {
    /// Creates a client with the system's name servers and options: `/etc/resolv.conf` on Linux, and the network settings elsewhere.
    pub(super) fn of_system() -> Result<Self, String> {
        let unread = |error| format!("the system's name servers (on Linux, /etc/resolv.conf) cannot be read: {error}");
        let (config, options) = read_system_conf().map_err(unread)?;
        Self::new(&config, options)
    }

    pub(super) fn of_server(server: SocketAddr) -> Result<Self, String> {
        let config = ResolverConfig::from_name_servers(vec![at(server)]);
        Self::new(&config, ResolverOpts::default())
    }

    fn new(config: &ResolverConfig, mut options: ResolverOpts) -> Result<Self, String> {
        options.cache_size = 0;
        options.timeout = QUERY_TIMEOUT;
        options.attempts = usize::from(config.name_servers().len() == 1);
        options.ip_strategy = LookupIpStrategy::Ipv4AndIpv6;
        let one = |server: &NameServerConfig| {
            let config =
                ResolverConfig::from_parts(config.domain().cloned(), config.search().to_vec(), vec![server.clone()]);
            let mut builder = TokioResolver::builder_with_config(config, TokioRuntimeProvider::default());
            *builder.options_mut() = options.clone();
            builder
                .build()
                .map_err(|error| format!("the resolver cannot be set up: {error}"))
        };
        let servers = config.name_servers().iter().map(one).collect::<Result<_, _>>()?;
        Ok(Self { servers })
    }

    /// The addresses of a host, with port 0.
    pub(super) async fn addresses(&self, host: &str) -> Result<Vec<SocketAddr>, String> {
        let name = name(host)?;
        let found = self.ask(|server| server.lookup_ip(name.clone())).await?;
        Ok(found.iter().map(|ip| SocketAddr::new(ip, 0)).collect())
    }

    /// Returns the hosts and ports in a service's SRV records.
    pub(super) async fn service(&self, service: &str) -> Result<Vec<(String, u16)>, String> {
        let name = name(service)?;
        let records = self.ask(|server| server.srv_lookup(name.clone())).await?;
        let hosts = records.answers().iter().filter_map(|record| match &record.data {
            RData::SRV(service) => Some((service.target.to_ascii(), service.port)),
            _ => None,
        });
        Ok(hosts.collect())
    }

    /// Queries the servers in order, and returns the first answer with records. If there is none, returns the first server's error.
    async fn ask<'a, T, E: ToString, F: Future<Output = Result<T, E>>>(
        &'a self,
        query: impl Fn(&'a TokioResolver) -> F,
    ) -> Result<T, String> {
        let mut first_error = None;
        for server in &self.servers {
            match query(server).await {
                Ok(found) => return Ok(found),
                Err(error) => drop(first_error.get_or_insert_with(|| error.to_string())),
            }
        }
        Err(first_error.unwrap_or_else(|| "no name server is set".to_owned()))
    }
}

fn at(server: SocketAddr) -> NameServerConfig {
    let mut config = NameServerConfig::udp_and_tcp(server.ip());
    for connection in &mut config.connections {
        connection.port = server.port();
    }
    config
}

/// Parses a DNS name as plain ASCII. The library's default, IDNA, rejects the underscores that Compose and Swarm put into names.
fn name(text: &str) -> Result<Name, String> {
    Name::from_ascii(text).map_err(|error| error.to_string())
}
