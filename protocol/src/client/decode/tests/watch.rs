//! Sample requests about audiences and replays, for the decoding tests.

use super::*;

/// Sample frames of every audience and replay request, with the fewest and with all fields.
pub(super) fn requests() -> Vec<(&'static str, Envelope)> {
    let (target, some) = (|| "m".to_owned(), || Some("x".to_owned()));
    let one = || Payload::Json(Bytes::from_static(b"1"));
    let join = |seat, password, data| {
        Request::Watch(WatchRequest::Join {
            target: target(),
            seat,
            password,
            data,
        })
    };
    let open = |password, data| {
        Request::Replay(ReplayRequest::Open {
            target: target(),
            password,
            data,
        })
    };
    let read = |seat, cursor| {
        Request::Replay(ReplayRequest::Read {
            target: target(),
            seat,
            from: 5,
            until: 9,
            cursor,
        })
    };
    let requests = [
        (
            r#"{"type":"watch.link","match":"m"}"#,
            Request::Watch(WatchRequest::Link { target: target() }),
        ),
        (
            r#"{"type":"watch.join","match":"m"}"#,
            join(None, None, Payload::Absent),
        ),
        (
            r#"{"type":"watch.join","match":"m","seat":2,"password":"x","data":1}"#,
            join(Some(2), some(), one()),
        ),
        (
            r#"{"type":"watch.leave","match":"m"}"#,
            Request::Watch(WatchRequest::Leave { target: target() }),
        ),
        (r#"{"type":"replay.open","match":"m"}"#, open(None, Payload::Absent)),
        (
            r#"{"type":"replay.open","match":"m","password":"x","data":1}"#,
            open(some(), one()),
        ),
        (
            r#"{"type":"replay.read","match":"m","from":5,"until":9}"#,
            read(None, None),
        ),
        (
            r#"{"type":"replay.read","match":"m","seat":2,"from":5,"until":9,"cursor":"x"}"#,
            read(Some(2), some()),
        ),
    ];
    requests
        .map(|(text, request)| (text, Envelope { id: None, request }))
        .into()
}
