import { createReadStream, statSync } from "node:fs";
import type { Position } from "../../base/index.js";
import { fileCheck } from "../../replication/ports/content.js";
import type {
  ComparableContent,
  ContentCheck,
  ContentQuery,
  ContentResults,
  Digest,
  SnapshotReader,
} from "../../replication/ports/index.js";
import { systemRandom } from "../../runtime/node/random.js";
import { removeDatabase, temporaryFile } from "../files.js";
import { closedError, startSqliteThread, type Thread } from "../thread.js";
import type { Slice } from "./checksums.js";

const CHUNK_BYTES = 1024 * 1024;

type Calls = Thread<"scan">["calls"];

export interface ScansDeps {
  readonly file: string;
  readonly program: URL;
  /** Defined while the file is being replaced, and must not be opened. */
  replacing(): Promise<void> | undefined;
}

/**
 * Reads of the whole database. Verification keeps one thread. Every other scan gets its own, because
 * apply pauses until `fix` returns.
 */
export class Scans implements ComparableContent {
  /** True from a write by another program until the next full comparison or restore. */
  isSuspect = false;
  readonly #deps: ScansDeps;
  readonly #threads = new Set<Thread<"scan">>();
  #verifier: Calls | undefined;
  #wasSuspectAtPin = false;
  #isClosed = false;

  constructor(deps: ScansDeps) {
    this.#deps = deps;
  }

  async fix(): Promise<Position> {
    this.#verifier ??= this.#start().calls;
    this.#wasSuspectAtPin = this.isSuspect;
    return this.#pin(this.#verifier);
  }

  async inspect<Kind extends keyof ContentResults>(
    query: ContentQuery & { readonly kind: Kind },
  ): Promise<ContentResults[Kind]> {
    return (await this.#inspect(query)) as ContentResults[Kind];
  }

  async release(): Promise<void> {
    await this.#verifier?.call("release", []);
  }

  repair(): never {
    throw new Error("a SQLite replica is repaired with a snapshot");
  }

  check(): Promise<ContentCheck> {
    return this.inThread(async (calls) => {
      const position = await this.#pin(calls);
      const corruption = await calls.call("findCorruption", []);
      const other = corruption === undefined ? [] : [`${this.#deps.file}: ${corruption}`];
      return fileCheck(position, 0, other);
    });
  }

  digest(): Promise<Digest> {
    return this.inThread(async (calls) => {
      const position = await this.#pin(calls);
      return { position, shards: (await calls.call("checksums", [undefined])).sums };
    });
  }

  snapshot(): Promise<SnapshotReader> {
    return snapshotOfCopy(this.#deps.file, (copy) =>
      this.inThread(async (calls) => {
        const position = await this.#pin(calls);
        await calls.call("copy", [copy]);
        return position;
      }),
    );
  }

  async inThread<T>(job: (calls: Calls) => Promise<T>): Promise<T> {
    const thread = this.#start();
    try {
      return await job(thread.calls);
    } finally {
      await thread.stop();
      this.#threads.delete(thread);
    }
  }

  /** Fails the running scans and closes their connections. */
  async interrupt(): Promise<void> {
    this.#verifier = undefined;
    const threads = [...this.#threads];
    await Promise.all(threads.map((thread) => thread.stop()));
    for (const thread of threads) this.#threads.delete(thread);
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.interrupt();
  }

  async #inspect(query: ContentQuery): Promise<ContentResults["sums" | "sample"]> {
    if (this.#verifier === undefined) throw new Error("no content is pinned");
    if (query.kind === "sums") {
      const sums = await this.#verifier.call("checksums", [undefined]);
      this.isSuspect &&= !this.#wasSuspectAtPin;
      return sums;
    }
    if (query.kind !== "sample")
      throw new Error("a SQLite replica is compared by table, not by key");
    const { sums } = await this.#verifier.call("checksums", [toSlices(query.shards)]);
    const checksum = sums.reduce((total, sum) => (total + sum) % 2 ** 48);
    // A sample that matches no other makes the leader compare everything.
    const count = this.isSuspect ? 1 + Buffer.from(systemRandom.bytes(4)).readUInt32BE() : 0;
    return [{ shard: 0, count, keys: [0], prefixHashes: [0], checksums: [checksum] }];
  }

  #start(): Thread<"scan"> {
    if (this.#isClosed) throw closedError();
    const thread = startSqliteThread(this.#deps.program, "scan");
    this.#threads.add(thread);
    return thread;
  }

  async #pin(calls: Calls): Promise<Position> {
    await this.#deps.replacing();
    return calls.call("pin", [this.#deps.file]);
  }
}

/** Streams a temporary copy of the database, which `copyTo` writes. */
export async function snapshotOfCopy(
  database: string,
  copyTo: (copy: string) => Promise<Position>,
): Promise<SnapshotReader> {
  const copy = temporaryFile(database);
  try {
    return {
      position: await copyTo(copy),
      sizeBytes: statSync(copy).size,
      chunks: async function* () {
        yield* createReadStream(copy, { highWaterMark: CHUNK_BYTES });
      },
      close: () => removeDatabase(copy),
    };
  } catch (error) {
    await removeDatabase(copy);
    throw error;
  }
}

/** Merges consecutive numbers, which are in ascending order. */
function toSlices(shards: readonly number[]): Slice[] {
  const slices: [number, number][] = [];
  for (const shard of shards) {
    const last = slices.at(-1);
    if (last?.[1] === shard) last[1] += 1;
    else slices.push([shard, shard + 1]);
  }
  return slices;
}
