// Shows the list of the server's mods.

import type { ListedModule, Rookery, RookeryError } from "@rookery/client";
import { element } from "./page.ts";

/** How often the list of mods is refreshed while it is open. While it is closed, the page checks every `LOOK_MS` whether there are any. */
const LIST_MS = 10_000;
const LOOK_MS = 60_000;

/** Shows the button "Mods" while the server has any, and keeps their list up to date while it is open. */
export function offerMods(game: Rookery): void {
  const [dialog, opener, list] = [element<HTMLDialogElement>("mods"), element("open-mods"), element("mod-list")];
  let timer: ReturnType<typeof setTimeout> | undefined;
  let asking: AbortController | undefined;

  async function show(cursor?: string): Promise<void> {
    clearTimeout(timer);
    asking?.abort();
    asking = new AbortController();
    const { signal } = asking;
    const page = await game.mods({ limit: dialog.open ? 50 : 1, cursor }, signal).catch((error: RookeryError) => error);
    if (signal.aborted) return;
    timer = setTimeout(() => show(cursor), dialog.open ? LIST_MS : LOOK_MS);
    if (page instanceof Error) {
      if (dialog.open) list.replaceChildren(textOf("li", "", `The mods cannot be listed: ${page.message}`));
      return;
    }
    if (cursor && page.modules.length === 0) return show();
    opener.hidden = page.modules.length === 0;
    if (opener.hidden) dialog.close();
    Object.assign(element("first-mods"), { hidden: !cursor, onclick: () => show() });
    Object.assign(element("more-mods"), { hidden: !dialog.open || !page.cursor, onclick: () => show(page.cursor) });
    const focused = list.querySelector<HTMLAnchorElement>("a:focus")?.href;
    list.replaceChildren(...page.modules.map(entryOf));
    [...list.querySelectorAll("a")].find(({ href }) => href === focused)?.focus({ preventScroll: true });
  }

  opener.onclick = () => {
    // With the focus on this button, the key that fires would open the list again.
    opener.blur();
    dialog.showModal();
    show();
  };
  element("close-mods").onclick = () => dialog.close();
  dialog.onclose = () => show();
  // Keys and thumbs in the list do not steer the ship.
  dialog.onkeydown = dialog.onpointerdown = (event: Event) => event.stopPropagation();
  show();
}

function entryOf({ module, title, author, description, players }: ListedModule): HTMLElement {
  const link = Object.assign(document.createElement("a"), { href: `?${new URLSearchParams({ mod: module })}` });
  link.append(
    textOf("bdi", "title", title),
    textOf("bdi", "author", author),
    textOf("bdi", "description", description),
    // Anybody can claim to be any author, but the operator has chosen the first part of the name.
    textOf("span", "players", `${module} · ${players} online`),
  );
  const entry = document.createElement("li");
  entry.append(link);
  return entry;
}

/** Creates an element with plain text. Strangers write the texts of mods, so these must never be parsed as HTML. */
function textOf(tag: string, className: string, textContent: string): HTMLElement {
  return Object.assign(document.createElement(tag), { className, textContent });
}
