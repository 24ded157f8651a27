import { types } from "node:util";
import { crc32 } from "node:zlib";
import { isObject } from "./capture/containers.js";
import { isPlainObject } from "./json-check.js";

/**
 * A 32-bit structural hash of an application's state. It ignores the order of properties, Map
 * entries and Set members, object identity, and properties that are undefined. Replicas of
 * different releases compare these hashes, so the values must not change.
 */

/**
 * Maximum nesting depth for hashing a state recursively, as a tree. Deeper states, and all cyclic
 * ones, are hashed as an object graph.
 */
const TREE_DEPTH_MAX = 200;
/** Strings longer than this are hashed with the native CRC32. */
const SHORT_STRING_CHARS = 48;
/** A subtree's hash is cached if it took more work than this, so that shared objects cost O(1). */
const UNCACHED_WORK_MAX = 32;

const TAG = {
  string: 1,
  number: 2,
  bigint: 3,
  other: 4,
  array: 5,
  map: 6,
  set: 7,
  object: 8,
  instance: 9,
  bytes: 10,
  date: 11,
  reference: 12,
} as const;

const NUMBER = new Float64Array(1);
const NUMBER_WORDS = new Int32Array(NUMBER.buffer);
const TOO_DEEP = Symbol("too deep");

export interface StateHash {
  readonly hash: number;
  /** The value contains class instances, whose private fields the hash cannot see. */
  readonly hasInstances: boolean;
}

/** @param isOrdered - also hashes the order of Map entries and Set members, for local comparisons */
export function hashState(value: unknown, isOrdered = false): StateHash {
  const hasher = new Hasher(isOrdered ? mix : add);
  let hash: number;
  try {
    hash = hasher.tree(value);
  } catch (error) {
    if (error !== TOO_DEEP) throw error;
    hash = hasher.graph(value as object);
  }
  return { hash: hash >>> 0, hasInstances: hasher.hasInstances };
}

/** One round of MurmurHash3 with its finalizer. */
export function mix(hash: number, word: number): number {
  let mixed = (Math.imul(hash, 0xcc9e2d51) + 0xe6546b64) ^ word;
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return mixed ^ (mixed >>> 16);
}

export function hashString(text: string): number {
  if (text.length > SHORT_STRING_CHARS) return mix(TAG.string, crc32(text));
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at += 1)
    hash = Math.imul(hash ^ text.charCodeAt(at), 0x1000193);
  return mix(TAG.string, hash);
}

function hashPrimitive(value: unknown): number {
  switch (typeof value) {
    case "string":
      return hashString(value);
    case "number":
      if (value === 0 || Number.isNaN(value)) return mix(TAG.number, value === 0 ? 0 : 1);
      NUMBER[0] = value;
      return mix(mix(TAG.number, NUMBER_WORDS[0] as number), NUMBER_WORDS[1] as number);
    case "bigint":
      return mix(TAG.bigint, hashString(value.toString()));
    case "function":
      return TAG.other;
    default:
      return mix(TAG.other, hashString(String(value)));
  }
}

const add = (sum: number, word: number): number => (sum + word) | 0;

class Hasher {
  hasInstances = false;
  readonly #subtrees = new Map<object, { readonly hash: number; readonly height: number }>();
  readonly #ancestors: object[] = [];
  /** The greatest depth reached below the object that is being hashed. */
  #deepest = 0;
  #work = 0;
  /** Adds a member to the hash of a Map or Set. */
  readonly #combine: typeof add;

  constructor(combine: typeof add) {
    this.#combine = combine;
  }

  readonly tree = (value: unknown): number => {
    this.#work += typeof value === "string" ? 1 + (value.length >> 6) : 1;
    if (!isObject(value)) return hashPrimitive(value);
    const depth = this.#ancestors.length;
    const cached = this.#subtrees.get(value);
    const reached = depth + (cached?.height ?? 0);
    // Comparing with the ancestor at half the depth finds a cycle early (Floyd's algorithm).
    if (reached > TREE_DEPTH_MAX || this.#ancestors[depth >> 1] === value) throw TOO_DEEP;
    const deepest = Math.max(this.#deepest, reached);
    const hash = cached?.hash ?? this.#subtree(value, depth);
    this.#deepest = Math.max(this.#deepest, deepest);
    return hash;
  };

  #subtree(value: object, depth: number): number {
    const workBefore = this.#work;
    this.#deepest = depth;
    this.#ancestors.push(value);
    const hash = this.#object(value, this.tree);
    this.#ancestors.pop();
    if (this.#work - workBefore >= UNCACHED_WORK_MAX) {
      this.#subtrees.set(value, { hash, height: this.#deepest - depth });
    }
    return hash;
  }

  /**
   * Hashes an object graph. Objects are numbered breadth-first and each is hashed once; a reference
   * is hashed as its target's number.
   */
  graph(root: object): number {
    const numbers = new Map<object, number>([[root, 0]]);
    const reference = (child: unknown) =>
      isObject(child) ? mix(TAG.reference, numbers.get(child) ?? -1) : hashPrimitive(child);
    let hash = 0;
    for (const object of numbers.keys()) {
      for (const child of referencesOf(object)) {
        if (!numbers.has(child)) numbers.set(child, numbers.size);
      }
      hash = mix(hash, this.#object(object, reference));
    }
    return hash;
  }

  #object(value: object, hashOf: (child: unknown) => number): number {
    if (Array.isArray(value)) {
      let hash: number = TAG.array;
      for (const item of value) hash = mix(hash, hashOf(item));
      return hash;
    }
    if (isPlainObject(value)) return mix(TAG.object, sumOfProperties(value, hashOf));
    let sum = 0;
    if (types.isMap(value)) {
      for (const [key, item] of value) sum = this.#combine(sum, mix(hashOf(key), hashOf(item)));
      return mix(TAG.map, sum);
    }
    if (types.isSet(value)) {
      for (const item of value) sum = this.#combine(sum, hashOf(item));
      return mix(TAG.set, sum);
    }
    if (types.isDate(value)) return mix(TAG.date, hashPrimitive(value.getTime()));
    if (types.isRegExp(value)) return hashString(String(value));
    this.#work += UNCACHED_WORK_MAX * Number("byteLength" in value);
    if (types.isAnyArrayBuffer(value)) return mix(TAG.bytes, crc32(new Uint8Array(value)));
    if (ArrayBuffer.isView(value)) {
      const bytes = new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
      return mix(TAG.bytes, crc32(bytes));
    }
    this.hasInstances = true;
    return mix(TAG.instance, sumOfProperties(value, hashOf));
  }
}

function sumOfProperties(value: object, hashOf: (child: unknown) => number): number {
  let sum = 0;
  for (const key of Object.keys(value)) {
    const item = (value as Record<string, unknown>)[key];
    if (item !== undefined) sum = (sum + mix(hashString(key), hashOf(item))) | 0;
  }
  return sum;
}

/** The objects that `value` refers to, in an order that does not depend on insertion order. */
function referencesOf(value: object): object[] {
  if (types.isSet(value)) return [...value].filter(isObject);
  const children = [...childrenOf(value)].filter((pair) => pair.some(isObject));
  const rank = (key: unknown) => (isObject(key) ? 0 : hashPrimitive(key));
  return children
    .sort(([one], [other]) => rank(one) - rank(other))
    .flat()
    .filter(isObject);
}

function childrenOf(value: object): ReadonlyMap<unknown, unknown> {
  if (types.isMap(value)) return value;
  if (Array.isArray(value)) return new Map(value.entries());
  return new Map(ArrayBuffer.isView(value) ? [] : Object.entries(value));
}
