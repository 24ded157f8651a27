import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NO_POSITION, type Position } from "../../../pkg/base/index.ts";
import type { Command } from "../../../pkg/replication/command.ts";
import type { SnapshotReader, StateMachine } from "../../../pkg/replication/ports/index.ts";
import { encodeOperations, openRegionStorage, type Storage } from "../../../pkg/storage/index.ts";
import { MemoryStorage } from "../../../pkg/storage/memory/memory-storage.ts";
import { CounterMachine, increment } from "../../support/counter-machine.ts";
import type { NodeTime } from "../../support/index.ts";
import type { Layout } from "./layout.ts";
import type { Writes } from "./ledger.ts";

export type Files = ReadonlyMap<string, Uint8Array>;

/** The state machine of one process. */
export interface Store {
  readonly storage: StateMachine;
  commandOf(write: string): Command;
  content(): Promise<Writes>;
  /** The files that the next process would find if this one ended now. */
  files(isPowerLost: boolean): Promise<Files>;
  dispose(): Promise<void>;
}

export async function bytesOf(snapshot: SnapshotReader): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of snapshot.chunks()) chunks.push(chunk);
  await snapshot.close();
  return Buffer.concat(chunks);
}

export async function* streamOf(bytes: Uint8Array): AsyncIterable<Uint8Array> {
  yield bytes;
}

const FILE = "graph.db";
const COUNTERS_FILE = "counters.json";
/** More than a run writes. The default allocates megabytes at each start. */
const REMEMBERED_REQUESTS = 1_000;

/** Each write creates one graph node. */
const graphAccess = (storage: Storage): Pick<Store, "storage" | "commandOf" | "content"> => ({
  storage,
  commandOf: (id) => encodeOperations([{ op: "put_node", id, labels: [], properties: {} }]),
  content: async () => {
    const { items } = await storage.findNodes({ limit: 1_000 }, NO_POSITION);
    return new Set(items.map(({ id }) => id));
  },
});

/** The in-memory graph with checkpoints, which costs a fraction of SQLite's CPU time. */
class CheckpointedStorage extends MemoryStorage {
  // Continuous backup recognizes the built-in store by these two members.
  readonly path: string = FILE;
  readonly committed: undefined = undefined;
  checkpoint: Promise<SnapshotReader> = this.snapshot();
  #durable: Position = this.getWALPosition();

  override durablePosition(): Position {
    return this.#durable.index === this.getWALPosition().index ? this.#durable : this.flush();
  }

  override flush(): Position {
    this.checkpoint = this.snapshot();
    this.#durable = this.getWALPosition();
    return this.#durable;
  }

  override async restore(chunks: AsyncIterable<Uint8Array>): Promise<Position> {
    await super.restore(chunks);
    return this.flush();
  }

  override async close(): Promise<void> {
    this.flush();
  }
}

/** An application's own state machine, which is durable only as far as it was flushed. */
class CheckpointedCounters extends CounterMachine {
  readonly commandRules = "none";
  checkpoint: CounterMachine["state"] = structuredClone(this.state);

  override durablePosition(): Position {
    return this.checkpoint.position;
  }

  override flush(): Position {
    this.checkpoint = structuredClone(this.state);
    return this.checkpoint.position;
  }

  override async restore(chunks: AsyncIterable<Uint8Array>): Promise<Position> {
    await super.restore(chunks);
    return this.flush();
  }
}

export function openMemoryStore({ hasOwnState }: Layout, files: Files): Promise<Store> {
  return hasOwnState ? openCounters(files) : openMemoryGraph(files);
}

/** Each write increments its own counter. */
async function openCounters(files: Files): Promise<Store> {
  const storage = new CheckpointedCounters();
  const stored = files.get(COUNTERS_FILE);
  if (stored !== undefined) await storage.restore(streamOf(stored));
  return {
    storage,
    commandOf: increment,
    content: async () => new Set(Object.keys(storage.state.counters)),
    files: async (isPowerLost) => {
      const state = isPowerLost ? storage.checkpoint : storage.state;
      return new Map([[COUNTERS_FILE, Buffer.from(JSON.stringify(state))]]);
    },
    dispose: async () => {},
  };
}

async function openMemoryGraph(files: Files): Promise<Store> {
  const storage = new CheckpointedStorage(REMEMBERED_REQUESTS);
  const stored = files.get(FILE);
  if (stored !== undefined) await storage.restore(streamOf(stored));
  return {
    ...graphAccess(storage),
    files: async (isPowerLost) => {
      const snapshot = await (isPowerLost ? storage.checkpoint : storage.snapshot());
      return new Map([[FILE, await bytesOf(snapshot)]]);
    },
    dispose: async () => {},
  };
}

/** Regions exist only in SQLite, which needs real files. They keep all commits in a power failure. */
export async function openRegionStore(
  files: Files,
  clusterId: string,
  clock: NodeTime,
  open = openRegionStorage,
): Promise<Store> {
  const folder = mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "accidents-"));
  for (const [name, bytes] of files) writeFileSync(join(folder, name), bytes);
  const storage = await open({
    path: join(folder, FILE),
    clusterId,
    clock,
    timers: clock,
    rememberedRequestsMax: REMEMBERED_REQUESTS,
  });
  return {
    ...graphAccess(storage),
    files: async () => {
      const names = [FILE, `${FILE}-wal`].filter((name) => existsSync(join(folder, name)));
      return new Map(names.map((name) => [name, readFileSync(join(folder, name))]));
    },
    dispose: async () => {
      await storage.close();
      rmSync(folder, { recursive: true });
    },
  };
}
