//! Parses IP networks as people write them: `10.0.0.0/8`, or a single address.

use std::net::IpAddr;

use ipnet::IpNet;

use crate::faults::Faults;
use crate::raw::Raw;
use crate::setting::{Setting, read_text};

impl Setting for IpNet {
    fn read(raw: Raw, at: &str, faults: &mut Faults) -> Option<Self> {
        read_text(raw, at, "an IP address or a network", faults, |text| {
            let text = text.trim();
            let address = text.parse::<IpAddr>().map(Self::from);
            address.or_else(|_| text.parse()).map_err(|_| {
                format!("`{text}` is neither an IP address nor a network such as `10.0.0.0/8`; host names are not looked up here")
            })
        })
    }

    fn show(&self) -> Option<toml::Value> {
        Some(self.to_string().into())
    }
}

#[cfg(test)]
mod tests {
    use crate::Config;

    #[test]
    fn trusted_proxies_are_addresses_and_networks() {
        let config = Config::of_text("[listen]\ntrusted_proxies = ['10.0.0.0/8', '192.0.2.7', 'fd00::1', 'fd00::/8']");
        let trusted = config.unwrap().listen.trusted_proxies;
        let shown: Vec<String> = trusted.iter().map(ToString::to_string).collect();
        assert_eq!(shown, ["10.0.0.0/8", "192.0.2.7/32", "fd00::1/128", "fd00::/8"]);
        for wrong in ["proxy.example.net", "10.0.0.0/33", "10.0.0.1:80", ""] {
            let faults = Config::of_text(&format!("[listen]\ntrusted_proxies = ['{wrong}']")).unwrap_err();
            assert!(faults.to_string().contains("listen.trusted_proxies"), "{faults}");
        }
    }
}
