import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { pathToFileURL } from "node:url";
import Database from "better-sqlite3";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import type { Storage } from "../../../pkg/api/storage.ts";
import { NO_POSITION, parseRegionId, type RegionId, toLogIndex } from "../../../pkg/base/index.ts";
import type { Entry } from "../../../pkg/replication/ports/index.ts";
import { systemTimers } from "../../../pkg/runtime/node/index.ts";
import {
  connectStateMachine,
  type WriterPortSource,
} from "../../../pkg/state-machine/state-machine-port.ts";
import { encodeRegionOperation } from "../../../pkg/storage/crdt/codec/region-commands.ts";
import { encodeUserCommand } from "../../../pkg/storage/index.ts";
import type { WorkerStorage } from "../../../pkg/storage/threads/worker-storage.ts";
import { Entries } from "../../contract/entries.ts";
import { stateMachineContract } from "../../contract/state-machine-contract.ts";
import { GRAPH_SAMPLES, storageContract } from "../../contract/storage-contract.ts";
import { bundleUrl } from "../../harness/nornicd.ts";

type StorageRoom = typeof import("../../../pkg/api/storage.ts");

let storagePackage: StorageRoom;
let folder: string;
let made = 0;

beforeAll(async () => {
  // Workers start from JavaScript files, so these tests need a build.
  storagePackage = await import(bundleUrl("storage"));
  folder = mkdtempSync(join(tmpdir(), "storage-worker-"));
});

afterAll(() => rmSync(folder, { recursive: true }));

function newPath(): string {
  made += 1;
  return join(folder, String(made), "graph.db");
}

const open = () => openWith(storagePackage.openSqliteStorage);
const openRegion = () => openWith(storagePackage.openRegionStorage);

interface Settings {
  readonly path: string;
  readonly threads: "worker";
  readonly timers: typeof systemTimers;
}

async function openWith<S extends Storage>(openStorage: (settings: Settings) => Promise<S>) {
  const path = newPath();
  const openOne = () => openStorage({ path, threads: "worker", timers: systemTimers });
  let machine = await openOne();
  return {
    machine,
    reopen: async () => {
      await machine.close();
      machine = await openOne();
      return machine;
    },
    destroy: async () => machine.close(),
  };
}

describe.each([
  ["sqlite", () => open()],
  ["a region's", () => openRegion()],
])("storage contract: %s in threads", (_name, openIt) => {
  test.each(storageContract(openIt).map((one) => [one.title, one] as const))("%s", (_title, one) =>
    one.run(),
  );
});

describe("state machine contract: a writer that shares its thread, and migrates for a restore", () => {
  const openShared = async (settings: Settings) => {
    const writerProgram = pathToFileURL(join(folder, `writer-${made}.mjs`));
    writeFileSync(
      writerProgram,
      `import { workerData } from "node:worker_threads";
       import { serveSharedWriter } from "${bundleUrl("own-shared-writer")}";
       serveSharedWriter(workerData, (machine, setup, port) => port.postMessage("shared"));`,
    );
    const storage = await storagePackage.openSqliteStorage({ ...settings, writerProgram });
    await once(storage.lodge!(null)!, "message");
    return storage;
  };
  const cases = stateMachineContract(() => openWith(openShared), GRAPH_SAMPLES);
  test.each(cases.map((one) => [one.title, one] as const))("%s", (_title, one) => one.run());
});

test("a region store on worker threads exports changes, lists conflicts, reopens and snapshots like an in-process one", async () => {
  const [eu, us] = (["eu", "us"] as const).map((name) => parseRegionId(name) as RegionId) as [
    RegionId,
    RegionId,
  ];
  const settings = { self: eu, others: [us], strategy: "manual", driftMsMax: 1_000 } as const;
  const single = await storagePackage.openRegionStorage({ path: newPath(), timers: systemTimers });
  const threads = await openRegion();
  const copy = await openRegion();
  const log = new Entries();
  const theirs = JSON.stringify({
    origin: us,
    seq: 1,
    clock: [1, 0],
    seen: [],
    things: [{ key: "n:a", life: true, fresh: true, put: [["x", "us"]] }],
    closed: [],
  });
  const contains = new Map([[us, 1]]);
  const receive = { op: "receive", from: us, upTo: 1, contains, texts: [theirs] } as const;
  const entries = [
    log.plain(encodeRegionOperation({ op: "settle", settings })),
    log.command([{ op: "put_node", id: "a", properties: { x: "eu" } }]),
    log.plain(encodeRegionOperation(receive)),
    log.command([{ op: "put_node", id: "b" }]),
  ];
  const shown = async (storage: typeof single | typeof threads.machine) => {
    const { conflicts } = await storage.conflicts("", 10);
    const id = conflicts[0]?.id as string;
    return {
      facts: await storage.regions.facts(),
      changes: await storage.regions.changes(eu, 0, { countMax: 10, charsMax: 10_000 }),
      conflicts,
      conflict: await storage.conflict(id),
      ended: await storage.endedConflicts("", 10),
      node: await storage.getNode("a", await storage.getWALPosition()),
      digest: await storage.digest(),
      recomputed: await storage.recomputeDigest(),
    };
  };
  await single.applyBatch(entries);
  await threads.machine.applyBatch(entries);
  const expected = await shown(single);
  expect(expected).toMatchObject({ conflicts: [{ key: "n:a" }], changes: { firstSeq: 1 } });
  expect(expected.changes.texts).toHaveLength(2);
  expect(await shown(threads.machine)).toEqual(expected);
  const snapshot = await threads.machine.snapshot();
  await copy.machine.restore(snapshot.chunks());
  await snapshot.close();
  // The buffer of conflict events is not stored, so it starts after the changes that the store has.
  const conflictBuffer = {
    lastIndex: 0,
    since: new Map([
      [eu, 2],
      [us, 1],
    ]),
  };
  const stored = { ...expected, facts: { ...expected.facts, conflictBuffer } };
  expect(await shown(copy.machine)).toEqual(stored);
  expect(await shown(await threads.reopen())).toEqual(stored);
  await single.close();
  await threads.destroy();
  await copy.destroy();
});

test("a state machine client on another thread behaves like the storage itself", async () => {
  const { machine: storage, destroy } = await open();
  const source = storage as typeof storage & WriterPortSource;
  const remote = connectStateMachine(source.writerPort());
  const log = new Entries();
  await remote.applyBatch([log.command([{ op: "put_node", id: "a" }]), log.other("marker")]);
  const position = await remote.getWALPosition();
  expect(position.index).toBe(2);
  expect((await storage.getNode("a", position))?.version).toBe(1);
  const snapshot = await remote.snapshot();
  expect(await storage.restore(snapshot.chunks())).toEqual(position);
  await snapshot.close();
  await remote.close();
  expect((await storage.digest()).position).toEqual(position);
  await destroy();
});

test("an unusable file fails the start with the cause", async () => {
  const path = newPath();
  const first = await storagePackage.openSqliteStorage({
    path,
    threads: "worker",
    clusterId: "one",
  });
  await first.close();
  await expect(
    storagePackage.openSqliteStorage({ path, threads: "worker", clusterId: "two" }),
  ).rejects.toMatchObject({ code: "STORAGE_FAILED", message: expect.stringContaining('"one"') });
});

test("a long scan blocks neither writes nor point reads", async () => {
  const { machine: storage, destroy } = await open();
  const log = new Entries();
  for (let batch = 0; batch < 40; batch += 1) {
    const nodes = Array.from({ length: 1_000 }, (_, i) => ({
      op: "put_node" as const,
      id: `n${batch}-${i}`,
      properties: { i },
    }));
    await storage.applyBatch([log.command(nodes)]);
  }
  const position = await storage.getWALPosition();
  const order: string[] = [];
  const scan = storage
    .findNodes({ where: [{ property: "i", value: -1 }], limit: 1 }, position)
    .then(() => order.push("scan"));
  await storage.applyBatch([log.command([{ op: "put_node", id: "late" }])]);
  order.push("write");
  await storage.getNode("n0-0", position);
  order.push("read");
  await scan;
  expect(order).toEqual(["write", "read", "scan"]);
  expect((await storage.changes(toLogIndex(40), 10)).length).toBe(1);
  await destroy();
});

test("ST-33 when a thread dies, every call fails and the owner is notified (FC-191)", async () => {
  const failed = Promise.withResolvers<Error>();
  const storage = await storagePackage.openSqliteStorage({
    path: newPath(),
    threads: "worker",
    onFailure: failed.resolve,
  });
  const source = storage as typeof storage & WriterPortSource;
  const remote = connectStateMachine(source.writerPort());
  await remote.getWALPosition();
  // A one-way call without a handler simulates a bug that crashes the thread.
  source.writerPort().postMessage({ method: "missing", args: [] });
  // In-flight calls may still succeed; after the first failure, every call fails.
  let refused: unknown;
  for (let tries = 0; refused === undefined && tries < 10_000; tries += 1) {
    refused = await Promise.resolve(remote.flush()).then(
      () => undefined,
      (error: unknown) => error,
    );
  }
  expect(refused).toMatchObject({ code: "STORAGE_FAILED" });
  await expect(remote.flush()).rejects.toMatchObject({ code: "STORAGE_FAILED" });
  await expect(async () => storage.flush()).rejects.toMatchObject({ code: "STORAGE_FAILED" });
  expect((await failed.promise).message).toContain("writer");
  await storage.close();
});

const packageUrl = bundleUrl("storage");

/** Starts a process that keeps the file open until it is killed. */
async function openElsewhere(path: string): Promise<ChildProcess> {
  const program = `
    const { openSqliteStorage } = await import(${JSON.stringify(packageUrl)});
    await openSqliteStorage({ path: ${JSON.stringify(path)}, threads: "single" });
    process.stdout.write("open");
    setInterval(() => {}, 1_000);`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", program], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  await Promise.race([
    once(child.stdout as NodeJS.ReadableStream, "data"),
    once(child, "exit").then(() => Promise.reject(new Error("the process ended early"))),
  ]);
  return child;
}

describe("ST-34 the file lock is exclusive across processes", () => {
  test.each(["single", "worker"] as const)(
    "ST-34 %s is refused with the pid of the process that holds the lock, and opens once that process is killed (FC-041)",
    async (threads) => {
      const path = newPath();
      mkdirSync(dirname(path), { recursive: true });
      const child = await openElsewhere(path);
      const exited = once(child, "exit");
      try {
        const before = readdirSync(dirname(path));
        await expect(storagePackage.openSqliteStorage({ path, threads })).rejects.toMatchObject({
          code: "STORAGE_FAILED",
          message: expect.stringContaining(`pid ${child.pid}`),
        });
        expect(readdirSync(dirname(path))).toEqual(before);
      } finally {
        child.kill("SIGKILL");
        await exited;
      }
      await (await storagePackage.openSqliteStorage({ path, threads })).close();
      expect(readdirSync(dirname(path))).toEqual(["graph.db", "graph.db.lock.kernel"]);
    },
  );

  test("ST-34 threads that fail to start release the file lock (FC-041)", async () => {
    const path = newPath();
    const openFor = (clusterId: string) =>
      storagePackage.openSqliteStorage({ path, threads: "worker", clusterId });
    await (await openFor("one")).close();
    await expect(openFor("two")).rejects.toMatchObject({ code: "STORAGE_FAILED" });
    const storage = await openFor("one");
    await expect(openFor("one")).rejects.toThrow(`pid ${process.pid}`);
    await storage.close();
  });
});

test("ST-22 both digests of a verification have one position, whatever is written meanwhile", async () => {
  const { machine } = await open();
  const log = new Entries();
  const expected = new Map<number, unknown>([[0, await machine.digest()]]);
  const scan = () => (machine as unknown as WorkerStorage).digestsOfSnapshot();
  const scans = [Promise.resolve(await scan())];
  for (let index = 1; index <= 20; index += 1) {
    scans.push(scan());
    await machine.applyBatch([log.command([{ op: "put_node", id: `n${index}` }])]);
    expected.set(index, await machine.digest());
  }
  for (const digests of await Promise.all(scans)) {
    const digest = expected.get(digests[0].position.index);
    expect(digests).toEqual([digest, digest]);
  }
  await machine.close();
});

test("a poll reads the users in the calling thread only after a change or a restore", async () => {
  const storage = (await open()).machine as unknown as WorkerStorage;
  const log = new Entries();
  const commit = async (entry: Entry) => {
    await storage.applyBatch([entry]);
    await storage.committed(entry);
  };
  const create = (name: string) => {
    const flags = { roles: [], changeRequired: false, suspended: false };
    const user = { name, verifier: "v", generation: "g", mockKey: "k", ...flags };
    return commit(log.plain(encodeUserCommand([{ op: "create", onConflict: "fail", ...user }])));
  };
  const transaction = vi.spyOn(Database.prototype, "transaction");
  onTestFinished(() => transaction.mockRestore());
  const poll = async () => {
    transaction.mockClear();
    const names = (await storage.users(NO_POSITION)).map(({ name }) => name);
    return { names, reads: transaction.mock.calls.length };
  };
  await commit(log.level(9));
  expect(await poll()).toEqual({ names: [], reads: 1 });
  await commit(log.command([{ op: "put_node", id: "a" }]));
  expect(await poll()).toEqual({ names: [], reads: 0 });
  await create("ann");
  expect(await poll()).toEqual({ names: ["ann"], reads: 1 });
  const snapshot = await storage.snapshot();
  const chunks = await Readable.from(snapshot.chunks()).toArray();
  await snapshot.close();
  await create("bob");
  expect(await poll()).toEqual({ names: ["ann", "bob"], reads: 1 });
  await storage.restore(Readable.from(chunks));
  expect(await poll()).toEqual({ names: ["ann"], reads: 1 });
  expect(await poll()).toEqual({ names: ["ann"], reads: 0 });
  await storage.close();
  expect(readdirSync(dirname(storage.path)).filter((name) => /-(wal|shm)$/.test(name))).toEqual([]);
});
