//! Compares the released version's JSON responses with this version's. Every old field must still exist with the same type, and with the
//! same value unless it is volatile (such as a time). New fields are allowed.

use std::collections::BTreeMap;

use serde_json::Value;

/// The length of an id as text.
const ID_LEN: usize = 26;

/// The fields whose values may differ between two clusters that ran the same script: those that depend on the time or the machine, and
/// human-readable messages.
const OF_TWO: &[&str] = &[
    // Requests are numbered, and some are said again.
    "id",
    // Times and what they are of.
    "at",
    "at_ms",
    "at_us",
    "now",
    "seq",
    "waited_ms",
    "estimate_ms",
    "oldest_ms",
    "rtt_ms",
    "retry_ms",
    "within_ms",
    "created_at",
    "started_at",
    "ended_at",
    "published_at",
    "replaced_at",
    "first_us",
    "saved_at",
    "updated_at",
    "failed_at",
    "exported_at",
    "expires_at",
    "refreshed_at",
    "since_ms",
    "heard_ms",
    // Drawn by lot.
    "access_token",
    "refresh_token",
    "resume_token",
    "token",
    "recording",
    "state_hash",
    "generation",
    // Where a node listens, and where something was written.
    "file",
    "nodes",
    "client",
    "peer",
    "url",
    // What a match takes, and how a busy machine fares.
    "bytes",
    "health",
    "usage",
    "message",
    // Of a node, which is another in each release; and of stored values.
    "version",
];

#[derive(Debug)]
pub(super) struct Comparison {
    /// The fields whose type must match but whose value may differ: volatile values and human-readable messages.
    of_the_moment: Vec<&'static str>,
    /// Maps each id in the released version's responses to its counterpart in this version's. `None` unless the responses come from two
    /// different clusters.
    ids: Option<BTreeMap<String, String>>,
    lost: Vec<String>,
}

impl Comparison {
    /// Creates a comparison of two reads of the same data, in which ids must be equal too.
    pub(super) fn of_the_same(of_the_moment: &[&'static str]) -> Self {
        Self {
            of_the_moment: of_the_moment.to_vec(),
            ids: None,
            lost: Vec::new(),
        }
    }

    /// Creates a comparison of two clusters that ran the same script. Each id of the released version must always map to the same id of
    /// this version.
    pub(super) fn of_two() -> Self {
        Self {
            ids: Some(BTreeMap::new()),
            ..Self::of_the_same(OF_TWO)
        }
    }

    /// Compares an old value with a new one, and records any incompatibility under the label `what`.
    pub(super) fn compare(&mut self, what: &str, then: &Value, now: &Value) {
        let lost = self.lost.len();
        self.value(what, then, now, false);
        if self.lost.len() > lost {
            self.lost.push(format!("  then {then}\n  now  {now}"));
        }
    }

    /// Asserts that no comparison has found an incompatibility.
    ///
    /// # Panics
    /// If one has. The message lists all of them.
    pub(super) fn assert_nothing_is_lost(self) {
        assert!(self.lost.is_empty(), "not as released:\n{}", self.lost.join("\n"));
    }

    fn value(&mut self, path: &str, then: &Value, now: &Value, is_momentary: bool) {
        match (then, now) {
            (Value::Object(fields), Value::Object(now)) => {
                for (key, then) in fields {
                    let path = format!("{path}.{key}");
                    // How many keys a node has in gossip. A later version may state more.
                    let counts_facts = path.ends_with(".local.keys") || path.ends_with(".local.cluster_keys");
                    let is_momentary = is_momentary || counts_facts || self.of_the_moment.contains(&key.as_str());
                    // A map by ids has the ids of now.
                    match now.get(key).or_else(|| now.get(&self.renamed(key))) {
                        Some(now) => self.value(&path, then, now, is_momentary),
                        None => self.lost.push(format!("{path} is gone")),
                    }
                }
            }
            (Value::Array(then), Value::Array(now)) if self.are_same_ids(then, now) => {}
            (Value::Array(then), Value::Array(now)) => {
                if then.len() != now.len() && !is_momentary {
                    self.lost
                        .push(format!("{path} had {} and has {}", then.len(), now.len()));
                }
                for (index, (then, now)) in then.iter().zip(now).enumerate() {
                    self.value(&format!("{path}[{index}]"), then, now, is_momentary);
                }
            }
            (Value::String(_), Value::String(_)) | (Value::Number(_), Value::Number(_)) if is_momentary => {}
            // There was nothing to tell at that moment, or there is nothing now.
            (Value::Null, _) | (_, Value::Null) if is_momentary => {}
            (Value::Bool(_), Value::Bool(_)) if is_momentary => {}
            (Value::String(then), Value::String(now)) => {
                if !self.is_same_text(then, now) {
                    self.lost.push(format!("{path} was {then:?} and is {now:?}"));
                }
            }
            (then, now) if then == now => {}
            (then, now) => self.lost.push(format!("{path} was {then} and is {now}")),
        }
    }

    /// Whether `now` holds the counterparts of the already mapped ids in `then`. Such lists are sorted by id, so their order differs
    /// between clusters.
    fn are_same_ids(&self, then: &[Value], now: &[Value]) -> bool {
        let renamed = then
            .iter()
            .map(|id| self.ids.as_ref()?.get(id.as_str()?).map(String::as_str));
        let Some(mut renamed) = renamed.collect::<Option<Vec<&str>>>() else {
            return false;
        };
        renamed.sort_unstable();
        renamed.iter().eq(now)
    }

    fn renamed(&self, text: &str) -> String {
        let ids = self.ids.as_ref();
        ids.and_then(|ids| ids.get(text))
            .cloned()
            .unwrap_or_else(|| text.into())
    }

    /// Whether two strings are equal apart from their ids, which must map consistently, and the folders of the manual pages that they
    /// mention.
    fn is_same_text(&mut self, then: &str, now: &str) -> bool {
        let Some(ids) = &mut self.ids else {
            return then == now;
        };
        let (then, now) = (without_folders_of_pages(then), without_folders_of_pages(now));
        let between = |letter: char| !letter.is_ascii_alphanumeric();
        if !then.matches(between).eq(now.matches(between)) {
            return false;
        }
        let (mut thens, mut nows) = (then.split(between), now.split(between));
        loop {
            match (thens.next(), nows.next()) {
                (None, None) => return true,
                (Some(then), Some(now)) if is_id(then) && is_id(now) => {
                    let known = ids.entry(then.into()).or_insert_with(|| now.into());
                    if known != now {
                        return false;
                    }
                }
                (then, now) if then != now => return false,
                _ => {}
            }
        }
    }
}

/// Whether a word looks like an id, which begins with 0, or like a link to watch a match, which begins with 4.
fn is_id(word: &str) -> bool {
    word.len() == ID_LEN && word.starts_with(['0', '4'])
}

/// Strips the folders from paths of manual pages in `text`, since a page's location differs between releases.
fn without_folders_of_pages(text: &str) -> String {
    let words = text.split(' ').map(|word| match word.rsplit_once('/') {
        Some((_, page)) if word.starts_with("docs/") && page.contains(".md") => page,
        _ => word,
    });
    words.collect::<Vec<_>>().join(" ")
}

#[test]
fn a_page_that_a_message_refers_to_may_move() {
    let then = Value::from("see `endpoints` in docs/configuration.md");
    let is_kept = |mut comparison: Comparison, now: &str| {
        comparison.compare("error", &then, &now.into());
        comparison.lost.is_empty()
    };
    let moved = "see `endpoints` in docs/reference/configuration.md";
    assert!(is_kept(Comparison::of_two(), moved));
    for other in [
        "see `endpoints` in docs/reference/jobs.md",
        "see `queues` in docs/reference/configuration.md",
    ] {
        assert!(!is_kept(Comparison::of_two(), other), "{other}");
    }
    assert!(
        !is_kept(Comparison::of_the_same(&[]), moved),
        "a stored text stays as it is"
    );
}

#[test]
fn what_is_new_is_no_loss_and_what_is_gone_or_another_is_one() {
    let then: Value =
        serde_json::json!({"match": "01hf7yat000000000000000007", "seat": 1, "at": 5, "players": [{"name": "Ana"}]});
    let lost = |change: fn(&mut Value)| {
        let mut now = then.clone();
        now["match"] = "01hf7yat000000000000000008".into();
        change(&mut now);
        let mut comparison = Comparison::of_two();
        comparison.compare("answer", &then, &now);
        comparison.lost.first().cloned()
    };
    assert_eq!(lost(|now| now["at"] = 7.into()), None);
    assert_eq!(lost(|now| now["new"] = 7.into()), None);
    assert_eq!(
        lost(|now| now["seat"] = 2.into()).unwrap(),
        "answer.seat was 1 and is 2"
    );
    assert_eq!(
        lost(|now| now["at"] = "7".into()).unwrap(),
        "answer.at was 5 and is \"7\""
    );
    assert_eq!(
        lost(|now| now["players"][0] = serde_json::json!({"nick": "Ana"})).unwrap(),
        "answer.players[0].name is gone"
    );
    assert!(lost(|now| now["players"] = serde_json::json!([])).is_some());
    let mut comparison = Comparison::of_two();
    comparison.compare(
        "both",
        &serde_json::json!([then["match"], then["match"]]),
        &serde_json::json!(["01hf7yat000000000000000008", "01hf7yat000000000000000009"]),
    );
    assert_eq!(comparison.lost.len(), 2, "one id became two");
}
