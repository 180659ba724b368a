// Starts the C# client's probe (the program that the shared test cases drive) on .NET. It is part of the test program that
// `scripts/checks/csharp` builds.

import { join } from "node:path";

export const built = join(import.meta.dirname, "../../../target/csharp/bin/Rookery.Tests");

/** @type {import("../rig/probe.mjs").Launcher} */
export default {
  keepsLoneSurrogates: false,
  launch: ({ url, store }) => ({
    command: ["dotnet", join(built, "release_net8.0/Rookery.Tests.dll"), "--probe", url, store],
    // A process that is killed would leave its debugger's pipes behind. Threads that spin would take time from the other probes.
    env: { DOTNET_EnableDiagnostics: "0", DOTNET_TieredPGO: "0", DOTNET_ThreadPool_UnfairSemaphoreSpinLimit: "0" },
  }),
};
