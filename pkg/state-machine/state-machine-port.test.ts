import { MessageChannel } from "node:worker_threads";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { Entries } from "../../test/contract/entries.ts";
import { NO_POSITION } from "../base/index.ts";
import type { StateMachine } from "../replication/ports/index.ts";
import { createMemoryStorage, type MemoryStorage } from "../storage/memory/memory-storage.ts";
import { packEntries, unpackEntries } from "./packed-entries.ts";
import { connectStateMachine, serveStateMachine } from "./state-machine-port.ts";

let storage: MemoryStorage;
let remote: StateMachine;
let channel: MessageChannel;

beforeEach(() => {
  storage = createMemoryStorage();
  channel = new MessageChannel();
  serveStateMachine(channel.port1, storage);
  remote = connectStateMachine(channel.port2);
});
afterEach(async () => {
  await remote.close();
  channel.port1.close();
});

const put = (log: Entries, id: string) => log.command([{ op: "put_node", id }]);

async function* broken(chunk: Uint8Array): AsyncIterable<Uint8Array> {
  yield chunk;
  throw new Error("the link broke");
}

describe("a state machine behind a port", () => {
  test("entries arrive unchanged, whatever their kind, term and length", () => {
    const log = new Entries(41);
    const entries = [put(log, "a"), log.other("noop"), log.bytes("{}"), log.other("marker")];
    entries.push(put(log, "b"), put(log, "c"), { ...put(log, "d"), term: 9 });
    expect(
      unpackEntries(packEntries(entries)).map((e) => ({ ...e, payload: [...e.payload] })),
    ).toEqual(entries.map((e) => ({ ...e, payload: [...e.payload] })));
    expect(unpackEntries(packEntries([]))).toEqual([]);
  });

  test("results, positions and digests are those of the storage", async () => {
    const log = new Entries();
    const results = await remote.applyBatch([
      put(log, "a"),
      log.other("config"),
      log.command([{ op: "delete_node", id: "zz" }]),
    ]);
    expect(results.map((r) => (r.ok ? r.index : r.code))).toEqual([1, "NOT_FOUND"]);
    expect(await remote.getWALPosition()).toEqual(storage.getWALPosition());
    expect(await remote.digest()).toEqual(storage.digest());
    expect(await remote.flush()).toEqual(NO_POSITION);
    expect(await remote.durablePosition()).toEqual(NO_POSITION);
  });

  test("ST-15 a snapshot and restore through the port preserve the state", async () => {
    const log = new Entries();
    await remote.applyBatch([put(log, "a"), put(log, "b")]);
    const digest = await remote.digest();
    const snapshot = await remote.snapshot();
    await remote.applyBatch([put(log, "c")]);
    expect(await remote.restore(snapshot.chunks())).toEqual(digest.position);
    await snapshot.close();
    expect(await remote.digest()).toEqual(digest);
  });

  test("ST-16 refuses a truncated or invalid snapshot with the reason, and keeps the state", async () => {
    await remote.applyBatch([put(new Entries(), "a")]);
    const digest = storage.digest();
    await expect(remote.restore(broken(new Uint8Array(9)))).rejects.toThrow("the link broke");
    async function* nonsense() {
      yield new Uint8Array(9);
    }
    await expect(remote.restore(nonsense())).rejects.toMatchObject({ code: "SNAPSHOT_INVALID" });
    expect(storage.digest()).toEqual(digest);
  });

  test("ST-20 ST-33 errors keep their code, and calls fail once the other end has closed", async () => {
    await storage.close();
    await expect(remote.applyBatch([put(new Entries(), "a")])).rejects.toMatchObject({
      code: "CLOSED",
    });
    channel.port1.close();
    await expect(remote.flush()).rejects.toMatchObject({ code: "STORAGE_FAILED" });
    await expect(remote.digest()).rejects.toMatchObject({ code: "STORAGE_FAILED" });
    await remote.close();
  });
});
