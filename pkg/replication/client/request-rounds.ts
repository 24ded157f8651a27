import type { RequestId } from "../../base/index.js";
import type { Clock, Timers } from "../../runtime/index.js";
import type { Command } from "../command.js";
import { ReplicationError } from "../errors.js";
import type { Receipt, WriteOptions } from "../replicator.js";
import { CallQueue, type HoldQueue } from "./call-queue.js";

/** Maximum number of times that a rejected request can be resubmitted under one id. */
const ROUNDS_MAX = 32;
/** Maximum length of a request id that leaves space for the suffix `~N`. */
const SUFFIXED_ID_LENGTH_MAX = 125;
const REJECTED_IDS_MAX = 10_000;

interface RequestRoundsDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  createRequestId(): RequestId;
  /** Why the client accepts no write now, if it does not. */
  refusal(): ReplicationError | undefined;
  propose(
    command: Command,
    id: RequestId,
    timeoutMs: number,
    options: WriteOptions,
  ): Promise<Receipt>;
}

/**
 * CL-8: applies a write at most once per request id. The idempotency cache also stores rejections, so
 * a delayed duplicate of a rejected request has no effect. A deliberate retry after a rejection must
 * be evaluated again, so it uses the id `id~2`, then `id~3` and so on. Every client derives the same
 * sequence, so the write is still applied at most once.
 *
 * DR-40: later writes wait while a retry passes the rounds that this client has seen rejected. It
 * cannot skip them, because another client would reuse a round that has left the cache.
 */
export class RequestRounds {
  /** The errors that came from the state machine, and are therefore in the idempotency cache. */
  readonly rejections = new WeakSet<ReplicationError>();
  readonly #deps: RequestRoundsDeps;
  readonly #queue: CallQueue;
  /** The last rejected round of each id, oldest id first. */
  readonly #rejected = new Map<RequestId, number>();

  constructor(deps: RequestRoundsDeps) {
    this.#deps = deps;
    this.#queue = new CallQueue(deps.timers);
  }

  get queued(): number {
    return this.#queue.size;
  }

  submit(command: Command, timeoutMs: number, options: WriteOptions): Promise<Receipt> {
    const { clock, createRequestId, propose, refusal } = this.#deps;
    const { requestId } = command;
    const id = requestId ?? createRequestId();
    const isDirect = this.#rejected.size === 0 || this.#mayPass(id, options);
    if (isDirect && requestId === undefined) return propose(command, id, timeoutMs, options);
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    if (isDirect) return this.#apply(command, id, deadlineMs, options);
    return this.#queue.send(undefined, { timeoutMs, signal: options.signal }, (_, hold) => {
      const error = refusal();
      return error ? Promise.reject(error) : this.#apply(command, id, deadlineMs, options, hold);
    });
  }

  #mayPass(id: RequestId, { routing }: WriteOptions): boolean {
    return (this.#queue.isEmpty && !this.#rejected.has(id)) || routing?.ordering !== undefined;
  }

  async #apply(
    command: Command,
    id: RequestId,
    deadlineMs: number,
    options: WriteOptions,
    hold?: HoldQueue,
  ): Promise<Receipt> {
    const { clock, propose } = this.#deps;
    const rejectedRounds = this.#rejected.get(id) ?? 0;
    const release = rejectedRounds > 0 ? hold?.() : undefined;
    try {
      for (let round = 1; ; round += 1) {
        const leftMs = Math.max(0, deadlineMs - clock.monotonicMs());
        const name = round === 1 ? id : (`${id}~${round}` as RequestId);
        try {
          if (round > rejectedRounds) release?.();
          return await propose(command, name, leftMs, options);
        } catch (error) {
          if (!(error instanceof ReplicationError) || command.requestId === undefined) throw error;
          if (this.rejections.has(error) && round > rejectedRounds) this.#remember(id, round);
          if (error.details.replayed !== true || options.signal?.aborted === true) throw error;
          if (round < ROUNDS_MAX && id.length <= SUFFIXED_ID_LENGTH_MAX) continue;
          const hint =
            "this request id was refused before and its cached error was returned: use a new id";
          throw new ReplicationError(error.code, error.message, { ...error.details, hint });
        }
      }
    } finally {
      release?.();
    }
  }

  #remember(id: RequestId, round: number): void {
    this.#rejected.set(id, round);
    if (this.#rejected.size > REJECTED_IDS_MAX)
      this.#rejected.delete(this.#rejected.keys().next().value as RequestId);
  }
}
