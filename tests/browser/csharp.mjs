// Tries the packages of the C# client on a real node. The example of docs/guides/games/csharp.md runs as it is printed, with the .nupkg in a new
// project outside the checkout, and the JavaScript of the WebGL transport runs in a page. Usage: node csharp.mjs BINARY FOLDER OUT_DIR
//
// FOLDER/rookery-packages has the .nupkg. FOLDER is the home directory of the page's commands.

import { existsSync } from "node:fs";
import { readdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { eventually, expect, play, Tab } from "./stage.mjs";
import { playWebGL } from "./webgl.mjs";
import { Workshop } from "./workshop.mjs";

const PRINTED_URL = "http://127.0.0.1:7700";
const NO_REGISTRY = "<configuration><packageSources><clear /></packageSources></configuration>";

// The members of Godot 4 that the page's node uses.
const GODOT = `namespace Godot;
public class Json;
public static class GD
{
    public static void PushWarning(string message) { }
    public static void PushWarning(params object[] what) { }
}
public class Node
{
    public enum ProcessModeEnum { Always }
    public ProcessModeEnum ProcessMode { get; set; }
    public virtual void _Ready() { }
    public virtual void _Process(double delta) { }
    public virtual void _ExitTree() { }
}
`;

const sawTheRace = (text) => [/seat 1 is at/, /seat 2 is at/, /is at \d\d/].every((pattern) => pattern.test(text));

await play("csharp.mjs", Tab, 600, async (stage, { first: binary, second: folder }) => {
  const { check } = stage;
  const page = await readFile("docs/guides/games/csharp.md", "utf8");
  const blocks = [...page.matchAll(/^```(\w+)\n(.*?)^```/gms)];
  const block = (language, words) => blocks.find(([, said, text]) => said === language && text.includes(words))[2];

  await writeFile(path.join(folder, "race.ts"), block("ts", "class Race"));
  await writeFile(path.join(folder, "nuget.config"), NO_REGISTRY);
  const shop = new Workshop(binary, folder);
  const [, printed] = await shop.start("exec rookery dev race.ts --port 0").says(/^open (\S+)/m);
  const url = new URL(printed).origin;
  // NuGet would take an older package of the same version from the user's own cache.
  const atHome = `set -e; export HOME="$PWD"; unset NUGET_PACKAGES DOTNET_CLI_HOME XDG_DATA_HOME XDG_CONFIG_HOME;`;

  await check("the page's commands install the package into a new project, with its documentation and licences", async () => {
    await shop.run(`${atHome} ${block("sh", "dotnet new console")}`);
    const versions = path.join(folder, ".nuget/packages/rookery.client");
    const [version] = await readdir(versions);
    for (const file of ["lib/netstandard2.1/Rookery.Client.xml", "README.md", "LICENSE-MIT", "LICENSE-APACHE"]) {
      expect(existsSync(path.join(versions, version, file)), `the package has no ${file}`);
    }
  });
  await check("the page's example, started twice, runs the race and ends", async () => {
    await writeFile(path.join(folder, "Runner/Program.cs"), block("csharp", PRINTED_URL).replace(PRINTED_URL, url));
    const players = [];
    for (const seat of [1, 2]) {
      const player = shop.start(`${atHome} cd Runner; exec dotnet run`);
      player.ended.then((code) => (player.code = code));
      players.push(player);
      if (seat === 1) await player.says(/Ana has seat 1/);
    }
    const said = () => players.map(({ output }) => output).join("\n");
    await eventually(() => `both end; they printed ${said()}`, () => players.every(({ code }) => code !== undefined), 90000);
    expect(players.every(({ code, output }) => code === 0 && sawTheRace(output)), said());
  });
  await check("the page's node for Godot compiles", async () => {
    await writeFile(path.join(folder, "Runner/Godot.cs"), GODOT);
    await writeFile(path.join(folder, "Runner/Network.cs"), block("csharp", "using Godot"));
    await shop.run(`${atHome} cd Runner; dotnet build`);
  });

  await playWebGL(stage, url);
  await shop.end();
});
