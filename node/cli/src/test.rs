//! Defines the `rookery test` command.

use std::path::PathBuf;
use std::process::ExitCode;

use rookery_tools::console::say;
use rookery_tools::script;

/// Run the tests of match logic in TypeScript or JavaScript, in the engine that nodes use. Needs no node.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  rookery test match.test.ts")]
pub(super) struct Test {
    /// A file, or a directory with files *.test.ts.
    #[arg(default_value = ".")]
    path: PathBuf,
}

impl Test {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        script::test(&self.path, |line| say(line)).map(|()| ExitCode::SUCCESS)
    }
}
