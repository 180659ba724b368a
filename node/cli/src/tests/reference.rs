//! Generates docs/reference/commands.md from the commands' own help.

use std::fmt::Write as _;

use super::commands;

const HEAD: &str = "\
# Commands

Every command of `rookery`, generated from its `--help`. Results go to standard output, errors to standard error. The exit code is 0 for
success, 64 for wrong usage or configuration, 65 for a replay that diverges, 74 for a [stop that loses matches](parking.md#exit-codes), and 1 for other errors.

## Shared options

The commands that ask a running node take these options.
";

const TABLE: &str = "| argument | default | what it does |\n| --- | --- | --- |\n";

/// Formats text for a Markdown table cell: joins it into one line, and escapes `|` and `<`.
fn cell(text: &str) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let parts = line.split('`').enumerate();
    let parts = parts.map(|(index, part)| {
        if index % 2 == 0 {
            part.replace('<', "&lt;")
        } else {
            part.into()
        }
    });
    parts.collect::<Vec<String>>().join("`").replace('|', "\\|")
}

fn row(argument: &clap::Arg) -> String {
    let help = argument.get_long_help().or(argument.get_help());
    let mut help = help.map(ToString::to_string).unwrap_or_default();
    let mut default = String::new();
    if argument.get_action().takes_values() {
        let values = argument.get_possible_values();
        let values: Vec<String> = values.iter().map(|value| format!("`{}`", value.get_name())).collect();
        if !values.is_empty() {
            help += &format!(" ({})", values.join(", "));
        }
        for value in argument.get_default_values() {
            default += &format!("`{}`", value.display());
        }
    }
    format!("| {} | {default} | {} |\n", cell(&format!("`{argument}`")), cell(&help))
}

/// The rows of `OpsOptions`, which the page has only once.
fn shared_rows() -> String {
    let all = commands();
    let (_, status) = all.iter().find(|(path, _)| path == "rookery status").unwrap();
    let is_shared =
        |argument: &&clap::Arg| matches!(argument.get_id().as_str(), "ops" | "token" | "token_file" | "json");
    status.get_arguments().filter(is_shared).map(row).collect()
}

fn page() -> String {
    let shared = shared_rows();
    let mut page = format!("{HEAD}\n{TABLE}{shared}");
    for (path, mut command) in commands().into_iter().skip(1) {
        let level = "#".repeat(path.split(' ').count());
        let about = command.get_long_about().or(command.get_about()).unwrap().to_string();
        let usage = command.render_usage().to_string().replace("Usage: ", "    ");
        writeln!(
            page,
            "\n{level} {path}\n\n{}.\n\n{usage}",
            cell(about.trim_end_matches('.'))
        )
        .unwrap();
        let shown = |argument: &&clap::Arg| argument.get_id() != "help" && !argument.is_hide_set();
        let rows: String = command.get_arguments().filter(shown).map(row).collect();
        let own = rows.replace(&shared, "");
        if !own.is_empty() {
            write!(page, "\n{TABLE}{own}").unwrap();
        }
        if own != rows {
            page += "\nIt takes the [shared options](#shared-options).\n";
        }
        let after = command.get_after_help().unwrap().to_string();
        writeln!(page, "\n```text\n{}\n```", after.trim_end()).unwrap();
    }
    page
}

#[test]
fn the_page_of_commands_is_up_to_date() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/commands.md");
    if std::env::var_os("ROOKERY_WRITE_GOLDEN").is_some() {
        std::fs::write(path, page()).unwrap();
    }
    assert!(
        std::fs::read_to_string(path).unwrap() == page(),
        "run `ROOKERY_WRITE_GOLDEN=1 cargo test -p rookery-cli page`"
    );
}
