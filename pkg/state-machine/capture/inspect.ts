import { childrenOf, classOf, isGetter, isObject, kindOf, type ObjectKind } from "./containers.ts";
import { OBJECTS_PER_STEP, type Steps } from "./steps.ts";

/** What decides how a value is serialized, and whether the result must be verified. */
export interface Inspection {
  /** The depth to which `v8.serialize` would recurse. */
  readonly depth: number;
  readonly hasNullPrototype: boolean;
  /** True if the value is only data, all of which serialization preserves. */
  readonly isData: boolean;
}

const DATA_CLASS =
  /^(Object|null|Array|Map|Set|Date|Buffer|ArrayBuffer|(Big)?(Int|Uint|Float)\d+Array)$/;
/** An object with at most this many values, all primitive, is cheaper to revisit than to record. */
const REVISITED_VALUES_MAX = 16;

/** Walks a value depth first, in linear time and without recursion. */
export function* inspect(root: unknown): Steps<Inspection> {
  const found = { depth: 0, hasNullPrototype: false, isData: true };
  const visited = new Set<object>();
  const stack = [{ children: [root] as readonly unknown[], next: 0 }];
  let count = 0;
  for (let top = stack.at(-1); top !== undefined; top = stack.at(-1)) {
    if (top.next === top.children.length) {
      stack.pop();
      continue;
    }
    const value = top.children[top.next++];
    if (!isObject(value) || visited.has(value)) continue;
    const kind = kindOf(value);
    const children = childrenOf(value, kind);
    found.depth = Math.max(found.depth, stack.length);
    found.hasNullPrototype ||= Object.getPrototypeOf(value) === null;
    found.isData &&= isData(value, kind, children.length);
    if (children.length > REVISITED_VALUES_MAX || children.some(isObject)) {
      visited.add(value);
      stack.push({ children, next: 0 });
    }
    if (++count % OBJECTS_PER_STEP === 0) yield;
  }
  return found;
}

function isData(value: object, kind: ObjectKind, enumerableCount: number): boolean {
  const name = classOf(value);
  if (name !== "Object" && !DATA_CLASS.test(name)) return false;
  if (kind === "map" || kind === "set") return Reflect.ownKeys(value).length === 0;
  if (kind !== "record") return true;
  const keys = Object.getOwnPropertyNames(value);
  if (keys.length !== enumerableCount) return false;
  for (const key of keys) if (isGetter(value, key)) return false;
  return Object.getOwnPropertySymbols(value).length === 0;
}

/** Whether more than `limit` values are reachable from `root`. */
export function hasMoreValues(root: object, limit: number): boolean {
  const objects = new Set([root]);
  let count = 0;
  for (const value of objects) {
    const kind = kindOf(value);
    // Listing the members of a large collection would itself block the thread.
    if ((kind === "map" || kind === "set") && (value as Set<unknown>).size > limit) return true;
    const children = childrenOf(value, kind);
    count += children.length;
    if (count > limit) return true;
    for (const child of children) if (isObject(child)) objects.add(child);
  }
  return false;
}
