//! Tells which account of this machine is at the other end of a TCP connection on loopback, as PostgreSQL's `ident` does.
//!
//! Only Linux says that. On macOS and Windows every peer counts as this process's user.

#[cfg(target_os = "linux")]
mod socket_owner;

use std::{fmt, io};

use tokio::net::TcpStream;

/// The account at the other end of a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Peer {
    /// This process's user, or root.
    Own,
    /// Another user, by id.
    Other(u32),
    /// The system has named nobody, for this reason.
    Unknown(String),
}

impl Peer {
    /// Asks the kernel who owns the other end of an accepted connection. It does not wait, and costs the same with any number of sockets.
    pub fn of(stream: &TcpStream) -> Self {
        #[cfg(target_os = "linux")]
        return match socket_owner::of_peer(stream) {
            Ok(user) if user == 0 || user == rustix::process::geteuid().as_raw() => Self::Own,
            Ok(user) => Self::Other(user),
            Err(error) => Self::Unknown(error.to_string()),
        };
        #[cfg(not(target_os = "linux"))]
        {
            let _ = stream;
            Self::Own
        }
    }
}

/// A user as `/etc/passwd` and `/etc/group` describe them now. A directory service is not asked, since a static binary cannot load one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    id: u32,
    name: Option<String>,
    /// The names of the primary group and of the supplementary ones.
    groups: Vec<String>,
}

impl Account {
    /// Looks a user up. One who is not listed has no name and no groups.
    pub fn of(id: u32) -> io::Result<Self> {
        let read = |path| std::fs::read(path).map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        Ok(Self::listed(id, &read("/etc/passwd")?, &read("/etc/group")?))
    }

    pub fn is_in(&self, group: &str) -> bool {
        self.groups.iter().any(|own| own == group)
    }

    fn listed(id: u32, passwd: &str, group: &str) -> Self {
        let user = entries(passwd).find(|[_, _, user, _]| user.parse() == Ok(id));
        let has_user = |[_, _, group, members]: &[&str; 4]| {
            user.is_some_and(|[name, _, _, primary]| {
                *group == primary || members.split(',').any(|it| it.trim() == name)
            })
        };
        Self {
            id,
            name: user.map(|[name, ..]| name.to_owned()),
            groups: entries(group).filter(has_user).map(|[name, ..]| name.into()).collect(),
        }
    }
}

impl fmt::Display for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.name {
            Some(name) => f.write_str(name),
            None => write!(f, "{}", self.id),
        }
    }
}

/// The first four fields of each entry of passwd(5) or group(5).
fn entries(file: &str) -> impl Iterator<Item = [&str; 4]> {
    let lines = file.lines().map(str::trim).filter(|line| !line.starts_with('#'));
    lines.filter_map(|line| Vec::from_iter(line.split(':')).first_chunk().copied())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_account_has_its_primary_and_its_supplementary_groups() {
        let passwd = "#old:x:7:27::/:\nana:x:1000:100:Ana:/home/ana:/bin/sh\nan:x:1001:1001::/:\n";
        let group = "sudo:x:27:ben,ana\n#wheel:x:10:ana\nusers:x:100:\nbroken\n";
        let groups = |id| Account::listed(id, passwd, group).groups.join(" ");
        assert_eq!([1000, 1001, 7, 27].map(groups), ["sudo users", "", "", ""]);
        let name = |id| Account::listed(id, passwd, group).to_string();
        assert_eq!([1000, 7].map(name), ["ana", "7"]);
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_peer_is_known_in_either_family_while_it_holds_its_socket() {
        use tokio::io::AsyncWriteExt;
        use tokio::net::{TcpListener, TcpSocket};

        for (bound, called) in [
            ("127.0.0.1", "127.0.0.1"),
            ("127.0.0.1", "::ffff:127.0.0.1"),
            ("::ffff:127.0.0.1", "127.0.0.1"),
            ("::1", "::1"),
        ] {
            let Ok(listener) = TcpListener::bind((bound, 0)).await else {
                assert!(bound.contains(':'), "only IPv6 may be missing");
                continue;
            };
            let Ok(mut client) = TcpStream::connect((called, listener.local_addr().unwrap().port())).await else {
                assert!(called.contains(':'), "only IPv6 may be missing");
                continue;
            };
            let (accepted, _) = listener.accept().await.unwrap();
            assert_eq!(Peer::of(&accepted), Peer::Own, "{called} to {bound}");
            client.shutdown().await.unwrap();
            assert_eq!(Peer::of(&accepted), Peer::Own, "half closed, {called} to {bound}");
            // The kernel reports what is left of a closed socket as root's.
            drop(client);
            assert!(matches!(Peer::of(&accepted), Peer::Unknown(_)), "{called} to {bound}");
        }

        // After a reset the kernel answers with whichever socket listens on the peer's port.
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpSocket::new_v4().unwrap();
        socket2::SockRef::from(&client)
            .set_linger(Some(std::time::Duration::ZERO))
            .unwrap();
        let client = client.connect(listener.local_addr().unwrap()).await.unwrap();
        let (accepted, from) = listener.accept().await.unwrap();
        drop(client);
        let _successor = TcpListener::bind(from).await;
        assert!(matches!(Peer::of(&accepted), Peer::Unknown(_)));
    }
}
