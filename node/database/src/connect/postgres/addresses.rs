//! Connects to the first address of a host name that answers. On its own, the driver would wait for an unresponsive address until the
//! operating system times out.
//!
//! The addresses are tried in the resolver's order, as libpq does. A slow attempt is not cancelled: the next one runs in parallel, as in
//! Happy Eyeballs (RFC 8305). The head start is longer here, because a connection costs the server a process.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

/// The head start of each address before the next is tried in parallel. Twice the duration of the last successful connect is added to it.
const HEAD_START: Duration = Duration::from_secs(1);

/// How long a fallback address that answered is tried first. Then the resolver's order applies again, which may put a primary first.
const PREFERRED_FOR: Duration = Duration::from_secs(30);

/// Remembers how the last connection to one host name went: how long it took, and which fallback address answered.
#[derive(Debug, Clone, Default)]
pub(super) struct Addresses(Arc<Mutex<Last>>);

#[derive(Debug, Clone, Copy, Default)]
struct Last {
    took: Duration,
    /// The address that answered after others had not, and when.
    detour: Option<(IpAddr, Instant)>,
}

impl Addresses {
    /// Tries the addresses in `found` with staggered starts. Returns the first connection, or the first error that `is_answer` identifies
    /// as the server's own. If no address answers, it returns the last error.
    pub(super) async fn connect<T, E, F: Future<Output = Result<T, E>>>(
        &self,
        found: &[IpAddr],
        connect: impl Fn(IpAddr) -> F,
        is_answer: fn(&E) -> bool,
    ) -> Result<T, E> {
        let last = *self.0.lock();
        let preferred = last.detour.filter(|(_, since)| since.elapsed() < PREFERRED_FOR);
        let order = in_order(found, preferred.map(|(address, _)| address));
        let attempt = |address: IpAddr| {
            let (began, connecting) = (Instant::now(), connect(address));
            async move { (address, connecting.await, began.elapsed()) }
        };
        let (mut waiting, mut attempts) = (order.iter().copied(), FuturesUnordered::new());
        loop {
            attempts.extend(waiting.next().map(attempt));
            let Ok(ended) = timeout(HEAD_START + last.took * 2, attempts.next()).await else {
                continue;
            };
            match ended.expect("a name has an address") {
                (address, Ok(connection), took) => {
                    let detour = (address != order[0]).then(|| (address, Instant::now())).or(preferred);
                    *self.0.lock() = Last { took, detour };
                    return Ok(connection);
                }
                (_, Err(error), _) if is_answer(&error) || attempts.len() + waiting.len() == 0 => return Err(error),
                (_, Err(_), _) => {}
            }
        }
    }
}

/// Orders the addresses to try: `preferred` first, then IPv4 and IPv6 alternately, since one family is often unreachable as a whole.
fn in_order(found: &[IpAddr], preferred: Option<IpAddr>) -> Vec<IpAddr> {
    let of_family = |address: &IpAddr, before: &[IpAddr]| {
        let same = before.iter().filter(|other| other.is_ipv6() == address.is_ipv6());
        same.count()
    };
    let mut order = Vec::from_iter(found.iter().copied().enumerate());
    order.sort_by_key(|(index, address)| (Some(*address) != preferred, of_family(address, &found[..*index])));
    order.into_iter().map(|(_, address)| address).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Connects to mock addresses, each paired with a word that describes its behaviour. Returns the outcome, and how many seconds it took.
    async fn connect(addresses: &Addresses, name: &[(&str, &'static str)]) -> (Result<String, &'static str>, u64) {
        let found: Vec<IpAddr> = name.iter().map(|(address, _)| address.parse().unwrap()).collect();
        let attempt = |address: IpAddr| {
            let behaviour = name[found.iter().position(|it| *it == address).unwrap()].1;
            async move {
                match behaviour {
                    "silent" => std::future::pending().await,
                    "slow" => tokio::time::sleep(Duration::from_secs(3)).await,
                    "works" => {}
                    error => return Err(error),
                }
                Ok(address.to_string())
            }
        };
        let began = Instant::now();
        let outcome = addresses.connect(&found, attempt, |error| *error == "password").await;
        (outcome, began.elapsed().as_secs())
    }

    #[tokio::test(start_paused = true)]
    async fn the_first_address_that_answers_decides() {
        let check = async |name: &[_], expected: Result<&str, &str>, seconds| {
            let outcome = connect(&Addresses::default(), name).await;
            assert_eq!(outcome, (expected.map(str::to_owned), seconds), "{name:?}");
        };
        check(&[("::1", "works"), ("10.0.0.1", "works")], Ok("::1"), 0).await;
        check(&[("::1", "closed"), ("10.0.0.1", "works")], Ok("10.0.0.1"), 0).await;
        let no_ipv6 = [("::1", "silent"), ("::2", "silent"), ("10.0.0.1", "works")];
        check(&no_ipv6, Ok("10.0.0.1"), 1).await;
        check(&[("::1", "slow"), ("10.0.0.1", "closed")], Ok("::1"), 3).await;
        check(&[("::1", "silent"), ("10.0.0.1", "password")], Err("password"), 1).await;
        check(&[("::1", "closed"), ("10.0.0.1", "closed")], Err("closed"), 0).await;
    }

    #[tokio::test(start_paused = true)]
    async fn an_address_that_was_silent_is_passed_over_for_a_while() {
        let addresses = Addresses::default();
        let name = |first| [("10.0.0.1", first), ("10.0.0.2", "works")];
        assert_eq!(connect(&addresses, &name("silent")).await, (Ok("10.0.0.2".into()), 1));
        assert_eq!(connect(&addresses, &name("silent")).await, (Ok("10.0.0.2".into()), 0));
        tokio::time::sleep(PREFERRED_FOR).await;
        assert_eq!(connect(&addresses, &name("works")).await, (Ok("10.0.0.1".into()), 0));
    }
}
