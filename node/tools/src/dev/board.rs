//! What `rookery dev` has to say about a project, for the terminal and for its view.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use rookery_protocol::Digest;
use serde::Serialize;
use serde_json::Value;

use crate::console::say;
use crate::script::site::Site;

/// Lines that the view shows.
const LINES_MAX: usize = 100;

/// A line that is one of the last so many is counted, and not shown again: a tick may throw twenty times a second.
const REPEATS_WITHIN: usize = 3;

pub(super) type SharedBoard = Arc<Mutex<Board>>;

#[derive(Debug, Default, Serialize)]
pub(super) struct Board {
    /// For each source, the version that was published last.
    pub(super) modules: Vec<Option<Module>>,
    /// Why each module, and then the page, is not as the files say.
    pub(super) faults: Vec<Option<String>>,
    /// Changes when the page is to be loaded again.
    pub(super) page: u32,
    #[serde(skip)]
    pub(super) site: Option<Arc<Site>>,
    lines: VecDeque<Line>,
}

#[derive(Debug, Clone, Serialize)]
pub(super) struct Module {
    pub(super) name: String,
    pub(super) digest: Digest,
    pub(super) tick_hz: u32,
}

#[derive(Debug, Serialize)]
struct Line {
    text: String,
    is_error: bool,
    count: u64,
}

impl Board {
    /// Makes room for so many modules.
    pub(super) fn expect(&mut self, modules: usize) {
        (self.modules, self.faults) = (vec![None; modules], vec![None; modules + 1]);
    }

    /// The names of the modules that are published.
    pub(super) fn names(&self) -> Vec<String> {
        self.modules
            .iter()
            .flatten()
            .map(|module| module.name.clone())
            .collect()
    }

    pub(super) fn tell(&mut self, text: String, is_error: bool) {
        let mut errors = self
            .lines
            .iter_mut()
            .rev()
            .take(REPEATS_WITHIN)
            .take_while(|line| line.is_error);
        if let Some(line) = errors.find(|line| line.text == text) {
            line.count += 1;
            return;
        }
        say(&text);
        if self.lines.len() == LINES_MAX {
            self.lines.pop_front();
        }
        self.lines.push_back(Line {
            text,
            is_error,
            count: 1,
        });
    }

    /// Takes a line of a node's log.
    pub(super) fn hear(&mut self, node: &str, line: &str) {
        let Ok(Value::Object(mut fields)) = serde_json::from_str(line) else {
            return self.tell(format!("{node}: {line}"), true);
        };
        let mut take = |name: &str| {
            fields
                .remove(name)
                .as_ref()
                .and_then(Value::as_str)
                .unwrap_or_default()
                .to_owned()
        };
        let [_, frames, level, target, message, call, said, why] = [
            "timestamp",
            "backtrace",
            "level",
            "target",
            "message",
            "call",
            "said",
            "why",
        ]
        .map(&mut take);
        if target == "module" {
            self.tell(message.replace("\\n    at ", "\n    at "), level == "ERROR");
        } else if call.is_empty() {
            let fields: String = fields.iter().map(|(name, value)| format!(" {name}={value}")).collect();
            self.tell(
                format!("{node}: {message}{fields} {said}{why}").trim_end().into(),
                level == "ERROR",
            );
        } else if !why.is_empty() {
            self.tell(format!("`{call}` failed, and the match is over: {why}"), true);
        } else if !said.starts_with("uncaught ") && !said.starts_with("panicked at ") {
            // Otherwise it has thrown, and the line before says where.
            let frames = frames.split(" < ").filter(|frame| !frame.is_empty());
            let frames: String = frames.map(|frame| format!("\n    at {frame}")).collect();
            self.tell(format!("`{call}` was undone: {said}{frames}"), true);
        }
    }
}
