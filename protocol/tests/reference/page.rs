//! Renders the protocol reference by inserting tables of fields, the list of error codes and example conversations into `page.md`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use super::conversations;
use super::declarations::{Declarations, error_codes};
use super::frames::{self, Shown};
use super::messages::{self, Message, WireType, described};

/// The data about requests and messages from which the protocol reference is rendered.
pub(crate) struct Reference {
    pub(crate) requests: Vec<Message>,
    pub(crate) messages: Vec<Message>,
    /// Objects within messages, by the names of their types.
    pub(crate) objects: BTreeMap<String, Message>,
    /// What the golden files show of messages, by `type`, and of the objects in them, by name.
    shown: BTreeMap<String, Shown>,
    /// The required fields of requests, each with the request or object that contains it.
    needed: BTreeSet<(String, String)>,
}

/// The sections of the protocol reference: the `type` prefixes (before the dot) that each covers, and its heading.
pub(crate) const FAMILIES: [(&[&str], &str); 16] = [
    (&["session"], "Sessions"),
    (&["match"], "Matches"),
    (&["queue"], "Queues"),
    (&["party"], "Parties"),
    (&["channel"], "Chat"),
    (&["presence"], "Presence"),
    (&["storage"], "Storage"),
    (&["world"], "Worlds"),
    (&["function", "counter"], "Functions"),
    (&["leaderboard"], "Leaderboards"),
    (&["player"], "Names"),
    (&["relation", "friend", "block", "group"], "Relations"),
    (&["notification"], "Notifications"),
    (&["region"], "Regions"),
    (&["module"], "Mods"),
    (&["watch", "replay"], "Audiences and replays"),
];

/// Message types that answer a request and are also pushed unrequested.
const PUSHED_TOO: [&str; 4] = ["queue.state", "party.state", "channel.left", "watch.left"];

impl Reference {
    pub(crate) fn read() -> Self {
        let declarations = Declarations::read();
        let requests = messages::messages(&declarations, "Request");
        let messages = messages::messages(&declarations, "ServerMessage");
        let mut objects = messages::objects(&declarations, &requests);
        frames::compare(&frames::golden_requests(), &requests, &objects);
        let needed = frames::needed(&requests, &objects);
        let in_messages = messages::objects(&declarations, &messages);
        let shown = frames::compare(&frames::golden_messages(), &messages, &in_messages);
        frames::is_complete(&shown, &messages, &in_messages);
        objects.extend(in_messages);
        Self {
            requests,
            messages,
            objects,
            shown,
            needed,
        }
    }

    pub(crate) fn page(&self) -> String {
        let mut page = include_str!("page.md").to_owned();
        let mut put = |place: &str, text: &str| {
            let place = format!("{{{{{place}}}}}\n");
            assert!(page.contains(&place), "page.md has no {place}");
            page = page.replace(&place, text.trim_start_matches('\n'));
        };
        put("first conversation", &conversations::first());
        put("error", &self.message("error"));
        put("overview", &self.overview());
        put(
            "families",
            &FAMILIES.map(|(family, title)| self.family(family, title)).join("\n"),
        );
        put("error codes", &codes());
        page
    }

    /// Renders the overview table of all requests and pushes. Answers are left out, since each request's entry names its answer.
    fn overview(&self) -> String {
        let mut table = "| | requests | pushes |\n| --- | --- | --- |\n".to_owned();
        let answers: BTreeSet<&str> = self.requests.iter().map(|request| outcome(request).0).collect();
        for (family, title) in FAMILIES {
            let links = |messages: &[Message], is_listed: &dyn Fn(&str) -> bool| {
                let kinds = messages.iter().map(|message| &*message.kind);
                let listed = kinds.filter(|kind| is_of(family, kind) && is_listed(kind));
                listed.map(link).collect::<Vec<_>>().join(", ")
            };
            let requests = links(&self.requests, &|_| true);
            let pushes = links(&self.messages, &|kind| {
                !answers.contains(kind) || PUSHED_TOO.contains(&kind)
            });
            let _ = writeln!(
                table,
                "| [{title}](#{}) | {requests} | {pushes} |",
                title.to_lowercase().replace(' ', "-")
            );
        }
        table
    }

    /// Renders the section of one message family: a conversation, its requests and messages, and the objects in them.
    fn family(&self, family: &[&str], title: &str) -> String {
        let is_in = |message: &&Message| is_of(family, &message.kind);
        let mut text = format!("## {title}\n\n{}", conversations::of(family[0]));
        let mut objects = Vec::new();
        for request in self.requests.iter().filter(is_in) {
            text += &self.request(request);
            objects.extend(described(&request.fields));
        }
        for message in self.messages.iter().filter(is_in) {
            text += &self.message(&message.kind);
            objects.extend(described(&message.fields));
        }
        let mut told = Vec::new();
        while !objects.is_empty() {
            let name = objects.remove(0);
            // `match.joined` has players too, and comes first.
            if told.contains(&name) || name == "PlayerInfo" && family != ["match"] {
                continue;
            }
            let object = &self.objects[&name];
            objects.extend(described(&object.fields));
            let _ = write!(text, "\n### {name}\n\n{}\n", paragraphs(&object.doc));
            text += &self.table(object);
            told.push(name);
        }
        text
    }

    fn request(&self, request: &Message) -> String {
        let (answer, codes) = outcome(request);
        let about = paragraphs(&request.doc[..request.doc.len() - 1]);
        let mut text = format!("\n### `{}`\n\n{about}\n", request.kind);
        let _ = write!(text, "\nAnswer: {}.", link(answer));
        if !codes.is_empty() {
            let codes: Vec<String> = codes.iter().map(|code| format!("`{code}`")).collect();
            let _ = write!(text, " Errors: {}.", codes.join(", "));
        }
        text + "\n" + &self.asked_table(request)
    }

    fn message(&self, kind: &str) -> String {
        let message = self.messages.iter().find(|message| message.kind == kind);
        let message = message.expect("it is declared");
        let asked_by: Vec<String> = self
            .requests
            .iter()
            .filter(|request| outcome(request).0 == kind)
            .map(|request| link(&request.kind))
            .collect();
        let role = match &*asked_by {
            [] if kind == "error" => String::new(),
            [] => "Push. ".into(),
            asked_by => format!("Answer to {}. ", asked_by.join(", ")),
        };
        format!("\n### `{kind}`\n\n{role}{}\n", paragraphs(&message.doc)) + &self.table(message)
    }

    /// Renders the table of fields of a message or object.
    fn table(&self, message: &Message) -> String {
        let Some(shown) = self.shown.get(&message.kind) else {
            return self.asked_table(message);
        };
        if message.fields.is_empty() {
            return String::new();
        }
        let mut table = "\n| field | type | |\n| --- | --- | --- |\n".to_owned();
        for field in &message.fields {
            let presence = match (shown.may_be_absent(field), shown.may_be_null(field)) {
                (true, _) => ", or absent",
                (false, true) => " or null",
                (false, false) => "",
            };
            let (wire_type, about) = (type_text(&field.wire_type), field.doc.join(" "));
            let _ = writeln!(table, "| `{}` | {wire_type}{presence} | {about} |", field.name);
        }
        table
    }

    /// Renders the table of fields of a request, or of an object in a request. An optional field's comment must end with its default.
    fn asked_table(&self, message: &Message) -> String {
        if message.fields.is_empty() {
            return String::new();
        }
        let mut table = "\n| field | type | default | |\n| --- | --- | --- | --- |\n".to_owned();
        for field in &message.fields {
            let (kind, name) = (&message.kind, &field.name);
            let about = field.doc.join(" ");
            let is_needed = self.needed.contains(&(kind.clone(), name.clone()));
            let (about, default) = match about.rsplit_once("Default: ") {
                Some((about, default)) if !is_needed => (about.trim_end(), default.trim_end_matches('.')),
                None if is_needed => (&*about, "required"),
                Some(_) => panic!("{kind} needs `{name}`, and its comment has a default"),
                None => panic!("{kind} does not need `{name}`, and its comment ends without `Default: …`"),
            };
            let wire_type = type_text(&field.wire_type);
            let _ = writeln!(table, "| `{name}` | {wire_type} | {default} | {about} |");
        }
        table
    }
}

/// Parses the last paragraph of a request's doc comment. Returns the type of its answer, and the error codes with which it may be refused.
pub(crate) fn outcome(request: &Message) -> (&str, Vec<&str>) {
    let last = request.doc.last().map_or("", String::as_str);
    let rest = last.strip_prefix("Answered by ");
    let rest = rest.unwrap_or_else(|| panic!("the comment of {} ends with `Answered by`", request.kind));
    let mut words = rest.split('`').skip(1).step_by(2);
    (words.next().expect("a type"), words.collect())
}

fn is_of(family: &[&str], kind: &str) -> bool {
    kind.split_once('.').is_some_and(|(prefix, _)| family.contains(&prefix))
}

fn codes() -> String {
    let mut table = "| code | what it means | what to do |\n| --- | --- | --- |\n".to_owned();
    for (code, doc) in error_codes() {
        let _ = writeln!(table, "| `{code}` | {} | {} |", doc[0], doc[1]);
    }
    table
}

fn paragraphs(doc: &[String]) -> String {
    doc.join("\n\n")
}

fn link(kind: &str) -> String {
    format!("[`{kind}`](#{})", kind.replace('.', ""))
}

fn type_text(wire_type: &WireType) -> String {
    match wire_type {
        WireType::Text => "text".into(),
        WireType::Id => "id".into(),
        WireType::Integer => "integer".into(),
        WireType::Number => "number".into(),
        WireType::Boolean => "boolean".into(),
        WireType::Payload => "payload".into(),
        WireType::ErrorCode => "[code](#error-codes)".into(),
        WireType::Object => "object".into(),
        WireType::OneOf(words) => {
            let words: Vec<String> = words.iter().map(|word| format!("`{word}`")).collect();
            words.join(", ")
        }
        WireType::MapOf(item) => format!("object of {}", plural(item)),
        WireType::ListOf(item) => format!("list of {}", plural(item)),
        WireType::Described(name) => format!("[{name}](#{})", name.to_lowercase()),
    }
}

fn plural(item: &WireType) -> String {
    match item {
        WireType::Text | WireType::Id | WireType::Integer => type_text(item) + "s",
        other => type_text(other),
    }
}
