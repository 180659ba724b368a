// Tests PostgreSQL failovers under three running nodes, with and without lost writes. docs/internals/chaos.md says what is checked.
//
//     scripts/chaos failover [OPTION...]
//
//     --only LIST        of these scenarios:
//                          lag-0.5, lag-5, lag-20   an asynchronous standby that lags this many seconds is promoted
//                          lag-pooled               the same with 5 s, behind PgBouncer
//                          two-primaries            the old primary stays writable, and one node's connections stay there
//                          two-hosts                the same, and that node's URL names the old primary first
//                          promoted                 the standby is promoted, and no connection to the old primary breaks
//                          chosen                   the same, and then an operator chooses the old primary
//                          restarted                all nodes start with a replaced primary first in their URL
//                          unranked                 one node is led to a copy from a dump, and an operator chooses
//                          switchover               the primary shuts down cleanly, and its standby is promoted
//                          dump-stopped             a move by dump while the nodes are stopped
//                          dump-frozen              a move by dump while the nodes run, and the old database is read-only
//                          hanging-standby          a synchronous standby is stopped for 30 s

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { faultLines, machine, seconds, table, verdict } from "../launch/report.mjs";
import { judge, lostProbes, writingAfterMs } from "./failover/judge.mjs";
import { lag } from "./failover/lag.mjs";
import { dumpWithNodesStopped, dumpWithWritesFrozen, hangingStandby, switchover } from "./failover/lossless.mjs";
import { promoted, restarted, twoPrimaries, unranked } from "./failover/primaries.mjs";
import { DURABILITIES, Stage } from "./failover/stage.mjs";
import { buildGames } from "./rig/games.mjs";
import { readOptions } from "./rig/options.mjs";
import { Site, say } from "./rig/site.mjs";

const SCENARIOS = {
  "lag-0.5": (stage) => lag(stage, { lagMs: 500 }),
  "lag-5": (stage) => lag(stage, { lagMs: 5000 }),
  "lag-20": (stage) => lag(stage, { lagMs: 20_000 }),
  "lag-pooled": (stage) => lag(stage, { lagMs: 5000, isPooled: true }),
  "two-primaries": (stage) => twoPrimaries(stage, { isListed: false }),
  "two-hosts": (stage) => twoPrimaries(stage, { isListed: true }),
  promoted: (stage) => promoted(stage, { isUndone: false }),
  chosen: (stage) => promoted(stage, { isUndone: true }),
  restarted,
  unranked,
  switchover,
  "dump-stopped": dumpWithNodesStopped,
  "dump-frozen": dumpWithWritesFrozen,
  "hanging-standby": hangingStandby,
};
const HEAD = ["scenario", "commits lost", "named after", "all write after", "races", "resets", "longest silence", "remark", "verdict"];

function remark({ deeds, gapMs, processes }) {
  if (deeds) return `${deeds.filter(({ isInGap }) => isInGap).length} of ${deeds.length} actions within ${seconds(gapMs)}`;
  return processes ? `${Math.max(...processes.map(({ most }) => most))} processes a node at most` : "";
}

function figures(run) {
  const time = (ms) => (Number.isFinite(ms) ? seconds(ms) : "never");
  const namedAt = Math.max(...Object.values(run.alarms.losses).map(({ firstAt }) => firstAt));
  const [resets, silence] = [run.races.filter(({ resets }) => resets).length, Math.max(...run.races.map(({ silenceMs }) => silenceMs))];
  return [
    lostProbes(run).length,
    time(namedAt - (run.promotedAt ?? run.since)),
    time(writingAfterMs(run)),
    run.races.length,
    resets,
    time(silence),
    remark(run),
  ];
}

const options = readOptions({ parts: Object.keys(SCENARIOS) });
const games = await buildGames(options, DURABILITIES);
const rows = [];
for (const name of options.only) {
  say(name);
  const site = new Site(join(options.logs, name));
  try {
    const run = await SCENARIOS[name](await Stage.create(site, games, options));
    const faults = judge(run);
    console.log([...faultLines(faults), `${name}: ${verdict(faults)}\n`].join("\n"));
    writeFileSync(join(site.logs, "record.json"), JSON.stringify({ ...run, faults }));
    rows.push([name, ...figures(run), verdict(faults)]);
  } catch (error) {
    console.log(`${name}: ${error.stack}\n`);
    rows.push([name, ...HEAD.slice(2).fill(""), verdict([{ check: "run" }])]);
  }
  site.close();
}

const text = `${table(HEAD, rows)}\n\n${machine()}`;
console.log(text);
const passed = rows.filter((row) => row.at(-1) === "ok").length;
say(`${passed} passed, ${rows.length - passed} failed; the logs are in ${options.logs}`);
process.exit(passed === rows.length ? 0 : 1);
