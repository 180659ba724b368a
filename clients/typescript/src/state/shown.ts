// Runs the handlers registered with `world.onShown`. It compares each drawn state with the previous one, and knows nothing of frames or
// predictions. So the handlers see exactly the rows that are drawn, and no events pile up while nothing is drawn.

import { identityOf } from "./edits.js";
import { guarded } from "./listeners.js";
import type { Path } from "./schema.js";
import type { Key, TableHandlers } from "./types.js";
import { copyStructs, isCollection, isSame, isStruct, readPath, type Struct } from "./values.js";

/** A row that has been reported to the handlers. */
interface Known {
  row: unknown;
  key: Key;
  parents: readonly Key[];
  /** A copy of the row's fields as last drawn, kept if there is a `change` handler. */
  before: unknown;
}

/** The reported rows, by containing object and then by their own. A primitive row is identified by its key, or in a list by value. */
type Rows = Map<unknown, Map<unknown, Known>>;

interface Listener {
  readonly path: Path;
  readonly handlers: TableHandlers<unknown>;
  rows: Rows;
}

type Call = [listener: Listener, call: () => void];

export class ShownListeners {
  /** Whether handlers are running. The drawn state must not change meanwhile. */
  isTelling = false;
  readonly #all = new Set<Listener>();

  /** Registers handlers, and calls their `add` for the rows in `root`, the last drawn state, if any. Returns an unregister function. */
  add(name: string, handlers: TableHandlers<unknown>, root: Struct | undefined): () => void {
    const listener = { path: name ? name.split(".") : [], handlers, rows: new Map() };
    this.#all.add(listener);
    if (root) this.tell(root, [listener]);
    return () => void this.#all.delete(listener);
  }

  /** Reports what changed since the last drawn state: removals (children first), then additions (parents first), then changes. */
  tell(root: Struct, listeners: Iterable<Listener> = this.#all): void {
    if (!this.#all.size) return;
    const [removes, adds, changes]: [Call[], Call[], Call[]] = [[], [], []];
    for (const listener of Array.from(listeners).sort((one, other) => one.path.length - other.path.length)) {
      const { handlers, rows: last } = listener;
      listener.rows = new Map();
      visit(root, listener.path, [], identityOf(root), (holder, id, row, key, parents) => {
        const known = last.get(holder)?.get(id);
        last.get(holder)?.delete(id);
        let before = known?.before;
        if (!known || (handlers.change && !isSame(row, before))) {
          const was = before;
          if (known) changes.push([listener, () => handlers.change?.(row, key, was, parents.slice())]);
          else adds.push([listener, () => handlers.add?.(row, key, parents.slice())]);
          before = handlers.change && isStruct(row) ? copyStructs(row) : row;
        }
        const siblings = listener.rows.get(holder) ?? new Map();
        listener.rows.set(holder, siblings.set(id, Object.assign(known ?? {}, { row, key, parents, before })));
      });
      for (const siblings of last.values()) {
        for (const { row, key, parents } of siblings.values()) removes.push([listener, () => handlers.remove?.(row, key, parents.slice())]);
      }
    }
    removes.sort(([one], [other]) => other.path.length - one.path.length);
    const wasTelling = this.isTelling;
    this.isTelling = true;
    for (const [listener, call] of [...removes, ...adds, ...changes]) if (this.#all.has(listener)) guarded(call);
    this.isTelling = wasTelling;
  }
}

type Found = (holder: unknown, id: unknown, row: unknown, key: Key, parents: readonly Key[]) => void;

/** Calls `found` for each row at `path` below `value`. Nested lists share one name, which refers to the outer list. */
function visit(value: unknown, path: Path, parents: readonly Key[], holder: unknown, found: Found): void {
  if (value === undefined) return;
  if (!isCollection(value)) {
    if (path.length) visit(readPath(value, path.slice(0, 1)), path.slice(1), parents, identityOf(value), found);
    else found(holder, idOf(value, undefined), value, undefined, parents);
    return;
  }
  const counts = new Map<string, number>();
  for (const [key, row] of value.entries()) {
    if (row === undefined) continue;
    if (path.length) visit(row, path, [...parents, key], identityOf(row), found);
    else if (Array.isArray(value) && idOf(row, key) === key) {
      const nth = counts.get(String(row)) ?? 0;
      counts.set(String(row), nth + 1);
      found(holder, `${nth} ${row}`, row, key, parents);
    } else found(holder, idOf(row, key), row, key, parents);
  }
}

function idOf(row: unknown, key: unknown): unknown {
  return typeof row === "object" && !(row instanceof Uint8Array) ? identityOf(row) : key;
}
