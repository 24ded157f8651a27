import { STABLE_SHAPE } from "../../base/stable-shape.js";
import type { Clock, Random, Timers } from "../../runtime/index.js";
import { ExecutionInterrupted } from "./errors.js";
import { SQL_LIMITS } from "./limits.js";
import type { OpenRequest, SqlAnswer, SqlBegun, SqlWriting, WriteRequest } from "./protocol.js";
import { SqlHost } from "./sql-host.js";

export interface InlineHostDeps {
  readonly path: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly timers: Pick<Timers, "soon">;
}

/**
 * Executes simple statements on the calling thread, which costs less than a call to a worker. An
 * execution that exceeds its budget of rows is abandoned, and the session turns to a worker.
 */
export class InlineHost {
  readonly #host: SqlHost;
  readonly #timers: InlineHostDeps["timers"];
  /** The snapshot that the queries of this event loop turn share, with its log index once known. */
  #shared: { readonly id: number; index: number | undefined } | undefined;
  #lastId = 0;
  #rows = 0;
  #chars = 0;
  #isSuspended = false;

  constructor({ path, clock, random, timers }: InlineHostDeps) {
    this.#timers = timers;
    this.#host = new SqlHost({ path, clock, random, isInline: true, checkpoint: this.#charge });
  }

  readonly #charge = (chars = 0): void => {
    this.#rows += 1;
    this.#chars += chars;
    if (this.#rows > SQL_LIMITS.inlineRowsMax || this.#chars > SQL_LIMITS.inlineDataCharsMax)
      throw new ExecutionInterrupted({ kind: "worker" });
  };

  /** Whether it can take a request for a simple statement. */
  accepts({ transaction, given }: Pick<OpenRequest, "transaction" | "given">): boolean {
    if (this.#isSuspended || transaction !== undefined) return false;
    let bytes = 0;
    for (const value of given.values) bytes += value?.length ?? 0;
    return bytes <= SQL_LIMITS.inlineDataCharsMax;
  }

  /**
   * Opening a snapshot takes several system calls, so the queries of one event loop turn share one.
   * @param minIndex - the log index that the snapshot must include; Infinity for the newest snapshot
   */
  open(request: OpenRequest, minIndex: number): SqlAnswer<SqlBegun> {
    [this.#rows, this.#chars] = [0, 0];
    const isNew = (this.#shared?.index ?? -1) < minIndex;
    const shared = isNew || this.#shared === undefined ? this.#share() : this.#shared;
    const transaction = { id: shared.id, accepted: 0, savepoints: isNew ? [] : undefined };
    const response = this.#host.open({ ...STABLE_SHAPE, ...request, transaction });
    if ("value" in response) shared.index = response.value.snapshot;
    return this.#whole(request, response);
  }

  #share(): { readonly id: number; index: number | undefined } {
    if (this.#shared === undefined) this.#timers.soon(() => this.#unshare());
    else this.#host.end(this.#shared.id);
    this.#lastId += 1;
    this.#shared = { id: this.#lastId, index: undefined };
    return this.#shared;
  }

  #unshare(): void {
    if (this.#shared !== undefined) this.#host.end(this.#shared.id);
    this.#shared = undefined;
  }

  write(request: WriteRequest): SqlAnswer<SqlWriting> {
    [this.#rows, this.#chars] = [0, 0];
    return this.#whole(request, this.#host.write(request));
  }

  hasTablesToConvert(): boolean {
    return !this.#isSuspended && this.#host.hasTablesToConvert();
  }

  /** Closes the database file, and accepts no statement until `resume`. */
  suspend(): void {
    this.#isSuspended = true;
    this.#unshare();
    this.#host.release();
  }

  resume(): void {
    this.#isSuspended = false;
  }

  /** This host keeps no cursor. */
  #whole<T extends SqlBegun | SqlWriting>(
    request: WriteRequest,
    response: SqlAnswer<T>,
  ): SqlAnswer<T> {
    if (!("value" in response) || response.value.whole !== undefined) return response;
    this.#host.close(request.cursor);
    return {
      need: { kind: "worker" },
      drawn: "drawn" in response.value ? response.value.drawn : {},
    };
  }
}
