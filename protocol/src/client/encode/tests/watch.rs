//! Sample messages about audiences and replays, for the encoding tests.

use super::*;
use crate::client::{Mark, Role};

/// Sample audience and replay messages: every message at least once, and every optional field both present and absent.
pub(super) fn messages() -> Vec<(&'static str, Option<i64>, ServerMessage)> {
    let (link, data) = (MatchId::from_parts(1 << 47, 9), || {
        Bytes::from_static(&[16, 2, 0xC1, 0])
    });
    let (watch, replay) = (ServerMessage::Watch, ServerMessage::Replay);
    let joined = |seat, seats| {
        watch(WatchMessage::Joined {
            link,
            seat,
            seats,
            delay_ms: 3_000,
        })
    };
    let clip = WatchMessage::Clip {
        link,
        data: data(),
        watchers: 12,
        every_ms: 25,
    };
    let bot = PlayerInfo {
        seat: 1,
        player: "bot:1".into(),
        name: "Zoë".into(),
        role: Role::Bot,
    };
    let marks = vec![Mark {
        at: 16,
        text: "goal".into(),
    }];
    let opened = ReplayMessage::Opened {
        link,
        seat: 0,
        players: vec![bot],
        marks,
        start: 0,
        end: 900,
        running: true,
        partial: false,
    };
    let part = ReplayMessage::Clip {
        data: data(),
        until: 100,
        cursor: "c".into(),
        end: 900,
        running: false,
    };
    vec![
        ("watch_linked", Some(1), watch(WatchMessage::Linked { link })),
        ("watch_joined", Some(2), joined(1, Some(vec![1, 3]))),
        ("watch_joined_all", Some(2), joined(0, None)),
        ("watch_clip_binary", None, watch(clip)),
        ("watch_left", Some(3), watch(WatchMessage::Left { link })),
        ("replay_opened", Some(4), replay(opened)),
        ("replay_clip_binary", Some(5), replay(part)),
    ]
}
