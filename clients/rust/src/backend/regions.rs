//! Measures the round-trip time to each region. It uses sockets without a session, on which a node refuses each request immediately.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::{join_all, select_ok};
use futures_util::{SinkExt, StreamExt};
use rand::seq::SliceRandom;
use rookery_protocol::client::{Encoding, Region};
use serde_json::json;
use tokio::time::{Instant, timeout};
use tokio_tungstenite::tungstenite::Message as Frame;

use crate::error::Error;
use crate::rookery::Rookery;
use crate::socket::connect;

/// How many pings are sent to a node. The fastest is used, since a busy process or network only adds time.
const PINGS: usize = 3;
/// How many nodes per region are measured in parallel, so that one node being down causes no delay.
const NODES: usize = 2;
const TIMEOUT: Duration = Duration::from_secs(3);

impl Rookery {
    /// Lists the cluster's regions with their nodes.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn regions(&self) -> Result<Vec<Region>, Error> {
        self.read_field("region.list", json!({}), "regions").await
    }

    /// Measures the round trip to each region in milliseconds, for `rtt` of `queue.join`. Regions that do not answer within 3 s are left
    /// out.
    ///
    /// # Errors
    /// As for [`Rookery::regions`].
    pub async fn round_trips(&self) -> Result<BTreeMap<String, u32>, Error> {
        let regions = self
            .regions()
            .await?
            .into_iter()
            .filter_map(|Region { region, nodes }| {
                let mut nodes = self.places.reachable(&nodes);
                nodes.shuffle(&mut rand::rng());
                let trips: Vec<_> = nodes
                    .into_iter()
                    .take(NODES)
                    .map(|node| Box::pin(round_trip(node)))
                    .collect();
                (!trips.is_empty()).then_some(async move {
                    let (ms, _) = timeout(TIMEOUT, select_ok(trips)).await.ok()?.ok()?;
                    Some((region, ms))
                })
            });
        Ok(join_all(regions).await.into_iter().flatten().collect())
    }
}

/// Returns the shortest round trip to a node in whole milliseconds, or `Err` if the node does not answer.
async fn round_trip(node: String) -> Result<u32, ()> {
    let mut socket = connect(&node, Encoding::Json).await.map_err(drop)?;
    let mut shortest = TIMEOUT;
    for id in 1..=PINGS {
        let sent_at = Instant::now();
        let ping = json!({"type": "session.ping", "id": id});
        socket.send(Frame::text(ping.to_string())).await.map_err(drop)?;
        while !socket.next().await.ok_or(())?.map_err(drop)?.is_text() {}
        shortest = shortest.min(sent_at.elapsed());
    }
    // The measurement holds even if the goodbye is lost.
    let _ = socket.close(None).await;
    Ok((shortest.as_secs_f64() * 1000.0).round() as u32)
}
