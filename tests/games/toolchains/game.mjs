// Wraps a test case's library as a match. Each message runs one step, and the match's result holds what the steps returned.

/**
 * @param {string} name
 * @param {(check: () => void) => (number: number) => unknown} begin
 */
export function played(name, begin) {
  return class {
    static manifest = { name, durability: "replicated" };
    values = [];
    isFailing = false;

    start() {
      this.step = begin(() => {
        if (this.isFailing) throw new Error("this step is to be undone");
      });
    }

    message(ctx, _from, input) {
      if (input === "end") return ctx.finish(this.values);
      this.isFailing = input === "fail";
      this.values.push(this.step(this.values.length));
    }
  };
}
