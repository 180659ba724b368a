// Touch controls. Each half of the screen is a virtual joystick, centred where the thumb first touched.

/** Pixels from the middle of a stick to its edge. */
const REACH = 50;

/** A thumb's stick. It fires `change` when it is pressed, moved or released. */
class Stick extends EventTarget {
  isHeld = false;
  /** The stick's horizontal position, from -1 at the left to 1 at the right. */
  x = 0;
  /** The stick's vertical position, from -1 at the top to 1 at the bottom. */
  y = 0;
  #ring = Object.assign(document.createElement("div"), { className: "stick" });

  /** Follows a thumb until it is lifted. */
  follow(down: PointerEvent): void {
    const ring = document.body.appendChild(this.#ring);
    Object.assign(ring.style, { left: `${down.clientX}px`, top: `${down.clientY}px`, width: `${2 * REACH}px` });
    const touch = new AbortController();
    const on = (type: "pointermove" | "pointerup" | "pointercancel", act: (event: PointerEvent) => void): void =>
      addEventListener(type, (event) => event.pointerId === down.pointerId && act(event), { signal: touch.signal });
    const release = (): void => {
      touch.abort();
      ring.remove();
      this.#set(false, 0, 0);
    };
    on("pointermove", ({ clientX, clientY }) => this.#set(true, clientX - down.clientX, clientY - down.clientY));
    on("pointerup", release);
    on("pointercancel", release);
    this.#set(true, 0, 0);
  }

  #set(isHeld: boolean, rightPx: number, downPx: number): void {
    // Short numbers make short inputs.
    const share = (px: number): number => Math.round((1000 * px) / Math.max(Math.hypot(rightPx, downPx), REACH)) / 1000;
    [this.isHeld, this.x, this.y] = [isHeld, share(rightPx), share(downPx)];
    this.#ring.style.setProperty("--knob", `${this.x * REACH}px ${this.y * REACH}px`);
    this.dispatchEvent(new Event("change"));
  }
}

export const leftStick = new Stick();
export const rightStick = new Stick();

document.documentElement.classList.add("steered");
addEventListener("pointerdown", (event) => {
  const stick = event.clientX < innerWidth / 2 ? leftStick : rightStick;
  const isOnControl = (event.target as Element).closest("a, button, input, label, select, textarea");
  if (event.pointerType === "touch" && !stick.isHeld && !isOnControl) stick.follow(event);
});
