//! Allocates ports for test processes that must know their port before they start, or get it back after being killed.
//!
//! A port that the system assigns (port 0) can go to another socket as soon as it is closed, such as another test's relay or an outgoing
//! connection. So these ports come from below the ephemeral range (from 32,768 on Linux, 49,152 elsewhere). Each test process owns a block
//! of them for as long as it keeps the block's first port bound.

use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::sync::{LazyLock, Mutex};
use std::thread::sleep;

use crate::LOOK_EVERY;

const FIRST: u16 = 10_240;

/// How many ports are in a block. A port is given again only after all others were.
const BLOCK: u16 = 512;

/// The number of port blocks. Nextest runs each test in its own process, and runs fewer tests than this at a time.
const BLOCKS: u16 = 18;

/// The block of ports that this test process owns.
#[derive(Debug)]
struct Block {
    /// A listener on the block's first port. While it is bound, no other process takes the block.
    _held: TcpListener,
    first: u16,
    /// The cursor of the next port to try. It starts after the block's first port, and wraps around.
    tried: u16,
}

impl Block {
    /// Claims a free block of ports. If there is none, waits for another test process to end.
    fn take() -> Self {
        loop {
            for first in (0..BLOCKS).map(|block| FIRST + block * BLOCK) {
                if let Ok(held) = TcpListener::bind((Ipv4Addr::LOCALHOST, first)) {
                    return Self {
                        _held: held,
                        first,
                        tried: 0,
                    };
                }
            }
            sleep(LOOK_EVERY);
        }
    }

    fn next(&mut self) -> u16 {
        self.tried = self.tried % (BLOCK - 1) + 1;
        self.first + self.tried
    }
}

/// Returns `count` consecutive ports that are free on all of this machine's addresses, for both UDP and TCP. No other
/// test of this process and no other test process is given one of them until some hundred more were asked for.
///
/// # Panics
/// If there are not that many free ports.
pub fn free_ports(count: usize) -> Vec<u16> {
    static BLOCK_OF_OURS: LazyLock<Mutex<Block>> = LazyLock::new(|| Mutex::new(Block::take()));
    let is_free = |port: u16| {
        let at = (Ipv4Addr::UNSPECIFIED, port);
        UdpSocket::bind(at).is_ok() && TcpListener::bind(at).is_ok()
    };
    let mut block = BLOCK_OF_OURS.lock().expect("no thread panics holding it");
    let mut run: Vec<u16> = Vec::new();
    for _ in 0..2 * BLOCK {
        if run.len() == count {
            return run;
        }
        let port = block.next();
        if run.last().is_some_and(|last| last + 1 != port) {
            run.clear();
        }
        if is_free(port) {
            run.push(port);
        } else {
            run.clear();
        }
    }
    panic!("there are no {count} free ports after {}", block.first)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn ports_are_given_in_a_row_and_not_again_for_a_long_time() {
        let runs: Vec<Vec<u16>> = (0..20).map(|_| free_ports(5)).collect();
        let all: BTreeSet<u16> = runs.iter().flatten().copied().collect();
        assert_eq!(all.len(), 100);
        // Round the block's end, too.
        for run in (0..BLOCK).map(|_| free_ports(5)) {
            assert!(run.windows(2).all(|pair| pair[0] + 1 == pair[1]), "{run:?}");
        }
    }

    #[test]
    fn a_port_that_somebody_has_is_passed_over() {
        let at = |port| (Ipv4Addr::LOCALHOST, port);
        let datagrams = UdpSocket::bind(at(free_ports(1)[0])).expect("it is free");
        let streams = TcpListener::bind(at(free_ports(1)[0])).expect("it is free");
        let taken = [datagrams.local_addr(), streams.local_addr()].map(|addr| addr.expect("it is bound").port());
        for run in (0..BLOCK).map(|_| free_ports(3)) {
            assert!(
                !run.iter().any(|port| taken.contains(port)),
                "{run:?} has one of {taken:?}"
            );
            assert!(run.windows(2).all(|pair| pair[0] + 1 == pair[1]), "{run:?}");
        }
    }
}
