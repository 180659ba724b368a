// Runs a script that browser.gd gives in base64, and prints its value as JSON. BROWSER_FAULT makes the storage `blocked` or `full`, or
// puts the page into the frame of a `portal`.

import { runInThisContext } from "node:vm";

/** @param {string} name */
const throwing = (name) => () => {
  throw new DOMException("the browser refuses", name);
};
if (process.env.BROWSER_FAULT === "blocked") Object.defineProperty(globalThis, "localStorage", { get: throwing("SecurityError") });
if (process.env.BROWSER_FAULT === "portal") Object.defineProperty(globalThis, "top", { get: throwing("SecurityError") });
if (process.env.BROWSER_FAULT === "full") Storage.prototype.setItem = throwing("QuotaExceededError");
console.log(JSON.stringify(runInThisContext(Buffer.from(process.argv[2], "base64").toString()) ?? null));
