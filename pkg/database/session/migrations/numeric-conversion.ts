import { messageOf } from "../../../base/message-of.ts";
import type { Cancel, RuntimeDeps } from "../../../runtime/index.ts";
import type { ConversionStep } from "../../sql/index.ts";
import type { SqlStatement } from "../sql/protocol.ts";
import type { SqlClient } from "../sql/session-context.ts";
import type { SqlSession } from "../sql/sql-session.ts";

export interface NumericConversionDeps extends RuntimeDeps {
  /** Whether this node leads, and has a table to convert. */
  isDue(): boolean;
  openSession(client: SqlClient): Pick<SqlSession, "startStatement" | "write" | "close">;
}

const POLL_MS = 2_000;
/** The pause while only tables with duplicate keys are left, which an operator must resolve. */
const BLOCKED_MS = 600_000;
/** Writers queue behind a step that waits for a long transaction, so it gives up soon. */
const LOCK_TIMEOUT_MS = 500;

export const CONVERSION_STATEMENT: SqlStatement = {
  action: { kind: "write", what: "convert-numerics", needsWriteAccess: true, returnsRows: false },
  text: "",
  place: 0,
  types: [],
  columns: null,
  parameters: [],
};

/** Converts stored `numeric` values on the leader. */
export class NumericConversion {
  readonly #deps: NumericConversionDeps;
  #cancel: Cancel | undefined;
  #isClosed = false;
  #lastFailure = "";

  constructor(deps: NumericConversionDeps) {
    this.#deps = deps;
    this.#schedule(POLL_MS);
  }

  close(): void {
    this.#isClosed = true;
    this.#cancel?.();
  }

  #schedule(delayMs: number): void {
    if (this.#isClosed) return;
    this.#cancel = this.#deps.timers.after(delayMs, () => {
      void this.#run().then((nextMs) => this.#schedule(nextMs));
    });
  }

  /** @returns the time until the next attempt, in milliseconds */
  async #run(): Promise<number> {
    try {
      while (!this.#isClosed && this.#deps.isDue()) {
        const step = await this.#step();
        this.#lastFailure = "";
        this.#report(step);
        if (step.table === undefined) return step.duplicates.length > 0 ? BLOCKED_MS : POLL_MS;
      }
    } catch (error) {
      const cause = messageOf(error);
      const text = "A step of the numeric conversion failed; it will be repeated";
      if (cause !== this.#lastFailure && !this.#isClosed)
        this.#deps.logger.log("info", "numeric_conversion_delayed", text, { cause });
      this.#lastFailure = cause;
    }
    return POLL_MS;
  }

  async #step(): Promise<ConversionStep> {
    const user = "nornicd";
    const session = this.#deps.openSession({
      user,
      database: "",
      processId: 0,
      startedMs: this.#deps.clock.wallMs(),
      address: "",
      viewer: { user, isAdmin: false },
      channels: () => [],
      role: () => "write",
      authorizeWrite: () => {},
      onTerminate: () => session.close(),
    });
    try {
      session.startStatement("-- converting numeric columns to format level 6", 0);
      const { result } = await session.write(
        CONVERSION_STATEMENT,
        { values: [], formats: [], resultFormats: [] },
        { text: "[]", lockTimeoutMs: LOCK_TIMEOUT_MS, readLevel: "LEADER", isReadOnly: undefined },
      );
      return result.conversion as ConversionStep;
    } finally {
      session.close();
    }
  }

  #report({ table, isTableDone, collisions, duplicates }: ConversionStep): void {
    const { logger } = this.#deps;
    const distinct = (all: ConversionStep["collisions"]) =>
      new Map(all.map((one) => [JSON.stringify(one), one])).values();
    for (const one of distinct(collisions)) {
      const text =
        "A numeric key keeps its full digits, because it could not be rounded to what it showed";
      logger.log("warn", "numeric_key_kept", text, { ...one });
    }
    for (const one of distinct(duplicates)) {
      const text = "A table is not converted, because two of its numeric keys are equal";
      const hint = "change or delete one of the rows";
      logger.log("warn", "numeric_key_duplicated", text, { ...one, hint });
    }
    if (isTableDone)
      logger.log("info", "numeric_converted", "A table now stores exact numerics", { table });
  }
}
