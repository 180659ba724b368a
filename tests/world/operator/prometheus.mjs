// A real Prometheus that scrapes the nodes, with the rules scaled by rules.mjs.

import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../rig/waiting.mjs";
import { FACTOR, scale } from "./rules.mjs";

/** @import { Node } from "../../rig/node.mjs" */
/** @import { Firing } from "./record.mjs" */

const INTERVAL_MS = 10_000 / FACTOR;
const ASK_MS = 10_000;
const FIRING = 'ALERTS{alertstate="firing"}';

export class Prometheus {
  /** @type {Map<string, string>} The name of the node that has had each address. */
  #names = new Map();

  /**
   * @param {import("../rig/site.mjs").Site} site
   * @param {Node[]} nodes
   * @param {string} rules
   */
  constructor(site, nodes, rules) {
    this.nodes = nodes;
    this.home = site.folder("prometheus");
    this.address = `${site.host()}:9090`;
    const config = {
      global: { scrape_interval: `${INTERVAL_MS}ms`, evaluation_interval: `${INTERVAL_MS}ms` },
      rule_files: ["alerts.yml"],
      scrape_configs: [{ job_name: "rookery", file_sd_configs: [{ files: ["targets.json"], refresh_interval: "1s" }] }],
    };
    this.#write("alerts.yml", scale(rules));
    this.#write("prometheus.yml", JSON.stringify(config));
    this.discover();
    const flags = {
      "config.file": join(this.home, "prometheus.yml"),
      "storage.tsdb.path": join(this.home, "data"),
      "web.listen-address": this.address,
      "query.lookback-delta": `${300_000 / FACTOR}ms`,
    };
    site.serve("prometheus", "prometheus", ...Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`));
  }

  /** Gives Prometheus the nodes' current addresses, as DNS discovery would. */
  discover() {
    for (const { ops, name } of this.nodes) this.#names.set(ops, name);
    this.#write("targets.json", JSON.stringify([{ targets: this.nodes.map(({ ops }) => ops) }]));
  }

  /** Whether the last scrape of each node has succeeded, and no earlier address is left. */
  async seesAll() {
    const up = await this.#query("up");
    return (
      up.length === this.nodes.length && this.nodes.every(({ ops }) => up.some((it) => it.metric.instance === ops && it.value[1] === "1"))
    );
  }

  /** @returns {Promise<Firing[]>} Each alert that has fired so far. */
  async firings() {
    const series = await until("Prometheus answers", () => this.#query(`${FIRING}[1d]`), 3 * ASK_MS);
    return series.map(({ metric, values }) => ({
      alert: metric.alertname,
      node: this.#names.get(metric.instance),
      times: values.map((/** @type {[number]} */ [seconds]) => Math.round(seconds * 1000)),
    }));
  }

  /** @returns {Promise<string[]>} The alerts that fire now, or are about to. */
  async active() {
    return (await this.#query("ALERTS")).map(({ metric }) => metric.alertname);
  }

  /** @type {(query: string) => Promise<any[]>} */
  async #query(query) {
    const url = `http://${this.address}/api/v1/query?${new URLSearchParams({ query })}`;
    return (await (await fetch(url, { signal: AbortSignal.timeout(ASK_MS) })).json()).data.result;
  }

  /** @type {(name: string, text: string) => void} Prometheus never reads half a file. */
  #write(name, text) {
    const file = join(this.home, name);
    writeFileSync(`${file}.new`, text, { mode: 0o644 });
    renameSync(`${file}.new`, file);
  }
}
