//! Writes all that is stored of a player as one JSON document. It is sent as it is read, so it takes the memory of one page. If the store
//! fails meanwhile, the connection is broken off.
//!
//! A player's own export has only those of the server's values that they may read. An operator's has all.

use std::collections::BTreeMap;

use axum::body::Body;
use axum::http::header::{CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, stream};
use rookery_base::share::Payer;
use rookery_hosting::modules::readable::Readable;
use rookery_hosting::modules::{Modules, unavailable};
use rookery_protocol::PlayerId;
use rookery_protocol::error::Refusal;
use rookery_store::Store;
use rookery_store::personal::{Listing, STORAGE, listings};
use serde::Deserialize;
use serde_json::json;

use super::Players;

/// Who gets an export.
pub(crate) enum Reader {
    Player,
    Operator,
}

/// The lists of a player's export that are still to be written.
struct Lists {
    store: Store,
    player: PlayerId,
    /// The lists that remain to be exported, in reverse order: the last element is next.
    left: Vec<&'static Listing>,
    cursor: Option<String>,
    /// Whether the list that is being written has a row.
    has_rows: bool,
    /// The modules that say which values to leave out. `None` to leave out nothing.
    modules: Option<Modules>,
    /// What they have said so far, by namespace.
    readable: BTreeMap<String, Readable>,
}

impl Players {
    pub(crate) async fn export(&self, player: PlayerId, reader: Reader) -> Result<Response, Refusal> {
        let row = self.find(player).await?;
        let mut head = json!({
            "player": player,
            "name": row.name,
            "created_at": row.created_at_ms,
            "seen_at": row.seen_at_ms,
            "exported_at": self.context.unix_ms(),
        })
        .to_string();
        // The object goes on.
        head.pop();
        let lists = Lists {
            store: self.store().clone(),
            player,
            left: listings().into_iter().rev().collect(),
            cursor: None,
            has_rows: false,
            modules: matches!(reader, Reader::Player).then(|| self.modules.clone()),
            readable: BTreeMap::new(),
        };
        let text = |text: String| stream::iter([Ok(text)]);
        // The body is read after the handler has returned.
        let payer = Payer::current();
        let document = text(head)
            .chain(stream::try_unfold(lists, move |lists: Lists| {
                payer.clone().run(lists.next())
            }))
            .chain(text("}\n".into()));
        let headers = [
            (CONTENT_TYPE, "application/json".to_owned()),
            (CACHE_CONTROL, "no-store".to_owned()),
            (CONTENT_DISPOSITION, format!("attachment; filename=\"{player}.json\"")),
        ];
        Ok((headers, Body::from_stream(document)).into_response())
    }
}

impl Lists {
    /// Returns the text of the next page.
    async fn next(mut self) -> Result<Option<(String, Self)>, Refusal> {
        let Some(&listing) = self.left.last() else {
            return Ok(None);
        };
        let read = self
            .store
            .personal_page((listing, self.player), self.cursor.as_deref(), u32::MAX);
        let page = read.await.map_err(|error| unavailable(&error))?;
        let page = page.expect("the cursor is the store's");
        let mut text = String::new();
        if self.cursor.is_none() {
            (text, self.has_rows) = (format!(",\n\"{}\":[", listing.name), false);
        }
        for row in &page.rows {
            if listing.name != STORAGE.name || self.shows_value(row).await? {
                text += if std::mem::replace(&mut self.has_rows, true) {
                    ",\n"
                } else {
                    ""
                };
                text += row;
            }
        }
        self.cursor = page.cursor;
        if self.cursor.is_none() {
            text.push(']');
            self.left.pop();
        }
        Ok(Some((text, self)))
    }

    async fn shows_value(&mut self, row: &str) -> Result<bool, Refusal> {
        #[derive(Deserialize)]
        struct Place {
            module: String,
            collection: String,
        }
        let Some(modules) = &self.modules else { return Ok(true) };
        let Place { module, collection } = serde_json::from_str(row).expect("the store has written the row");
        // What the player has stored has no namespace.
        if module.is_empty() {
            return Ok(true);
        }
        if !self.readable.contains_key(&module) {
            self.readable
                .insert(module.clone(), modules.readable_in(&module).await?);
        }
        Ok(self.readable[&module].has(&collection))
    }
}
