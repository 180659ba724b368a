//! A thousand clients at as many addresses that connect again and again, and never show a ticket. They run in the node's namespace, where
//! all of 10.78.0.0/16 is local: a packet to such an address also comes from it.

use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::join_all;
use rookery_datagrams::webtransport::dial;
use rookery_tests::harness::{Account, Client, Encoding};
use serde_json::json;
use url::Url;

const STRANGERS: u32 = 1_000;
const AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Runs until the process is ended.
pub(crate) async fn besiege() -> anyhow::Result<()> {
    let node = "127.0.0.1:7700".parse()?;
    let open = json!({"token": Account::guest(node).await.access_token, "datagrams": 1});
    let hashes = Client::open_with(node, Encoding::Json, open).await.opened()["datagrams"]["hashes"].clone();
    let hashes: Vec<String> = serde_json::from_value(hashes).context("the node offers no datagrams")?;
    let strangers = (0..STRANGERS).map(|number| {
        let (url, hashes) = (
            format!("https://10.78.{}.{}:7700", number / 250, 1 + number % 250),
            hashes.clone(),
        );
        tokio::spawn(async move {
            let url = Url::parse(&url).expect("it is a URL");
            loop {
                if let Ok(connection) = dial(&url, &hashes, || unreachable!("there are hashes")).await {
                    connection.closed().await;
                }
                tokio::time::sleep(AGAIN_AFTER).await;
            }
        })
    });
    join_all(strangers).await;
    Ok(())
}
