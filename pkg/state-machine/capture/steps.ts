/** A long computation that yields wherever the event loop may run. */
export type Steps<T> = Generator<void, T, void>;

/** Number of objects that a pass over the state visits in one step. */
export const OBJECTS_PER_STEP = 20_000;

export function runAtOnce<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

export async function runInSteps<T>(steps: Steps<T>, pause: () => Promise<void>): Promise<T> {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
    await pause();
  }
}
