import * as fc from "fast-check";
import { afterAll, beforeAll, beforeEach, expect, it, vi } from "vitest";
import {
  allRows,
  openQueryFixture,
  type QueryFixture,
} from "../../../../../test/support/query-fixture.ts";
import { byteBudget, type Position } from "../../../../base/index.ts";
import { systemTimers } from "../../../../runtime/node/index.ts";
import { InlineRunner } from "./inline-runner.ts";

const FORMAT = { kind: "json", jsonFormat: "readable" } as const;
const READ = "MATCH (n:Item {k: $k}) RETURN n.v";
const ADD = "MATCH (n:Item {k: $k}) SET n.v = n.v + 1 RETURN n.v";
const ON_WORKER = `MATCH (n:Item) WHERE 'a' =~ 'a' OPTIONAL MATCH (n)-[r]->(m)
  RETURN labels(n), properties(n), valueType(n.f), r.w, m.k ORDER BY n.k, m.k, r.w`;
const TEXTS = [
  READ,
  ADD,
  ON_WORKER,
  "RETURN 'a' =~ 'a'",
  "CREATE (:Item {k: $k + 2, v: 0, f: 1.0, `$d`: date('2024-05-06'), `7`: [9007199254740993]})",
  "MERGE (n:Item {k: $k + 1}) ON CREATE SET n.v = 5 ON MATCH SET n:Seen REMOVE n.f",
  "MATCH (a:Item {k: 1}), (b:Item {k: $k}) MERGE (a)-[r:R]->(b) SET r.w = coalesce(r.w, 0) + 1",
  "MATCH (n:Item {k: $k}) DETACH DELETE n",
  // With the key 2, the attempt is abandoned after it has written.
  `MATCH (n:Item {k: $k}) SET n.v = n.v + 10
   WITH n UNWIND range(1, CASE $k WHEN 2 THEN 5000 ELSE 1 END) AS i RETURN sum(i)`,
];

let runner: InlineRunner;
let subject: QueryFixture;
/** Runs every statement in one host. */
let oracle: QueryFixture;
let moves = 0;
let workerRuns = 0;

async function reset(fixture: QueryFixture): Promise<void> {
  await fixture.rows("MATCH (n) DETACH DELETE n");
  await fixture.write(
    [1, 2].map((k) => ({ op: "put_node", id: `i${k}`, labels: ["Item"], properties: { k, v: 0 } })),
  );
}

/** A concurrent write that waits for no lock. */
const change = (fixture: QueryFixture, k: number): Promise<unknown> =>
  fixture.write([{ op: "increment_node", id: `i${k}`, property: "v", by: 100 }]);

beforeAll(async () => {
  oracle = await openQueryFixture();
  subject = await openQueryFixture({
    overrides: { defersBegin: true },
    inline: ({ path }) => {
      runner = new InlineRunner({
        path,
        committed: (at) => subject.storage.committed(at),
        readCache: byteBudget(2 ** 24),
        clock: { monotonicMs: () => 0, wallMs: () => 0 },
        timers: systemTimers,
      });
      return runner;
    },
  });
  const run = subject.host.run.bind(subject.host);
  subject.host.run = (id, statement, start) => {
    workerRuns += 1;
    if (start?.resumed !== undefined) moves += 1;
    return run(id, statement, structuredClone(start));
  };
  for (const fixture of [subject, oracle])
    await fixture.rows("CREATE CONSTRAINT FOR (n:Item) REQUIRE n.k IS UNIQUE");
  for (const text of TEXTS) await subject.rows(text, { k: 1 });
});

beforeEach(async () => {
  await reset(subject);
  moves = 0;
  workerRuns = 0;
});

afterAll(async () => {
  runner.close();
  await Promise.all([subject.close(), oracle.close()]);
});

it("runs a short transaction without a worker, with one barrier for each statement", async () => {
  const read = vi.spyOn(subject.replicator, "read");
  const transaction = await subject.queries.begin();
  for (const text of [ADD, READ])
    expect(await allRows(await transaction.run(text, { k: 1 }, FORMAT))).toEqual([[1]]);
  await transaction.commit();
  expect([workerRuns, read.mock.calls.length]).toEqual([0, 2]);
  read.mockRestore();
});

it("checks an unknown bookmark at BEGIN, and returns a known one from an empty transaction", async () => {
  const after = await (await subject.queries.begin()).commit();
  expect(after).toEqual(await subject.storage.getWALPosition());
  expect(await (await subject.queries.begin({ after })).commit()).toEqual(after);
  const ahead = { ...after, index: after.index + 1 } as Position;
  await expect(subject.queries.begin({ after: ahead })).rejects.toMatchObject({ code: "LAGGING" });
});

it.each([false, true])(
  "QU-37 detects a lost update after a move; file reopened: %s",
  async (reopens) => {
    const transaction = await subject.queries.begin();
    await allRows(await transaction.run(READ, { k: 1 }, FORMAT));
    await change(subject, 1);
    if (reopens) {
      runner.suspend();
      runner.resumeAfterRestore(subject.storage);
    }
    await transaction.run("RETURN 'a' =~ 'a'", {}, FORMAT);
    expect(moves).toBe(1);
    await expect(transaction.run(ADD, { k: 1 }, FORMAT)).rejects.toMatchObject({
      code: "Neo.TransientError.Transaction.Outdated",
    });
  },
);

it.each([
  ["many statements", 9, ""],
  ["large parameters", 5, "x".repeat(15_000)],
])("moves a transaction that keeps %s", async (_, count, p) => {
  const text = `RETURN size($p) + ${count}`;
  await subject.rows(text, { p });
  const transaction = await subject.queries.begin();
  for (let run = 1; run <= count; run += 1) {
    await transaction.run(text, { p }, FORMAT);
    expect(moves).toBe(run === count ? 1 : 0);
  }
  await transaction.rollback();
});

interface Step {
  readonly text: string;
  readonly k: number;
  readonly fetchesLate: boolean;
  /** The item that another client changes afterwards, if it is 1 or 2. */
  readonly changed: number;
}

async function transcript(fixture: QueryFixture, steps: readonly Step[]): Promise<unknown[]> {
  await reset(fixture);
  const seen: unknown[] = [];
  const late = [];
  const transaction = await fixture.queries.begin();
  try {
    for (const { text, k, fetchesLate, changed } of steps) {
      const result = await transaction.run(text, { k }, FORMAT);
      if (fetchesLate) late.push(result);
      else seen.push(await allRows(result));
      if (changed <= 2) await change(fixture, changed);
    }
    for (const result of late) seen.push(await allRows(result));
    await transaction.commit();
  } catch (error) {
    seen.push(Object(error).code ?? error);
  }
  return [...seen, await fixture.rows(ON_WORKER)];
}

it("QU-37 a transaction has the same results and errors wherever its statements run", async () => {
  const step = fc.record({
    text: fc.constantFrom(...TEXTS),
    k: fc.constantFrom(1, 2, 3),
    fetchesLate: fc.boolean(),
    changed: fc.noBias(fc.integer({ min: 1, max: 8 })),
  });
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 2, maxLength: 7 }), async (steps) => {
      expect(await transcript(subject, steps)).toEqual(await transcript(oracle, steps));
    }),
    { numRuns: 80 },
  );
  expect(moves).toBeGreaterThan(10);
});
