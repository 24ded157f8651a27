import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { VirtualTime } from "../../../test/support/index.ts";
import { DEFAULT_LIMITS } from "../../replication/limits.ts";
import { type Entry, encodeLevel } from "../../replication/ports/index.ts";
import { silentLogger } from "../../runtime/index.ts";
import { runToCompletion, SLICE_STEPS } from "../apply/slices.ts";
import { encodeOperations } from "../graph/commands.ts";
import { encodeCreations } from "../graph/creation-batch.ts";
import type { Operation } from "../graph/graph.ts";
import type { GraphRules } from "../graph/graph-rules.ts";
import { readChanges } from "./applied-rows.ts";
import { withWriteConnection } from "./connection.ts";
import { graphModel } from "./graph/graph-model.ts";
import { openWriter, type SqliteWriter, type WriterOptions } from "./sqlite-writer.ts";

let folder: string;
let writer: SqliteWriter<GraphRules>;
const writers: SqliteWriter<GraphRules>[] = [];

function open(more: Partial<WriterOptions<GraphRules>> = {}): SqliteWriter<GraphRules> {
  const opened = openWriter({
    model: graphModel,
    path: path.join(folder, `graph-${writers.length}.db`),
    identity: { model: graphModel.name, clusterId: undefined, rememberedRequestsMax: 100 },
    timers: undefined,
    logger: silentLogger,
    sizeBytesMax: undefined,
    requestCheckpoint: undefined,
    ...more,
  });
  writers.push(opened);
  return opened;
}

beforeEach(() => {
  folder = mkdtempSync(path.join(tmpdir(), "apply-if-short-"));
  writer = open();
});
afterEach(async () => {
  for (const one of writers.splice(0)) await one.close();
  rmSync(folder, { recursive: true });
});

const puts = (count: number, from = 0): Operation[] =>
  Array.from({ length: count }, (_, n) => ({
    op: "put_node",
    id: `n${from + n}`,
    labels: ["L"],
    properties: { p: from + n },
  }));

function slicesOf(from: SqliteWriter<GraphRules>, entries: readonly Entry[]) {
  const slices = from.applyIfShort(entries);
  if (slices === undefined || Array.isArray(slices)) throw new Error("the batch is not sliced");
  return slices;
}

it("ST-78 a long batch is left unapplied, and short ones give the usual results", () => {
  const log = new Entries();
  const put = (count: number) => log.command(puts(count));
  const short = [put(3), log.other("noop"), put(1)];
  expect(writer.applyIfShort(short)).toMatchObject([
    { index: 1, ok: true },
    { index: 3, ok: true },
  ]);
  // Each command would be short enough by itself.
  const many = [put(5_001), put(5_001)];
  expect(writer.applyIfShort(many)).toBeUndefined();
  expect(writer.applied.index).toBe(3);
  expect(writer.applyBatch(many)).toMatchObject([{ index: 4 }, { index: 5 }]);
  const index = log.command([{ op: "create_index", label: "L", property: "p" }]);
  expect(writer.applyIfShort([index])).toBeUndefined();
  const digest = writer.digest();
  expect(digest.position.index).toBe(5);
});

it("ST-78 a full batch of small commands yields, because they may change large records", () => {
  const log = new Entries();
  const properties = { text: "x".repeat(32 * 1024) };
  const created = [log.command([{ op: "put_node", id: "a", properties }])];
  const batch = Array.from({ length: DEFAULT_LIMITS.applyBatchEntriesMax }, (_, n) =>
    log.command([
      n % 2 === 0
        ? { op: "patch_node", id: "a", properties: { n } }
        : { op: "delete_node", id: "b" },
    ]),
  );
  writer.applyBatch(created);
  const slices = slicesOf(writer, batch);
  let next: IteratorResult<void>;
  do {
    const before = writer.applied.index;
    next = slices.next();
    expect(writer.applied.index - before).toBeLessThanOrEqual(64);
  } while (!next.done);
  const oracle = open();
  oracle.applyBatch(created);
  expect(next.value).toEqual(batch.flatMap((entry) => oracle.applyBatch([entry])));
  expect(writer.digest()).toEqual(oracle.digest());
});

it("ST-78 a command with one large value is not short", () => {
  const log = new Entries();
  const put = (mib: number) =>
    log.command([{ op: "put_node", id: "a", properties: { p: "x".repeat(mib * 2 ** 20) } }]);
  expect(writer.applyIfShort([put(3)])).toMatchObject([{ ok: true }]);
  expect(writer.applyIfShort([put(4)])).toBeUndefined();
});

it("ST-78 a short batch that raises the format level is decoded at both levels", () => {
  const log = new Entries();
  // A tagged value needs level 2.
  const float = () => log.command([{ op: "put_node", id: "a", properties: { p: { $float: 1 } } }]);
  const [before, embedded, after] = [float(), float(), float()];
  const batch = [
    before,
    { ...embedded, kind: "level", payload: encodeLevel(2, embedded.payload) },
    after,
  ];
  const results = writer.applyIfShort(batch);
  expect(results).toMatchObject([{ ok: false }, { ok: true }, { ok: true }]);
  expect(results).toEqual(open().applyBatch(batch));
  expect(writer.format).toMatchObject({ level: 2 });
});

it("ST-78 a long batch that raises the format level leaves the level unchanged", () => {
  const entry = new Entries().command(puts(2_500));
  const level = { ...entry, kind: "level", payload: encodeLevel(2, entry.payload) };
  expect(writer.applyIfShort([level])).toBeUndefined();
  expect(writer.format).toMatchObject({ level: 1 });
});

it("ST-79 slicing does not change the results of applied, refused and duplicate commands", () => {
  const log = new Entries();
  const whole = open();
  const start: Entry[] = [
    { ...log.other("noop"), kind: "level", payload: encodeLevel(2) },
    log.command([
      { op: "create_schema", name: "u", type: "unique", label: "L", properties: ["p"] },
    ]),
  ];
  for (const one of [writer, whole]) one.applyBatch(start);
  const twice: Operation = { op: "put_node", id: "twice", labels: ["L"], properties: { p: 0 } };
  const first = log.command(
    [...puts(2_500), { op: "put_edge", id: "e", from: "n0", to: "n2499", type: "T" }],
    { RequestID: "first" },
  );
  const batch = [
    first,
    log.other("noop"),
    log.command([...puts(1_000, 5_000), twice]),
    log.command([{ op: "increment_node", id: "n1", property: "q", by: 1 }]),
    { ...first, index: log.other("noop").index },
  ];
  const results = runToCompletion(slicesOf(writer, batch));
  expect(results).toMatchObject([{ ok: true }, { ok: false }, { ok: true }, { replayed: true }]);
  expect(results).toEqual(whole.applyBatch(batch));
  expect(writer.digest()).toEqual(whole.digest());
  expect(writer.rules.counts).toEqual({ nodes: 2_500, edges: 1 });
});

it("ST-79 each slice changes few records, and no timer commits a partial command", async () => {
  const time = new VirtualTime();
  const timed = open({ timers: time });
  const log = new Entries();
  timed.applyBatch([log.command(puts(1))]);
  let nodes = 1;
  for (const _ of slicesOf(timed, [log.command(puts(3_000, 1))])) {
    expect(timed.rules.counts.nodes - nodes).toBeLessThanOrEqual(SLICE_STEPS);
    nodes = timed.rules.counts.nodes;
    if (nodes > 1) await time.advance(200);
    expect(timed.committed.index).toBeLessThan(2);
  }
  expect(nodes).toBe(3_001);
  await time.advance(200);
  expect(timed.committed.index).toBe(2);
});

it("ST-79 a full disk between slices rolls back the whole batch", () => {
  const small = open({ sizeBytesMax: 700 * 1024 });
  const log = new Entries();
  small.applyBatch([log.command(puts(1))]);
  const before = small.digest();
  let nodes = 0;
  expect(() => {
    for (const _ of slicesOf(small, [log.command(puts(9_000, 1))]))
      nodes = small.rules.counts.nodes;
  }).toThrow(expect.objectContaining({ code: "STORAGE_FULL" }));
  expect(nodes).toBeGreaterThan(SLICE_STEPS);
  expect(small.digest()).toEqual(before);
  expect(small.rules.counts.nodes).toBe(1);
});

it("ST-84 the effects of creation batches are stored in order, before or with their commit", async () => {
  const effectsOf = async (encode: typeof encodeOperations | typeof encodeCreations) => {
    const time = new VirtualTime();
    const file = path.join(folder, `${writers.length}.db`);
    const timed = open({ timers: time, path: file });
    const log = new Entries();
    timed.applyBatch([log.level(8)]);
    for (const [at, count] of [300, 300, 1, 5_000, 300].entries()) {
      const operations = puts(count, 10_000 * at).map((put) => ({ ...put, if: { exists: false } }));
      timed.applyBatch([log.plain(encode(operations) ?? encodeOperations(operations))]);
      await time.advance(5);
    }
    timed.commit();
    const changes = withWriteConnection(file, (connection) => readChanges(connection, 100, 0, 10));
    return changes.map(({ effects }) => JSON.stringify(effects));
  };
  const expected = await effectsOf(encodeOperations);
  expect(expected).toHaveLength(5);
  expect(await effectsOf(encodeCreations)).toEqual(expected);
});

it("ST-79 an operation that may touch many records cannot be sliced", () => {
  const detach: Operation = { op: "delete_node", id: "n0", detach: true };
  expect(writer.applyIfShort([new Entries().command([...puts(3_000), detach])])).toBeUndefined();
});

it("bulk batches share a commit, which follows the batch during which it became due", async () => {
  const time = new VirtualTime();
  const timed = open({ timers: time });
  const log = new Entries();
  const batch = (number: number) => slicesOf(timed, [log.command(puts(2_500, 2_500 * number))]);
  runToCompletion(batch(0));
  await time.advance(500);
  runToCompletion(batch(1));
  expect(timed.committed.index).toBe(0);
  for (const _ of batch(2)) {
    await time.advance(100);
    expect(timed.committed.index).toBe(0);
  }
  expect(timed.committed.index).toBe(3);
});

it("ST-79 a full disk between slices also rolls back the uncommitted batches before it", () => {
  const small = open({ sizeBytesMax: 700 * 1024, timers: new VirtualTime() });
  const log = new Entries();
  const empty = small.digest();
  const first = log.command(puts(1));
  const second = log.command(puts(9_000, 1));
  small.applyBatch([first]);
  const isFull = expect.objectContaining({ code: "STORAGE_FULL" });
  expect(() => runToCompletion(slicesOf(small, [second]))).toThrow(isFull);
  expect(small.digest()).toEqual(empty);
  expect(() => small.applyIfShort([second])).toThrow("rolled back to entry 0");
  expect(small.applyBatch([first])).toMatchObject([{ ok: true, replayed: false }]);
});
