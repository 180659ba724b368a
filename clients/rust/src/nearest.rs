//! Finds the nearest of several addresses: the one at which a socket opens first. It does not wait for slow or dead addresses.

use std::time::Duration;

use futures_util::future::select_ok;
use rookery_protocol::client::Encoding;

use crate::error::{Code, Error};
use crate::rookery::{Connect, Rookery};
use crate::socket::connect;

const WITHIN: Duration = Duration::from_secs(3);

impl Rookery {
    /// Starts building a client for the nearest of several URLs of one cluster. The others are tried when that one fails. If none answers
    /// within 3 s, they are tried in their order.
    ///
    /// # Errors
    /// There is no URL, or one is invalid.
    pub async fn nearest(urls: impl IntoIterator<Item = impl Into<String>>) -> Result<Connect, Error> {
        let mut places = Vec::new();
        for url in urls {
            places.push(Self::connect(url).places()?.current().to_owned());
        }
        let nearest = match places.len() {
            0 => return Err(Error::new(Code::Network, "the list of URLs is empty")),
            1 => 0,
            _ => first_to_open(&places).await.unwrap_or(0),
        };
        let mut builder = Self::connect(places.remove(nearest));
        builder.spares = places;
        Ok(builder)
    }
}

async fn first_to_open(places: &[String]) -> Option<usize> {
    let mut opening = Vec::new();
    for (index, place) in places.iter().enumerate() {
        opening.push(Box::pin(
            async move { connect(place, Encoding::Json).await.map(|_| index) },
        ));
    }
    let (index, _) = tokio::time::timeout(WITHIN, select_ok(opening)).await.ok()?.ok()?;
    Some(index)
}
