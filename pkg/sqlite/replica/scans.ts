import type { Position } from "../../base/index.ts";
import { fileCheck } from "../../replication/ports/content.ts";
import type {
  ComparableContent,
  ContentCheck,
  ContentQuery,
  ContentResults,
  Digest,
} from "../../replication/ports/index.ts";
import { VERIFY_LIMITS } from "../../replication/verification/core/limits.ts";
import { systemRandom } from "../../runtime/node/random.ts";
import { systemTimers } from "../../runtime/node/time.ts";
import type { Slice } from "../scan/checksums.ts";
import { closedError, startSqliteThread, type Thread } from "./thread.ts";

const CHECK_WAIT_MS = 0.75 * VERIFY_LIMITS.responseMsMax;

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
  readonly #otherThreads = new Set<Thread<"scan">>();
  /** The finding of the last check of the current file. */
  #corruption: string | undefined;
  #checking: Promise<unknown> | undefined;
  #verifier: Calls | undefined;
  #wasSuspectAtPin = false;
  #isClosed = false;

  constructor(deps: ScansDeps) {
    this.#deps = deps;
  }

  async fix(): Promise<Position> {
    this.#verifier ??= this.#start(this.#threads).calls;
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
    return this.#inThread(async (calls) => {
      const position = await this.#pin(calls);
      const corruption = await calls.call("findCorruption", []);
      const other = corruption === undefined ? [] : [`${this.#deps.file}: ${corruption}`];
      this.#corruption = other[0];
      return { ...fileCheck(position, 0, other), isStructural: true };
    });
  }

  digest(): Promise<Digest> {
    return this.#inThread(async (calls) => {
      const position = await this.#pin(calls);
      return { position, shards: (await calls.call("checksums", [undefined])).sums };
    });
  }

  /** The check that precedes a snapshot. The signal ends it. */
  findCorruption(signal: AbortSignal): Promise<string | undefined> {
    return this.#inThread(async (calls) => {
      signal.addEventListener("abort", () => calls.fail(closedError()));
      await this.#pin(calls);
      return calls.call("findCorruption", []);
    });
  }

  /** Runs a job that does not open the replica's file, and so continues while that is replaced. */
  onOtherFile<T>(job: (calls: Calls) => Promise<T>): Promise<T> {
    return this.#inThread(job, this.#otherThreads);
  }

  async #inThread<T>(job: (calls: Calls) => Promise<T>, threads = this.#threads): Promise<T> {
    const thread = this.#start(threads);
    try {
      return await job(thread.calls);
    } finally {
      await thread.stop();
      threads.delete(thread);
    }
  }

  /** Fails the running scans and closes their connections. */
  async interrupt(): Promise<void> {
    this.#verifier = undefined;
    this.#corruption = undefined;
    const threads = [...this.#threads];
    await Promise.all(threads.map((thread) => thread.stop()));
    for (const thread of threads) this.#threads.delete(thread);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([this.interrupt(), ...[...this.#otherThreads].map((one) => one.stop())]);
  }

  /** A check that would outlast the comparison continues, and the next round reports its finding. */
  async #checkInTime(): Promise<void> {
    this.#checking ??= this.check().finally(() => {
      this.#checking = undefined;
    });
    const timeout = Promise.withResolvers<void>();
    const cancel = systemTimers.after(CHECK_WAIT_MS, () => timeout.resolve());
    await Promise.race([this.#checking, timeout.promise]).finally(cancel);
  }

  async #inspect(query: ContentQuery): Promise<ContentResults["sums" | "sample"]> {
    if (this.#verifier === undefined) throw new Error("no content is pinned");
    if (query.kind === "sums") {
      const [sums] = await Promise.all([
        this.#verifier.call("checksums", [undefined]),
        this.#checkInTime(),
      ]);
      this.isSuspect &&= !this.#wasSuspectAtPin;
      return this.#corruption === undefined ? sums : { ...sums, corruption: this.#corruption };
    }
    if (query.kind !== "sample")
      throw new Error("a SQLite replica is compared by table, not by key");
    const { sums } = await this.#verifier.call("checksums", [toSlices(query.shards)]);
    const checksum = sums.reduce((total, sum) => (total + sum) % 2 ** 48);
    // A sample that matches no other makes the leader compare everything.
    const isSuspect = this.isSuspect || this.#corruption !== undefined;
    const count = isSuspect ? 1 + Buffer.from(systemRandom.bytes(4)).readUInt32BE() : 0;
    return [{ shard: 0, count, keys: [0], prefixHashes: [0], checksums: [checksum] }];
  }

  #start(threads: Set<Thread<"scan">>): Thread<"scan"> {
    if (this.#isClosed) throw closedError();
    const thread = startSqliteThread(this.#deps.program, "scan");
    threads.add(thread);
    return thread;
  }

  async #pin(calls: Calls): Promise<Position> {
    await this.#deps.replacing();
    return calls.call("pin", [this.#deps.file]);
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
