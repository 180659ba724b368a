// The console's entry point and outer layout: signing in, the list of pages, and the notice that its node or the database is unreachable.

import { explain, may, session } from "./actions.js";
import { call, token } from "./api.js";
import { h, patch } from "./dom.js";
import { count } from "./format.js";
import { read, redraw, SLOW_MS, start } from "./live.js";
import { auditPage, operatorsPage } from "./pages/audit.js";
import { boardsPage } from "./pages/boards.js";
import { clusterPage } from "./pages/cluster.js";
import { contentPage } from "./pages/content.js";
import { jobsPage } from "./pages/jobs.js";
import { matchesPage } from "./pages/matches.js";
import { modsPage } from "./pages/mods.js";
import { modulesPage, rolloutNotice } from "./pages/modules.js";
import { playersPage } from "./pages/players.js";
import { queuesPage, worldsPage } from "./pages/queues.js";
import { callout, code, empty, heading, link, loaded } from "./parts.js";
import { here } from "./place.js";
import { problemsOf } from "./problems.js";

/** @import { Child } from "./dom.js" */
/** @import { Source } from "./live.js" */

/** @type {[string, (...segments: string[]) => Child, (Api.Class | "root")?][]} */
const PAGES = [
  ["Cluster", clusterPage],
  ["Matches", matchesPage],
  ["Players", playersPage],
  ["Modules", modulesPage],
  ["Mods", modsPage],
  ["Queues", queuesPage],
  ["Worlds", worldsPage],
  ["Content", contentPage],
  ["Boards", boardsPage],
  ["Jobs", jobsPage],
  ["Audit", auditPage],
  ["Operators", operatorsPage, "root"],
];

const root = /** @type {HTMLElement} */ (document.getElementById("console"));
/** Set while the console asks for a token, with the reason why the last one was refused. @type {{ fault?: string } | undefined} */
let signingIn;
/** @type {string | undefined} */
let drawnPath;

function draw() {
  patch(root, signingIn ? signIn(signingIn.fault) : signedIn());
  const title = root.querySelector("h1");
  document.title = `${title?.textContent ?? "Console"} · Rookery`;
  const path = signingIn ? "sign-in" : here().path;
  if (path === drawnPath || !title) return;
  if (signingIn) root.querySelector("input")?.focus();
  else if (drawnPath !== undefined) title.focus({ preventScroll: true });
  scrollTo(0, 0);
  drawnPath = path;
}

function brand() {
  const icon = h("img", { src: "./favicon.svg", alt: "", width: 32, height: 32 });
  return h("p.brand", {}, icon, h("span", {}, h("strong", {}, "Rookery"), " console"));
}

/** @param {string} [fault] */
function signIn(fault) {
  /** @param {SubmitEvent} event */
  const onsubmit = async (event) => {
    event.preventDefault();
    token.set(String(new FormData(/** @type {HTMLFormElement} */ (event.target)).get("token")).trim());
    try {
      await call("GET", "operator");
      signingIn = undefined;
      redraw();
    } catch (error) {
      signOut(explain(error));
    }
  };
  const form = h(
    "form.card.stack",
    { onsubmit },
    h("h1", {}, "Sign in"),
    h("label", {}, "Token", h("input", { name: "token", type: "password", required: true, autocomplete: "current-password" })),
    h("p.quiet", {}, "Use your own operator's token, or the cluster's ", code("ops.token"), ". It is kept until this tab is closed."),
    fault && h("p.callout.bad", { role: "alert" }, fault),
    h("button.primary", {}, "Sign in"),
  );
  return h("main.sign-in", {}, brand(), form);
}

/** @param {string} [fault] */
function signOut(fault) {
  token.forget();
  session.operator = undefined;
  signingIn = { fault };
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
  redraw();
}

function signedIn() {
  /** @type {Source<Api.Operator>} */
  const operator = read("operator", 3 * SLOW_MS);
  session.operator = operator.value;
  /** @type {Source<Api.Cluster>} */
  const cluster = may("view") ? read("cluster") : {};
  const { path, segments } = here();
  const [section = "cluster", ...rest] = segments;
  const pages = PAGES.filter(([, , right]) => may(right ?? "view"));
  const page = pages.find(([title]) => title.toLowerCase() === section)?.[1] ?? nowhere;
  const links = pages.map(([title]) =>
    h("a", { href: `#/${title.toLowerCase()}`, "aria-current": title.toLowerCase() === section && "page" }, title),
  );
  const who = operator.value && [
    h("span.quiet", { title: operator.value.classes.join(", ") }, operator.value.name),
    token.get() && h("button", { type: "button", onclick: () => signOut() }, "Sign out"),
  ];
  return [
    h("button.skip", { type: "button", onclick: () => root.querySelector("h1")?.focus() }, "Skip to the page"),
    h("header.top", {}, brand(), health(cluster), h("div.actions", {}, who)),
    h("nav.pages.sections", { "aria-label": "Pages" }, links),
    h(
      "main",
      { key: path, class: cluster.error?.code === "unreachable" && "stale" },
      h("div.stack.alerts", { role: "alert" }, away(cluster)),
      section !== "modules" && rolloutNotice(),
      loaded({ value: operator.value, error: operator.value ? undefined : operator.error }, () => page(...rest)),
    ),
  ];
}

function nowhere() {
  if (may("view")) return [heading("No such page"), empty(link("#/cluster", "Go to the cluster"))];
  return [heading("Nothing to show"), empty(["The console needs a token with the class ", code("view"), "."])];
}

/** @param {Source<Api.Cluster>} cluster */
function health({ value, error }) {
  if (!value) return null;
  const problems = problemsOf(value);
  const state = error ? "no answer" : problems.length > 0 ? count(problems.length, "problem") : "all is well";
  const lamp = h("span.lamp", { class: error ? "bad" : (problems[0]?.tone ?? "good") });
  const through = value.local && h("span.quiet", {}, `as ${value.local.name} sees it`);
  return h("p.status", {}, lamp, link("#/cluster", `${value.cluster}: ${state}`), through);
}

/** @param {Source<Api.Cluster>} cluster */
function away({ value, error }) {
  const own = value?.nodes.find(({ name }) => name === value.local?.name);
  if (error?.code === "unreachable") {
    const title = h("strong", {}, `${own?.name ?? "The node"}, which serves this console, does not answer.`);
    const others = value && own ? otherConsoles(value, own) : [];
    const advice = others.length > 0 ? ["Try ", others] : "Every other node has the same console.";
    return callout("bad", title, " This page shows its last answers, and keeps asking. ", advice);
  }
  if (!own?.why?.startsWith("the store") || own.why.startsWith("the store refuses statements")) return null;
  const title = h("strong", {}, `${own.why.replace("the store", "The database")}.`);
  return callout("bad", title, " Running matches go on. Sign-ins, new matches and most pages here wait for it.");
}

/**
 * Returns links to the consoles of the other ready nodes. Nodes do not report their operators' address. So if this node uses the default,
 * its peer address with the next port, the others are assumed to do the same.
 * @param {Api.Cluster} cluster
 * @param {Api.ClusterNode} own
 */
function otherConsoles({ nodes }, own) {
  /** @param {Api.ClusterNode} node */
  const hostOf = ({ peer }) => peer.replace(/\d+$/, (port) => String(Number(port) + 1));
  if (hostOf(own) !== location.host) return [];
  const others = nodes.filter((node) => node !== own && node.state === "ready");
  return others.map((node, index) => [index > 0 && ", ", link(`http://${hostOf(node)}/console/${location.hash}`, node.name)]);
}

addEventListener("hashchange", redraw);
addEventListener("unauthenticated", (event) => {
  // A node that needs no token refuses the accounts that are no operators, and says which are.
  const reason = access.needs_token === false ? /** @type {CustomEvent<string>} */ (event).detail : undefined;
  signOut(token.get() ? "The node does not take this token. It may have expired." : reason);
});
// Without this, the only way to find out would be a refused request, which browsers log as an error.
const access = await fetch("./access.json").then(
  (answer) => answer.json(),
  () => ({}),
);
if (access.needs_token && !token.get()) signingIn = {};
start(draw);
