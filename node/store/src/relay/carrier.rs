//! Defines the transport that the store needs from the cluster mesh in order to relay operations to another node.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use rookery_database::StoreError;

/// A future for the encoded result of an operation relayed to another node. It yields `None` if this node must run it itself.
pub type Asking = BoxFuture<'static, Result<Option<Bytes>, StoreError>>;

/// The transport that relays store operations to a node closer to the database.
pub trait Carrier: Send + Sync {
    fn has_route(&self) -> bool;
    fn carry(self: Arc<Self>, operation: &'static str, arguments: Bytes) -> Asking;
}
