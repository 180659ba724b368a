// Makes Vite support the imports `with { type: "json" | "text" | "bytes" }`, with the values that they have in a match. Vite's development
// server does not pass attributes on to plugins, so each such import is rewritten to name a virtual module.

import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";

/**
 * @typedef {{ type: string, start: number, end: number, source?: Node, options?: Node, specifiers?: Node[], value?: unknown }} Node
 * @typedef {object} Context
 * @property {(code: string) => Node} parse
 * @property {(source: string, importer: string) => Promise<{ id: string } | null>} resolve
 * @property {(file: string) => void} addWatchFile
 * @property {(message: string, at?: number) => never} error
 */

const IDENTIFIER = /^[\p{ID_Start}_$][\p{ID_Continue}$]*$/u;
const ATTRIBUTE = /\bwith["']?\s*:?\s*\{\s*["']?type["']?\s*:\s*["'`](json|text|bytes)["'`]/;

/**
 * For each import type, a function that generates the code of a data file's module.
 * @type {Record<string, (bytes: Buffer, file: string) => string>}
 */
const MODULES = {
  json(bytes) {
    const text = decode(bytes);
    // A fault fails the build, and not the page.
    JSON.parse(text);
    return `export default JSON.parse(${JSON.stringify(text)});`;
  },
  // JSON with an export for each key. That is much code for a dictionary, so an import of only the default does not get it.
  fields(bytes, file) {
    const names = Object.keys(JSON.parse(decode(bytes)) ?? {}).filter((key) => key !== "default" && IDENTIFIER.test(key));
    const fields = names.map((name) => `const _${name} = data.${name}; export { _${name} as ${name} };`);
    return [`import data from "${nameOf(file, "json")}"; export default data;`, ...fields].join("\n");
  },
  text: (bytes) => `export default ${JSON.stringify(decode(bytes))};`,
  bytes: (bytes) => `export default Uint8Array.from(atob("${bytes.toString("base64")}"), (byte) => byte.charCodeAt(0));`,
};

export function dataFiles() {
  /**
   * The imported files by their modules' ids. An id contains no path, because a request could otherwise name any file on the machine.
   * @type {Map<string, { file: string, type: string }>}
   */
  const imported = new Map();
  return {
    name: "rookery:data",
    // By then every module is JavaScript.
    enforce: "post",

    /**
     * @this {Context}
     * @param {string} code
     * @param {string} importer
     */
    async transform(code, importer) {
      // Vite has checked only the path before the first `?` or `#`.
      if (/^[^?#]+\?raw$/.test(importer)) return asInMatch(importer.slice(0, -"?raw".length));
      if (!ATTRIBUTE.test(code)) return null;
      for (const { source, start, end, isOfDefault } of importsIn(this.parse(code))) {
        const clause = code.slice(start, end).replace(/;$/, "");
        const type = ATTRIBUTE.exec(clause)?.[1];
        if (!type) continue;
        const { id } = (await this.resolve(source, importer)) ?? this.error(`there is no file ${source}`, start);
        const file = id.replace(/\?.*/, "");
        const form = type === "json" && !isOfDefault ? "fields" : type;
        for (const one of [type, form]) imported.set(`\0${nameOf(file, one)}`, { file, type: one });
        const name = nameOf(file, form);
        // What follows keeps its offset and its line, so the source map stays right.
        const breaks = clause.replace(/[^\n]/g, "");
        code = code.slice(0, start) + `"${name}"${breaks}`.padEnd(clause.length) + code.slice(start + clause.length);
      }
      return { code, map: null };
    },

    /**
     * Reloads the virtual modules of a data file that was saved. Vite 5 does not do that for `addWatchFile` in a virtual module.
     * @param {{ file: string, modules: object[], server: { moduleGraph: { getModuleById(id: string): object | undefined } } }} update
     */
    handleHotUpdate({ file, modules, server }) {
      const stale = [...imported].flatMap(([id, data]) => (data.file === file && server.moduleGraph.getModuleById(id)) || []);
      return stale.length > 0 ? [...stale, ...modules] : undefined;
    },

    /** @param {string} name */
    resolveId: (name) => (imported.has(`\0${name}`) ? `\0${name}` : null),

    /**
     * @this {Context}
     * @param {string} id
     */
    load(id) {
      const data = imported.get(id);
      if (!data) return null;
      this.addWatchFile(data.file);
      try {
        return MODULES[data.type](readFileSync(data.file), data.file);
      } catch (error) {
        return this.error(`${data.file} cannot be imported: ${error}`);
      }
    },
  };
}

/**
 * Names a virtual module. The name is shorter than any import that it replaces.
 * @param {string} file
 * @param {string} type
 */
function nameOf(file, type) {
  return `rookery-${createHash("sha256").update(`${type} ${file}`).digest("hex").slice(0, 10)}`;
}

/**
 * Returns the module for a `?raw` import, with the text that a match would get. Vite's own module keeps byte-order marks and Windows line
 * endings.
 * @param {string} file
 */
function asInMatch(file) {
  try {
    return { code: MODULES.text(readFileSync(file), file), map: { mappings: "" } };
  } catch {
    // Another plugin's module, or a file that no match could import.
    return null;
  }
}

/**
 * Lists the imports and re-exports below a node, each from its specifier to the end of its attributes.
 * @param {Node} node
 * @returns {{ source: string, start: number, end: number, isOfDefault: boolean }[]}
 */
function importsIn(node) {
  const { source, options, specifiers, end } = node;
  if (typeof source?.value === "string") {
    const isOfDefault = specifiers?.every(({ type }) => type === "ImportDefaultSpecifier") ?? false;
    return [{ source: source.value, start: source.start, end: options?.end ?? end, isOfDefault }];
  }
  return Object.values(node).flatMap((child) => (child && typeof child === "object" ? importsIn(/** @type {Node} */ (child)) : []));
}

/**
 * Decodes UTF-8, or UTF-16 with a byte-order mark. The result has no mark, and its lines end in line feeds.
 * @param {Buffer} bytes
 */
function decode(bytes) {
  const encoding = { fffe: "utf-16le", feff: "utf-16be" }[bytes.toString("hex", 0, 2)];
  return new TextDecoder(encoding, { fatal: true }).decode(bytes).replace(/\r\n?/g, "\n");
}
