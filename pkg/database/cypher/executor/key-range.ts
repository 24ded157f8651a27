import { kindOf, SORT_KEY_BYTES_KEPT, sortKey, type Value } from "../../../storage/values/index.ts";
import type { IndexRange, Seek } from "../planner/plan.ts";
import { unlessFailing } from "./expressions/deferred-errors.ts";

export interface KeyRange {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  /** The bytes of the keys after the equal properties by which the entries are ordered. */
  readonly orderedBytes: number;
}

const ALL = { from: Buffer.alloc(0), to: Buffer.of(0xff) };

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
    if (!isExact) return { ...cut({ from: prefix, to: behind(prefix) }), orderedBytes: 0 };
  }
  const orderedBytes = Math.max(0, SORT_KEY_BYTES_KEPT - prefix.length);
  let { from, to } = prefix.length === 0 ? ALL : { from: prefix, to: behind(prefix) };
  for (const bound of plan.bounds) {
    const wanted = evaluate(bound);
    if (wanted === null && bound.how !== "any") return undefined;
    const range = boundRange(bound, wanted, prefix);
    from = greater(from, range.from);
    to = lesser(to, range.to);
  }
  if (plan.alternatives?.length) {
    const { alternatives, index, equal } = plan;
    const ends = (side: Side): Buffer[] =>
      alternatives.map((seeks) =>
        compositeEnd(prefix, index.properties.slice(equal.length), { seeks, side, evaluate }),
      );
    from = greater(from, ends("above").reduce(lesser));
    to = lesser(to, ends("below").reduce(greater));
  }
  return Buffer.compare(from, to) < 0 ? { ...cut({ from, to }), orderedBytes } : undefined;
}

const greater = (one: Buffer, other: Buffer): Buffer => (one.compare(other) > 0 ? one : other);
const lesser = (one: Buffer, other: Buffer): Buffer => (one.compare(other) < 0 ? one : other);

type Side = "above" | "below";

/** The end of a range that includes the keys with these bytes, or with `isStrict` excludes them. */
function endAt(key: Buffer, side: Side, isStrict: boolean): Buffer {
  const excludes = isStrict && key.length <= SORT_KEY_BYTES_KEPT;
  return excludes === (side === "above") ? behind(key) : key;
}

/** One end of the keys that satisfy some seeks. For `a >= 1 AND b > 2`, they start after (1, 2). */
function compositeEnd(
  prefix: Buffer,
  [property, ...later]: readonly string[],
  search: { seeks: readonly Seek[]; side: Side; evaluate: (seek: Seek) => Value },
): Buffer {
  const { seeks, side, evaluate } = search;
  let end = endAt(prefix, side, false);
  for (const seek of seeks) {
    if (seek.key !== property || (seek.how !== side && seek.how !== "equal")) continue;
    const wanted = unlessFailing(() => evaluate(seek));
    if (wanted === undefined) continue;
    const { key, isExact } = keyOf(wanted);
    const longer = Buffer.concat([prefix, key]);
    const own =
      isExact && !seek.isStrict
        ? compositeEnd(longer, later, search)
        : endAt(longer, side, isExact);
    end = side === "above" ? greater(end, own) : lesser(end, own);
  }
  return end;
}

type Bounds = Readonly<Record<"from" | "to", Buffer>>;

function boundRange({ how, isStrict = false }: Seek, wanted: Value, prefix: Buffer): Bounds {
  if (how === "any") return { from: prefix, to: Buffer.concat([prefix, sortKey(null)]) };
  const type = Buffer.concat([prefix, sortKey(wanted).subarray(0, 1)]);
  if (how === "prefix") {
    if (typeof wanted !== "string") return { from: type, to: type };
    // Without what ends a text.
    const begin = Buffer.concat([prefix, sortKey(wanted).subarray(0, -TEXT_END_BYTES)]);
    return { from: begin, to: behind(begin) };
  }
  const { key, isExact } = keyOf(wanted);
  const end = endAt(Buffer.concat([prefix, key]), how as Side, isStrict && isExact);
  return how === "above" ? { from: end, to: behind(type) } : { from: type, to: end };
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
