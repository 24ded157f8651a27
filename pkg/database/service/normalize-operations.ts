type Fields = Readonly<Record<string, unknown>>;

/** Go, Java and C# clients serialize unset lists and maps as null. */
const MAY_BE_NULL = ["labels", "properties", "detach", "if"] as const;

/**
 * Normalizes a client's write operations before validation. Drops null optional fields, and the
 * `version` field of a put or patch, so that a client can write an entity back as it read it.
 * Anything invalid is left for validation to report.
 */
export function normalizeOperations(input: unknown): unknown {
  if (!Array.isArray(input)) return input;
  return input.some(needsNormalizing)
    ? input.map((one) => (needsNormalizing(one) ? normalize(one) : one))
    : input;
}

function needsNormalizing(operation: unknown): operation is Fields {
  if (typeof operation !== "object" || operation === null) return false;
  const fields = operation as Fields;
  return hasVersionField(fields) || MAY_BE_NULL.some((name) => fields[name] === null);
}

function hasVersionField({ op, version }: Fields): boolean {
  return version !== undefined && typeof op === "string" && /^(put|patch)_/.test(op);
}

function normalize(operation: Fields): Fields {
  const result = { ...operation };
  if (hasVersionField(operation)) delete result.version;
  for (const name of MAY_BE_NULL) if (result[name] === null) delete result[name];
  return result;
}
