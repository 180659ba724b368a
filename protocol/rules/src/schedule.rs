//! Validates a module's cron schedules and computes their due times. Time zone data comes from this build, not from the machine.

use croner::parser::{CronParser, FixedTimeRule};
use croner::{Cron, JobType};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ZonedDateTime};
use serde::{Deserialize, Serialize};

use crate::jobs::JOB_DATA_BYTES_MAX;

const CRON_BYTES_MAX: usize = 256;

/// A schedule's declaration.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Schedule {
    pub cron: String,
    /// The job to run: one of the module's `jobs`.
    pub job: String,
    pub time_zone: Option<String>,
    pub missed: Option<Missed>,
    #[serde(default)]
    pub data: serde_json::Value,
}

/// Which missed runs of a schedule are caught up on, after a time in which no node was running.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Missed {
    All,
    #[default]
    Latest,
    None,
}

/// The due times of a schedule, in Unix milliseconds. They are whole seconds.
#[derive(Debug, Clone)]
pub struct Calendar {
    cron: Cron,
    zone: TimeZone,
}

impl Schedule {
    pub fn zone_name(&self) -> &str {
        self.time_zone.as_deref().map_or("UTC", str::trim)
    }

    /// Checks the declaration against the module's `jobs`, and returns its due times.
    ///
    /// # Errors
    /// The declaration is invalid. The message is meant for the module's author.
    pub fn check(&self, is_job: impl Fn(&str) -> bool) -> Result<Calendar, String> {
        let calendar = self.calendar()?;
        if calendar.after(0).is_none() {
            return Err(format!("no day has the time {:?}", self.cron));
        }
        if !is_job(&self.job) {
            return Err(format!("\"{:.64}\" is not among the module's jobs", self.job));
        }
        if self.data.to_string().len() > JOB_DATA_BYTES_MAX {
            return Err(format!("its data is larger than {JOB_DATA_BYTES_MAX} bytes"));
        }
        Ok(calendar)
    }

    fn calendar(&self) -> Result<Calendar, String> {
        if self.cron.len() > CRON_BYTES_MAX || !self.cron.is_ascii() {
            return Err(format!("cron is at most {CRON_BYTES_MAX} characters of ASCII"));
        }
        // As in cron itself, `0 2,14 * * *` runs twice also on the days when the clocks change.
        let parser = CronParser::builder().fixed_time_rule(FixedTimeRule::NoWildcard).build();
        let cron = parser.parse(&self.cron).map_err(|error| {
            format!(
                "{:?} is not a cron expression such as \"0 3 * * *\": {error}",
                self.cron
            )
        })?;
        let name = self.zone_name();
        let zone =
            TimeZone::get(name).map_err(|_| format!("\"{name:.64}\" is not a time zone such as \"Europe/Berlin\""))?;
        Ok(Calendar { cron, zone })
    }
}

impl Calendar {
    /// The first due time after this time.
    pub fn after(&self, unix_ms: u64) -> Option<u64> {
        let from = self.second_of(unix_ms)?;
        let found = self.cron.find_next_occurrence(&from, false).ok()?.timestamp();
        let changes = self.zone.following(from.timestamp()).map(|change| change.timestamp());
        let gap = changes.take_while(|at| *at < found).find(|at| self.skips_a_time(*at));
        in_ms(gap.unwrap_or(found))
    }

    /// The last due time up to and including this time.
    pub fn up_to(&self, unix_ms: u64) -> Option<u64> {
        let found = self.cron.find_previous_occurrence(&self.second_of(unix_ms)?, true);
        let (found, next_second) = (found.ok()?.timestamp(), self.second_of(unix_ms + 1_000)?.timestamp());
        let changes = self.zone.preceding(next_second).map(|change| change.timestamp());
        let gap = changes.take_while(|at| *at > found).find(|at| self.skips_a_time(*at));
        in_ms(gap.unwrap_or(found))
    }

    fn second_of(&self, unix_ms: u64) -> Option<ZonedDateTime> {
        let second = Timestamp::from_second((unix_ms / 1_000) as i64).ok()?;
        Some(second.to_zoned_datetime(self.zone.clone()))
    }

    /// Whether the clock change (daylight saving) at `change` skips a fixed time of the schedule. The croner crate makes a skipped time due
    /// at the change, but only if the day after the gap also matches the schedule. That can fail where 23:00 becomes 00:00.
    fn skips_a_time(&self, change: Timestamp) -> bool {
        let Ok(before) = change.checked_sub(SignedDuration::from_secs(1)) else {
            return false;
        };
        let next = self.cron.find_next_occurrence(&self.zone.to_datetime(before), false);
        self.cron.determine_job_type() == JobType::FixedTime
            && next.is_ok_and(|next| next < self.zone.to_datetime(change))
    }
}

fn in_ms(time: Timestamp) -> Option<u64> {
    time.as_millisecond().try_into().ok()
}
