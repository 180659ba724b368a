//! The types of `rookery-discovery` for the mesh, in which what answers at an address is a [`Life`].

pub use rookery_discovery::SourceKind;
pub(crate) use rookery_discovery::{Effect, Input, Target, dns};

use crate::identity::Life;

/// Describes the state of one seed or DNS name.
pub type SourceStatus = rookery_discovery::SourceStatus<Life>;

/// Describes the state of one address.
pub type AddressStatus = rookery_discovery::AddressStatus<Life>;

pub(crate) type Discovery = rookery_discovery::Discovery<Life>;
pub(crate) type Outcome = rookery_discovery::Outcome<Life>;
