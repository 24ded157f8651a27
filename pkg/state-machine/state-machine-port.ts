import type { MessagePort } from "node:worker_threads";
import {
  BoundedQueue,
  type Deferred,
  deferred,
  invariant,
  type Position,
  type RegionId,
} from "../base/index.js";
import {
  type ApplyResult,
  type ChangeLimits,
  type ComparableContent,
  type ContentCheck,
  type ContentQuery,
  type ContentRecord,
  type ContentResults,
  type Digest,
  type Entry,
  type FormatInfo,
  type RegionLog,
  type RegionQuery,
  type SnapshotReader,
  type StateMachine,
  StateMachineError,
} from "../replication/ports/index.js";
import { systemClock } from "../runtime/node/index.js";
import {
  CallClient,
  type CallPort,
  ReplyWithFollowUp,
  sendProgress,
  serveCalls,
} from "../threads/thread-calls.js";
import { type PackedEntries, packEntries, unpackEntries } from "./packed-entries.js";
import { packResults, unpackResults } from "./packed-results.js";

/**
 * Maximum batches of log entries in flight to the writer thread. With two, the next batch is queued
 * while one is being applied.
 */
export const APPLY_AHEAD_MAX = 2;
const PROGRESS_INTERVAL_MS = 50;

/**
 * A state machine that runs in the storage's writer thread. Any other thread can call it directly
 * through its own message port.
 */
export interface WriterPortSource {
  /** A new port to pass to `connectStateMachine` in another thread. */
  writerPort(): MessagePort;
  /**
   * Starts additional work, such as replication, in the writer thread.
   * @param setup - structured-cloneable data for the thread's custom entry script
   * @returns a message port to that work; undefined if the storage has no custom entry script
   */
  lodge?(setup: unknown): MessagePort | undefined;
  /** Maximum number of pipelined `applyBatch` calls. */
  readonly applyAheadMax: number;
}

/**
 * Which optional methods and properties a state machine implements. Replication checks for their
 * presence, so a proxy must expose the same ones.
 */
export interface OptionalMembers {
  readonly content: boolean;
  readonly check: boolean;
  readonly mend: boolean;
  readonly regions: boolean;
}

const ALL_MEMBERS: OptionalMembers = { content: true, check: true, mend: true, regions: true };

export function optionalMembersOf({ content, regions }: StateMachine): OptionalMembers {
  return {
    content: content !== undefined,
    check: content?.check !== undefined,
    mend: content?.mend !== undefined,
    regions: regions !== undefined,
  };
}

/**
 * Lets the thread that applies a batch acknowledge its own client's writes, without waiting for the
 * replication thread to do so. `calls` has one element per entry: the id of a client's call, or 0.
 */
export interface LocalAcknowledgement {
  callsAcknowledgedBy(entries: readonly Entry[]): readonly number[] | undefined;
  /** Called when the other thread has applied the batch and acknowledged these calls. */
  onAcknowledged(calls: readonly number[]): void;
}

/** Acknowledges the calls of an applied batch. The results are copies that the callee may keep. */
export type AcknowledgeCalls = (
  entries: readonly Entry[],
  calls: readonly number[],
  results: readonly ApplyResult[],
) => void;

/** Serves a state machine of this thread to `connectStateMachine` at the other end of `port`. */
export function serveStateMachine(
  port: CallPort,
  stateMachine: StateMachine,
  acknowledge?: AcknowledgeCalls,
): void {
  const snapshots = new Map<
    number,
    { reader: SnapshotReader; chunks: AsyncIterator<Uint8Array> }
  >();
  let lastSnapshot = 0;
  let incoming: IncomingChunks | undefined;
  let restoring: Promise<Position> | undefined;
  const reportProgress = throttled(() => sendProgress(port));
  serveCalls(port, {
    applyBatch: async (packed: PackedEntries, calls: readonly number[] | undefined) => {
      const entries = unpackEntries(packed);
      const results = packResults(await stateMachine.applyBatch(entries, reportProgress));
      if (calls === undefined) return results;
      return new ReplyWithFollowUp(results, () =>
        acknowledge?.(entries, calls, unpackResults(results)),
      );
    },
    getWALPosition: () => stateMachine.getWALPosition(),
    format: () => stateMachine.format?.(),
    durablePosition: () => stateMachine.durablePosition(),
    flush: () => stateMachine.flush(),
    reusableBytes: () => stateMachine.reusableBytes?.() ?? 0,
    digest: () => stateMachine.digest(),
    contentFix: () => contentOf(stateMachine).fix(),
    contentInspect: (query: ContentQuery) => contentOf(stateMachine).inspect(query),
    contentRelease: () => contentOf(stateMachine).release(),
    contentRepair: (records: readonly ContentRecord[], proof?: readonly number[]) =>
      contentOf(stateMachine).repair(records, proof),
    contentCheck: () => contentOf(stateMachine).check?.(),
    contentMend: (found: ContentCheck) => contentOf(stateMachine).mend?.(found) ?? [],
    regionFacts: () => regionsOf(stateMachine).facts(),
    regionChanges: (origin: RegionId, after: number, limits: ChangeLimits) =>
      regionsOf(stateMachine).changes(origin, after, limits),
    regionInspect: (query: RegionQuery) => regionsOf(stateMachine).inspect?.(query),
    close: () => stateMachine.close(),
    snapshot: async () => {
      const reader = await stateMachine.snapshot();
      lastSnapshot += 1;
      snapshots.set(lastSnapshot, { reader, chunks: reader.chunks()[Symbol.asyncIterator]() });
      return { id: lastSnapshot, position: reader.position, sizeBytes: reader.sizeBytes };
    },
    snapshotChunk: async (id: number) => (await snapshots.get(id)?.chunks.next())?.value,
    snapshotClose: async (id: number) => {
      const open = snapshots.get(id);
      snapshots.delete(id);
      await open?.chunks.return?.();
      await open?.reader.close();
    },
    restoreBegin: (expected: Position | undefined) => {
      const chunks = new IncomingChunks();
      incoming = chunks;
      restoring = stateMachine.restore(chunks, expected);
      restoring.then(
        () => chunks.discard(),
        (error: unknown) => chunks.stop(error),
      );
    },
    restoreChunk: (chunk: Uint8Array) => incoming?.push(chunk),
    restoreEnd: async (problem: string | undefined) => {
      incoming?.end(problem);
      return await restoring;
    },
  });
}

/**
 * Rate-limits progress reports. A state machine may report after every row, and each report is a
 * message between threads.
 */
function throttled(send: () => void): () => void {
  let sentMs = Number.NEGATIVE_INFINITY;
  return () => {
    const nowMs = systemClock.monotonicMs();
    if (nowMs - sentMs < PROGRESS_INTERVAL_MS) return;
    sentMs = nowMs;
    send();
  };
}

function contentOf({ content }: StateMachine): ComparableContent {
  if (content !== undefined) return content;
  throw new StateMachineError("STORAGE_FAILED", "this state machine's content cannot be compared");
}

function regionsOf({ regions }: StateMachine): RegionLog {
  if (regions !== undefined) return regions;
  throw new StateMachineError("STORAGE_FAILED", "this state machine does not belong to a region");
}

/**
 * Returns a proxy for the state machine that `serveStateMachine` serves on `port`.
 * @param applyAheadMax - the number of pipelined batches that the remote state machine accepts;
 * pipelining hides the latency between threads
 * @param members - the optional members that the remote state machine has. Default: all of them.
 */
export function connectStateMachine(
  port: CallPort,
  applyAheadMax = 1,
  members: OptionalMembers = ALL_MEMBERS,
  local?: LocalAcknowledgement,
): StateMachine {
  return new RemoteStateMachine(new CallClient(port), applyAheadMax, members, local);
}

class RemoteStateMachine implements StateMachine {
  readonly applyAheadMax: number;
  readonly content: ComparableContent | undefined;
  readonly regions: RegionLog | undefined;
  readonly #client: CallClient;
  readonly #local: LocalAcknowledgement | undefined;
  #closing: Promise<void> | undefined;

  constructor(
    client: CallClient,
    applyAheadMax: number,
    members: OptionalMembers,
    local: LocalAcknowledgement | undefined,
  ) {
    this.#client = client;
    this.#local = local;
    this.applyAheadMax = applyAheadMax;
    const content: ComparableContent = {
      fix: () => client.call("contentFix", []),
      inspect: <Kind extends keyof ContentResults>(query: ContentQuery & { kind: Kind }) =>
        client.call<ContentResults[Kind]>("contentInspect", [query]),
      release: () => client.call("contentRelease", []),
      repair: (records, proof) => client.call("contentRepair", [records, proof]),
      ...(members.check && { check: () => client.call("contentCheck", []) }),
      ...(members.mend && { mend: (found) => client.call("contentMend", [found]) }),
    };
    const regions: RegionLog = {
      facts: () => client.call("regionFacts", []),
      changes: (...args) => client.call("regionChanges", args),
      inspect: (query) => client.call("regionInspect", [query]),
    };
    this.content = members.content ? content : undefined;
    this.regions = members.regions ? regions : undefined;
  }

  async applyBatch(
    entries: readonly Entry[],
    reportProgress?: () => void,
  ): Promise<readonly ApplyResult[]> {
    this.#client.onProgress = reportProgress;
    const packed = packEntries(entries);
    const calls = this.#local?.callsAcknowledgedBy(entries);
    const response = await this.#client.call<string>(
      "applyBatch",
      [packed, calls],
      [packed.bytes.buffer as ArrayBuffer],
    );
    if (calls !== undefined) this.#local?.onAcknowledged(calls);
    return unpackResults(response);
  }

  getWALPosition(): Promise<Position> {
    return this.#client.call("getWALPosition", []);
  }

  format(): Promise<FormatInfo | undefined> {
    return this.#client.call("format", []);
  }

  durablePosition(): Promise<Position> {
    return this.#client.call("durablePosition", []);
  }

  flush(): Promise<Position> {
    return this.#client.call("flush", []);
  }

  reusableBytes(): Promise<number> {
    return this.#client.call("reusableBytes", []);
  }

  digest(): Promise<Digest> {
    return this.#client.call("digest", []);
  }

  async snapshot(): Promise<SnapshotReader> {
    const client = this.#client;
    const { id, ...info } = await client.call<RemoteSnapshot>("snapshot", []);
    return {
      ...info,
      chunks: async function* () {
        for (;;) {
          const chunk = await client.call<Uint8Array | undefined>("snapshotChunk", [id]);
          if (chunk === undefined) return;
          yield chunk;
        }
      },
      close: () => client.call("snapshotClose", [id]),
    };
  }

  async restore(chunks: AsyncIterable<Uint8Array>, expected?: Position): Promise<Position> {
    await this.#client.call("restoreBegin", [expected]);
    try {
      for await (const chunk of chunks) await this.#client.call("restoreChunk", [chunk]);
    } catch (error) {
      const problem = error instanceof Error ? error.message : String(error);
      await this.#client.call("restoreEnd", [problem]).catch(() => {});
      throw error;
    }
    return this.#client.call("restoreEnd", [undefined]);
  }

  close(): Promise<void> {
    this.#closing ??= this.#client
      .call<void>("close", [])
      .catch(() => {})
      .finally(() => this.#client.close());
    return this.#closing;
  }
}

interface RemoteSnapshot {
  readonly id: number;
  readonly position: Position;
  readonly sizeBytes: number;
}

/** A rendezvous channel of snapshot chunks: `push` resolves when the chunk has been consumed. */
class IncomingChunks implements AsyncIterable<Uint8Array> {
  readonly #queue = new BoundedQueue<{ chunk: Uint8Array; taken: Deferred<void> }>(1);
  #arrived = deferred();
  #ended = false;
  #isDiscarding = false;
  #failure: unknown;

  async push(chunk: Uint8Array): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#isDiscarding) return;
    const taken = deferred();
    invariant(this.#queue.push({ chunk, taken }), "one chunk at a time");
    this.#arrived.resolve();
    await taken.promise;
  }

  end(problem: string | undefined): void {
    if (problem !== undefined) this.#failure = new StateMachineError("SNAPSHOT_INVALID", problem);
    this.#ended = true;
    this.#arrived.resolve();
  }

  /** Drops further chunks, because the consumer finished without reading to the end. */
  discard(): void {
    this.#isDiscarding = true;
    for (const { taken } of this.#queue.drain()) taken.resolve();
  }

  /** Rejects pending and further chunks, because the consumer has failed. */
  stop(reason: unknown): void {
    this.#failure ??= reason;
    for (const { taken } of this.#queue.drain()) taken.reject(reason);
  }

  async *[Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    for (;;) {
      const next = this.#queue.shift();
      if (next !== undefined) {
        try {
          yield next.chunk;
        } finally {
          next.taken.resolve();
        }
      } else if (this.#failure !== undefined) {
        throw this.#failure;
      } else if (this.#ended) {
        return;
      } else {
        await this.#arrived.promise;
        this.#arrived = deferred();
      }
    }
  }
}
