// The console's page for failed and waiting jobs, and for schedules.

import { ask, button } from "../actions.js";
import { call, path, withQuery } from "../api.js";
import { count } from "../format.js";
import { tree } from "../json.js";
import { read, SLOW_MS } from "../live.js";
import {
  badge,
  callout,
  card,
  code,
  facts,
  filters,
  heading,
  link,
  loaded,
  moduleLink,
  moment,
  PAGE_LEN,
  pager,
  table,
  tabs,
} from "../parts.js";
import { go, here } from "../place.js";

/** @import { Source } from "../live.js" */

/** @param {string} [id] */
export function jobsPage(id) {
  if (id) return jobPage(id);
  return [
    heading("Jobs"),
    tabs([
      ["Failed", () => list("failed")],
      ["Waiting", () => list("waiting")],
      ["Schedules", schedules],
    ]),
  ];
}

/** @param {"failed" | "waiting"} state */
function list(state) {
  const { module, target, cursor } = here().query;
  /** @type {Source<{ jobs: Api.Job[], cursor?: string }>} */
  const source = read(withQuery("jobs", { state, module, target, cursor, limit: PAGE_LEN }));
  const rows = loaded(source, (page) => [
    table(
      page.jobs,
      ({ id }) => id,
      [
        ["Job", ({ id, kind, target }) => link(path`#/jobs/${id}`, `${kind} ${target}`), "wide"],
        ["Module", ({ module }) => moduleLink(module)],
        ["Attempts", ({ attempts }) => attempts, "number"],
        [state === "failed" ? "Failed" : "Due", (job) => moment(job.failed_at ?? job.next_at) ?? badge(job.state)],
        ["Last error", ({ error }) => error, "wide"],
        ["Actions", actions, "buttons"],
      ],
      state === "failed" ? "No job has failed." : "No job waits.",
    ),
    pager(page.cursor),
  ]);
  const forAll = state === "failed" &&
    Boolean(source.value?.jobs.length) && [
      button("deploy", "Retry all", () => changeAll("Retry", { module, target })),
      button("deploy", "Delete all", () => changeAll("Delete", { module, target }), "danger"),
    ];
  return card(
    state === "failed" ? "Failed jobs" : "Jobs that wait or run",
    [filters({ module: "Module", target: "Function or endpoint" }), rows],
    forAll,
  );
}

/** @param {string} id */
function jobPage(id) {
  /** @type {Source<Api.Job>} */
  const source = read(path`jobs/${id}`, SLOW_MS);
  const { value } = source;
  const head = { above: link("#/jobs", "Jobs"), beside: value && badge(value.state), actions: value && actions(value) };
  return [
    heading(value ? `${value.kind} ${value.target}` : "Job", head),
    loaded(source, (job) => [
      job.error && callout("bad", job.error),
      card(
        "About",
        facts([
          ["Id", code(job.id)],
          ["Module", moduleLink(job.module)],
          ["Type", job.type],
          ["Path", job.path],
          ["Attempts", job.attempts],
          ["Created", moment(job.created_at)],
          ["Due", moment(job.next_at)],
          ["Failed", moment(job.failed_at)],
          ["Data", tree("data", job.data)],
        ]),
      ),
    ]),
  ];
}

function schedules() {
  /** @type {Source<{ schedules: Api.Schedule[] }>} */
  const source = read("schedules", SLOW_MS);
  const rows = loaded(source, ({ schedules }) =>
    table(
      schedules,
      ({ module, name }) => `${module} ${name}`,
      [
        ["Schedule", ({ name }) => name, "wide"],
        ["Module", ({ module }) => moduleLink(module)],
        ["Job", ({ job }) => job],
        ["When", ({ cron, time_zone }) => [code(cron), ` ${time_zone}`]],
        ["Next", ({ next_at }) => moment(next_at) ?? "never"],
      ],
      "No module declares a schedule.",
    ),
  );
  return card("Schedules", rows);
}

/** @param {Api.Job} job */
function actions({ id, state, kind, target }) {
  /** @param {string} report */
  const leave = (report) => {
    if (here().segments.length > 1) go("#/jobs");
    return report;
  };
  const retry = () => call("POST", path`jobs/${id}/retry`).then(() => leave("The job runs now."));
  const remove = () =>
    ask({
      title: `Delete ${kind} ${target}?`,
      text: "The job is not tried again.",
      action: "Delete",
      danger: true,
      run: () => call("DELETE", path`jobs/${id}`).then(() => leave("The job is deleted.")),
    });
  return [
    state !== "running" && button("deploy", state === "failed" ? "Retry" : "Run now", retry),
    button("deploy", "Delete", remove, "danger"),
  ];
}

/**
 * @param {"Retry" | "Delete"} action
 * @param {{ module?: string, target?: string }} filter
 */
function changeAll(action, filter) {
  ask({
    title: `${action} all failed jobs${filter.module || filter.target ? " that pass the filter" : ""}?`,
    text: "This includes those on other pages of the list.",
    action,
    danger: action === "Delete",
    async run() {
      let total = 0;
      let cursor;
      do {
        /** @type {{ count: number, cursor?: string }} */
        const page = await call("POST", `jobs/${action.toLowerCase()}`, { json: { ...filter, cursor } });
        total += page.count;
        cursor = page.cursor;
      } while (cursor);
      return `${action === "Retry" ? "Retrying" : "Deleted"} ${count(total, "job")}.`;
    },
  });
}
