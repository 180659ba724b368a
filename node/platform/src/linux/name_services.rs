//! Keeps a binary that is linked statically with glibc from loading the machine's name libraries.
//!
//! Such a binary still follows /etc/nsswitch.conf, and loads `libnss_systemd`, `libnss_myhostname` and the like, with a second glibc
//! behind them. They crash, or belong to another version. Only `files` and `dns` are built in.

use std::ffi::{CStr, c_char, c_int};

/// Every database of nsswitch.conf(5) except `hosts`, each with its built-in source. All are listed, so that it does not matter which of
/// them a dependency queries.
const SOURCES: [(&CStr, &CStr); 13] = [
    (c"aliases", c"files"),
    (c"ethers", c"files"),
    (c"group", c"files"),
    (c"gshadow", c"files"),
    (c"initgroups", c"files"),
    (c"netgroup", c"files"),
    (c"networks", c"files"),
    (c"passwd", c"files"),
    (c"protocols", c"files"),
    (c"publickey", c"files"),
    (c"rpc", c"files"),
    (c"services", c"files"),
    (c"shadow", c"files"),
];

#[allow(unsafe_code)]
unsafe extern "C" {
    /// Declared in <nss.h>: replaces a line of nsswitch.conf for this process, also after the file has changed.
    fn __nss_configure_lookup(database: *const c_char, sources: *const c_char) -> c_int;
}

#[allow(unsafe_code)]
pub(super) fn use_built_in_only() {
    let nsswitch = std::fs::read("/etc/nsswitch.conf").unwrap_or_default();
    let hosts = (c"hosts", sources_of_hosts(&String::from_utf8_lossy(&nsswitch)));
    for (database, sources) in SOURCES.into_iter().chain([hosts]) {
        // SAFETY: both are static texts that end in a zero, and no other thread looks a name up. It fails for a database that this glibc
        // does not have, which then cannot be asked either.
        unsafe { __nss_configure_lookup(database.as_ptr(), sources.as_ptr()) };
    }
}

/// Returns glibc's built-in sources for host names, `files` and `dns`, in the order that the machine's nsswitch.conf prefers. `resolve`
/// counts as `files`, since systemd-resolved reads /etc/hosts first.
fn sources_of_hosts(nsswitch: &str) -> &'static CStr {
    let mut lines = nsswitch.lines().rev().filter_map(|line| line.split('#').next());
    let hosts = lines.find_map(|line| line.trim_start().strip_prefix("hosts"));
    let mut words = hosts.unwrap_or_default().split([' ', '\t', ':', '[', ']']);
    match words.find(|word| ["files", "resolve", "dns"].contains(word)) {
        Some("dns") => c"dns files",
        _ => c"files dns",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_looked_up_in_the_order_of_the_machine() {
        for (nsswitch, sources) in [
            ("", c"files dns"),
            ("hosts: files mdns4_minimal [NOTFOUND=return] dns", c"files dns"),
            ("hosts: mymachines resolve [!UNAVAIL=return] dns files", c"files dns"),
            ("#hosts: dns\nnetworks: dns\nhosts: ldap # dns", c"files dns"),
            ("passwd: files\r\n hosts:\tdns\r\n", c"dns files"),
            ("hosts: files\nhosts:dns[!UNAVAIL=return] files", c"dns files"),
        ] {
            assert_eq!(sources_of_hosts(nsswitch), sources, "{nsswitch}");
        }
    }
}
