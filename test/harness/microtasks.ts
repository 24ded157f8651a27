/** From a microtask, this waits for all other microtasks, at a fraction of a message's cost. */
export const drainMicrotasks = (): Promise<void> =>
  new Promise((resolve) => process.nextTick(resolve));
