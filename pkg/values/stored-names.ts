import { isUnescaped, storedName } from "./stored.js";

/**
 * Escapes the property names that an operation gives as strings: those of indexes, constraints,
 * increments and checks. Anything malformed is left for the validation.
 * @param isExact - the caller writes stored names, so only a name that lacks its escape gets one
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
