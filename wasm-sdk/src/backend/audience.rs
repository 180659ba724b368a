//! Recognizes the answers and signals about watchers and recordings, which the SDK handles itself instead of passing them to the match.

/// The request number used for all requests about the recording. Answers with this number are not passed to the match.
pub(crate) const RECORDING_REQUEST: u32 = u32::from_be_bytes(*b"mark");

/// The number of watchers in an `audience` signal, or `None` for other signals. It avoids serde, which the module may not otherwise link.
pub(crate) fn watchers_in(topic: &str, data: &str) -> Option<u32> {
    let (_, rest) = (topic == "audience").then_some(data)?.split_once("\"watchers\":")?;
    rest.split([',', '}']).next()?.trim().parse().ok()
}
