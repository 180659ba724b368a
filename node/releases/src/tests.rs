//! Tests of the pure rules of game releases. The store's test suite and `tests/tests/services/releases.rs` cover the code that does IO.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;
use rookery_config::ReleasesSection;
use rookery_config::signature::{Keys, SigningKey};
use rookery_protocol::{Digest, ErrorCode};
use rookery_store::releases::{ReleaseRow, ReleaseState};

use crate::manifest::{Blob, CHUNK_BYTES, Component, FILES_MAX, Manifest, sha256};
use crate::retention::{RETAINED_MAX, expired};
use crate::wire::Signatures;
use crate::{batch, verdict};

fn page(paths: &[&str]) -> Manifest {
    Manifest {
        files: paths.iter().map(|&path| (path.into(), Blob::of(b"x"))).collect(),
        ..Manifest::default()
    }
}

#[test]
fn paths_that_leave_the_page_or_are_not_served_are_refused() {
    let long = "a".repeat(513);
    for path in [
        "", "/a", "../a", "a/../b", "./a", "a//b", "a/", "a\\b", "C:/a", "a\0", "a\nb", ".env", "a/.git/b", "v1/ws",
        &long,
    ] {
        assert_eq!(
            page(&[path]).check().unwrap_err().code,
            ErrorCode::BadMessage,
            "{path:?}"
        );
    }
    page(&["a", "a/b"]).check().unwrap_err();
    page(&["v1.js", "a/v1/b", "a..b", "é 100%.png", ".well-known/security.txt"])
        .check()
        .unwrap();
}

#[test]
fn lengths_must_fit_the_chunks_and_the_limits() {
    for bytes in [0, 2, CHUNK_BYTES as u64 + 1, u64::MAX] {
        let mut manifest = page(&["a", "b"]);
        manifest.files.get_mut("b").unwrap().bytes = bytes;
        manifest.check().unwrap_err();
    }
    let mut many = page(&[]);
    many.files
        .extend((0..FILES_MAX).map(|n| (n.to_string().into(), Blob::of(b""))));
    many.check().unwrap();
    many.files.insert("more".into(), Blob::of(b""));
    assert_eq!(many.check().unwrap_err().code, ErrorCode::TooLarge);
}

#[test]
fn a_signature_holds_for_the_whole_manifest_and_one_of_a_module_does_not_count() {
    let key = SigningKey::from_pem(SigningKey::generate().as_bytes()).unwrap();
    let (keys, signed) = (Keys::new(vec![key.public()]), page(&["a"]));
    let mut signatures = Signatures::of(&signed, &key);
    let refusal = |manifest: &Manifest, signatures: &Signatures| {
        verdict::admit(manifest, &manifest.digest(), Some(signatures), &keys)
            .err()
            .map(|refusal| refusal.code)
    };
    assert_eq!(refusal(&signed, &signatures), None);
    let mut others = [page(&["b"]), signed.clone(), signed.clone()];
    others[1].settings.push('\n');
    others[2].modules.insert("duel".into(), Component::of(b"x"));
    for other in others {
        assert_eq!(refusal(&other, &signatures), Some(ErrorCode::ModuleUnsigned));
    }
    signatures.release = key.sign(&signed.digest()).to_string();
    assert_eq!(refusal(&signed, &signatures), Some(ErrorCode::ModuleUnsigned));
}

/// Activates game release `number` as the database would: a deploy if the number is new, otherwise a rollback.
fn activate(state: &mut ReleaseState, number: u64) {
    if number > state.last {
        state.last = number;
        state.releases.push(ReleaseRow {
            number,
            digest: Digest([0; 32]),
            manifest: Vec::new(),
            signatures: None,
            previous: state.active,
            author: String::new(),
            created_at: state.now_ms,
            replaced_at: None,
        });
    }
    state.active = Some(number);
    for row in &mut state.releases {
        row.replaced_at = row.replaced_at.or(Some(state.now_ms)).filter(|_| row.number != number);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn a_batch_is_read_back_and_any_changed_byte_is_noticed(chunks in vec(vec(any::<u8>(), 1..40), 1..6), at: usize, by in 1..=255_u8) {
        let chunks = BTreeMap::from_iter(chunks.into_iter().map(|chunk| (sha256(&chunk), Bytes::from(chunk))));
        let mut body = Vec::new();
        chunks.iter().for_each(|(digest, chunk)| batch::append(&mut body, digest, chunk));
        let at = at % body.len();
        prop_assert_eq!(&batch::read(body.clone().into()).unwrap(), &chunks);
        prop_assert_ne!(batch::read(body[..at].to_vec().into()), Ok(chunks));
        body[at] ^= by;
        prop_assert!(batch::read(body.into()).is_err());
    }

    #[test]
    fn a_release_stays_while_a_rollback_reaches_it_or_a_page_may_need_it(
        keep in 1..=50_usize,
        keep_ms in 0..1_000_u64,
        steps in vec((1..9_u64, prop::bool::weighted(0.2)), 1..200),
    ) {
        let keep_for = Duration::from_millis(keep_ms);
        let rules = ReleasesSection { keep: keep as u32, keep_for, ..ReleasesSection::default() };
        let (mut state, mut stack, mut history) = (ReleaseState::default(), Vec::new(), Vec::new());
        for (pause_ms, is_rollback) in steps {
            state.now_ms += pause_ms;
            if is_rollback && stack.len() > 1 {
                stack.pop();
            } else {
                stack.push(state.last + 1);
            }
            history.extend(state.active);
            activate(&mut state, *stack.last().unwrap());
            let gone = expired(&state, &rules);
            for row in &state.releases {
                let among_last = |list: &[u64], count| list.iter().rev().take(count).any(|number| *number == row.number);
                let is_recent = row.replaced_at.is_some_and(|at| state.now_ms - at < keep_ms);
                if among_last(&stack, keep) || is_recent && among_last(&history, 50) {
                    prop_assert!(!gone.contains(&row.number));
                } else if !is_recent {
                    prop_assert!(gone.contains(&row.number));
                }
            }
            stack.retain(|number| !gone.contains(number));
            state.releases.retain(|row| !gone.contains(&row.number));
            prop_assert!(state.releases.len() <= RETAINED_MAX);
        }
    }
}
