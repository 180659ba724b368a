// Whether the page is the picture of a timeline. The client then talks to no node, with or without `/watch`.

/** Whether the timeline of `rookery dev` or of the console shows this page in its frame. A page with a lobby skips it then. */
export const isInTimeline: boolean =
  /[?&]rookery-timeline(=|&|$)/.test(globalThis.location?.search) && globalThis.parent !== globalThis.window;

/** Sends a message to the timeline. It has nothing that the timeline has not told the page, so any origin may get it. */
export function tellTimeline(type: string, fields?: object): void {
  globalThis.parent.postMessage({ rookery: "timeline", type, ...fields }, "*");
}
