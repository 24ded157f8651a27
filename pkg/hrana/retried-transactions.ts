import { messageOf } from "../base/message-of.js";
import { ReplicationError } from "../replication/errors.js";
import type { Control } from "../sqlite/session/control.js";
import type { ListenerConnection } from "../sqlite/session/types.js";
import type { HranaNode } from "./context.js";
import type { Allocation } from "./memory.js";
import type { Call } from "./request-ids.js";

/**
 * A proxy repeats a request whose node has died, and that request may have committed a transaction.
 * Running it again would apply it twice, and so would a client that retries after a rollback error.
 * This class therefore looks up the commit's request id first, for one stream.
 */
export class RetriedTransactions {
  /** The savepoint that began the transaction, if one did. */
  outerSavepoint: string | undefined;
  /** The transaction was open on a lost stream, and has not been looked up. */
  isInDoubt = false;
  readonly #source: HranaNode["source"] | undefined;
  readonly #connection: ListenerConnection;
  #lookupFailure: Error | undefined;
  #begun: Pick<Call, "memory" | "path"> | undefined;
  /** The request whose statements are skipped, up to the end of its committed transaction. */
  #skipped: Allocation | undefined;

  /** @param source - undefined for a client that cannot write */
  constructor(source: HranaNode["source"] | undefined, connection: ListenerConnection) {
    this.#source = source;
    this.#connection = connection;
  }

  requestIdOf(call: Call, control: Control | undefined): string | undefined {
    if (this.#connection.isAutocommit) return call.ids?.ofWrite(call.path);
    return control && this.#commitId(call);
  }

  /** Call before each statement. @returns true if an earlier attempt has committed it */
  async hasCommitted(call: Call, control: Control | undefined): Promise<boolean> {
    if (this.#skipped !== call.memory && !(await this.#lookUp(call, control))) return false;
    const ends =
      control?.kind === "commit" ||
      control?.kind === "rollback" ||
      (control?.kind === "release" && control.name === this.outerSavepoint);
    this.#skipped = ends ? undefined : call.memory;
    if (ends && !this.#connection.isAutocommit) await this.#connection.execute("ROLLBACK");
    return true;
  }

  async #lookUp(call: Call, control: Control | undefined): Promise<boolean> {
    const { ids, memory, path = "" } = call;
    if (this.isInDoubt) return this.#resolveDoubt(call, control);
    if (
      !this.#connection.isAutocommit ||
      (control?.kind !== "begin" && control?.kind !== "savepoint")
    )
      return false;
    this.#begun = { memory, path };
    this.outerSavepoint = "name" in control ? control.name : undefined;
    return ids?.mayCommit === true && ids.mayWrite && this.#isApplied(call);
  }

  async #resolveDoubt(call: Call, control: Control | undefined): Promise<boolean> {
    const rollsBack = control?.kind === "rollback";
    // A later request has another id, so its lookup would wrongly report a rollback.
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

  /** Takes the write lock, so an earlier attempt that held it has either committed or never will. */
  async #isApplied(call: Call): Promise<boolean> {
    if (this.#source === undefined) return false;
    const connection = this.#source.connect({ write: { requestId: this.#commitId(call) } });
    return connection.begin("immediate").finally(() => connection.close());
  }

  #commitId({ ids, memory }: Call): string | undefined {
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
