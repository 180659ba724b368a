//! The additional data of the playground of `rookery dev`: the newest modules, and a match as operators see it. It is
//! served on the client listener only if `node.playground` is set, because it reveals more than strangers need to know.

use std::sync::Arc;

use axum::extract::Query;
use axum::routing::get;
use axum::{Json, Router};
use serde::{Deserialize, Serialize};

use crate::operations::Operator;
use crate::ops::Operations;
use crate::ops::view::{MatchView, ModuleView};

#[derive(Deserialize)]
struct Parameters {
    /// The match to show, by id or name.
    #[serde(rename = "match")]
    target: Option<String>,
}

#[derive(Serialize)]
struct View {
    /// The most recently published module version.
    module: Option<ModuleView>,
    /// The newest version of each module.
    modules: Vec<ModuleView>,
    #[serde(rename = "match")]
    game_match: Option<MatchView>,
}

/// The routes of the playground.
pub fn routes(operator: &Arc<Operator>) -> Router {
    let operator = Arc::clone(operator);
    let show = move |Query(parameters): Query<Parameters>| async move { Json(view(&operator, parameters).await) };
    super::routes_of(super::PLAYGROUND).route("/v1/dev", get(show))
}

async fn view(operator: &Operator, parameters: Parameters) -> View {
    let published = operator.modules().await.map(|view| view.modules).unwrap_or_default();
    let modules: Vec<_> = published.into_iter().filter(|module| module.newest).collect();
    let game_match = match parameters.target {
        Some(target) => operator.match_view(&target).await.ok(),
        None => None,
    };
    View {
        module: modules.iter().max_by_key(|module| module.published_at).cloned(),
        modules,
        game_match,
    }
}
