//! Maps environment variables to keys, and finds variables that were probably meant as keys. A key's variable has a
//! double underscore for each dot. A variable without one may belong to another program, so it is never an error, but
//! if it is similar to a key there is a warning.

/// The `ROOKERY_` variables that commands read. They are not configuration keys, and give no warning.
const OF_COMMANDS: [&str; 4] = [
    "ROOKERY_OPS_URL",
    "ROOKERY_OPS_TOKEN",
    "ROOKERY_LOG",
    rookery_platform::VARIABLE,
];

/// The variable by which the packaged systemd unit gives `ops.group` a default. The key's own variable would override the operator's file.
pub(super) const DEFAULT_OPS_GROUP: &str = "ROOKERY_DEFAULT_OPS_GROUP";

/// How many typing errors a variable may have and still be taken for a key.
const ERRORS_MAX: usize = 1;

/// The key that a variable sets.
pub(super) fn key_of(variable: &str) -> Option<String> {
    let key = variable.strip_prefix("ROOKERY_").filter(|key| key.contains("__"))?;
    Some(key.replace("__", ".").to_lowercase())
}

/// The key that a variable was probably meant to set, if it sets none.
pub(super) fn similar_key<'a>(variable: &str, known: &'a [String]) -> Option<&'a String> {
    if OF_COMMANDS.contains(&variable) || is_of_kubernetes(variable) {
        return None;
    }
    let plain = |text: &str| {
        let words = text.split(|c: char| !c.is_ascii_alphanumeric());
        words
            .filter(|word| !word.is_empty())
            .collect::<Vec<_>>()
            .join("_")
            .to_lowercase()
    };
    let written = plain(variable);
    let written = written.strip_prefix("rookery_")?;
    let same = known.iter().find(|key| fits(written, key, &plain));
    let is_close = |key: &&String| strsim::damerau_levenshtein(written, &plain(key)) <= ERRORS_MAX;
    let only = |mut keys: Vec<&'a String>| keys.pop().filter(|_| keys.is_empty());
    let by_last_word = || {
        let is_last = |key: &&String| key.rsplit('.').next() == Some(written);
        only(known.iter().filter(is_last).collect())
    };
    same.or_else(|| known.iter().find(is_close)).or_else(by_last_word)
}

/// Whether the variable consists of the key's words. `<name>` matches any word.
fn fits(written: &str, key: &str, plain: &impl Fn(&str) -> String) -> bool {
    match key.split_once("<name>") {
        None => written == plain(key),
        Some((before, after)) => {
            let (before, after) = (plain(before) + "_", plain(after));
            let rest = written.strip_prefix(&before);
            !after.is_empty() && rest.is_some_and(|rest| rest.ends_with(&format!("_{after}")))
        }
    }
}

/// Whether Kubernetes sets this variable, in every container, for a Service called `rookery` or `rookery-…`.
fn is_of_kubernetes(variable: &str) -> bool {
    let words: Vec<&str> = variable.split('_').collect();
    let is_port = |words: &[&str]| match words {
        [] => true,
        [number, protocol, rest @ ..] => {
            number.parse::<u16>().is_ok()
                && matches!(*protocol, "TCP" | "UDP" | "SCTP")
                && matches!(rest, [] | ["PROTO" | "PORT" | "ADDR"])
        }
        [_] => false,
    };
    (1..words.len()).any(|at| match &words[at..] {
        ["SERVICE", "HOST"] | ["SERVICE", "PORT", ..] => true,
        ["PORT", rest @ ..] => is_port(rest),
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variable_that_is_nearly_a_key_is_found_and_others_are_left_alone() {
        let known = crate::known_keys();
        let check = |variable: &str, expected: Option<&str>| {
            assert_eq!(
                similar_key(variable, &known).map(String::as_str),
                expected,
                "{variable}"
            );
        };
        check("ROOKERY_STORE_URL", Some("store.url"));
        check("rookery_store__url", Some("store.url"));
        check("ROOKERY_STORE_ULR", Some("store.url"));
        check("ROOKERY_CLUSTER_SEEDS", Some("cluster.seeds"));
        check("ROOKERY_CLUSTER_SECRET_FILE", Some("cluster.secret_file"));
        check("ROOKERY_SEEDS", Some("cluster.seeds"));
        check("ROOKERY_DATA_DIR", Some("node.data_dir"));
        check("ROOKERY_QUEUES_DUEL_MAX_PLAYERS", Some("queues.<name>.max_players"));
        for variable in [
            "ROOKERY_PORT",
            "ROOKERY_SERVICE_HOST",
            "ROOKERY_SERVICE_PORT",
            "ROOKERY_SERVICE_PORT_CLIENT",
            "ROOKERY_PORT_7700_TCP",
            "ROOKERY_PORT_7700_TCP_ADDR",
            "ROOKERY_PORT_7701_UDP_PROTO",
            "ROOKERY_OPS_PORT",
            "ROOKERY_OPS_SERVICE_HOST",
            "ROOKERY_PEERS_PORT_7701_UDP_PORT",
            "ROOKERY_OPS_URL",
            "ROOKERY_OPS_TOKEN",
            "ROOKERY_LOG",
            "ROOKERY_BIN",
            "ROOKERY_TEST_POSTGRES",
            "ROOKERY_NAME",
            "ROOKERY_",
            "STORE_URL",
        ] {
            check(variable, None);
        }
    }
}
