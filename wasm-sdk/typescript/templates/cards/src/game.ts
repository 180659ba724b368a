// Creates the page's single Rookery client. It lives outside of React, so that it survives StrictMode and hot reloading.

import { Rookery } from "@rookery/client";
import { Backend } from "@rookery/client/backend";
import { type Modules, server } from "rookery/game";

const BIRDS = ["Rook", "Wren", "Finch", "Heron", "Swift", "Jay", "Kite", "Lark", "Raven", "Tern", "Owl", "Crane"];

// Vite's `base` is the path at which a node serves the page, whichever room the URL names.
const url: string = import.meta.env.VITE_SERVER ?? (import.meta.hot ? server : import.meta.env.BASE_URL);

// Behind a proxy the nodes' own addresses are of no use. Without one, `learnNodes` lets players leave a node that has died.
export const game = new Rookery<Modules>(url, { learnNodes: import.meta.hot !== undefined });
export const backend = new Backend(game);

/** Signs in as the guest that this browser has kept, or as a new one. */
export function signIn(): Promise<void> {
  return game.guest(new URLSearchParams(location.search).get("name") ?? BIRDS[Math.floor(Math.random() * BIRDS.length)]);
}
