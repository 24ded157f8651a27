import { types } from "node:util";

/** How `v8.serialize` treats an object. A `leaf`, such as a Date or a Buffer, has no children. */
export type ObjectKind = "record" | "array" | "map" | "set" | "leaf";

export type Fields = Record<PropertyKey, unknown>;

export const isObject = (value: unknown): value is object =>
  typeof value === "object" && value !== null;

export function kindOf(value: object): ObjectKind {
  if (Array.isArray(value)) return "array";
  if (Object.getPrototypeOf(value) === Object.prototype) return "record";
  if (types.isMap(value)) return "map";
  if (types.isSet(value)) return "set";
  const isLeaf =
    ArrayBuffer.isView(value) ||
    types.isDate(value) ||
    types.isRegExp(value) ||
    types.isAnyArrayBuffer(value) ||
    types.isNativeError(value) ||
    types.isBoxedPrimitive(value);
  return isLeaf ? "leaf" : "record";
}

/** Classes are compared by name, because a test runner's sandbox has its own built-in classes. */
export function classOf(value: object): string {
  const prototype = Object.getPrototypeOf(value);
  if (prototype === Object.prototype) return "Object";
  if (prototype === null) return "null";
  return Object.hasOwn(prototype, "constructor") ? prototype.constructor.name : "anonymous";
}

const lookupGetter = Reflect.get(Object.prototype, "__lookupGetter__");

/** Several times faster than reading the property's descriptor. */
export function isGetter(value: object, key: PropertyKey): boolean {
  return lookupGetter.call(value, key) !== undefined;
}

/** The values that a container holds, in the order in which they are serialized. */
export function childrenOf(value: object, kind: ObjectKind = kindOf(value)): readonly unknown[] {
  if (kind === "array") return value as unknown[];
  if (kind === "record") return Object.values(value);
  if (kind === "set") return [...(value as Set<unknown>)];
  const children: unknown[] = [];
  if (kind === "leaf") return children;
  (value as Map<unknown, unknown>).forEach((item, key) => void children.push(key, item));
  return children;
}

/** Bounds the memory of a search. It is breadth-first, so only the deepest objects are left out. */
const SEARCHED_OBJECTS_MAX = 2 ** 22;

/** `root` and the objects that it leads to without passing through `excluded`. */
export function reachableFrom(root: object, excluded?: ReadonlySet<unknown>): ReadonlySet<object> {
  const found = new Set([root]);
  for (const value of found) {
    for (const child of childrenOf(value)) {
      if (found.size === SEARCHED_OBJECTS_MAX) return found;
      if (isObject(child) && !excluded?.has(child)) found.add(child);
    }
  }
  return found;
}

export function emptyContainer(kind: ObjectKind): object {
  if (kind === "array") return [];
  if (kind === "map") return new Map();
  return kind === "set" ? new Set() : {};
}

/** Copies the children of `source` into an empty container, converting those that are objects. */
export function fill(target: object, source: object, convert: (child: object) => unknown): void {
  const copy = (child: unknown): unknown => (isObject(child) ? convert(child) : child);
  if (Array.isArray(target)) {
    target.length = (source as unknown[]).length;
    (source as unknown[]).forEach((item, at) => {
      target[at] = copy(item);
    });
  } else if (target instanceof Map) {
    for (const [key, item] of source as Map<unknown, unknown>) target.set(copy(key), copy(item));
  } else if (target instanceof Set) {
    for (const item of source as Set<unknown>) target.add(copy(item));
  } else {
    for (const key of Object.keys(source)) {
      const value = copy((source as Fields)[key]);
      if (key !== "__proto__") (target as Fields)[key] = value;
      else Object.defineProperty(target, key, { value, ...DATA_PROPERTY });
    }
  }
}

const DATA_PROPERTY = { enumerable: true, writable: true, configurable: true };
