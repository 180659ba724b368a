// client/keys.ts
import type { Steer } from "../shared/rules.ts";

const held = new Set<string>();
addEventListener("keydown", (event) => {
  if (event.key.startsWith("Arrow")) event.preventDefault();
  held.add(event.key);
});
addEventListener("keyup", (event) => held.delete(event.key));
addEventListener("blur", () => held.clear());

export function readKeys(): Steer {
  const arrow = (way: string): number => Number(held.has(`Arrow${way}`));
  return { type: "steer", dx: arrow("Right") - arrow("Left"), dy: arrow("Down") - arrow("Up") };
}
