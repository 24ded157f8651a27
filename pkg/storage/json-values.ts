import { ReplicationError } from "../replication/errors.js";
import { findNonJson } from "../state-machine/json-check.js";

/**
 * Refuses an operation with a value that JSON would change, such as a Date or NaN. The state machine
 * sees only the encoded value, so it cannot detect the change.
 * @param operation - may itself be an instance of a class
 * @throws ReplicationError `INVALID` naming the value
 */
export function checkJsonValues(operation: object, field: string): void {
  const problem = findNonJson({ ...operation }, field, true);
  if (problem === undefined) return;
  throw new ReplicationError("INVALID", `${problem}, which cannot be represented in JSON`, {
    field,
    hint: 'pass plain objects, arrays and scalars; a property may be a tagged value, such as { "$datetime": "2026-01-31T12:00:00Z" } or { "$float": "NaN" }',
  });
}
