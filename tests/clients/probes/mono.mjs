// Starts the C# client's probe (the program that the shared test cases drive) on Mono, whose class library Unity uses.

import { join } from "node:path";
import { built } from "./csharp.mjs";

/** @type {import("../rig/probe.mjs").Launcher} */
export default {
  keepsLoneSurrogates: false,
  launch: ({ url, store }) => ({ command: ["mono", join(built, "release_netstandard2.1/Rookery.Tests.dll"), "--probe", url, store] }),
};
