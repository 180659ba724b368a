//! `rookery relations`, `rookery group …` and `rookery notification …`: show and change players' social data through any node.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use rookery_admin::ops::social::{Notified, NotifyRequest};
use rookery_protocol::client::{
    Group, GroupPage, GroupRole, JsonText, Notification, NotificationPage, Relation, RelationPage,
};
use rookery_tools::console::say;
use rookery_tools::operator::{OpsClient, OpsOptions, pretty, segment};
use serde::Serialize;
use serde_json::json;

use super::table::{list, or_dash, table};

/// List a player's friends, blocks and groups, with the invitations.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery relations 01k6e4v7q2x9c8d3f5g0h1j2m4")]
pub(super) struct Relations {
    /// The player's id.
    player: String,
    /// Only relations of this kind.
    #[arg(long, value_parser = ["friend", "block", "member"])]
    kind: Option<String>,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Relations {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let (client, mut all) = (self.ops.client()?, RelationPage::default());
        for kind in self
            .kind
            .as_deref()
            .map_or(vec!["friend", "block", "member"], |kind| vec![kind])
        {
            let path = format!("/v1/players/{}/relations?kind={kind}&limit=1000", segment(&self.player));
            all.relations.extend(fetch_relations(&client, &path)?);
        }
        let row = |relation: &Relation| {
            let (id, name) = match &relation.group {
                Some(group) => (group.clone(), &relation.group_name),
                None => (relation.player.to_string(), &relation.name),
            };
            let (kind, state) = (relation.kind.as_str().into(), relation.state.as_str().into());
            vec![
                kind,
                id,
                state,
                or_dash(relation.role.map(GroupRole::as_str)),
                or_dash(name.as_ref()),
            ]
        };
        let rows: Vec<_> = all.relations.iter().map(row).collect();
        print(
            &self.ops,
            &all,
            table(&["KIND", "WITH", "STATE", "ROLE", "NAME"], &rows),
        )
    }
}

/// List, show and delete players' groups.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery group list knights")]
pub(super) struct Groups {
    #[command(subcommand)]
    command: GroupCommand,
}

#[derive(Debug, Subcommand)]
enum GroupCommand {
    /// List groups in the order of their names.
    #[command(after_help = "Example:\n  rookery group list knights")]
    List {
        /// Only names with this prefix, ignoring case.
        query: Option<String>,
        #[command(flatten)]
        ops: OpsOptions,
    },
    /// Show a group with its members, and who is invited or has asked to join.
    #[command(after_help = "Example:\n  rookery group show 01k6e5a3b7c9d2e4f6g8h0j1k3")]
    Show {
        /// The group's id.
        group: String,
        #[command(flatten)]
        ops: OpsOptions,
    },
    /// Delete a group. Its members are told, and its name is free again.
    #[command(after_help = "Example:\n  rookery group delete 01k6e5a3b7c9d2e4f6g8h0j1k3")]
    Delete {
        /// The group's id.
        group: String,
        #[command(flatten)]
        ops: OpsOptions,
    },
}

impl Groups {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        match self.command {
            GroupCommand::List { query, ops } => list_groups(&ops, &query.unwrap_or_default()),
            GroupCommand::Show { group, ops } => show_group(&ops, &group),
            GroupCommand::Delete { group, ops } => {
                let answer: serde_json::Value = ops.client()?.delete(&format!("/v1/groups/{}", segment(&group)))?;
                print(&ops, &answer, format!("group {group} is deleted"))
            }
        }
    }
}

/// Send notifications to players, and read theirs.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery notification list 01k6e4v7q2x9c8d3f5g0h1j2m4")]
pub(super) struct Notifications {
    #[command(subcommand)]
    command: NotificationCommand,
}

#[derive(Debug, Subcommand)]
enum NotificationCommand {
    /// Send a notification. A player who is offline gets it with the next session.
    #[command(after_help = "Example:\n  rookery notification send 01k6e4v7q2x9c8d3f5g0h1j2m4 gold 100")]
    Send {
        /// The player's id.
        player: String,
        /// A word by which the game tells notifications apart.
        kind: String,
        /// The notification's data, as JSON, up to 4 KiB.
        #[arg(value_parser = json_text, allow_negative_numbers = true)]
        data: Option<JsonText>,
        #[command(flatten)]
        ops: OpsOptions,
    },
    /// List the notifications that are kept for a player.
    #[command(after_help = "Example:\n  rookery notification list 01k6e4v7q2x9c8d3f5g0h1j2m4")]
    List {
        /// The player's id.
        player: String,
        #[command(flatten)]
        ops: OpsOptions,
    },
}

impl Notifications {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        match self.command {
            NotificationCommand::Send {
                player,
                kind,
                data,
                ops,
            } => {
                let path = format!("/v1/players/{}/notifications", segment(&player));
                let sent: Notified = ops.client()?.post(&path, NotifyRequest { kind, data })?;
                print(&ops, &sent, format!("notification {} is stored", sent.number))
            }
            NotificationCommand::List { player, ops } => list_notifications(&ops, &player),
        }
    }
}

fn list_groups(ops: &OpsOptions, query: &str) -> anyhow::Result<ExitCode> {
    let (client, mut all) = (ops.client()?, GroupPage::default());
    let mut cursor = Some(String::new());
    while let Some(after) = cursor {
        let page: GroupPage = client.get(&format!(
            "/v1/groups?limit=1000&query={}&cursor={}",
            segment(query),
            segment(&after)
        ))?;
        all.groups.extend(page.groups);
        cursor = page.cursor;
    }
    let row = |group: &Group| {
        let (members, max) = (group.members.to_string(), group.max_members.to_string());
        vec![
            group.group.clone(),
            members,
            max,
            yes_or_no(group.open),
            group.name.clone(),
        ]
    };
    let rows: Vec<_> = all.groups.iter().map(row).collect();
    print(ops, &all, table(&["GROUP", "MEMBERS", "MAX", "OPEN", "NAME"], &rows))
}

fn show_group(ops: &OpsOptions, id: &str) -> anyhow::Result<ExitCode> {
    let (client, path) = (ops.client()?, format!("/v1/groups/{}", segment(id)));
    let group: Group = client.get(&path)?;
    let relations = fetch_relations(&client, &format!("{path}/members?limit=1000"))?;
    let head = list(&[
        ("group", group.group.clone()),
        ("name", group.name.clone()),
        ("open", yes_or_no(group.open)),
        ("members", format!("{} of {}", group.members, group.max_members)),
    ]);
    let row = |member: &Relation| {
        let (role, name) = (
            or_dash(member.role.map(GroupRole::as_str)),
            or_dash(member.name.as_ref()),
        );
        vec![member.player.to_string(), member.state.as_str().into(), role, name]
    };
    let rows: Vec<_> = relations.iter().map(row).collect();
    let text = format!("{head}\n\n{}", table(&["PLAYER", "STATE", "ROLE", "NAME"], &rows));
    print(ops, &json!({"group": group, "relations": relations}), text)
}

fn list_notifications(ops: &OpsOptions, player: &str) -> anyhow::Result<ExitCode> {
    let (client, mut all) = (ops.client()?, NotificationPage::default());
    loop {
        let after = all.notifications.last().map_or(0, |last| last.number);
        let page: NotificationPage =
            client.get(&format!("/v1/players/{}/notifications?after={after}", segment(player)))?;
        (all.read, all.last) = (page.read, page.last);
        if page.notifications.is_empty() {
            break;
        }
        all.notifications.extend(page.notifications);
    }
    let row = |one: &Notification| {
        let data = one
            .data
            .as_ref()
            .map(|data| data.as_str().replace(char::is_control, " "));
        let (is_read, module) = (yes_or_no(one.number <= all.read), or_dash(one.module.as_ref()));
        vec![one.number.to_string(), is_read, module, one.kind.clone(), or_dash(data)]
    };
    let rows: Vec<_> = all.notifications.iter().map(row).collect();
    print(ops, &all, table(&["NUMBER", "READ", "MODULE", "KIND", "DATA"], &rows))
}

/// Fetches all pages of the list of relations at `path`.
fn fetch_relations(client: &OpsClient, path: &str) -> anyhow::Result<Vec<Relation>> {
    let (mut relations, mut cursor) = (Vec::new(), Some(String::new()));
    while let Some(after) = cursor {
        let page: RelationPage = client.get(&format!("{path}&cursor={}", segment(&after)))?;
        relations.extend(page.relations);
        cursor = page.cursor;
    }
    Ok(relations)
}

pub(super) fn json_text(text: &str) -> Result<JsonText, &'static str> {
    JsonText::new(text.trim()).ok_or("it is not JSON; a text needs double quotes within the shell's, as in '\"hello\"'")
}

fn yes_or_no(is_so: bool) -> String {
    if is_so { "yes" } else { "no" }.into()
}

fn print(ops: &OpsOptions, answer: &impl Serialize, text: String) -> anyhow::Result<ExitCode> {
    say(if ops.json { pretty(answer) } else { text });
    Ok(ExitCode::SUCCESS)
}
