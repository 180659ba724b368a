// A minimal router. The route is the part of the URL's path after Vite's `base`, such as "play/K7QXM3AB". A node must run with
// `--page-fallback index.html` to serve such paths.

import { type ComponentProps, type MouseEvent, useSyncExternalStore } from "react";

const BASE = import.meta.env.BASE_URL;

export function urlOf(path: string): string {
  return location.origin + BASE + path;
}

export function go(path: string): void {
  history.pushState(null, "", urlOf(path) + location.search);
  dispatchEvent(new PopStateEvent("popstate"));
}

function onChange(changed: () => void): () => void {
  addEventListener("popstate", changed);
  return () => removeEventListener("popstate", changed);
}

export function usePath(): string {
  return useSyncExternalStore(onChange, () => location.pathname.slice(BASE.length));
}

/** A link that does not load the page again. */
export function Link({ to, ...rest }: { to: string } & ComponentProps<"a">) {
  function follow(click: MouseEvent): void {
    if (click.ctrlKey || click.metaKey || click.shiftKey) return;
    click.preventDefault();
    go(to);
  }
  return <a href={urlOf(to)} onClick={follow} {...rest} />;
}
