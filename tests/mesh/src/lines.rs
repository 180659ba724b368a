//! Captures a child process's output, line by line.

use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::os::unix::fs::FileExt;
use std::process::Stdio;

/// The captured lines of one output stream of a process. They go to a file instead of a pipe, so a test that has seen a process act also
/// finds everything that it wrote before.
#[derive(Debug)]
pub struct Lines(File);

impl Default for Lines {
    fn default() -> Self {
        Self(tempfile::tempfile().expect("a temporary file can be made"))
    }
}

impl Lines {
    /// Returns the handle to give a child process as its output stream.
    pub fn stream(&self) -> Stdio {
        self.0.try_clone().expect("a file can be shared").into()
    }

    pub fn find_map<T>(&self, look: impl Fn(&str) -> Option<T>) -> Option<T> {
        self.text().lines().find_map(look)
    }

    /// Returns all complete lines so far, without the final newline.
    pub fn text(&self) -> String {
        let mut bytes = vec![0; self.0.metadata().expect("the file is open").len() as usize];
        self.0.read_exact_at(&mut bytes, 0).expect("the file only grows");
        bytes.truncate(bytes.iter().rposition(|byte| *byte == b'\n').unwrap_or(0));
        String::from_utf8_lossy(&bytes).into_owned()
    }

    /// Prints the last `count` lines, each prefixed with `name`.
    pub fn print_last(&self, count: usize, name: &str) {
        let text = self.text();
        for line in text.lines().skip(text.lines().count().saturating_sub(count)) {
            eprintln!("{name} | {line}");
        }
    }
}

/// Calls `take` with each line read from `from`, on a separate thread, until the stream closes.
pub(crate) fn each_line(from: impl Read + Send + 'static, mut take: impl FnMut(String) + Send + 'static) {
    std::thread::spawn(move || {
        let mut from = BufReader::new(from);
        let mut line = Vec::new();
        while from.read_until(b'\n', &mut line).is_ok_and(|len| len > 0) {
            take(String::from_utf8_lossy(&line).trim_end().to_owned());
            line.clear();
        }
    });
}
