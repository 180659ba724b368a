// Prints each use of a name or of syntax that a newer Godot has and the oldest supported one lacks, as FILE:LINE: WHAT, and then fails.
// Where a receiver's class is declared, its members are looked up in that class. Any other name counts only if no class had it, and no
// script declares it.
// Usage: node names.mjs OLDEST_API NEWER_API FILE_OR_FOLDER...

import { readdirSync, readFileSync, statSync } from "node:fs";
import path from "node:path";

const NEWER_SYNTAX = [
  [/\bDictionary\[/g, "a typed dictionary"],
  [/@(abstract|export_tool_button|export_file_path|warning_ignore_start|warning_ignore_restore)\b/g, "this annotation"],
  [/\.\.\.\w/g, "a variadic function"],
  [/(?<![\w.])ord\(/g, "ord"],
];

/** The names in an extension_api.json. */
class Api {
  /** For each class: its parent, and its members with the maximum number of arguments of each. */
  classes = new Map();
  names = new Set();

  constructor(file) {
    const api = JSON.parse(readFileSync(file, "utf8"));
    const globals = { name: "@Global", methods: api.utility_functions, enums: api.global_enums, constants: api.global_constants };
    for (const of of [...api.classes, ...api.builtin_classes, globals]) {
      const enums = (of.enums ?? []).flatMap((one) => [one, ...one.values]);
      const all = [of.methods, of.properties, of.members, of.signals, of.constants, enums].flatMap((list) => list ?? []);
      const most = (member) => ("hash" in member && !member.is_vararg ? (member.arguments?.length ?? 0) : Infinity);
      this.classes.set(of.name, { parent: of.inherits, members: new Map(all.map((member) => [member.name, most(member)])) });
      for (const { name } of [of, ...all]) this.names.add(name);
    }
  }

  /** Returns the maximum number of arguments of a class's member, or undefined if the class lacks that member. */
  member(owner, name) {
    const of = this.classes.get(owner);
    return of && (of.members.get(name) ?? this.member(of.parent, name));
  }
}

const [oldest, newer] = process.argv.slice(2, 4).map((file) => new Api(file));

/** Blanks comments and the insides of strings, and keeps every offset. */
function codeOf(text) {
  return text.replace(/#[^\n]*|("""|'''|"|')(?:\\.|[^\\])*?\1/gs, (found, quote) => found.replace(/[^\n]/g, quote ? '"' : " "));
}

/** Counts the arguments of the call whose bracket opens at `open`. */
function argumentsAt(code, open) {
  let [depth, count, isNew] = [0, 0, true];
  for (const sign of code.slice(open + 1)) {
    if (")]}".includes(sign) && depth-- === 0) break;
    if (sign === "," && depth === 0) isNew = true;
    else if (isNew && sign.trim()) [count, isNew] = [count + 1, false];
    if ("([{".includes(sign)) depth++;
  }
  return count;
}

/** Returns the class that the last declaration of a variable before `offset` names, if it names one. */
function classOf(code, variable, offset) {
  if (newer.classes.has(variable)) return variable;
  const declaration = new RegExp(
    `\\b${variable}: (\\w+)|\\b${variable} := (\\w+)(?:\\.new)?\\(|\\b(?:var|for) ${variable}\\b(?! ?:)|\\b${variable} :=`,
    "g",
  );
  const last = [...code.slice(0, offset).matchAll(declaration)].at(-1);
  return last?.[1] ?? last?.[2];
}

function* inScript(code, declared) {
  for (const [pattern, what] of NEWER_SYNTAX) for (const { index } of code.matchAll(pattern)) yield [index, what];
  const base = /^extends (\w+)/m.exec(code)?.[1];
  for (const { 0: name, index } of code.matchAll(/(?<![\w@$%])[A-Za-z_]\w*/g)) {
    if (!newer.names.has(name)) continue;
    const isMember = code[index - 1] === ".";
    const receiver = isMember && /(?<![\w.])(\w+)\.$/.exec(code.slice(Math.max(0, index - 80), index))?.[1];
    const owner = isMember ? receiver && classOf(code, receiver, index) : !declared.has(name) && base;
    const end = index + name.length;
    if (newer.member(owner, name) === undefined) {
      if (!oldest.names.has(name) && !declared.has(name)) yield [index, name];
    } else if (oldest.member(owner, name) === undefined) {
      yield [index, `${owner}.${name}`];
    } else if (code[end] === "(" && argumentsAt(code, end) > oldest.member(owner, name)) {
      yield [index, `${owner}.${name} with so many arguments`];
    }
  }
}

function* inScene(text) {
  let owner;
  for (const { 1: type, 2: property, index } of text.matchAll(/^\[(?:.*?\btype="(\w+)")?|^(\w+) = /gm)) {
    if (!property) owner = type;
    if (newer.classes.has(type) && !oldest.classes.has(type)) yield [index, type];
    if (newer.member(owner, property) !== undefined && oldest.member(owner, property) === undefined) yield [index, `${owner}.${property}`];
  }
  for (const { index } of text.matchAll(/^run\/main_scene="uid:/gm)) yield [index, "a main scene by its UID"];
}

function filesAt(given) {
  if (!statSync(given).isDirectory()) return [given];
  const below = readdirSync(given, { recursive: true, encoding: "utf8" });
  return below.filter((file) => /\.(gd|godot|tres|tscn)$/.test(file) && !/(^|\/)\.godot/.test(file)).map((file) => path.join(given, file));
}

const files = process.argv.slice(4).flatMap(filesAt);
const isScene = (file) => /\.(godot|tres|tscn)$/.test(file);
const texts = new Map(files.map((file) => [file, (isScene(file) ? String : codeOf)(readFileSync(file, "utf8"))]));
const scripts = files.filter((file) => !isScene(file)).map((file) => texts.get(file));
// A function that begins with `_` may override one of the engine, so it declares nothing.
const DECLARATION = /\b(?:var|const|signal|enum|class|class_name|for|func(?! _)) (\w+)|[(,]\s*(\w+) ?:|\benum\b[^{]*\{([^}]*)/g;
const declared = new Set([...scripts.join("\n").matchAll(DECLARATION)].flatMap((found) => found.slice(1).join(" ").match(/\w+/g)));

process.exitCode = scripts.length === 0 ? 1 : 0;
for (const [file, text] of texts) {
  const found = [...(isScene(file) ? inScene(text) : inScript(text, declared))].sort(([one], [other]) => one - other);
  for (const [offset, what] of found) {
    console.log(`${file}:${text.slice(0, offset).split("\n").length}: Godot 4.3 lacks ${what}`);
    process.exitCode = 1;
  }
}
