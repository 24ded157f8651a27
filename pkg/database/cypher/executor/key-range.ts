import { kindOf, SORT_KEY_BYTES_KEPT, sortKey, type Value } from "../../../storage/values/index.js";
import type { IndexRange, Seek } from "../planner/plan.js";

export interface KeyRange {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  /** Nodes come in the order of the property behind the equal ones, as far as `orderKey` sees it. */
  readonly isInOrder: boolean;
}

const ALL = { from: Buffer.alloc(0), to: Buffer.of(0xff) };
const ORDER_BYTES = 32;

/** The beginning of a value's key, which indexes keep behind a short key of equal values. */
export function orderKey(value: Value): Buffer {
  return sortKey(value).subarray(0, ORDER_BYTES);
}

/**
 * The index keys of all entities that can satisfy the predicates, and possibly of others.
 * @param evaluate - evaluates a seek's value
 * @returns undefined if no entity can
 */
export function keyRange(plan: IndexRange, evaluate: (seek: Seek) => Value): KeyRange | undefined {
  let prefix: Buffer = Buffer.alloc(0);
  for (const seek of plan.equal) {
    const wanted = evaluate(seek);
    if (wanted === null) return undefined;
    const { key, isExact } = keyOf(wanted);
    prefix = Buffer.concat([prefix, key]);
    if (!isExact) return { ...cut({ from: prefix, to: behind(prefix) }), isInOrder: false };
  }
  const isInOrder = prefix.length + ORDER_BYTES <= SORT_KEY_BYTES_KEPT;
  let { from, to } = prefix.length === 0 ? ALL : { from: prefix, to: behind(prefix) };
  for (const bound of plan.bounds) {
    const wanted = evaluate(bound);
    if (wanted === null && bound.how !== "any") return undefined;
    const range = boundRange(bound, wanted, prefix);
    if (Buffer.compare(range.from, from) > 0) from = range.from;
    if (Buffer.compare(range.to, to) < 0) to = range.to;
  }
  return Buffer.compare(from, to) < 0 ? { ...cut({ from, to }), isInOrder } : undefined;
}

type Bounds = Readonly<Record<"from" | "to", Buffer>>;

function boundRange({ how }: Seek, wanted: Value, prefix: Buffer): Bounds {
  if (how === "any") return { from: prefix, to: Buffer.concat([prefix, sortKey(null)]) };
  const type = Buffer.concat([prefix, sortKey(wanted).subarray(0, 1)]);
  if (how === "prefix") {
    if (typeof wanted !== "string") return { from: type, to: type };
    // Without what ends a text.
    const begin = Buffer.concat([prefix, sortKey(wanted).subarray(0, -TEXT_END_BYTES)]);
    return { from: begin, to: behind(begin) };
  }
  const key = Buffer.concat([prefix, keyOf(wanted).key]);
  return how === "above" ? { from: key, to: behind(type) } : { from: type, to: behind(key) };
}

const TEXT_END_BYTES = 2;

/** Bytes at the beginning of a key that values which compare as equal share, where the rest may differ. */
const SHARED_BYTES: Readonly<Partial<Record<string, number>>> = { datetime: 17, time: 9 };
const EXACT: ReadonlySet<string> = new Set([
  "string",
  "boolean",
  "integer",
  "float",
  "date",
  "localtime",
  "localdatetime",
]);

function keyOf(value: Value): { readonly key: Buffer; readonly isExact: boolean } {
  const kind = kindOf(value);
  const key = sortKey(value);
  if (EXACT.has(kind)) return { key, isExact: true };
  return { key: key.subarray(0, SHARED_BYTES[kind] ?? 1), isExact: false };
}

/** The first key that does not begin with these bytes. */
function behind(prefix: Buffer): Buffer {
  const next = Buffer.from(prefix);
  for (let at = next.length - 1; at >= 0; at -= 1) {
    const byte = next[at] as number;
    if (byte === 0xff) continue;
    next[at] = byte + 1;
    return next.subarray(0, at + 1);
  }
  return Buffer.of(0xff);
}

/** Cut keys stand for all that begin with them, so the end is behind those. */
function cut({ from, to }: Bounds): Bounds {
  const isCut = to.length > SORT_KEY_BYTES_KEPT;
  return {
    from: from.subarray(0, SORT_KEY_BYTES_KEPT),
    to: isCut ? behind(to.subarray(0, SORT_KEY_BYTES_KEPT)) : to,
  };
}
