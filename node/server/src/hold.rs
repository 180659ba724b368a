//! Lets `rookery dev` keep players waiting until it has published their modules.
//!
//! The hold is a file in the data directory, so it reaches a node in another process. Connections wait in the listener's backlog.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rookery_config::Config;

const FILE: &str = "players-wait";

const CHECK_EVERY: Duration = Duration::from_millis(10);

/// A guard: until it is dropped, a node that starts in this data directory with the playground enabled accepts no clients.
#[derive(Debug)]
pub struct PlayerHold(PathBuf);

impl PlayerHold {
    /// Creates the hold file in `data_dir`, which keeps players waiting until the result is dropped.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn new(data_dir: &Path) -> io::Result<Self> {
        let file = data_dir.join(FILE);
        std::fs::create_dir_all(data_dir)?;
        std::fs::write(&file, "")?;
        Ok(Self(file))
    }
}

impl Drop for PlayerHold {
    fn drop(&mut self) {
        // The directory is gone already if the command is ending.
        let _ = std::fs::remove_file(&self.0);
    }
}

pub(crate) async fn released(config: &Config) {
    while config.node.playground && config.node.data_dir.join(FILE).exists() {
        tokio::time::sleep(CHECK_EVERY).await;
    }
}
