// A match that validates each input with zod, and answers with the parsed value or the validation errors.

import type { Context, Manifest, Match, Seat } from "rookery";
import { z } from "zod";

const Input = z.discriminatedUnion("type", [
  z.object({ type: z.literal("move"), x: z.number().min(-100).max(100), y: z.number().min(-100).max(100) }),
  z.object({ type: z.literal("say"), text: z.string().trim().min(1).max(20) }),
  z.strictObject({ type: z.literal("buy"), items: z.array(z.enum(["sword", "shield"])).max(3), count: z.int().positive().default(1) }),
]);

export default class Game implements Match {
  static manifest: Manifest = { name: "zod" };

  message(ctx: Context, from: Seat, input: unknown): void {
    const { data, error } = Input.safeParse(input);
    ctx.send(from, error ? { refused: error.issues.map(({ code, path }) => [code, ...path].join(" ")) } : { accepted: data });
  }
}
