//! The logging flags of the commands that run nodes.

use rookery_base::log::LogFormat;
use rookery_config::env_file;

/// Options of commands that run nodes.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct LogOptions {
    /// How log lines are written, on stderr.
    #[arg(long, value_enum, default_value_t)]
    pub(crate) log_format: LogFormat,
    /// What is logged: a level, or levels by target such as `warn,rookery=debug`. The variable ROOKERY_LOG also sets it.
    #[arg(long, value_name = "LEVEL")]
    pub(crate) log_level: Option<String>,
}

impl LogOptions {
    /// Returns the log level from `--log-level`, or else from `ROOKERY_LOG`, or else `default`.
    pub(crate) fn level_or(&self, default: &str) -> String {
        let text = std::env::var("ROOKERY_LOG").unwrap_or_default();
        let variable = || Some(env_file::value(&text).to_owned()).filter(|level| !level.is_empty());
        self.log_level
            .clone()
            .or_else(variable)
            .unwrap_or_else(|| default.into())
    }
}
