//! Counts the statements that a client sends to PostgreSQL, as the server's log would: `begin`, `commit` and each `set` count, too.

/// Counts statements by parsing one connection's PostgreSQL messages, however the bytes are split into reads.
#[derive(Debug, Default)]
pub(crate) struct Statements {
    unread: Vec<u8>,
    /// Whether the connection's first message has been read. Unlike later ones, it has no type byte.
    has_begun: bool,
}

impl Statements {
    /// Takes the next bytes, and returns how many statements they complete.
    pub(crate) fn read(&mut self, bytes: &[u8]) -> u64 {
        self.unread.extend_from_slice(bytes);
        let mut count = 0;
        loop {
            let head = usize::from(self.has_begun);
            let len = self.unread.get(head..).and_then(<[u8]>::first_chunk);
            let end = len.map(|len| head + u32::from_be_bytes(*len) as usize);
            let Some(end) = end.filter(|end| *end <= self.unread.len()) else {
                return count;
            };
            count += match &self.unread[..end] {
                _ if !self.has_begun => 0,
                [b'E', ..] => 1,
                [b'Q', _, _, _, _, text @ .., 0] => {
                    let statements = text.split(|byte| *byte == b';');
                    statements
                        .filter(|statement| !statement.trim_ascii().is_empty())
                        .count() as u64
                }
                _ => 0,
            };
            self.unread.drain(..end);
            self.has_begun = true;
        }
    }
}
