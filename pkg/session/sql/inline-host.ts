import type { Clock, Random } from "../../runtime/index.js";
import { ExecutionInterrupted } from "./errors.js";
import { SQL_LIMITS } from "./limits.js";
import type { OpenRequest, SqlAnswer, SqlBegun, SqlWriting, WriteRequest } from "./protocol.js";
import { SqlHost } from "./sql-host.js";

export interface InlineHostDeps {
  readonly path: string;
  readonly clock: Clock;
  readonly random: Random;
}

/**
 * Executes simple statements on the calling thread, which costs less than a call to a worker. An
 * execution that exceeds its budget of rows is abandoned, and the session turns to a worker.
 */
export class InlineHost {
  readonly #host: SqlHost;
  #rows = 0;
  #chars = 0;
  #isSuspended = false;

  constructor({ path, clock, random }: InlineHostDeps) {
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

  open(request: OpenRequest): SqlAnswer<SqlBegun> {
    [this.#rows, this.#chars] = [0, 0];
    return this.#whole(request, this.#host.open(request));
  }

  write(request: WriteRequest): SqlAnswer<SqlWriting> {
    [this.#rows, this.#chars] = [0, 0];
    return this.#whole(request, this.#host.write(request));
  }

  /** Closes the database file, and accepts no statement until `resume`. */
  suspend(): void {
    this.#isSuspended = true;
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
