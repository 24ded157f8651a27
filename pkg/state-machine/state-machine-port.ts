import type { MessagePort } from "node:worker_threads";
import { BoundedQueue, invariant, type Position, type RegionId } from "../base/index.ts";
import { messageOf } from "../base/message-of.ts";
import type { WaitingCalls } from "../replication/mode/tickets.ts";
import { callMethod, forwardMethods } from "../replication/ports/forwarding-state-machine.ts";
import {
  type ApplyResult,
  type ChangeLimits,
  type ComparableContent,
  type ContentCheck,
  type ContentQuery,
  type ContentRecord,
  type ContentResults,
  type Entry,
  type RegionLog,
  type RegionQuery,
  type StateMachine,
  StateMachineError,
} from "../replication/ports/index.ts";
import type { StateMachineMethod } from "../replication/ports/state-machine.ts";
import { systemClock } from "../runtime/node/time.ts";
import { openRemoteSnapshot, snapshotHandlers } from "../threads/remote-snapshots.ts";
import {
  type CallPort,
  connectCalls,
  type Remote,
  ReplyWithFollowUp,
  sendProgress,
  serveCalls,
} from "../threads/thread-calls.ts";
import { type PackedEntries, packEntries, unpackEntries } from "./packed-entries.ts";
import { packResults, unpackResults } from "./packed-results.ts";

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
 * replication thread to do so.
 */
export interface LocalAcknowledgement {
  callsAcknowledgedBy(entries: readonly Entry[]): WaitingCalls | undefined;
  /** Called when the other thread has applied the batch and acknowledged these calls. */
  onAcknowledged(calls: WaitingCalls): void;
}

/** Acknowledges the calls of an applied batch. The results are copies that the callee may keep. */
export type AcknowledgeCalls = (
  entries: readonly Entry[],
  calls: WaitingCalls,
  results: readonly ApplyResult[],
) => void;

/** Omits the calls whose result is `OVERLOADED`, because the write gate may append them again. */
function finalCalls(
  entries: readonly Entry[],
  calls: WaitingCalls,
  results: readonly ApplyResult[],
): WaitingCalls {
  const repeatable = results.filter((result) => !result.ok && result.code === "OVERLOADED");
  if (repeatable.length === 0) return calls;
  const ids = [...calls.ids];
  for (const { index } of repeatable) ids[index - (entries[0] as Entry).index] = 0;
  return { ...calls, ids };
}

/** Serves a state machine of this thread to `connectStateMachine` at the other end of `port`. */
export function serveStateMachine(
  port: CallPort,
  stateMachine: StateMachine,
  acknowledge?: AcknowledgeCalls,
): void {
  serveCalls(port, handlersOf(port, stateMachine, acknowledge));
}

type StateMachineCalls = ReturnType<typeof handlersOf>;

function handlersOf(port: CallPort, stateMachine: StateMachine, acknowledge?: AcknowledgeCalls) {
  let incoming: IncomingChunks | undefined;
  let restoring: Promise<Position> | undefined;
  const reportProgress = throttled(() => sendProgress(port));
  return {
    ...snapshotHandlers(port, stateMachine),
    /** Any method whose arguments and result can be cloned. */
    forward: (method: StateMachineMethod, args: readonly unknown[]) =>
      callMethod(stateMachine, method, args),
    applyBatch: async (packed: PackedEntries, calls: WaitingCalls | undefined) => {
      const entries = unpackEntries(packed);
      const results = packResults(await stateMachine.applyBatch(entries, reportProgress));
      if (calls === undefined) return results;
      return new ReplyWithFollowUp(results, () => {
        const copies = unpackResults(results);
        acknowledge?.(entries, finalCalls(entries, calls, copies), copies);
      });
    },
    contentFix: () => contentOf(stateMachine).fix(),
    contentInspect: (query: ContentQuery) => contentOf(stateMachine).inspect(query),
    contentRelease: () => contentOf(stateMachine).release(),
    contentRepair: (records: readonly ContentRecord[], proof?: readonly number[]) =>
      contentOf(stateMachine).repair(records, proof),
    contentCheck: () => contentOf(stateMachine).check?.() as Promise<ContentCheck>,
    contentMend: (found: ContentCheck) => contentOf(stateMachine).mend?.(found) ?? [],
    regionFacts: () => regionsOf(stateMachine).facts(),
    regionChanges: (origin: RegionId, after: number, limits: ChangeLimits) =>
      regionsOf(stateMachine).changes(origin, after, limits),
    regionInspect: (query: RegionQuery) => regionsOf(stateMachine).inspect?.(query),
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
      invariant(restoring !== undefined, "a restore has begun");
      return await restoring;
    },
  };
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
  const remote = connectCalls<StateMachineCalls>(port);
  let closing: Promise<void> | undefined;
  const regions: RegionLog = {
    facts: () => remote.call("regionFacts", []),
    changes: (...args) => remote.call("regionChanges", args),
    inspect: (query) => remote.call("regionInspect", [query]),
  };
  const proxy = {
    applyAheadMax,
    content: members.content ? remoteContent(remote, members) : undefined,
    regions: members.regions ? regions : undefined,
    async applyBatch(entries, reportProgress) {
      remote.onProgress = reportProgress;
      const packed = packEntries(entries);
      const calls = local?.callsAcknowledgedBy(entries);
      const transfer = [packed.bytes.buffer as ArrayBuffer];
      const response = await remote.call("applyBatch", [packed, calls], transfer);
      const results = unpackResults(response);
      if (calls !== undefined) local?.onAcknowledged(finalCalls(entries, calls, results));
      return results;
    },
    snapshot: () => openRemoteSnapshot(remote),
    async restore(chunks, expected) {
      await remote.call("restoreBegin", [expected]);
      try {
        for await (const chunk of chunks) await remote.call("restoreChunk", [chunk]);
      } catch (error) {
        await remote.call("restoreEnd", [messageOf(error)]).catch(() => {});
        throw error;
      }
      return remote.call("restoreEnd", [undefined]);
    },
    close() {
      const closePort = (): void => remote.close();
      closing ??= remote.call("forward", ["close", []]).then(closePort, closePort);
      return closing;
    },
  } satisfies Partial<StateMachine>;
  return forwardMethods(proxy, (method, args) => remote.call("forward", [method, args]));
}

function remoteContent(
  remote: Remote<StateMachineCalls>,
  members: OptionalMembers,
): ComparableContent {
  return {
    fix: () => remote.call("contentFix", []),
    inspect: <Kind extends keyof ContentResults>(query: ContentQuery & { kind: Kind }) =>
      remote.call("contentInspect", [query]) as Promise<ContentResults[Kind]>,
    release: () => remote.call("contentRelease", []),
    repair: (...args) => remote.call("contentRepair", args),
    ...(members.check && { check: () => remote.call("contentCheck", []) }),
    ...(members.mend && { mend: (found) => remote.call("contentMend", [found]) }),
  };
}

/** A rendezvous channel of snapshot chunks: `push` resolves when the chunk has been consumed. */
class IncomingChunks implements AsyncIterable<Uint8Array> {
  readonly #queue = new BoundedQueue<{ chunk: Uint8Array; taken: PromiseWithResolvers<void> }>(1);
  #arrived = Promise.withResolvers<void>();
  #ended = false;
  #isDiscarding = false;
  #failure: unknown;

  async push(chunk: Uint8Array): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#isDiscarding) return;
    const taken = Promise.withResolvers<void>();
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
        this.#arrived = Promise.withResolvers<void>();
      }
    }
  }
}
