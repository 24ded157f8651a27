/**
 * Type tests that work across realms. Jest and Vitest's VM pools run tests in a `node:vm` context
 * with its own built-in classes, so `instanceof` fails between a test's values and those of Node.js.
 */

function hasTag(value: unknown, tag: string): boolean {
  return typeof value === "object" && Object.prototype.toString.call(value) === tag;
}

export function isError(value: unknown): value is Error {
  if (value instanceof Error) return true;
  if (typeof value !== "object" || value === null || value instanceof Object) return false;
  // The errors of better-sqlite3 only inherit from `Error`, and so lack its tag.
  return Object(value).constructor?.name === "Error" || isError(Object.getPrototypeOf(value));
}

export function isDate(value: unknown): value is Date {
  return value instanceof Date || hasTag(value, "[object Date]");
}

export function isMap(value: unknown): value is Map<unknown, unknown> {
  return value instanceof Map || hasTag(value, "[object Map]");
}

export function isPromise(value: unknown): value is Promise<unknown> {
  return value instanceof Promise || hasTag(value, "[object Promise]");
}

/** Whether the value is an object literal, or has no prototype. */
export function isPlainObject(value: object): boolean {
  const prototype: object | null = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === null) return true;
  return Object.getPrototypeOf(prototype) === null && prototype.constructor?.name === "Object";
}
