// A small virtual DOM: describes elements, and patches the document to match a description. Existing elements are reused, which preserves
// focus, selection and typed text. Strings only ever become text nodes or attribute values: nothing here parses markup.

/** @typedef {Record<string, unknown>} Props */
/** @typedef {string | number | false | null | undefined | Described | Child[]} Child */

const SVG = "http://www.w3.org/2000/svg";
const SVG_TAGS = new Set(["svg", "path", "line", "title"]);

/** The description of an element. It is a class, so that no JSON from a player can pass for one. */
export class Described {
  /**
   * @param {string} selector
   * @param {Props} props
   * @param {Child[]} children
   */
  constructor(selector, props, children) {
    this.selector = selector;
    this.props = props;
    this.children = children;
  }
}

/** @type {WeakMap<Node, { key: string, props: Props }>} */
const drawn = new WeakMap();

/**
 * Describes an element, such as `h("a.quiet", { href }, "text")`. Props are attributes, except for `key` (its identity among its
 * siblings), `on…` (handlers) and `value`.
 * @param {string} selector
 * @param {Props} [props]
 * @param {Child[]} children
 */
export function h(selector, props = {}, ...children) {
  return new Described(selector, props, children);
}

/**
 * Patches an element's children to match their description.
 * @param {Element} parent
 * @param {Child} children
 */
export function patch(parent, children) {
  const old = new Map([...parent.childNodes].map((node) => [drawn.get(node)?.key, node]));
  /** @type {Map<string, number>} */
  const counts = new Map();
  const nodes = flatten(children).map((child) => {
    const kind = child instanceof Described ? `${child.selector} ${child.props.key ?? ""}` : "";
    counts.set(kind, (counts.get(kind) ?? 0) + 1);
    const key = `${counts.get(kind)} ${kind}`;
    const node = old.get(key) ?? create(child);
    if (child instanceof Described) update(/** @type {Element} */ (node), child);
    else if (node.nodeValue !== child) node.nodeValue = child;
    drawn.set(node, { key, props: child instanceof Described ? child.props : {} });
    return node;
  });
  const kept = new Set(nodes);
  for (const node of [...parent.childNodes]) if (!kept.has(node)) node.remove();
  let place = parent.firstChild;
  for (const node of nodes) {
    if (node === place) place = node.nextSibling;
    else move(parent, node, place);
  }
}

/**
 * @param {Child} child
 * @returns {(string | Described)[]}
 */
function flatten(child) {
  if (Array.isArray(child)) return child.flatMap(flatten);
  if (child === false || child === null || child === undefined || child === "") return [];
  return [child instanceof Described ? child : String(child)];
}

/** @param {string | Described} child */
function create(child) {
  if (!(child instanceof Described)) return document.createTextNode("");
  const [tag] = child.selector.split(".");
  return SVG_TAGS.has(tag) ? document.createElementNS(SVG, tag) : document.createElement(tag);
}

/**
 * @param {Element} element
 * @param {Described} described
 */
function update(element, { selector, props, children }) {
  const before = drawn.get(element)?.props ?? {};
  const classes = [...selector.split(".").slice(1), props.class || ""].join(" ").trim();
  if (classes !== (element.getAttribute("class") ?? "")) element.setAttribute("class", classes);
  for (const name of new Set([...Object.keys(before), ...Object.keys(props)])) {
    const value = props[name];
    if (value === before[name] || ["key", "class", "value"].includes(name)) continue;
    if (name.startsWith("on")) Reflect.set(element, name, value ?? null);
    else if (value === false || value === undefined || value === null) element.removeAttribute(name);
    else element.setAttribute(name, value === true ? "" : String(value));
  }
  patch(element, children);
  // The value comes last, because it depends on options and bounds. What was typed stays until the description changes.
  const isStale = props.value !== before.value || (element instanceof HTMLSelectElement && element.value !== props.value);
  if (props.value !== undefined && isStale) Reflect.set(element, "value", props.value);
}

/**
 * Moves a node within `parent` and restores its focus, which moving would otherwise lose.
 * @param {Element} parent
 * @param {Node} node
 * @param {Node | null} before
 */
function move(parent, node, before) {
  const focused = document.activeElement;
  const hadFocus = node.contains(focused);
  parent.insertBefore(node, before);
  if (hadFocus && focused instanceof HTMLElement) focused.focus({ preventScroll: true });
}
