//! Decides who gets the next database connection. Every statement waits here, under the quota of the player whose request it serves.

use rookery_base::share::{self, Place, Places, Sizes};

use super::StoreError;

/// A fair queue for a set of database connections.
pub struct Turns(Places);

/// The fair queues for a SQLite file's read connections and its write connection.
pub struct SqliteTurns {
    pub(crate) write: Turns,
    pub(crate) read: Turns,
}

impl Turns {
    pub(crate) fn new(connections: u32) -> Self {
        Self(Places::new(Sizes::of_connections(connections as usize)))
    }

    /// Waits in the fair queue until the current request may use a connection.
    pub(crate) async fn take(&self) -> Result<Place, StoreError> {
        let place = self.0.take().await;
        share::proceed().map_err(|_| StoreError::Busy)?;
        Ok(place)
    }
}

impl SqliteTurns {
    pub(crate) fn new(readers: u32) -> Self {
        Self {
            write: Turns::new(1),
            read: Turns::new(readers),
        }
    }
}
