import type { RequestId } from "../../base/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { ATTEMPTS_LEVEL, encodeAttempt, GENERATED_PREFIX, roundId } from "../attempt.ts";
import type { Command } from "../command.ts";
import { ReplicationError } from "../errors.ts";
import type { Receipt, WriteOptions } from "../replicator.ts";

/** Maximum number of times that a request can be refused under one id, without attempt ids. */
const ROUNDS_MAX = 32;
/** Maximum length of a request id that leaves space for the suffix `~N`. */
const SUFFIXED_ID_LENGTH_MAX = 125;

interface AttemptsDeps {
  readonly clock: Clock;
  createRequestId(): RequestId;
  propose(
    command: Command,
    id: RequestId,
    timeoutMs: number,
    options: WriteOptions,
    attempt?: string,
  ): Promise<Receipt>;
}

/**
 * CL-8: a retry after a refusal is evaluated again, but a delayed duplicate of the refused entry is
 * not. Each call with a caller's id therefore has an attempt id, under which its refusal is stored.
 */
export class Attempts {
  /** The format level that this node has applied; 0 if the state machine has none. */
  level = 0;
  readonly #deps: AttemptsDeps;

  constructor(deps: AttemptsDeps) {
    this.#deps = deps;
  }

  submit(command: Command, timeoutMs: number, options: WriteOptions): Promise<Receipt> {
    const { createRequestId, propose } = this.#deps;
    const { requestId } = command;
    if (requestId === undefined) return propose(command, createRequestId(), timeoutMs, options);
    if (this.level < ATTEMPTS_LEVEL || requestId.startsWith(GENERATED_PREFIX))
      return this.#inRounds(command, requestId, timeoutMs, options);
    const attempt = encodeAttempt(createRequestId(), options.keyCreatedMs);
    return propose(command, requestId, timeoutMs, options, attempt);
  }

  /** No round may be skipped: another client would reuse one that has left the cache. */
  async #inRounds(
    command: Command,
    id: RequestId,
    timeoutMs: number,
    options: WriteOptions,
  ): Promise<Receipt> {
    const { clock, propose } = this.#deps;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    for (let round = 1; ; round += 1) {
      const leftMs = Math.max(0, deadlineMs - clock.monotonicMs());
      try {
        return await propose(command, roundId(id, round), leftMs, options);
      } catch (error) {
        if (!(error instanceof ReplicationError)) throw error;
        if (error.details.replayed !== true || options.signal?.aborted === true) throw error;
        if (round < ROUNDS_MAX && id.length <= SUFFIXED_ID_LENGTH_MAX) continue;
        const hint =
          "this request id was refused before and its cached error was returned: use a new id";
        throw new ReplicationError(error.code, error.message, { ...error.details, hint });
      }
    }
  }
}
