//! The commands `rookery match create` and `rookery match signal`.

use std::process::ExitCode;

use clap::Args;
use rookery_admin::ops::view::{CreateMatchRequest, CreatedMatch, SignalRequest};
use rookery_tools::console::say;
use rookery_tools::operator::{OpsOptions, pretty, segment};
use serde_json::Value;
use serde_json::value::RawValue;

/// Create a match and print its id. This works even for a module whose matches clients may not create.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery match create duel --name final --params '{\"rounds\":5}'")]
pub(super) struct Create {
    /// The module, as NAME or NAME@DIGEST.
    module: String,
    /// The parameters for the match's `start`: JSON, or base64 for a binary module.
    #[arg(long, value_parser = read_data, allow_negative_numbers = true)]
    params: Option<Box<RawValue>>,
    /// A name by which players can join it.
    #[arg(long)]
    name: Option<String>,
    /// Keep it out of players' lists and of quick play.
    #[arg(long)]
    private: bool,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Create {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let request = CreateMatchRequest {
            module: self.module,
            params: self.params,
            name: self.name,
            private: self.private,
        };
        let created: CreatedMatch = self.ops.client()?.post("/v1/matches", request)?;
        say(if self.ops.json {
            pretty(&created)
        } else {
            created.id.to_string()
        });
        Ok(ExitCode::SUCCESS)
    }
}

/// Send a match the signal `operator`, and wait until its logic has handled it.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery match signal village/square '{\"weather\":\"rain\"}'")]
pub(super) struct Signal {
    /// The match's id or name.
    #[arg(value_name = "ID")]
    target: String,
    /// The signal's data, as JSON. Plain words are sent as a string.
    #[arg(value_parser = read_data, allow_negative_numbers = true)]
    data: Box<RawValue>,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Signal {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let path = format!("/v1/matches/{}/signal", segment(&self.target));
        let answer: Value = self.ops.client()?.post(&path, SignalRequest { data: self.data })?;
        say(if self.ops.json {
            pretty(&answer)
        } else {
            format!("{} got the signal", self.target)
        });
        Ok(ExitCode::SUCCESS)
    }
}

/// Parses a command-line argument as JSON, or else takes it as a plain string. Invalid text that starts like JSON is an error, since a
/// shell has most likely removed its quotes.
pub(crate) fn read_data(text: &str) -> Result<Box<RawValue>, String> {
    let trimmed = text.trim_start_matches('\u{feff}').trim();
    match serde_json::from_str(trimmed) {
        Ok(json) => Ok(json),
        Err(error) if trimmed.starts_with(['{', '[', '"']) => Err(format!("it is not JSON: {error}")),
        Err(_) => serde_json::value::to_raw_value(text).map_err(|error| error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn data_is_json_or_words_and_broken_json_is_refused() {
        let read = |text| super::read_data(text).map(|json| json.get().to_owned());
        assert_eq!(read(" {\"a\": 1}\r\n").unwrap(), "{\"a\": 1}");
        assert_eq!(read("last \"round\"").unwrap(), r#""last \"round\"""#);
        assert!(read("{a:1}").unwrap_err().starts_with("it is not JSON"));
    }
}
