//! The database: nodes, matches, modules, players, names, values, and everything else that is durable. One [`Store`] for SQLite and
//! PostgreSQL. The queries are in this crate by subject, both dialects side by side, and one suite (`tests/store`) runs against both.
//! Connections, transactions and migrations are in `rookery-database`.
//!
//! The store is never used on the message path and makes no decisions about the game. Leases expire by the database's clock. Frequent
//! writes go through one bounded queue and are grouped into transactions (`grouped.rs`). Ownership changes are compare-and-swaps
//! that are safe to retry: a retry gets the answer of the first attempt (`matches.rs`).
//!
//! Every operation has a timeout. After a timeout it is unknown whether the operation happened, so all writes here are safe to retry.

mod acme;
mod audit;
mod basis;
pub mod boards;
mod by_clock;
mod change_poll;
mod chat;
mod claims;
mod commits;
mod content;
mod cursor;
mod effects;
mod ends;
mod grouped;
mod handle;
mod health;
mod images;
mod inboxes;
#[doc(hidden)]
pub mod internals;
mod jobs;
mod journals;
mod lanes;
mod leases;
mod ledger;
mod leftovers;
mod links;
mod logs;
mod losses;
mod matches;
mod mods;
mod modules;
mod names;
mod namesakes;
mod node_leases;
mod nodes;
mod openings;
mod operations;
mod operators;
mod pairs;
mod parked;
mod parties;
mod passwords;
pub mod personal;
mod places;
mod players;
mod provider_tokens;
mod recorded;
mod recordings;
mod records;
mod relations;
pub mod relay;
pub mod releases;
mod renames;
mod reset_codes;
mod rewrites;
mod roster;
mod run_times;
mod samples;
mod sanctions;
mod saves;
mod schedules;
mod sign_ins;
mod single_writes;
mod sleepers;
mod succession;
mod tickets;
mod tombstones;
mod upgrades;
mod values;
pub mod visit;
mod zones;

pub use rookery_database::connect::{TOO_FEW_CONNECTIONS, TOO_FEW_CONNECTIONS_REMEDY, check_url};
pub use rookery_database::gate::{Gate, Passage};
pub use rookery_database::health::{Diagnosis, Renewals};
pub use rookery_database::job_bell::EndListener;
pub use rookery_database::migrate::BUILD;
pub use rookery_database::ranking::{HostWatch, outranks};
pub use rookery_database::text::is_storable;
pub use rookery_database::{Observe, Outage, StoreError, StoreOptions, copy, migrate};

pub use self::acme::AcmeRow;
pub use self::audit::{AuditQuery, AuditRow};
pub use self::basis::Basis;
pub use self::boards::SeenScore;
pub use self::change_poll::POLL_EVERY;
pub use self::change_poll::watched::{Polled, Watched};
pub use self::chat::{ChannelView, ChatSweep, Line, NewLine, WrittenLine};
pub use self::claims::AccountClaim;
pub use self::commits::counters::{SeenCounter, check_counter};
pub use self::commits::jobs::JOB_DATA_BYTES_MAX;
pub use self::commits::op;
pub use self::commits::{Commit, CommitKey, CommitLocks, Committed, Json, News, Op, Receipt, Rejection, Seen};
pub use self::content::{ContentHead, ContentOutcome, ContentPage, ContentRow, ContentWrite, cost as content_cost};
pub use self::cursor::{BadCursor, Page};
pub use self::effects::{Change, Changed, EffectId, EffectWrite, Fenced};
pub use self::handle::Store;
pub use self::images::{ImageSave, StoredImage};
pub use self::inboxes::{Inbox, Inboxes, Notify, Unsent};
pub use self::jobs::{
    JobLane, JobQuery, JobReport, JobRow, JobTarget, JobTurn, JobVerdict, MATCH_ENDED, NewJob, webhook_lane,
};
pub use self::journals::{JournalPiece, MatchWrite};
pub use self::leases::row::LeaseRow;
pub use self::ledger::LedgerLine;
pub use self::links::{HeldCredential, Linking, Unlink, Unlinking, provider_key};
pub use self::logs::LogRow;
pub use self::losses::{Loss, Sight};
pub use self::matches::{
    Cas, Configuration, CreateMatchError, Created, Durability, FinalStatus, Finish, MatchKind, MatchRow, MatchStatus,
    NewMatch, Pin,
};
pub use self::mods::{
    MOD_BOARDS_MAX, MODDERS_MAX, ModBytes, ModChange, ModChanges, ModRefusal, ModRow, ModState, ModTexts, ModderChange,
    ModderChanged, ModderRow, NewMod,
};
pub use self::modules::{
    ModuleCopy, ModuleLimits, ModulePut, ModuleRemoval, ModuleRow, NewModule, NewSignature, StoredModule,
    StoredSignature,
};
pub use self::names::ClaimError;
pub use self::namesakes::Namesakes;
pub use self::node_leases::{NodeLeaseRow, PairCount, Renewed, Report};
pub use self::nodes::{NodeLife, NodeRow, Registration};
pub use self::openings::{GatedOpening, lets_pass};
pub use self::operations::OPERATIONS;
pub use self::operators::{OPERATORS_MAX, OperatorAdded, OperatorRow};
pub use self::parked::{ParkedEntry, ParkedImage, Parking};
pub use self::parties::{LeftParty, PartyMember, PartyOutcome, PartyRow};
pub use self::passwords::{HeldPassword, PASSWORD_CHANGED, PasswordEdit, PasswordWrite};
pub use self::places::{Holder, Place, PlaceChanges, Title};
pub use self::players::{
    Account, AccountOutcome, CredentialKind, CredentialRow, NewAccount, NewCredential, NewFamily, OnExisting, Player,
    Revocations, Rotation, ShownToken,
};
pub use self::provider_tokens::{DueToken, ProviderToken};
pub use self::recorded::{Appended, NewPiece, RecordedMatch, RecordingBound, RecordingLimits, StoredPiece};
pub use self::records::{RecordQuery, RecordRow};
pub use self::relations::{
    BadGroup, GroupRow, Limit, Paging, Relate, RelateRefusal, Related, RelationChange, Shown, SocialLimits, Target,
};
pub use self::renames::{Rename, RenameLimit, RenameOutcome, Renamed};
pub use self::reset_codes::{CodeAdded, NewResetCode};
pub use self::rewrites::{KnownSignIn, LostSignIn};
pub use self::roster::{PlayerRow, Roster};
pub use self::samples::{SAMPLES_KEPT_MS, SampleRow};
pub use self::sanctions::{Claimant, Sanction, SanctionKind};
pub use self::saves::{Save, Saved};
pub use self::schedules::{ScheduleRow, ScheduleStep};
pub use self::sign_ins::{SignInRow, TokenStep};
pub use self::sleepers::{DueSleeper, PlayedMatch, Sleep, SleepState, SleeperCount, SleeperRow, WAKE_TRIES_MAX};
pub use self::succession::{Swap, WrittenOff};
pub use self::tickets::{
    BackfillClaim, Claim, Claimed, DepthRow, FormedPlayer, NewTicket, NewTickets, PoolRow, QueueOutcome, SweepOutcome,
    TicketRow, TicketStatus,
};
pub use self::upgrades::{LeftBehind, MissedUpgrade, PendingUpgrade};
pub use self::values::{Expect, Scan, ValueChange, ValueKey, ValueRow, ValueWrite, WriteOutcome};
pub use self::zones::ZoneRow;

use rookery_database::sql::{self, transact};
use rookery_database::{job_bell, text};

use self::handle::LARGE_DEADLINE;
