//! JSON schemas for the types that have a custom serde implementation.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

use crate::client::JsonText;
use crate::{Digest, ErrorCode, GroupId, MatchId, NodeName, PlayerId, SessionId};

macro_rules! schemas {
    ($($($name:ident),+ => $schema:tt;)*) => {
        $($(impl JsonSchema for $name {
            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!($schema)
            }
        })+)*
    };
}

schemas! {
    GroupId, MatchId, PlayerId, SessionId => {"type": "string", "pattern": "^[0-9A-HJKMNP-TV-Za-hjkmnp-tv-z]{26}$"};
    Digest => {"type": "string", "pattern": "^[0-9a-fA-F]{64}$"};
    ErrorCode, NodeName => {"type": "string"};
    JsonText => {"description": "Any JSON value."};
}
