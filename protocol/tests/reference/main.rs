//! Generates `docs/reference/protocol.md` from the types in `src/client` and their comments, `page.md` beside this file, and frames that
//! the real code reads and writes. The tests check the comments against the golden files: a field without a comment fails, and so does one
//! that no frame has.
//!
//! `ROOKERY_WRITE_GOLDEN=1 cargo test -p rookery-protocol --test reference` writes the page.

mod conversations;
mod declarations;
mod frames;
mod messages;
mod page;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use rookery_protocol::ErrorCode;
use rookery_protocol::client::{Encoding, ServerMessage, Tree};

use self::conversations::Line;
use self::page::Reference;

#[test]
fn the_page_of_the_protocol_is_up_to_date() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/protocol.md");
    let page = Reference::read().page();
    if std::env::var_os("ROOKERY_WRITE_GOLDEN").is_some() {
        std::fs::write(&path, &page).unwrap();
    }
    assert!(
        std::fs::read_to_string(&path).unwrap_or_default() == page,
        "run `ROOKERY_WRITE_GOLDEN=1 cargo test -p rookery-protocol --test reference`"
    );
}

#[test]
fn every_field_has_a_comment() {
    let reference = Reference::read();
    let all = reference
        .requests
        .iter()
        .chain(&reference.messages)
        .chain(reference.objects.values());
    for message in all {
        assert!(!message.doc.is_empty(), "{} has no comment", message.kind);
        for field in &message.fields {
            assert!(
                !field.doc.is_empty(),
                "`{}` of {} has no comment",
                field.name,
                message.kind
            );
        }
    }
}

#[test]
fn every_request_names_its_answer_and_codes_that_exist() {
    let reference = Reference::read();
    let kinds: BTreeSet<&str> = reference.messages.iter().map(|message| &*message.kind).collect();
    for request in &reference.requests {
        let (answer, codes) = page::outcome(request);
        assert!(kinds.contains(answer), "{}: {answer} is no message", request.kind);
        for code in codes {
            assert!(
                ErrorCode::parse(code).is_some(),
                "{}: {code} is no error code",
                request.kind
            );
        }
    }
}

#[test]
fn the_page_has_exactly_the_error_codes_that_there_are() {
    let declared: Vec<String> = declarations::error_codes().into_iter().map(|(code, _)| code).collect();
    let codes: Vec<&str> = ErrorCode::ALL.iter().map(|code| code.as_str()).collect();
    assert_eq!(declared, codes);
    for (code, doc) in declarations::error_codes() {
        assert_eq!(
            doc.len(),
            2,
            "{code}: a paragraph that says what it means, and one that says what to do"
        );
    }
}

#[test]
fn conversations_have_the_answers_that_the_page_promises() {
    let reference = Reference::read();
    for conversation in conversations::all() {
        let mut asked = BTreeMap::new();
        for line in conversation {
            match line {
                Line::Client(frame) => {
                    let frame = Tree::read(Encoding::Json, frame.as_bytes()).unwrap();
                    let kind = frame.get("type").and_then(Tree::as_text).unwrap();
                    let request = reference.requests.iter().find(|request| request.kind == kind).unwrap();
                    asked.insert(frame.get("id").and_then(Tree::as_int), page::outcome(request));
                }
                Line::Node(None, _) => {}
                Line::Node(id, ServerMessage::Error(refusal)) => {
                    assert!(asked[&id].1.contains(&refusal.code.as_str()), "{refusal}");
                }
                Line::Node(id, message) => assert_eq!(message.kind(), asked[&id].0),
            }
        }
    }
}
