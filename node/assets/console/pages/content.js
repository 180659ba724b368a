// The console's pages for shared content: its collections, their keys, and one value. A write carries the version that was read, so it
// cannot overwrite somebody else's change.

import { ask, button, typedJson } from "../actions.js";
import { call, download, path, request, withQuery } from "../api.js";
import { h } from "../dom.js";
import { bytes, number } from "../format.js";
import { tree } from "../json.js";
import { read, SLOW_MS } from "../live.js";
import { card, empty, filters, heading, link, loaded, moment, PAGE_LEN, pager, quiet, table } from "../parts.js";
import { go, here } from "../place.js";

/** @import { Source } from "../live.js" */

const JSON_TYPE = "application/json";

/**
 * @param {string} [collection]
 * @param {string} [key]
 */
export function contentPage(collection, key) {
  if (collection && key) return valuePage(collection, key);
  const actions = button("deploy", "New value", () => create(collection), "primary");
  if (collection) return [heading(collection, { above: link("#/content", "Content"), actions }), keys(collection)];
  /** @type {Source<{ collections: { collection: string, values: number, bytes: number }[] }>} */
  const source = read("content", SLOW_MS);
  const rows = loaded(source, ({ collections }) =>
    table(
      collections,
      (row) => row.collection,
      [
        ["Collection", (row) => link(path`#/content/${row.collection}`, row.collection), "wide"],
        ["Values", (row) => number(row.values), "number"],
        ["Size", (row) => bytes(row.bytes), "number"],
      ],
      "There is no content. It is for items, levels and texts that operators write and matches read.",
    ),
  );
  return [heading("Content", { actions }), card("Collections", rows)];
}

/** @param {string} collection */
function keys(collection) {
  const { prefix, cursor } = here().query;
  /** @type {Source<{ values: Api.ContentEntry[], cursor?: string }>} */
  const source = read(withQuery(path`content/${collection}`, { prefix, cursor, limit: PAGE_LEN }), SLOW_MS);
  const rows = loaded(source, (page) => [
    table(page.values, ({ key }) => key, [
      ["Key", ({ key }) => link(path`#/content/${collection}/${key}`, key), "wide"],
      ["Version", ({ version }) => version, "number"],
      ["Size", (entry) => bytes(entry.bytes), "number"],
      ["Type", (entry) => entry.content_type],
      ["Changed", (entry) => moment(entry.updated_at)],
    ]),
    pager(page.cursor),
  ]);
  return card("Values", [filters({ prefix: "Keys that begin with" }), rows]);
}

/**
 * @param {string} collection
 * @param {string} key
 */
function valuePage(collection, key) {
  const route = path`content/${collection}/${key}`;
  /** @type {Source<Api.ContentItem>} */
  const source = read(route, SLOW_MS);
  const item = source.value;
  const actions = item && [
    item.encoding !== "base64" && button("deploy", "Edit", () => edit(route, key), "primary"),
    button("view", "Download", () => download(`${route}?raw=true`, key)),
    button("deploy", "Delete", () => remove(item), "danger"),
  ];
  const above = [link("#/content", "Content"), " / ", link(path`#/content/${collection}`, collection)];
  return [
    heading(key, { above, actions }),
    loaded(source, ({ encoding, value, version, content_type, updated_at }) => {
      const shown =
        encoding === "json" ? tree("value", value) : encoding === "text" ? h("div.tree", {}, String(value)) : empty("It is not text.");
      return card("Value", shown, quiet([`version ${version}, ${content_type}, changed `, moment(updated_at)]));
    }),
  ];
}

/**
 * @param {string} route
 * @param {string} type
 * @param {string} text
 * @param {string | number} version
 */
async function write(route, type, text, version) {
  if (type === JSON_TYPE) typedJson(text);
  /** @type {{ version: number }} */
  const written = await call("PUT", withQuery(route, { version }), { body: text, headers: { "content-type": type } });
  return `Saved as version ${written.version}.`;
}

/**
 * Opens a dialog to edit a value's raw bytes, which preserves its formatting and exact numbers.
 * @param {string} route
 * @param {string} key
 */
async function edit(route, key) {
  const { content, headers } = await request("GET", `${route}?raw=true`);
  const version = headers.get("etag")?.replace(/\D/g, "") ?? 0;
  ask({
    title: `Edit ${key}`,
    text: `This is version ${version}. If somebody saves another one meanwhile, yours is refused.`,
    fields: [{ name: "value", label: "Value", type: "lines", value: await content.text() }],
    action: "Save",
    run: ({ value }) => write(route, headers.get("content-type") ?? JSON_TYPE, value, version),
  });
}

/** @param {string} [collection] */
function create(collection) {
  ask({
    title: "New value",
    fields: [
      { name: "collection", label: "Collection", value: collection, required: true },
      { name: "key", label: "Key", required: true },
      {
        name: "type",
        label: "Type",
        options: [
          [JSON_TYPE, "JSON"],
          ["text/plain; charset=utf-8", "text"],
        ],
      },
      { name: "value", label: "Value", type: "lines" },
    ],
    action: "Save",
    async run(typed) {
      const route = path`content/${typed.collection.trim()}/${typed.key.trim()}`;
      const report = await write(route, typed.type, typed.value, 0);
      go(`#/${route}`);
      return report;
    },
  });
}

/** @param {Api.ContentItem} item */
function remove({ collection, key, version }) {
  ask({
    title: `Delete ${key}?`,
    text: "Matches no longer find it. Earlier versions are not kept.",
    action: "Delete",
    danger: true,
    async run() {
      await call("DELETE", path`content/${collection}/${key}?version=${version}`);
      go(path`#/content/${collection}`);
      return `${key} is deleted.`;
    },
  });
}
