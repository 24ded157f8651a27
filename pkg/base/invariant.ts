/** A bug in this program, never an input or environment error. It stops the process. */
export class InvariantViolation extends Error {
  override readonly name = "InvariantViolation";
}

/**
 * Asserts an internal invariant. Enabled in production.
 * @throws InvariantViolation, which only `cmd` and the simulator may catch
 */
export function invariant(condition: boolean, description: string): asserts condition {
  if (!condition) throw new InvariantViolation(`invariant violated: ${description}`);
}

/** Exhaustiveness check for a `switch`: compiles only if every member of the union has a case. */
export function unreachable(value: never): never {
  throw new InvariantViolation(`unreachable value: ${JSON.stringify(value)}`);
}
