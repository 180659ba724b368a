// zod judges 200 inputs, of which one in ten is wrong.

import { z } from "zod";
import { seeded } from "./random.js";

const Input = z.discriminatedUnion("type", [
  z.object({ type: z.literal("move"), x: z.number().min(-100).max(100), y: z.number().min(-100).max(100) }),
  z.object({ type: z.literal("say"), text: z.string().trim().min(1).max(20) }),
  z.strictObject({ type: z.literal("buy"), items: z.array(z.enum(["sword", "shield"])).max(3), count: z.int().positive().default(1) }),
]);

export default function begin() {
  const random = seeded(7);
  const kinds = [
    (isWrong) => ({ type: "move", x: random() * 100, y: isWrong ? 500 : random() * 100 }),
    (isWrong) => ({ type: "say", text: isWrong ? " " : " well played " }),
    (isWrong) => ({ type: "buy", items: ["sword", isWrong ? "bow" : "shield"] }),
  ];
  const inputs = Array.from({ length: 200 }, (_, index) => kinds[index % 3](random() < 0.1));
  return () => inputs.filter((input) => Input.safeParse(input).success).length;
}
