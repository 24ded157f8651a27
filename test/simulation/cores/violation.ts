import { InvariantViolation } from "../../../pkg/base/index.ts";

/** A safety or liveness property was violated. */
export class Violation extends Error {
  override readonly name = "Violation";
}

/** A core's own invariant failure also counts as a violation. */
export function isViolation(error: unknown): error is Error {
  return error instanceof Violation || error instanceof InvariantViolation;
}
