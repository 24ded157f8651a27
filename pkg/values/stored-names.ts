import { isUnescaped, storedName } from "./stored.js";

/**
 * Returns a write operation with its property names in stored form, in which a leading `$` is
 * doubled. This covers the names that index, constraint, increment and check operations give as
 * strings. A malformed operation is returned unchanged, for validation to reject.
 * @param isExact - the caller already supplies stored names, so only a name with a single leading
 * `$` is escaped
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
