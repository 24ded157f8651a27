import { afterAll, expect, it } from "vitest";
import type { Operation, WriteIntent } from "../../../pkg/storage/index.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { SerialOracle, Violation } from "./oracle.ts";
import type { PlantedBug } from "./replica.ts";

const RUNS = runsOf(600);
const FROM = Number(process.env.SIM_SEED ?? 0);
const oracle = new SerialOracle();
afterAll(() => oracle.close());

it("MR-56 regions reach the result of a serial order, or list a conflict", () => {
  const counts = { serial: 0, listed: 0 } as Record<string, number>;
  for (let seed = FROM; seed < FROM + RUNS; seed += 1) {
    const verdict = oracle.check(seed);
    counts[verdict] = (counts[verdict] ?? 0) + 1;
  }
  if (process.env.SIM_COUNT !== undefined) process.stdout.write(`${JSON.stringify(counts)}\n`);
  // The exceptions must not become the way in which programs pass.
  const { serial = 0, listed = 0 } = counts;
  expect(RUNS - serial - listed).toBeLessThan(5 + RUNS / 20);
});

function without(field: keyof WriteIntent, where = (_: Operation): boolean => true): PlantedBug {
  const strip = (one: Operation): Operation =>
    "intent" in one && where(one) ? { ...one, intent: { ...one.intent, [field]: undefined } } : one;
  return { commands: (operations) => [operations.map(strip)] };
}

const BUGS: Readonly<Record<string, PlantedBug>> = {
  "MERGE derives no id": { context: { mergedId: undefined } },
  "a new entity has no increments": without("increments", ({ op }) => op.startsWith("put")),
  "an increment by a float is an assignment": without("increments", (one) =>
    JSON.stringify(one).includes("$float"),
  ),
  "an unchanged assignment is not replicated": without("assigned"),
  "a skipped ON MATCH is not listed": without("once"),
  "a replacement keeps concurrent properties": without("replaces"),
  "a tested count or label is not claimed": without("tested"),
  "joint deletions are not claimed": without("joint"),
  "a deletion is apart from the writes that depend on it": {
    commands: (all) => [
      all.filter(({ op }) => !op.startsWith("delete")),
      all.filter(({ op }) => op.startsWith("delete")),
    ],
  },
  "relationships are deleted apart from their node": {
    commands: (all) => [
      all.filter(({ op }) => op === "delete_edge"),
      all.filter(({ op }) => op !== "delete_edge"),
    ],
  },
};

/** Shortens the search for a bug that few programs expose. */
const FIRST_SEEDS: Readonly<Record<string, number>> = { "joint deletions are not claimed": 1522 };

it.each(Object.keys(BUGS))("finds the planted bug: %s", (name) => {
  let seed = FIRST_SEEDS[name] ?? 0;
  expect(() => {
    for (; seed < 5_000; seed += 1) oracle.check(seed, BUGS[name]);
  }).toThrow(Violation);
  expect(() => oracle.check(seed)).not.toThrow();
});
