import { ReplicationError } from "../../replication/errors.ts";
import {
  type ContentCheck,
  damageText,
  isValidContent,
  StateMachineError,
} from "../../replication/ports/index.ts";

/** Next step for an operator when no replica repairs the corruption. */
export const CORRUPTION_HINT =
  "read from another node; on a standalone node, stop it and run nornicctl damage list";

/** The error for stored data that no longer matches what was written. */
export function corruptionError(subject: string, cause?: unknown): StateMachineError {
  const message = `${subject} is corrupt on this node's disk`;
  return new StateMachineError("STORAGE_DAMAGED", message, { cause });
}

/**
 * Whether SQLite reported a corrupt file. Constraint failures count as corruption: commands are
 * validated before any write, so a failure means that an index contradicts its table.
 */
export function isSqliteCorruption(error: unknown): boolean {
  const code = (error as { readonly code?: unknown } | null)?.code;
  return typeof code === "string" && CORRUPTION_CODES.test(code);
}

const CORRUPTION_CODES = /^SQLITE_(CORRUPT|NOTADB|CONSTRAINT|MISMATCH)/;

export function isCorruptionError(error: unknown): error is StateMachineError {
  return error instanceof StateMachineError && error.code === "STORAGE_DAMAGED";
}

/** Whether the error is corruption, detected either by SQLite or by our own checksums. */
export function isCorruption(error: unknown): boolean {
  return isCorruptionError(error) || isSqliteCorruption(error);
}

/**
 * Runs a read and converts corruption into a client error.
 * @throws ReplicationError `STORAGE_FAILED` naming the corrupt data
 */
export function guardRead<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!isCorruption(error)) throw error;
    const { message } = isCorruptionError(error) ? error : corruptionError("the database");
    throw new ReplicationError(
      "STORAGE_FAILED",
      message,
      { hint: CORRUPTION_HINT },
      { cause: error },
    );
  }
}

/** @throws StateMachineError `STORAGE_DAMAGED` describing the findings, if there are any */
export function assertNoCorruption(found: ContentCheck): void {
  if (isValidContent(found)) return;
  throw new StateMachineError("STORAGE_DAMAGED", damageText(found));
}

/** For closing a store that is about to be replaced, where corruption no longer matters. */
export function ignoreCorruption(error: unknown): void {
  if (!isCorruption(error)) throw error;
}
