//! The flags for the log, of the commands that run nodes.

use rookery_base::log::LogFormat;

/// Options of commands that run nodes.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct LogOptions {
    /// How log lines are written, on stderr.
    #[arg(long, value_enum, default_value_t)]
    pub(crate) log_format: LogFormat,
    /// What is logged: a level, or levels by target such as `warn,rookery=debug`. The variable ROOKERY_LOG says it too.
    #[arg(long, value_name = "LEVEL")]
    pub(crate) log_level: Option<String>,
}

impl LogOptions {
    /// The level of the flag, else of the variable, else `default`.
    pub(crate) fn level_or(&self, default: &str) -> String {
        let variable = || std::env::var("ROOKERY_LOG").ok().filter(|level| !level.is_empty());
        self.log_level
            .clone()
            .or_else(variable)
            .unwrap_or_else(|| default.into())
    }
}
