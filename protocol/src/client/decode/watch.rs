//! Reads requests about audiences and replays.

use bytes::Bytes;

use super::{Field, Fields};
use crate::Seat;
use crate::client::fault::Fault;
use crate::client::request::Request;
use crate::client::watch::{ReplayRequest, WatchRequest};

impl Fields<'_> {
    /// Parses the fields as a watch or replay request of type `kind`. Returns `None` for any other type.
    pub(super) fn watch_request(&self, kind: &str, frame: &Bytes) -> Result<Option<Request>, Fault> {
        let target = || self.text(Field::Match);
        Ok(Some(match kind {
            "watch.link" => Request::Watch(WatchRequest::Link { target: target()? }),
            "watch.join" => Request::Watch(WatchRequest::Join {
                target: target()?,
                seat: self.seat()?,
                password: self.password()?,
                data: self.maybe_payload(Field::Data, frame)?,
            }),
            "watch.leave" => Request::Watch(WatchRequest::Leave { target: target()? }),
            "replay.open" => Request::Replay(ReplayRequest::Open {
                target: target()?,
                password: self.password()?,
                data: self.maybe_payload(Field::Data, frame)?,
            }),
            "replay.read" => Request::Replay(ReplayRequest::Read {
                target: target()?,
                seat: self.seat()?,
                from: self.need(Field::From)?.unsigned("from")?,
                until: self.need(Field::Until)?.unsigned("until")?,
                cursor: self.maybe_text(Field::Cursor)?,
            }),
            _ => return Ok(None),
        }))
    }

    fn seat(&self) -> Result<Option<Seat>, Fault> {
        let seat = self.maybe_unsigned(Field::Seat)?.map(Seat::try_from);
        seat.transpose().map_err(|_| Fault::fixed("`seat` is too large"))
    }
}
