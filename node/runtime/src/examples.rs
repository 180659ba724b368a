//! The example modules that are embedded in the binary, so that the demo and the load generator need no other files.
//! `scripts/build-modules` builds them from `examples/`, and they are committed.

/// Name and component of each module.
pub const BUNDLED: &[(&str, &[u8])] = &[
    ("duel", include_bytes!("../../../examples/duel/duel.wasm")),
    ("arena", include_bytes!("../../../examples/arena/arena.wasm")),
    ("echo", include_bytes!("../../../examples/echo/echo.wasm")),
    ("ticker", include_bytes!("../../../examples/ticker/ticker.wasm")),
    ("village", include_bytes!("../../../examples/village/village.wasm")),
];

/// The demo cluster's shared configuration (each node's own comes from its environment): the village's world and a
/// matchmaking queue.
pub const WORLD: &str = include_str!("../../../examples/village/world.toml");

/// Descriptions of the village's items: a JSON object for the collection `items` of the shared content.
pub const ITEMS: &str = include_str!("../../../examples/village/items.json");

#[cfg(test)]
mod tests;
