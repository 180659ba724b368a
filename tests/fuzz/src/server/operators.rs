//! An implementation of the operators' requests that only validates them, by the rules of a real node.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use rookery_admin::operations::read_record_cursor;
use rookery_admin::ops::content::PutContent;
use rookery_admin::ops::view::{
    ClusterView, ContentPage, ContentPageRequest, ContentSummary, DrainOrdered, DrainRequest, KickRequest, MatchPage,
    MatchView, ModulesView, MoveRequest, Moved, PageRequest, Published, RecordPage, RecordRequest, UpgradeRequest,
    Upgraded,
};
use rookery_admin::ops::{Operations, insight, state, view};
use rookery_config::signature::Signature;
use rookery_hosting::modules::Publication;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::{Digest, MatchId, NodeName};
use rookery_runtime::wasm::module::check_imports;
use rookery_services::content::Item;
use rookery_services::keys;

pub(super) struct ValidatingNode;

fn nothing<T>(code: ErrorCode, name: &str) -> Result<T, Refusal> {
    Err(Refusal::new(code, format!("there is no {name}")).with("name", name))
}

fn node(name: &str) -> Result<NodeName, Refusal> {
    name.parse().or_else(|_| nothing(ErrorCode::NodeNotFound, name))
}

fn check_limit(limit: Option<u32>) {
    assert!(limit.is_some_and(|limit| (1..=1_000).contains(&limit)), "{limit:?}");
}

fn absent<T>() -> Result<T, Refusal> {
    Err(Refusal::new(ErrorCode::Unavailable, "not served here"))
}

impl Operations for ValidatingNode {
    fn ready(&self) -> Result<Option<String>, String> {
        Err("it is none".into())
    }

    async fn cluster(&self) -> Result<ClusterView, Refusal> {
        Ok(ClusterView::default())
    }

    async fn matches(&self, page: PageRequest) -> Result<MatchPage, Refusal> {
        check_limit(page.limit);
        match page.cursor.map(|cursor| cursor.parse::<MatchId>()) {
            Some(Err(_)) => Err(Refusal::new(ErrorCode::BadMessage, "cursor: not one of ours")),
            Some(Ok(_)) | None => Ok(MatchPage::default()),
        }
    }

    async fn match_view(&self, target: &str) -> Result<MatchView, Refusal> {
        nothing(ErrorCode::MatchNotFound, target)
    }

    async fn end_match(&self, target: &str) -> Result<(), Refusal> {
        nothing(ErrorCode::MatchNotFound, target)
    }

    async fn kick(&self, _target: &str, request: KickRequest) -> Result<(), Refusal> {
        nothing(ErrorCode::MatchNotJoined, &request.player)
    }

    async fn move_match(&self, _target: &str, request: MoveRequest) -> Result<Moved, Refusal> {
        let owner = node(request.to.as_deref().unwrap_or("rook-1"))?.to_string();
        let id = MatchId::from_u128(7);
        Ok(Moved { id, owner })
    }

    async fn upgrade_match(&self, _target: &str, request: UpgradeRequest) -> Result<Upgraded, Refusal> {
        nothing(ErrorCode::ModuleNotFound, request.to.as_deref().unwrap_or_default())
    }

    async fn forget_node(&self, name: &str) -> Result<(), Refusal> {
        node(name).map(drop)
    }

    async fn modules(&self) -> Result<ModulesView, Refusal> {
        Ok(ModulesView::default())
    }

    async fn publish(&self, publication: Publication) -> Result<Published, Refusal> {
        if let Some(signature) = &publication.signature {
            let parsed = signature.parse::<Signature>();
            parsed.map_err(|error| Refusal::new(ErrorCode::BadMessage, error.to_string()))?;
        }
        let checked = check_imports(&publication.component);
        checked.map_err(|error| Refusal::new(ErrorCode::ModuleInvalid, error.to_string()))?;
        Ok(Published {
            warning: None,
            name: "duel".into(),
            version: "1.0.0".into(),
            digest: Digest([1; 32]),
        })
    }

    async fn remove_module(&self, reference: &str) -> Result<(), Refusal> {
        nothing(ErrorCode::ModuleNotFound, reference)
    }

    async fn join_peer(&self, peer: &str) -> Result<(), Refusal> {
        nothing(ErrorCode::Unavailable, peer)
    }

    async fn drain(&self, name: &str, request: DrainRequest) -> Result<DrainOrdered, Refusal> {
        Ok(DrainOrdered {
            node: node(name)?.to_string(),
            generation: 7,
            deadline_ms: request.deadline_ms.unwrap_or(25_000),
            told_by: "rook-1".into(),
        })
    }

    fn cut_data_links(&self) -> Result<(), Refusal> {
        Err(Refusal::new(ErrorCode::Forbidden, "not here"))
    }

    async fn records(&self, request: RecordRequest) -> Result<RecordPage, Refusal> {
        check_limit(request.limit);
        match request.cursor.map(|cursor| read_record_cursor(&cursor)) {
            Some(None) => Err(Refusal::new(ErrorCode::BadMessage, "cursor: not one of ours")),
            Some(Some(_)) | None => Ok(RecordPage::default()),
        }
    }

    fn content(&self) -> Result<ContentSummary, Refusal> {
        Ok(ContentSummary::default())
    }

    fn content_list(&self, collection: &str, page: ContentPageRequest) -> Result<ContentPage, Refusal> {
        check_limit(page.limit);
        keys::check_collection(collection)?;
        for key in page.prefix.iter().chain(&page.cursor) {
            keys::check_part(key)?;
        }
        Ok(ContentPage::default())
    }

    /// The value equals the key.
    fn content_get(&self, collection: &str, key: &str) -> Result<Item, Refusal> {
        keys::check(collection, key)?;
        Ok(Item {
            content_type: "application/json".into(),
            value: Bytes::copy_from_slice(key.as_bytes()),
            version: 7,
            updated_at_ms: 1,
        })
    }

    async fn content_put(&self, collection: &str, key: &str, put: PutContent) -> Result<u64, Refusal> {
        keys::check(collection, key)?;
        assert!(put.content_type.len() <= 128);
        if put.content_type == "application/json" {
            assert!(serde_json::from_slice::<serde::de::IgnoredAny>(&put.value).is_ok());
        }
        Ok(put.expect.unwrap_or(8))
    }

    async fn content_delete(&self, collection: &str, key: &str, expect: Option<u64>) -> Result<u64, Refusal> {
        keys::check(collection, key)?;
        Ok(expect.unwrap_or(9))
    }

    async fn recording(&self, target: &str) -> Result<Bytes, Refusal> {
        Err(Refusal::new(ErrorCode::MatchNotFound, target))
    }

    async fn log(&self, target: &str, _: u64) -> Result<insight::LogPage, Refusal> {
        Err(Refusal::new(ErrorCode::MatchNotFound, target))
    }

    async fn trouble(&self) -> insight::TroubleView {
        Default::default()
    }

    async fn profile(
        &self,
        target: &str,
        _: Duration,
    ) -> Result<rookery_protocol::peer::insight::MatchProfile, Refusal> {
        Err(Refusal::new(ErrorCode::MatchNotFound, target))
    }

    async fn state(&self, _: &str, _: state::StateRequest) -> Result<state::StateView, Refusal> {
        absent()
    }

    async fn schema(&self, _: &str) -> Result<serde_json::Value, Refusal> {
        absent()
    }

    async fn input_schema(&self, _: &str) -> Result<serde_json::Value, Refusal> {
        absent()
    }

    async fn sleep_match(&self, _: &str, _: view::SleepRequest) -> Result<(), Refusal> {
        absent()
    }

    async fn wake_match(&self, _: &str) -> Result<(), Refusal> {
        absent()
    }

    async fn upgrade_sleeping(&self, _: view::UpgradeSleepingRequest) -> Result<view::UpgradingSleeping, Refusal> {
        absent()
    }

    async fn create_match(&self, _: view::CreateMatchRequest) -> Result<view::CreatedMatch, Refusal> {
        absent()
    }

    async fn signal(&self, _: &str, _: view::SignalRequest) -> Result<(), Refusal> {
        absent()
    }

    async fn roll_back_module(&self, _: &str, _: view::RollbackRequest) -> Result<view::RolledBack, Refusal> {
        absent()
    }

    async fn rebalance(&self) -> Result<view::Rebalanced, Refusal> {
        Ok(Default::default())
    }

    fn social(&self) -> Result<&rookery_services::social::Social, Refusal> {
        absent()
    }

    fn players(&self) -> Result<&rookery_admin::players::Players, Refusal> {
        absent()
    }

    fn deployer(&self) -> Result<&rookery_releases::Deployer, Refusal> {
        absent()
    }

    fn uncertified_domains(&self) -> Vec<String> {
        Vec::new()
    }

    async fn force_module_removal(&self, reference: &str) -> Result<(), Refusal> {
        self.remove_module(reference).await
    }

    fn backend(&self) -> Result<&Arc<rookery_backend::Backend>, Refusal> {
        absent()
    }

    fn store(&self) -> Result<&rookery_store::Store, Refusal> {
        absent()
    }

    fn timelines(&self) -> Result<&rookery_admin::timeline::Timelines, Refusal> {
        absent()
    }

    fn tokens(&self) -> Option<&Arc<rookery_admin::tokens::Tokens>> {
        None
    }

    fn audit(&self) -> Option<&Arc<rookery_admin::audit::Audit>> {
        None
    }

    async fn queues(&self) -> Result<rookery_services::matchmaker::view::QueuesView, Refusal> {
        Ok(Default::default())
    }

    async fn worlds(&self) -> Result<rookery_services::worlds::view::WorldsView, Refusal> {
        Ok(Default::default())
    }
}
