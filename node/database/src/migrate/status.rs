//! What a migration is doing, in words: for the log, for `/readyz`, and for the processes that wait for it.

use std::convert::Infallible;
use std::time::Duration;

use parking_lot::Mutex;

/// How often a migration logs what it is doing.
const LOG_EVERY: Duration = Duration::from_secs(5);

/// The progress of a migration. One task writes it, and any may read it.
#[derive(Debug, Default)]
pub struct Status(Mutex<Words>);

#[derive(Debug, Default)]
struct Words {
    migration: String,
    activity: String,
    progress: String,
}

impl Status {
    /// Describes what the migration is doing or waiting for. `None` before a migration has begun.
    pub fn doing(&self) -> Option<String> {
        let words = self.0.lock();
        let parts = [&words.migration, &words.activity, &words.progress].map(String::as_str);
        let parts: Vec<&str> = parts.into_iter().filter(|part| !part.is_empty()).collect();
        (!parts.is_empty()).then(|| parts.join(": "))
    }

    /// Records which migration the next step belongs to. It logs nothing, because most steps are too brief for that.
    pub(super) fn begin_step(&self, number: usize, newest: usize) {
        *self.0.lock() = Words {
            migration: format!("migration {number} of {newest}"),
            ..Words::default()
        };
    }

    /// Logs the start of something that may take long.
    pub(super) fn begin(&self, activity: String) {
        let mut words = self.0.lock();
        (words.activity, words.progress) = (activity, String::new());
        drop(words);
        self.log();
    }

    /// Notes what this process waits for while it has no step of its own, and logs it if it is something new.
    pub(super) fn wait(&self, activity: &str, progress: String) {
        let words = Words {
            migration: String::new(),
            activity: activity.into(),
            progress,
        };
        let before = std::mem::replace(&mut *self.0.lock(), words);
        if before.activity != activity {
            self.log();
        }
    }

    /// Notes how far the activity has come, and returns what was noted before.
    pub(super) fn note(&self, progress: String) -> String {
        std::mem::replace(&mut self.0.lock().progress, progress)
    }

    pub(super) fn log(&self) {
        if let Some(doing) = self.doing() {
            tracing::info!("{doing}");
        }
    }

    pub(super) async fn keep_logging(&self) -> Infallible {
        loop {
            tokio::time::sleep(LOG_EVERY).await;
            self.log();
        }
    }
}
