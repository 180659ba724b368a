// Draws the charts of the benchmarks page from the tables that scripts/bench writes.

import { read } from "./contents.mjs";

/**
 * @typedef {{ value: number, least: number, greatest: number, text: string }} Figure
 * @typedef {{ label: string, figure: Figure }} Bar
 * @typedef {{ title: string, bars: Bar[] }} Panel
 */

const TABLES = "docs/internals/benchmarks.md";
const [WIDTH, LEFT, LONGEST, ROW] = [720, 270, 330, 25];

/** Looks up one value in the benchmark tables. `table` and `row` are prefixes of their first cell's text. @returns {Figure} */
function figure(/** @type {string} */ table, /** @type {string} */ row, /** @type {string} */ column) {
  const paragraphs = read(TABLES).split("\n\n");
  const lines = paragraphs.find((paragraph) => paragraph.startsWith(`| ${table}`))?.split("\n") ?? [];
  const rows = lines.map((line) => line.slice(2, -2).split(" | "));
  const cell = rows.find(([first]) => first.startsWith(row))?.[rows[0].indexOf(column)] ?? "";
  const [found, text, value, unit = "", least = value, greatest = value] =
    /^(([\d.]+)( [^\s(]+)?)(?: \(([\d.]+)–([\d.]+)\))?$/.exec(cell) ?? [];
  if (!found) throw new Error(`${TABLES} has no figure in the table "${table}", row "${row}", column "${column}"`);
  const shown =
    unit === " KiB" && Number(value) > 4096 ? `${Math.round(Number(value) / 1024)} MiB` : text.replace(/\d(?=(\d{3})+ )/g, "$&,");
  return { value: Number(value), least: Number(least), greatest: Number(greatest), text: shown };
}

/** Builds one panel of a chart. `places` maps each bar's label to the table row or column that `at` reads. @returns {Panel} */
function panel(/** @type {string} */ title, /** @type {Record<string, string>} */ places, /** @type {(place: string) => Figure} */ at) {
  return { title, bars: Object.entries(places).map(([label, place]) => ({ label, figure: at(place) })) };
}

/**
 * Draws a bar chart as SVG. Each panel has its own scale, starting at zero. @param {string} title @param {Panel[]} panels @returns
 * {string}
 */
function chart(title, panels) {
  const parts = [];
  let y = 4;
  for (const { title, bars } of panels) {
    y += 32;
    parts.push(`<text x="20" y="${y}" font-weight="700">${title}</text>`);
    const scale = LONGEST / Math.max(...bars.map(({ figure }) => figure.greatest));
    /** @param {number} value */
    const x = (value) => Math.round(LEFT + value * scale);
    for (const { label, figure } of bars) {
      y += ROW;
      const colour = /^(Rookery|Datagrams)/.test(label) ? "#1b7f76" : "#a3abb5";
      const range = figure.least < figure.greatest ? `<path d="M${x(figure.least)} ${y - 5}H${x(figure.greatest)}" stroke="#1f2933"/>` : "";
      parts.push(
        `<text x="${LEFT - 12}" y="${y}" text-anchor="end">${label}</text>` +
          `<rect x="${LEFT}" y="${y - 14}" width="${Math.max(1, x(figure.value) - LEFT)}" height="18" fill="${colour}"/>${range}` +
          `<text x="${x(figure.greatest) + 8}" y="${y}">${figure.text}</text>`,
      );
    }
  }
  const height = y + 22;
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" font-family="system-ui, sans-serif" font-size="15" fill="#1f2933">
<title>${title}</title>
<rect width="${WIDTH}" height="${height}" rx="12" fill="#f7f8fa"/>
${parts.join("\n")}
</svg>
`;
}

const PACED = {
  "Rookery, one node": "the script on one",
  "Rookery, 3 nodes with backups": "the script on three",
  "Colyseus on Node.js": "Colyseus",
  "Colyseus on Bun": "Colyseus on Bun",
};
const LOGICS = {
  "Rookery, Rust": "Rust",
  "Rookery, TypeScript": "script",
  "Colyseus on Node.js": "Colyseus",
  "Colyseus on Bun": "Colyseus on Bun",
};
const RELAYS = {
  "Bare relay in Rust": "the baseline",
  "Bare relay on Bun": "Bun",
  "Bare relay on Node.js": "`ws` on Node.js",
  Rookery: "Rookery",
  "Colyseus on Node.js": "Colyseus on Node.js",
  "Colyseus on Bun": "Colyseus on Bun",
};

/** @returns {string} */
function rooms() {
  /** @param {string} title @param {string} column */
  const of = (title, column) => panel(title, PACED, (row) => figure("the reference game, an input", row, column));
  return chart("Rooms of ten players", [
    of("CPU time for a tick of a room", "CPU a tick of a room"),
    of("From an input to the frame that shows it, p99", "p99"),
    of("Bytes a tick and player", "bytes a tick and player"),
  ]);
}

/** @returns {string} */
function zone() {
  /** @param {string} title @param {string} row */
  const of = (title, row) => panel(title, LOGICS, (column) => figure("the zone of 500", row, column));
  return chart("A zone of 500 players", [
    of("CPU time for a tick", "CPU a tick"),
    of("From an input to the frame that shows it, p99", "from an input to its frame, p99"),
    of("Bytes a tick and player", "bytes a tick"),
  ]);
}

/** @returns {string} */
function rows() {
  return chart("Many moving entities", [
    panel("CPU time for a tick that moves 10,000 entities", LOGICS, (row) => figure("CPU a tick, all rows move", row, "10,000 rows")),
  ]);
}

/** @returns {string} */
function messages() {
  /** @param {string} title @param {string} row */
  const of = (title, row) => panel(title, RELAYS, (column) => figure("further medians | the baseline", row, column));
  return chart("Plain messages", [
    of("Messages echoed on one core (more is better)", "echo: messages"),
    of("Memory of the server with 1,000 players", "echo: memory"),
  ]);
}

/** @returns {string} */
function cluster() {
  /** @param {string} title @param {string} row @returns {Panel} */
  const of = (title, row) => ({
    title,
    bars: [
      { label: "Rookery, one node", figure: figure("500 players at 10 Hz", row, "one node") },
      { label: "Rookery, 3 nodes", figure: figure("500 players at 10 Hz", row, "three nodes") },
      { label: "Rookery, 3 nodes with backups", figure: figure("three nodes together", `500 players at 10 Hz: ${row}`, "`replicated`") },
    ],
  });
  return chart("The cost of a cluster", [of("CPU time for a message", "CPU a message"), of("Round trip of a message, median", "p50")]);
}

/** The committed chart files, each with the function that draws it. @type {Record<string, () => string>} */
export const CHARTS = Object.fromEntries(
  [rooms, zone, rows, messages, cluster].map((draw) => [`docs/images/bench-${draw.name}.svg`, draw]),
);
