//! `rookery job …`: lists, retries and deletes jobs, and lists schedules, through any node.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use rookery_admin::ops::jobs::{FailedJobs, JobPage, JobView, JobsChanged, ScheduleView, SchedulesView};
use rookery_tools::console::say;
use rookery_tools::operator::{OpsClient, OpsOptions, pretty, segment};
use serde_json::{Value, json};

use super::logs::printable;
use super::records::time;
use super::table::{list, or_dash, table};

/// List, retry and delete jobs and webhooks; list schedules.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery job list --failed")]
pub(super) struct Job {
    #[command(subcommand)]
    command: JobCommand,
}

#[derive(Debug, Subcommand)]
enum JobCommand {
    /// List the jobs that wait, run or have failed, each with its last error.
    #[command(after_help = "Example:\n  rookery job list --failed --target studio")]
    List(List),
    /// Show one job with its data.
    #[command(after_help = "Example:\n  rookery job show 01k7x0w3m5c2s8j4q6r9t1v0yz")]
    Show(Show),
    /// Run a failed or waiting job now, or all failed ones. Each job's count of attempts is reset.
    #[command(after_help = "Example:\n  rookery job retry --all --target studio")]
    Retry(Change),
    /// Delete a job, or all failed ones.
    #[command(after_help = "Example:\n  rookery job delete 01k7x0w3m5c2s8j4q6r9t1v0yz")]
    Delete(Change),
    /// List the schedules of the modules' current versions, with their next times in UTC.
    #[command(after_help = "Example:\n  rookery job schedules")]
    Schedules(Schedules),
}

#[derive(Debug, Args)]
struct List {
    /// Only jobs that have failed.
    #[arg(long, conflicts_with = "waiting")]
    failed: bool,
    /// Only jobs that wait or run.
    #[arg(long)]
    waiting: bool,
    /// Only jobs of this module.
    #[arg(long)]
    module: Option<String>,
    /// Only jobs for this function, endpoint or match.
    #[arg(long)]
    target: Option<String>,
    /// The most jobs to list.
    #[arg(long, default_value_t = 100)]
    limit: usize,
    #[command(flatten)]
    ops: OpsOptions,
}

#[derive(Debug, Args)]
struct Show {
    /// The job's id.
    id: String,
    #[command(flatten)]
    ops: OpsOptions,
}

#[derive(Debug, Args)]
struct Change {
    /// The job's id.
    #[arg(required_unless_present = "all", conflicts_with_all = ["all", "module", "target"])]
    id: Option<String>,
    /// All jobs that have failed.
    #[arg(long)]
    all: bool,
    /// With --all: only jobs of this module.
    #[arg(long)]
    module: Option<String>,
    /// With --all: only jobs for this function, endpoint or match.
    #[arg(long)]
    target: Option<String>,
    #[command(flatten)]
    ops: OpsOptions,
}

#[derive(Debug, Args)]
struct Schedules {
    #[command(flatten)]
    ops: OpsOptions,
}

impl Job {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        say(match self.command {
            JobCommand::List(command) => command.run()?,
            JobCommand::Show(command) => command.run()?,
            JobCommand::Retry(command) => command.run("retry", "retried", |client, job| {
                Ok(client.post(&format!("{job}/retry"), json!({}))?)
            })?,
            JobCommand::Delete(command) => command.run("delete", "deleted", |client, job| Ok(client.delete(job)?))?,
            JobCommand::Schedules(command) => command.run()?,
        });
        Ok(ExitCode::SUCCESS)
    }
}

impl List {
    fn run(self) -> anyhow::Result<String> {
        let client = self.ops.client()?;
        let state = self.failed.then_some("failed").or(self.waiting.then_some("waiting"));
        let mut all = JobPage::default();
        loop {
            let mut path = format!("/v1/jobs?limit={}", (self.limit - all.jobs.len()).clamp(1, 1_000));
            for (name, value) in [
                ("state", state),
                ("module", self.module.as_deref()),
                ("target", self.target.as_deref()),
                ("cursor", all.cursor.as_deref()),
            ] {
                path.extend(value.map(|value| format!("&{name}={}", segment(value))));
            }
            let page: JobPage = client.get(&path)?;
            all.jobs.extend(page.jobs);
            all.cursor = page.cursor;
            if all.cursor.is_none() || all.jobs.len() >= self.limit {
                break;
            }
        }
        if self.ops.json {
            return Ok(pretty(&all));
        }
        if all.cursor.is_some() {
            eprintln!("rookery: there are more than {}; raise --limit", all.jobs.len());
        }
        let rows: Vec<_> = all.jobs.iter().map(row).collect();
        let header = ["JOB", "STATE", "MODULE", "KIND", "TARGET", "ATTEMPTS", "NEXT", "ERROR"];
        Ok(table(&header, &rows))
    }
}

fn row(job: &JobView) -> Vec<String> {
    vec![
        job.id.clone(),
        job.state.clone(),
        job.module.clone(),
        job.kind.clone(),
        printable(&job.target),
        job.attempts.to_string(),
        or_dash(job.next_at.map(time)),
        or_dash(
            job.error
                .as_deref()
                .and_then(|error| error.lines().next())
                .map(printable),
        ),
    ]
}

impl Show {
    fn run(self) -> anyhow::Result<String> {
        let job: JobView = self.ops.client()?.get(&path_of(&self.id))?;
        if self.ops.json {
            return Ok(pretty(&job));
        }
        let entries = [
            ("job", Some(job.id)),
            ("state", Some(job.state)),
            ("module", Some(job.module)),
            ("kind", Some(job.kind)),
            ("target", Some(job.target)),
            ("type", job.event),
            ("path", job.path),
            ("created", Some(time(job.created_at))),
            ("attempts", Some(job.attempts.to_string())),
            ("next", job.next_at.map(time)),
            ("failed", job.failed_at.map(time)),
            ("error", job.error),
            ("data", job.data.map(|data| data.get().to_owned())),
        ];
        let entries = entries
            .into_iter()
            .filter_map(|(name, value)| Some((name, printable(&value?))));
        Ok(list(&entries.collect::<Vec<_>>()))
    }
}

impl Change {
    /// Retries or deletes one job, or all failed jobs, and returns the text to print. `one` changes the job at a path. `route` is the route
    /// that changes all failed jobs.
    fn run(
        self,
        route: &str,
        done: &str,
        one: fn(&OpsClient, &str) -> anyhow::Result<Value>,
    ) -> anyhow::Result<String> {
        let client = self.ops.client()?;
        let mut count = 0;
        if let Some(id) = &self.id {
            one(&client, &path_of(id))?;
            count = 1;
        } else {
            let (module, target, cursor) = (self.module, self.target, None);
            let mut request = FailedJobs { module, target, cursor };
            loop {
                let page: JobsChanged = client.post(&format!("/v1/jobs/{route}"), &request)?;
                (count, request.cursor) = (count + page.count, page.cursor);
                if request.cursor.is_none() {
                    break;
                }
                eprintln!("rookery: {count} jobs {done} so far");
            }
        }
        Ok(match count {
            _ if self.ops.json => pretty(&JobsChanged { count, cursor: None }),
            1 => format!("1 job {done}"),
            _ => format!("{count} jobs {done}"),
        })
    }
}

impl Schedules {
    fn run(self) -> anyhow::Result<String> {
        let view: SchedulesView = self.ops.client()?.get("/v1/schedules")?;
        if self.ops.json {
            return Ok(pretty(&view));
        }
        let row = |schedule: ScheduleView| {
            vec![
                schedule.module,
                printable(&schedule.name),
                printable(&schedule.job),
                printable(&schedule.cron),
                schedule.time_zone,
                format!("{:?}", schedule.missed).to_lowercase(),
                or_dash(schedule.next_at.map(time)),
            ]
        };
        let rows: Vec<_> = view.schedules.into_iter().map(row).collect();
        let header = ["MODULE", "SCHEDULE", "JOB", "CRON", "TIME ZONE", "MISSED", "NEXT"];
        Ok(table(&header, &rows))
    }
}

fn path_of(id: &str) -> String {
    format!("/v1/jobs/{}", segment(id.trim()))
}
