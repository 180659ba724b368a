//! The Rookery server as a library. The `rookery` binary is a command line around it. ARCHITECTURE.md is the map.
//!
//! The code is in the crates beside this file's directory. This file lists each item that 0.2.0 had, at the path that it had, so it
//! compiles only while they all exist. The list does not grow: what a layer adds is internal. From the ground up: [`base`], [`cluster`],
//! [`hosting`], [`players`], [`backend`], [`services`], [`admin`], [`node`], [`tools`].

/// The operators' side of a node: its HTTP interface, its pages, draining and rebalancing.
#[rustfmt::skip]
pub mod admin {
    pub mod audit { pub use rookery_admin::audit::Audit; }
    pub mod balance {
        pub use rookery_admin::balance::{Balance, Plan, Survey, round_now};
        pub mod task { pub use rookery_admin::balance::task::Balancer; }
    }
    pub mod cut_off { pub use rookery_admin::cut_off::{next_order, send_players_on}; }
    pub mod drain {
        pub use rookery_admin::drain::{Drain, Effect, Facts};
        pub mod task { pub use rookery_admin::drain::task::run; }
    }
    pub mod history { pub use rookery_admin::history::{Figures, SAMPLE_EVERY, keep}; }
    pub mod operations { pub use rookery_admin::operations::{Operator, OperatorParts, read_record_cursor}; }
    pub mod ops {
        pub use rookery_admin::ops::{Operations, router, serve};
        pub mod api { pub use rookery_admin::ops::api::Class; }
        pub mod audit { pub use rookery_admin::ops::audit::{AuditEntry, AuditPage}; }
        pub mod content { pub use rookery_admin::ops::content::PutContent; }
        pub mod counters { pub use rookery_admin::ops::counters::{CommitRequest, CommitView, CountersPage, LedgerPage, owner_of}; }
        pub mod functions { pub use rookery_admin::ops::functions::{CallRequest, Called, FunctionView, FunctionsView}; }
        pub mod history { pub use rookery_admin::ops::history::{HistoryView, SampleView}; }
        pub mod insight { pub use rookery_admin::ops::insight::{LogPage, PROFILE_SECONDS}; }
        pub mod jobs { pub use rookery_admin::ops::jobs::{FailedJobs, JobPage, JobView, JobsChanged, ScheduleView, SchedulesView}; }
        pub mod leaderboards { pub use rookery_admin::ops::leaderboards::{BoardSummary, BoardsView, Removed}; }
        pub mod modules { pub use rookery_admin::ops::modules::SIGNATURE; }
        pub mod operators { pub use rookery_admin::ops::operators::{CallerView, NewOperator, OperatorRequest, OperatorView,
            OperatorsView}; }
        pub mod players {
            pub mod view { pub use rookery_admin::ops::players::view::{ChannelLine, ChannelLines, CredentialView, DisconnectRequest,
                Disconnected, Erased, Imposed, LiveMatchView, Moment, PlayerCounter, PlayerCounters, PlayerLine, PlayerLines, PlayerPage,
                PlayerScore, PlayerScores, PlayerSummary, PlayerValue, PlayerValueStored, PlayerValues, PlayerView, PutPlayerValue,
                SanctionRequest, SanctionView, SessionView, SignInView}; }
        }
        pub mod social { pub use rookery_admin::ops::social::{Notified, NotifyRequest}; }
        pub mod state { pub use rookery_admin::ops::state::{StateRequest, StateView, TableView}; }
        pub mod timeline {}
        pub mod view { pub use rookery_admin::ops::view::{AddressView, ClusterView, ContentCollection, ContentEntry, ContentItem,
            ContentPage, ContentPageRequest, ContentSummary, ContentWritten, CreateMatchRequest, CreatedMatch, DrainOrdered, DrainRequest,
            JoinPeerRequest, KickRequest, LocalView, MatchPage, MatchView, ModuleView, ModulesView, MoveRequest, Moved, NodeView,
            PageRequest, Published, QueueView, QueuesView, Rebalanced, RecordPage, RecordRequest, RecordView, RefusedView, RollbackRequest,
            RolledBack, SavedView, SignalRequest, SilentView, SourceView, SuspicionView, UpgradeRequest, Upgraded, WorldView, WorldsView,
            ZoneView}; }
    }
    pub mod pages {
        pub use rookery_admin::pages::routes;
        pub mod console { pub use rookery_admin::pages::console::{link, routes}; }
        pub mod folder { pub use rookery_admin::pages::folder::{HASH_DIGITS, SERVED_BY_NODE, content_type, is_hashed, routes, streamed}; }
        pub mod live { pub use rookery_admin::pages::live::routes; }
        pub mod playground { pub use rookery_admin::pages::playground::routes; }
    }
    pub mod players {
        pub use rookery_admin::players::Players;
        pub mod http { pub use rookery_admin::players::http::routes; }
        pub mod upkeep { pub use rookery_admin::players::upkeep::run; }
    }
    pub mod timeline {
        pub use rookery_admin::timeline::Timelines;
        pub mod shown { pub use rookery_admin::timeline::shown::{effect_view, output_view}; }
        pub mod view { pub use rookery_admin::timeline::view::{EventRequest, EventSummary, EventView, LoggedView, SeatView, TimelineRequest,
            TimelineView}; }
    }
    pub mod tokens { pub use rookery_admin::tokens::{PREFIX, Tokens}; }
}

/// Functions, leaderboards, jobs, schedules, endpoints and hooks.
#[rustfmt::skip]
pub mod backend {
    pub use rookery_backend::{Backend, BackendParts, Call, CallError, Caller, Player, ReadContent};
    pub mod functions { pub use rookery_backend::functions::{Call, CallError, Caller, Log, Player}; }
    pub mod gates {}
    pub mod hooks { pub use rookery_backend::hooks::routes; }
    pub mod jobs { pub use rookery_backend::jobs::{end_listeners, start}; }
    pub mod leaderboards { pub use rookery_backend::leaderboards::{BoardSummary, Leaderboards, PAGE_LEN_MAX, Query, Removed, View,
        refusal}; }
    pub mod players {}
    pub mod requests { pub use rookery_backend::requests::{Fault, Way, answer_json}; }
    pub mod schedules { pub use rookery_backend::schedules::{Declaration, declarations, start}; }
}

/// The lowest layer of a node: configuration, the database, metrics, logs, clocks and retries.
#[rustfmt::skip]
pub mod base {
    pub mod backoff { pub use rookery_base::backoff::{Backoff, STORE}; }
    pub mod clock { pub use rookery_base::clock::boot_ms; }
    pub mod config {
        pub use rookery_config::{AdvertiseSection, AuthSection, BackendSection, CONTENT_BYTES_MAX, ClusterSection, Config, Create,
            DrainSection, Endpoint, EndpointEvent, EndpointsSection, Fault, Faults, GroupChanges, Headers, Hook, HookCheck, HooksSection,
            JobsSection, KeyDoc, KeySource, LeaseTimes, LimitsSection, ListenSection, MODULE_BYTES_MAX, MatchesSection, Module,
            ModulesSection, NODE_HEADERS, NodeSection, OpsSection, Problem, Profile, Provider, ProviderKind, ProvidersSection, Queue,
            QueuesSection, Rate, Registration, Rtt, SECRET_BYTES_MIN, Secret, Service, Size, Skill, SocialSection, Source, Sources,
            SteamRefusal, StoreSection, TelemetrySection, Timers, Timing, TlsSection, World, WorldsSection, Zone, mask, parse_duration,
            parse_store_url, print_duration, signing_key};
        pub mod signature { pub use rookery_config::signature::{KeyId, Keys, NotASignature, NotASigningKey, PublicKey, Signature,
            SigningKey, Untrusted}; }
        pub mod text { pub use rookery_config::text::{TextError, as_saved, decode, pem, read, secret}; }
    }
    pub mod context { pub use rookery_cluster::context::{ContextParts, NodeContext}; }
    pub mod log { pub use rookery_base::log::{DEFAULT_LEVEL, LevelError, LogFormat, init}; }
    pub mod metrics { pub use rookery_base::metrics::{BoardView, CallOutcome, CommitOutcome, DiscoverySource, EndpointOutcome, HookOutcome,
        JobOutcome, MeshFigures, MeshLimit, Metrics, ModuleFault, ModuleMetrics, ModuleWork, MoveReason, OpsRefusal, PauseReason,
        ProviderOutcome, Publishing, QueueMetrics, RateClass, ResumedFrom, SaveOutcome, ScoreRemoval, UpgradeOutcome}; }
    pub mod retry { pub use rookery_cluster::retry::{until_answered, while_needed}; }
    pub mod signature { pub use rookery_config::signature::{KeyId, Keys, NotASignature, NotASigningKey, PublicKey, Signature, SigningKey,
        Untrusted}; }
    pub mod store {
        pub use rookery_store::{Account, AccountClaim, AccountOutcome, AuditQuery, AuditRow, BUILD, BackfillClaim, BadCursor, BadGroup, Cas,
            Change, Changed, ChannelView, ChatSweep, Claim, ClaimError, Claimant, Claimed, Commit, CommitKey, Committed, Configuration,
            ContentHead, ContentOutcome, ContentPage, ContentRow, ContentWrite, CreateMatchError, Created, CredentialKind, CredentialRow,
            DepthRow, DueToken, Durability, EffectId, EffectWrite, EndListener, Expect, Fenced, FinalStatus, Finish, FormedPlayer, GroupRow,
            HeldCredential, ImageSave, Inbox, Inboxes, JOB_DATA_BYTES_MAX, JobLane, JobQuery, JobReport, JobRow, JobTarget, JobTurn,
            JobVerdict, Json, LeaseRow, LedgerLine, LeftParty, Limit, Line, Linking, MATCH_ENDED, MatchKind, MatchRow, MatchStatus,
            ModuleLimits, ModulePut, ModuleRemoval, ModuleRow, NewAccount, NewCredential, NewFamily, NewJob, NewLine, NewMatch, NewModule,
            NewSignature, NewTicket, NewTickets, News, NodeLife, NodeRow, Notify, OPERATIONS, OPERATORS_MAX, Observe, OnExisting, Op,
            OperatorAdded, OperatorRow, Outage, Page, Paging, PairCount, PartyMember, PartyOutcome, PartyRow, Pin, Player, PlayerRow,
            PoolRow, ProviderToken, QueueOutcome, RECORD_PLAYERS_MAX, Receipt, RecordQuery, RecordRow, Registration, Rejection, Relate,
            RelateRefusal, Related, RelationChange, Renewed, Report, Revocations, NodeLeaseRow, Roster, Rotation, SAMPLES_KEPT_MS, SampleRow,
            Sanction, SanctionKind, Save, Saved, Scan, ScheduleRow, ScheduleStep, Seen, SeenCounter, SeenScore, Shown, ShownToken,
            SocialLimits, Store, StoreError, StoreOptions, StoredImage, StoredModule, StoredSignature, Swap, SweepOutcome, Target,
            TicketRow, TicketStatus, Unlink, Unlinking, Unsent, ValueChange, ValueKey, ValueRow, ValueWrite, WriteOutcome, WrittenLine,
            WrittenOff, ZoneRow, check_counter, content_cost, is_storable, provider_key, split_provider_key, webhook_lane};
        pub mod boards { pub use rookery_store::boards::{BOARDS_MAX, Board, BoardRefusal, BoardScores, Definition, Definitions, Folded,
            Keep, NoPeriod, Order, Period, RANK_EXACT_MAX, Ranking, Removal, SeenScore, check_bucket, check_name, check_owner, not_found}; }
        pub mod copy { pub use rookery_store::copy::{Copied, CopiedTable, CopyError, Progress, copy}; }
        pub mod op { pub use rookery_store::op::{Json, Rejection, WHOLE_MAX, check_text, op_of, player, read}; }
        pub mod personal { pub use rookery_store::personal::{CHAT, COUNTERS, CREDENTIALS, ErasureCause, ErasureProgress, Listing,
            PLAYER_ERASED, SCORES, SIGN_INS, STORAGE, listings}; }
    }
    pub mod traces { pub use rookery_base::traces::{EndpointError, TARGET, Traces, failed_total}; }
}

/// Membership, the directory, the leader, and where a new match goes.
#[rustfmt::skip]
pub mod cluster {
    pub mod channels { pub use rookery_cluster::channels::{CHAT, DIRECTORY, DOWN, MAIL, MODULES_GROUP, REPLICATION, SNAPSHOTS, UP}; }
    pub mod clocks { pub use rookery_cluster::clocks::{APART_MS, Clocks}; }
    pub mod context { pub use rookery_cluster::context::{ContextParts, NodeContext}; }
    pub mod directory { pub use rookery_cluster::directory::{ClusterDirectory, DirectoryStats, PlayerListener, Sighting, Tenure, player_key,
        read_named}; }
    pub mod draining { pub use rookery_cluster::draining::{DEADLINE_MAX, Draining}; }
    pub mod facts { pub use rookery_cluster::facts::{FULL, HEADROOM, Headroom, LOAD, MODULES, NO_COPIES, REGION, ZONE, has_module,
        has_room_for_copies, modules_fact, region_of, zone_fact}; }
    pub mod leader { pub use rookery_cluster::leader::{Candidacy, Effect, Input, LOOK_EVERY_MS, Leader, LeaseState, MARGIN_MS,
        RENEW_EVERY_MS, TTL_MS, Term}; }
    pub mod member { pub use rookery_cluster::member::{LocalMember, life_of, node_id}; }
    pub mod peers { pub use rookery_cluster::peers::{ASK_WITHIN, AnswerPeers, Peers}; }
    pub mod placement { pub use rookery_cluster::placement::{Candidate, Fitness, choose, choose_backup}; }
    pub mod retry { pub use rookery_cluster::retry::{until_answered, while_needed}; }
    pub mod node_leases { pub use rookery_cluster::node_leases::{Silent, SilentNode, Standing}; }
}

/// The life of matches in a cluster. `owner` runs those of this node.
#[rustfmt::skip]
pub mod hosting {
    pub mod commits { pub use rookery_hosting::commits::{count, note, read, social_limits}; }
    pub mod create { pub use rookery_hosting::create::CreateRequest; }
    pub mod declared { pub use rookery_hosting::declared::{Calendar, Declared, Kind, Missed, Schedule, is_name}; }
    pub mod executor_host { pub use rookery_hosting::executor_host::{ExecutorHost, ExecutorHostParts, Requests, stored_id}; }
    pub mod list { pub use rookery_hosting::list::LIST_MAX; }
    pub mod locate { pub use rookery_hosting::locate::{Located, Owner}; }
    pub mod logs { pub use rookery_hosting::logs::{Logs, read}; }
    pub mod mail { pub use rookery_hosting::mail::MailRouter; }
    pub mod matches { pub use rookery_hosting::matches::{Matches, MatchesParts}; }
    pub mod modules {
        pub use rookery_hosting::modules::{Modules, Publication, Published, Purpose, Rules, unavailable};
        pub mod precompile { pub use rookery_hosting::modules::precompile::{Head, Outcome, PrecompileQueue}; }
        pub mod task { pub use rookery_hosting::modules::task::{compile_in_use, run}; }
    }
    pub mod moving { pub use rookery_hosting::moving::{hand_over, prepare, take}; }
    pub mod owner {
        pub use rookery_executor::Executor;
        pub mod capacity { pub use rookery_hosting::owner::capacity::{Capacity, FULL, Reservation, Reserve, Usage, matches_max, watch}; }
        pub mod executor { pub use rookery_executor::executor::{Callbacks, EffectOf, Executor, Frozen, ImageToSave, Listing, NewMatch,
            Origin, Restored, Seats, Switch}; }
        pub mod fence { pub use rookery_executor::fence::{Fence, Holds}; }
        pub mod lanes { pub use rookery_executor::lanes::Lanes; }
        pub mod lease { pub use rookery_ownership::lease::{Effect, Input, LEASE_MS, Lease, MARGIN_MS, PAIR_LEASE_MS, RENEW_EVERY_MS}; }
        pub mod log_limit { pub use rookery_executor::log_limit::{LINES_PER_SECOND, LogLimiter, one_line}; }
        pub mod player_search { pub use rookery_executor::player_search::{Answer, PlayerLocation, PlayerSearch, Step}; }
        pub mod primary { pub use rookery_executor::primary::{BackupChoice, OwnerInput, Pass, Primary, PrimaryIo}; }
        pub mod rollback { pub use rookery_executor::rollback::{Rollback, RollbackPlan}; }
        pub mod room { pub use rookery_executor::room::{Absence, BackupRule, CapturedRoom, Counts, HandedRoom, MatchEnd, RebuildError,
            Rebuilt, Resumption, Room, RoomConfig, RoomEffect, SaveHealth, SavedImage, SavedState, TICKET_LEFT}; }
        pub mod save_schedule { pub use rookery_ownership::save_schedule::SaveSchedule; }
        pub mod saver { pub use rookery_executor::saver::{Saver, Waiting, run}; }
        pub mod stream { pub use rookery_executor::stream::Stream; }
        pub mod throttle { pub use rookery_executor::throttle::{CutOn, REST_MAX, Throttle}; }
        pub mod trial { pub use rookery_executor::trial::{Portable, stays}; }
    }
    pub mod recordings { pub use rookery_hosting::recordings::{Recordings, fetch, offer}; }
    pub mod records { pub use rookery_hosting::records::Records; }
    pub mod replication { pub use rookery_hosting::replication::{CopyImage, Promotion, Replicator, ReplicatorParts, lacks_synced_state}; }
    pub mod rolling_back { pub use rookery_hosting::rolling_back::run; }
    pub mod searches { pub use rookery_hosting::searches::Searches; }
    pub mod shedding {}
    pub mod start_record { pub use rookery_hosting::start_record::{limits, limits_text, record, row_of, stored_durability}; }
    pub mod takeover { pub use rookery_hosting::takeover::{Lapse, adopt, hand_back, keep_lease}; }
    pub mod upgrading { pub use rookery_hosting::upgrading::{Care, upgrade, upgrade_with}; }
}

/// Starts and stops a node.
#[rustfmt::skip]
pub mod node { pub use rookery_server::{Addresses, DatabaseWentBack, Listeners, NameTaken, Orders, SHARED_CODE_DIR, ops_token, run}; }

/// The players' side of a node: their connections, their accounts, and their sessions.
#[rustfmt::skip]
pub mod players {
    pub mod auth {
        pub use rookery_auth::{ACCESS_LIFETIME, Accounts, Admission, AuthError, AuthOptions, ExternalOptions, Gates, Identity, IssuedTokens,
            KeyError, OpenError, Passed, Policy, Providers, REFRESH_LIFETIME, ResumeToken, TokenError, TokenKeys, Tokens, banned, routes};
        #[doc(hidden)]
        pub mod fuzzing { pub use rookery_auth::fuzzing::{body, headers, key_file, key_file_seeds, token, token_seeds}; }
    }
    pub mod gateway {
        pub use rookery_gateway::{Close, FrameInput, Outbox, SessionHandle, SessionHost, Settings, SocketInfo, StateFrame, serve};
        pub mod affinity { pub use rookery_gateway::affinity::Affinity; }
        pub mod handshake { pub use rookery_gateway::handshake::{Accepted, Origins, Refused, negotiate}; }
        pub mod http { pub use rookery_gateway::http::serve; }
        pub mod limits { pub use rookery_gateway::limits::{Class, Limits, Rate, Refused}; }
        pub mod outbox { pub use rookery_gateway::outbox::{Close, Outbox, OutboxLimits}; }
        pub mod proxies { pub use rookery_gateway::proxies::{Proxies, is_forwarded}; }
        pub mod renewal { pub use rookery_gateway::renewal::{Files, Renewal}; }
        pub mod settings { pub use rookery_gateway::settings::{Counters, Settings}; }
        pub mod tls { pub use rookery_gateway::tls::{CertificateResolver, Pair, TlsError, server_config}; }
    }
    pub mod session {
        pub use rookery_session::{IncomingTransfer, Identity, Session};
        pub mod encoded { pub use rookery_session::encoded::EncodedOnce; }
        pub mod host { pub use rookery_session::host::Host; }
        pub mod hub { pub use rookery_session::hub::{Hub, HubParts}; }
        pub mod link { pub use rookery_session::link::{ClientInput, HOLD_MS, JoinOptions, MatchLink, Route, SeatRequest, Uplink}; }
        pub mod listener { pub use rookery_session::listener::{Listener, Moved}; }
        pub mod player_search { pub use rookery_executor::player_search::{Answer, PlayerLocation, PlayerSearch, Step}; }
        pub mod registry { pub use rookery_session::registry::Sessions; }
        pub mod services { pub use rookery_session::services::SessionServices; }
    }
}

/// What players do besides playing a match.
#[rustfmt::skip]
pub mod services {
    pub mod changes { pub use rookery_services::changes::Changes; }
    pub mod chat {
        pub use rookery_services::chat::{Chat, ChatParts, SayError};
        #[doc(hidden)]
        pub mod name { pub use rookery_services::chat::name::ChannelName; }
        #[doc(hidden)]
        pub mod requests { pub use rookery_services::chat::requests::check_text; }
    }
    pub mod content { pub use rookery_services::content::{AGAIN_MS, COMPARE_EVERY_MS, Content, Effect, GROUP, Input, Item, PAGE_LEN,
        Replica, Size, Snapshot}; }
    pub mod dispatch { pub use rookery_services::dispatch::Services; }
    pub mod effects { pub use rookery_services::effects::Effects; }
    pub mod keys { pub use rookery_services::keys::{check, check_collection, check_part}; }
    pub mod matchmaker {
        pub use rookery_services::matchmaker::{GROUP, Matchmaker, MatchmakerParts};
        pub mod form { pub use rookery_services::matchmaker::form::{Blocks, Conditions, Filled, Formed, Opening, Plan, Rules, Skill,
            Waiting, form, plan}; }
        pub mod notifications { pub use rookery_services::matchmaker::notifications::{Effect, Notifications, state_of}; }
        pub mod property { pub use rookery_services::matchmaker::property::{BYTES_MAX, Properties, PropertyError, Query, with_number}; }
        pub mod regions { pub use rookery_services::matchmaker::regions::{Position, RTT_MAX_MS, RttRule, best_first}; }
        pub mod vacancies { pub use rookery_services::matchmaker::vacancies::GROUP; }
        pub mod view { pub use rookery_services::matchmaker::view::{QueueView, QueuesView}; }
    }
    pub mod party { pub use rookery_services::party::{GROUP, MEMBERS_MAX, Parties}; }
    pub mod presence { pub use rookery_services::presence::{Effect, LINGER_MS, PlayerStatus, Presence, PresenceTracker, STATUS_LEN_MAX,
        TooMany}; }
    pub mod social { pub use rookery_services::social::{GROUP, Social, SocialParts, group_id, player_id}; }
    pub mod storage { pub use rookery_services::storage::PlayerStorage; }
    pub mod worlds {
        pub use rookery_services::worlds::Worlds;
        pub mod overview { pub use rookery_services::worlds::overview::{Facts, OwnerReport, WorldOverview, ZoneOverview, ZoneStatus,
            assemble, name, names}; }
        pub mod placement { pub use rookery_services::worlds::placement::{Cause, Host, Input, MOVED_AT_ONCE, Order, PLACED_AT_ONCE, Placed,
            Placement, SETTLED_AFTER_MS, Situation, WantedZone}; }
        pub mod view { pub use rookery_services::worlds::view::{WorldView, WorldsView, ZoneView}; }
    }
}

/// The programs around a node: the command line, the demo, the development server and the load generator.
#[rustfmt::skip]
pub mod tools {
    pub mod cli {
        pub use rookery_cli::{Cli, EXIT_USAGE, main};
        pub mod build { pub use rookery_cli::build::{Built, build, wrap}; }
    }
    pub mod demo { pub use rookery_tools::demo::{Bots, NODES_MAX, Options, run}; }
    pub mod dev {
        pub use rookery_tools::dev::{Options, run};
        pub mod outside { pub use rookery_tools::dev::outside::OutsidePage; }
        pub mod project { pub use rookery_tools::dev::project::{Options, run}; }
    }
    #[doc(hidden)]
    pub mod fuzzing { pub use rookery_fuzzing::{MODULE_LEN_MAX, guest_image, guest_image_seeds, image, image_seeds, journal, journal_seeds,
        module, module_seeds, request, request_seeds, text, text_seeds, token, token_seeds}; }
    pub mod load { pub use rookery_load::{BadUrl, Clock, Common, Create, Echo, Fanout, Idle, Report, Scenario, Wire, run}; }
    pub mod script {
        pub use rookery_tools::script::{Mode, Script, check, engine, engines_dir, read_module, read_module_in, test, write};
        pub mod site { pub use rookery_tools::script::site::{BOT, CLIENT_JS, INDEX, MAIN, STATE_JS, Site, own_server}; }
        pub mod types { pub use rookery_tools::script::types::{DIR, LOCAL_SERVER, game_values, server_in_view, write_for}; }
    }
}
