// Drives the console in a browser tab by its visible labels, and has the checks that every console page must pass.

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import path from "node:path";
import { ARRIVE_MS, eventually, expect, Tab } from "../stage.mjs";

const AXE = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

export class ConsoleTab extends Tab {
  /** Opens the console of a node. With a token it signs in. */
  async open(url, token) {
    this.page.setDefaultTimeout(ARRIVE_MS);
    await this.page.goto(url);
    if (token) {
      await this.page.getByLabel("Token").fill(token);
      await this.page.keyboard.press("Enter");
    }
    await this.shows("Nodes ready");
  }

  go(place) {
    return this.page.evaluate((hash) => (location.hash = hash), `#/${place}`);
  }

  text(selector = "main") {
    return this.page.locator(selector).innerText();
  }

  shows(wanted, selector = "main") {
    const isThere = (text) => (wanted instanceof RegExp ? wanted.test(text) : text.includes(wanted));
    return eventually(async () => `${wanted} in:\n${await this.text(selector)}`, async () => isThere(await this.text(selector)), ARRIVE_MS);
  }

  follow(name) {
    return this.page.locator("main").getByRole("link", { name, exact: true }).first().click();
  }

  button(name) {
    return this.page.locator("main").getByRole("button", { name, exact: true });
  }

  /** Presses a button, and fills in its dialog. `fields` are by their labels. */
  async begin(name, fields = {}) {
    await this.button(name).first().click();
    for (const [label, value] of Object.entries(fields)) {
      const field = this.page.locator("dialog").getByLabel(label);
      await (value === true ? field.check() : value.file ? field.setInputFiles(value.file) : field.fill(value));
    }
  }

  /** Presses a button, and confirms its dialog. */
  async act(name, fields) {
    await this.begin(name, fields);
    const dialog = await this.page.locator("dialog").elementHandle();
    await this.page.locator("dialog .primary").click();
    const isClosed = () => dialog.evaluate(({ isConnected }) => !isConnected);
    await eventually(async () => `the dialog closes: ${await dialog.innerText()}`, isClosed, ARRIVE_MS);
  }

  /**
   * Returns the current page's faults: text that was interpreted as HTML, serious accessibility findings of axe, and horizontal scrolling.
   */
  async inspect(name, out) {
    const { page } = this;
    if (!(await page.evaluate(() => "axe" in globalThis))) await page.evaluate(AXE);
    await page.locator(".loading").first().waitFor({ state: "detached" });
    const faults = [];
    const views = [["dark", 1280, { resultTypes: ["violations"] }], ["light", 390, { runOnly: ["color-contrast", "scrollable-region-focusable"] }]];
    for (const [colorScheme, width, options] of views) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 800 });
      const found = await page.evaluate(async (options) => {
        const serious = (await axe.run({ ...options, iframes: false })).violations.filter(({ impact }) => ["serious", "critical"].includes(impact));
        return [
          ...serious.map(({ id, nodes }) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`),
          document.documentElement.scrollWidth > innerWidth && "it scrolls sideways",
          document.querySelector("img:not(.brand img)") && "a text has become an element",
        ];
      }, options);
      faults.push(...found.filter(Boolean).map((fault) => `${name}, ${colorScheme}, ${width} px: ${fault}`));
      if (process.env.PICTURES) await page.bringToFront();
      if (process.env.PICTURES) await page.screenshot({ path: path.join(out, `console-${name}-${width}.png`), fullPage: true });
    }
    await page.setViewportSize({ width: 1280, height: 800 });
    return faults;
  }

  /** Discards the browser's logged errors about responses with this status, for a refusal that the test caused on purpose. */
  forgiveRefusal(status) {
    const others = this.complaints.filter((line) => !line.includes(`a status of ${status}`));
    expect(others.length < this.complaints.length, `no request was answered ${status}`);
    this.complaints = others;
  }
}
