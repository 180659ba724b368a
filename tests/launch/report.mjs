// The tables of a seed, and the table of all seeds.

import { readFileSync, writeFileSync } from "node:fs";
import { availableParallelism, cpus } from "node:os";
import { groupBy, isPlayers, measure, percentile, SLOWER_MAX } from "./judge.mjs";

const FAULTS_SHOWN = 3;

export const ms = (time) => `${time.toFixed(time < 100 ? 1 : 0)} ms`;
export const seconds = (time) => `${(time / 1000).toFixed(1)} s`;

export function table(head, rows) {
  const widths = head.map((_, column) => Math.max(3, ...[head, ...rows].map((row) => String(row[column]).length)));
  const line = (row) => `| ${row.map((cell, column) => String(cell).padEnd(widths[column])).join(" | ")} |`;
  return [head, widths.map((width) => "-".repeat(width)), ...rows].map(line).join("\n");
}

/** The most frequent of some texts, with their counts. */
export function frequent(texts) {
  const groups = [...groupBy(texts, (text) => text)].sort(([, a], [, b]) => b.length - a.length);
  const shown = groups.slice(0, 3).map(([text, { length }]) => `${length} ${text}`);
  return `${shown.join(", ")}${groups.length > 3 ? ", …" : ""}`;
}

export function verdict(faults) {
  return faults.length > 0 ? `FAILED: ${[...new Set(faults.map(({ check }) => check))].join(", ")}` : "ok";
}

/** Formats the first few faults of each check as lines that begin with FAIL. scripts/test repeats such lines at the end of its output. */
export function faultLines(faults) {
  return [...groupBy(faults, ({ check }) => check)].flatMap(([check, found]) => [
    ...found.slice(0, FAULTS_SHOWN).map(({ text }) => `FAIL ${check}: ${text}`),
    ...(found.length > FAULTS_SHOWN ? [`${check}: and ${found.length - FAULTS_SHOWN} more`] : []),
  ]);
}

export function seedReport({ seed, record, faults, greed, webhooks, lagMs }) {
  const { quiet, all, counted, success, quietP99, p99 } = measure(record);
  const isSlow = (request) => isPlayers(request) && !request.error && request.to - request.from > SLOWER_MAX * quietP99;
  const failures = (requests, name) => frequent(requests.filter(({ error }) => error).map((one) => `${one[name]} (${one.error})`));
  const slow = (requests, name) => frequent(requests.filter(isSlow).map((request) => request[name]));
  const times = (requests) => [0.5, 0.99, 1].map((share) => ms(percentile(requests, share)));
  const bySpan = [["quiet", quiet], ...groupBy(all, ({ during }) => during)].map(([during, requests]) => [
    requests[0]?.isPaused ? `${during} (not counted)` : during,
    requests.length,
    ...times(requests.filter(isPlayers)),
    failures(requests, "kind"),
    slow(requests, "kind"),
  ]);
  const byKind = [...groupBy(counted, ({ kind }) => kind)].map(([kind, requests]) => {
    const before = quiet.filter((request) => request.kind === kind);
    const counts = [requests.filter(({ error }) => error).length, requests.filter(isSlow).length];
    return [kind, requests.length, before.length > 0 ? ms(percentile(before, 0.99)) : "", ...times(requests).slice(1), ...counts];
  });
  const examples = [...groupBy(counted, ({ error }) => error)].filter(([error]) => error);
  const unsure = Object.values(record.matches).filter(({ isUnsure }) => isUnsure).length;
  const repeats = Object.values(webhooks).filter(({ length }) => length > 1).length;
  return [
    `seed ${seed}: ${record.spans.map(({ what, from, to }) => `${what} at ${seconds(from)} for ${seconds(to - from)}`).join(", ")}`,
    "",
    table(["during", "requests", "p50", "p99", "longest", "failed", `slower than ${ms(SLOWER_MAX * quietP99)}`], bySpan),
    "",
    table(["counted", "requests", "quiet p99", "p99", "longest", "failed", "slow"], byKind.sort()),
    "",
    ...examples.map(([error, [{ kind, from, message }]]) => `the first ${error}: ${kind} at ${seconds(from)}: ${message}`),
    `${record.rounds()} rounds in ${Object.keys(record.matches).length} matches, ${unsure} of them reset or abandoned; ` +
      `${record.purchases.length} purchases, ${Object.keys(record.erased).length} erasures, ${repeats} webhooks repeated`,
    `the greedy player: ${greed.sessions} sessions at most, ${greed.answered} requests answered and ${greed.refused} refused`,
    `the bots' own event loop was late by ${ms(lagMs)} at p99`,
    ...faultLines(faults),
    `seed ${seed}: ${verdict(faults)}; ${(100 * success).toFixed(3)} % succeeded, p99 ${ms(p99)}, quiet ${ms(quietP99)}`,
  ].join("\n");
}

export const SUMMARY = ["seed", "requests", "succeeded", "quiet p99", "p99", "in pauses", "migration", "rounds", "purchases", "verdict"];

export function summaryRow({ seed, record, faults }) {
  const { all, counted, success, quietP99, p99 } = measure(record);
  const migration = record.spans.find(({ what }) => what === "migration");
  const service = [counted.length, `${(100 * success).toFixed(3)} %`, ms(quietP99), ms(p99), all.length - counted.length];
  return [
    seed,
    ...service,
    migration ? seconds(migration.to - migration.from) : "",
    record.rounds(),
    record.purchases.length,
    verdict(faults),
  ];
}

export function summary(rows, { players, tables, visitsPerSecond, sessions, quietSeconds, seconds }) {
  const load = `${tables} tables, ${visitsPerSecond} visitors a second, ${sessions} greedy sessions`;
  return `${table(SUMMARY, rows)}

Size: ${players.toLocaleString("en")} players, ${load}; ${quietSeconds} quiet seconds, and ${seconds} after the upgrade.
${machine()}`;
}

export function machine() {
  return `Machine: ${cpus()[0].model}, ${availableParallelism()} cores for nodes, database and players together.
Run: ${new Date().toISOString().slice(0, 10)}.`;
}

/** Replaces what stands between two markers in a page of docs/internals. */
export function writePage(name, marker, text) {
  const file = new URL(`../../docs/internals/${name}`, import.meta.url);
  const marked = new RegExp(`(?<=<!-- ${marker}:begin -->\\n)[^]*(?=<!-- ${marker}:end -->)`);
  const page = readFileSync(file, "utf8");
  if (!marked.test(page)) throw new Error(`docs/internals/${name} lacks the markers ${marker}:begin and ${marker}:end`);
  writeFileSync(
    file,
    page.replace(marked, () => `\n${text}\n\n`),
  );
}
