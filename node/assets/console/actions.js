// Provides the console's controls for making changes: buttons that only an operator with the needed right sees, the confirmation dialog,
// and the report of the result.

import { ApiError, parse } from "./api.js";
import { h, patch } from "./dom.js";
import { sentence } from "./format.js";
import { refresh } from "./live.js";

/** @import { Child } from "./dom.js" */

const TOAST_MS = 8000;

/** @type {{ operator?: Api.Operator }} */
export const session = {};

/** @param {Api.Class | "root"} right */
export function may(right) {
  return (right === "root" ? session.operator?.root : session.operator?.classes.includes(right)) ?? false;
}

/**
 * Returns a button, if the operator has the class of rights `right`.
 * @param {Api.Class | "root"} right
 * @param {string} label
 * @param {() => unknown} act Runs on a click. A string that it returns is shown to the operator.
 * @param {"primary" | "danger"} [look]
 */
export function button(right, label, act, look) {
  const onclick = async () => {
    try {
      const report = await act();
      if (typeof report === "string") done(report);
    } catch (error) {
      toast(explain(error), "bad");
    }
  };
  return may(right) && h("button", { type: "button", class: look, onclick }, label);
}

/**
 * @typedef {object} Field
 * @property {string} name
 * @property {string} label
 * @property {"text" | "lines" | "file" | "checkbox" | "number"} [type]
 * @property {string[][]} [options] Values and their texts. They make it a choice.
 * @property {string} [value]
 * @property {boolean} [required]
 */

/**
 * @typedef {object} Question
 * @property {string} title
 * @property {Child} [text]
 * @property {Field[]} [fields]
 * @property {string} [action] The label of the button. Without one the dialog only informs.
 * @property {boolean} [danger]
 * @property {(typed: Record<string, string>, form: FormData) => Promise<string | undefined>} [run] Returns the report.
 */

/**
 * Shows a confirmation dialog, and then runs the action. After a refusal the dialog stays open with what was typed.
 * @param {Question} question
 */
export function ask({ title, text, fields = [], action, danger, run }) {
  const dialog = document.createElement("dialog");
  let isBusy = false;
  /** @param {SubmitEvent} event */
  const onsubmit = async (event) => {
    event.preventDefault();
    if (isBusy) return;
    const form = new FormData(/** @type {HTMLFormElement} */ (event.target));
    isBusy = true;
    draw();
    try {
      const report = await run?.(Object.fromEntries([...form].map(([name, value]) => [name, String(value)])), form);
      dialog.close();
      done(report);
    } catch (error) {
      isBusy = false;
      if (dialog.open) draw(explain(error));
      else toast(explain(error), "bad");
    }
  };
  /** @param {string} [fault] */
  const draw = (fault) => {
    const cancel = h("button", { type: "button", onclick: () => dialog.close() }, action && !isBusy ? "Cancel" : "Close");
    const confirm = action && h("button", { class: danger ? "primary danger" : "primary" }, isBusy ? "Working…" : action);
    const refusal = fault && h("p.callout.bad", { role: "alert" }, fault);
    const parts = [h("h2", {}, title), text && h("div", {}, text), fields.map(field), refusal, h("div.actions", {}, cancel, confirm)];
    patch(dialog, h("form.stack", { onsubmit }, parts));
  };
  draw();
  dialog.ariaLabel = title;
  dialog.addEventListener("close", () => dialog.remove());
  document.body.append(dialog);
  dialog.showModal();
}

/** @param {Field} field */
function field({ name, label, type = "text", options, value, required }) {
  const common = { name, required, autocomplete: "off", spellcheck: "false" };
  if (type === "checkbox") return h("label.choice", {}, h("input", { name, type, checked: Boolean(value) }), label);
  if (type === "lines") return h("label", {}, label, h("textarea", { ...common, value, rows: 10 }));
  if (!options) return h("label", {}, label, h("input", { ...common, type, value, min: type === "number" && 0 }));
  const items = options.map(([option, text]) => h("option", { value: option, selected: option === value }, text));
  return h("label", {}, label, h("select", { name }, items));
}

/**
 * Returns a dialog field for choosing a duration. The function `until` reads its value.
 * @param {string} label
 * @param {number} hours The default; 0 for no end.
 * @returns {Field}
 */
export function lasting(label, hours) {
  const spans = Object.entries({ 1: "an hour", 24: "a day", 168: "a week", 720: "30 days", 8760: "a year" });
  return { name: "hours", label, options: [...spans, ["0", "no end"]], value: String(hours) };
}

/** @param {string} hours */
export function until(hours) {
  return Number(hours) > 0 ? Date.now() + Number(hours) * 3_600_000 : undefined;
}

/**
 * Parses JSON that was typed.
 * @param {string} text
 */
export function typedJson(text) {
  try {
    return parse(text.trim());
  } catch (error) {
    throw new Error(`this is not JSON (a text needs double quotes): ${/** @type {Error} */ (error).message}`);
  }
}

/** @param {unknown} error */
export function explain(error) {
  if (!(error instanceof Error)) return String(error);
  if (error instanceof ApiError && error.code === "storage.conflict") return `${sentence(error.message)} Nothing was changed.`;
  const reason = error instanceof ApiError && error.details.reason;
  return sentence(typeof reason === "string" && !error.message.includes(reason) ? `${error.message}: ${reason}` : error.message);
}

/** @param {string | undefined} report */
function done(report) {
  if (report) toast(report);
  refresh();
}

/**
 * @param {string} text
 * @param {"good" | "bad"} [tone]
 */
export function toast(text, tone = "good") {
  const line = Object.assign(document.createElement("p"), { className: `callout ${tone}`, textContent: text });
  document.getElementById("toasts")?.replaceChildren(line);
  setTimeout(() => line.remove(), TOAST_MS);
}
