//! Type aliases that specialize `rookery-discovery` for the mesh, which identifies the node at an address by its [`Life`].

pub use rookery_discovery::SourceKind;
pub(crate) use rookery_discovery::{Effect, Input, Target, dns};

use crate::identity::Life;

/// Describes the state of one seed or DNS name.
pub type SourceStatus = rookery_discovery::SourceStatus<Life>;

/// The discovery status of one address of a seed or DNS name.
pub type AddressStatus = rookery_discovery::AddressStatus<Life>;

pub(crate) type Discovery = rookery_discovery::Discovery<Life>;
pub(crate) type Outcome = rookery_discovery::Outcome<Life>;
