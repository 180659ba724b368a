// Lists everything that may grow during the soak test, how fast, and where the manual states its bound. Anything not listed here must stay
// level.

import { readFileSync } from "node:fs";

/** @import { Bound } from "./judge.mjs" */

const [KIB, MIB, GIB] = [2 ** 10, 2 ** 20, 2 ** 30];
const [HOUR, DAY] = [60, 24 * 60];
const [STAYS, ERASED] = ["player who stays", "erasure of a player"];

/** The sign-ins allowed for each player. A bot signs in again with each reload. */
const SIGN_INS = 8;

/** @type {(unit: string, deeds: Record<string, number>, bytesEach: number) => Bound["per"]} */
const each = (unit, deeds, bytesEach) => ({
  [unit]: deeds,
  bytes: Object.fromEntries(Object.entries(deeds).map(([deed, count]) => [deed, count * bytesEach])),
});

/** @type {(deeds: Record<string, number>, bytesEach?: number) => Bound["per"]} */
const rows = (deeds, bytesEach = 2 * KIB) => each("rows", deeds, bytesEach);

/** @type {(count: number) => Bound} */
const ofPlayers = (count) => ({ page: "operating.md", says: "when the player is erased", per: rows({ [STAYS]: count }) });

/** @type {(bytesEach: number) => Bound} Each deploy has two new modules and a new page. */
const chunks = (bytesEach) => ({
  page: "releases.md",
  says: "for `releases.keep_for` after a deploy last needed it, and at least an hour",
  per: rows({ deploy: 8 }, bytesEach),
  forMinutes: HOUR + 10,
});

/** @type {Record<string, Bound>} */
export const BOUNDS = {
  "table players": ofPlayers(1),
  "table credentials": ofPlayers(1),
  "table places": ofPlayers(1),
  "table storage": ofPlayers(1),
  "table counters": ofPlayers(2),
  "table board_scores": ofPlayers(1),
  "table mod_players": ofPlayers(1),
  "table match_players": { page: "operating.md", says: "one row for each player and zone", per: rows({ [STAYS]: 2 }) },
  "table match_logs": { page: "operating.md", says: "A log has at most `matches.log`", per: rows({ hero: 1 }) },
  "table erased_players": { page: "privacy.md", says: "The player's id stays as a tombstone", per: rows({ [ERASED]: 1 }) },
  "table refresh_tokens": {
    page: "privacy.md",
    says: "30 days after their last use",
    per: rows({ [STAYS]: SIGN_INS }),
    forMinutes: 31 * DAY,
  },
  "table revocations": {
    page: "operating.md",
    says: "a day after it was revoked",
    per: rows({ [ERASED]: SIGN_INS }),
    forMinutes: DAY + HOUR,
  },
  "table commit_keys": {
    page: "operating.md",
    says: "after `backend.keys_for`; that of a player's call after 7 days; one of `once` without a lifetime leaves its hash",
    per: rows({ hero: 6, plot: 1, "visit of a mod": 2 }),
    forMinutes: 8 * DAY,
  },
  "table node_samples": { page: "operating.md", says: "after an hour", per: rows({ minute: 3 * 7 }), forMinutes: HOUR + 5 },
  "table modders": { page: "mods.md", says: "A server has at most 10,000", per: rows({ modder: 1 }), most: { rows: 10_000 } },
  "table mods": { page: "operating.md", says: "one small row for each name", per: rows({ modder: 1 }) },
  "table release_requests": { page: "releases.md", says: "The last 500 are remembered", per: rows({ deploy: 1 }), most: { rows: 500 } },
  "table release_chunks": chunks(2 * KIB),
  "table release_contents": chunks(MIB),
  "folder modules": {
    page: "packages.md",
    says: "Each directory keeps 2 GiB at most",
    per: each("files", { deploy: 2 }, 4 * MIB),
    most: { bytes: 2 * GIB },
  },
  "folder mods": {
    page: "mods.md",
    says: "the folder `mods` of `node.data_dir`, of at most 2 GiB",
    per: each("files", { "version of a mod": 1, modder: 1 }, 4 * MIB),
    most: { bytes: 2 * GIB },
  },
  "folder published": {
    page: "operating.md",
    says: "until ten minutes after their last use",
    per: each("files", { deploy: 2, "version of a mod": 1, modder: 1 }, 4 * MIB),
    forMinutes: 20,
  },
  "folder rookery.db": { page: "operating.md", says: "as large as its tables have ever been", per: { bytes: { deploy: 8 * MIB } } },
  "folder rookery.db-wal": {
    page: "operating.md",
    says: "some 16 MiB beside the largest transaction",
    per: { bytes: { deploy: 8 * MIB } },
    most: { bytes: 64 * MIB },
  },
};

/** Reads the manual pages that the bounds refer to. */
export function readPages() {
  const read = (/** @type {string} */ page) => readFileSync(new URL(`../../../docs/reference/${page}`, import.meta.url), "utf8");
  return Object.fromEntries(Object.values(BOUNDS).map(({ page }) => [page, read(page)]));
}
