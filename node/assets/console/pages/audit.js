// The console's pages for the audit log and for operators' tokens.

import { ask, button, lasting, until } from "../actions.js";
import { call, path, withQuery } from "../api.js";
import { h } from "../dom.js";
import { short } from "../format.js";
import { read, SLOW_MS } from "../live.js";
import { badge, card, code, filters, heading, link, loaded, moment, PAGE_LEN, pager, playerLink, quiet, table } from "../parts.js";
import { here } from "../place.js";

/** @import { Source } from "../live.js" */

const CLASSES = {
  view: "reads everything; the console needs it",
  moderate: "acts on players and single matches",
  deploy: "changes code, content and the cluster",
  erase: "exports and erases players",
  release: "only deploys releases; it goes with no other class",
};

export function auditPage() {
  const { operator, player } = here().query;
  return [
    heading("Audit"),
    card("What operators have done", [filters({ operator: "Operator", player: "Player's id" }), audit({ operator, player })]),
  ];
}

/** @param {{ operator?: string, player?: string }} filter */
export function audit(filter) {
  /** @type {Source<{ entries: Api.AuditEntry[], cursor?: string }>} */
  const source = read(withQuery("audit", { ...filter, cursor: here().query.cursor, limit: PAGE_LEN }), SLOW_MS);
  /** @param {Api.AuditEntry} entry */
  const result = ({ status }) =>
    status ? badge(status < 400 ? "applied" : "refused", status < 400 ? "done" : `HTTP ${status}`) : badge("unknown");
  return loaded(source, ({ entries, cursor }) => [
    table(
      entries,
      ({ id }) => id,
      [
        ["Time", ({ at }) => moment(at)],
        ["Operator", ({ operator }) => operator],
        [
          "Request",
          ({ method, path, player }) => [code(`${method} ${path}`), player && !filter.player && [" ", playerLink(player, "player")]],
          "wide",
        ],
        ["Detail", ({ detail }) => Object.entries(detail ?? {}).map(field), "wide"],
        ["Result", result],
        ["Node", ({ node }) => code(node)],
      ],
      "Nothing is on record.",
    ),
    pager(cursor),
  ]);
}

/** @param {[string, unknown]} field */
function field([name, value]) {
  const text = typeof value === "string" ? value : JSON.stringify(value);
  return h("div", {}, quiet(`${name} `), code(/^[0-9a-f]{64}$/.test(text) ? short(text) : text));
}

export function operatorsPage() {
  /** @type {Source<{ operators: Api.NamedOperator[] }>} */
  const source = read("operators", SLOW_MS);
  const rows = loaded(source, ({ operators }) =>
    table(
      operators,
      ({ name }) => name,
      [
        ["Operator", ({ name }) => link(withQuery("#/audit", { operator: name }), name), "wide"],
        ["Classes", ({ classes }) => classes.map((name) => [badge(name), " "])],
        ["Created", ({ created_at }) => moment(created_at)],
        [
          "Expires",
          ({ expires_at }) => (expires_at ? [moment(expires_at), " ", expires_at < Date.now() && badge("expired")] : quiet("never")),
        ],
        ["Actions", ({ name }) => button("root", "Revoke", () => revoke(name), "danger"), "buttons"],
      ],
      "There are no named tokens. Give each person and each program one, with only the classes that they need.",
    ),
  );
  return [heading("Operators", { actions: button("root", "New token", create, "primary") }), card("Named tokens", rows)];
}

function create() {
  /** @type {import("../actions.js").Field[]} */
  const classes = Object.entries(CLASSES).map(([name, what]) => ({
    name,
    label: `${name}: ${what}`,
    type: "checkbox",
    value: name === "view" ? "on" : "",
  }));
  ask({
    title: "New token",
    fields: [{ name: "name", label: "Name, as the audit log shows it", required: true }, ...classes, lasting("Valid for", 0)],
    action: "Create",
    async run(typed) {
      const json = { name: typed.name.trim(), classes: Object.keys(CLASSES).filter((name) => typed[name]), expires_at: until(typed.hours) };
      /** @type {{ name: string, token: string }} */
      const { name, token } = await call("POST", "operators", { json });
      const text = [h("p", {}, "Copy it now. Only its hash is stored, so it cannot be shown again."), h("p.tree.secret", {}, token)];
      // After the first dialog has closed, so that this one gives the focus back to the page.
      setTimeout(() => ask({ title: `The token of ${name}`, text }));
      return undefined;
    },
  });
}

/** @param {string} name */
function revoke(name) {
  ask({
    title: `Revoke the token of ${name}?`,
    text: "It stops working on all nodes. Its entries in the audit log stay.",
    action: "Revoke",
    danger: true,
    run: () => call("DELETE", path`operators/${name}`).then(() => `The token of ${name} is revoked.`),
  });
}
