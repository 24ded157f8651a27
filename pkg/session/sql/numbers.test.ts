import { expect, it } from "vitest";
import { NumberSupply, Numbers, NumbersMissing } from "./numbers.js";

/** Simulates the replicated state of a sequence: its first unreserved value. */
function sequence(first: bigint) {
  const state = { next: first };
  const reserve = async (_: string, count: number, from = state.next) => {
    state.next = from + BigInt(count);
    return from;
  };
  return { state, supply: new NumberSupply({ reserve }) };
}

/** Takes values as a statement does, which is retried when the sequence cache runs out. */
async function draw(numbers: Numbers, supply: NumberSupply, count: number) {
  for (let [again, given] = [{}, {}]; ; ) {
    numbers.begin(again, given);
    try {
      return Array.from({ length: count }, () => Number(numbers.draw("s")));
    } catch (error) {
      if (!(error instanceof NumbersMissing)) throw error;
      again = error.drawn;
      given = { s: await supply.of("s", error.drawn.s?.length ?? 0) };
    } finally {
      numbers.end();
    }
  }
}

it("SQ-13 threads take turns at a serial column's values, without duplicates or gaps", async () => {
  const { supply } = sequence(1n);
  const [one, other] = [new Numbers(), new Numbers()];
  expect(await draw(one, supply, 2)).toEqual([1, 2]);
  expect(await draw(other, supply, 2)).toEqual([3, 4]);
  const many = await draw(one, supply, 100);
  expect(many).toEqual(Array.from({ length: 100 }, (_, at) => at + 5));
});

it("SQ-13 a sequence continues from the value that it is set to", async () => {
  const { supply } = sequence(1n);
  const numbers = new Numbers();
  expect(await draw(numbers, supply, 1)).toEqual([1]);
  await supply.of("s", 0, 70n);
  expect(await draw(numbers, supply, 2)).toEqual([70, 71]);
});

it("SQ-13 reserves sequence values again after a restore", async () => {
  const { state, supply } = sequence(1n);
  const numbers = new Numbers();
  expect(await draw(numbers, supply, 1)).toEqual([1]);
  state.next = 500n;
  supply.forget();
  expect(await draw(numbers, supply, 1)).toEqual([500]);
});
