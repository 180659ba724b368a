// Decides whether a function in a field can be left out of a save. The variables that a function has captured cannot be read, so this
// analyzes its source, as the bundler prints it.

import { recipeOf } from "./arrows.ts";
import { isVariable } from "./constants.ts";

/** What a function has captured besides the match and the top level: nothing, values that it only reads, or state that it changes. */
export type Captured = "nothing" | "values" | "state";

const NAME = /[A-Za-z_$][\w$]*/g;
const KEYWORDS = /^(async|await|case|delete|else|function|in|new|of|return|super|throw|typeof|void|yield)$/;

/**
 * Matches a use of a variable in source text. It captures a prefix (`++`, `--` or `delete`), the name, the property accesses after it, and
 * an assignment or a call after those.
 */
const USE =
  /(\+\+|--|delete )?(?<![\w$.#])([A-Za-z_$][\w$]*)(?=((?:\??\.#?[\w$]+|\[(?:[^[\]]|\[[^\]]*\])*\])*)\s*(\+\+|--|(?:[-+*/%^|&?]{0,2}|<<|>>>?)=(?![=>])|\(\)?)?)/g;

/** Matches the names of methods that are assumed not to modify their object. */
const READS =
  /\.(at|call|apply|concat|entries|every|filter|find\w*|flatMap|forEach|get|has|includes|indexOf|join|keys|map|parse|reduce|safeParse|slice|some|test|to[A-Z]\w*|values)$/;

const sourceOf = (one: unknown): string => Function.prototype.toString.call(one);

/** Works out what a function has captured. `one` is the function that the constructor of `game` put into the field `key`. */
export function capturedBy(one: { name: string }, key: string, game: object): Captured {
  const recipe = recipeOf(one);
  if (recipe?.kind === "arrow" && recipe.owner === game) return "nothing";
  const source = sourceOf(one);
  if (source.endsWith("[native code]\n}")) {
    const target = one.name.replace(/^bound /, "");
    if (target === one.name) return target ? "nothing" : "state";
    return methodOf(Object.getPrototypeOf(game), target) ? "nothing" : isVariable(target) ? "values" : "state";
  }
  const classes = sourceOfClasses(game);
  if (classes.includes(`\t${key} = ${source}`)) return "nothing";
  const isInClass = classes.includes(source);
  const outer = isInClass ? declaredIn(codeOf(classes.replace(source, ""))) : undefined;
  const code = codeOf(source);
  const own = declaredIn(code);
  const isOwnThis = isInClass || /^(async )?function\b/.test(source);
  // Unless it is written where it is assigned, it may be one of several.
  let captured: Captured = classes.includes(`this.${key} = ${source}`) ? "nothing" : "values";
  for (const [, before, name, path, after] of code.matchAll(USE)) {
    const isCaptured =
      name === "this"
        ? !isOwnThis
        : !own.has(name) && (outer?.has(name) ?? !(KEYWORDS.test(name) || name in globalThis || isVariable(name)));
    if (!isCaptured) continue;
    // A function without arguments is called for what it remembers, as a generator of numbers is.
    const isChanged = after?.startsWith("(") ? (path ? !READS.test(path) : after === "()") : Boolean(before || after);
    if (isChanged) return "state";
    captured = "values";
  }
  return captured;
}

/** Whether the match reassigns the field `key` after a load: in `load` or `signal`, in a method they call, or lazily when unset. */
export function isMadeAnew(key: string, game: object): boolean {
  const field = `this\\.${key.replace(/[^\w]/g, "\\$&")}`;
  // The build has moved these out of their classes.
  const arrows = Object.keys(game)
    .map((name) => methodOf(game, name))
    .filter(recipeOf);
  const all = [sourceOfClasses(game), ...arrows.map(sourceOf)].join("\n");
  if (new RegExp(`${field} (\\?\\?|\\|\\|)=|if \\(!${field}\\)[\\s{]*${field} = `).test(all)) return true;
  const methods = new Set(["load", "signal"]);
  for (const name of methods) {
    const method = methodOf(game, name);
    const source = typeof method === "function" ? sourceOf(method) : "";
    if (new RegExp(`${field} = `).test(source)) return true;
    for (const [, called] of source.matchAll(/\bthis\.([\w$]+)\(/g)) methods.add(called);
  }
  return false;
}

/** Returns an own or inherited property of `game`, without running a getter. */
function methodOf(game: object, name: string): unknown {
  for (let holder = game; holder; holder = Object.getPrototypeOf(holder)) {
    if (Object.hasOwn(holder, name)) return Object.getOwnPropertyDescriptor(holder, name)?.value;
  }
}

function sourceOfClasses(game: object): string {
  const sources: string[] = [];
  for (let one = game.constructor; typeof one === "function"; one = Object.getPrototypeOf(one)) sources.push(sourceOf(one));
  return sources.join("\n");
}

/** Returns the source without the text of its string literals. */
function codeOf(source: string): string {
  const strings = /"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|`(?:[^`\\]|\\.)*`|\.\.\./gs;
  return source.replace(strings, (text) => (text[0] === "`" ? `[${text.match(/(?<=\$\{)[^}]*/g) ?? ""}]` : " "));
}

/** Returns the names of the parameters and variables that `code` declares. Names in default values may be included too. */
function declaredIn(code: string): Set<string> {
  const parameters = /\(([^()]*)\) =>|([\w$]+) =>|(?:\bfunction\b[\w$ *]*|\bcatch |^[\w$ *]+)\(([^()]*)\)|\bfunction\*? ([\w$]+)/g;
  const lists = [...code.matchAll(parameters)].map((found) => found.slice(1).join(" "));
  for (const [, first, rest] of code.matchAll(/\b(?:let|const|var) (\{[^}]*\}|\[[^\]]*\]|[\w$]+)(?=([^;]*))/g)) {
    lists.push(first, ...(rest.match(/, [\w$]+(?= =(?![=>])|,|$)/g) ?? []));
  }
  return new Set(lists.join(" ").match(NAME));
}
