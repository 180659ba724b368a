// The TypeScript side of `scripts/bench clients`. BUILD holds the client and its tests as JavaScript.
//
//   node clients.mjs BUILD FILE SECONDS WARMUP    writes a minute of frames with 60 movers into FILE
//   node clients.mjs BUILD FILE                   prints the CPU time that one of them takes

import { readFileSync, writeFileSync } from "node:fs";

const [build, file, seconds, warmup] = process.argv.slice(2);
const { Encoder } = await import(`${build}/test/state_encoder.js`);
const { Receiver } = await import(`${build}/src/state/receiver.js`);
const { World } = await import(`${build}/src/state/world.js`);

function write() {
  const place = (name) => ({ path: [name], type: "fixed", scale: 16, smooth: true });
  const fields = [place("x"), place("y"), { path: ["angle"], type: "angle", bits: 8, smooth: true }, { path: ["hp"], type: "int" }];
  const encoder = new Encoder({ tables: [{ key: "none" }, { parent: 0, path: ["movers"], key: "int", fields }] });
  const [match, movers] = ["0".repeat(26), new Map()];
  const frames = [encoder.schemaFrame(match)];
  for (let tick = 0; tick < 1200; tick++) {
    for (let key = 0; key < 60; key++) {
      const angle = key + tick / (20 + key);
      movers.set(key, { x: 500 * Math.cos(angle), y: 500 * Math.sin(angle), angle, hp: (key + tick) >> 6 });
    }
    frames.push(encoder.frame(tick ? "step" : "view", { movers }, 50 * tick));
  }
  const last = Math.floor(movers.get(59).x * 16 + 0.5) / 16;
  const hex = frames.map((frame) => Buffer.from(frame).toString("hex"));
  writeFileSync(file, JSON.stringify({ match, last, seconds: Number(seconds), warmup: Number(warmup), frames: hex }));
}

function measure() {
  const given = JSON.parse(readFileSync(file, "utf8"));
  const frames = given.frames.map((hex) => Uint8Array.from(Buffer.from(hex, "hex")));
  const nothing = () => {};
  let now = 0;
  Object.defineProperty(globalThis, "performance", { value: { now: () => now } });
  const cpuSeconds = () => (process.cpuUsage().user + process.cpuUsage().system) / 1e6;
  const play = (draws, seconds) => {
    let [start, count] = [cpuSeconds(), 0];
    do {
      const receiver = new Receiver(nothing, nothing);
      const hear = receiver.connection(nothing, nothing);
      const world = new World({ id: given.match, tickHz: 20, isOver: false, on: () => nothing }, receiver);
      for (const frame of frames) {
        now += 50;
        hear(frame);
        if (draws && world.version > 0) world.at(now + 25);
      }
      if (world.state.movers.get(59).x !== given.last) throw new Error("the last frame gives another state");
      count += frames.length;
    } while (cpuSeconds() - start < seconds);
    return ((cpuSeconds() - start) * 1e6) / count;
  };
  const figures = {};
  for (const name of ["apply_us", "draw_us"]) {
    play(name === "draw_us", given.warmup);
    figures[name] = play(name === "draw_us", given.seconds);
  }
  console.log(JSON.stringify(figures));
}

if (seconds) write();
else measure();
