// Shared helpers of the browser tests in this directory: counted checks, a browser and its tabs.

import { mkdir, readdir, readFile, readlink } from "node:fs/promises";
import { chromium } from "playwright-core";
import { expect } from "../rig/waiting.mjs";

export { eventually, expect } from "../rig/waiting.mjs";

export const ARRIVE_MS = 30000;

/** Kills the node of a demo that takes clients at `url`. It is found by its socket for peers, on the next port, also under Wine. */
export async function killNode(url) {
  const { port } = new URL(url);
  const address = `0100007F:${(Number(port) + 1).toString(16).toUpperCase().padStart(4, "0")}`;
  const sockets = (await readFile("/proc/net/udp", "utf8")).split("\n").map((line) => line.trim().split(/ +/));
  const listener = `socket:[${sockets.find(([, local]) => local === address)?.[9]}]`;
  for (const pid of (await readdir("/proc")).filter(Number)) {
    if (!(await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "")).includes("--exit-with-stdin")) continue;
    const files = (await readdir(`/proc/${pid}/fd`).catch(() => [])).map((fd) => readlink(`/proc/${pid}/fd/${fd}`).catch(() => ""));
    if (!(await Promise.all(files)).includes(listener)) continue;
    process.kill(Number(pid), "SIGKILL");
    return;
  }
  throw new Error(`no node listens on port ${port}`);
}

/** One browser tab, with the errors and warnings that it has logged. */
export class Tab {
  constructor(name, page) {
    this.name = name;
    this.page = page;
    this.complaints = [];
    page.on("console", (line) => ["error", "warning"].includes(line.type()) && this.complaints.push(line.text()));
    page.on("pageerror", (error) => this.complaints.push(String(error)));
  }

  /** Discards the browser's logged errors about failed connections, for use where the test broke them on purpose. */
  forgiveNetwork() {
    this.complaints = this.complaints.filter((line) => !/net::ERR_|WebSocket connection to/.test(line));
  }
}

/** The browser of one test script, its tabs, and the counts of passed and failed checks. */
class Stage {
  #browser;
  #kind;
  #height;
  #passed = 0;
  #failed = 0;
  tabs = [];

  constructor(browser, kind, height) {
    this.#browser = browser;
    this.#kind = kind;
    this.#height = height;
  }

  /** Opens a tab in a fresh browser context. `kind` overrides the test script's default tab class. */
  async tab(name, options, kind) {
    const context = await this.#browser.newContext({ viewport: { width: 1280, height: this.#height }, ...options });
    return this.take(name, await context.newPage(), kind);
  }

  /** Registers an open page as a tab of this test, such as a page that another page opened. */
  take(name, page, kind = this.#kind) {
    const made = new kind(name, page);
    this.tabs.push(made);
    return made;
  }

  check = async (sentence, body) => {
    try {
      await body();
      this.#passed += 1;
      console.log(`ok    ${sentence}`);
    } catch (error) {
      this.#failed += 1;
      console.log(`FAIL  ${sentence}\n      ${String(error.message ?? error).split("\n").join("\n      ")}`);
    }
  };

  everythingHasAName = ({ page }) =>
    this.check("everything that can be pressed has a name", async () => {
      const nameless = await page.evaluate(() =>
        [...document.querySelectorAll("button:not([hidden]), a[href]:not([hidden]), input")]
          .filter((one) => !(one.getAttribute("aria-label") || one.textContent.trim()))
          .map((one) => one.outerHTML));
      expect(nameless.length === 0, nameless.join("\n"));
    });

  nobodyComplained = () =>
    this.check("no tab complained", async () => {
      const all = this.tabs.flatMap(({ name, complaints }) => complaints.map((line) => `${name}: ${line}`));
      expect(all.length === 0, all.join("\n"));
    });

  broke(error) {
    this.#failed += 1;
    console.log(`FAIL  the test itself: ${error.stack ?? error}`);
  }

  /** Prints the counts of passed and failed checks, and returns the exit code. */
  verdict() {
    console.log(`${this.#passed} passed, ${this.#failed} failed`);
    return this.#failed ? 1 : 0;
  }
}

/**
 * Runs a test script in a browser of its own and ends the process. The arguments are URL_OF_A_NODE URL_OF_ANOTHER OUT_DIR; the last line
 * says how many checks passed, and the exit code is 1 if any failed. `kind` is the class of its tabs.
 */
export async function play(title, kind, height, body) {
  const [first, second, out] = process.argv.slice(2);
  if (!out) {
    console.error(`usage: node ${title} URL_OF_A_NODE URL_OF_ANOTHER OUT_DIR`);
    process.exit(64);
  }
  await mkdir(out, { recursive: true });
  const browser = await chromium.launch({
    executablePath: process.env.CHROMIUM || "/usr/bin/chromium",
    headless: true,
    // Playwright makes a new --user-data-dir, and passes --no-sandbox unless it is told otherwise. Root cannot have the sandbox.
    chromiumSandbox: process.getuid() !== 0,
    args: [
      "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
      "--disable-component-update", "--disable-sync",
    ],
  });
  const stage = new Stage(browser, kind, height);
  try {
    await body(stage, { first, second, out });
  } catch (error) {
    stage.broke(error);
  } finally {
    await browser.close();
  }
  process.exit(stage.verdict());
}

/** Prepares a page for a screenshot by removing the focus and scrolling that earlier checks left. */
export function compose({ page }) {
  return page.evaluate(() => {
    document.activeElement?.blur();
    scrollTo(0, 0);
  });
}
