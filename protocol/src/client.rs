//! Version 1 of the client protocol: the requests that clients send in WebSocket frames, and the messages that nodes send back.
//!
//! `request.rs` and `message.rs` list the requests and messages. The file of each family (`matches.rs`, `queue.rs`, …) has the fields.
//! `decode.rs` reads requests and `encode.rs` writes messages, in JSON and in MessagePack. `docs/reference/protocol.md` is generated from
//! these files.

mod channel;
mod decode;
mod encode;
mod fault;
mod function;
mod json_text;
mod leaderboard;
mod matches;
mod message;
mod module;
mod msgpack;
mod notification;
mod payload;
mod player;
mod presence;
mod queue;
mod region;
mod relation;
mod request;
mod session;
mod storage;
mod text;
mod tree;
mod value;
mod watch;
mod world;

pub use channel::{ChannelMessage, ChannelRequest, ChatLine};
pub use decode::{BadFrame, BadPayload, decode, has_infinite_number, has_reserved_key, is_json_text};
pub use encode::{encode_match_ack, encode_match_applied, encode_match_data};
pub use function::{CounterMessage, CounterRequest, FunctionMessage, FunctionRequest};
pub use json_text::JsonText;
pub use leaderboard::{LeaderboardEntry, LeaderboardPage, LeaderboardQuery, LeaderboardRequest};
pub use matches::{
    Departure, JoinRole, LastCommits, LeaveReason, ListedMatch, MatchJoined, OwnMatch, PlayerInfo, Role, Settlement,
};
pub use message::ServerMessage;
pub use module::{ListedModule, ModuleMessage, ModuleRequest};
pub use notification::{Notification, NotificationMessage, NotificationPage, NotificationRequest};
pub use payload::{Encoding, Payload, PayloadCodec, PayloadOut};
pub use player::{CurrentSeat, FoundPlayer, PlayerMessage, PlayerRequest, ReservedSeat, WaitingTicket};
pub use presence::{PlayerPresence, PresenceMessage, PresenceRequest};
pub use queue::{MatchedPlayer, PartyRequest, PartyState, QueueMessage, QueueRequest, TicketState};
pub use region::{Region, RegionMessage, RegionRequest};
pub use relation::{
    Group, GroupPage, GroupRole, Relation, RelationKind, RelationMessage, RelationPage, RelationRequest, RelationState,
};
pub use request::{Envelope, Request};
pub use session::{DatagramOffer, GoneMatch, Resume, ResumedMatch, SessionOpen};
pub use storage::{StorageMessage, StorageRequest, StoredValue};
pub use tree::{Tree, TreeError};
pub use watch::{Mark, ReplayMessage, ReplayRequest, WatchMessage, WatchRequest};
pub use world::{WorldMessage, WorldRequest, WorldState, ZoneState};
