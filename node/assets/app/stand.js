// Shows the page's current state: as a status in the header, as an attribute for styles and tests, and as a notice over the game when
// there is something to announce or decide.

const find = (id) => document.getElementById(id);

/**
 * Shows the page's state and status text. `state` becomes a data attribute of <body>. `notice` is `{title, text, action}` or null, and
 * `action` is `{label, run}`.
 */
export function stand(state, status, notice = null) {
  document.body.dataset.state = state;
  if (find("status").textContent !== status) find("status").textContent = status;
  find("notice").hidden = !notice;
  find("notice-title").textContent = notice?.title ?? "";
  find("notice-text").textContent = notice?.text ?? "";
  const button = find("notice-action");
  button.hidden = !notice?.action;
  button.textContent = notice?.action?.label ?? "";
  button.onclick = notice?.action?.run ?? null;
  if (notice?.action) button.focus({ preventScroll: true });
  if (state === "playing") find("latency").hidden = false;
  else for (const value of find("latency").querySelectorAll("dd")) value.textContent = "–";
}

/** Shows a round-trip time in the element with this `id`. */
export function measured(id, ms) {
  find(id).textContent = ms < 10 ? `${ms.toFixed(1)} ms` : `${Math.round(ms)} ms`;
}
