// Shows the cluster's metrics of the last hour: one plot per metric with a line per node, and a table.

import { call, withQuery } from "./api.js";
import { h } from "./dom.js";
import { duration, number, time } from "./format.js";
import { redraw, remember, SLOW_MS, watch } from "./live.js";
import { card, empty, loaded, table } from "./parts.js";

const HOUR_MS = 3_600_000;
/** The shortest time span that a plot covers, for a cluster that has only just started. */
const SPAN_MIN_MS = 60_000;
/** The number of classes `series-N` in the style sheet. */
const COLOURS = 6;

/** @type {[Api.Figure, string][]} */
const FIGURES = [
  ["sessions", "Sessions"],
  ["matches", "Matches"],
  ["messages_per_s", "Messages a second"],
  ["failures_per_s", "Failed calls a second"],
  ["late_ticks_per_s", "Late ticks a second"],
  ["cores", "Busy cores"],
  ["memory_mib", "Memory in MiB"],
];

/**
 * Fetches the metrics samples that are newer than `known`. Samples of different nodes arrive out of order, so the last few are fetched
 * again.
 * @param {Api.History} [known]
 * @returns {Promise<Api.History>}
 */
async function loadHistory(known) {
  const after = known ? known.now - 3 * known.every_ms : 0;
  /** @type {Api.History} */
  const fresh = await call("GET", withQuery("cluster/history", { after }));
  const kept = known?.samples.filter(({ at }) => at <= after && at > fresh.now - HOUR_MS) ?? [];
  return { ...fresh, samples: [...kept, ...fresh.samples] };
}

export function plots() {
  return card("The last hour", loaded(watch("history", loadHistory, SLOW_MS), figures));
}

/** @param {Api.History} history */
function figures({ now, every_ms, samples }) {
  if (samples.length === 0) return empty(`No figures yet. Each node writes its own every ${duration(every_ms)}.`);
  const pointer = remember("pointer", () => ({ share: 1 }));
  const span = Math.max(SPAN_MIN_MS, now - samples[0].at);
  const at = now - span * (1 - pointer.share);
  const nodes = [...Map.groupBy(samples, ({ node }) => node)].sort(([one], [other]) => one.localeCompare(other));
  /** @param {Api.Sample[]} own */
  const sampleAt = (own) => own.findLast((sample) => sample.at <= at && sample.at > at - 2.5 * every_ms);
  const pointed = nodes.map(([, own]) => sampleAt(own));
  /** @param {PointerEvent} event */
  const point = ({ type, clientX, currentTarget }) => {
    const { left, width } = /** @type {Element} */ (currentTarget).getBoundingClientRect();
    pointer.share = type === "pointerleave" ? 1 : Math.min(1, Math.max(0, (clientX - left) / width));
    redraw();
  };
  const drawn = remember(`lines ${now}`, () => FIGURES.map(([figure]) => lines(nodes, figure, { now, span, gap: 2.5 * every_ms })));
  const plotted = FIGURES.map(([figure, title], index) => {
    const { top, peak, paths } = drawn[index];
    const total = pointed.reduce((sum, sample) => sum + (sample?.[figure] ?? 0), 0);
    const x = 1000 * pointer.share;
    const label = `${title}, for each node: ${number(peak)} at most`;
    const frame = { viewBox: "0 0 1000 100", preserveAspectRatio: "none", role: "img", "aria-label": label };
    return h(
      "figure",
      {},
      h("figcaption", {}, title, h("strong", {}, number(total))),
      h("span.scale", {}, number(top)),
      h("svg", { ...frame, onpointermove: point, onpointerleave: point }, paths, x < 1000 && h("line", { x1: x, x2: x, y2: 100 })),
    );
  });
  const moment = pointer.share < 1 ? `at ${time(at)}` : "now";
  const summed = `${pointed.filter(Boolean).length} of ${nodes.length}`;
  const legend = h(
    "div.legend",
    {},
    nodes.map(([name], index) => h("span", { class: `series-${index % COLOURS}` }, name)),
    h("p.quiet", {}, `From ${time(now - span)} to now. The numbers are sums ${moment}, of the nodes that stored figures: ${summed}.`),
  );
  return [h("div.plots", {}, plotted, legend), h("details", {}, h("summary", {}, "As a table"), peaks(nodes, sampleAt))];
}

/**
 * Draws one metric as a line per node. A line is interrupted where its node has no sample for longer than `gap`.
 * @param {[string, Api.Sample[]][]} nodes
 * @param {Api.Figure} figure
 * @param {{ now: number, span: number, gap: number }} axis
 */
function lines(nodes, figure, { now, span, gap }) {
  const peak = Math.max(...nodes.map(([, own]) => peakOf(own, figure)));
  const unit = 10 ** Math.floor(Math.log10(peak || 1));
  const top = ([1, 2, 5].find((step) => step * unit > peak) ?? 10) * unit;
  const paths = nodes.map(([name, own], index) => {
    const steps = own.map((sample, place) => {
      const point = `${(1000 * (1 - (now - sample.at) / span)).toFixed(1)} ${(100 * (1 - sample[figure] / top)).toFixed(1)}`;
      return place > 0 && sample.at - own[place - 1].at <= gap ? `L${point}` : `M${point}h0`;
    });
    return h("path", { key: name, class: `series-${index % COLOURS}`, d: steps.join("") });
  });
  return { top, peak, paths };
}

/**
 * @param {Api.Sample[]} samples
 * @param {Api.Figure} figure
 */
function peakOf(samples, figure) {
  return Math.max(...samples.map((sample) => sample[figure]));
}

/**
 * @param {[string, Api.Sample[]][]} nodes
 * @param {(own: Api.Sample[]) => Api.Sample | undefined} sampleAt
 */
function peaks(nodes, sampleAt) {
  /** @type {import("./parts.js").Column<[string, Api.Sample[]]>[]} */
  const columns = FIGURES.map(([figure, title]) => [
    title,
    ([, own]) => `${number(sampleAt(own)?.[figure] ?? 0)} (${number(peakOf(own, figure))})`,
    "number",
  ]);
  return table(nodes, ([name]) => name, [["Node: now (peak)", ([name]) => name], ...columns]);
}
