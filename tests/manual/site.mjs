// Tests the built site in a browser: its search, its dark mode, and its pages on a desktop and on a phone.
//
//     node tests/manual/site.mjs SITE_DIR - OUT_DIR

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { expect, play, Tab } from "../browser/stage.mjs";

/** What people search for, and the page that they want among the first three results. */
const SEARCHES = {
  reconnect: "guides/games/reconnecting",
  leaderboard: "guides/games/leaderboards",
  deploy: "guides/operations/deploying",
  prediction: "guides/games/prediction",
  ban: "guides/operations/moderation",
};
const PAGES = ["", "tutorial/3-prediction.html", "guides/concepts.html", "reference/benchmarks.html", "api/rookery.testing.html"];

/** The links of the built pages that lead to no file or no element, those that TypeDoc made included. @param {string} site @returns {string[]} */
function brokenLinks(site) {
  const pages = readdirSync(site, { recursive: true }).filter((file) => /^(?!rust\/).*\.html$/.test(file));
  const texts = new Map(pages.map((page) => [`/${page}`, readFileSync(path.join(site, page), "utf8")]));
  return [...texts].flatMap(([page, text]) =>
    [...text.matchAll(/<a [^>]*href="(?!\w+:)([^"]*)"/g)].flatMap(([, link]) => {
      const { pathname, hash } = new URL(link, `file://${page}`);
      const file = decodeURIComponent(pathname).replace(/\/$/, "/index.html");
      const isThere = hash ? texts.get(file)?.includes(` id="${decodeURIComponent(hash.slice(1))}"`) : existsSync(path.join(site, file));
      return isThere || hash === "#VPContent" ? [] : `${page}: ${link}`;
    }),
  );
}

await play("site.mjs", Tab, 900, async (stage, { first: site, out }) => {
  const broken = brokenLinks(site);
  await stage.check("every link leads to a page and a heading", () => expect(broken.length === 0, broken.join("\n")));
  await stage.check("no words are run together", () => {
    const pages = readdirSync(site, { recursive: true }).filter((file) => /^(tutorial|guides)\/.*\.html$/.test(file));
    const joined = pages.filter((page) => /<\/(strong|code)><(strong|code)[ >]/.test(readFileSync(path.join(site, page), "utf8")));
    expect(pages.length > 0 && joined.length === 0, joined.join("\n"));
  });

  const server = spawn(process.execPath, ["docs/site/src/serve.mjs", site], { stdio: ["ignore", "pipe", "inherit"] });
  process.on("exit", () => server.kill());
  const home = String((await once(server.stdout, "data"))[0]).match(/http\S+/)[0];
  const desktop = (await stage.tab("desktop", { viewport: { width: 1440, height: 900 } })).page;
  const phone = (await stage.tab("phone", { viewport: { width: 390, height: 844 }, colorScheme: "dark" })).page;
  const foreign = [];
  await desktop.route(
    (url) => !url.href.startsWith(home),
    (route) => foreign.push(route.request().url()) && route.abort(),
  );

  for (const [name, page] of Object.entries({ desktop, phone })) {
    await stage.check(`pages fit the width of a ${name}, and have their pictures`, async () => {
      for (const address of PAGES) {
        await page.goto(home + address);
        await page.waitForFunction(() => document.querySelector("#app").__vue_app__);
        expect(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `/${address} is too wide`);
        expect(await page.evaluate(() => [...document.images].every((image) => image.naturalWidth > 0)), `/${address} lacks a picture`);
        await page.screenshot({ path: path.join(out, `site-${name}-${path.basename(address, ".html") || "home"}.png`) });
      }
    });
  }

  await stage.check("dark mode follows the system, and has a switch", async () => {
    await phone.waitForSelector("html.dark");
    await desktop.waitForSelector("html:not(.dark)");
    await desktop.locator(".VPNavBarAppearance button").click();
    await desktop.waitForSelector("html.dark");
  });

  await desktop.goto(home);
  await desktop.locator(".DocSearch-Button").click();
  for (const [word, wanted] of Object.entries(SEARCHES)) {
    await stage.check(`a search for "${word}" has ${wanted} among its first three results`, async () => {
      const results = desktop.locator(".VPLocalSearchBox a.result");
      await desktop.locator("#localsearch-input").fill("");
      await results.first().waitFor({ state: "detached" });
      await desktop.locator("#localsearch-input").fill(word);
      await results.nth(2).waitFor();
      const first = await results.evaluateAll((links) => links.slice(0, 3).map((link) => link.getAttribute("href")));
      console.log(`      ${first.join(" ")}`);
      expect(
        first.some((link) => link.startsWith(`/${wanted}.html`)),
        "it has not",
      );
    });
  }
  await desktop.screenshot({ path: path.join(out, "site-search.png") });
  await stage.check("the site asks no other host for anything", () => expect(foreign.length === 0, foreign.join("\n")));
  await stage.nobodyComplained();
});
