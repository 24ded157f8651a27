import { messageOf } from "../base/message-of.ts";

export type BackupErrorCode =
  /** The object store did not respond, or refused the request. */
  | "BACKUP_UNAVAILABLE"
  /** The location holds no backup, or lacks an object of it. */
  | "BACKUP_MISSING"
  | "BACKUP_CORRUPT"
  /** The encryption key is absent, wrong, or given for an unencrypted object. */
  | "BACKUP_KEY"
  /** The recovery target is outside the backup, or ambiguous. */
  | "BACKUP_TARGET";

export class BackupError extends Error {
  readonly code: BackupErrorCode;
  /** The next step for the operator. */
  readonly hint: string;
  override readonly name = "BackupError";
  /** The hint names flags of `nornicctl restore`, which other callers must say. */
  readonly needsTarget: boolean;

  constructor(
    code: BackupErrorCode,
    message: string,
    hint: string,
    options?: ErrorOptions & { readonly needsTarget?: boolean },
  ) {
    super(message, options);
    this.code = code;
    this.hint = hint;
    this.needsTarget = options?.needsTarget === true;
  }
}

const OTHER_TARGET =
  "copy the object back from a replica of the backup, or choose a target that does not need it with --position";

export function missingObject(name: string, detail = ""): BackupError {
  const message = `the backup object ${name} is missing${detail}`;
  return new BackupError("BACKUP_MISSING", message, OTHER_TARGET, { needsTarget: true });
}

export function corruptObject(name: string, defect: string): BackupError {
  const message = `the backup object ${name} is corrupt: ${defect}`;
  const hint = name.includes("/snapshot-")
    ? "copy the object back from a replica of the backup, or delete it to restore from an earlier snapshot"
    : OTHER_TARGET;
  return new BackupError("BACKUP_CORRUPT", message, hint, { needsTarget: hint === OTHER_TARGET });
}

/** Resolves to undefined if the object is missing, is corrupt or has another key. */
export function unlessUnreadable<T>(reading: Promise<T>): Promise<T | undefined> {
  return reading.catch((error: unknown) => {
    if (error instanceof BackupError && error.code !== "BACKUP_UNAVAILABLE") return undefined;
    throw error;
  });
}

export const isMissing = (error: unknown): boolean =>
  error instanceof BackupError && error.code === "BACKUP_MISSING";

/** The cause of a failed request, and its remedy. */
export function describeFailure(error: unknown): string {
  const isUnavailable = error instanceof BackupError && error.code === "BACKUP_UNAVAILABLE";
  return isUnavailable ? `${error.message}; ${error.hint}` : messageOf(error);
}
