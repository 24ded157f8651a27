import { expect, it, onTestFinished } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { command, outcomeOf, Replica, sqlCommand } from "../../../test/support/sqlite/replica.ts";
import {
  contentOf,
  generateBatch,
  Oracle,
  SCHEMA,
  seeded,
} from "../../../test/support/sqlite/workload.ts";

const COUNT = Number(process.env.SQL_STATEMENTS ?? 1_500);
const SEED = Number(process.env.SQL_SEED ?? 1);
const ROUND = 100;

it("gives the results, errors and content of plain better-sqlite3 on every replica", async () => {
  const random = seeded(SEED);
  const oracle = new Oracle();
  const log = new Entries();
  const replicas = [new Replica(), new Replica(), new Replica()] as const;
  const schema = log.plain(command(["migrate", 1, SCHEMA]));
  for (const replica of replicas) {
    onTestFinished(() => replica.destroy());
    expect(replica.apply([schema]).map(outcomeOf)).toEqual([true]);
  }
  const codes = new Set<string>();
  for (let done = 0; done < COUNT; done += ROUND) {
    const batches = Array.from({ length: ROUND }, () => generateBatch(random));
    const expected = batches.map((batch) => oracle.run(batch));
    const entries = batches.map((batch) => log.plain(sqlCommand(...batch)));
    for (const one of expected) codes.add(typeof one === "string" ? `${one.split(":")[0]}` : "ok");
    for (const [number, replica] of replicas.entries()) {
      const outcomes: unknown[] = [];
      while (outcomes.length < ROUND) {
        const batch = entries.slice(outcomes.length, outcomes.length + 1 + random(10 ** number));
        outcomes.push(...replica.apply(batch).map(outcomeOf));
      }
      for (const [at, outcome] of outcomes.entries()) {
        expect(outcome, batches[at]?.map(({ sql }) => sql).join("; ")).toEqual(expected[at]);
      }
    }
    const target = replicas[1 + random(2)] as Replica;
    await [() => target.crash(), () => target.restart(), () => target.restoreFrom(replicas[0])][
      random(3)
    ]?.();
  }
  for (const replica of replicas) {
    expect(contentOf(replica.file)).toEqual(contentOf(oracle.database));
    expect(await replica.checksums()).toEqual(await replicas[0].checksums());
    expect(replica.modifications).toBe(0);
  }
  expect(codes.size).toBeGreaterThan(8);
});
