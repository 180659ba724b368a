//! Methods of [`Modules`] that remain for programs that call them. Every node of a cluster can run every module, so they ignore the
//! nodes that the caller names.

use rookery_boxed::boxed;
use rookery_protocol::error::Refusal;
use rookery_runtime::wasm::Module;

use super::{Checked, Modules, Publication};

/// The names of nodes, by what they lack.
#[derive(Debug, Clone, Default)]
pub struct OlderNodes {
    pub without_backend: Vec<String>,
    pub without_join_gate: Vec<String>,
    pub without_large_memory: Vec<String>,
}

#[boxed]
impl Modules {
    /// The same as [`Modules::publish`].
    pub async fn publish_among(&self, publication: Publication, _older: &[String]) -> Result<Module, Refusal> {
        self.publish(publication).await
    }

    /// The same as [`Modules::publish`].
    pub async fn publish_beside(&self, publication: Publication, _older: &OlderNodes) -> Result<Module, Refusal> {
        self.publish(publication).await
    }

    /// The same as [`Modules::verify`].
    pub async fn check(&self, publication: Publication, _older: &OlderNodes) -> Result<Checked, Refusal> {
        self.verify(publication).await
    }
}
