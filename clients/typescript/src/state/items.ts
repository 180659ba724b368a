// Which item of a list is which after a frame. Frames have lists by place, so items are known by their values. Pure, and linear in the
// places that have changed. docs/reference/clients.md has the rules, and the other clients follow them.

/** An item as plain values that are equal if its own are. */
export interface Item {
  /** All that is in it. */
  readonly whole: string;
  /** A struct's own fields that are not smooth. */
  readonly fields: readonly unknown[];
}

/** Items by their places, in ascending order. */
export type Items = ReadonlyMap<number, Item>;

/** For a place after the frame, the place that its item had before. */
export type Origins = Map<number, number>;

/** Returns where the items come from. `id` is the position of the field `id`, or -1. A plain value that differs is another item. */
export function originsOf(before: Items, after: Items, id: number, arePlain: boolean): Origins {
  const tellsApart = (field: number) =>
    [before, after].every((items) => new Set(Array.from(items.values(), ({ fields }) => fields[field])).size === items.size);
  const origins: Origins = new Map();
  const pairsBy = (nameOf: (item: Item) => unknown) => pairs(before, after, origins, nameOf);
  const take = (found: Origins) => {
    for (const [to, from] of found) origins.set(to, from);
  };
  take(pairsBy(({ whole }) => whole));
  if (arePlain) return origins;
  // Items that have changed are known by `id`, or by the field that finds the most of them, and of such fields by the one that moves the fewest.
  let [best, most] = [new Map() as Origins, 0];
  for (const field of id >= 0 && tellsApart(id) ? [id] : (after.values().next().value?.fields.keys() ?? [])) {
    if (!tellsApart(field)) continue;
    const found = pairsBy(({ fields }) => fields[field]);
    const score = found.size + Array.from(found).filter(([to, from]) => to === from).length / (found.size + 1);
    if (score > most) [best, most] = [found, score];
  }
  take(best);
  const taken = new Set(origins.values());
  for (const place of after.keys()) if (!origins.has(place) && before.has(place) && !taken.has(place)) origins.set(place, place);
  return origins;
}

/** Pairs items of the same name that have no partner yet: first those in the same place, then in their order. */
function pairs(before: Items, after: Items, known: Origins, nameOf: (item: Item) => unknown): Origins {
  const [found, taken, waiting] = [new Map() as Origins, new Set(known.values()), new Map<unknown, number[]>()];
  for (const [place, item] of Array.from(before).reverse()) {
    if (taken.has(place)) continue;
    const [name, next] = [nameOf(item), after.get(place)];
    if (next && !known.has(place) && nameOf(next) === name) found.set(place, place);
    else if (!waiting.get(name)?.push(place)) waiting.set(name, [place]);
  }
  for (const [place, item] of after) {
    const from = known.has(place) || found.has(place) ? undefined : waiting.get(nameOf(item))?.pop();
    if (from !== undefined) found.set(place, from);
  }
  return found;
}
