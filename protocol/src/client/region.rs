//! Regions in the client protocol.

use serde::{Deserialize, Serialize};

/// `region.*`: where the cluster's nodes are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RegionRequest {
    /// Lists the regions and their nodes. Measure the round trip to a node of each, and pass the times as `rtt` of `queue.join`.
    ///
    /// Answered by `region.listed`.
    List,
}

/// Answers about regions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RegionMessage {
    /// The cluster's regions.
    Listed {
        /// The regions.
        regions: Vec<Region>,
    },
}

/// One region of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Region {
    /// The region's name.
    pub region: String,
    /// The client URLs of its nodes.
    pub nodes: Vec<String>,
}
