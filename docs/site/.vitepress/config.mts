import { type DefaultTheme, defineConfig } from "vitepress";
import { anchor } from "../src/anchor.mjs";
import { apiPage, MODULES } from "../src/api.mjs";
import { contents } from "../src/contents.mjs";
import { place, SITE_BASE } from "../src/pages.mjs";

const link = (page = ""): string => `/${page.replace(/(index)?\.md$/, "")}`;

const groups: DefaultTheme.SidebarItem[] = contents().map(({ title, entries }) => ({
  text: title,
  collapsed: false,
  items: entries.map(({ title, file }) => ({ text: title, link: link(place(file)) })),
}));
const groupsOf = (part: string): DefaultTheme.SidebarItem[] => groups.filter(({ items }) => items?.[0]?.link?.startsWith(part));
const api = { text: "TypeScript API", items: Object.keys(MODULES).map((name) => ({ text: name, link: link(apiPage(name)) })) };

export default defineConfig({
  title: "Rookery",
  description: "The manual of Rookery, a multiplayer game server.",
  base: SITE_BASE,
  srcDir: "pages",
  cacheDir: "node_modules/.cache",
  head: [["link", { rel: "icon", href: `${SITE_BASE}favicon.svg` }]],
  // Rustdoc's pages are copied in afterwards.
  ignoreDeadLinks: [/\/rust\/rookery_/, /^https?:\/\/localhost/],
  vite: { build: { chunkSizeWarningLimit: 4000 } },
  markdown: {
    anchor: { slugify: anchor },
    // The pages are written for a forge too, where braces are text.
    attrs: { disable: true },
    config(markdown) {
      // Without a target, the site's router would look for rustdoc's pages among its own.
      markdown.core.ruler.push("rustdoc", ({ tokens }) => {
        for (const token of tokens.flatMap(({ children }) => children ?? [])) {
          if (token.attrGet("href")?.includes("/rust/rookery_")) token.attrSet("target", "_self");
        }
      });
      // Vue drops a line break between two elements, and would join the words.
      markdown.renderer.rules.softbreak = () => " ";
      markdown.renderer.rules.code_inline = (tokens, index) => `<code v-pre>${markdown.utils.escapeHtml(tokens[index].content)}</code>`;
    },
  },
  themeConfig: {
    logo: "/favicon.svg",
    outline: [2, 3],
    nav: [
      { text: "Tutorial", link: "/tutorial/", activeMatch: "^/tutorial/" },
      { text: "Guides", link: "/guides/concepts", activeMatch: "^/guides/" },
      { text: "Reference", link: "/reference/api", activeMatch: "^/(reference|api)/" },
      { text: "Internals", link: "/internals/architecture", activeMatch: "^/internals/" },
    ],
    sidebar: {
      "/tutorial/": groupsOf("/tutorial/"),
      "/guides/": groupsOf("/guides/"),
      "/reference/": [...groupsOf("/reference/"), api],
      "/api/": [api, ...groupsOf("/reference/")],
      "/internals/": groupsOf("/internals/"),
    },
    search: {
      provider: "local",
      options: {
        detailedView: true,
        miniSearch: {
          searchOptions: {
            combineWith: "AND",
            // With a typing error allowed, "ban" would also find "an".
            fuzzy: (term: string): number | false => term.length > 4 && 0.2,
            // A guide comes before the reference of its subject, and a page's beginning before its sections. This runs in the browser.
            boostDocument: (id: string, _term: string, fields?: Record<string, unknown>): number => {
              const part = /\/guides\//.test(id) ? 4 : /\/tutorial\//.test(id) ? 2 : /\/reference\//.test(id) ? 1 : 0.5;
              return Array.isArray(fields?.titles) && fields.titles.length === 0 ? 3 * part : part;
            },
          },
        },
      },
    },
  },
});
