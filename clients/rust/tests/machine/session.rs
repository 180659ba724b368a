//! Cases of the session that `clients/transcripts` lacks, or has only in part.

use rookery_client::machine::Input;
use serde_json::{Value, json};

use super::conversation::{Conversation, held, joined};

fn say(seq: u64, data: impl Into<Value>) -> Value {
    json!({"type": "match.data", "match": "m", "seq": seq, "at": 0, "data": data.into()})
}

mod an_input {
    use super::*;

    #[test]
    fn that_made_the_server_close_the_connection_for_its_size_is_not_sent_again() {
        let mut talk = Conversation::seated();
        let (small, large) = (talk.send("small"), talk.send(&"large".repeat(20_000)));
        talk.cut_with(1009, "too_large");
        talk.open(held(10, 0));
        assert_eq!((talk.result(small), talk.result(large)), (None, Some("too_large")));
        assert_eq!(talk.inputs(), ["1:small"]);
    }
}

mod the_end_of_a_match_for_this_client {
    use super::*;

    #[test]
    fn answers_everybody_who_gave_the_seat_up() {
        let mut talk = Conversation::seated();
        let (first, second) = (talk.leave(), talk.leave());
        talk.answer("match.leave", json!({"type": "match.left", "match": "m"}));
        assert_eq!((talk.result(first), talk.result(second)), (Some("done"), Some("done")));
        assert_eq!(talk.last_heard(), "left");
    }
}

mod an_application_that_does_not_keep_up {
    use super::*;

    #[test]
    fn hears_a_reset_once_the_match_has_said_how_things_stand() {
        let mut talk = Conversation::seated();
        talk.push(say(11, "dropped by the driver"));
        talk.heard.clear();
        talk.step(Input::Overflow(talk.seat));
        // The match has said nothing since, but the application has not heard all of it.
        let asked = talk.answer("match.join", joined(json!({"seq": 11})));
        assert_eq!(asked.get("since"), None);
        talk.push(say(12, "heard"));
        assert_eq!(talk.heard, ["seated", "reset", r#"data "heard""#]);
    }

    #[test]
    fn hears_it_also_when_the_connection_breaks_or_the_match_ends_meanwhile() {
        let mut talk = Conversation::seated();
        talk.step(Input::Overflow(talk.seat));
        talk.push(say(11, "void"));
        talk.cut();
        talk.heard.clear();
        talk.open(held(10, 0));
        assert!(talk.said.iter().any(|message| message["type"] == "match.join"));
        talk.push(json!({"type": "match.ended", "match": "m", "result": 1}));
        assert_eq!(talk.heard, ["online", "reset", "ended: 1"]);
    }
}

mod the_connection {
    use super::*;

    #[test]
    fn is_opened_on_a_node_that_the_one_which_is_leaving_names_and_there_last() {
        let mut talk = Conversation::new(&["http://two.test", "http://three.test"]);
        talk.step(Input::Connected(talk.socket));
        talk.refuse("session.open", "draining", json!({"nodes": ["http://three.test"]}));
        talk.reconnect();
        assert_eq!(talk.url, "http://three.test");
        assert_eq!(talk.session.places().all().len(), 3);
    }

    #[test]
    fn is_tried_next_where_the_application_wants_it() {
        let mut talk = Conversation::seated();
        let url = "http://two.test".to_owned();
        talk.step(Input::Prefer { url });
        talk.cut();
        assert_eq!(talk.url, "http://two.test");
        let url = "http://three.test".to_owned();
        talk.step(Input::Prefer { url });
        talk.cut();
        assert_eq!(talk.url, "http://three.test");
    }
}

mod what_the_application_asked_for {
    use super::*;

    #[test]
    fn in_its_own_words_is_followed_as_well() {
        let mut talk = Conversation::seated();
        talk.ask(json!({"type": "match.send", "id": 7, "match": "m", "data": "once"}));
        assert_eq!(talk.said[0]["id"], 7);
        talk.ask(json!({"type": "match.leave", "match": "m"}));
        talk.answer("match.leave", json!({"type": "match.left", "match": "m"}));
        assert_eq!(talk.last_heard(), "left");
        talk.cut();
        assert_eq!(talk.open(json!({}))["resume"]["matches"], json!({}));
        assert!(
            talk.said.is_empty(),
            "an input without `n` is sent once: {:?}",
            talk.said
        );
        talk.ask(json!({"type": "session.close"}));
        talk.answer("session.close", json!({"type": "session.closed"}));
        assert_eq!(talk.last_heard(), "offline");
    }
}
