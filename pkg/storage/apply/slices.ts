/**
 * A computation that yields cooperatively, so that other work on the thread can run. The work
 * between two yields is called a slice.
 */
export type Slices<T = void> = Generator<void, T, void>;

/** Records processed per slice: a few milliseconds of work. */
export const SLICE_STEPS = 250;

/** @param around - runs each slice */
export function* inSlices<T>(
  items: Iterable<T>,
  step: (item: T) => void,
  around: (slice: () => void) => void = (slice) => slice(),
): Slices {
  const rest = items[Symbol.iterator]();
  for (let next = rest.next(); !next.done;) {
    let steps = 0;
    around(() => {
      for (; !next.done && steps < SLICE_STEPS; steps += 1, next = rest.next()) step(next.value);
    });
    if (steps === SLICE_STEPS) yield;
  }
}

/** Runs all slices without yielding. For short work, or on a dedicated thread. */
export function runToCompletion<T>(slices: Slices<T>): T {
  for (;;) {
    const next = slices.next();
    if (next.done) return next.value;
  }
}
