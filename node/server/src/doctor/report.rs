//! What the checks have found. The command prints it.

use serde::Serialize;

/// What a result is about. Scripts rely on these names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(into = "&str")]
pub enum Check {
    Configuration,
    Files,
    OpenFiles,
    Ports,
    Certificates,
    Database,
    Clock,
    Name,
    Peers,
}

impl From<Check> for &str {
    fn from(check: Check) -> Self {
        match check {
            Check::Configuration => "configuration",
            Check::Files => "files",
            Check::OpenFiles => "open_files",
            Check::Ports => "ports",
            Check::Certificates => "certificates",
            Check::Database => "database",
            Check::Clock => "clock",
            Check::Name => "name",
            Check::Peers => "peers",
        }
    }
}

/// A problem that an operator should fix.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Finding {
    pub check: Check,
    pub problem: String,
    /// What to do, with the key to set if there is one.
    pub remedy: String,
}

impl Finding {
    pub fn new(check: Check, problem: impl ToString, remedy: impl ToString) -> Self {
        let (problem, remedy) = (problem.to_string(), remedy.to_string());
        Self { check, problem, remedy }
    }
}

/// A check that passed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Passed {
    pub check: Check,
    pub detail: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    pub passed: Vec<Passed>,
    pub findings: Vec<Finding>,
}

impl Report {
    pub(crate) fn pass(&mut self, check: Check, detail: impl ToString) {
        let detail = detail.to_string();
        self.passed.push(Passed { check, detail });
    }

    /// Adds a finding to the report. A problem that two checks detect is reported only once.
    pub(crate) fn find(&mut self, check: Check, problem: impl ToString, remedy: impl ToString) {
        let finding = Finding::new(check, problem, remedy);
        if !self.findings.iter().any(|known| known.problem == finding.problem) {
            self.findings.push(finding);
        }
    }
}
