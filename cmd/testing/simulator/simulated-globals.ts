import type { Clock, Random } from "../../../pkg/runtime/index.ts";

export type Sandbox = <T>(run: () => T) => T;

/**
 * Runs synchronous application code with a simulated `Date`, `performance.now` and `Math.random`.
 * This reliably detects a state machine that reads the clock. With the real clock, replicas would
 * often read the same millisecond, and a failure could not be reproduced from its seed.
 */
export function createSandbox(globals: typeof globalThis, clock: Clock, random: Random): Sandbox {
  const wallMs = () => clock.wallMs();
  const simulatedDate = new Proxy(globals.Date, {
    apply: (real) => new real(wallMs()).toString(),
    construct: (real, args, target) =>
      Reflect.construct(real, args.length === 0 ? [wallMs()] : args, target),
    get: (real, name) => (name === "now" ? wallMs : Reflect.get(real, name)),
  });
  const replacements: readonly (readonly [object, string, unknown])[] = [
    [globals, "Date", simulatedDate],
    [globals.performance, "now", () => clock.monotonicMs()],
    [globals.Math, "random", () => random.below(2 ** 32) / 2 ** 32],
  ];
  return (run) => {
    const originals = replacements.map(([owner, name, value]) => {
      const original = Object.getOwnPropertyDescriptor(owner, name);
      Object.defineProperty(owner, name, { value, configurable: true, writable: true });
      return { owner, name, original };
    });
    try {
      return run();
    } finally {
      for (const { owner, name, original } of originals) {
        if (original === undefined) Reflect.deleteProperty(owner, name);
        else Object.defineProperty(owner, name, original);
      }
    }
  };
}
