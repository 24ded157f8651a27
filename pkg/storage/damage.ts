import { ReplicationError } from "../replication/errors.js";
import {
  type ContentCheck,
  damageText,
  isSound,
  StateMachineError,
} from "../replication/ports/index.js";

/** Next step for an operator when no replica repairs the corruption. */
export const DAMAGE_HINT =
  "read from another node; on a node alone, stop it and run nornicctl damage list";

/** The error for stored data that no longer matches what was written. */
export function damaged(what: string, cause?: unknown): StateMachineError {
  const message = `${what} is damaged on this node's disk`;
  return new StateMachineError("STORAGE_DAMAGED", message, { cause });
}

/**
 * Whether SQLite reported a corrupt file. Constraint failures count as corruption: commands are
 * validated before any write, so a failure means that an index contradicts its table.
 */
export function isDamagedFile(error: unknown): boolean {
  const code = (error as { readonly code?: unknown } | null)?.code;
  return typeof code === "string" && DAMAGE_CODES.some((one) => code.startsWith(one));
}

const DAMAGE_CODES = ["SQLITE_CORRUPT", "SQLITE_NOTADB", "SQLITE_CONSTRAINT", "SQLITE_MISMATCH"];

/** Whether the error is corruption, detected either by SQLite or by our own checksums. */
export function isDamage(error: unknown): boolean {
  const isKnown = error instanceof StateMachineError && error.code === "STORAGE_DAMAGED";
  return isKnown || isDamagedFile(error);
}

/**
 * Runs a read and converts corruption into a client error.
 * @throws ReplicationError `STORAGE_FAILED` naming the corrupt data
 */
export function readable<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    const isKnown = error instanceof StateMachineError && error.code === "STORAGE_DAMAGED";
    if (!isKnown && !isDamagedFile(error)) throw error;
    const { message } = isKnown ? error : damaged("the database");
    throw new ReplicationError("STORAGE_FAILED", message, { hint: DAMAGE_HINT }, { cause: error });
  }
}

/** @throws StateMachineError `STORAGE_DAMAGED` describing the findings, if there are any */
export function assertSound(found: ContentCheck): void {
  if (isSound(found)) return;
  throw new StateMachineError("STORAGE_DAMAGED", damageText(found));
}

/** Rethrows any error except corruption. For closing a store that is about to be replaced. */
export function unlessDamaged(error: unknown): void {
  if (!isDamage(error)) throw error;
}
