// Detects whether the page is embedded in the timeline viewer of `rookery dev` or the console. The client then connects to no node, with
// or without `/watch`.

/**
 * Whether this page is shown in the iframe of the timeline viewer of `rookery dev` or the console. A page with a lobby should then skip
 * the lobby.
 */
export const isInTimeline: boolean =
  /[?&]rookery-timeline(=|&|$)/.test(globalThis.location?.search) && globalThis.parent !== globalThis.window;

/**
 * Posts a message to the timeline viewer in the parent window. The message contains only data that came from the viewer, so any origin may
 * receive it.
 */
export function tellTimeline(type: string, fields?: object): void {
  globalThis.parent.postMessage({ rookery: "timeline", type, ...fields }, "*");
}
