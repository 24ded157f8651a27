import { mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { VirtualTime } from "../../../test/support/index.ts";
import { toLogIndex, toTerm } from "../../base/index.ts";
import { ReadLease, ReadLeaseGrantor } from "../../replication/driver/read-lease.ts";
import type { QueryOptions } from "../api/types.ts";
import { withConnection } from "../file/connection.ts";
import { Reader } from "../file/reader.ts";
import { ReaderPermit, type ReadPass } from "../node/reader-permit.ts";
import { LocalQueries } from "./local-queries.ts";
import type { NodeClient } from "./node-client.ts";

const position = (index: number) => ({ index: toLogIndex(index), term: toTerm(1) });

/** Queries of a file whose node has applied entry 5, and has passed one barrier. */
async function open({ isLeader = false } = {}) {
  const directory = mkdtempSync(path.join(tmpdir(), "queries-"));
  const file = path.join(directory, "db");
  const install = (value: string): void => {
    withConnection(`${file}.new`, (one) => one.exec(`CREATE TABLE t AS SELECT '${value}' AS v`));
    renameSync(`${file}.new`, file);
  };
  const time = new VirtualTime();
  const permit = new ReaderPermit();
  const grantor = new ReadLeaseGrantor({
    isReadable: () => isLeader,
    isLocallyReadable: () => true,
    view: () => ({ term: toTerm(1), commitIndex: toLogIndex(5), lastIndex: toLogIndex(5) }),
    applied: () => position(5),
  });
  const lease = new ReadLease(grantor.memory);
  const barrier = vi.fn(async (..._: unknown[]): Promise<ReadPass> => {
    const grant = isLeader ? grantor.grant() : undefined;
    permit.issue();
    const memory = { permit: permit.memory, lease: lease.memory };
    return { memory, lent: grant && { grant, leftMs: 20 } };
  });
  const client = { call: barrier } as unknown as NodeClient;
  const deps = { client, path: file, clock: time, timers: time };
  const queries = new LocalQueries({ ...deps, readLevel: "ONE" });
  const query = (options: QueryOptions = {}) => queries.query("SELECT v FROM t", [], options);
  /** Runs concurrent queries, and returns the number of their barriers. */
  const barriersOf = async (...reads: QueryOptions[]): Promise<number> => {
    barrier.mockClear();
    await Promise.all(reads.map(query));
    return barrier.mock.calls.length;
  };
  onTestFinished(() => {
    client.onRecall?.();
    rmSync(directory, { recursive: true });
  });
  install("old");
  permit.publishApplied(5);
  expect(await barriersOf({})).toBe(1);
  return { time, permit, lease, barrier, install, query, barriersOf };
}

it("a read at ONE needs a barrier until the node has applied its own last write", async () => {
  const { permit, lease, barriersOf } = await open();
  lease.publishAcknowledged(position(6));
  expect(await barriersOf({})).toBe(1);
  permit.publishApplied(6);
  expect(await barriersOf({})).toBe(0);
});

it.each<[QueryOptions, number]>([
  [{ level: "LOCAL_ONE" }, 0],
  [{ level: "LEADER" }, 1],
  [{ level: "QUORUM" }, 1],
  [{ maxLagEntries: 10 }, 1],
  [{ after: position(6) }, 1],
])("on a follower, a read with %j needs %i barriers", async (options, count) => {
  const { barriersOf } = await open();
  expect(await barriersOf(options)).toBe(count);
});

it("a read at LEADER needs no barrier until the lease expires", async () => {
  const { time, barriersOf } = await open({ isLeader: true });
  expect(await barriersOf({ level: "LEADER" })).toBe(0);
  await time.advance(20);
  expect(await barriersOf({ level: "LEADER" })).toBe(1);
});

it("equal reads share a barrier, unless they have a bookmark or a signal", async () => {
  const { barriersOf } = await open();
  const level = "QUORUM";
  expect(await barriersOf({ level }, { level })).toBe(1);
  expect(await barriersOf({ level }, { level, after: position(6) })).toBe(2);
  expect(await barriersOf({ level }, { level, signal: new AbortController().signal })).toBe(2);
});

it("repeats the barrier until it has a permit, and then reads the new file", async () => {
  const { permit, barrier, install, query } = await open();
  permit.release();
  barrier.mockImplementationOnce(async () => {
    install("new");
    return { memory: undefined, lent: undefined };
  });
  expect(await query()).toEqual([{ v: "new" }]);
});

it("keeps its connection while the permit is valid", async () => {
  const { barriersOf } = await open();
  const { mock } = vi.spyOn(Reader.prototype, "query");
  await barriersOf({}, { level: "QUORUM" });
  expect(mock.contexts.at(-1)).toBe(mock.contexts.at(-2));
});
