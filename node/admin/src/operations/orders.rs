//! Creates and signals matches for operators, rolls modules back, and looks up the version names of matches.

use axum::body::Bytes;
use rookery_hosting::create::CreateRequest;
use rookery_protocol::client::Payload;
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::PeerRequest;

use super::{Operator, VIEW_TIMEOUT};
use crate::ops::view::{CreateMatchRequest, CreatedMatch, MatchView, RollbackRequest, RolledBack, SignalRequest};

impl Operator {
    pub(super) async fn create(&self, request: CreateMatchRequest) -> Result<CreatedMatch, Refusal> {
        let params = request.params.map(|params| Bytes::from(params.get().to_owned()));
        let request = CreateRequest {
            module: request.module,
            params: params.map_or(Payload::Absent, Payload::Json),
            private: request.private,
            name: request.name,
            quick_key: None,
            password: None,
        };
        let id = self.parts.matches.create_for_operator(request).await?;
        tracing::info!(target = %id, "an operator has created a match");
        Ok(CreatedMatch { id })
    }

    pub(super) async fn send_signal(&self, target: &str, request: SignalRequest) -> Result<(), Refusal> {
        let data = request.data.get().to_owned();
        self.order(target, |target| PeerRequest::Signal { target, data }).await
    }

    pub(super) async fn roll_back(&self, name: &str, request: RollbackRequest) -> Result<RolledBack, Refusal> {
        let (from, to) = self
            .parts
            .matches
            .modules()
            .roll_back(name, request.to.as_deref())
            .await?;
        self.announce(name);
        tracing::info!(module = name, from = %from.digest, to = %to.digest, "module rolled back");
        // The rollback has happened, whether or not the store answers this.
        let live = self.parts.context.store().module_matches().await.unwrap_or_default();
        let left = live.get(&from.digest).filter(|_| from.digest != to.digest);
        Ok(RolledBack {
            name: to.name,
            version: to.version,
            digest: to.digest,
            from_version: from.version,
            from: from.digest,
            matches: left.copied().unwrap_or_default(),
        })
    }

    /// Fills in the module version of the views whose owner did not report one. While the database is unavailable they stay without it.
    pub(super) async fn name_versions(&self, views: &mut [MatchView]) {
        if views.iter().all(|view| view.version.is_some()) {
            return;
        }
        let Ok(Ok(modules)) = tokio::time::timeout(VIEW_TIMEOUT, self.parts.matches.modules().list()).await else {
            return;
        };
        for view in views.iter_mut().filter(|view| view.version.is_none()) {
            let module = modules.iter().find(|module| module.digest == view.digest);
            view.version = module.map(|module| module.version.clone());
        }
    }

    pub(super) async fn with_version(&self, mut view: MatchView) -> MatchView {
        self.name_versions(std::slice::from_mut(&mut view)).await;
        self.name_recordings(std::slice::from_mut(&mut view)).await;
        view
    }
}
