//! The methods of `Listener` that a simulated client has no use for.

/// Implements the named methods of `Listener` as for a client without synced state, aborts or results to settle.
macro_rules! unused {
    (current_name) => {
        fn current_name(&self) -> String {
            self.name().to_owned()
        }
    };
    (state_channel) => {
        fn state_channel(&self, _: MatchId) -> Option<u64> {
            None
        }
    };
    (offer_packing) => {
        fn offer_packing(&self, _: u64, _: &Arc<rookery_state::inputs::InputSchema>) {}
    };
    (push_state) => {
        fn push_state(&self, frame: Bytes) -> bool {
            self.push(frame);
            false
        }
    };
    (is_backed_up) => {
        fn is_backed_up(&self) -> bool {
            false
        }
    };
    (seated_in_public) => {
        fn seated_in_public(&self, _: MatchId) {}
    };
    (await_settlement) => {
        fn await_settlement(&self, _: MatchId, _: u64) {}
    };
    (has_aborted) => {
        fn has_aborted(&self, _: Option<i64>) -> bool {
            false
        }
    };
    (ask_password) => {
        fn ask_password(self: &Arc<Self>, _: crate::listener::PasswordQuestion) -> Result<(), Refusal> {
            panic!("no simulated match has a password")
        }
    };
    (ask_gate) => {
        fn ask_gate(self: &Arc<Self>, _: crate::listener::GateQuestion) -> Result<(), Refusal> {
            panic!("no simulated match has a gate")
        }
    };
    (enter_zone) => {
        fn enter_zone(_: crate::link::SeatRequest<Self>, _: MatchId, _: &str) {
            panic!("no simulated match is a zone")
        }
    };
    (refuse_join_since) => {
        fn refuse_join_since(self: &Arc<Self>, match_id: MatchId, id: Option<i64>, _: Option<u64>, refusal: Refusal) {
            self.refuse_join(match_id, id, refusal);
        }
    };
    (end_with_last_view) => {
        fn end_with_last_view(&self, _: &rookery_protocol::NodeLife, seat: crate::listener::LateSeat) {
            seat.end(None);
        }
    };
    ($($method:ident),+) => {
        $(unused!($method);)+
    };
}
