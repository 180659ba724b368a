//! Collects a configuration's errors (faults) to report them at once. Each has its source and, for an unknown key, the closest known one.

use std::fmt;
use std::path::PathBuf;

/// Where a value was set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    File(Option<PathBuf>),
    Environment,
    /// An environment variable that corresponds to no key, by its name.
    Variable(String),
    Flag,
    /// No single place: a rule over several keys is broken.
    Rule,
}

/// One error or warning in the configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    pub source: Source,
    /// The path of the key, such as `cluster.seeds`. Empty if the fault is not about a key.
    pub key: String,
    pub problem: Problem,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Problem {
    UnknownKey { nearest: String },
    Value(String),
}

/// All faults of a configuration. Never empty when it is returned as an error.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Faults {
    faults: Vec<Fault>,
    warnings: Vec<Fault>,
    /// The paths of all valid keys. For an unknown key, the most similar one is suggested.
    known_keys: Vec<String>,
}

impl Faults {
    pub(super) fn among(known_keys: Vec<String>) -> Self {
        Self {
            known_keys,
            ..Self::default()
        }
    }

    pub(super) fn known_keys(&self) -> &[String] {
        &self.known_keys
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.faults.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = &Fault> {
        self.faults.iter()
    }

    /// Settings with which a node can start, but which are probably mistakes.
    pub fn warnings(&self) -> &[Fault] {
        &self.warnings
    }

    pub(super) fn warn(&mut self, source: &Source, key: &str, problem: impl Into<String>) {
        self.warnings.push(Fault {
            source: source.clone(),
            key: key.into(),
            problem: Problem::Value(problem.into()),
        });
    }

    pub(super) fn value(&mut self, source: &Source, key: &str, problem: impl Into<String>) {
        self.faults.push(Fault {
            source: source.clone(),
            key: key.into(),
            problem: Problem::Value(problem.into()),
        });
    }

    /// Replaces the errors recorded for `key` with one that names their root cause. Unknown-key errors are kept.
    pub(super) fn replace(&mut self, source: &Source, key: &str, problem: impl Into<String>) {
        let is_unknown = |fault: &Fault| matches!(fault.problem, Problem::UnknownKey { .. });
        self.faults.retain(|fault| fault.key != key || is_unknown(fault));
        self.value(source, key, problem);
    }

    pub(super) fn rule(&mut self, key: &str, problem: impl Into<String>) {
        self.value(&Source::Rule, key, problem);
    }

    pub(super) fn unknown(&mut self, source: &Source, key: &str) {
        self.faults.push(Fault {
            source: source.clone(),
            key: key.into(),
            problem: Problem::UnknownKey {
                nearest: nearest(key, &self.known_keys),
            },
        });
    }
}

impl std::error::Error for Faults {}

impl fmt::Display for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, fault) in self.faults.iter().enumerate() {
            if index > 0 {
                f.write_str("\n")?;
            }
            write!(f, "{fault}")?;
        }
        Ok(())
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.source, self.key.as_str()) {
            (Source::File(Some(path)), "") => write!(f, "{}", path.display())?,
            (Source::File(Some(path)), key) => write!(f, "{}: {key}", path.display())?,
            (Source::Environment, key) => f.write_str(&variable(key))?,
            (Source::Variable(name), _) => f.write_str(name)?,
            (Source::File(None) | Source::Flag | Source::Rule, key) => f.write_str(key)?,
        }
        match &self.problem {
            Problem::UnknownKey { nearest } => {
                f.write_str(": unknown key; the nearest known key is ")?;
                match self.source {
                    Source::Environment => write!(f, "{} ({nearest})", variable(nearest)),
                    Source::File(_) | Source::Variable(_) | Source::Flag | Source::Rule => f.write_str(nearest),
                }
            }
            Problem::Value(problem) => write!(f, ": {problem}"),
        }
    }
}

/// The environment variable that sets a key.
pub(super) fn variable(key: &str) -> String {
    format!("ROOKERY_{}", key.replace('.', "__").to_uppercase())
}

/// The known key that was probably meant. Where a known key has `<name>`, the name that was written is filled in. A
/// correct last word in the wrong section beats a key that is only spelt similarly.
fn nearest(key: &str, known: &[String]) -> String {
    let last = |key: &str| key.rsplit('.').next().unwrap_or_default().to_owned();
    let written: Vec<&str> = key.split('.').collect();
    let with_names = |pattern: &String| {
        let segments = pattern.split('.').enumerate();
        let filled = segments.map(|(index, segment)| match written.get(index) {
            Some(word) if segment.starts_with('<') => word,
            Some(_) | None => segment,
        });
        filled.collect::<Vec<_>>().join(".")
    };
    let distance = |candidate: &String| {
        let whole = strsim::damerau_levenshtein(key, candidate);
        let by_last_word = strsim::damerau_levenshtein(&last(key), &last(candidate)) + 1;
        (whole.min(by_last_word), whole)
    };
    known.iter().map(with_names).min_by_key(distance).unwrap_or_default()
}
