import { expect, it } from "vitest";
import { seededRandom } from "../../../test/support/index.ts";
import { Draft } from "./draft.ts";

function create() {
  const items = [0, 1, 2].map((n) => ({ n }));
  const record: Record<string, { n: number }> = { k1: items[1]!, k0: items[0]!, 2: items[2]! };
  const map = new Map(items.entries());
  return {
    items,
    record,
    map,
    set: new Set<unknown>([0, items[1]]),
    at: new Date(0),
    bytes: Uint8Array.of(1),
  };
}
type State = ReturnType<typeof create>;

const STEPS: readonly ((state: State, n: number) => unknown)[] = [
  ({ items }, n) => items.push({ n }),
  ({ items }, n) => items.splice(n, 1),
  ({ items }, n) => Reflect.set(items, "length", n),
  ({ items }) => items.reverse().length,
  ({ items }, n) => items[n] && items[n].n++,
  ({ record }, n) => delete record[`k${n}`],
  ({ record }, n) => Reflect.set(record, n % 2 ? n : `k${n}`, { n }),
  ({ map }, n) => map.set(n, { n }).size,
  ({ map }, n) => [map.delete(n), map.size],
  ({ map, items }, n) => map.get(n) === items[n],
  ({ map }) => [...map.values()].map((item) => item.n++),
  ({ set }, n) => [set.has(n), set.add(n).size],
  ({ set, items }, n) => set.delete(items[n]),
  ({ at, bytes }, n) => [at.setTime(+at + n), bytes.fill(n)],
];
const show = (state: State): string => JSON.stringify([state, [...state.map], [...state.set]]);

it("SM-27 a draft behaves like a full copy, and leaves the original unchanged", () => {
  const random = seededRandom(Number(process.env.SIM_SEED ?? 1));
  const original = create();
  for (let run = 0; run < 300; run += 1) {
    const draft = new Draft(10_000).of(original);
    const copy = create();
    for (let count = 0; count < 12; count += 1) {
      const step = random.pick(STEPS);
      const n = random.below(5);
      expect(JSON.stringify(step(draft, n)), `${step}`).toBe(JSON.stringify(step(copy, n)));
    }
    expect(show(draft)).toBe(show(copy));
  }
  expect(original).toEqual(create());
});

it("SM-27 a draft calls no closure of the state", () => {
  const state = { count: 0, add: () => state.count++ };
  expect(() => new Draft(100).of(state).add()).toThrow("cannot be drafted");
});
