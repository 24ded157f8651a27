import { isUnescaped, storedName } from "./stored.ts";

/**
 * Applies `storedName` to the `property` of any operation and to the `properties` of
 * `create_schema`. A malformed operation is returned unchanged, for validation to reject.
 * @param isExact - if true, the names are expected to be escaped already, and only a name with a
 * single leading `$` is changed
 */
export function withStoredNames(operation: unknown, isExact = false): unknown {
  if (typeof operation !== "object" || operation === null) return operation;
  const stored = (name: unknown) =>
    typeof name === "string" && (!isExact || isUnescaped(name)) ? storedName(name) : name;
  const { op, property, properties } = operation as Readonly<Record<string, unknown>>;
  if (op === "create_schema" && Array.isArray(properties)) {
    return { ...operation, properties: properties.map(stored) };
  }
  return stored(property) === property ? operation : { ...operation, property: stored(property) };
}
