import { closeSync, openSync, unlinkSync, writeFileSync } from "node:fs";
import { isError } from "../../base/built-ins.ts";
import { isNoSpace } from "../../base/index.ts";
import { StateMachineError } from "../../replication/ports/index.ts";
import { isSqliteCorruption } from "../integrity/corruption.ts";

/** Large enough that no file system stores the test write inline in its metadata. */
const PROBE_BYTES = 64 * 1024;

/** Converts a SQLite error to a `StateMachineError`. Other errors are returned unchanged. */
export function toStateMachineError(
  error: unknown,
  path: string,
  write: (path: string) => void = writeProbe,
): unknown {
  const code = (error as { readonly code?: unknown } | null)?.code;
  if (typeof code !== "string" || !code.startsWith("SQLITE_")) return error;
  const isFull =
    code === "SQLITE_FULL" || (code.startsWith("SQLITE_IOERR") && isDiskFull(path, write));
  const message = `${path}: ${isError(error) ? error.message : code} (${code})`;
  const otherCode = isSqliteCorruption(error) ? "STORAGE_DAMAGED" : "STORAGE_FAILED";
  return new StateMachineError(isFull ? "STORAGE_FULL" : otherCode, message, { cause: error });
}

export function isStorageFull(error: unknown): error is StateMachineError {
  return error instanceof StateMachineError && error.code === "STORAGE_FULL";
}

/**
 * Probes for a full disk with a test write. SQLite recognizes only some ENOSPC cases, and reports
 * the rest and exceeded quotas as I/O errors. Free space figures do not reflect quotas.
 */
function isDiskFull(path: string, write: (path: string) => void): boolean {
  try {
    write(`${path}.probe`);
    return false;
  } catch (error) {
    return isNoSpace(error);
  }
}

function writeProbe(path: string): void {
  const file = openSync(path, "w", 0o600);
  try {
    writeFileSync(file, new Uint8Array(PROBE_BYTES));
  } finally {
    closeSync(file);
    unlinkSync(path);
  }
}
