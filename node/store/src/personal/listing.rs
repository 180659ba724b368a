//! Reads a player's rows of one table as JSON objects, page by page. Stored JSON is passed on as it was written.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use rookery_protocol::client::JsonText;
use serde_json::Value;

use crate::cursor::{self, BadCursor, Page};
use crate::sql::{Arg, Row, Sql, args};
use crate::{Store, StoreError};

/// Describes one list in the export of a player's data, and the query that reads it page by page.
pub struct Listing {
    /// The list's name in the exported document.
    pub name: &'static str,
    /// The maximum number of rows in a page. It is small for lists whose rows can be large.
    pub page_len_max: u32,
    /// The query for one page. Its arguments are the player, the limit, and the key after which the page begins.
    pub(super) sql: Sql,
    /// The columns by which rows are ordered and paginated.
    pub(super) key: &'static [Column],
    pub(super) others: &'static [Column],
}

/// A column of an exported list. Its name is the same in the SQL statement and in the JSON object. Null values are omitted from the object.
#[derive(Clone, Copy)]
pub(super) enum Column {
    Text(&'static str),
    /// A text column that is used only to order the rows, and is not exported.
    Secret(&'static str),
    Number(&'static str),
    /// A numeric column by which the rows are sorted in descending order.
    Newest(&'static str),
    Json(&'static str),
    /// A binary column. It is exported as JSON if it is valid JSON, and otherwise in base64, with `_base64` appended to its name.
    Payload(&'static str),
}

#[boxed]
impl Store {
    /// A page of a player's rows. It has a cursor unless it is empty: a short page need not be the last.
    pub async fn personal_page(
        &self,
        (listing, player): (&Listing, PlayerId),
        after: Option<&str>,
        limit: u32,
    ) -> Result<Result<Page<String>, BadCursor>, StoreError> {
        let Ok(key) = cursor::read(after, listing.key.iter().map(|column| column.first()).collect()) else {
            return Ok(Err(BadCursor));
        };
        let args = [args![player.to_string(), limit.min(listing.page_len_max)], key].concat();
        let rows = self.read("read_personal", &listing.sql, args).await?;
        let mut cursor = None;
        if let Some(last) = rows.last() {
            let key: Result<Vec<Value>, _> = listing.key.iter().map(|column| column.key(last)).collect();
            cursor = Some(cursor::write(&key?));
        }
        let object = |row: &Row| {
            let mut fields = Vec::new();
            for column in listing.key.iter().chain(listing.others) {
                fields.extend(column.field(row)?);
            }
            Ok(format!("{{{}}}", fields.join(",")))
        };
        let rows = rows.iter().map(object).collect::<Result<_, StoreError>>()?;
        Ok(Ok(Page { rows, cursor }))
    }
}

impl Column {
    /// Returns a value for this key column that sorts before every row, from which the first page starts.
    fn first(self) -> Arg {
        match self {
            Self::Number(_) => i64::MIN.into(),
            Self::Newest(_) => i64::MAX.into(),
            Self::Text(_) | Self::Secret(_) | Self::Json(_) | Self::Payload(_) => "".into(),
        }
    }

    fn key(self, row: &Row) -> Result<Value, StoreError> {
        Ok(match self {
            Self::Number(name) | Self::Newest(name) => row.get::<i64>(name)?.into(),
            Self::Text(name) | Self::Secret(name) | Self::Json(name) | Self::Payload(name) => {
                row.get::<String>(name)?.into()
            }
        })
    }

    fn field(self, row: &Row) -> Result<Option<String>, StoreError> {
        let plain = |name: &str, value: Value| format!("\"{name}\":{value}");
        let payload = |name: &str, bytes: &[u8]| match JsonText::from_bytes(bytes) {
            Some(json) => format!("\"{name}\":{}", json.as_str()),
            None => format!("\"{name}_base64\":\"{}\"", BASE64_STANDARD.encode(bytes)),
        };
        Ok(match self {
            Self::Secret(_) => None,
            Self::Text(name) => row.get::<Option<String>>(name)?.map(|text| plain(name, text.into())),
            Self::Number(name) | Self::Newest(name) => {
                row.get::<Option<i64>>(name)?.map(|number| plain(name, number.into()))
            }
            Self::Json(name) => row
                .get::<Option<String>>(name)?
                .map(|text| payload(name, text.as_bytes())),
            Self::Payload(name) => row.get::<Option<Vec<u8>>>(name)?.map(|bytes| payload(name, &bytes)),
        })
    }
}
