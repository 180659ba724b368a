//! Who gets the next connection. Every statement waits here, under the share of the request that it is made for.

use rookery_base::share::{self, Place, Places, Sizes};

use super::StoreError;

/// The turns at some connections.
pub struct Turns(Places);

/// The turns at a SQLite file.
pub struct SqliteTurns {
    pub(crate) write: Turns,
    pub(crate) read: Turns,
}

impl Turns {
    pub(crate) fn new(connections: u32) -> Self {
        Self(Places::new(Sizes::of_connections(connections as usize)))
    }

    /// Waits until the current payer may use a connection.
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
