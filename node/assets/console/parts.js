// The parts that pages are made of: cards, tables, tabs, filters, links.

import { path, withQuery } from "./api.js";
import { h } from "./dom.js";
import { sentence, short, time } from "./format.js";
import { changed, go, here } from "./place.js";

/** @import { Child } from "./dom.js" */
/** @import { Source } from "./live.js" */

export const PAGE_LEN = 50;

const TONES = {
  good: ["ready", "running", "online", "applied", "current", "kept", "live"],
  warn: ["joining", "draining", "leaving", "suspect", "starting", "moving", "parked", "waits", "refused", "muted", "warn", "watched"],
  bad: ["dead", "failed", "lost", "missing", "offline", "banned", "error", "expired", "returned", "stuck", "suspended", "unready"],
};

/**
 * The head of a page.
 * @param {Child} title
 * @param {{ above?: Child, beside?: Child, actions?: Child }} [parts]
 */
export function heading(title, { above, beside, actions } = {}) {
  const name = h("div.title", {}, h("h1", { tabindex: -1 }, title), beside);
  return h("div.heading", {}, h("div", {}, above && h("p.crumbs", {}, above), name), h("div.actions", {}, actions));
}

/**
 * @param {string} title
 * @param {Child} body
 * @param {Child} [aside]
 */
export function card(title, body, aside) {
  return h("section.card", { key: title }, h("div.card-head", {}, h("h2", {}, title), h("div.actions", {}, aside)), body);
}

/** @param {Child} text */
export const quiet = (text) => h("span.quiet", {}, text);
/** @param {Child} text */
export const empty = (text) => h("p.empty", {}, text);
/** @param {Child} text */
export const code = (text) => h("code", {}, text);
/** @type {(href: string, text: Child) => Child} */
export const link = (href, text) => h("a", { href }, text);
/** @type {(tone: "good" | "warn" | "bad", ...content: Child[]) => Child} */
export const callout = (tone, ...content) => h("div.callout", { class: tone }, content);
/** @type {(at: number | null | undefined) => Child} */
export const moment = (at) => (at ? h("time", {}, time(at)) : null);
/** @type {(id: string, name?: string | null) => Child} */
export const matchLink = (id, name) => link(path`#/matches/${id}`, name ? h("bdi", {}, name) : code(id));
/** @type {(id: string, name?: string | null) => Child} */
export const playerLink = (id, name) => link(path`#/players/${id}`, name ? h("bdi", {}, name) : code(id));
/** @type {(name: string) => Child} */
export const moduleLink = (name) => link(name.includes(".") ? path`#/mods/${name}` : path`#/modules/${name}`, name);
/** @type {(of: { version?: string, digest: string }) => Child} */
export const version = (of) => [of.version, " ", quiet(code(short(of.digest)))];
/** @param {string} text */
export const isId = (text) => /^[0-9a-hjkmnp-tv-z]{26}$/i.test(text);

/**
 * Returns a badge for a state, coloured by what the state means.
 * @param {string} state
 */
export function badge(state, text = state) {
  return h("span.badge", { class: Object.entries(TONES).find(([, states]) => states.includes(state))?.[0] }, text);
}

/**
 * Renders fetched data with `show`, or else a loading notice or the error.
 * @template T
 * @param {Source<T>} source
 * @param {(value: T) => Child} show
 * @returns {Child}
 */
export function loaded({ value, error }, show) {
  const message = error && sentence(error.message.replace(/^the store/, "the database"));
  if (value === undefined) return message ? callout("warn", message) : h("p.empty.loading", {}, "Loading…");
  return [message && error?.code !== "unreachable" && callout("warn", message, " This is its last answer."), gaps(value), show(value)];
}

/**
 * Returns a warning if an answer is incomplete, naming the nodes or the database that did not respond.
 * @param {unknown} answer
 */
function gaps(answer) {
  const { unanswered, without_store } = /** @type {Api.Partial} */ (answer ?? {});
  const mute = [...(unanswered ?? []), ...(without_store ? ["the database"] : [])];
  return mute.length > 0 && callout("warn", `No answer from ${mute.join(", ")}. This page may be incomplete.`);
}

/**
 * A table column: its title, a function that renders a row's cell, and an optional CSS class: `number`, `wide` or `buttons`.
 * @template T
 * @typedef {[string, (row: T) => Child, string?]} Column
 */

/**
 * @template T
 * @param {T[]} rows
 * @param {(row: T) => string | number} keyOf
 * @param {(Column<T> | false)[]} columns
 * @param {Child} [whenEmpty]
 */
export function table(rows, keyOf, columns, whenEmpty = "None.") {
  if (rows.length === 0) return empty(whenEmpty);
  const shown = columns.filter((column) => column !== false);
  const head = shown.map(([title, , kind]) => h("th", { scope: "col", class: kind }, h("span", {}, title)));
  /** @param {T} row */
  const cells = (row) => shown.map(([title, cell, kind]) => h("td", { class: kind, "data-title": title }, cell(row)));
  const body = rows.map((row) => h("tr", { key: keyOf(row) }, cells(row)));
  return h("table", {}, h("thead", {}, h("tr", {}, head)), h("tbody", {}, body));
}

/**
 * Renders a list of names and values. A pair without a value is left out.
 * @param {[string, Child][]} pairs
 */
export function facts(pairs) {
  const given = pairs.filter(([, value]) => value || value === 0);
  const rows = given.map(([name, value]) => h("div", { key: name }, h("dt", {}, name), h("dd", {}, value)));
  return h("dl.facts", {}, rows);
}

/**
 * The links to the first and the next page of a list.
 * @param {string | number | null | undefined} next
 */
export function pager(next, parameter = "cursor") {
  const first = here().query[parameter] && link(changed({ [parameter]: null }), "« First page");
  const later = next ? h("a.next", { href: changed({ [parameter]: next }) }, "Next page »") : null;
  return (first || later) && h("p.pager", {}, first, later);
}

/**
 * Renders a tab bar and the content of the selected tab. The first tab is the default.
 * @param {[string, () => Child][]} all
 */
export function tabs(all) {
  const { path, query } = here();
  /** @param {string} title */
  const idOf = (title) => title.toLowerCase().replaceAll(" ", "-");
  const [chosen, content] = all.find(([title]) => idOf(title) === query.tab) ?? all[0];
  const links = all.map(([title]) =>
    h("a", { key: title, href: withQuery(`#/${path}`, { tab: idOf(title) }), "aria-current": title === chosen && "page" }, title),
  );
  return [h("nav.pages.tabs", { "aria-label": "Views" }, links), h("div.stack", { key: chosen }, content())];
}

/**
 * Renders a filter form whose fields are query parameters of the console's URL.
 * @param {Record<string, string>} labels By parameter.
 */
export function filters(labels, action = "Filter") {
  const { query } = here();
  /** @param {SubmitEvent} event */
  const onsubmit = (event) => {
    event.preventDefault();
    const typed = [...new FormData(/** @type {HTMLFormElement} */ (event.target))].map(([name, value]) => [name, String(value).trim()]);
    go(changed({ ...Object.fromEntries(typed), cursor: null }));
  };
  const fields = Object.entries(labels).map(([name, label]) =>
    h("label", {}, label, h("input", { name, type: "search", value: query[name] ?? "", autocomplete: "off", spellcheck: "false" })),
  );
  return h("form.filters", { onsubmit }, fields, h("button", {}, action));
}

/**
 * Renders a selector whose value is a query parameter of the console's URL.
 * @param {string} label
 * @param {string} parameter
 * @param {string[][]} options Each a value and its text.
 */
export function choice(label, parameter, options) {
  /** @param {Event} event */
  const onchange = ({ target }) => go(changed({ [parameter]: /** @type {HTMLSelectElement} */ (target).value, cursor: null }));
  const value = here().query[parameter] ?? "";
  const known = options.some(([option]) => option === value) ? options : [...options, [value, value]];
  const items = known.map(([option, text]) => h("option", { key: option, value: option }, text));
  return h("label.choice", {}, label, h("select", { value, onchange }, items));
}

/**
 * Renders a failed call of match logic, starting with the line in the game's own code.
 * @param {Api.Failure} failed
 * @param {Child} [more]
 */
export function failure(failed, more) {
  const [line, ...callers] = failed.backtrace ?? [];
  const then = failed.undone ? "The call was undone, and the match went on." : sentence(failed.why_over ?? "it ended the match");
  return h(
    "div.callout.bad.failure",
    { key: failed.event },
    h("p", {}, h("strong", {}, failed.message)),
    line && h("p.line", {}, "at ", code(line)),
    callers.map((caller) => h("p.quiet", {}, "from ", code(caller))),
    h("p", {}, `Event ${failed.event}, `, code(`${failed.call} ${failed.input}`.trim()), ` (${failed.kind}). `, then, " ", more),
  );
}
