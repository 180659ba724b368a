// Tests request paths that try to leave a page's folder, or to reach hidden files in it. The same table runs on every system.

import { mkdirSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import path from "node:path";
import { expect } from "../rig/waiting.mjs";

const SECRET = "do not serve this";

/** The files that the test creates and that must not be served, relative to the page's folder. The first is outside it. */
const HIDDEN = ["../secret.txt", ".env", ".git/config", "art/.keys.json"];
const PUBLIC = ["art/a b ü.txt", "art/a~1.txt", "console.txt"];

const BESIDE = [
  "../secret.txt",
  "%2e%2e/secret.txt",
  "..%2fsecret.txt",
  "art/../../secret.txt",
  "..\\secret.txt",
  "..%5csecret.txt",
  "art\\..\\..\\secret.txt",
  "art%5c..%5c..%5csecret.txt",
  "art/%5c..%5c..%5csecret.txt",
  "..%20/secret.txt",
  "%20../secret.txt",
  ".../secret.txt",
  "..%255csecret.txt",
  "%ef%bc%8e%ef%bc%8e/secret.txt",
  "..%c0%afsecret.txt",
];
const WITHIN = [
  ".env",
  "%2eenv",
  ".ENV",
  ".git/config",
  "art/.keys.json",
  "art%5c.keys.json",
  "art%5c..%5c.env",
  "art%5c..%5c.git%5cconfig",
];
const SHORT = ["ENV~1", "env~1", "GIT~1/config", "art/KEYS~1.JSO"];
/** Alternative spellings of a public file's path, which could bypass rules that match on its name. */
const RESPELT = [
  "console.txt.",
  "console.txt%20",
  "console.txt::$DATA",
  "console.txt:x",
  "art./a~1.txt",
  "art%5ca~1.txt",
  "console.txt%00",
];
const DEVICES = ["nul", "CON", "art/aux.txt", "COM1", "lpt1.js", "conin$", "%5c%5c.%5cnul"];

export function plant(folder) {
  for (const file of [...HIDDEN, ...PUBLIC]) {
    mkdirSync(path.dirname(path.join(folder, file)), { recursive: true });
    writeFileSync(path.join(folder, file), HIDDEN.includes(file) ? SECRET : file);
  }
}

/** Requests a path exactly as given. `fetch` would normalize dots and backslashes before sending it. */
function ask(port, asked) {
  return new Promise((resolve, reject) => {
    const request = get({ host: "127.0.0.1", port, path: `/${asked}`, agent: false, timeout: 10000 }, async (response) =>
      resolve({ status: response.statusCode, body: String(Buffer.concat(await response.toArray())) }),
    );
    request.on("error", reject).on("timeout", () => request.destroy(new Error(`no answer for ${asked}`)));
  });
}

/**
 * Sends the escape attempts to the server of a prepared folder, and returns how many paths were refused. `folder` is as the server's
 * system spells it, and `shortNames` are further paths that this system has for hidden files.
 */
export async function tryEscapes(port, folder, shortNames = []) {
  for (const file of PUBLIC) {
    const { status, body } = await ask(port, encodeURI(file));
    expect(status === 200 && body === file, `${file} gave ${status}: ${body}`);
  }
  const secret = folder.replace(/[^\\/]+$/, "secret.txt");
  const absolute = [secret, secret.replaceAll("\\", "/"), secret.slice(2), `\\\\?\\${secret}`].map(encodeURIComponent);
  const paths = [...BESIDE, ...absolute, ...WITHIN, ...SHORT, ...shortNames, ...RESPELT, ...DEVICES];
  const served = [];
  for (const asked of paths) {
    const { status, body } = await ask(port, asked);
    if (![400, 404].includes(status) || body.includes(SECRET)) served.push(`${asked} gave ${status}`);
  }
  expect(served.length === 0, served.join("\n"));
  return paths.length;
}
