//! The Rookery server as a library. The `rookery` binary is a command line around it. ARCHITECTURE.md is the map.
//!
//! The code is in the crates beside this file's directory, and this one gives it its public paths. From the ground up: [`base`],
//! [`cluster`], [`hosting`], [`players`], [`backend`], [`services`], [`admin`], [`node`], [`tools`].

pub use rookery_admin as admin;
pub use rookery_backend as backend;
pub use rookery_cluster as cluster;
pub use rookery_hosting as hosting;
pub use rookery_server as node;
pub use rookery_services as services;

/// The lowest layer of a node: configuration, the database, metrics, logs, clocks and retries.
pub mod base {
    pub use rookery_base::{backoff, clock, log, metrics, traces};
    pub use rookery_cluster::{context, retry};
    pub use rookery_config as config;
    pub use rookery_config::signature;
    pub use rookery_store as store;
}

/// The players' side of a node: their connections, their accounts, and their sessions.
pub mod players {
    pub use rookery_auth as auth;
    pub use rookery_gateway as gateway;
    pub use rookery_session as session;
}

/// The programs around a node: the command line, the demo, the development server and the load generator.
pub mod tools {
    pub use rookery_cli as cli;
    #[doc(hidden)]
    pub use rookery_fuzzing as fuzzing;
    pub use rookery_load as load;
    pub use rookery_tools::{demo, dev, script};
}
