import { inspect } from "node:util";
import {
  type Awaitable,
  andThen,
  isPromiseLike,
  isSafeCount,
  type Position,
} from "../base/index.ts";
import { isAbortable } from "../replication/abort/abort-entry.ts";
import { ReplicationError } from "../replication/errors.ts";
import {
  type ApplyResult,
  type Digest,
  describeRange,
  type Entry,
  ForwardingStateMachine,
  type SnapshotReader,
  type StateMachine,
  StateMachineError,
} from "../replication/ports/index.ts";
import { VERIFY_LIMITS } from "../replication/verification/core/limits.ts";
import type { Clock } from "../runtime/index.ts";
import { checkResults } from "./check-results.ts";
import { contractError, userCodeError } from "./user-error.ts";

interface PendingCall {
  readonly method: string;
  progressMs: number;
  reject(error: Error): void;
}

/**
 * Wraps an application's `StateMachine`, in the application's thread. Validates return values, adds
 * the log entry and the stack to exceptions, and lets a shutdown abandon a call that hangs.
 */
export class CheckedStateMachine extends ForwardingStateMachine {
  readonly #clock: Clock;
  /** Calls into the state machine that have not returned, oldest first. */
  readonly #pending = new Set<PendingCall>();
  /** After a fatal error in `applyBatch` the state is undefined: later batches must not run. */
  #failure: Error | undefined;
  #abandoned = false;
  #closing: Promise<void> | undefined;

  constructor(inner: StateMachine, clock: Clock) {
    super(inner);
    this.#clock = clock;
  }

  override applyBatch(
    entries: readonly Entry[],
    reportProgress?: () => void,
  ): Awaitable<readonly ApplyResult[]> {
    if (this.#failure !== undefined) throw this.#failure;
    const onProgress = () => {
      for (const call of this.#pending) call.progressMs = this.#clock.monotonicMs();
      reportProgress?.();
    };
    const onError = (error: unknown) => {
      const context = `applyBatch() threw at ${describeRange(entries)}`;
      const described = describe(context, error, entries);
      if (!(described instanceof StateMachineError || isAbortable(described)))
        this.#failure ??= described;
      return described;
    };
    const results = this.#call(
      "applyBatch",
      () => this.inner.applyBatch(entries, onProgress),
      onError,
    );
    return andThen(results, (returned) => checkResults(entries, returned));
  }

  override getWALPosition(): Awaitable<Position> {
    return andThen(super.getWALPosition(), (position) => checkPosition("getWALPosition", position));
  }

  /**
   * Validates and returns the log position up to which the application's state is durable. The log
   * is truncated up to this position, so a value that is too high would destroy entries.
   */
  override durablePosition(): Awaitable<Position> {
    return andThen(super.durablePosition(), (returned) =>
      andThen(this.getWALPosition(), (applied) => {
        const durable = checkPosition("durablePosition", returned);
        if (durable.index <= applied.index) return durable;
        throw contractError(
          `durablePosition() returned entry ${durable.index}, but it has applied only up to entry ${applied.index}`,
        );
      }),
    );
  }

  override digest(): Awaitable<Digest> {
    return andThen(super.digest(), checkDigest);
  }

  override async snapshot(): Promise<SnapshotReader> {
    const reader = await super.snapshot();
    return {
      position: checkPosition("snapshot", reader?.position),
      sizeBytes: reader.sizeBytes,
      chunks: () => reader.chunks(),
      close: async () => reader.close(),
    };
  }

  override async restore(
    chunks: AsyncIterable<Uint8Array>,
    expected?: Position,
  ): Promise<Position> {
    const returned = await super.restore(chunks, expected);
    return checkPosition("restore", returned ?? (await this.getWALPosition()));
  }

  override close(): Promise<void> {
    this.#closing ??= (async () => super.close())();
    if (!this.#abandoned) return this.#closing;
    this.#closing.catch(() => {});
    return Promise.resolve();
  }

  /**
   * Abandons the state machine if its oldest pending call has made no progress for `idleMs`: every
   * pending call rejects, and `close` is no longer awaited.
   * @returns a message naming the method that hangs; undefined if there is none, in which case
   * nothing has changed
   */
  abandon(idleMs: number): string | undefined {
    const [oldest] = this.#pending;
    if (oldest === undefined || this.#clock.monotonicMs() - oldest.progressMs < idleMs) {
      return undefined;
    }
    this.#abandoned = true;
    const error = contractError(`${oldest.method}() has not returned`);
    for (const call of this.#pending) call.reject(error);
    this.#pending.clear();
    return error.message;
  }

  protected invoke<T>(method: keyof StateMachine, call: () => Awaitable<T>): Awaitable<T> {
    return this.#call(method, call, (error) => describe(`${method}() threw`, error));
  }

  #call<T>(
    method: string,
    call: () => Awaitable<T>,
    onError: (error: unknown) => Error,
  ): Awaitable<T> {
    let result: Awaitable<T>;
    try {
      result = call();
    } catch (error) {
      throw onError(error);
    }
    if (!isPromiseLike(result)) return result;
    const promise = Promise.resolve(result);
    return new Promise<T>((resolve, reject) => {
      const pending = { method, progressMs: this.#clock.monotonicMs(), reject };
      this.#pending.add(pending);
      void promise
        .finally(() => this.#pending.delete(pending))
        .then(resolve, (error: unknown) => reject(onError(error)));
    });
  }
}

/**
 * Wraps an exception of the application with its context. Errors that replication acts on, such as
 * `STORAGE_FULL`, are returned unchanged.
 */
function describe(context: string, error: unknown, batch: readonly Entry[] = []): Error {
  if (error instanceof StateMachineError && error.code !== "STORAGE_FAILED") return error;
  const isDescribed =
    error instanceof ReplicationError &&
    (error.code === "CLOSED" || (error.code === "STORAGE_FAILED" && "hint" in error.details));
  return isDescribed ? error : userCodeError(context, error, batch[0]?.index, batch.at(-1)?.index);
}

function checkPosition(method: string, returned: Position | undefined): Position {
  if (isSafeCount(returned?.index) && isSafeCount(returned.term)) {
    return { index: returned.index, term: returned.term };
  }
  throw contractError(
    `${method}() must give a position { index, term }, but gave ${inspect(returned, { depth: 1 })}`,
  );
}

function checkDigest(digest: Digest): Digest {
  const position = checkPosition("digest", digest?.position);
  const shards = Array.from(digest.shards ?? []);
  const isSum = (sum: unknown) => isSafeCount(sum) && sum < 2 ** 48;
  if (shards.length === VERIFY_LIMITS.shards && shards.every(isSum))
    return { position, shards, resultsShard: digest.resultsShard, costMs: digest.costMs };
  throw contractError(
    `digest() must return ${VERIFY_LIMITS.shards} shards, each an integer from 0 to 2^48 - 1`,
  );
}
