// The Vite plugin. `rookery sdk` writes it into a project's `.rookery`, beside the files that it reads. It cannot import Vite, which may
// be installed only in the page's folder.

import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { dataFiles } from "./vite-data.mjs";

/**
 * @typedef {{ command: string, base: string, server: { https?: object, fs: { allow: string[] } } }} Config
 * @typedef {{ httpServer: import("node:http").Server | null }} DevServer
 */

/**
 * Returns the path of a file in this folder, with slashes as in Vite's ids.
 * @param {string} file
 */
const beside = (file) => fileURLToPath(new URL(file, import.meta.url)).replaceAll("\\", "/");

const GAME = beside("game.ts");
const SERVER_LINE = /^export const server = .*"(http:[^"]+)".*$/m;

/** The path of the file with the page's URL. `rookery dev` shows the page at that URL. */
const URL_FILE = beside("page-url");

/** @param {{ server?: string }} [options] */
export default function rookery({ server } = {}) {
  /** @type {Config} */
  let config;
  const project = {
    name: "rookery",
    enforce: "pre",

    /** @param {{ preview?: { proxy?: object }, server?: { proxy?: object } }} own */
    config(own) {
      const { paths } = JSON.parse(readFileSync(beside("tsconfig.json"), "utf8")).compilerOptions;
      const alias = Object.keys(paths).map((name) => ({ find: new RegExp(`^${name}$`), replacement: beside(paths[name][0]) }));
      const toNode = { target: SERVER_LINE.exec(readFileSync(GAME, "utf8"))?.[1], ws: true };
      return {
        // `dedupe` gives the client's hooks the React of the page's folder.
        resolve: { alias, dedupe: ["react"] },
        preview: own.preview?.proxy || own.server?.proxy ? {} : { proxy: { "/v1/": toNode } },
        worker: { plugins: () => rookery({ server }) },
      };
    },

    /** @param {Config} resolved */
    configResolved(resolved) {
      config = resolved;
      // Not the whole project: it has the match's code, and may have a node's keys.
      config.server.fs.allow.push(beside("../.rookery"), beside("../shared"));
    },

    /** @param {DevServer} vite */
    configureServer({ httpServer }) {
      httpServer?.once("listening", () => {
        const { address, port } = /** @type {import("node:net").AddressInfo} */ (httpServer.address());
        const host = ["::", "0.0.0.0"].includes(address) ? "127.0.0.1" : address.includes(":") ? `[${address}]` : address;
        writeFileSync(URL_FILE, `${config.server.https ? "https" : "http"}://${host}:${port}${config.base}`);
        httpServer.once("close", () => rmSync(URL_FILE, { force: true }));
      });
    },

    /** @param {string} id */
    load(id) {
      // `rookery deploy` names the match's file.
      if (id === process.env.ROOKERY_SERVER_SCRIPT?.replaceAll("\\", "/")) {
        throw new Error("players could read the server's code. Use `import type`, and move shared values into shared/");
      }
      if (id !== GAME || config.command !== "build") return null;
      // A base with a host names a CDN, which has only the assets.
      const base = JSON.stringify(config.base.includes("//") ? "/" : config.base);
      const url = server ? JSON.stringify(server) : `globalThis.location ? new URL(${base}, location.href).href : ${base}`;
      return readFileSync(GAME, "utf8").replace(SERVER_LINE, () => `export const server = ${url};`);
    },
  };
  return [project, dataFiles()];
}
