// Follows docs/guides/games/godot.md from an empty project to two players, with the page's own blocks of code.
//
// Usage: GODOT=path/to/godot node tests/godot/guide.mjs BINARY EMPTY_DIR

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { check, expect, Game, verdict } from "./engine.mjs";

const page = readFileSync(new URL("../../docs/guides/games/godot.md", import.meta.url), "utf8");
const blocks = (language) => [...page.matchAll(new RegExp(`\`\`\`${language}\n([^]*?)\`\`\``, "g"))].map(([, code]) => code);
const SCRIPTS = {
  RookeryClient: "client",
  RookerySpawner: "nodes/spawner",
  RookeryBinder: "nodes/binder",
  RookeryPredictor: "nodes/predictor",
};

/** Converts a scene that the guide shows as a node tree into the text of a scene file. */
function scene(tree, rootScript) {
  const [resources, nodes] = [[], []];
  const load = (path) =>
    `ExtResource("${resources.push(`[ext_resource type="${path.endsWith(".gd") ? "Script" : "PackedScene"}" path="res://${path}" id="${resources.length + 1}"]`)}")`;
  for (const line of tree.split("\n")) {
    const [, branch, name, type] = /^(.─ )?(\w+) +(\w+)/.exec(line) ?? [];
    const script = name && (branch ? SCRIPTS[type] && `addons/rookery/${SCRIPTS[type]}.gd` : rootScript);
    if (name) nodes.push(`[node name="${name}" type="${SCRIPTS[type] ? "Node" : type}"${branch ? ' parent="."' : ""}]`);
    if (script) nodes.push(`script = ${load(script)}`);
    for (const [, setting, value] of line.matchAll(/(Table|Scene|Fields > \w+): (\S+)/g)) {
      nodes.push(`${setting.toLowerCase().replace(" > ", "/")} = ${setting === "Scene" ? load(value) : `"${value}"`}`);
    }
  }
  return ["[gd_scene format=3]", ...resources, ...nodes, ""].join("\n");
}

/** GDScript that simulates the player: it walks to the right, uses the lobby, and reports where the squares are. */
const HANDS = `
func _process(_delta: float) -> void:
	var frames := Engine.get_process_frames()
	if client.current_match and not has_meta("began"):
		set_meta("began", true)
		open_lobby()
		show_best()
		Input.action_press("ui_right")
	if FileAccess.file_exists(OS.get_environment("ROOKERY_TEST_ORDERS")) and not has_meta("hosts"):
		set_meta("hosts", true)
		await host()
		get_tree().quit()
	var walkers := get_children().filter(func(node: Node) -> bool: return node.has_node("Binder"))
	var shown := walkers.map(func(node: Node2D) -> Array: return [node.get_node("Name").text, node.position.x])
	print("report ", JSON.stringify({"frames": frames, "status": $Status.text, "shown": shown}))
`;

const game = new Game(process.argv[2], process.argv[3], "meadow");
const save = (file, text) => writeFileSync(join(game.dir, file), text);
mkdirSync(game.project);
// The page leaves the board's declaration to another guide.
save("match.ts", `${blocks("ts")[0]}\nexport const leaderboards = { steps: { keep: "sum" } };\n`);
save("godot/project.godot", 'config_version=5\n\n[application]\n\nrun/main_scene="res://main.tscn"\n');
game.rookery("sdk", "--lang", "gdscript");
save("godot/walker.tscn", scene(blocks("text")[0]));
save("godot/main.tscn", scene(blocks("text")[1], "main.gd"));
save("godot/main.gd", [...blocks("gdscript"), HANDS].join("\n"));
const [url] = await Promise.all([game.dev(), game.engine("--import")]);
const players = [game.play("--", url), game.play("--", url)];

await check("two players see each other walk", async () => {
  const hasWalked = ([name, x]) => /^Guest \d+$/.test(name) && x > 600;
  for (const player of players) {
    await player.until("both have walked", ({ status, shown }) => status === "2 in the meadow" && shown.filter(hasWalked).length === 2);
  }
});

await check("the lobby lists the room, chats, and makes a room with a code", async () => {
  for (const player of players) {
    await player.quit();
    const said = player.lines.join("\n");
    expect(/^1 rooms$/m.test(said) && /^hello$/m.test(said) && /^[A-Z0-9]{4,8}$/m.test(said), said);
  }
});
verdict();
