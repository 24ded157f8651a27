import { expect, it } from "vitest";
import { NumberSupply, Numbers, NumbersMissing } from "./numbers.js";

/** What is replicated: the first number that nobody has. */
function sequence(first: bigint) {
  const state = { next: first };
  const reserve = async (_: string, count: number, from = state.next) => {
    state.next = from + BigInt(count);
    return from;
  };
  return { state, supply: new NumberSupply({ reserve }) };
}

/** Draws as a statement does, which runs again when numbers are missing. */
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

it("SQ-13 numbers of a serial column are drawn once, by all threads in turn, without gaps", async () => {
  const { supply } = sequence(1n);
  const [one, other] = [new Numbers(), new Numbers()];
  expect(await draw(one, supply, 2)).toEqual([1, 2]);
  expect(await draw(other, supply, 2)).toEqual([3, 4]);
  const many = await draw(one, supply, 100);
  expect(many).toEqual(Array.from({ length: 100 }, (_, at) => at + 5));
});

it("SQ-13 a sequence goes on where it is told to", async () => {
  const { supply } = sequence(1n);
  const numbers = new Numbers();
  expect(await draw(numbers, supply, 1)).toEqual([1]);
  await supply.of("s", 0, 70n);
  expect(await draw(numbers, supply, 2)).toEqual([70, 71]);
});

it("SQ-13 after a restore numbers are reserved anew", async () => {
  const { state, supply } = sequence(1n);
  const numbers = new Numbers();
  expect(await draw(numbers, supply, 1)).toEqual([1]);
  state.next = 500n;
  supply.forget();
  expect(await draw(numbers, supply, 1)).toEqual([500]);
});
