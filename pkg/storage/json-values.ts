import { isDate } from "../base/built-ins.ts";
import { ReplicationError } from "../replication/errors.ts";
import { findNonJson } from "../state-machine/json-check.ts";
import { STORAGE_LIMITS } from "./limits.ts";

/**
 * Refuses an operation with a value that JSON would lose, such as a Map or NaN. The state machine
 * sees only the encoded value, so it cannot detect the loss.
 * @param callsToJson - whether the encoder stores the result of a value's `toJSON` method
 * @throws ReplicationError `INVALID` naming the value
 */
export function checkJsonValues(operation: object, field: string, callsToJson = true): void {
  if (findNonJson(operation, field, true) === undefined) return;
  const problem = findNonJson(asEncoded(operation, callsToJson, []), field, true);
  if (problem === undefined) return;
  throw new ReplicationError("INVALID", `${problem}, which cannot be represented in JSON`, {
    field,
    hint: 'pass plain objects, arrays and scalars; a property may be a tagged value, such as { "$datetime": "2026-01-31T12:00:00Z" } or { "$float": "NaN" }',
  });
}

/** Replaces each instance of a class whose content the encoder keeps with that content. */
function asEncoded(given: unknown, callsToJson: boolean, parents: readonly unknown[]): unknown {
  if (parents.includes(given) || parents.length > STORAGE_LIMITS.valueDepthMax * 2) return given;
  const { toJSON } = Object(given);
  const isInvalidDate = isDate(given) && Number.isNaN(given.getTime());
  const converts = callsToJson && typeof toJSON === "function" && !isInvalidDate;
  const value: unknown = converts ? toJSON.call(given) : given;
  const convert = (item: unknown): unknown => asEncoded(item, callsToJson, [...parents, given]);
  if (Array.isArray(value)) return value.map(convert);
  if (Object.prototype.toString.call(value) !== "[object Object]") return value;
  // An instance without fields of its own has its content in private ones.
  const fields = Object.entries(value as object);
  if (fields.length === 0) return value;
  return Object.fromEntries(fields.map(([name, item]) => [name, convert(item)]));
}
