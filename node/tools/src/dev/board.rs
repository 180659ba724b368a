//! Collects the status and messages of a `rookery dev` project, for the terminal and for the development view in the browser.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use rookery_config::PageHeaders;
use rookery_protocol::Digest;
use rookery_protocol::trouble::TroubleKind;
use serde::Serialize;
use serde_json::{Map, Value};

use crate::console::say;
use crate::script::site::Site;

/// The maximum number of log lines that the development view shows.
const LINES_MAX: usize = 100;

/// An error that repeats one of this many latest lines is only counted, and not shown again. A tick may throw twenty times a second.
const REPEATS_WITHIN: usize = 3;

/// Node warnings that are not shown, because the same problem is also reported as a match's error (trouble), as it is for failed calls.
const TOLD_OTHERWISE: [&str; 2] = ["a match was not created", "a match was not upgraded"];

pub(super) type SharedBoard = Arc<Mutex<Board>>;

#[derive(Debug, Default, Serialize)]
pub(super) struct Board {
    /// For each module source, the version that was published last.
    pub(super) modules: Vec<Option<Module>>,
    /// The current error, if any, that keeps the files on disk from being live: one entry for each module, then one for the page, and last
    /// one for the configuration.
    pub(super) faults: Vec<Option<String>>,
    /// A random value that changes whenever the browser should reload the game's page.
    pub(super) page: u32,
    #[serde(skip)]
    pub(super) site: Option<Arc<Site>>,
    /// The headers that the game's settings add to its page.
    #[serde(skip)]
    pub(super) headers: PageHeaders,
    lines: VecDeque<Line>,
    /// The most recent example messages of matches' errors and warnings, kept so that the same text is not shown twice.
    #[serde(skip)]
    examples: VecDeque<String>,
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
    /// Resets the lists of modules and errors, with a slot for each of this many modules.
    pub(super) fn expect(&mut self, modules: usize) {
        (self.modules, self.faults) = (vec![None; modules], vec![None; modules + 2]);
    }

    /// Shows the error with which the nodes rejected the configuration, or clears it if `fault` is `None`.
    pub(super) fn show_settings(&mut self, fault: Option<String>) {
        self.faults.pop();
        self.faults.push(fault.inspect(|fault| say(fault)));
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

    /// Parses a line of a node's log, and shows it unless the same problem is reported in another way.
    pub(super) fn hear(&mut self, node: &str, line: &str) {
        let Ok(Value::Object(mut fields)) = serde_json::from_str(line) else {
            return self.tell(format!("{node}: {line}"), true);
        };
        let [_, level, target, message] =
            ["timestamp", "level", "target", "message"].map(|name| take(&mut fields, name));
        if target == "trouble" {
            self.hear_trouble(fields);
        } else if target == "module" {
            let text = message.replace("\\n    at ", "\n    at ");
            // What a match throws comes next as trouble, and other trouble comes before its line.
            let is_trouble =
                level == "ERROR" && is_thrown(&text) && text.contains(" at ") && !fields.contains_key("function")
                    || self.examples.contains(&text);
            if !is_trouble {
                self.tell(text, level == "ERROR");
            }
        } else if message == "a function failed" {
            let [call, said, frames] = ["call", "said", "backtrace"].map(|name| take(&mut fields, name));
            // If it has thrown, the line before says where.
            if !is_thrown(&said) {
                let frames = frames.split(" < ").filter(|frame| !frame.is_empty());
                let frames: String = frames.map(|frame| format!("\n    at {frame}")).collect();
                self.tell(format!("`{call}` was undone: {said}{frames}"), true);
            }
        } else if !fields.contains_key("call") && !TOLD_OTHERWISE.contains(&&*message) {
            let [_, said, why] = ["backtrace", "said", "why"].map(|name| take(&mut fields, name));
            let fields: String = fields.iter().map(|(name, value)| format!(" {name}={value}")).collect();
            self.tell(
                format!("{node}: {message}{fields} {said}{why}").trim_end().into(),
                level == "ERROR",
            );
        }
    }

    /// Shows the example message of a match's error or warning. Also prints its count when that reaches 10, 100 and so on.
    fn hear_trouble(&mut self, mut fields: Map<String, Value>) {
        let [kind, place, example] = ["kind", "place", "example"].map(|name| take(&mut fields, name));
        if kind == TroubleKind::UpgradeFailed.as_str() {
            // The answer to the upgrade has said it, or the line of the rollback will.
            return;
        }
        let example = example.replace(|sign: char| sign.is_control() && sign != '\n', " ");
        self.examples.truncate(LINES_MAX);
        self.examples.push_front(example.clone());
        // Here later examples are shown too.
        self.tell(
            example.split(". This is logged once").next().unwrap_or_default().into(),
            true,
        );
        let count = fields.get("count").and_then(Value::as_u64).unwrap_or(0);
        if count >= 10 && fields.get("has_grown") == Some(&Value::Bool(true)) {
            let at = if place.is_empty() { "" } else { " at " };
            say(format!("a match has had {count} × {kind}{at}{place} so far"));
        }
    }
}

fn is_thrown(text: &str) -> bool {
    text.starts_with("uncaught ") || text.starts_with("panicked at ")
}

fn take(fields: &mut Map<String, Value>, name: &str) -> String {
    match fields.remove(name) {
        Some(Value::String(text)) => text,
        _ => String::new(),
    }
}
