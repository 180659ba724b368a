// Scales the times of a file of Prometheus rules down, and reads how far each alert looks back. Nothing else in the file changes.

/** The factor by which the run shortens all durations in the alert rules, and the intervals of deploy/prometheus/prometheus.yml. */
export const FACTOR = 10;

const UNITS_MS = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000, w: 604_800_000 };
const DURATION = String.raw`(?:\d+(?:ms|[smhdw]))+\b`;
/** Matches the durations in a rules file: after `for:`, `keep_firing_for:` or `offset`, and in the brackets of a range or a subquery. */
const TIMES = new RegExp(String.raw`(?<=for: +["']?|\boffset +|\[|\[${DURATION}:)${DURATION}`, "g");
/**
 * Matches the thresholds for a node's uptime in a rules file. They must be scaled too, since some rules compare the uptime with their
 * range.
 */
const AGES = /(?<=rookery_uptime_seconds *[<>]=? *)\d+/g;

/** @type {(duration: string) => number} */
const scaledMs = (duration) =>
  [...duration.matchAll(/(\d+)(ms|[smhdw])/g)].reduce((sum, [, count, unit]) => sum + Number(count) * UNITS_MS[unit], 0) / FACTOR;

/** @type {(rules: string) => string} */
export const scale = (rules) =>
  rules.replace(TIMES, (duration) => `${Math.round(scaledMs(duration))}ms`).replace(AGES, (seconds) => String(Number(seconds) / FACTOR));

/** @type {(rules: string) => Record<string, number>} For how long each rule may hold after its cause has ended, once it is scaled. */
export function windows(rules) {
  /** @type {Record<string, number>} */
  const found = {};
  for (const rule of rules.split(/^ *- (?:alert|record): */m).slice(1)) {
    const expression = rule.replace(/^ *(for:|#).*/gm, "").split(/^ *annotations:/m)[0];
    const recorded = Object.entries(found).filter(([name]) => name.includes(":") && expression.includes(name));
    found[rule.split(/\s/)[0]] = Math.max(0, ...(expression.match(TIMES) ?? []).map(scaledMs), ...recorded.map(([, ms]) => ms));
  }
  return found;
}
