//! Writes messages about audiences and replays.

use bytes::Bytes;

use super::{MapWriter, message};
use crate::client::payload::{Encoding, PayloadCodec, PayloadOut};
use crate::client::watch::{ReplayMessage, WatchMessage};

pub(super) fn watch(said: &WatchMessage, encoding: Encoding, kind: &'static str, id: Option<i64>) -> Bytes {
    message(encoding, 256, kind, id, |map| match said {
        WatchMessage::Linked { link } | WatchMessage::Left { link } => map.display("link", link),
        WatchMessage::Joined {
            link,
            seat,
            seats,
            delay_ms,
        } => {
            map.display("link", link);
            map.unsigned("seat", (*seat).into());
            if let Some(seats) = seats {
                map.seats("seats", seats);
            }
            map.unsigned("delay_ms", *delay_ms);
        }
        WatchMessage::Clip {
            link,
            data,
            watchers,
            every_ms,
        } => {
            map.display("link", link);
            map.cues(data);
            map.unsigned("watchers", (*watchers).into());
            map.unsigned("every_ms", *every_ms);
        }
    })
}

pub(super) fn replay(said: &ReplayMessage, encoding: Encoding, kind: &'static str, id: Option<i64>) -> Bytes {
    message(encoding, 1_024, kind, id, |map| {
        let (ReplayMessage::Opened { end, running, .. } | ReplayMessage::Clip { end, running, .. }) = said;
        match said {
            ReplayMessage::Opened {
                link,
                seat,
                players,
                marks,
                start,
                partial,
                ..
            } => {
                map.display("link", link);
                map.unsigned("seat", (*seat).into());
                map.list("players", players, |player, out| out.map(|map| map.player(player)));
                map.list("marks", marks, |mark, out| {
                    out.map(|map| {
                        map.unsigned("at", mark.at);
                        map.text("text", &mark.text);
                    });
                });
                map.unsigned("start", *start);
                map.boolean("partial", *partial);
            }
            ReplayMessage::Clip {
                data, until, cursor, ..
            } => {
                map.cues(data);
                map.unsigned("until", *until);
                map.text("cursor", cursor);
            }
        }
        map.unsigned("end", *end);
        map.boolean("running", *running);
    })
}

impl MapWriter<'_> {
    fn cues(&mut self, cues: &Bytes) {
        let (codec, bytes) = (PayloadCodec::Binary, cues.clone());
        self.payload("data", &PayloadOut { codec, bytes });
    }
}
