//! Serializes a [`StoreError`] for sending between nodes. Its message is preserved, and so are the results of the methods that classify it.

use std::borrow::Cow;
use std::error::Error;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use sqlx::error::{DatabaseError, ErrorKind};

use super::{StoreError, class};

/// An error as PostgreSQL reports it.
#[derive(Debug, Serialize, Deserialize, thiserror::Error)]
#[error("{message} (through another node)")]
struct Reported {
    code: String,
    message: String,
}

impl Serialize for StoreError {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if matches!(self, Self::Busy) {
            return serializer.serialize_none();
        }
        // The code alone does not say that the session has ended.
        let own = self.reported().filter(|reported| !class::ends_session(*reported));
        let own = own.and_then(DatabaseError::code);
        // A connection exception, a data exception, or a refused statement.
        let like = match self {
            _ if self.is_unavailable() => "08000",
            _ if self.is_lasting() => "22000",
            _ => "42000",
        };
        serializer.serialize_some(&Reported {
            code: own.unwrap_or(like.into()).into(),
            message: self.source().unwrap_or(self).to_string(),
        })
    }
}

impl<'de> Deserialize<'de> for StoreError {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let reported = Option::<Reported>::deserialize(deserializer)?;
        Ok(reported.map_or(Self::Busy, |reported| sqlx::Error::from(reported).into()))
    }
}

impl DatabaseError for Reported {
    fn message(&self) -> &str {
        &self.message
    }

    fn code(&self) -> Option<Cow<'_, str>> {
        Some(Cow::Borrowed(&self.code))
    }

    fn as_error(&self) -> &(dyn Error + Send + Sync + 'static) {
        self
    }

    fn as_error_mut(&mut self) -> &mut (dyn Error + Send + Sync + 'static) {
        self
    }

    fn into_error(self: Box<Self>) -> Box<dyn Error + Send + Sync + 'static> {
        self
    }

    fn kind(&self) -> ErrorKind {
        ErrorKind::Other
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_means_the_same_on_another_node() {
        let of_server = ["55P03", "40P01", "23505", "53100", "42501", "57P01", "XX000"].map(|code| {
            let (code, message) = (code.into(), String::new());
            StoreError::from(sqlx::Error::from(Reported { code, message }))
        });
        let own = [
            StoreError::Busy,
            StoreError::closed(),
            sqlx::Error::RowNotFound.into(),
            StoreError::Damaged { column: "id" },
        ];
        let meaning = |it: &StoreError| {
            (
                it.is_unavailable(),
                it.is_about_request(),
                it.is_lasting(),
                it.is_disk_full(),
            )
        };
        for error in of_server.iter().chain(&own) {
            let arrived = serde_json::from_value(serde_json::to_value(error).unwrap()).unwrap();
            assert_eq!(meaning(&arrived), meaning(error), "{error:?}");
        }
    }
}
