//! The file in which [`Connect::keep`](crate::Connect::keep) stores a guest and an account with a password or a provider, which
//! several processes may share.
//!
//! A refresh token works once, and the server revokes the whole sign-in when it sees one again. So the file is read under a lock before
//! each renewal, and the result is written before the lock is released.

use std::fs::TryLockError;
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rookery_protocol::ErrorCode;
use serde::{Deserialize, Serialize};
use tempfile::{Builder, TempPath};
use tokio::fs;
use tokio::time::Instant;

use crate::account::Account;
use crate::error::Error;

/// How long to wait for the account file's lock before going on without it, since a frozen process keeps its lock. That is safe because the
/// server accepts the same refresh token twice within 30 s.
const LOCK_WITHIN: Duration = Duration::from_secs(10);
const LOCK_EVERY: Duration = Duration::from_millis(20);

/// Each former guest costs a call whenever the server does not know the stored one, as after each start of `rookery dev`.
const FORMER_MAX: usize = 3;

/// What a file holds. A guest's tokens are the only way to their account, so no other sign-in takes their place.
#[derive(PartialEq, Serialize, Deserialize)]
struct Stored {
    /// The account with a password or a provider, or else the guest.
    #[serde(flatten)]
    first: Account,
    /// The guest, if `first` is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    aside: Option<Account>,
    /// The guests before this one, whom the server did not know. It may have run on the wrong database, and know them again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    former: Vec<Account>,
}

/// The account's file, with its lock.
pub(crate) struct AccountFile {
    path: PathBuf,
    /// What the file had when it was opened.
    stored: Option<Stored>,
    _lock: std::fs::File,
}

impl AccountFile {
    /// Waits for the lock, and reads the account. Fails if the file holds anything else, so that such a file is not overwritten.
    pub(crate) async fn open(path: &Path) -> Result<Self, Error> {
        let opening = async {
            let _lock = lock(path).await?;
            let (path, stored) = (path.to_owned(), read(path).await?);
            Ok(Self { path, stored, _lock })
        };
        opening.await.map_err(|error| failure(path, &error))
    }

    /// Returns the stored sign-ins: first the one with a password or a provider, then the guest.
    pub(crate) fn accounts(&self) -> impl Iterator<Item = &Account> {
        self.stored.iter().flat_map(Stored::accounts)
    }

    pub(crate) fn guest(&self) -> Option<&Account> {
        self.accounts().find(|kept| kept.guest.is_some())
    }

    /// Returns the stored guest, and then the former ones.
    pub(crate) fn guests(&self) -> impl Iterator<Item = &Account> {
        let former = self.stored.iter().flat_map(|stored| &stored.former);
        self.guest().into_iter().chain(former)
    }

    /// Stores a sign-in in the place of the same player's, and of the other one of its kind. Such a guest becomes a former one.
    pub(crate) async fn put(&self, account: &Account) -> Result<(), Error> {
        let is_other = |kept: &&Account| kept.player != account.player;
        let (other_kind, displaced): (Vec<_>, Vec<_>) =
            (self.accounts().filter(is_other)).partition(|kept| kept.guest.is_some() != account.guest.is_some());
        let former = self.stored.iter().flat_map(|stored| &stored.former);
        let mut former: Vec<_> = former.filter(is_other).cloned().collect();
        if let Some(gone) = displaced.into_iter().find(|kept| kept.guest.is_some()) {
            // The oldest are the likeliest to have played for long.
            former.truncate(FORMER_MAX - 1);
            former.push(gone.clone());
        }
        let mut accounts: Vec<_> = other_kind.into_iter().chain([account]).cloned().collect();
        accounts.sort_by_key(|account| account.guest.is_some());
        self.replace(accounts, former).await
    }

    /// Removes a player's sign-in. The file goes with the last one.
    pub(crate) async fn remove(&self, player: &str) -> Result<(), Error> {
        let accounts = self.accounts().filter(|kept| kept.player != player).cloned();
        let former = self.stored.iter().flat_map(|stored| stored.former.clone());
        self.replace(accounts.collect(), former.collect()).await
    }

    /// Rereads the guest from the file.
    pub(crate) async fn read_guest_again(&self) -> Result<Option<Account>, Error> {
        let stored = read(&self.path).await.map_err(|error| failure(&self.path, &error))?;
        let mut accounts = stored.iter().flat_map(Stored::accounts);
        Ok(accounts.find(|kept| kept.guest.is_some()).cloned())
    }

    /// Replaces the file atomically, so a crash leaves the old or the new one. Does nothing if the file changed since it was opened.
    async fn replace(&self, accounts: Vec<Account>, former: Vec<Account>) -> Result<(), Error> {
        let mut accounts = accounts.into_iter();
        let (first, aside) = (accounts.next(), accounts.next());
        let writing = async {
            let Some(first) = first else {
                if self.stored.is_some() && self.is_unchanged().await? {
                    fs::remove_file(&self.path).await?;
                }
                return Ok(());
            };
            let draft = tokio::task::spawn_blocking({
                let (path, json) = (self.path.clone(), serde_json::to_vec(&Stored { first, aside, former })?);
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

    /// Returns whether the file still holds what it had when it was opened. The lock does not guarantee that: any process goes on without
    /// it after waiting too long.
    async fn is_unchanged(&self) -> io::Result<bool> {
        Ok(read(&self.path).await? == self.stored)
    }

    /// Returns the stored sign-in of this player.
    pub(crate) fn account_of(&self, player: &str) -> Option<&Account> {
        self.accounts().find(|account| account.player == player)
    }
}

impl Stored {
    fn accounts(&self) -> impl Iterator<Item = &Account> {
        std::iter::once(&self.first).chain(&self.aside)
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

async fn read(path: &Path) -> io::Result<Option<Stored>> {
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
