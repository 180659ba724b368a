//! How a host tells the answers and signals about audiences and recordings from those for the match.

/// The number of all requests about the recording. No answer to it reaches the match.
pub(crate) const RECORDING_REQUEST: u32 = u32::from_be_bytes(*b"mark");

/// The number in the signal `audience`; none for another signal. It is read without serde, which a module may otherwise not contain.
pub(crate) fn watchers_in(topic: &str, data: &str) -> Option<u32> {
    let (_, rest) = (topic == "audience").then_some(data)?.split_once("\"watchers\":")?;
    rest.split([',', '}']).next()?.trim().parse().ok()
}
