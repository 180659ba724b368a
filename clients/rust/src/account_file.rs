//! The file in which [`Connect::keep`](crate::Connect::keep) stores an account, which several processes may share.
//!
//! A refresh token works once, and the server revokes the whole sign-in when it sees one again. So the file is read under a lock before
//! each renewal, and the result is written before the lock is released.

use std::fs::TryLockError;
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rookery_protocol::ErrorCode;
use tempfile::{Builder, TempPath};
use tokio::fs;
use tokio::time::Instant;

use crate::account::Account;
use crate::error::Error;

/// How long to wait for the account file's lock before going on without it, since a frozen process keeps its lock. That is safe because the
/// server accepts the same refresh token twice within 30 s.
const LOCK_WITHIN: Duration = Duration::from_secs(10);
const LOCK_EVERY: Duration = Duration::from_millis(20);

/// The account's file, with its lock.
pub(crate) struct AccountFile {
    path: PathBuf,
    /// The account that the file had when it was opened.
    pub(crate) account: Option<Account>,
    _lock: std::fs::File,
}

impl AccountFile {
    /// Waits for the lock, and reads the account. Fails if the file holds anything else, so that such a file is not overwritten.
    pub(crate) async fn open(path: &Path) -> Result<Self, Error> {
        let opening = async {
            let _lock = lock(path).await?;
            let (path, account) = (path.to_owned(), read(path).await?);
            Ok(Self { path, account, _lock })
        };
        opening.await.map_err(|error| failure(path, &error))
    }

    /// Replaces the file atomically, so a crash leaves the old or the new account. Does nothing if the file changed since it was opened.
    pub(crate) async fn write(&self, account: &Account) -> Result<(), Error> {
        let writing = async {
            let draft = tokio::task::spawn_blocking({
                let (path, json) = (self.path.clone(), serde_json::to_vec(account)?);
                move || draft_beside(&path, &json)
            });
            let mut draft = draft.await??;
            if self.is_unchanged().await? {
                fs::rename(&draft, &self.path).await?;
                draft.disable_cleanup(true);
            }
            Ok(())
        };
        writing.await.map_err(|error| failure(&self.path, &error))
    }

    /// Removes the file, unless it has changed since it was opened.
    pub(crate) async fn remove(&self) -> Result<(), Error> {
        let removed = match self.is_unchanged().await {
            Ok(true) => fs::remove_file(&self.path).await,
            other => other.map(drop),
        };
        match removed {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(failure(&self.path, &error)),
            _ => Ok(()),
        }
    }

    /// Rereads the account from the file.
    pub(crate) async fn read_again(&self) -> Result<Option<Account>, Error> {
        read(&self.path).await.map_err(|error| failure(&self.path, &error))
    }

    /// Returns whether the file still holds the account that it had when it was opened. The lock does not guarantee that: any process goes
    /// on without it after waiting too long.
    async fn is_unchanged(&self) -> io::Result<bool> {
        Ok(read(&self.path).await? == self.account)
    }

    /// Returns the stored account if it is this player's.
    pub(crate) fn account_of(&self, player: &str) -> Option<&Account> {
        self.account.as_ref().filter(|account| account.player == player)
    }
}

/// Locks a separate file next to the account file, because the account file itself is replaced on each write.
async fn lock(path: &Path) -> io::Result<std::fs::File> {
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder).await?;
    }
    let mut options = fs::OpenOptions::new();
    let opening = options.write(true).create(true).open(path.with_added_extension("lock"));
    let file = opening.await?.into_std().await;
    let last_at = Instant::now() + LOCK_WITHIN;
    // On a file system without locks, the client goes on without one.
    while matches!(file.try_lock(), Err(TryLockError::WouldBlock)) && Instant::now() < last_at {
        tokio::time::sleep(LOCK_EVERY).await;
    }
    Ok(file)
}

async fn read(path: &Path) -> io::Result<Option<Account>> {
    let text = match fs::read_to_string(path).await {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        text => text?,
    };
    match text.trim_start_matches('\u{feff}').trim() {
        "" => Ok(None),
        // The parser's own message may quote a token.
        json => serde_json::from_str(json).map_err(|_| io::Error::other("it has something other than an account")),
    }
}

/// Writes a temporary file that only its owner may read. It blocks.
fn draft_beside(path: &Path, content: &[u8]) -> io::Result<TempPath> {
    let (folder, name) = (
        path.parent().unwrap_or(Path::new(".")),
        path.file_name().unwrap_or_default(),
    );
    let mut draft = Builder::new().prefix(name).suffix(".new").tempfile_in(folder)?;
    draft.write_all(content)?;
    draft.as_file().sync_all()?;
    Ok(draft.into_temp_path())
}

fn failure(path: &Path, error: &io::Error) -> Error {
    let message = format!("the account cannot be kept in {}: {error}", path.display());
    Error::new(ErrorCode::Internal, message)
}
