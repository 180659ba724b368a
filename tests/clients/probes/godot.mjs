// Starts the Godot add-on's probe (the program that the shared test cases drive) in a copy of the add-on's project. GODOT is the path of
// the engine.

import { execFileSync } from "node:child_process";
import { cpSync } from "node:fs";
import { join } from "node:path";

const engine = process.env.GODOT ?? "godot";

/** @satisfies {import("../rig/probe.mjs").Launcher} */
const launcher = {
  keepsLoneSurrogates: false,
  prepare(dir) {
    for (const part of ["project.godot", "addons", "live/probe.gd"])
      cpSync(join(import.meta.dirname, "../../../clients/godot", part), join(dir, part), { recursive: true });
    // The engine knows the add-on's classes only after an import.
    execFileSync(engine, ["--headless", "--path", dir, "--import"], { stdio: "pipe" });
  },
  launch: ({ url, store, dir }) => ({
    command: [engine, "--headless", "--max-fps", "60", "--path", dir, "-s", "live/probe.gd", "--", `--rookery-url=${url}`],
    env: { XDG_DATA_HOME: store },
  }),
};

export default launcher;
