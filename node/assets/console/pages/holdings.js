// The console's views of a player's stored values, counters with their ledgers, and scores.

import { ask, button, typedJson } from "../actions.js";
import { call, path, withQuery } from "../api.js";
import { number } from "../format.js";
import { preview, tree } from "../json.js";
import { read, SLOW_MS } from "../live.js";
import { card, code, link, loaded, moment, PAGE_LEN, pager, quiet, table } from "../parts.js";
import { changed, here } from "../place.js";

/** @import { Source } from "../live.js" */

/**
 * @template T
 * @param {string} player
 * @param {string} what
 * @returns {Source<T & { cursor?: string }>}
 */
function pageOf(player, what) {
  return read(withQuery(path`players/${player}/${what}`, { cursor: here().query.cursor, limit: PAGE_LEN }), SLOW_MS);
}

/** @param {string} player */
export function storage(player) {
  const route = path`players/${player}/storage`;
  /** @type {Source<{ values: Api.Stored[], cursor?: string }>} */
  const source = pageOf(player, "storage");
  /** @param {Api.Stored} stored */
  const keyOf = ({ module, collection, key }) => JSON.stringify([module, collection, key]);
  /** @param {Api.Stored} stored */
  const actions = (stored) => [
    button("moderate", "Edit", () => edit(route, stored)),
    button("moderate", "Delete", () => remove(route, stored), "danger"),
  ];
  const rows = loaded(source, ({ values, cursor }) => [
    table(
      values,
      keyOf,
      [
        ["Key", ({ collection, key }) => code(`${collection}/${key}`), "wide"],
        ["Written by", ({ module }) => module || quiet("the player")],
        [
          "Value",
          (stored) =>
            stored.value_base64 === undefined ? tree(keyOf(stored), stored.value) : [quiet("base64 "), preview(stored.value_base64)],
          "wide",
        ],
        ["Changed", ({ updated_at }) => moment(updated_at)],
        ["Actions", actions, "buttons"],
      ],
      "Nothing is stored for them.",
    ),
    pager(cursor),
  ]);
  return card(
    "Stored values",
    rows,
    button("moderate", "New value", () => create(route)),
  );
}

/**
 * @param {string} route
 * @param {Api.Stored} stored
 */
function edit(route, { module, collection, key, version, value, value_base64 }) {
  const isJson = value_base64 === undefined;
  ask({
    title: `Edit ${collection}/${key}`,
    text: "If the game changes the value meanwhile, yours is refused.",
    fields: [
      {
        name: "text",
        label: isJson ? "Value as JSON" : "Value in base64",
        type: "lines",
        value: value_base64 ?? JSON.stringify(value, null, 2),
      },
    ],
    action: "Save",
    async run({ text }) {
      const content = isJson ? { value: typedJson(text) } : { value_base64: text.trim() };
      return withWarnings("The value is saved.", await call("PUT", route, { json: { module, collection, key, version, ...content } }));
    },
  });
}

/** @param {string} route */
function create(route) {
  ask({
    title: "New value",
    fields: [
      { name: "module", label: "Module or namespace; none for a value that the player can write" },
      { name: "collection", label: "Collection", required: true },
      { name: "key", label: "Key", required: true },
      { name: "text", label: "Value as JSON", type: "lines", required: true },
    ],
    action: "Save",
    async run({ module, collection, key, text }) {
      const json = { module: module.trim(), collection: collection.trim(), key: key.trim(), value: typedJson(text), version: "" };
      return withWarnings("The value is saved.", await call("PUT", route, { json }));
    },
  });
}

/**
 * @param {string} route
 * @param {Api.Stored} stored
 */
function remove(route, { module, collection, key, version }) {
  ask({
    title: `Delete ${collection}/${key}?`,
    text: "This cannot be undone.",
    action: "Delete",
    danger: true,
    run: async () => withWarnings("The value is deleted.", await call("DELETE", withQuery(route, { module, collection, key, version }))),
  });
}

/**
 * @param {string} text
 * @param {Api.Warned} answer
 */
function withWarnings(text, { warnings = [] }) {
  return [text, ...warnings.map((warning) => `Warning: ${warning}.`)].join(" ");
}

/** @param {string} player */
export function counters(player) {
  const { namespace, name } = here().query;
  /** @type {Source<{ counters: Api.Counter[], cursor?: string }>} */
  const source = pageOf(player, "counters");
  const rows = loaded(source, ({ counters, cursor }) => [
    table(
      counters,
      ({ namespace, name }) => `${namespace} ${name}`,
      [
        ["Counter", ({ namespace, name }) => link(changed({ namespace, name, before: null }), name), "wide"],
        ["Namespace", ({ namespace }) => namespace],
        ["Value", ({ value }) => number(value), "number"],
      ],
      "They have no counters.",
    ),
    pager(cursor),
  ]);
  return [card("Counters", rows, quiet("choose one to see its changes")), namespace && name && ledger(player, namespace, name)];
}

/**
 * @param {string} owner
 * @param {string} namespace
 * @param {string} name
 */
function ledger(owner, namespace, name) {
  /** @type {Source<{ lines: Api.LedgerLine[] }>} */
  const source = read(withQuery(path`ledger/${namespace}`, { owner, name, before: here().query.before, limit: PAGE_LEN }), SLOW_MS);
  const rows = loaded(source, ({ lines }) => [
    table(lines, (line) => line.number, [
      ["Time", ({ at }) => moment(at)],
      ["Change", ({ amount }) => number(amount).replace(/^\d/, "+$&"), "number"],
      ["Value", ({ value }) => number(value), "number"],
      ["Reason", ({ reason }) => reason, "wide"],
      ["Source", ({ source }) => code(source), "wide"],
    ]),
    pager(lines.length === PAGE_LEN ? lines[PAGE_LEN - 1].number : null, "before"),
  ]);
  return card(`Changes of ${name}`, rows);
}

/** @param {string} player */
export function scores(player) {
  /** @type {Source<{ scores: Api.OwnScore[], cursor?: string }>} */
  const source = pageOf(player, "scores");
  const rows = loaded(source, ({ scores, cursor }) => [
    table(
      scores,
      ({ namespace, board, period, bucket }) => `${namespace} ${board} ${period} ${bucket}`,
      [
        [
          "Board",
          ({ namespace, board, bucket }) => link(withQuery(path`#/boards/${namespace}/${board}`, { bucket }), `${namespace}/${board}`),
          "wide",
        ],
        ["Period from", ({ period }) => moment(period)],
        ["Bucket", ({ bucket }) => bucket],
        ["Score", ({ score }) => number(score), "number"],
        ["Reached", ({ at }) => moment(at)],
      ],
      "They have no scores.",
    ),
    pager(cursor),
  ]);
  return card("Scores", rows);
}
