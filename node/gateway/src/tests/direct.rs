//! Tests that a client notices nothing when the reading of its socket is handed between the poller and the socket's own task.

use rand::{RngExt, SeedableRng};
use tokio_tungstenite::tungstenite::protocol::frame::coding::Control;

use super::*;

pub(super) fn request(id: i64, padding: usize) -> Vec<u8> {
    format!(
        r#"{{"type":"match.leave","id":{id},"match":"m"{}}}"#,
        " ".repeat(padding)
    )
    .into()
}

fn frame(opcode: OpCode, is_final: bool, payload: &[u8]) -> Vec<u8> {
    let (mut frame, mut bytes) = (Frame::ping(payload.to_vec()), Vec::new());
    let header = frame.header_mut();
    (header.opcode, header.is_final, header.mask) = (opcode, is_final, Some([3, 141, 59, 26]));
    frame.format(&mut bytes).unwrap();
    bytes
}

pub(super) fn whole(payload: &[u8]) -> Vec<u8> {
    frame(OpCode::Data(Data::Text), true, payload)
}

/// Sends requests until the poller reads one directly, which it does once the socket's task has gone to sleep.
pub(super) async fn until_read_directly(gateway: &mut Gateway, stream: &mut (impl AsyncWrite + Unpin)) {
    for _ in 0..100 {
        stream.write_all(&whole(&request(WHO_READS, 0))).await.unwrap();
        stream.flush().await.unwrap();
        if gateway.event().await == (SessionEvent::Read { is_direct: true }) {
            return;
        }
    }
    panic!("the socket's task goes on reading");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_keep_their_order_however_they_are_framed_and_cut() {
    let control = Rate {
        per_second: 1_000_000,
        burst: 1_000_000,
    };
    let mut gateway = Gateway::start(Settings {
        control,
        ..Settings::default()
    })
    .await;
    let (mut client, _outbox) = gateway.opened().await;
    let stream = client.socket.get_mut();
    stream.set_nodelay(true).unwrap();
    for seed in 0..60 {
        until_read_directly(&mut gateway, stream).await;
        let mut random = rand_xoshiro::SplitMix64::seed_from_u64(seed);
        let (count, mut bytes) = (random.random_range(1..150), Vec::new());
        for id in 0..count {
            match random.random_range(0..10 + seed * 5) {
                0 => bytes.extend(whole(&request(id, 9_000))),
                1 => {
                    let request = request(id, 0);
                    bytes.extend(frame(OpCode::Data(Data::Text), false, &request[..9]));
                    bytes.extend(frame(OpCode::Control(Control::Pong), true, b""));
                    bytes.extend(frame(OpCode::Data(Data::Continue), true, &request[9..]));
                }
                _ => bytes.extend(whole(&request(id, 0))),
            }
        }
        for piece in bytes.chunks(random.random_range(bytes.len() / 20..=bytes.len())) {
            stream.write_all(piece).await.unwrap();
            sleep(Duration::from_millis(random.random_range(0..2))).await;
        }
        for id in 0..count {
            let event = gateway.event().await;
            assert!(
                matches!(event, SessionEvent::Request(heard, _) if heard == Some(id)),
                "seed {seed}: {event:?} for {id}"
            );
        }
    }
}

#[tokio::test]
async fn frames_of_synced_state_are_read_directly_too_but_not_as_text() {
    let mut gateway = Gateway::start(Settings::default()).await;
    let (mut client, _outbox) = gateway.opened().await;
    let stream = client.socket.get_mut();
    let confirmation = [rookery_state::wire::MARK, 0, 1];
    for tries in 0.. {
        assert!(tries < 100, "the socket's task goes on reading");
        let bytes = frame(OpCode::Data(Data::Binary), true, &confirmation);
        stream.write_all(&bytes).await.unwrap();
        if gateway.event().await == (SessionEvent::Read { is_direct: true }) {
            break;
        }
    }
    stream.write_all(&whole(&confirmation)).await.unwrap();
    assert_eq!(gateway.event().await, SessionEvent::Closed);
    assert_closed(client.closed().await, Close::NOT_UTF8);
}

#[tokio::test]
async fn a_whole_request_inside_of_another_message_is_none() {
    let mut gateway = Gateway::start(Settings::default()).await;
    let (mut client, _outbox) = gateway.opened().await;
    let stream = client.socket.get_mut();
    until_read_directly(&mut gateway, stream).await;
    for bytes in [frame(OpCode::Data(Data::Text), false, b"{"), whole(&request(1, 0))] {
        stream.write_all(&bytes).await.unwrap();
        sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(gateway.event().await, SessionEvent::Closed);
    assert_closed(client.closed().await, Close::PROTOCOL);
}

#[tokio::test]
async fn text_that_is_not_utf8_still_ends_the_connection_after_the_requests_before_it() {
    let mut gateway = Gateway::start(Settings::default()).await;
    let (mut client, _outbox) = gateway.opened().await;
    let stream = client.socket.get_mut();
    until_read_directly(&mut gateway, stream).await;
    let bytes = [whole(&request(1, 0)), whole(b"\"\xff\""), whole(&request(2, 0))];
    stream.write_all(&bytes.concat()).await.unwrap();
    assert!(matches!(gateway.event().await, SessionEvent::Request(Some(1), _)));
    assert_eq!(gateway.event().await, SessionEvent::Closed);
    assert_closed(client.closed().await, Close::NOT_UTF8);
}

#[tokio::test]
async fn a_panic_in_a_session_ends_its_connection_and_no_other() {
    let mut gateway = Gateway::start(Settings::default()).await;
    let ((mut client, _), (mut other, _)) = (gateway.opened().await, gateway.opened().await);
    let stream = client.socket.get_mut();
    until_read_directly(&mut gateway, stream).await;
    stream.write_all(&whole(&request(PANICS, 0))).await.unwrap();
    assert_eq!(gateway.event().await, SessionEvent::Closed);
    assert_closed(client.closed().await, Close::INTERNAL);
    until_read_directly(&mut gateway, other.socket.get_mut()).await;
}
