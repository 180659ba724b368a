//! The requests of players to the backend: `function.call` and `counter.list`.

use std::sync::Arc;

use rookery_boxed::boxed;
use rookery_hosting::modules::unavailable;
use rookery_protocol::client::{
    CounterMessage, CounterRequest, FunctionMessage, FunctionRequest, JsonText, Payload, PayloadCodec, PayloadOut,
    ServerMessage,
};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_rules::requests::COUNTERS_MAX;
use rookery_session::Session;
use rookery_session::listener::Listener;

use crate::{Backend, Call, CallError, Caller, Player};

/// The answer to a player's request.
type Answer = Result<Option<ServerMessage>, Refusal>;

impl Player {
    pub fn of(session: &Session) -> Self {
        Self {
            id: session.player(),
            name: session.current_name(),
        }
    }
}

#[boxed]
impl Backend {
    /// Serves `function.call`. The call is queued behind the player's earlier ones immediately, not when the future is first polled.
    pub fn serve_function(
        self: &Arc<Self>,
        session: &Session,
        request: FunctionRequest,
    ) -> impl Future<Output = Answer> + Send + use<> {
        let FunctionRequest::Call {
            module,
            function,
            data,
            key,
            fresh,
        } = request;
        let called = json_of(data).map(|data| {
            let call = Call {
                module,
                function,
                caller: Caller::Player(Player::of(session)),
                data,
                key,
                is_fresh: fresh,
            };
            self.call_from(call, Some(session.id()))
        });
        async move {
            let (codec, bytes) = (PayloadCodec::Json, called?.await.0.map_err(CallError::refusal)?);
            let data = PayloadOut { codec, bytes };
            Ok(Some(ServerMessage::Function(FunctionMessage::Result { data })))
        }
    }

    /// Serves `counter.list`.
    ///
    /// # Errors
    /// The refusal that the client gets.
    pub async fn serve_counters(self: Arc<Self>, session: Arc<Session>, request: CounterRequest) -> Answer {
        let CounterRequest::List { module } = request;
        let name = self.matches.modules().resolve(&module).await?.row.name;
        let (namespace, owner) = (self.context.namespace(&name), session.player().to_string());
        let read = self
            .context
            .store()
            .read_counters((&namespace, &owner), "", COUNTERS_MAX)
            .await;
        let (counters, more) = read.map_err(|error| unavailable(&error))?;
        if more.is_some() {
            let message = format!("the player has more than {COUNTERS_MAX} counters: let a function read them by name");
            return Err(Refusal::new(ErrorCode::TooLarge, message).with("limit", COUNTERS_MAX));
        }
        let counters = counters.into_iter().collect();
        Ok(Some(ServerMessage::Counter(CounterMessage::Listed { counters })))
    }
}

fn json_of(data: Payload) -> Result<Option<JsonText>, Refusal> {
    let bad = |why: &dyn std::fmt::Display| Refusal::new(ErrorCode::BadMessage, format!("data: {why}"));
    let bytes = data.into_bytes(PayloadCodec::Json).map_err(|error| bad(&error))?;
    if bytes.is_empty() {
        return Ok(None);
    }
    JsonText::from_bytes(&bytes)
        .map(Some)
        .ok_or_else(|| bad(&"not one JSON text"))
}
