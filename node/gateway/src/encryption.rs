//! The TLS state of one WebSocket after its handshake. It never blocks and belongs to no task, so whoever reads or writes the socket can
//! use it. Certificates are in [`super::tls`].
//!
//! Invariant: every TLS record is passed on as soon as it is made, so data for a slow client is buffered in only one place.

use std::io::{self, Read, Write};

use parking_lot::Mutex;
use rustls::ServerConnection;

use super::stream::{ClientStream, Received};

#[derive(Debug)]
pub(super) struct Encryption(Mutex<State>);

#[derive(Debug)]
struct State {
    connection: ServerConnection,
    /// The TLS error that ended reading. It is stored because the poller may hit it, and the socket's task must see it too.
    failure: Option<rustls::Error>,
}

impl Encryption {
    pub(super) fn new(mut connection: ServerConnection) -> Self {
        // The outbox has the limits.
        connection.set_buffer_limit(None);
        Self(Mutex::new(State {
            connection,
            failure: None,
        }))
    }

    /// Decrypts what has arrived, without waiting. While a record is incomplete the error is `WouldBlock`.
    pub(super) fn read(&self, stream: &ClientStream, buffer: &mut [u8]) -> io::Result<Received> {
        let State { connection, failure } = &mut *self.0.lock();
        let mut source = Source { stream, has_all: false };
        // The library limits how many records without data may follow each other.
        loop {
            match connection.reader().read(buffer) {
                Ok(len) => {
                    let has_all = source.has_all && connection.wants_read() && failure.is_none();
                    return Ok(Received { len, has_all });
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
            if let Some(failure) = failure {
                return Err(io::Error::new(io::ErrorKind::InvalidData, failure.clone()));
            }
            connection.read_tls(&mut source)?;
            *failure = connection.process_new_packets().err();
        }
    }

    /// Encrypts these bytes. `records` must accept all that it is given.
    pub(super) fn write(&self, bytes: &[u8], records: &mut impl Write) -> io::Result<()> {
        let connection = &mut self.0.lock().connection;
        connection.writer().write_all(bytes)?;
        hand_on(connection, records)
    }

    /// Writes the last record: `close_notify`, or the alert for a failure.
    pub(super) fn end(&self, records: &mut impl Write) -> io::Result<()> {
        let connection = &mut self.0.lock().connection;
        connection.send_close_notify();
        hand_on(connection, records)
    }
}

fn hand_on(connection: &mut ServerConnection, records: &mut impl Write) -> io::Result<()> {
    while connection.wants_write() {
        connection.write_tls(records)?;
    }
    Ok(())
}

/// Adapts the socket to `Read` for the TLS library.
struct Source<'a> {
    stream: &'a ClientStream,
    /// Whether the last read left the socket empty.
    has_all: bool,
}

impl Read for Source<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Received { len, has_all } = self.stream.try_read(buffer)?;
        self.has_all = has_all;
        Ok(len)
    }
}
