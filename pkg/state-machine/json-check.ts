/**
 * Maximum nesting depth: far above that of real data, yet low enough to avoid a stack overflow. A
 * circular value is detected by exceeding this depth.
 */
const DEPTH_MAX = 1_000;

/**
 * Finds a value that `JSON.stringify` would reject or silently change, such as a BigInt or a Map. A
 * property that is `undefined` counts as missing.
 * @param name - the name of the root value in the returned description
 * @param strict - also reject what `JSON.stringify` converts or drops by design: class instances,
 * objects with `toJSON`, `undefined` in an array, functions in an object. Use it for values that
 * must keep their declared type.
 * @returns a description such as `result.total is a BigInt`; undefined if there is no such value
 */
export function findNonJson(value: unknown, name: string, strict: boolean): string | undefined {
  try {
    const problem = visit(value, strict, 0);
    return problem === undefined ? undefined : `${name}${problem}`;
  } catch (error) {
    if (error instanceof RangeError) return `${name} is circular or nested too deeply`;
    return `${name} cannot be read: ${String(error)}`;
  }
}

function visit(value: unknown, strict: boolean, depth: number): string | undefined {
  switch (typeof value) {
    case "string":
    case "boolean":
      return undefined;
    case "number":
      return Number.isFinite(value) ? undefined : ` is ${value}`;
    case "bigint":
      return " is a BigInt";
    case "undefined":
      return strict ? " is undefined" : undefined;
    case "object":
      return value === null ? undefined : visitObject(value, strict, depth + 1);
    default:
      return strict || depth === 0 ? ` is a ${typeof value}` : undefined;
  }
}

function visitObject(value: object, strict: boolean, depth: number): string | undefined {
  if (depth > DEPTH_MAX) throw new RangeError();
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length; at += 1) {
      const problem = visit(value[at], strict, depth);
      if (problem !== undefined) return `[${at}]${problem}`;
    }
    return undefined;
  }
  const fields = value as Readonly<Record<string, unknown>>;
  if (!strict && typeof fields.toJSON === "function") return visit(fields.toJSON(), strict, depth);
  // `Symbol.toStringTag` identifies Map, Set, Promise and typed arrays, whose content JSON would
  // drop or alter.
  if (!isPlainObject(value) && (strict || Symbol.toStringTag in value)) {
    return ` is an instance of ${value.constructor?.name}`;
  }
  for (const key in fields) {
    const problem = fields[key] === undefined ? undefined : visit(fields[key], strict, depth);
    if (problem !== undefined) return `.${key}${problem}`;
  }
  return undefined;
}

/**
 * Whether the value is a plain object, including one from another JavaScript realm such as a test
 * runner's sandbox.
 */
export function isPlainObject(value: object): boolean {
  const prototype = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
