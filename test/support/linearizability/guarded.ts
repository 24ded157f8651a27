import type { Expectation, Operation, Value } from "./operation.ts";

/** The value id of an absent register. Written values have ids from 1. */
export const ABSENT = 0;
/** Means "no precondition" in `needValue`, and "no write" in `sets`. */
export const NONE = -1;

/**
 * An operation normalized for the search: preconditions and an optional assignment. All
 * preconditions must hold, except that a negated operation has a single one, which must fail.
 */
export interface Guarded {
  readonly source: Operation;
  /** The required value id, `ABSENT`, or `NONE`. */
  needValue: number;
  readonly needPresent: boolean;
  /** The required version; 0 for any. */
  readonly needVersion: number;
  readonly negated: boolean;
  /** The value id written; `ABSENT` for a delete, `NONE` if nothing is written. */
  sets: number;
  /** The version of the write; 0 if unknown. */
  version: number;
  /**
   * True if the operation may never take effect: its outcome is unknown, and nothing observed its
   * write.
   */
  optional: boolean;
}

interface Needs {
  readonly needValue: number;
  readonly needPresent: boolean;
  readonly needVersion: number;
}

const NO_NEEDS: Needs = { needValue: NONE, needPresent: false, needVersion: 0 };

/**
 * @param identify - interns a value as an id from 1
 * @returns undefined for refused operations and failed reads, which constrain nothing
 */
export function toGuarded(
  source: Operation,
  identify: (value: Value) => number,
): Guarded | undefined {
  const { outcome } = source;
  if (outcome.kind === "refused" || outcome.kind === "failed") return undefined;
  const guard = (needs: Needs, sets: number): Guarded => ({
    source,
    needValue: needs.needValue,
    needPresent: needs.needPresent,
    needVersion: needs.needVersion,
    negated: outcome.kind === "mismatch",
    sets: outcome.kind === "mismatch" ? NONE : sets,
    version: outcome.kind === "done" ? (outcome.version ?? 0) : 0,
    optional: outcome.kind === "unknown",
  });
  switch (source.call) {
    case "read":
      return guard(needsOfRead(source.outcome, identify), NONE);
    case "write":
      return guard(NO_NEEDS, identify(source.value));
    case "cas":
      return guard(
        needsOf(source.expect, identify),
        source.value === null ? ABSENT : identify(source.value),
      );
    case "delete":
      return guard(needsOfDelete(source.outcome), ABSENT);
  }
}

function needsOfRead(
  outcome: Extract<Operation, { call: "read" }>["outcome"],
  identify: (value: Value) => number,
): Needs {
  if (outcome.kind !== "value") return { ...NO_NEEDS, needValue: ABSENT };
  return {
    needValue: identify(outcome.value),
    needPresent: false,
    needVersion: outcome.version ?? 0,
  };
}

function needsOf(expect: Expectation, identify: (value: Value) => number): Needs {
  if ("value" in expect) return { ...NO_NEEDS, needValue: identify(expect.value) };
  if ("version" in expect) return { ...NO_NEEDS, needVersion: expect.version };
  return expect.exists ? { ...NO_NEEDS, needPresent: true } : { ...NO_NEEDS, needValue: ABSENT };
}

function needsOfDelete(outcome: Extract<Operation, { call: "delete" }>["outcome"]): Needs {
  if (outcome.kind !== "done" || outcome.existed === undefined) return NO_NEEDS;
  return outcome.existed ? { ...NO_NEEDS, needPresent: true } : { ...NO_NEEDS, needValue: ABSENT };
}
