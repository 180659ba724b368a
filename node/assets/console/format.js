// Numbers, sizes and times as people read them. Times are in the browser's zone.

const NUMBER = new Intl.NumberFormat("en", { maximumFractionDigits: 2 });
const CLOCK = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
// This locale writes the year first.
const DAY = new Intl.DateTimeFormat("sv");

/** @param {number} value It may be one that `parse` has kept as text. */
export function number(value) {
  return NUMBER.format(typeof value === "object" ? /** @type {`${number}`} */ (JSON.stringify(value)) : value);
}

/**
 * @param {number} amount
 * @param {string} one
 */
export function count(amount, one, many = `${one}s`) {
  return `${number(amount)} ${amount === 1 ? one : many}`;
}

/** @param {number} amount */
export const matches = (amount) => count(amount, "match", "matches");

/** @param {number} amount */
export function bytes(amount) {
  const power = Math.min(3, Math.floor(Math.log2(Math.max(1, amount)) / 10));
  return `${number(Number((amount / 1024 ** power).toFixed(1)))} ${["B", "KiB", "MiB", "GiB"][power]}`;
}

/**
 * Returns a duration in its largest unit.
 * @param {number} ms
 */
export function duration(ms) {
  if (ms < 1000) return `${number(ms)} ms`;
  if (ms < 60_000) return `${Math.floor(ms / 1000)} s`;
  if (ms < 3_600_000) return `${Math.floor(ms / 60_000)} min`;
  return ms < 172_800_000 ? `${Math.floor(ms / 3_600_000)} h` : `${Math.floor(ms / 86_400_000)} days`;
}

/**
 * Returns a time, with its day unless that is today.
 * @param {number} at Unix milliseconds.
 */
export function time(at) {
  const date = new Date(typeof at === "number" ? at : Number.NaN);
  if (Number.isNaN(date.getTime())) return "the far future";
  const day = DAY.format(date);
  return day === DAY.format() ? CLOCK.format(date) : `${day} ${CLOCK.format(date)}`;
}

/**
 * Returns a match's time, such as `2:03.250`.
 * @param {number} ms
 */
export function matchTime(ms) {
  return `${Math.floor(ms / 60_000)}:${((ms % 60_000) / 1000).toFixed(3).padStart(6, "0")}`;
}

/**
 * Returns when an id was made, in Unix milliseconds: its first ten characters, in Crockford's base 32.
 * @param {string} id
 */
export function createdAt(id) {
  return [...id.slice(0, 10)].reduce((ms, digit) => ms * 32 + "0123456789abcdefghjkmnpqrstvwxyz".indexOf(digit), 0);
}

/** @param {string} digest */
export const short = (digest) => digest.slice(0, 12);

/**
 * Makes a sentence of a node's message.
 * @param {string} text
 */
export function sentence(text) {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}${/[.!?]$/.test(text) ? "" : "."}`;
}
