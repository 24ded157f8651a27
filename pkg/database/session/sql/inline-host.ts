import type { Clock, Random, Timers } from "../../../runtime/index.ts";
import { InlineScheduler } from "../inline/inline-scheduler.ts";
import { INLINE_LIMITS } from "../inline/limits.ts";
import { ExecutionInterrupted } from "./errors.ts";
import type { OpenRequest, SqlAnswer, SqlBegun, SqlWriting, WriteRequest } from "./protocol.ts";
import { SqlHost } from "./sql-host.ts";

export interface InlineHostDeps {
  readonly path: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly timers: Pick<Timers, "soon">;
}

/** Attempts simple SQL statements on the calling thread, within a budget of rows. */
export class InlineHost extends InlineScheduler {
  readonly #host: SqlHost;
  readonly #timers: InlineHostDeps["timers"];
  /** The snapshot that the queries of this event loop turn share, with its log index once known. */
  #shared: { readonly id: number; index: number | undefined } | undefined;
  #lastId = 0;
  #rows = 0;
  #chars = 0;

  constructor({ path, clock, random, timers }: InlineHostDeps) {
    super({ clock, timers });
    this.#timers = timers;
    this.#host = new SqlHost({ path, clock, random, isInline: true, checkpoint: this.#charge });
  }

  readonly #charge = (chars = 0): void => {
    this.#rows += 1;
    this.#chars += chars;
    if (this.#rows > INLINE_LIMITS.rowsMax || this.#chars > INLINE_LIMITS.dataCharsMax)
      throw new ExecutionInterrupted({ kind: "worker" });
  };

  /**
   * Opening a snapshot takes several system calls, so the queries of one event loop turn share one.
   * @param minIndex - the log index that the snapshot must include; Infinity for the newest snapshot
   */
  open(request: OpenRequest, minIndex: number): SqlAnswer<SqlBegun> {
    [this.#rows, this.#chars] = [0, 0];
    const isNew = (this.#shared?.index ?? -1) < minIndex;
    const shared = isNew || this.#shared === undefined ? this.#share() : this.#shared;
    const transaction = { id: shared.id, accepted: 0, history: isNew ? [] : undefined };
    const response = this.#host.open({ ...request, transaction });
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
    return !this.isSuspended && this.#host.hasTablesToConvert();
  }

  protected release(): void {
    this.#unshare();
    this.#host.release();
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
