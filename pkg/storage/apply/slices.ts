/**
 * A computation that yields cooperatively, so that other work on the thread can run. The work
 * between two yields is called a slice.
 */
export type Slices<T = void> = Generator<void, T, void>;

/** Records processed per slice: a few milliseconds of work. */
export const SLICE_STEPS = 250;

export function* inSlices<T>(items: Iterable<T>, step: (item: T) => void): Slices {
  let steps = 0;
  for (const item of items) {
    step(item);
    if (++steps % SLICE_STEPS === 0) yield;
  }
}

/** Runs all slices without yielding. For short work, or on a dedicated thread. */
export function runToCompletion<T>(slices: Slices<T>): T {
  for (;;) {
    const next = slices.next();
    if (next.done) return next.value;
  }
}
