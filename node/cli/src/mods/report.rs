//! Formats the human-readable output of `rookery mod`. Its texts come from untrusted modders, so terminal control characters are replaced.

use rookery_admin::ops::mods::view::{ModView, ModderDetail, ModderView, QuotaView};
use rookery_config::Quota;
use rookery_protocol::mods::ModLine;
use rookery_tools::deploy::printable;

use crate::records::time;
use crate::table::{list, or_dash, table};

/// Formats a multi-line text with every line after the first indented.
fn indented(text: &str) -> String {
    Vec::from_iter(text.lines().map(printable)).join("\n    ")
}

fn state(modder: &ModderView, of: &ModView, needs_approval: bool) -> String {
    match modder.suspended.as_ref().or(of.suspended.as_ref()) {
        Some(reason) if reason.is_empty() => "suspended".into(),
        Some(reason) => format!("suspended: {}", printable(reason)),
        None if of.state == "live" && needs_approval && !of.approved => "awaits approval".into(),
        None => printable(&of.state),
    }
}

pub(super) fn mods(modders: &[ModderView], needs_approval: bool) -> String {
    let mut rows = Vec::new();
    for modder in modders {
        for of in &modder.mods {
            let stored = Quota::Stored.show(of.stored_bytes);
            let cells = [
                &of.name,
                &of.version,
                &state(modder, of, needs_approval),
                &stored,
                &of.title,
                &of.author,
            ];
            rows.push(cells.map(|cell| printable(cell)).to_vec());
        }
        if modder.mods.is_empty() {
            let state = if modder.suspended.is_some() {
                "suspended"
            } else {
                "no mods"
            };
            rows.push(
                [&format!("{}.", modder.modder), "-", state, "-", "", ""]
                    .map(printable)
                    .to_vec(),
            );
        }
    }
    table(&["MOD", "VERSION", "STATE", "STORED", "TITLE", "AUTHOR"], &rows)
}

fn quota_row(view: &QuotaView) -> Vec<String> {
    let show = |amount: u64| {
        view.quota
            .parse::<Quota>()
            .map_or(amount.to_string(), |quota| quota.show(amount))
    };
    let period = match view.quota.parse() {
        Ok(Quota::Publishes | Quota::CompileTime) => " an hour",
        Ok(Quota::Cpu | Quota::Traffic | Quota::Operations | Quota::LogLines) => " a second",
        _ => "",
    };
    let reached = or_dash((view.reached > 0).then_some(view.reached));
    vec![
        printable(&view.quota),
        or_dash(view.used.map(show)),
        show(view.limit) + period,
        reached,
    ]
}

pub(super) fn detail(detail: &ModderDetail) -> String {
    let view = &detail.view;
    let token = match view.expires_at {
        _ if !view.has_token => "none".into(),
        Some(at) => format!("until {}", time(at)),
        None => "until it is revoked".into(),
    };
    let head = [
        ("modder", printable(&view.modder)),
        ("token", token),
        (
            "grants",
            or_dash((!view.grants.is_empty()).then(|| printable(&view.grants.join(", ")))),
        ),
        (
            "must fit",
            or_dash(detail.base.as_ref().map(|base| printable(&base.module))),
        ),
    ];
    let mut parts = vec![list(&head)];
    parts.extend((!view.mods.is_empty()).then(|| mods(std::slice::from_ref(view), detail.needs_approval)));
    let described = view.mods.iter().filter(|of| !of.description.is_empty());
    parts.extend(described.map(|of| printable(&format!("{}: {}", of.name, of.description))));
    if !detail.matches.is_empty() {
        let rows = detail.matches.iter().map(|it| {
            vec![
                it.id.to_string(),
                printable(&it.module),
                printable(&it.version),
                format!("{:.12}", printable(&it.digest)),
                it.players.to_string(),
            ]
        });
        parts.push(table(
            &["MATCH", "MOD", "VERSION", "DIGEST", "PLAYERS"],
            &Vec::from_iter(rows),
        ));
    }
    parts.push(table(
        &["QUOTA", "USED", "LIMIT", "REACHED"],
        &Vec::from_iter(detail.quotas.iter().map(quota_row)),
    ));
    parts.extend(detail.trouble.iter().map(|it| {
        indented(&format!(
            "{}: {} × {} since its last change, last: {}",
            it.module, it.count, it.kind, it.example
        ))
    }));
    parts.join("\n\n")
}

pub(super) fn line(line: &ModLine) -> String {
    let parts = [
        &time(line.at_us / 1_000),
        &format!("{:5}", line.level),
        &line.module,
        &line.source,
        &line.text,
    ];
    indented(&Vec::from_iter(parts.into_iter().filter(|part| !part.is_empty()).map(String::as_str)).join(" "))
}
