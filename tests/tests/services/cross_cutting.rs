//! Checks docs/reference/cross-cutting.md against the server. Every request, push, route and table needs a row there, and the cells are
//! tested.
//!
//! One scenario (a scene) is played without any rule, and then once under each rule, such as a ban or an erasure. The rule applies to the
//! player Ana, and Ben makes requests about her. A cell says how an outcome differs from that of the scene without rules.

mod lists;
mod page;
mod requests;
mod routes;
mod scene;

use std::collections::BTreeSet;

use futures_util::future::join_all;
use rookery_tests::harness::TestCluster;
use sqlx::SqlitePool;

use self::page::{Page, Rule, Section, Verdict};
use self::scene::{Outcome, Outcomes, Scene, Shown, Stage, Variant};

/// The cells of cross-cutting.md that claim an effect but that no scene tests, each as its rule and a prefix of the row's name.
const UNTRIED: &[(Rule, &str)] = &[
    // It follows from `party.state`: the tests of matchmaking show that a party's tickets expire when a member is out.
    (Rule::Block, "queue.expired"),
    (Rule::Erasure, "queue.expired"),
    // They would remove the scores of the other scenes.
    (Rule::Namespace, "DELETE /v1/leaderboards/"),
];

#[tokio::test(flavor = "multi_thread")]
async fn every_request_push_route_and_table_has_its_row() {
    let (page, cluster) = (Page::read(), TestCluster::start(1).await);
    let database = SqlitePool::connect(cluster.store_url()).await.unwrap();
    let (requests, pushes) = lists::requests_and_pushes();
    let tables = lists::tables(&database).await;
    let paths = page.names(Section::PlayersRoutes).into_iter();
    let paths = paths.map(|route| route.split_once(' ').unwrap().1.to_owned()).collect();
    let operators = lists::operators_routes(&cluster.ops(0)).await;
    let mut faults = Vec::new();
    for (listed, existing) in [
        (page.names(Section::Requests), requests),
        (page.names(Section::Pushes), pushes),
        (paths, lists::players_paths()),
        (page.names(Section::OperatorsRoutes), operators),
        (page.names(Section::Tables), tables.keys().cloned().collect()),
    ] {
        faults.extend(existing.difference(&listed).map(|name| format!("{name} has no row")));
        faults.extend(
            listed
                .difference(&existing)
                .map(|name| format!("{name} does not exist")),
        );
    }
    for row in page.rows(Section::Tables) {
        let has_namespace = tables
            .get(&row.name)
            .into_iter()
            .flatten()
            .any(|column| column == "namespace");
        if has_namespace && *row.cell(Rule::Namespace) != Verdict::Separate {
            faults.push(format!("{} has a namespace", row.name));
        }
    }
    assert!(faults.is_empty(), "in docs/reference/cross-cutting.md: {faults:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_rule_does_what_its_cells_say() {
    let (page, stage) = (Page::read(), Stage::start().await);
    let played = join_all(Variant::ALL.map(|variant| play(&stage, &page, variant))).await;
    let plain = &played[0].0;
    let mut faults: Vec<String> = played.iter().flat_map(|(_, faults)| faults.clone()).collect();
    let sections = [
        Section::Requests,
        Section::Pushes,
        Section::PlayersRoutes,
        Section::OperatorsRoutes,
    ];
    for (variant, (outcomes, _)) in Variant::ALL.into_iter().zip(&played) {
        let Some(rule) = variant.rule() else { continue };
        for section in sections {
            for row in page.rows(section) {
                let (name, cell) = (row.label(), row.cell(rule));
                if UNTRIED.iter().any(|(of, start)| *of == rule && name.starts_with(start)) {
                    continue;
                }
                let (without, with) = (plain.get(rule, &name), outcomes.get(rule, &name));
                let holds = match (without, with) {
                    _ if *cell == Verdict::Sent => outcomes.was_sent(&name),
                    (Some(without), Some(with)) => holds(rule, cell, without, with),
                    _ => *cell == Verdict::NoEffect && section != Section::Requests,
                };
                if !holds {
                    faults.push(format!(
                        "{name}, {variant:?}: the page says {cell:?}; it is {with:?}, and {without:?} without the rule"
                    ));
                }
            }
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

/// Plays one variant of the test scenario. Returns its outcomes, and the faults that are evident without comparing it to another variant.
async fn play(stage: &Stage, page: &Page, variant: Variant) -> (Outcomes, Vec<String>) {
    let scene = Scene::set(stage, variant).await;
    let (mut faults, had_texts) = (Vec::new(), scene.tables_with_her_texts().await);
    scene.impose().await;
    scene.await_pushes(page).await;
    if variant == Variant::Erasure {
        let is_erased = |table: &String| {
            let mut rows = page.rows(Section::Tables);
            rows.any(|row| row.name == *table && matches!(row.cell(Rule::Erasure), Verdict::Deleted | Verdict::Emptied))
        };
        assert!(had_texts.len() > 10, "{had_texts:?}");
        let unlisted = had_texts.iter().filter(|table| !is_erased(table));
        faults.extend(unlisted.map(|table| format!("{table} has a player's texts, and its row does not erase them")));
        let mut left = scene.tables_with_her_texts().await;
        // The image of a match that still runs has its last outputs.
        left.retain(|table| table != "journals");
        faults.extend(
            left.iter()
                .map(|table| format!("{table} still has the erased player's texts")),
        );
    }
    if matches!(variant, Variant::Ban | Variant::Erasure) {
        faults.extend(scene.ask_all_without_session().await);
    }
    scene.read_routes().await;
    scene.ask_as_stranger().await;
    if variant == Variant::Private {
        let leaks = scene.ben.heard_of(&[&scene.room, &scene.code]).await;
        faults.extend(
            leaks
                .iter()
                .map(|frame| format!("a stranger is shown a private match: {frame}")),
        );
    }
    if scene.has_passed_the_gate().await == (variant == Variant::Mute) {
        faults.push(format!(
            "{variant:?}: the gate `chat` gets all lines but a muted player's"
        ));
    }
    scene.ask_as_guest().await;
    scene.change_by_routes().await;
    (scene.outcomes(), faults)
}

/// Whether a cell of cross-cutting.md correctly describes how the outcome `with` the rule differs from the one `without` it.
fn holds(rule: Rule, cell: &Verdict, without: &Outcome, with: &Outcome) -> bool {
    let relevant = |shown: &BTreeSet<Shown>| -> BTreeSet<Shown> {
        let shown = shown.iter().copied();
        shown
            .filter(|shown| (*shown == Shown::Room) == (rule == Rule::Private))
            .collect()
    };
    let Ok(without) = without.as_ref().map(relevant) else {
        return false;
    };
    match (cell, with.as_ref().map(relevant)) {
        (Verdict::NoEffect, Ok(with)) => with == without,
        (Verdict::Refused(code), Err(with)) => code == with,
        (Verdict::Hidden, Ok(with)) => with.is_subset(&without) && with != without,
        (Verdict::Separate, Ok(with)) => without.contains(&Shown::Gold) && !with.contains(&Shown::Gold),
        (Verdict::Separate, Err(with)) => ["storage.not_found", "storage.conflict"].contains(&with.as_str()),
        _ => false,
    }
}
