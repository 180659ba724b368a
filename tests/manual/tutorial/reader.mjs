// A reader of the tutorial, with one folder, a terminal and a browser. It makes only the edits and types only the commands that a page shows.

import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { eventually, expect } from "../../rig/waiting.mjs";
import { applyEdit } from "./chapter.mjs";
import { drawLessOften, PATIENCE_MS, Player, watchCanvas, watchJoins } from "./player.mjs";
import { writeFile } from "./project.mjs";

/**
 * @typedef {import("../../browser/workshop.mjs").Workshop} Workshop
 * @typedef {import("playwright-core").Page} Page
 * @typedef {{ tab: Function, check: Function }} Stage
 */

const VIEW = { width: 1100, height: 720 };
const WINDOW = { width: 560, height: 560 };

export class Reader {
  #stage;
  #shop;
  #folder;
  #pictures;
  /** @type {import("../../browser/stage.mjs").Tab[]} */
  #tabs = [];
  #name = "";
  /** @type {import("./chapter.mjs").Chapter} What is left of the chapter. */
  #left = { edits: [], commands: [] };
  /** @type {ReturnType<Workshop["start"]>} `rookery dev` or `rookery node`. */
  server;
  /** The URL of the game's page. `ops` is the address of the operators' listener. */
  url = "";
  ops = "";
  /** @type {Page} The dev view. */
  view;
  /** @type {Player[]} */
  players = [];

  /**
   * @param {Stage} stage
   * @param {Workshop} shop
   * @param {string} folder The project's, within the workshop.
   * @param {string | undefined} pictures
   */
  constructor(stage, shop, folder, pictures) {
    this.#stage = stage;
    this.#shop = shop;
    this.#folder = folder;
    this.#pictures = pictures;
  }

  /**
   * Works through a chapter by calling `perform`, which must use all of the chapter's edits and commands.
   * @param {string} name
   * @param {import("./chapter.mjs").Chapter} chapter
   * @param {(reader: Reader) => Promise<void>} perform
   */
  async read(name, { edits, commands }, perform) {
    this.#name = name;
    // scripts/checks/online has a server with this name.
    this.#left = { edits, commands: commands.filter((line) => line.startsWith("rookery ") && !line.includes("play.example.net")) };
    await perform(this);
    const skipped = [...this.#left.edits.map(({ line }) => `the block in line ${line}`), ...this.#left.commands];
    expect(skipped.length === 0, `tests/manual/tutorial/plays.mjs skips: ${skipped.join(", ")}`);
    const complaints = this.#tabs.flatMap((tab) => {
      tab.forgiveNetwork();
      return tab.complaints;
    });
    expect(complaints.length === 0, `the browser complains: ${complaints.join("\n")}`);
  }

  /**
   * Makes the edits under a heading, or else all that are left.
   * @param {string} [section]
   */
  edit(section) {
    const dir = path.join(this.#shop.dir, this.#folder);
    const { edits } = this.#left;
    expect(section === undefined || edits[0]?.section === section, `the next edit is not under the heading "${section}"`);
    while (edits.length > 0 && (section === undefined || edits[0].section === section)) {
      const [edit] = edits.splice(0, 1);
      const file = path.join(dir, edit.file);
      writeFile(dir, edit.file, applyEdit(edit, existsSync(file) ? readFileSync(file, "utf8") : undefined));
    }
  }

  /**
   * Runs the page's next command to its end, and returns its output.
   * @param {string} start
   * @param {string} [options] Extra command-line options, which make the test faster.
   */
  type(start, options = "") {
    const ops = start === "rookery test" ? "" : `--ops http://${this.ops}`;
    return this.#shop.run(`cd ${this.#folder} && ${this.#nextCommand(start)} ${ops} ${options}`);
  }

  /**
   * Runs `rookery test` in a copy of the project whose match.ts is changed.
   * @param {string} old
   * @param {string} replacement
   */
  async testWith(old, replacement) {
    const job = this.#shop.start(
      `cp -r ${this.#folder} changed && cd changed && sed -i 's/${old}/${replacement}/' match.ts && rookery test`,
    );
    return { code: await job.ended, output: job.output };
  }

  /** Runs `rookery dev`, by default as the page's next command, and opens its view. */
  async startDev(command = this.#nextCommand("rookery dev")) {
    this.server = this.#shop.start(`cd ${this.#folder} && exec ${command} --port 0`);
    [, this.ops, this.url] = await this.server.says(/ops=(\S+)\n(?:.*\n)*?open (\S+)\/dev/);
    this.view = await this.#open(`${this.url}/dev`, VIEW);
    this.players = [];
    for (const name of ["Rook", "Wren"]) {
      const frame = await this.view.waitForSelector(`iframe[title=${name}][src]`);
      this.players.push(new Player(name, await frame.contentFrame()));
    }
    return this.players;
  }

  /** Runs the page's next command, `rookery node`, on free ports of loopback. Returns a function that restarts the node. */
  async startNode() {
    const command = this.#nextCommand("rookery node").replace(/ --listen-client \S+/, "");
    /** @param {string} client */
    const start = async (client) => {
      this.server = this.#shop.start(
        `cd ${this.#folder} && exec ${command} --listen-client ${client} --listen-peer 127.0.0.1:0 --listen-ops 127.0.0.1:0`,
      );
      const [, bound, ops] = await this.server.says(/client=(\S+) .* ops=(\S+)/);
      Object.assign(this, { url: `http://${bound}`, ops });
    };
    await start("127.0.0.1:0");
    return () => this.server.interrupt().then(() => start(new URL(this.url).host));
  }

  /** Closes all tabs, and presses Ctrl-C. */
  async stop() {
    await Promise.all(this.#tabs.map(({ page }) => page.context().close()));
    await this.server?.interrupt();
  }

  /**
   * Opens the game in a window that shares nothing with the others.
   * @param {string} name
   */
  async visit(name) {
    return new Player(name, (await this.#open(`${this.url}/?name=${name}`, WINDOW)).mainFrame());
  }

  /**
   * Does something after which the dev view reloads its pages, and waits for that.
   * @param {() => unknown} action
   */
  async reloading(action) {
    await Promise.all(this.players.map((player) => player.mark()));
    await action();
    const haveReloaded = async () => (await Promise.all(this.players.map((player) => player.hasReloaded()))).every(Boolean);
    await eventually(() => `the pages reload, after: ${this.server.output}`, haveReloaded, PATIENCE_MS);
  }

  /** Presses "New match", and discards the errors logged so far: a page may have failed on a match of the previous chapter. */
  async newMatch() {
    await this.reloading(() => this.view.getByRole("button", { name: "New match" }).first().click());
    for (const tab of this.#tabs) tab.complaints = [];
  }

  /**
   * Saves a screenshot, by default this chapter's of the dev view down to the players' pages.
   * @param {Page | import("playwright-core").Locator} [subject]
   */
  async picture(subject, name = this.#name) {
    if (!this.#pictures) return;
    const file = path.join(this.#pictures, `tutorial-${name}.png`);
    if (subject) return subject.screenshot({ path: file });
    /** @param {boolean} isFrozen */
    const freeze = (isFrozen) => this.view.evaluate((isFrozen) => void Object.assign(globalThis, { isFrozen }), isFrozen);
    await freeze(true);
    // The rest of the view gives its room to the pages.
    const style = "footer, #synced, #playground, .player > details { display: none !important } body { min-height: 0 !important }";
    const tallest = Math.max(...(await Promise.all(this.players.map(({ frame }) => frame.evaluate(pageHeight)))));
    await this.view.locator("body").screenshot({ path: file, style: `${style} iframe { min-height: ${tallest}px !important }` });
    await freeze(false);
  }

  /**
   * Saves this chapter's picture of a terminal.
   * @param {string} text
   */
  async pictureOfTerminal(text) {
    if (!this.#pictures) return;
    const page = await this.#open("about:blank", VIEW);
    await page.setContent(
      '<pre style="width: 860px; padding: 20px; background: #10141f; color: #e8ecf5; font: 14px/1.5 monospace; white-space: pre-wrap">',
    );
    await page.locator("pre").evaluate((terminal, output) => terminal.append(output), text);
    await this.picture(page.locator("pre"));
    await page.close();
  }

  /** @param {string} start */
  #nextCommand(start) {
    const command = this.#left.commands.shift();
    expect(command?.startsWith(start), `the page's next command is \`${command}\`, and not \`${start}\``);
    return command;
  }

  /**
   * @param {string} url
   * @param {{ width: number, height: number }} viewport
   * @returns {Promise<Page>}
   */
  async #open(url, viewport) {
    const tab = await this.#stage.tab(url, { viewport });
    this.#tabs.push(tab);
    const { page } = tab;
    page.setDefaultTimeout(PATIENCE_MS);
    await page.addInitScript(watchCanvas);
    await page.addInitScript(watchJoins);
    await page.addInitScript(drawLessOften);
    await page.goto(url);
    return page;
  }
}

/** Runs in a page, and returns the page's height in pixels plus a margin, at least 160. */
function pageHeight() {
  return Math.max(document.documentElement.offsetHeight + 8, 160);
}
