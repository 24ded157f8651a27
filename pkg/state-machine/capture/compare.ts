import { types } from "node:util";
import { childrenOf, classOf, type Fields, isGetter, isObject, kindOf } from "./containers.ts";
import { OBJECTS_PER_STEP, type Steps } from "./steps.ts";

export interface Comparison {
  /** For example `state.jobs differs in its order`. Undefined if no code can tell the two apart. */
  readonly difference: string | undefined;
  /** The values contain class instances, whose private fields the comparison cannot see. */
  readonly hasInstances: boolean;
}

const PATH_CHARS_MAX = 120;

/** Where an object was reached. The path stops at a collection, whose keys are user data. */
interface Path {
  readonly text: string;
  readonly isFinal: boolean;
}

/**
 * Compares two object graphs in linear time: values, classes, the order of properties and members,
 * and which objects are shared.
 * @param isRecord - whether these keys of the root are a fixed set of fields, in any order
 */
export function* compare(
  one: unknown,
  other: unknown,
  isRecord: (keys: readonly PropertyKey[]) => boolean,
): Steps<Comparison> {
  const pairs = new Pairs(isRecord);
  let difference = pairs.add(one, other, { text: "state", isFinal: false });
  for (let at = 0; difference === undefined && at < pairs.count; at += 1) {
    difference = pairs.compareAt(at);
    if (at % OBJECTS_PER_STEP === 0) yield;
  }
  return { difference, hasInstances: pairs.hasInstances };
}

/** The queue of objects that must correspond to each other. */
class Pairs {
  hasInstances = false;
  readonly #ours: object[] = [];
  readonly #theirs: object[] = [];
  readonly #paths: Path[] = [];
  readonly #partners = new Map<object, object>();
  readonly #taken = new Set<object>();
  readonly #isRecord: (keys: readonly PropertyKey[]) => boolean;

  constructor(isRecord: (keys: readonly PropertyKey[]) => boolean) {
    this.#isRecord = isRecord;
  }

  get count(): number {
    return this.#ours.length;
  }

  add(one: unknown, other: unknown, path: Path): string | undefined {
    if (!isObject(one) || !isObject(other)) {
      return isSamePrimitive(one, other) ? undefined : `${path.text} differs`;
    }
    this.#ours.push(one);
    this.#theirs.push(other);
    this.#paths.push(path);
    return undefined;
  }

  compareAt(at: number): string | undefined {
    const one = this.#ours[at] as object;
    const other = this.#theirs[at] as object;
    const path = this.#paths[at] as Path;
    const partner = this.#partners.get(one);
    if (partner === other) return undefined;
    if (partner !== undefined || this.#taken.has(other)) {
      return `${path.text} differs in which objects are shared`;
    }
    this.#partners.set(one, other);
    this.#taken.add(other);
    const kind = kindOf(one);
    const name = classOf(one);
    if (kind !== kindOf(other) || name !== classOf(other)) {
      return `${path.text} differs in its class (${name} and ${classOf(other)})`;
    }
    if (kind === "leaf") return isSameLeaf(one, other) ? undefined : `${path.text} differs`;
    if (kind === "record") {
      this.hasInstances ||= name !== "Object" && name !== "null";
      return this.#fields(one, other, path, at === 0);
    }
    const difference = this.#members(childrenOf(one, kind), childrenOf(other, kind), path);
    return difference ?? (kind === "array" ? undefined : this.#fields(one, other, path, false));
  }

  #members(ours: readonly unknown[], theirs: readonly unknown[], path: Path): string | undefined {
    if (ours.length !== theirs.length) return `${path.text} differs in its size`;
    const inner = path.isFinal ? path : { text: path.text, isFinal: true };
    for (let at = 0; at < ours.length; at += 1) {
      if (at in ours === at in theirs && !this.add(ours[at], theirs[at], inner)) continue;
      return `${path.text} differs in its members or their order`;
    }
    return undefined;
  }

  #fields(one: object, other: object, path: Path, isRoot: boolean): string | undefined {
    const ours = keysOf(one);
    const theirs = keysOf(other);
    if (ours.length !== theirs.length || ours.some((key, at) => key !== theirs[at])) {
      const missing =
        ours.find((key) => !Object.hasOwn(other, key)) ??
        theirs.find((key) => !Object.hasOwn(one, key));
      if (missing !== undefined) return `${extend(path, missing).text} differs`;
      if (!isRoot || !this.#isRecord(ours)) return `${path.text} differs in its property order`;
    }
    for (const key of ours) {
      const difference = this.#field(one as Fields, other as Fields, key, extend(path, key));
      if (difference !== undefined) return difference;
    }
    return undefined;
  }

  #field(one: Fields, other: Fields, key: PropertyKey, path: Path): string | undefined {
    if (!isGetter(one, key)) return this.add(one[key], other[key], path);
    return isGetter(other, key) ? undefined : `${path.text} differs by the loss of a getter`;
  }
}

function keysOf(value: object): readonly PropertyKey[] {
  const names = Object.getOwnPropertyNames(value);
  const symbols = Object.getOwnPropertySymbols(value);
  return symbols.length === 0 ? names : [...names, ...symbols];
}

function extend(path: Path, key: PropertyKey): Path {
  if (path.isFinal) return path;
  const text = `${path.text}.${String(key)}`;
  return { text, isFinal: text.length > PATH_CHARS_MAX };
}

/** `restore` recreates functions and symbols, so their identity is not compared. */
function isSamePrimitive(one: unknown, other: unknown): boolean {
  if (Object.is(one, other)) return true;
  if (typeof one !== typeof other) return false;
  return typeof one === "function" || (typeof one === "symbol" && String(one) === String(other));
}

function isSameLeaf(one: object, other: object): boolean {
  if (ArrayBuffer.isView(one) || types.isAnyArrayBuffer(one)) {
    return bytesOf(one).equals(bytesOf(other as typeof one));
  }
  if (types.isDate(one)) return Object.is(one.getTime(), (other as Date).getTime());
  if (types.isRegExp(one) && one.lastIndex !== (other as RegExp).lastIndex) return false;
  return String(one) === String(other) && `${Object.entries(one)}` === `${Object.entries(other)}`;
}

function bytesOf(value: ArrayBufferView | ArrayBufferLike): Buffer {
  if (!ArrayBuffer.isView(value)) return Buffer.from(value);
  return Buffer.from(value.buffer, value.byteOffset, value.byteLength);
}
