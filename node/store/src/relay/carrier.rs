//! What the store needs of the mesh in order to hand operations over.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use rookery_database::StoreError;

/// The encoded result of an operation. None if this node must run it.
pub type Asking = BoxFuture<'static, Result<Option<Bytes>, StoreError>>;

/// The way to a nearer node.
pub trait Carrier: Send + Sync {
    fn has_route(&self) -> bool;
    fn carry(self: Arc<Self>, operation: &'static str, arguments: Bytes) -> Asking;
}
