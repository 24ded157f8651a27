import { messageOf } from "../base/message-of.ts";
import { ReplicationError } from "../replication/errors.ts";
import type { DerivedId, ListenerConnection } from "../sqlite/api/connection.ts";
import type { ConnectionState } from "../sqlite/format/execution.ts";
import type { Control } from "../sqlite/session/control.ts";
import type { Token } from "../sqlite/sql/tokens.ts";
import type { HranaNode } from "./context.ts";
import type { Allocation } from "./memory.ts";
import { OuterSavepoint } from "./outer-savepoint.ts";
import type { Call } from "./request-ids.ts";
import { readsCounter, type StreamCounters } from "./stream-counters.ts";

/**
 * Skips the transactions of one stream that an earlier attempt of the request has committed, and
 * restores the state in which they left the connection. A proxy repeats a request whose node has
 * died, so the commit's request id is looked up before a transaction runs or is reported as lost.
 */
export class RetriedTransactions {
  outerSavepoint: OuterSavepoint = new OuterSavepoint();
  /** The transaction was open on a lost stream, and has not been looked up. */
  isInDoubt = false;
  readonly #source: HranaNode["source"] | undefined;
  readonly #connection: ListenerConnection;
  readonly #counters: StreamCounters;
  #lookupFailure: Error | undefined;
  #begun: Pick<Call, "memory" | "path"> | undefined;
  /** The request whose statements are skipped, up to the end of its committed transaction. */
  #skipped: Allocation | undefined;
  /** The state after that transaction. Version 0.6.0 stored none. */
  #committedState: ConnectionState | undefined;
  /** The request that has rolled back a transaction since its last autocommit write. */
  #rolledBack: Allocation | undefined;

  /** @param source - undefined for a client that cannot write */
  constructor(
    source: HranaNode["source"] | undefined,
    connection: ListenerConnection,
    counters: StreamCounters,
  ) {
    this.#source = source;
    this.#connection = connection;
    this.#counters = counters;
  }

  requestIdOf(call: Call, control: Control | undefined): DerivedId | undefined {
    if (this.#connection.isAutocommit) return call.ids?.ofWrite(call.path);
    return control && this.#commitId(call);
  }

  /** Call before each statement. @returns true if an earlier attempt has committed it */
  async hasCommitted(call: Call, control: Control | undefined): Promise<boolean> {
    const releasesOuter = this.outerSavepoint.track(control);
    if (this.#skipped !== call.memory && !(await this.#lookUp(call, control))) return false;
    const ends = control?.kind === "commit" || control?.kind === "rollback" || releasesOuter;
    this.#skipped = ends ? undefined : call.memory;
    if (ends && !this.#connection.isAutocommit) await this.#connection.execute("ROLLBACK");
    if (ends && this.#committedState === undefined) this.#counters.reset();
    return true;
  }

  /**
   * Call before a write outside a transaction. Resets the counters of a rolled back transaction,
   * because they may differ in each attempt, and a repeated command must be identical.
   */
  beforeAutocommit({ memory }: Call, tokens: readonly Token[]): void {
    if (this.#rolledBack === memory && !readsCounter(tokens)) this.#counters.reset();
    this.#rolledBack = undefined;
  }

  async #lookUp(call: Call, control: Control | undefined): Promise<boolean> {
    const { ids, memory, path = "" } = call;
    if (this.isInDoubt) return this.#resolveDoubt(call, control);
    if (control?.kind === "rollback" && ids !== undefined) this.#rolledBack = memory;
    if (
      !this.#connection.isAutocommit ||
      (control?.kind !== "begin" && control?.kind !== "savepoint")
    )
      return false;
    this.#begun = { memory, path };
    this.outerSavepoint = new OuterSavepoint("name" in control ? { savepoint: control.name } : {});
    return ids?.mayCommit === true && ids.mayWrite && this.#isApplied(call);
  }

  async #resolveDoubt(call: Call, control: Control | undefined): Promise<boolean> {
    const rollsBack = control?.kind === "rollback";
    // Repeats the failure: a later request has another id, so its lookup would report a rollback.
    if (this.#lookupFailure !== undefined && !rollsBack) throw this.#lookupFailure;
    try {
      const isApplied = !rollsBack && call.ids?.mayCommit === true && (await this.#isApplied(call));
      this.isInDoubt = false;
      return isApplied;
    } catch (cause) {
      this.#lookupFailure = outcomeUnknown(cause);
      throw this.#lookupFailure;
    }
  }

  /**
   * Whether an earlier attempt has committed this transaction. The lookup takes the write lock, so
   * an attempt that held the lock has either committed or never will.
   */
  async #isApplied(call: Call): Promise<boolean> {
    if (this.#source === undefined) return false;
    const connection = this.#source.connect({ write: { ...this.#commitId(call) } });
    try {
      if (!(await connection.begin("immediate"))) return false;
      // The transaction has committed, even if its state cannot be read.
      const first = await connection.commit(null).catch(() => undefined);
      this.#committedState = (first?.result ?? undefined) as ConnectionState | undefined;
      this.#connection.restore({ ...this.#connection.save(), ...this.#committedState });
      return true;
    } finally {
      await connection.close();
    }
  }

  #commitId({ ids, memory }: Call): DerivedId | undefined {
    return ids?.ofCommit(this.#begun?.memory === memory ? this.#begun.path : undefined);
  }
}

function outcomeUnknown(cause: unknown): ReplicationError {
  const message = `the stream was lost, and its transaction may have committed: ${messageOf(cause)}`;
  return new ReplicationError("COMMIT_UNKNOWN", message, {
    hint: "roll back, and read the data before you repeat it",
  });
}

export function resultLost(): ReplicationError {
  const message =
    "an earlier attempt of this request has committed the statement, and its result is lost";
  return new ReplicationError("COMMIT_UNKNOWN", message, {
    outcome: "applied",
    hint: "do not repeat it",
  });
}
