//! Chooses the single region in which all zones run. It does no IO.
//!
//! Zones send each other mail and players, and are saved constantly. So they stay together, in a region with low latency to the database.
//! Among regions with about equal latency, the one that has the most zones keeps them.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::time::Duration;

use rookery_cluster::distance::is_clearly_nearer;

/// A node that could run zones.
#[derive(Debug, Clone, Copy)]
pub(super) struct Site<'a> {
    pub(super) region: &'a str,
    /// The node's latency to the database. `None` until the node has reported it.
    pub(super) store_distance: Option<Duration>,
    pub(super) zones: usize,
}

/// Chooses the region for all zones. `None` if no node has a region, or if a node has not reported its latency to the database.
pub(super) fn choose<'a>(sites: &[Site<'a>]) -> Option<&'a str> {
    let mut sizes: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
    for site in sites {
        let (zones, nodes) = sizes.entry(site.region).or_default();
        (*zones, *nodes) = (*zones + site.zones, *nodes + 1);
    }
    let least = sites.iter().map(|site| site.store_distance).min()??;
    let is_near = |site: &&Site<'_>| site.store_distance.is_some_and(|its| !is_clearly_nearer(least, its));
    let near = sites.iter().filter(is_near).map(|site| site.region);
    near.max_by_key(|region| (sizes[region], *region))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zones_move_only_to_a_region_that_is_clearly_nearer() {
        let site = |region, ms: Option<u64>, zones| Site {
            region,
            store_distance: ms.map(Duration::from_millis),
            zones,
        };
        assert_eq!(choose(&[]), None);
        assert_eq!(choose(&[site("us", Some(90), 5), site("eu", Some(1), 0)]), Some("eu"));
        assert_eq!(choose(&[site("de", Some(9), 3), site("fr", Some(1), 2)]), Some("de"));
        assert_eq!(choose(&[site("eu", None, 5), site("us", Some(90), 0)]), None);
    }
}
