//! The checks of `rookery module check`: everything that compiling refuses (publishing refuses it too), and a dry run
//! of a short match. A module that passes can still have errors; one that fails here would fail with its first player.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use rookery_protocol::client::{LeaveReason, PayloadCodec, Role};
use rookery_protocol::output::Attachment;
use rookery_protocol::trap::TrapKind;
use rookery_protocol::{Digest, MatchId, NodeName, PlayerId, SessionId};

use super::engine::Engine;
use super::host::LogLevel;
use super::limits::{Limits, ample_memory_bytes, lack_of_default_memory};
use super::manifest::{CPU_KEYS, Manifest};
use super::module::{Module, digest_of};
use crate::matches::event::{Event, Occupant, Outcome, Topic};
use crate::matches::machine::{Applied, Match};
use crate::matches::part::{Admission, StartRecord};

impl Engine {
    /// Compiles a component and plays a short match with it. Returns what `rookery module check` prints.
    pub fn check(&self, component: &[u8]) -> Report {
        check(self, component)
    }
}

/// The severity of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    Note,
    Warning,
    Error,
}

/// One thing that the author should know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub severity: Severity,
    pub text: String,
}

/// All findings about a component, in the order in which they were found.
#[derive(Debug, Clone)]
pub struct Report {
    pub digest: Digest,
    /// The component's manifest. `None` if the component could not be compiled.
    pub manifest: Option<Manifest>,
    pub findings: Vec<Finding>,
}

impl Report {
    /// Whether no finding is an error, so that the component may be published.
    pub fn is_ok(&self) -> bool {
        self.findings.iter().all(|finding| finding.severity != Severity::Error)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(manifest) = &self.manifest {
            writeln!(f, "{} {}", manifest.name, manifest.version)?;
        }
        writeln!(f, "digest {}", self.digest)?;
        if let Some(manifest) = &self.manifest {
            writeln!(f, "{}", manifest.summary())?;
        }
        for finding in &self.findings {
            let severity = match finding.severity {
                Severity::Note => "note",
                Severity::Warning => "warning",
                Severity::Error => "error",
            };
            writeln!(f, "{severity}: {}", finding.text)?;
        }
        f.write_str(if self.is_ok() { "ok" } else { "not usable" })
    }
}

fn check(engine: &Engine, component: &[u8]) -> Report {
    let mut report = Report {
        digest: digest_of(component),
        manifest: None,
        findings: Vec::new(),
    };
    let module = match Module::compile(engine, component, report.digest) {
        Ok(module) => module,
        Err(error) => {
            report.findings.push(Finding {
                severity: Severity::Error,
                text: error.to_string(),
            });
            return report;
        }
    };
    report.manifest = Some(module.manifest().clone());
    if let Err(reason) = module.captures() {
        let (severity, text) = match module.manifest().declines_images() {
            true => (
                Severity::Warning,
                format!("a match lives on by save and load only, for no image is taken of it: {reason}"),
            ),
            false => (Severity::Error, reason.remedy()),
        };
        report.findings.push(Finding { severity, text });
    }
    report.findings.extend(module.without_backup().map(|text| Finding {
        severity: Severity::Warning,
        text: text.into(),
    }));
    report.findings.extend(asked_cpu(module.manifest()).map(|text| Finding {
        severity: Severity::Warning,
        text,
    }));
    let mut start = StartRecord::new(MatchId::from_u128(0), &module, 1, 0);
    if let Some(text) = lack_of_default_memory(module.initial_memory_bytes()) {
        let severity = Severity::Warning;
        report.findings.push(Finding { severity, text });
        start.limits.memory_bytes = ample_memory_bytes(module.initial_memory_bytes());
    }
    if !module.manifest().has_match() {
        return report;
    }
    match Match::create(&module, start) {
        Ok(game_match) => DryRun {
            manifest: module.manifest(),
            game_match,
            findings: &mut report.findings,
            at_ms: 0,
            has_images: module.captures().is_ok(),
            has_join_gate: module.has_join_gate(),
        }
        .play(),
        Err(failure) => {
            report.findings.push(Finding {
                severity: Severity::Error,
                text: format!("instantiating failed, {failure}"),
            });
        }
    }
    report
}

/// Lists the problems with the CPU budgets that a manifest requests, judged by a node's default settings.
fn asked_cpu(manifest: &Manifest) -> impl Iterator<Item = String> {
    let max_ms = Limits::default().cpu_max_us.unwrap_or(0) / 1_000;
    let asked = manifest
        .extra
        .iter()
        .filter(|(key, _)| CPU_KEYS.contains(&key.as_str()));
    asked.filter_map(move |(key, value)| match manifest.millis(key) {
        None => Some(format!(
            "{key} is ignored: {value:?} is no whole number of milliseconds above 0"
        )),
        Some(ms) if u64::from(ms) > max_ms => Some(format!(
            "{key} asks for {ms} ms, and gets {max_ms} unless the operator raises limits.match_cpu_max"
        )),
        Some(_) => None,
    })
}

struct DryRun<'a> {
    manifest: &'a Manifest,
    game_match: Match,
    findings: &'a mut Vec<Finding>,
    at_ms: u64,
    has_images: bool,
    has_join_gate: bool,
}

impl DryRun<'_> {
    fn play(mut self) {
        self.play_match();
        // `save` comes last, because it may change the match and the dry run should not depend on that.
        if self.game_match.is_running() {
            self.step("save", Event::Save);
        }
    }

    /// Plays the match; stops early when the match ends.
    fn play_match(&mut self) -> Option<()> {
        self.step("start", Event::Start)?;
        let start_timer = self.manifest.start_timer();
        if start_timer.is_some_and(|id| self.game_match.part().has_timer(id)) {
            self.add_finding(
                Severity::Note,
                "start has more to wait for, so join was not tried".into(),
            );
            return self.idle();
        }
        let player = PlayerId::from_u128(1);
        let (seat, team) = match self.game_match.part().admit(player, Role::Player) {
            Admission::Free { seat, team } => (seat, team),
            Admission::Seated { .. } | Admission::Full | Admission::Closed => {
                self.add_finding(
                    Severity::Note,
                    "takes no player right after start, so join was not tried".into(),
                );
                return self.idle();
            }
        };
        let attachment = Attachment {
            number: 1,
            session: SessionId::from_u128(1),
            node: "check".parse::<NodeName>().expect("a node's name"),
            generation: 1,
        };
        let occupant = Occupant {
            player,
            name: "Ana".into(),
            role: Role::Player,
            team,
            attachment: attachment.clone(),
            previous_seat: None,
            via: None,
        };
        self.step(
            "join",
            Event::Join {
                seat,
                occupant,
                ctx: Bytes::new(),
            },
        )?;
        if self.game_match.part().seat(seat).is_none() {
            return self.idle();
        }
        let data = match self.game_match.part().start().codec {
            PayloadCodec::Json => Bytes::from_static(b"{}"),
            PayloadCodec::Binary => Bytes::from_static(&[0]),
        };
        self.step("message", Event::Message { seat, n: 1, data })?;
        self.idle()?;
        self.step(
            "signal seat.away",
            Event::Signal {
                topic: Topic::SeatAway { seat },
            },
        )?;
        self.step(
            "resync",
            Event::Resync {
                seat,
                attach: Some(attachment),
            },
        )?;
        self.step(
            "leave",
            Event::Leave {
                seat,
                reason: LeaveReason::Left,
            },
        )
    }

    /// Plays some ticks, if the module has them.
    fn idle(&mut self) -> Option<()> {
        for _ in 0..3 {
            let part = self.game_match.part();
            let Some(due_ms) = part.next_tick_ms() else { break };
            let Some(tick) = part.due_tick(due_ms) else { break };
            self.at_ms = due_ms;
            self.step(
                "tick",
                Event::Tick {
                    elapsed_ms: tick.elapsed_ms,
                },
            )?;
        }
        Some(())
    }

    fn step(&mut self, name: &str, event: Event) -> Option<()> {
        let mut applied = Applied::default();
        self.game_match.apply(self.at_ms, event, &mut applied);
        let is_unseated = applied.failure.is_some() || applied.record.outcome == Outcome::Refused;
        if name == "join" && is_unseated && self.has_join_gate {
            // The gate needs a database, so it is not run here, and `join` may rely on what it returns.
            let text = "join takes no player without the data of its gate, so the match was not played further";
            self.add_finding(Severity::Note, text.into());
            return None;
        }
        if let Some(failure) = applied.failure {
            let frames = failure.frames();
            // `save` refuses by a trap with a reason. Where images can be taken, only an upgrade needs it.
            let has_reason = failure.kind == TrapKind::Trap && matches!(applied.log.last(), Some((LogLevel::Error, _)));
            if name == "save" && has_reason && self.has_images {
                let text =
                    format!("save failed, {failure}; such a match cannot be upgraded, and sleeps as an image{frames}");
                self.add_finding(Severity::Warning, text);
                return None;
            }
            self.add_finding(Severity::Error, format!("{name} failed, {failure}{frames}"));
        } else if applied.record.outcome == Outcome::Refused {
            let reason = applied.refused.unwrap_or_default();
            self.add_finding(
                Severity::Warning,
                format!("{name} was refused without any params: {reason}"),
            );
            return (name != "start").then_some(());
        } else if applied.ended.is_some() {
            self.add_finding(Severity::Note, format!("the match ended at {name}"));
        }
        self.note_time(name, applied.cpu);
        for event in applied.follow_ups {
            self.step("leave", event)?;
        }
        self.game_match.is_running().then_some(())
    }

    /// Adds a finding that explains how a node treats a call that takes as much CPU time as `cpu`. Each export is reported at most once.
    fn note_time(&mut self, name: &str, cpu: Duration) {
        let (start, ms) = (self.game_match.part().start(), cpu.as_millis());
        let (hz, cpu_budgets) = (start.tick_hz, start.limits.cpu(self.manifest));
        let budget = match name {
            "start" | "save" => cpu_budgets.state,
            _ => cpu_budgets.call,
        };
        let took = format!("{name} took ");
        let consequence = if cpu > budget || self.findings.iter().any(|finding| finding.text.starts_with(&took)) {
            return;
        } else if cpu > budget / 2 {
            format!(
                "it is cut at {} ms, which a slower machine may reach",
                budget.as_millis()
            )
        } else if name == "tick" && cpu * hz > Duration::from_secs(1) {
            format!("the match would tick less often than {hz} times a second")
        } else {
            return;
        };
        self.add_finding(Severity::Warning, format!("{took}{ms} ms of CPU time: {consequence}"));
    }

    fn add_finding(&mut self, severity: Severity, text: String) {
        self.findings.push(Finding { severity, text });
    }
}
