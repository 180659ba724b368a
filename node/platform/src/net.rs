//! Socket helpers: waiting for many sockets, and calls that behave differently between operating systems.

use std::io;
use std::net::{Shutdown, UdpSocket};
use std::sync::Arc;

use socket2::SockRef;
use tokio::net::{TcpListener, TcpStream};
#[cfg(target_os = "linux")]
use {mio::unix::SourceFd, std::os::fd::AsRawFd};

/// Whether a short read means that the socket is drained and that new data will raise an event. If not, the caller must read until
/// `WouldBlock`: on Windows, mio reports no further events before that.
#[inline]
pub fn short_read_is_all() -> bool {
    crate::has_fast_paths()
}

/// Sends an empty datagram, and returns whether it or an earlier one met a closed port. The socket must be connected, and must not block.
pub fn port_was_closed(socket: &UdpSocket) -> io::Result<bool> {
    // Unix reports it to whichever call comes next. Windows reports it only to a read, and as a reset.
    let asked = socket.send(&[]).and_then(|_| socket.recv(&mut [0; 1]));
    match asked.map_err(|error| (error.kind(), error)) {
        Err((io::ErrorKind::ConnectionRefused | io::ErrorKind::ConnectionReset, _)) => Ok(true),
        Ok(_) | Err((io::ErrorKind::WouldBlock, _)) => Ok(false),
        Err((_, error)) => Err(error),
    }
}

/// Creates a second handle to a listening socket.
pub fn clone_listener(listener: &TcpListener) -> io::Result<TcpListener> {
    let clone = SockRef::from(listener).try_clone()?;
    clone.set_nonblocking(true)?;
    TcpListener::from_std(clone.into())
}

/// Shuts down the sending half of a connection, through a shared reference.
pub fn end_writing(stream: &TcpStream) -> io::Result<()> {
    SockRef::from(stream).shutdown(Shutdown::Write)
}

/// Limits how many unsent bytes the kernel buffers for this socket (`TCP_NOTSENT_LOWAT`), on systems that support it.
pub fn limit_unsent(stream: &TcpStream, bytes: u32) {
    #[cfg(target_os = "linux")]
    let _ = SockRef::from(stream).set_tcp_notsent_lowat(bytes);
    #[cfg(not(target_os = "linux"))]
    let _ = (stream, bytes);
}

/// Lets the tokio runtime wait for events in an epoll set that other code polls. Available only with the [fast
/// paths](crate::has_fast_paths).
///
/// The runtime watches a second epoll set, whose only member is the first. That lets the alarm be muted in constant time. Removing a set
/// from another and adding it again would make Linux visit each of its sockets, under a system-wide lock.
pub struct SetAlarm {
    #[cfg(target_os = "linux")]
    switch: tokio::io::unix::AsyncFd<mio::Poll>,
    #[cfg(target_os = "linux")]
    set: Arc<mio::Registry>,
    #[cfg(target_os = "linux")]
    interest: mio::Interest,
}

#[cfg(target_os = "linux")]
impl SetAlarm {
    #[allow(unsafe_code)]
    pub fn new(set: &Arc<mio::Registry>) -> io::Result<Self> {
        use tokio::io::{Interest, unix::AsyncFd};
        let (switch, set, interest) = (mio::Poll::new()?, Arc::clone(set), mio::Interest::READABLE);
        (switch.registry()).register(&mut SourceFd(&set.as_raw_fd()), mio::Token(0), interest)?;
        // SAFETY: a `Poll` owns its descriptor, which stays the same and open while it lives.
        let switch = unsafe { AsyncFd::register_with_interest(switch, Interest::READABLE) }?;
        Ok(Self { switch, set, interest })
    }

    /// Waits until the epoll set may have events.
    #[inline]
    pub async fn wait(&mut self) -> io::Result<()> {
        self.watch(mio::Interest::READABLE)?;
        self.switch.readable().await?.clear_ready();
        Ok(())
    }

    /// Stops the epoll set's events from waking a thread of the runtime, until the next call of `wait`.
    pub fn mute(&mut self) {
        // A set is never writable. After an error the alarm only goes on waking a thread.
        if self.interest.is_readable() && self.watch(mio::Interest::WRITABLE).is_ok() {
            // While its last event is not taken, unmuting would not report the next one.
            let _ = (self.switch.get_mut()).poll(&mut mio::Events::with_capacity(1), Some(std::time::Duration::ZERO));
        }
    }

    fn watch(&mut self, interest: mio::Interest) -> io::Result<()> {
        if self.interest != interest {
            let switch = self.switch.get_ref().registry();
            switch.reregister(&mut SourceFd(&self.set.as_raw_fd()), mio::Token(0), interest)?;
            self.interest = interest;
        }
        Ok(())
    }
}

#[cfg(not(target_os = "linux"))]
impl SetAlarm {
    pub fn new(_: &Arc<mio::Registry>) -> io::Result<Self> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Always fails with `Unsupported`: this system cannot wait for a set of sockets this way.
    pub async fn wait(&mut self) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub fn mute(&mut self) {}
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::*;

    #[test]
    fn a_port_is_found_closed_only_when_it_is() {
        let [asking, asked] = [(); 2].map(|()| UdpSocket::bind("127.0.0.1:0").unwrap());
        asking.connect(asked.local_addr().unwrap()).unwrap();
        asking.set_nonblocking(true).unwrap();
        for _ in 0..5 {
            assert!(!port_was_closed(&asking).unwrap());
            std::thread::sleep(Duration::from_millis(2));
        }
        drop(asked);
        let began = Instant::now();
        while !port_was_closed(&asking).unwrap() {
            assert!(began.elapsed() < Duration::from_secs(10));
            std::thread::sleep(Duration::from_millis(2));
        }
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn an_alarm_misses_no_event_whether_or_not_it_was_muted_meanwhile() {
        let (mut set, mut events) = (mio::Poll::new().unwrap(), mio::Events::with_capacity(4));
        let mut socket = mio::net::UdpSocket::bind("127.0.0.1:0".parse().unwrap()).unwrap();
        (set.registry()
            .register(&mut socket, mio::Token(0), mio::Interest::READABLE))
        .unwrap();
        let mut alarm = SetAlarm::new(&Arc::new(set.registry().try_clone().unwrap())).unwrap();
        for is_muted in [false, false, true, true, false] {
            if is_muted {
                alarm.mute();
            }
            socket.send_to(b"x", socket.local_addr().unwrap()).unwrap();
            if is_muted {
                let rung = tokio::time::timeout(Duration::from_millis(20), alarm.switch.readable());
                assert!(rung.await.is_err());
            }
            tokio::time::timeout(Duration::from_secs(10), alarm.wait())
                .await
                .unwrap()
                .unwrap();
            set.poll(&mut events, Some(Duration::ZERO)).unwrap();
            assert_eq!((events.iter().count(), socket.recv(&mut [0; 2]).unwrap()), (1, 1));
        }
    }

    #[tokio::test]
    async fn a_listener_goes_on_after_its_clone_has_accepted_and_closed() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        for accepting in [clone_listener(&listener).unwrap(), listener] {
            let (client, accepted) = tokio::join!(TcpStream::connect(address), accepting.accept());
            assert_eq!(accepted.unwrap().1, client.unwrap().local_addr().unwrap());
        }
    }
}
