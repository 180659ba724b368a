// `JSON.parse` for saved states. The engine's own recurses, and gives up at a depth that `JSON.stringify` still writes.

const { parse } = JSON;

export function parseDeep(text: string): unknown {
  try {
    return parse(text);
  } catch (error) {
    if (error instanceof RangeError || /stack/.test(String(error))) return parseWithoutRecursion(text);
    throw error;
  }
}

/** Parses JSON without recursion. The text must come from `JSON.stringify`, because commas and colons are not checked. */
function parseWithoutRecursion(text: string): unknown {
  const token = /[\s,:]*([[\]{}]|"[^"\\]*(?:\\.[^"\\]*)*"|[^\s,:[\]{}"]+)/y;
  /** A stack with the values parsed so far in each open bracket. For an object, keys and values alternate. */
  const open: unknown[][] = [];
  let values: unknown[] = [];
  for (let found = token.exec(text); found; found = token.exec(text)) {
    const word = found[1];
    if (word === "[" || word === "{") {
      open.push(values);
      values = [];
    } else if (word === "]" || word === "}") {
      const closed = word === "]" ? values : objectOf(values);
      values = open.pop() ?? [];
      values.push(closed);
    } else values.push(parse(word));
  }
  if (open.length > 0 || values.length !== 1) throw new SyntaxError("the saved state is not JSON");
  return values[0];
}

function objectOf(values: unknown[]): object {
  const entries: [string, unknown][] = [];
  for (let at = 0; at < values.length; at += 2) entries.push([values[at] as string, values[at + 1]]);
  return Object.fromEntries(entries);
}
