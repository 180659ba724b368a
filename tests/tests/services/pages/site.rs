//! A page on an author's disk, and a client that asks for it as a browser does.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use rookery_tests::harness::{NodeProcess, rookery_binary};
use serde_json::Value;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::process::Command;

/// The request header that a browser sends when it opens a document.
pub(super) const OPENS: &str = "accept: text/html";

pub(super) struct Site(TempDir);

impl Site {
    pub(super) fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    pub(super) fn page(&self) -> PathBuf {
        self.0.path().join("page")
    }

    pub(super) fn write(&self, file: &str, content: impl AsRef<[u8]>) {
        let path = self.0.path().join(file);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }

    /// Replaces the page by one whose files all have `version` as their content.
    pub(super) fn write_version(&self, version: usize) {
        let (_, version) = (std::fs::remove_dir_all(self.page()), version.to_string());
        for file in files_of(&version).into_iter().chain(["/index.html".into()]) {
            self.write(&format!("page{file}"), &version);
        }
    }

    pub(super) fn command(&self, node: &NodeProcess, options: &str) -> Command {
        let mut command = Command::new(rookery_binary());
        command.args(["deploy", "--json", "--ops", &format!("http://{}", node.ops_address())]);
        command
            .args(options.split(' '))
            .current_dir(self.0.path())
            .kill_on_drop(true);
        command
    }

    pub(super) async fn deploy(&self, node: &NodeProcess, options: &str) -> Value {
        let output = self.command(node, options).output().await.unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        serde_json::from_slice(&output.stdout).unwrap()
    }
}

/// Returns the files that a version of the page loads: two hashed names in the styles of `rookery build` and Vite, and one name that never
/// changes.
pub(super) fn files_of(version: &str) -> [String; 3] {
    [
        format!("/main-a{version:0>15}.immutable.js"),
        format!("/assets/index-Bx_{version:0>5}.js"),
        "/level.json".into(),
    ]
}

#[derive(Debug)]
pub(super) struct Answer {
    pub(super) status: u16,
    head: String,
    pub(super) body: Vec<u8>,
}

impl Answer {
    pub(super) fn header(&self, name: &str) -> &str {
        let value = self
            .head
            .lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
        value.unwrap_or_default()
    }

    pub(super) fn said(&self) -> (u16, &str) {
        (self.status, std::str::from_utf8(&self.body).unwrap())
    }

    /// Returns the `cookie` header that a browser would send after this response.
    pub(super) fn cookie(&self) -> String {
        format!("cookie: {}", self.header("set-cookie").split(';').next().unwrap())
    }
}

pub(super) async fn get(node: &NodeProcess, path: &str, header: &str) -> Answer {
    try_get(node.client_address(), path, header).await.unwrap()
}

/// Sends a GET request with the path unchanged. An HTTP library would normalise it.
pub(super) async fn try_get(address: SocketAddr, path: &str, header: &str) -> io::Result<Answer> {
    let (mut stream, mut bytes) = (TcpStream::connect(address).await?, Vec::new());
    let request = format!("GET {path} HTTP/1.1\r\nhost: game\r\nconnection: close\r\n{header}");
    stream
        .write_all(format!("{}\r\n\r\n", request.trim_end()).as_bytes())
        .await?;
    stream.read_to_end(&mut bytes).await?;
    let end = bytes.windows(4).position(|four| four == b"\r\n\r\n");
    let body = bytes.split_off(end.ok_or(io::ErrorKind::UnexpectedEof)? + 4);
    let head = String::from_utf8(bytes).unwrap();
    let answer = Answer {
        status: head[9..12].parse().unwrap(),
        head,
        body,
    };
    let is_whole = answer.header("content-length").parse().unwrap_or(0) == answer.body.len();
    is_whole.then_some(answer).ok_or(io::ErrorKind::UnexpectedEof.into())
}
