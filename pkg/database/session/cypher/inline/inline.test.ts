import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { openQueryFixture, type QueryFixture } from "../../../../../test/support/query-fixture.ts";
import { byteBudget, type LogIndex, type Position } from "../../../../base/index.ts";
import { systemTimers } from "../../../../runtime/node/index.ts";
import type { Operation } from "../../../../storage/index.ts";
import { InlineRunner } from "./inline-runner.ts";

const READ = "MATCH (n:Item {k: $k}) RETURN n.v";
const ADD = "MATCH (n:Item {k: $k}) SET n.v = n.v + 1 RETURN n.v";
/** Time stands still, so that a busy machine moves no statement to a worker. */
const clock = { monotonicMs: () => nowMs, wallMs: () => 0 };
let nowMs = 0;
let fixture: QueryFixture;
let runner: InlineRunner;
let barriers: Position[];
let onWorker: () => number;

beforeEach(async () => {
  barriers = [];
  fixture = await openQueryFixture({
    inline: (storage) => {
      const committed = async (at: Position): Promise<Position> => {
        barriers.push(at);
        return at;
      };
      const readCache = byteBudget(2 ** 24);
      runner = new InlineRunner({
        path: storage.path,
        committed,
        readCache,
        results: byteBudget(2 ** 24),
        clock,
        timers: systemTimers,
      });
      return runner;
    },
  });
  await fixture.rows("CREATE INDEX FOR (n:Item) ON (n.k)");
  await fixture.rows("UNWIND range(1, 3) AS k CREATE (:Item {k: k, v: 0})");
  const run = vi.spyOn(fixture.host, "run");
  const replay = vi.spyOn(fixture.host, "replay");
  onWorker = () => {
    const calls = [...run.mock.calls, ...replay.mock.calls].filter(
      ([, , start]) => start !== undefined,
    ).length;
    run.mockClear();
    replay.mockClear();
    return calls;
  };
});

afterEach(async () => {
  runner.close();
  await fixture.close();
});

it("runs a statement on a worker first, and on the calling thread from then on", async () => {
  for (const expected of [2, 0, 0]) {
    const [[written]] = (await fixture.rows(ADD, { k: 1 })) as [[number]];
    expect(await fixture.rows(READ, { k: 1 })).toEqual([[written]]);
    expect(onWorker()).toBe(expected);
  }
  expect(await fixture.rows(READ, { k: 1 })).toEqual([[3]]);
});

it("moves a large row to a worker, where it counts against the memory budget", async () => {
  const text = "x".repeat(200_000);
  await fixture.rows("MATCH (n:Item {k: 2}) SET n.v = $text", { text });
  await fixture.rows(READ, { k: 1 });
  onWorker();
  expect(await fixture.rows(READ, { k: 1 })).toEqual([[0]]);
  expect(onWorker()).toBe(0);
  expect(await fixture.rows(READ, { k: 2 })).toEqual([[text]]);
  expect(onWorker()).toBe(1);
});

it.each([
  ["a regular expression", "RETURN 'a' =~ 'a'", {}, {}],
  ["a procedure", "CALL db.labels()", {}, {}],
  ["a long text", `RETURN '${"x".repeat(2_000)}'`, {}, {}],
  ["a long parameter", "RETURN size($p)", { p: "x".repeat(20_000) }, {}],
  ["a parameter of many items", "RETURN size($p)", { p: Array(2_000).fill(0) }, {}],
  ["serializable isolation", "RETURN 1", {}, { serializable: true }],
])("keeps %s on a worker", async (_, text, parameters, options) => {
  for (let run = 0; run < 3; run += 1) await fixture.rows(text, parameters, options);
  expect(onWorker()).toBe(3);
});

it("restarts a long execution on a worker without side effects, and tries again later", async () => {
  const text = "UNWIND range(1, $n) AS i WITH sum(i) AS s CREATE (:Sum {s: s}) RETURN s";
  await fixture.rows(text, { n: 1 });
  onWorker();
  expect(await fixture.rows(text, { n: 20_000 })).toEqual([[200_010_000]]);
  expect(onWorker()).toBe(1);
  for (let run = 0; run < 10; run += 1) await fixture.rows(text, { n: 1 });
  expect(onWorker()).toBe(8);
  expect(await fixture.rows("MATCH (s:Sum) RETURN count(s)")).toEqual([[12]]);
});

it("repeated reads follow every write, from the cache as from the store", async () => {
  const friends = "MATCH (:Item {k: 1})-->(f) RETURN f.v ORDER BY f.k";
  const link = "MATCH (a:Item {k: 1}) CREATE (a)-[:R]->(:Item {k: $k, v: 0})";
  const values: number[] = [];
  for (let k = 10; k < 30; k += 1) {
    await fixture.rows(link, { k });
    values.push(0);
    await fixture.rows(ADD, { k: 10 + (k % values.length) });
    values[k % values.length]! += 1;
    onWorker();
    for (let run = 0; run < 5; run += 1)
      expect((await fixture.rows(friends)).flat()).toEqual(values);
  }
  expect(onWorker()).toBe(0);
});

it("reports errors and access modes as a worker does", async () => {
  await fixture.rows("RETURN 1 / $d", { d: 1 });
  await expect(fixture.rows("RETURN 1 / $d", { d: 0 })).rejects.toMatchObject({
    code: "Neo.ClientError.Statement.ArithmeticError",
  });
  await fixture.rows(ADD, { k: 1 });
  await expect(fixture.rows(ADD, { k: 1 }, { readOnly: true })).rejects.toThrow("may only read");
});

it("retries conflicting writes on the calling thread, and returns the committed rows", async () => {
  await fixture.rows(ADD, { k: 1 });
  onWorker();
  const results = await Promise.all(Array.from({ length: 8 }, () => fixture.rows(ADD, { k: 1 })));
  expect(results.flat(2).sort()).toEqual([2, 3, 4, 5, 6, 7, 8, 9]);
  expect(onWorker()).toBe(0);
});

it("moves a retry to a worker if it cannot run on the calling thread", async () => {
  await fixture.rows(ADD, { k: 1 });
  onWorker();
  fixture.refuseIf(() => {
    fixture.refuseIf(() => false);
    runner.suspend();
    return true;
  });
  expect(await fixture.rows(ADD, { k: 1 })).toEqual([[2]]);
  expect(onWorker()).toBe(1);
});

it("ends an inline write that waits for a lock at its timeout", async () => {
  await fixture.rows(ADD, { k: 1 });
  const holder = await fixture.queries.begin();
  await holder.run(ADD, { k: 1 }, { kind: "json", jsonFormat: "readable" });
  await expect(fixture.rows(ADD, { k: 1 }, { openMsMax: 50 })).rejects.toThrow("took longer");
  await holder.rollback();
  expect(await fixture.rows(READ, { k: 1 })).toEqual([[1]]);
});

it("lets the event loop turn during a series of reads", async () => {
  await fixture.rows(READ, { k: 1 });
  await fixture.rows(READ, { k: 1 });
  const ticking = vi.spyOn(clock, "monotonicMs").mockImplementation(() => ++nowMs);
  let hasTurned = false;
  systemTimers.soon(() => {
    hasTurned = true;
  });
  for (let run = 0; run < 20; run += 1) await fixture.rows(READ, { k: 1 });
  ticking.mockRestore();
  expect(hasTurned).toBe(true);
});

describe("a snapshot that lacks acknowledged entries", () => {
  const patch = (id: string, properties: Record<string, number>): Operation[] => [
    { op: "patch_node", id, properties },
  ];

  /** Reads the item 1 at a position beyond the store's. @returns whether it needed a barrier */
  async function needsBarrier(entries: (readonly Operation[] | undefined)[]): Promise<boolean> {
    for (let run = 0; run < 2; run += 1) await fixture.rows(READ, { k: 1 });
    let position = await fixture.storage.getWALPosition();
    for (const operations of entries) {
      position = { index: (position.index + 1) as LogIndex, term: position.term };
      if (operations !== undefined) runner.commits.record(operations, position);
    }
    const required = position;
    vi.spyOn(fixture.replicator, "read").mockResolvedValueOnce(required);
    vi.spyOn(fixture.storage, "committed").mockResolvedValue(required);
    barriers.length = 0;
    await fixture.rows(READ, { k: 1 });
    return barriers.length > 0;
  }

  it("is used if they changed only other nodes", async () => {
    expect(await needsBarrier([patch("a", { v: 1 }), patch("b", { k: 2 })])).toBe(false);
  });

  it("is given up once reads have spent the cost of a barrier on it", async () => {
    expect(await needsBarrier([patch("a", { v: 1 })])).toBe(false);
    const { index, term } = await fixture.storage.getWALPosition();
    vi.spyOn(fixture.replicator, "read").mockResolvedValue({
      index: (index + 1) as LogIndex,
      term,
    });
    const ticking = vi.spyOn(clock, "monotonicMs").mockImplementation(() => (nowMs += 0.05));
    const counts = [];
    for (let run = 0; run < 8; run += 1) {
      await fixture.rows(READ, { k: 1 });
      counts.push(barriers.length);
    }
    ticking.mockRestore();
    expect(counts.slice(0, 2)).toEqual([0, 0]);
    expect(counts.at(-1)).toBeGreaterThan(0);
  });

  it("is not used if one changed a node that was read", async () => {
    const [[id]] = (await fixture.rows("MATCH (n {k: 1}) RETURN elementId(n)")) as [[string]];
    expect(await needsBarrier([patch(id, { v: 1 }), patch("a", { v: 1 })])).toBe(true);
  });

  it("is not used if one may have added a match", async () => {
    expect(await needsBarrier([patch("a", { k: 1 })])).toBe(true);
  });

  it.each([0, 1])("is not used if entry %i is not a commit of this node", async (unknown) => {
    const entries = [0, 1].map((at) => (at === unknown ? undefined : patch("a", { v: 1 })));
    expect(await needsBarrier(entries)).toBe(true);
  });
});
