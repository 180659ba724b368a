//! Defines `Operations`, the trait through which the operators' HTTP routes call into the node.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use rookery_backend::Backend;
use rookery_hosting::modules::Publication;
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::insight::MatchProfile;
use rookery_services::content::Item;
use rookery_services::matchmaker::view::QueuesView;
use rookery_services::social::Social;
use rookery_services::worlds::view::WorldsView;

use super::content::PutContent;
use super::view::{
    self, ClusterView, ContentPage, ContentPageRequest, ContentSummary, DrainOrdered, DrainRequest, KickRequest,
    MatchPage, MatchView, ModulesView, MoveRequest, Moved, PageRequest, Published, RecordPage, RecordRequest,
    UpgradeRequest, Upgraded,
};
use super::{insight, state};
use crate::audit::Audit;
use crate::tokens::Tokens;

/// The requests of operators. Every method answers for the whole cluster, on whichever node it is called.
pub trait Operations: Send + Sync + 'static {
    /// Whether this node is ready for players. `Ok` may carry a problem that does not affect readiness; `Err` says why the node is not
    /// ready. Each text is one line.
    fn ready(&self) -> Result<Option<String>, String>;
    fn cluster(&self) -> impl Future<Output = Result<ClusterView, Refusal>> + Send;
    /// A page of live matches. `limit` is always set, to a value from 1 to 1,000.
    fn matches(&self, page: PageRequest) -> impl Future<Output = Result<MatchPage, Refusal>> + Send;
    /// A match by id or name, live or ended.
    fn match_view(&self, target: &str) -> impl Future<Output = Result<MatchView, Refusal>> + Send;
    /// A recording of a match, live or failed, for `rookery match replay`.
    fn recording(&self, target: &str) -> impl Future<Output = Result<Bytes, Refusal>> + Send;
    /// The lines of a match's log after `after_us`, in Unix microseconds.
    fn log(&self, target: &str, after_us: u64) -> impl Future<Output = Result<insight::LogPage, Refusal>> + Send;
    /// The counts of errors and warnings ("trouble") of each module.
    fn trouble(&self) -> impl Future<Output = insight::TroubleView> + Send;
    /// Profiles a live match for the given time.
    fn profile(&self, target: &str, time: Duration) -> impl Future<Output = Result<MatchProfile, Refusal>> + Send;
    /// The synced state of a live match.
    fn state(
        &self,
        target: &str,
        request: state::StateRequest,
    ) -> impl Future<Output = Result<state::StateView, Refusal>> + Send;
    /// The schema of the synced state of a published module, `name` or `name@digest`.
    fn schema(&self, reference: &str) -> impl Future<Output = Result<serde_json::Value, Refusal>> + Send;
    /// The schema of the packed inputs of a published module.
    fn input_schema(&self, reference: &str) -> impl Future<Output = Result<serde_json::Value, Refusal>> + Send;
    fn end_match(&self, target: &str) -> impl Future<Output = Result<(), Refusal>> + Send;
    fn kick(&self, target: &str, request: KickRequest) -> impl Future<Output = Result<(), Refusal>> + Send;
    /// Moves a running match to another node without ending it.
    fn move_match(&self, target: &str, request: MoveRequest) -> impl Future<Output = Result<Moved, Refusal>> + Send;
    /// Moves a running match to another version of its module.
    fn upgrade_match(
        &self,
        target: &str,
        request: UpgradeRequest,
    ) -> impl Future<Output = Result<Upgraded, Refusal>> + Send;
    /// Puts a match to sleep at once.
    fn sleep_match(
        &self,
        target: &str,
        request: view::SleepRequest,
    ) -> impl Future<Output = Result<(), Refusal>> + Send;
    fn wake_match(&self, target: &str) -> impl Future<Output = Result<(), Refusal>> + Send;
    /// Schedules an upgrade for the currently sleeping matches of a module. Each is upgraded when it wakes.
    fn upgrade_sleeping(
        &self,
        request: view::UpgradeSleepingRequest,
    ) -> impl Future<Output = Result<view::UpgradingSleeping, Refusal>> + Send;
    /// Creates a match, also of a module that clients may not create.
    fn create_match(
        &self,
        request: view::CreateMatchRequest,
    ) -> impl Future<Output = Result<view::CreatedMatch, Refusal>> + Send;
    /// Sends a match the signal `operator`. Returns after the match has handled it.
    fn signal(&self, target: &str, request: view::SignalRequest) -> impl Future<Output = Result<(), Refusal>> + Send;
    /// Rolls a module back, so that its name refers to an earlier version again.
    fn roll_back_module(
        &self,
        name: &str,
        request: view::RollbackRequest,
    ) -> impl Future<Output = Result<view::RolledBack, Refusal>> + Send;
    /// Carries out one round of evening out matches, backups and sessions.
    fn rebalance(&self) -> impl Future<Output = Result<view::Rebalanced, Refusal>> + Send;

    /// The service for relations, groups and notifications.
    fn social(&self) -> Result<&Social, Refusal>;

    /// The service that carries out operators' requests about players.
    fn players(&self) -> Result<&crate::players::Players, Refusal>;

    /// The service that carries out requests about game releases.
    fn deployer(&self) -> Result<&rookery_releases::Deployer, Refusal>;

    /// The domains that have no valid ACME certificate.
    fn uncertified_domains(&self) -> Vec<String>;

    /// Declares a node dead that will not return.
    fn forget_node(&self, name: &str) -> impl Future<Output = Result<(), Refusal>> + Send;
    fn modules(&self) -> impl Future<Output = Result<ModulesView, Refusal>> + Send;
    /// Publishes a module. Returns once it is stored, and compiled on this node.
    fn publish(&self, publication: Publication) -> impl Future<Output = Result<Published, Refusal>> + Send;
    /// Removes a version of a module, `name@digest`, that no match uses.
    fn remove_module(&self, reference: &str) -> impl Future<Output = Result<(), Refusal>> + Send;
    /// Removes a version of a module even if whole-match recordings need it.
    fn force_module_removal(&self, reference: &str) -> impl Future<Output = Result<(), Refusal>> + Send;
    /// Joins a cluster through the peer at `host:port`. Fails if it does not answer, but keeps it as a seed and retries.
    fn join_peer(&self, peer: &str) -> impl Future<Output = Result<(), Refusal>> + Send;
    /// Orders a node to leave the cluster; `*` is the node that gets the request. Returns when the drain begins.
    fn drain(&self, name: &str, request: DrainRequest) -> impl Future<Output = Result<DrainOrdered, Refusal>> + Send;
    /// Closes the data connections to all peers, to test that nothing is lost. Refused unless `ops.faults` is set.
    fn cut_data_links(&self) -> Result<(), Refusal>;
    /// A page of ended matches. `limit` is always set, to a value from 1 to 1,000.
    fn records(&self, request: RecordRequest) -> impl Future<Output = Result<RecordPage, Refusal>> + Send;
    /// A summary of this node's copy of shared content.
    fn content(&self) -> Result<ContentSummary, Refusal>;
    /// A page of one collection. `limit` is always set, to a value from 1 to 1,000.
    fn content_list(&self, collection: &str, page: ContentPageRequest) -> Result<ContentPage, Refusal>;
    fn content_get(&self, collection: &str, key: &str) -> Result<Item, Refusal>;
    /// Writes a value of shared content for all nodes. Returns its version once this node's copy contains it.
    fn content_put(
        &self,
        collection: &str,
        key: &str,
        put: PutContent,
    ) -> impl Future<Output = Result<u64, Refusal>> + Send;
    fn content_delete(
        &self,
        collection: &str,
        key: &str,
        expect: Option<u64>,
    ) -> impl Future<Output = Result<u64, Refusal>> + Send;
    /// The game backend, which the operators' backend routes call directly.
    fn backend(&self) -> Result<&Arc<Backend>, Refusal>;
    /// The database, for routes that only need to query it.
    fn store(&self) -> Result<&rookery_store::Store, Refusal>;
    /// The service that replays recordings for the `/v1/timelines` routes.
    fn timelines(&self) -> Result<&crate::timeline::Timelines, Refusal>;
    /// The named tokens. Without them only `ops.token` is accepted.
    fn tokens(&self) -> Option<&Arc<Tokens>>;
    /// The audit log. Without it requests are not recorded.
    fn audit(&self) -> Option<&Arc<Audit>>;
    fn queues(&self) -> impl Future<Output = Result<QueuesView, Refusal>> + Send;
    fn worlds(&self) -> impl Future<Output = Result<WorldsView, Refusal>> + Send;
}
