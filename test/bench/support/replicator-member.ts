/**
 * One member of a cluster or pair. Arguments: a built checkout, and a key of `KINDS`.
 * As in replicator-peer.go, each input line "WIDTH SECONDS SIZE" gets one line of JSON.
 */
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import type * as Library from "../../../pkg/api/index.ts";
import type * as Storage from "../../../pkg/api/storage.ts";
import { percentile } from "./report.ts";

/** Large values have fewer keys, so that the state has the same size. */
const STATE_BYTES = 100_000 * 256;
const KEY_BYTES = 8;

interface Member {
  readonly replicator: Library.Replicator;
  put(key: string, value: string): Promise<unknown>;
}

const [checkout = ".", kind] = process.argv.slice(2);
const load = (file: string) => import(pathToFileURL(resolve(checkout, "dist/lib", file)).href);
const library: typeof Library = await load("index.js");
const { config } = library.loadConfig({ env: process.env });

/** Like the peer, it takes no snapshots, keeps no digest and ignores request ids. */
async function openPlain(): Promise<Member> {
  const values = new Map<string, Uint8Array>();
  const start = { index: 0, term: 0 } as Library.Position;
  let position = start;
  const unsupported = (): never => {
    throw new Error("this state machine has no snapshots");
  };
  const replicator = library.createReplicator(config, {
    applyBatch: (entries) =>
      entries.flatMap((entry) => {
        position = { index: entry.index, term: entry.term };
        const data = library.decodeEntry(entry)?.data;
        if (data === undefined) return [];
        const key = Buffer.from(data.buffer, data.byteOffset, KEY_BYTES).toString("latin1");
        values.set(key, data.subarray(KEY_BYTES));
        return [{ index: entry.index, replayed: false, ok: true as const, value: null }];
      }),
    getWALPosition: () => position,
    durablePosition: () => start,
    flush: () => start,
    digest: () => ({ position, shards: new Array(1024).fill(0) }),
    snapshot: unsupported,
    restore: unsupported,
    close: () => {},
  });
  await replicator.start();
  return {
    replicator,
    put: (key, value) => replicator.apply({ type: 128, data: Buffer.from(key + value) }),
  };
}

async function openDefined(): Promise<Member> {
  const machine = library.defineStateMachine({
    initial: () => new Map<string, string>(),
    apply: (state, [key, value]: [string, string]) => void state.set(key, value),
  });
  const node = await library.openStateMachine(machine, config);
  return {
    replicator: node.replicator,
    put: (key, value) => node.apply([key, value]),
  };
}

async function openGraph(): Promise<Member> {
  const { openSqliteStorage, encodeOperations }: typeof Storage = await load("storage.js");
  const storage = await openSqliteStorage({
    path: resolve(config.dataDir, "graph.db"),
    threads: "worker",
  });
  const replicator = library.createReplicator(config, storage);
  await replicator.start();
  return {
    replicator,
    put: (id, value) =>
      replicator.apply(encodeOperations([{ op: "put_node", id, properties: { value } }])),
  };
}

const KINDS = { StateMachine: openPlain, defineStateMachine: openDefined, graph: openGraph };

/** A primary without a standby in sync would acknowledge writes alone. */
async function isReplicating({ replicator }: Member): Promise<boolean> {
  const { isLeader, mode, peers } = await replicator.health();
  return isLeader && (mode !== "ha_standby" || peers.some(({ role }) => role === "sync_standby"));
}

const member = await KINDS[kind as keyof typeof KINDS]();
let sent = 0;
for await (const line of createInterface({ input: process.stdin })) {
  const [width = 0, seconds = 0, size = 0] = line.split(" ").map(Number);
  const endMs = performance.now() + seconds * 1000;
  const value = "v".repeat(size - KEY_BYTES);
  const keys = Math.floor(STATE_BYTES / size);
  const times: number[] = [];
  const write = async (): Promise<void> => {
    for (let fromMs = performance.now(); fromMs < endMs; fromMs = performance.now()) {
      sent += 1;
      await member.put(String(sent % keys).padStart(KEY_BYTES, "0"), value);
      times.push(performance.now() - fromMs);
    }
  };
  await Promise.all(Array.from({ length: (await isReplicating(member)) ? width : 0 }, write));
  times.sort((a, b) => a - b);
  const response = { writes: times.length, p50: percentile(times, 50), p99: percentile(times, 99) };
  process.stdout.write(`${JSON.stringify(response)}\n`);
}
process.exit();
