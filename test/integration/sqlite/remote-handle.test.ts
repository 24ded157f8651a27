/** The handle of a node that has its own thread, as it does with a libSQL listener. */

import { describe, expect, it, onTestFinished } from "vitest";
import { open, scratchDirectory } from "../../support/sqlite/cluster.ts";
import { openSharedNode } from "../../support/sqlite/shared-node.ts";

const db = await openSharedNode();
const INSERT = "INSERT INTO t VALUES (1)";
const DONE = { done: true, value: undefined };

describe("watch", () => {
  const watch: typeof db.watch = (options) => {
    const stream = db.watch(options);
    onTestFinished(async () => void (await stream.return?.()));
    return stream;
  };

  it("begins with a reset only if it has a read function", async () => {
    const plain = watch();
    const reading = watch({ read: ({ query }) => query("SELECT v FROM t") });
    await db.execute(INSERT);
    expect((await reading.next()).value).toMatchObject({ reason: "start", state: [{ v: 1 }] });
    await db.execute(INSERT);
    for (const stream of [plain, reading]) expect((await stream.next()).value.kind).toBe("command");
  });

  it("reports a reset without a read function", async () => {
    const { value } = await watch({ after: { index: 1_000_000, term: 1 } }).next();
    expect(value).toMatchObject({ kind: "reset", reason: "history", state: undefined });
  });

  it("rejects with the error of its read function", async () => {
    const stream = watch({ read: ({ query }) => query("SELECT * FROM missing") });
    await expect(stream.next()).rejects.toThrow("no such table");
  });

  it("ends at its signal after a reset", async () => {
    const controller = new AbortController();
    const stream = watch({ read: () => 0, signal: controller.signal });
    await stream.next();
    await db.execute(INSERT);
    controller.abort();
    expect(await stream.next()).toEqual(DONE);
  });

  it("does not run its read function after it has ended", async () => {
    const stream = watch({ read: () => expect.unreachable() });
    await db.health();
    const next = stream.next();
    // The request for the first event is sent in a microtask.
    await Promise.resolve();
    await stream.return?.();
    expect(await next).toEqual(DONE);
  });

  it("refuses a query after its read function has returned", async () => {
    const { value } = await watch({ read: (state) => state }).next();
    expect(() => value.state.query("SELECT 1")).toThrow("must be synchronous");
  });
});

it("a connection's read signal does not abort its writes", async () => {
  const [read, write] = [new AbortController(), new AbortController()];
  const connection = db.connect({ read: { signal: read.signal }, write: { signal: write.signal } });
  onTestFinished(() => connection.close());
  read.abort();
  await connection.execute(INSERT);
  write.abort();
  await expect(connection.execute(INSERT)).rejects.toThrow("aborted");
  expect(await db.query("SELECT v FROM t")).toEqual([{ v: 1 }]);
});

it("returns the result of a synchronous method of the replicator", async () => {
  const stream = db.watch({ read: () => 0 });
  const { value: event } = await stream.next();
  await stream.return?.();
  expect(db.replicator.timelineOf?.(event)).toBe(String(event.timeline));
});

it.each([
  ["its own thread", async () => db],
  [
    "the caller's thread",
    () => open({ dataDir: scratchDirectory(), migrations: ["CREATE TABLE t (v)"] }),
  ],
])("a node in %s binds the bytes that a buffer had at the call", async (_, opened) => {
  const node = await opened();
  const sql = "INSERT INTO t VALUES (?) RETURNING v";
  const buffer = Buffer.alloc(2_000);
  const twice = async (call: (params: Buffer[]) => Promise<{ rows: object[] }>) => {
    const calls = [1, 2].map((byte) => call([buffer.fill(byte)]));
    buffer.fill(0);
    const bytes = (await Promise.all(calls)).map(({ rows }) => Object.values(rows[0])[0][0]);
    expect.soft(bytes, String(call)).toEqual([1, 2]);
  };
  const connection = node.connect();
  onTestFinished(() => connection.close());
  await twice((params) => node.execute(sql, params));
  await twice((params) => connection.execute(sql, params));
  await twice(async (params) => ({
    rows: await node.query("SELECT ?", params, { after: { index: 1, term: 1 } }),
  }));
  let outer: Promise<unknown>;
  await node.transaction(async (tx) => {
    await twice((params) => tx.execute(sql, params));
    // These wait for the end of the transaction.
    outer = Promise.all([
      twice((params) => node.execute(sql, params)),
      twice(async (params) => (await node.batch([{ sql, params }]))[0]),
    ]);
  });
  await outer;
});
