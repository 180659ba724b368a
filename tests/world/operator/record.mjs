// The types of the data that a run records for its judge. All times are Unix milliseconds, like those of Prometheus.

/**
 * A row of `matches`. `build` is the version of its module, which is missing if the database lacks that module.
 * @typedef {{ id: string, name?: string, kind: string, status: string, reason?: string, owner: string, generation: number, build?: string }} Row
 */
/**
 * The database at one moment. `build` is the published version, and `previous` the release to which a rollback returns.
 * @typedef {{ at: number, rows: Row[], release?: number, previous?: number, build?: string }} Reading
 */
/**
 * An operator action or a fault, in the scene (scenario) with the number `scene`. It concerns all nodes unless it names one. A stop lasts
 * until the next start.
 * @typedef {object} Act
 * @property {"deploy" | "rollback" | "stop" | "freeze" | "outage" | "cut" | "failover" | "restore" | "no room"} kind
 * @property {number} scene
 * @property {number} from
 * @property {number} to
 * @property {string} [node]
 * @property {number | null} [code] The exit code of the command, or of the node.
 * @property {number} [exitAt]
 * @property {number} [startAt] When a stopped node was started again.
 * @property {string} [output]
 * @property {string} [build] What was deployed.
 * @property {boolean} [isDoubled]
 * @property {Reading} [before]
 * @property {Reading} [after] It is missing if a restore or a failover came before the database could be read.
 * @property {boolean} [isAllDown] Whether `after` was read while no node ran, so that no loss was written down yet.
 */
/**
 * What `rookery status` said, as text and as JSON, and what the database held just afterwards.
 * @typedef {{ at: number, codes: (number | null)[], text: string, json?: any, reading: Reading }} Look
 */
/**
 * The last `rookery status` reading during a fault. The fault lasts until all tools have reported it, or until a timeout. `nodes` are the
 * affected nodes.
 * @typedef {{ kind: "outage" | "cut" | "freeze" | "no room" | "stuck", nodes: string[], from: number, to: number, look: Look }} Sighting
 */
/**
 * The state at the end of a scene (one scenario of the run). At `wellAt` the players and the rows showed that all was well, or else
 * `unwell` says what was not.
 * @typedef {object} Aftermath
 * @property {number} from The beginning of the scene.
 * @property {number} wellAt
 * @property {number} to
 * @property {string[]} unwell
 * @property {Row[]} lost The matches that were lost or have failed in this scene.
 * @property {string} records What `rookery records` has printed, if any were.
 * @property {Purchase[]} gone The purchases that were acknowledged, and that a failover of this scene has lost.
 * @property {number} players How many played, each of whom was looked for among the accounts.
 * @property {string[]} accountless
 * @property {string[]} unfreed Matches that did not run, and that no command has made run or end.
 * @property {Look} look
 */
/** @typedef {{ receipt: string, player: string, sentAt: number, at: number }} Purchase */
/** @typedef {{ alert: string, node?: string, times: number[] }} Firing */
/** @typedef {{ node: string, at: number, ms: number, status?: number }} Probe An answer of `/readyz`, or none. */
/**
 * @typedef {object} Run
 * @property {number} from
 * @property {number} to
 * @property {string[]} nodes
 * @property {Act[]} acts
 * @property {Sighting[]} sightings
 * @property {Aftermath[]} aftermaths One for each scene.
 * @property {Probe[]} probes
 * @property {Firing[]} firings
 * @property {Record<string, number>} windows
 * @property {{ match: string, sentAt: number, at: number, build: string }[]} answers
 * @property {Purchase[]} purchases
 * @property {{ match: string, why: string, at: number }[]} endings
 * @property {string[]} crashes
 */

/** @type {(row: Row) => boolean} */
export const isLive = ({ status }) => status === "starting" || status === "running";
/** @type {(row: Row) => boolean} */
export const isLost = ({ status }) => status === "lost" || status === "failed";
/** @type {(row: Row) => boolean} */
export const isAsleep = (row) => isLive(row) && row.owner === "_asleep_";
/** @type {(row: Row) => boolean} */
export const isParked = (row) => isLive(row) && row.generation === 0 && !isAsleep(row);
/** @type {(row: Row) => string} */
export const title = ({ id, name }) => name ?? id;
/** @type {(rows: Row[]) => string} Names the first few. */
export const titles = (rows) => rows.slice(0, 2).map(title).join(", ") + (rows.length > 2 ? ` and ${rows.length - 2} more` : "");

/** @type {(nodes: string[], windows: Record<string, number>) => Run} */
export function emptyRun(nodes, windows) {
  const lists = { acts: [], sightings: [], aftermaths: [], probes: [], firings: [], answers: [], purchases: [], endings: [], crashes: [] };
  return { from: 0, to: 0, nodes, windows, ...lists };
}
