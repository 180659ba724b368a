// All that the module `rookery` has at run time; rookery.d.ts has its types.

export class Refusal extends Error {
  override name = "Refusal";
}
