//! Runs Pebble, the test certificate authority of Let's Encrypt, with a DNS server that resolves every name to loopback.

use std::net::SocketAddr;
use std::process::Command;

use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use rookery_mesh_tests::{Lines, Running};
use rookery_tests::harness::{eventually, free_ports};
use serde_json::json;
use tokio::net::TcpStream;

use super::{Settings, loopback, settings};

pub(super) struct Pebble {
    pub(super) process: Running,
    /// The address at which Pebble validates over TLS, instead of port 443. `http` likewise replaces port 80.
    pub(super) tls: SocketAddr,
    pub(super) http: SocketAddr,
    address: SocketAddr,
    log: Lines,
    dir: tempfile::TempDir,
    _dns: Running,
}

impl Pebble {
    pub(super) async fn start(lifetime_s: u64) -> Self {
        let (dir, log) = (tempfile::tempdir().unwrap(), Lines::default());
        let [address, tls, http, dns, management] = [(); 5].map(|()| loopback(free_ports(1)[0]));
        let (key, mut params) = (
            KeyPair::generate().unwrap(),
            CertificateParams::new(["127.0.0.1".to_owned()]).unwrap(),
        );
        // As `openssl req -x509` makes it.
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let config = json!({"pebble": {
            "listenAddress": address, "certificate": "cert.pem", "privateKey": "key.pem", "tlsPort": tls.port(), "httpPort": http.port(),
            "certificateValidityPeriod": lifetime_s, "profiles": {"default": {"description": "", "validityPeriod": lifetime_s}},
        }});
        for (file, text) in [
            ("cert.pem", params.self_signed(&key).unwrap().pem()),
            ("key.pem", key.serialize_pem()),
            ("config.json", config.to_string()),
        ] {
            std::fs::write(dir.path().join(file), text).unwrap();
        }
        let run = |program: &str, arguments: String, log: &Lines| {
            let mut command = Command::new(program);
            command
                .args(arguments.split(' '))
                .current_dir(&dir)
                .stdout(log.stream());
            command.envs([("PEBBLE_VA_NOSLEEP", "1"), ("PEBBLE_AUTHZREUSE", "0")]);
            Running::new(command.spawn().expect("pebble is installed"))
        };
        let arguments = format!("-dns01={dns} -management={management} -defaultIPv6= -http01= -https01= -tlsalpn01=");
        let _dns = run("pebble-challtestsrv", arguments, &Lines::default());
        let process = run("pebble", format!("-config=config.json -dnsserver={dns}"), &log);
        for address in [address, management] {
            eventually("Pebble listens", async || TcpStream::connect(address).await.is_ok()).await;
        }
        Self {
            process,
            tls,
            http,
            address,
            log,
            dir,
            _dns,
        }
    }

    pub(super) fn settings(&self) -> Settings {
        let mut settings = settings(format!("https://{}/dir", self.address));
        settings.push(("tls.acme.ca", self.dir.path().join("cert.pem").display().to_string()));
        settings.push(("tls.acme.contact", "operator@play.test".into()));
        settings
    }

    /// Returns how many certificates Pebble has issued.
    pub(super) fn issued(&self) -> u64 {
        self.log.text().matches("Issued certificate serial").count() as u64
    }
}
