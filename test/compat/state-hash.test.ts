import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { hashInSteps } from "../../pkg/state-machine/state-hash.ts";
import { requires } from "../harness/prerequisites.ts";
import { importFromReleased } from "../harness/released.ts";
import { hashState } from "./released-hash.ts";

const RECORDS = 12_000;
const VISITS_PER_STEP_MAX = 10_000;

let visits = 0;

class Account {
  readonly content: unknown;

  constructor(content: unknown) {
    this.content = content;
  }
}

/** Counts how often the hash reads it. */
const record = (id: number): object => ({
  id,
  get name() {
    visits += 1;
    return `record ${id}`;
  },
  tags: [id % 7, undefined],
  absent: undefined,
});
const records = (): object[] => Array.from({ length: RECORDS }, (_, id) => record(id));
const byKey = () => records().map((one, id) => [`key-${id}`, one] as const);
const nested = (depth: number, value: unknown): unknown =>
  depth === 0 ? value : { next: nested(depth - 1, value) };

const LARGE: Readonly<Record<string, () => unknown>> = {
  "an array": records,
  "a Map": () => ({ objects: new Map(byKey()), bytes: Buffer.alloc(1 << 20, 1), at: new Date(5) }),
  "a Map with objects as keys": () => new Map(records().map((one, id) => [one, id])),
  "a Set": () => new Set(records()),
  "a plain object": () => Object.fromEntries(byKey()),
  "a class instance": () => new Account(new Account(records())),
  "many small collections": () => Map.groupBy(records(), (_, id) => id % 300),
  "a shared collection": () => new Array(3).fill(new Map(byKey())),
  "the deepest tree": () => nested(198, records()),
  "a tree that is one level too deep": () => nested(199, records()),
  "a cycle": () => {
    const state = { all: new Map(byKey()), some: new Set(records()), list: records() };
    return Object.assign(state, { state, plain: Object.fromEntries(byKey()) });
  },
};

describe("the hash of a state", requires("history"), () => {
  const released = () =>
    importFromReleased<{ hashState: typeof hashState }>("test/compat/released-hash.ts");

  it("SM-6 equals that of the previous release for generated values", async () => {
    const previous = await released();
    const all = { withBigInt: true, withDate: true, withMap: true, withSet: true };
    const values = fc.anything({ ...all, withTypedArray: true, withSparseArray: true });
    const property = fc.property(values, fc.boolean(), (value, isCyclic) => {
      const state: unknown[] = [value];
      if (isCyclic) state.push(state);
      expect(hashState(state)).toEqual(previous.hashState(state));
    });
    await fc.assert(property, { seed: 1, numRuns: 500 });
  });

  it.each(Object.entries(LARGE))(
    "SM-36 is computed in bounded steps, and equals that of the previous release, for %s",
    async (_, create) => {
      const state = create();
      const steps = hashInSteps(state);
      for (;;) {
        visits = 0;
        const { done, value } = steps.next();
        expect(visits).toBeLessThanOrEqual(VISITS_PER_STEP_MAX);
        if (done) return expect(value).toEqual((await released()).hashState(state));
      }
    },
  );
});
