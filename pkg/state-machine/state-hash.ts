import { types } from "node:util";
import { crc32 } from "node:zlib";
import { type Fields, isObject } from "./capture/containers.ts";
import { runAtOnce, type Steps } from "./capture/steps.ts";
import { isPlainObject } from "./json-check.ts";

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
const CACHED_SUBTREES_MAX = 50_000;
const NUMBERS_PER_MAP = 250_000;
/** The values that one step hashes, which takes a few milliseconds. A step may do twice as much. */
const WORK_PER_STEP = 10_000;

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
const TOO_LARGE = Symbol("too large");

export interface StateHash {
  readonly hash: number;
  /** The value contains class instances, whose private fields the hash cannot see. */
  readonly hasInstances: boolean;
}

/** @param isOrdered - also hashes the order of Map entries and Set members, for local comparisons */
export function hashState(value: unknown, isOrdered = false): StateHash {
  return runAtOnce(hashInSteps(value, isOrdered));
}

/** The value must not change before the last step. */
export function* hashInSteps(value: unknown, isOrdered = false): Steps<StateHash> {
  const hasher = new Hasher(isOrdered ? mix : add);
  let hash: number;
  try {
    hash = yield* hasher.tree(value);
  } catch (error) {
    if (error !== TOO_DEEP) throw error;
    hash = yield* hasher.graph(value as object);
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

/** Hashes a child at once; returns undefined if that would take longer than a step. */
type Attempt = (child: unknown) => number | undefined;

class Hasher {
  hasInstances = false;
  readonly #subtrees = new Map<object, { readonly hash: number; readonly height: number }>();
  readonly #ancestors: object[] = [];
  /** The objects that did not fit into a step. Listing many keys is slow, so they are kept. */
  readonly #large = new Map<object, readonly string[] | undefined>();
  /** The greatest depth reached below the object that is being hashed. */
  #deepest = 0;
  #work = 0;
  /** The work at which the current attempt gives up. */
  #attemptEnd = Number.POSITIVE_INFINITY;
  #stepEnd = WORK_PER_STEP;
  /** Adds a member to the hash of a Map or Set. */
  readonly #combine: typeof add;

  constructor(combine: typeof add) {
    this.#combine = combine;
  }

  *tree(root: unknown): Steps<number> {
    return this.#attempt(root) ?? (yield* this.#descend(root as object));
  }

  /** Generators are several times slower than recursion, so only large objects get one. */
  readonly #attempt: Attempt = (value) => {
    if (!isObject(value)) return this.#primitive(value);
    if (this.#large.has(value) && !this.#subtrees.has(value)) return undefined;
    const depth = this.#ancestors.length;
    const deepest = this.#deepest;
    this.#attemptEnd = this.#work + WORK_PER_STEP;
    try {
      return this.#tree(value);
    } catch (error) {
      if (error !== TOO_LARGE) throw error;
      for (const ancestor of this.#ancestors.splice(depth))
        this.#large.getOrInsert(ancestor, undefined);
      this.#deepest = deepest;
      return undefined;
    }
  };

  #primitive(value: unknown): number {
    this.#work += typeof value === "string" ? 1 + (value.length >> 6) : 1;
    return hashPrimitive(value);
  }

  readonly #tree = (value: unknown): number => {
    if (this.#work > this.#attemptEnd) throw TOO_LARGE;
    if (!isObject(value)) return this.#primitive(value);
    const cached = this.#subtrees.get(value);
    const deepest = this.#reach(value, cached?.height ?? 0);
    if (cached !== undefined) {
      this.#deepest = deepest;
      return cached.hash;
    }
    const workBefore = this.#enter(value);
    return this.#leave(value, this.#object(value, this.#tree), workBefore, deepest);
  };

  *#descend(value: object): Steps<number> {
    const deepest = this.#reach(value, 0);
    const workBefore = this.#enter(value);
    const hash = yield* this.#objectInSteps(value, this.#attempt);
    return this.#leave(value, hash, workBefore, deepest);
  }

  /** @returns the greatest depth so far, including `height` levels below the value */
  #reach(value: object, height: number): number {
    const depth = this.#ancestors.length;
    this.#work += 1;
    // Comparing with the ancestor at half the depth finds a cycle early (Floyd's algorithm).
    if (depth + height > TREE_DEPTH_MAX || this.#ancestors[depth >> 1] === value) throw TOO_DEEP;
    return Math.max(this.#deepest, depth + height);
  }

  #enter(value: object): number {
    this.#deepest = this.#ancestors.length;
    this.#ancestors.push(value);
    return this.#work;
  }

  #leave(value: object, hash: number, workBefore: number, deepest: number): number {
    this.#ancestors.pop();
    if (this.#work - workBefore >= UNCACHED_WORK_MAX) {
      if (this.#subtrees.size >= CACHED_SUBTREES_MAX) this.#subtrees.clear();
      this.#subtrees.set(value, { hash, height: this.#deepest - this.#ancestors.length });
    }
    this.#deepest = Math.max(this.#deepest, deepest);
    return hash;
  }

  /** Counts one unit of work. */
  #isStepOver(): boolean {
    this.#work += 1;
    if (this.#work < this.#stepEnd) return false;
    this.#stepEnd = this.#work + WORK_PER_STEP;
    return true;
  }

  /**
   * Hashes an object graph. Objects are numbered breadth-first and each is hashed once; a reference
   * is hashed as its target's number.
   */
  *graph(root: object): Steps<number> {
    const objects = [root];
    const numbers = new Numbering();
    numbers.add(root);
    const reference = (child: unknown): number =>
      isObject(child) ? mix(TAG.reference, numbers.get(child) ?? -1) : this.#primitive(child);
    let hash = 0;
    for (const object of objects) {
      for (const child of yield* this.#referencesOf(object)) {
        if (numbers.add(child)) objects.push(child);
        if (this.#isStepOver()) yield;
      }
      hash = mix(hash, yield* this.#objectInSteps(object, reference));
      if (this.#isStepOver()) yield;
    }
    return hash;
  }

  /** The objects that `value` refers to, in an order that does not depend on insertion order. */
  *#referencesOf(value: object): Steps<Iterable<object>> {
    if (types.isSet(value)) return value.values().filter(isObject);
    // Each bucket holds a range of ranks, so that no single sort is long.
    const buckets = new Map<number, { readonly rank: number; readonly pair: unknown[] }[]>();
    for (const pair of this.#entriesOf(value)) {
      if (this.#isStepOver()) yield;
      if (!pair.some(isObject)) continue;
      const rank = isObject(pair[0]) ? 0 : hashPrimitive(pair[0]);
      buckets.getOrInsertComputed(rank >> 24, () => []).push({ rank, pair });
    }
    const references: object[] = [];
    for (const [, bucket] of [...buckets].sort(([one], [other]) => one - other)) {
      for (const { pair } of bucket.sort((one, other) => one.rank - other.rank)) {
        for (const child of pair) if (isObject(child)) references.push(child);
        if (this.#isStepOver()) yield;
      }
    }
    return references;
  }

  #entriesOf(value: object): Iterable<[unknown, unknown]> {
    if (types.isMap(value) || Array.isArray(value)) return value.entries();
    if (ArrayBuffer.isView(value)) return [];
    const keys = this.#large.get(value) ?? Object.keys(value);
    return keys.values().map((key) => [key, (value as Fields)[key]]);
  }

  #object(value: object, hashOf: (child: unknown) => number): number {
    if (Array.isArray(value)) {
      let hash: number = TAG.array;
      for (const item of value) hash = mix(hash, hashOf(item));
      return hash;
    }
    if (isPlainObject(value)) return mix(TAG.object, this.#sumOfProperties(value, hashOf));
    let sum = 0;
    if (types.isMap(value)) {
      for (const [key, item] of value) sum = this.#combine(sum, mix(hashOf(key), hashOf(item)));
      return mix(TAG.map, sum);
    }
    if (types.isSet(value)) {
      for (const item of value) sum = this.#combine(sum, hashOf(item));
      return mix(TAG.set, sum);
    }
    return this.#leaf(value) ?? mix(TAG.instance, this.#sumOfProperties(value, hashOf));
  }

  #sumOfProperties(value: object, hashOf: (child: unknown) => number): number {
    const keys = Object.keys(value);
    if (keys.length > WORK_PER_STEP) this.#large.set(value, keys);
    let sum = 0;
    for (const key of keys) {
      const item = (value as Fields)[key];
      if (item !== undefined) sum = add(sum, mix(hashString(key), hashOf(item)));
    }
    return sum;
  }

  /** Computes the same hash as `#object`. */
  *#objectInSteps(value: object, attempt: Attempt): Steps<number> {
    let sum = 0;
    if (Array.isArray(value)) {
      let hash: number = TAG.array;
      for (const item of value) {
        hash = mix(hash, attempt(item) ?? (yield* this.#descend(item)));
        if (this.#isStepOver()) yield;
      }
      return hash;
    }
    const isPlain = isPlainObject(value);
    if (!isPlain && types.isMap(value)) {
      for (const [key, item] of value) {
        const ofKey = attempt(key) ?? (yield* this.#descend(key as object));
        const ofItem = attempt(item) ?? (yield* this.#descend(item as object));
        sum = this.#combine(sum, mix(ofKey, ofItem));
        if (this.#isStepOver()) yield;
      }
      return mix(TAG.map, sum);
    }
    if (!isPlain && types.isSet(value)) {
      for (const item of value) {
        sum = this.#combine(sum, attempt(item) ?? (yield* this.#descend(item as object)));
        if (this.#isStepOver()) yield;
      }
      return mix(TAG.set, sum);
    }
    const ofLeaf = isPlain ? undefined : this.#leaf(value);
    if (ofLeaf !== undefined) return ofLeaf;
    for (const key of this.#large.get(value) ?? Object.keys(value)) {
      const item = (value as Fields)[key];
      if (item === undefined) continue;
      sum = add(sum, mix(hashString(key), attempt(item) ?? (yield* this.#descend(item as object))));
      if (this.#isStepOver()) yield;
    }
    return mix(isPlain ? TAG.object : TAG.instance, sum);
  }

  /** @returns undefined for a class instance */
  #leaf(value: object): number | undefined {
    if (types.isDate(value)) return mix(TAG.date, hashPrimitive(value.getTime()));
    if (types.isRegExp(value)) return hashString(String(value));
    if (types.isAnyArrayBuffer(value)) return this.#bytes(new Uint8Array(value));
    if (ArrayBuffer.isView(value))
      return this.#bytes(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
    this.hasInstances = true;
    return undefined;
  }

  #bytes(bytes: Uint8Array): number {
    this.#work += 8 + (bytes.length >>> 6);
    return mix(TAG.bytes, crc32(bytes));
  }
}

/** Numbers objects in the order of their addition. */
class Numbering {
  /** A Map rehashes all its entries when it grows, so a large one would block for long. */
  readonly #maps = [new Map<object, number>()];
  #count = 0;

  get(object: object): number | undefined {
    for (let at = this.#maps.length - 1; at >= 0; at -= 1) {
      const number = this.#maps[at]?.get(object);
      if (number !== undefined) return number;
    }
    return undefined;
  }

  /** @returns false if the object already has a number */
  add(object: object): boolean {
    if (this.get(object) !== undefined) return false;
    if (this.#maps.at(-1)?.size === NUMBERS_PER_MAP) this.#maps.push(new Map());
    this.#maps.at(-1)?.set(object, this.#count);
    this.#count += 1;
    return true;
  }
}
