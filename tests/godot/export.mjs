// Tests the template as a Linux export, in a window outside the editor, with and without TLS.
//
// Usage: GODOT=… GODOT_TEMPLATE=… [GODOT_LOADER=…] node tests/godot/export.mjs BINARY EMPTY_DIR OUT_DIR

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdirSync, readFileSync, renameSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { split } from "../rig/addresses.mjs";
import { Node } from "../rig/node.mjs";
import { check, expect, Game, verdict } from "./engine.mjs";

const game = new Game(process.argv[2], process.argv[3]);
const out = resolve(process.argv[4]);
const shipped = join(game.work, "shipped");
for (const folder of [out, shipped]) mkdirSync(folder, { recursive: true });
const certificate = join(game.work, "cert.pem");
const subject = ["-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost", "-keyout", "key.pem", "-out", certificate];
execFileSync("openssl", ["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", ...subject], { cwd: game.work, stdio: "pipe" });

const screen = spawn("Xvfb", ["-displayfd", "1", "-screen", "0", "1280x800x24"], { stdio: ["ignore", "pipe", "ignore"] });
process.on("exit", () => screen.kill());
const display = `:${String((await once(screen.stdout, "data"))[0]).trim()}`;

game.edit("godot/export_presets.cfg", 'custom_template/release=""', `custom_template/release="${process.env.GODOT_TEMPLATE}"`);
// A release build buffers what it prints.
game.edit("godot/project.godot", "[application]", "[application]\n\nrun/flush_stdout_on_print=true");
await game.audit();
game.rookery("build", "--no-compile");
await check("the project is exported without an error", async () => {
  const { code, said } = await game.engine("--export-release", "Linux", join(shipped, "race.x86_64"));
  expect(code === 0 && statSync(join(shipped, "race.pck")).size > 0, said);
});
const program = [join(shipped, "race.x86_64")];
if (process.env.GODOT_LOADER) {
  // The engine looks for the pack beside the running program and under its name. Here that program is the dynamic loader.
  const [, loader, libraries] = /exec (\S+) --library-path (\S+)/.exec(readFileSync(process.env.GODOT_LOADER, "utf8"));
  copyFileSync(loader, join(shipped, "race.ld"));
  program.unshift(join(shipped, "race.ld"), "--library-path", libraries);
}
// Nothing may come from the project.
renameSync(game.project, `${game.project}.away`);
game.env.DISPLAY = display;

for (const scheme of ["http", "https"]) {
  const settings = scheme === "https" ? { "tls.cert": certificate, "tls.key": join(game.work, "key.pem") } : {};
  const node = await new Node(scheme, { binary: game.binary, dir: game.work, settings }).start();
  const { port } = split(node.client);
  game.rookery("module", "publish", "race.wasm", "--ops", node.ops);
  const start = (options, ...words) =>
    game.start("env", "-C", shipped, ...program, ...options, "--", `--rookery-url=${scheme}://localhost:${port}`, ...words);
  const trust = scheme === "https" ? [`--rookery-ca=${certificate}`] : [];
  const headless = ["--headless", "--max-fps", "60"];

  await check(`over ${scheme}, three players of the export race half a lap`, async () => {
    const seen = start(["--audio-driver", "Dummy", "--max-fps", "30"], ...trust);
    await seen.until("the countdown runs", ({ cars }) => Object.keys(cars).length);
    await seen.order(`shot ${join(out, `${scheme}-start.png`)}`);
    const players = [seen, ...["b", "c"].map((name) => start(headless, ...trust, `--rookery-profile=${name}`))];
    for (const player of players) await player.order("auto");
    await seen.until("all have raced", ({ state }) => Object.values(state.racers).filter(({ passed }) => passed > 30).length === 3);
    await seen.order(`shot ${join(out, `${scheme}-race.png`)}`);
    expect(seen.report.wrong < 0.01 * seen.report.predictions, `${seen.report.wrong} of ${seen.report.predictions} predictions are wrong`);
    // A virtual screen has no vertical sync.
    seen.lines = seen.lines.filter((line) => !line.includes("V-Sync"));
    await Promise.all(players.map((player) => player.quit()));
  });

  if (scheme === "https") {
    await check("without trust in the certificate, the player is told so", async () => {
      const player = start(headless);
      await player.until("the status names the cause", ({ status }) => status.includes("certificate"));
      player.child.kill();
    });
  }
  await node.kill();
}
verdict();
