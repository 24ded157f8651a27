import { expect, it } from "vitest";
import { ExecutionInterrupted } from "./errors.ts";
import { NumberSupply, Numbers, readSequence } from "./numbers.ts";
import type { Drawn, SharedNumbers } from "./protocol.ts";

const counter = { key: "s", first: 1n, step: 1n };

/** The replicated row of a sequence, and nodes that reserve blocks from it. */
function sequence() {
  const row = { data: null as string | null, version: 0 };
  const rows = { row: () => row };
  const node = () => {
    const supply = new NumberSupply({
      read: async (name) => readSequence(rows, name),
      replicate: async ({ rows: [step] }) => {
        row.data = (step as { readonly data: string }).data;
        row.version += 1;
      },
    });
    return { supply, worker: () => worker(supply) };
  };
  /** Takes values as a statement does, which is executed again when its block has ended. */
  const worker = (supply: NumberSupply) => {
    const blocks = new Map<string, BigInt64Array>();
    return async (count: number) => {
      let [drawn, given]: [Drawn, Record<string, SharedNumbers>] = [{}, {}];
      for (;;) {
        const numbers = new Numbers(blocks, drawn, given);
        try {
          const values = Array.from({ length: count }, () => Number(numbers.draw(counter)));
          numbers.validate(rows);
          return values;
        } catch (error) {
          if (!(error instanceof ExecutionInterrupted)) throw error;
          drawn = numbers.drawn;
          given = { s: await supply.of({ counter }, drawn.s?.length ?? 0) };
        }
      }
    };
  };
  return { row, node };
}

it("SQ-13 threads take turns at a serial column's values, without duplicates or gaps", async () => {
  const { worker } = sequence().node();
  const [one, other] = [worker(), worker()];
  expect(await one(2)).toEqual([1, 2]);
  expect(await other(2)).toEqual([3, 4]);
  expect(await one(100)).toEqual(Array.from({ length: 100 }, (_, at) => at + 5));
});

it("SQ-13 a sequence continues from the value that it is set to", async () => {
  const { supply, worker } = sequence().node();
  const draw = worker();
  expect(await draw(1)).toEqual([1]);
  await supply.of({ counter, restart: { next: 70n, isCalled: true } }, 0);
  expect(await draw(2)).toEqual([70, 71]);
});

it("SQ-13 setval ends the block of another node", async () => {
  const { node } = sequence();
  const [one, other] = [node(), node()];
  const draw = one.worker();
  expect(await draw(1)).toEqual([1]);
  await other.supply.of({ counter, restart: { next: 201n, isCalled: true } }, 0);
  expect(await draw(2)).toEqual([201, 202]);
  expect(await draw(1)).toEqual([203]);
});

it("SQ-13 reserves sequence values again after a restore", async () => {
  const { row, node } = sequence();
  const { supply, worker } = node();
  const draw = worker();
  expect(await draw(1)).toEqual([1]);
  row.data = '["500"]';
  supply.forget();
  expect(await draw(1)).toEqual([500]);
});

it.each([
  [0, 32n],
  [32, 968n],
])("after %i values, an INSERT of 1,000 rows reserves %i more", async (drawn, reserved) => {
  const { supply } = sequence().node();
  const [next, end] = new BigInt64Array(await supply.of({ counter, rows: 1_000 }, drawn));
  expect(end - next).toBe(reserved);
});
