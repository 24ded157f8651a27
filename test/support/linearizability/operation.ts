/** The value of a register. Compared strictly: 1 is not "1". */
export type Value = string | number | boolean;

/** The precondition of a compare-and-set. */
export type Expectation =
  { readonly value: Value } | { readonly exists: boolean } | { readonly version: number };

/** The operation definitely did not take effect, and never will. */
export interface Refused {
  readonly kind: "refused";
  readonly reason: string;
}

/** The operation may have taken effect, may do so at any later time, or never. */
export interface Unknown {
  readonly kind: "unknown";
  readonly reason: string;
}

/** The precondition failed and nothing changed. This counts as an observation of the register. */
export interface Mismatch {
  readonly kind: "mismatch";
}

/** `version` is the log index at which the operation took effect, if known. */
export interface Done {
  readonly kind: "done";
  readonly version?: number | undefined;
}

export type ReadOutcome =
  | { readonly kind: "value"; readonly value: Value; readonly version?: number | undefined }
  | { readonly kind: "absent" }
  | { readonly kind: "failed"; readonly reason: string };

/** `existed` is whether the register held a value, if the response reported it. */
export type DeleteOutcome = (Done & { readonly existed?: boolean | undefined }) | Refused | Unknown;

interface Timed {
  readonly key: string;
  readonly client: string;
  /**
   * An integer timestamp from one clock for the whole history. Equal timestamps count as
   * concurrent.
   */
  readonly invokedAt: number;
  /** When the client received the outcome or, for an unknown one, stopped waiting. */
  readonly returnedAt: number;
}

export interface Read extends Timed {
  readonly call: "read";
  readonly outcome: ReadOutcome;
}

export interface Write extends Timed {
  readonly call: "write";
  readonly value: Value;
  readonly outcome: Done | Refused | Unknown;
}

/** `value: null` is a conditional delete. */
export interface CompareAndSet extends Timed {
  readonly call: "cas";
  readonly expect: Expectation;
  readonly value: Value | null;
  readonly outcome: Done | Mismatch | Refused | Unknown;
}

export interface Delete extends Timed {
  readonly call: "delete";
  readonly outcome: DeleteOutcome;
}

/** One call by one client on one key. It is plain data, so a history can be serialized as JSON. */
export type Operation = Read | Write | CompareAndSet | Delete;

/** A malformed history. It indicates a bug in the harness, not in the system under test. */
export class HistoryError extends Error {
  override readonly name = "HistoryError";
}

/** @throws HistoryError naming the operation and the invalid field */
export function validateOperation(operation: Operation, at: number): void {
  const { invokedAt, returnedAt } = operation;
  const refuse = (field: string, rule: string): never => {
    throw new HistoryError(
      `operation ${at} (${operation.call} of key "${operation.key}"): ${field} ${rule}`,
    );
  };
  if (!Number.isSafeInteger(invokedAt)) refuse("invokedAt", "must be an integer");
  if (!Number.isSafeInteger(returnedAt)) refuse("returnedAt", "must be an integer");
  if (returnedAt < invokedAt) refuse("returnedAt", "must not be before invokedAt");
  for (const version of versionsOf(operation)) {
    if (!Number.isSafeInteger(version) || version < 1) {
      refuse("version", "must be a positive integer; omit it if unknown");
    }
  }
}

function versionsOf(operation: Operation): number[] {
  const { outcome } = operation;
  const versions: number[] = [];
  if ("version" in outcome && outcome.version !== undefined) versions.push(outcome.version);
  if (operation.call === "cas" && "version" in operation.expect) {
    versions.push(operation.expect.version);
  }
  return versions;
}
