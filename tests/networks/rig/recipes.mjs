// Reads a node's settings from the guide and from the files of deploy/, as each platform would.
// Only what an operator has to fill in comes from here: the secrets and the database's URL.

import { readFileSync } from "node:fs";
import { parse as parseToml } from "smol-toml";
import { parseAllDocuments, parse as parseYaml } from "yaml";
import { OPS_TOKEN } from "./node.mjs";
import { DATABASE_HOST } from "./postgres.mjs";

/** @typedef {import("./command.mjs").Environment} Environment */

/**
 * @typedef {object} Recipe
 * @property {string[]} command The arguments of `rookery`.
 * @property {Environment} env
 * @property {Record<string, string>} files The texts of files below /etc or /run, by path.
 * @property {string} [config] The path of the configuration file.
 */

/** @typedef {{ name: string, value?: string, valueFrom?: { fieldRef?: { fieldPath: string }, secretKeyRef?: { key: string } } }} PodVariable */

const GUIDE = "docs/guides/operations/networks.md";
export const MANIFEST = "deploy/kubernetes/rookery.yaml";
const SECRET = "the-secret-of-the-cluster-0123456789";
const STORE_URL = `postgres://rookery:password@${DATABASE_HOST}/rookery`;
/** @type {Record<string, string>} */
const SECRETS = { "cluster-secret": SECRET, "ops-token": OPS_TOKEN, "store-url": STORE_URL };

/** @param {string} path */
const read = (path) => readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8");

/** @type {(text: string, pattern: RegExp) => string} */
function find(text, pattern) {
  const found = pattern.exec(text)?.[1];
  if (found === undefined) throw new Error(`nothing matches ${pattern}`);
  return found;
}

/** @type {(text: string) => Environment} */
const assignments = (text) => Object.fromEntries([...text.matchAll(/(ROOKERY_\w+)=(\S+)/g)].map(([, name, value]) => [name, value]));

/** @type {(env: Environment, change: (value: string) => string) => Environment} */
const mapValues = (env, change) => Object.fromEntries(Object.entries(env).map(([name, value]) => [name, change(value)]));

/** @type {(env: Environment, more?: Partial<Recipe>) => Recipe} */
function container(env, more) {
  const image = read("deploy/Dockerfile");
  const command = JSON.parse(find(image, /^CMD (.*)/m));
  return { command, env: { ...assignments(find(image, /^ENV ((?:.*\\\n)*.*)/m)), ...env }, files: {}, ...more };
}

/** @returns {Recipe} */
export function plain() {
  const section = find(read(GUIDE), /^## Plain machines$(.*?)^## /ms);
  const config = "/etc/rookery/rookery.toml";
  /** @type {Record<string, string>} */
  const secrets = { "the-first-value": SECRET, "the-second-value": OPS_TOKEN };
  const env = mapValues(assignments(find(section, /^```sh\n(.*?)^```/ms)), (value) => secrets[value] ?? value);
  return { command: ["node", "--config", config], config, env, files: { [config]: find(section, /^```toml\n(.*?)^```/ms) } };
}

/** Returns the value of `cluster.dns` that the guide suggests for plain machines. */
export const plainName = () => find(read(GUIDE), /`cluster\.dns = "(.*?)"`/);

/** Returns the nodes, each with the names by which Compose's DNS finds it. */
export function compose() {
  /** @type {{ services: Record<string, { image: string, hostname: string, environment: Environment, networks: { default: { aliases: string[] } } }> }} */
  const { services } = parseYaml(read("deploy/compose.yaml"), { merge: true });
  /** @type {Environment} */
  const dotEnv = { CLUSTER_SECRET: SECRET, OPS_TOKEN, STORE_PASSWORD: "password" };
  return Object.entries(services)
    .filter(([, { image }]) => image === "rookery")
    .map(([service, { hostname, environment, networks }]) => ({
      hostname,
      names: [service, ...networks.default.aliases],
      recipe: container(mapValues(environment, (value) => value.replace(/\$\{(\w+):\?.*?\}/, (_, name) => dotEnv[name]))),
    }));
}

/**
 * Returns the settings of one task of the Docker Swarm stack, and its service's full name.
 * @param {number} slot
 */
export function swarm(slot) {
  const text = read("deploy/swarm.yaml");
  /** @type {{ services: Record<string, { hostname: string, environment: Environment, secrets: string[] }> }} */
  const { services } = parseYaml(text);
  const [[name, { hostname, environment, secrets }]] = Object.entries(services);
  const service = `${find(text, /docker stack deploy .* (\w+)$/m)}_${name}`;
  /** @param {string} value */
  const expand = (value) =>
    value
      .replace("{{.Task.Slot}}", String(slot))
      .replace("{{.Service.Name}}", service)
      .replace(/\$\{STORE_URL\}/, STORE_URL);
  const files = Object.fromEntries(secrets.map((secret) => [`/run/secrets/${secret}`, `${SECRETS[secret]}\n`]));
  return { service, hostname: expand(hostname), recipe: container(mapValues(environment, expand), { files }) };
}

export function fly() {
  const text = read("deploy/fly.toml");
  const { app, env } = /** @type {{ app: string, env: Environment }} */ (parseToml(text));
  /** @type {Environment} */
  const values = { ROOKERY_CLUSTER__SECRET: SECRET, ROOKERY_OPS__TOKEN: OPS_TOKEN, ROOKERY_STORE__URL: STORE_URL };
  const secrets = Object.keys(assignments(find(text, /fly secrets set ((?:.*\\\n)*.*)/))).map((name) => [name, values[name]]);
  return { app, recipe: container({ ...env, ...Object.fromEntries(secrets) }) };
}

/**
 * Returns a pod of the StatefulSet, and the name of the headless service.
 * @param {number} ordinal
 * @param {string} address
 */
export function kubernetes(ordinal, address, manifest = read(MANIFEST)) {
  const documents = parseAllDocuments(manifest).map((document) => document.toJS());
  const set = documents.find(({ kind }) => kind === "StatefulSet");
  /** @type {string} */
  const service = documents.find(({ spec }) => spec.clusterIP === "None").metadata.name;
  /** @type {{ args: string[], env: PodVariable[] }} */
  const { args, env: variables } = set.spec.template.spec.containers[0];
  const hostname = `${set.metadata.name}-${ordinal}`;
  /** @type {Record<string, string>} */
  const known = { ...SECRETS, "metadata.name": hostname, "spec.nodeName": `worker-${ordinal}`, "status.podIP": address };
  /** @type {Environment} */
  const env = {};
  for (const { name, value, valueFrom } of variables) {
    const source = valueFrom?.fieldRef?.fieldPath ?? valueFrom?.secretKeyRef?.key;
    env[name] = source ? known[source] : String(value).replace(/\$\((\w+)\)/g, (whole, other) => env[other] ?? whole);
  }
  return { service, hostname, recipe: container(env, { command: args }) };
}
