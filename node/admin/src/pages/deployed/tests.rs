use proptest::prelude::*;
use rookery_releases::Release;
use rookery_releases::manifest::Manifest;

use super::*;
use crate::pages::answer::{FOR_GOOD, PRIVATE, REVALIDATED};

const LEVEL: &str = "levels/65f1c2a9e4b0d83a7c19f2de.json";

fn script(number: u64) -> String {
    format!("main-a{number:015}.immutable.js")
}

fn release(number: u64, others: &[&str]) -> Release {
    let (blob, script) = (Blob::of(&number.to_le_bytes()), script(number));
    let paths = [INDEX, &script].into_iter().chain(others.iter().copied());
    let manifest = Manifest {
        files: paths.map(|path| (path.into(), blob.clone())).collect(),
        ..Manifest::default()
    };
    Release::new(number, manifest.digest(), Arc::new(manifest), Arc::default())
}

fn activate(retained: &mut Retained, release: Release) {
    let number = release.number;
    retained.earlier.splice(..0, retained.active.replace(release));
    retained.earlier.retain(|other| other.number != number);
}

fn chosen(choice: &Choice<'_>) -> Option<(u64, &'static str, bool)> {
    match choice {
        Choice::File(file) => Some((file.release.number, file.caching, file.pins)),
        Choice::Folder | Choice::Missing => None,
    }
}

fn headers(lines: &str) -> HeaderMap {
    let pairs = lines.split('|').filter_map(|line| line.split_once(": "));
    pairs
        .map(|(name, value)| (name.parse().unwrap(), value.as_bytes().try_into().unwrap()))
        .collect()
}

#[test]
fn each_request_gets_the_release_of_its_page_and_shared_caches_only_the_active_one() {
    use Purpose::{Exact, Inspect, Load, Open, Worker};
    let mut retained = Retained::default();
    let first = release(1, &["level.json", "gone.html", "robots.txt"]);
    let old = Some(ReleaseId::of(&first));
    activate(&mut retained, first);
    activate(&mut retained, release(2, &["level.json", "new.png", LEVEL]));
    let new = retained.active.as_ref().map(ReleaseId::of);
    let frame = Wanted {
        path: "help",
        pin: old,
        purpose: Load,
    };
    assert_eq!(chosen(&frame.choose(&retained, Some(INDEX))), Some((1, PRIVATE, false)));
    for (purpose, path, pin, expected) in [
        (Worker, "level.json", old, Some((2, PRIVATE, true))),
        (Worker, "level.json", new, Some((2, REVALIDATED, false))),
        (Open, INDEX, old, Some((2, PRIVATE, true))),
        (Inspect, INDEX, old, Some((2, REVALIDATED, false))),
        (Load, "level.json", old, Some((1, PRIVATE, false))),
        (Load, "level.json", None, Some((2, REVALIDATED, false))),
        (Load, LEVEL, None, Some((2, REVALIDATED, false))),
        (Load, &script(1), None, Some((1, FOR_GOOD, false))),
        (Load, "gone.html", None, Some((1, PRIVATE, false))),
        (Open, "gone.html", old, Some((1, PRIVATE, true))),
        (Open, "gone.html", None, None),
        (Inspect, "robots.txt", None, None),
        (Exact, "level.json", old, Some((1, FOR_GOOD, false))),
        (Exact, "new.png", old, None),
    ] {
        let wanted = Wanted { path, pin, purpose };
        assert_eq!(chosen(&wanted.choose(&retained, None)), expected, "{wanted:?}");
    }
    // A page whose files are all hashed needs no cookie, but must replace one that is there.
    activate(&mut retained, release(3, &[]));
    for (pin, expected) in [(None, (3, REVALIDATED, false)), (old, (3, PRIVATE, true))] {
        let wanted = Wanted {
            path: "rooms/0f3a9c1b5d7e2468",
            pin,
            purpose: Open,
        };
        assert_eq!(chosen(&wanted.choose(&retained, Some(INDEX))), Some(expected));
    }
}

#[test]
fn only_documents_and_service_workers_move_a_browser_to_the_active_release() {
    const FETCH: &str = "accept: text/html|sec-fetch-dest: empty|sec-fetch-mode: cors";
    const FRAME: &str = "accept: text/html|sec-fetch-dest: iframe|sec-fetch-site: same-origin";
    for (path, lines, expected) in [
        (INDEX, "", Purpose::Open),
        (INDEX, FRAME, Purpose::Open),
        (INDEX, FETCH, Purpose::Inspect),
        ("rules.html", "accept: text/html", Purpose::Open),
        ("rules.html", FRAME, Purpose::Load),
        ("rules.html", FETCH, Purpose::Load),
        ("map.png", "accept: text/html", Purpose::Inspect),
        ("sw.js", "service-worker: script", Purpose::Worker),
        (".well-known/assetlinks.json", "", Purpose::Inspect),
    ] {
        assert_eq!(Purpose::of(path, &headers(lines)), expected, "{path} {lines}");
    }
}

#[test]
fn the_cookie_is_found_among_others() {
    let (cookie, id) = (Cookie::of_cluster("my; game"), ReleaseId::of(&release(1, &[])));
    for request in ["", "sec-fetch-dest: document"] {
        let set = cookie.write(id, &headers(request));
        let sent = headers(&format!(
            "cookie: a=b|cookie: name=Zoë; {}",
            set.split(';').next().unwrap()
        ));
        assert_eq!(cookie.read(&sent), Some(id));
        assert_eq!(Cookie::of_cluster("game").read(&sent), None);
    }
}

proptest! {
    /// A page gets the files of its own game release even from a node that lags. Activating a release number again is a rollback. The node
    /// may have any earlier view of the releases, and may be cut off from the database.
    #[test]
    fn a_page_gets_its_own_files_from_a_node_that_lags(
        numbers in prop::collection::vec(0..6_u64, 1..12),
        opened_at: prop::sample::Index,
        node: prop::sample::Index,
        is_cut_off: bool,
    ) {
        let (mut now, mut views) = (Retained::default(), vec![Retained::default()]);
        for number in &numbers {
            activate(&mut now, release(*number, &["level.json"]));
            views.push(now.clone());
        }
        let page = opened_at.get(&views[1..]).active.as_ref().unwrap();
        let (known, pin, script) = (node.get(&views), Some(ReleaseId::of(page)), script(page.number));
        for (path, pin, purpose) in [("level.json", pin, Purpose::Load), ("level.json", pin, Purpose::Exact), (&script, None, Purpose::Load)] {
            let wanted = Wanted { path, pin, purpose };
            let mut choice = wanted.choose(known, None);
            if wanted.suggests_lag(known, &choice) {
                if !is_cut_off {
                    choice = wanted.choose(&now, None);
                } else if wanted.needs_unknown_release(known, &choice) {
                    continue;
                }
            }
            prop_assert_eq!(chosen(&choice).map(|file| file.0), Some(page.number));
        }
    }

    #[test]
    fn the_pieces_of_a_range_cover_it_and_stay_within_their_chunks(start in 0..4_usize << 20, len in 1..3_usize << 20) {
        let mut next = start;
        for (index, within) in pieces(start as u64..(start + len) as u64) {
            prop_assert!(index * CHUNK_BYTES + within.start == next && !within.is_empty() && within.end <= CHUNK_BYTES);
            next += within.len();
        }
        prop_assert_eq!(next, start + len);
    }
}
