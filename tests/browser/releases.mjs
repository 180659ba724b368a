// Tests pages that stay open through a deploy and a rollback: in two browsers, in two tabs of one, and in a frame of another site.
// Usage: node releases.mjs BINARY EMPTY_DIR OUT_DIR

import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import path from "node:path";
import { expect, play, Tab } from "./stage.mjs";
import { Workshop } from "./workshop.mjs";

/**
 * The files of a version. Its document never changes, so that a reload is answered with 304.
 * @param {number} version
 * @returns {Record<string, string>}
 */
const filesOf = (version) => ({
  "index.html": '<!doctype html><link rel="icon" href="data:,"><script type="module" src="main.js"></script>',
  "level.json": `${version}`,
  [`late-Bx_0000${version}.js`]: `export default ${version};`,
  "main.js": `
    const [opened] = performance.getEntriesByType("navigation");
    const release = opened.serverTiming.find(({ name }) => name === "rookery-release").description;
    const json = async (url, options) => (await fetch(url, options)).json();
    globalThis.load = async () => ({
      page: ${version},
      hashed: (await import("./late-Bx_0000${version}.js")).default,
      exact: await json("_release/" + release + "/level.json"),
      named: await json("level.json"),
      active: await json("level.json", { credentials: "omit" }),
    });`,
});

/**
 * @param {import("playwright-core").Page | import("playwright-core").Frame} frame
 * @param {{ page: number, named?: number, active: number }} versions
 */
async function loads(frame, { page, named = page, active }) {
  const found = JSON.stringify(await frame.evaluate("load()"));
  expect(found === JSON.stringify({ page, hashed: page, exact: page, named, active }), found);
}

await play("releases.mjs", Tab, 640, async (stage, { first: binary, second: dir }) => {
  const shop = new Workshop(binary, dir);
  const { url, ops } = await shop.behindNginx();
  /** @param {number} version */
  const deploy = (version) => {
    const folder = path.join(shop.dir, "page");
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder);
    for (const [file, text] of Object.entries(filesOf(version))) writeFileSync(path.join(folder, file), text);
    return shop.run(`rookery deploy --page page --ops http://${ops}`);
  };
  const portal = createServer((_, response) => {
    response.setHeader("content-type", "text/html").end(`<link rel="icon" href="data:,"><iframe src="${url}"></iframe>`);
  });
  await new Promise((resolve) => portal.listen(0, "127.0.0.1", resolve));

  await deploy(1);
  const [{ page: ana }, { page: ben }, { page: framed }] = await Promise.all(["Ana", "Ben", "portal"].map((name) => stage.tab(name)));
  await Promise.all([ana.goto(url), ben.goto(url), framed.goto(`http://localhost:${portal.address().port}/`)]);
  await deploy(2);
  await stage.check("a page that stays open keeps its files", () => loads(ana, { page: 1, active: 2 }));
  await stage.check("a frame of another site keeps its files", () => loads(framed.frames()[1], { page: 1, active: 2 }));
  await stage.check("a reload brings the active release", async () => {
    await ana.reload();
    await loads(ana, { page: 2, active: 2 });
  });
  await stage.check("after a second tab has opened, the first keeps hashed files and those of its release's path", async () => {
    const { page: second } = stage.take("Ben's second", await ben.context().newPage());
    await second.goto(url);
    await loads(second, { page: 2, active: 2 });
    // Tabs share the cookie.
    await loads(ben, { page: 1, named: 2, active: 2 });
  });
  await stage.check("a page keeps its files after its release is rolled back", async () => {
    await shop.run(`rookery deploy --rollback --ops http://${ops}`);
    await loads(ana, { page: 2, active: 1 });
    await ana.goto(url);
    await loads(ana, { page: 1, active: 1 });
  });
  await stage.nobodyComplained();
  await shop.end();
});
