// Checks that the commands, flags, keys, variables, routes, metrics and members that a page names exist.
// Commands, keys and metrics are read from their reference pages, which other tests keep in sync with the binary.

import { existsSync, readFileSync } from "node:fs";
import { inlineCode } from "./page.mjs";

/** @typedef {{ flags: Set<string>, takesArguments: boolean }} Command */

/** @param {string} file @returns {string} */
const read = (file) => readFileSync(file, "utf8");

/** @returns {Map<string, Command>} */
function readCommands() {
  const commands = new Map([["rookery", { flags: new Set(["--version"]), takesArguments: false }]]);
  const [head, ...sections] = read("docs/reference/commands.md").split(/^#+ (?=rookery )/m);
  for (const section of sections) {
    const rows = section.includes("(#shared-options)") ? head + section : section;
    const cells = [...rows.matchAll(/^\| `([^`]*)`/gm)].map(([, cell]) => cell);
    commands.set(section.slice(0, section.indexOf("\n")), {
      flags: new Set(cells.flatMap((cell) => cell.match(/--[\w-]+/g) ?? [])),
      takesArguments: cells.some((cell) => !cell.startsWith("-")),
    });
  }
  return commands;
}

/**
 * Whether `parts` is a prefix of `pattern`, in which `<name>` and `{id}` match any part. @param {string[]} parts @param {string[]} pattern
 */
const begins = (parts, pattern) =>
  parts.length <= pattern.length &&
  parts.every((part, index) => part === pattern[index] || /^[<{]/.test(pattern[index]) || /[*…]/.test(part));

export class Names {
  #commands = readCommands();
  #keys = [...read("docs/reference/configuration.md").matchAll(/^\| `([^`]+)`/gm)].map(([, key]) => key.split("."));
  #sections = new Set(this.#keys.map(([section]) => section));
  #metrics = read("docs/reference/metrics.md");
  #source;
  #routes;
  #members;

  /** @param {string[]} files those of the repository */
  constructor(files) {
    /** @param {RegExp} pattern @returns {string} */
    const all = (pattern) =>
      files
        .filter((file) => pattern.test(file) && !file.startsWith("tests/manual/"))
        .map(read)
        .join("\n");
    this.#source = all(/\.(rs|ts|mjs|cs|sh|wit|toml|ya?ml|service)$|^scripts\//);
    this.#routes = [...all(/^node\/(?!.*test).*\.rs$/).matchAll(/"(\/v1\/[^"?]*)/g)]
      .map(([, route]) => route.split("/"))
      // These are a client's templates and a router's catch-all, which would fit any typing error.
      .filter((route) => !/\{\}|^\/v1\/\{|auth\/\{/.test(route.join("/")));
    this.#members = new Set(all(/^(wasm-sdk\/typescript\/sdk|clients\/typescript\/src|clients\/rust\/src|wasm-sdk\/src)\//).match(/\w+/g));
  }

  /**
   * Checks the names in a page's shell lines and inline code, and returns how many lines and spans it has read. @param
   * {import("./page.mjs").Page} page @param {import("./page.mjs").Complain} complain
   */
  check(page, complain) {
    const typed = page.blocks.filter(({ language }) => ["sh", "powershell"].includes(language));
    const lines = typed.flatMap(({ text, line }) => [...text.replaceAll("\\\n", " ").matchAll(/.+/g)].map(([text]) => ({ text, line })));
    const spans = [...lines, ...inlineCode(page)];
    for (const { text, line } of spans) for (const fault of this.#faults(text)) complain(page, line, fault);
    return spans.length;
  }

  /** @param {string} text @returns {Generator<string>} */
  *#faults(text) {
    const unquoted = text.replace(/'[^']*'|"[^"$]*"/g, "TEXT").replace(/(^| )#.*/, "");
    for (const [, rest] of unquoted.matchAll(/(?:^|[|;&(]|\b(?:npx|sudo|exec)|=\S* )\s*rookery ([^|;&)]*)/g))
      yield* this.#commandFaults(rest);
    for (const [script] of text.matchAll(/(?<![\w/])scripts\/[\w./-]*\w(?![\w./-]*\*)/g))
      if (!existsSync(script)) yield `there is no ${script}`;
    for (const [name] of text.matchAll(/\bROOKERY_[A-Z][A-Z0-9_]*/g)) {
      const isKey = this.#isKey(name.slice("ROOKERY_".length).toLowerCase().split("__"));
      if (!isKey && !this.#inSource(name)) yield `there is no variable ${name}`;
    }
    for (const [route] of text.matchAll(/(?<=^|[ "']|:\d+|\$\w+)\/v1\/[^\s"'?),;]*/g)) {
      const isServed = this.#routes.some((known) => begins(route.replace(/\/$/, "").split("/"), known));
      if (!isServed && !this.#inSource(route)) yield `there is no route ${route}`;
    }
    for (const [name] of text.matchAll(/\brookery_\w+/g)) {
      if (!this.#metrics.includes(name.replace(/_(bucket|sum|count)$/, "")) && !this.#inSource(name)) yield `there is no metric ${name}`;
    }
    // Messages, error codes and files look like keys: `chat.send`, `node.log`.
    const [, dotted, section] = /^((\w+)\.[\w.<>*-]+)(?:$| = )/.exec(text) ?? [];
    if (this.#sections.has(section) && !this.#isKey(dotted.split(".")) && !this.#inSource(dotted)) yield `there is no key ${dotted}`;
    const [, chain] = /^(?:await )?(?:ctx|game|synced|host|t)((?:\.\w+)+)/.exec(text) ?? [];
    for (const member of chain?.slice(1).split(".") ?? []) {
      if (!this.#members.has(member) && !/^(ts|m?js|wasm|toml|example)$/.test(member)) yield `neither SDKs nor clients have \`${member}\``;
    }
  }

  /** @param {string} line what follows `rookery` @returns {Generator<string>} */
  *#commandFaults(line) {
    const words = line.trim().split(/\s+/);
    let name = "rookery";
    while (this.#commands.has(`${name} ${words[0]}`)) name += ` ${words.shift()}`;
    const { flags, takesArguments } = this.#commands.get(name);
    if (!takesArguments && /^[a-z][a-z-]*$/.test(words[0] ?? "") && words[0] !== "help")
      return yield `there is no command ${name} ${words[0]}`;
    for (const flag of words.flatMap((word) => /^--[\w-]+/.exec(word) ?? [])) {
      if (!flags.has(flag) && flag !== "--help") yield `${name} has no flag ${flag}`;
    }
  }

  /** @param {string[]} parts @returns {boolean} */
  #isKey = (parts) => this.#keys.some((key) => begins(parts, key));

  /** @param {string} name @returns {boolean} */
  #inSource = (name) => new RegExp(`(?<!\\w)${name.replace(/\W/g, "\\$&")}(?!\\w)`).test(this.#source);
}
