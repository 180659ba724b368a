//! Converts refusals to HTTP responses, and maps each error code to a status.

use axum::Json;
use axum::extract::rejection::{BytesRejection, PathRejection, QueryRejection};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use rookery_protocol::ErrorCode;
use rookery_protocol::error::Refusal;

pub(super) type Answer<T> = Result<Json<T>, Failure>;

/// A refusal as an HTTP response: `{"code", "message", "details", "retry"}`, with a status that fits the code.
pub(super) struct Failure(pub(super) Refusal);

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self(refusal)
    }
}

impl From<BytesRejection> for Failure {
    fn from(rejection: BytesRejection) -> Self {
        Self::of_body(rejection.status(), rejection.body_text())
    }
}

impl From<PathRejection> for Failure {
    fn from(rejection: PathRejection) -> Self {
        Self(Refusal::new(ErrorCode::BadMessage, rejection.body_text()))
    }
}

impl From<QueryRejection> for Failure {
    fn from(rejection: QueryRejection) -> Self {
        Self(Refusal::new(ErrorCode::BadMessage, rejection.body_text()))
    }
}

impl Failure {
    fn of_body(status: StatusCode, message: String) -> Self {
        let code = match status {
            StatusCode::PAYLOAD_TOO_LARGE => ErrorCode::TooLarge,
            _ => ErrorCode::BadMessage,
        };
        Self(Refusal::new(code, message))
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        (status_of(self.0.code), Json(self.0.for_clients())).into_response()
    }
}

pub(super) fn status_of(code: ErrorCode) -> StatusCode {
    match code {
        ErrorCode::BadMessage | ErrorCode::ModuleInvalid | ErrorCode::ChannelInvalid => StatusCode::BAD_REQUEST,
        ErrorCode::Unauthenticated => StatusCode::UNAUTHORIZED,
        ErrorCode::Forbidden | ErrorCode::ChannelForbidden | ErrorCode::ModuleUnsigned => StatusCode::FORBIDDEN,
        ErrorCode::UnknownType
        | ErrorCode::MatchNotFound
        | ErrorCode::MatchNotJoined
        | ErrorCode::ModuleNotFound
        | ErrorCode::QueueUnknown
        | ErrorCode::PartyNotFound
        | ErrorCode::StorageNotFound
        | ErrorCode::WorldNotFound
        | ErrorCode::FunctionNotFound
        | ErrorCode::LeaderboardNotFound
        | ErrorCode::PlayerNotFound
        | ErrorCode::GroupNotFound
        | ErrorCode::ProviderUnknown
        | ErrorCode::NodeNotFound => StatusCode::NOT_FOUND,
        ErrorCode::MatchFull
        | ErrorCode::MatchClosed
        | ErrorCode::MatchRefused
        | ErrorCode::MatchTooMany
        | ErrorCode::MatchInputFailed
        | ErrorCode::Aborted
        | ErrorCode::ModuleTooMany
        | ErrorCode::ModuleInUse
        | ErrorCode::NameTaken
        | ErrorCode::QueueFull
        | ErrorCode::QueueAlreadyWaiting
        | ErrorCode::PartyFull
        | ErrorCode::ChannelTooMany
        | ErrorCode::FunctionRefused
        | ErrorCode::RelationFull
        | ErrorCode::AccountConflict
        | ErrorCode::StorageConflict => StatusCode::CONFLICT,
        ErrorCode::TooLarge | ErrorCode::StorageTooLarge => StatusCode::PAYLOAD_TOO_LARGE,
        ErrorCode::RateLimited => StatusCode::TOO_MANY_REQUESTS,
        ErrorCode::NotReady | ErrorCode::Draining | ErrorCode::Unavailable | ErrorCode::WorldNotOnline => {
            StatusCode::SERVICE_UNAVAILABLE
        }
        ErrorCode::Internal | ErrorCode::FunctionFailed => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

pub(super) async fn method_not_allowed() -> Response {
    let refusal = Refusal::new(ErrorCode::BadMessage, "this path has no such method");
    (StatusCode::METHOD_NOT_ALLOWED, Json(refusal.for_clients())).into_response()
}
