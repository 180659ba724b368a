//! HTTP requests, made one after the other over a kept connection while a run is prepared.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context, bail};

use super::swarm::Target;
use super::tls;

/// The largest expected response.
const ANSWER_BYTES_MAX: usize = 64 * 1024;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

/// A kept connection to a server.
pub(crate) struct Http {
    host: String,
    stream: BufReader<Box<dyn Stream>>,
}

/// A connection with or without TLS.
trait Stream: Read + Write {}

impl<S: Read + Write> Stream for S {}

impl Http {
    pub(crate) fn connect(target: &Target) -> anyhow::Result<Self> {
        let stream = TcpStream::connect(target.addr).with_context(|| format!("no server at {}", target.host))?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(ANSWER_TIMEOUT))?;
        let stream: Box<dyn Stream> = match &target.tls {
            Some(name) => Box::new(rustls::StreamOwned::new(tls::connection(name)?, stream)),
            None => Box::new(stream),
        };
        Ok(Self {
            host: target.host.clone(),
            stream: BufReader::new(stream),
        })
    }

    /// Posts JSON and returns the status and the body of the response.
    pub(crate) fn post(&mut self, path: &str, json: &str) -> anyhow::Result<(u16, Vec<u8>)> {
        let request = format!(
            "POST {path} HTTP/1.1\r\nHost: {}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{json}",
            self.host,
            json.len()
        );
        self.stream
            .get_mut()
            .write_all(request.as_bytes())
            .map_err(tls::explain)?;
        read_answer(&mut self.stream)
    }
}

/// Reads one HTTP response with a Content-Length. The servers under test send no other kind here.
fn read_answer(reader: &mut impl BufRead) -> anyhow::Result<(u16, Vec<u8>)> {
    let mut line = String::new();
    reader.read_line(&mut line).context("no answer")?;
    let status = line.split(' ').nth(1).and_then(|code| code.parse().ok());
    let status = status.with_context(|| format!("not an HTTP answer: {line:?}"))?;
    let mut length = 0;
    loop {
        line.clear();
        if reader.read_line(&mut line)? == 0 {
            bail!("the answer ends in its head");
        }
        let Some((name, value)) = line.split_once(':') else {
            break;
        };
        if name.eq_ignore_ascii_case("content-length") {
            length = value.trim().parse().context("a bad Content-Length")?;
        }
    }
    if length > ANSWER_BYTES_MAX {
        bail!("an answer of {length} bytes");
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body)?;
    Ok((status, body))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_read_one_after_the_other() {
        let mut bytes = &b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\nx: y\r\n\r\nokHTTP/1.1 429 Too Many\r\nContent-Length: 0\r\n\r\n"[..];
        assert_eq!(read_answer(&mut bytes).unwrap(), (200, b"ok".to_vec()));
        assert_eq!(read_answer(&mut bytes).unwrap(), (429, Vec::new()));
        assert!(read_answer(&mut bytes).is_err());
        assert!(read_answer(&mut &b"HTTP/1.1 200 OK\r\ncontent-length: 99999999\r\n\r\n"[..]).is_err());
        assert!(read_answer(&mut &b"SSH-2.0\r\n"[..]).is_err());
    }
}
