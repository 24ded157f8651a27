/** Work that yields wherever others may have their turn, and returns its result. */
export type Slices<T = void> = Generator<void, T, void>;

/** Things that one slice touches: a few milliseconds of work. */
export const SLICE_STEPS = 250;

export function* inSlices<T>(things: Iterable<T>, step: (thing: T) => void): Slices {
  let steps = 0;
  for (const thing of things) {
    step(thing);
    if (++steps % SLICE_STEPS === 0) yield;
  }
}

/** For a thread that nobody else waits for, and for work that is short. */
export function inOneGo<T>(slices: Slices<T>): T {
  for (;;) {
    const next = slices.next();
    if (next.done) return next.value;
  }
}
