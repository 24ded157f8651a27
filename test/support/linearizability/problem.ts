import { ABSENT, type Guarded, NONE, toGuarded } from "./guarded.ts";
import type { Operation, Value } from "./operation.ts";

/** A value that exactly one operation writes, with the time span of that write and its readers. */
export interface Block {
  readonly value: number;
  readonly producer: number;
  /** The event position of the block's first return. */
  readonly firstReturn: number;
  /** The event position of the block's last invocation by a non-optional operation. */
  readonly lastInvoke: number;
}

/** One key's history, preprocessed for the search. Positions are indexes into `events`. */
export interface Problem {
  /** In order of invocation. */
  readonly operations: readonly Guarded[];
  /**
   * `i` is the invocation of operation i, and `~i` its return. An operation with an unknown outcome
   * never returns.
   */
  readonly events: Int32Array;
  /** By value id: 1 if only one operation can write the value. */
  readonly unique: Uint8Array;
  /**
   * By value id: the number of non-optional operations that observe a unique value; otherwise 0.
   */
  readonly readers: Int32Array;
  /** The writes with a known version, in version order. */
  readonly byVersion: Int32Array;
  /** Sorted by `firstReturn`. */
  readonly blocks: readonly Block[];
  /** By value id: the index of its block, or `NONE`. */
  readonly blockOf: Int32Array;
  /** By position: the first block whose first return is at or after it. */
  readonly blockFrom: Int32Array;
  /** By operation: the previous optional operation that is interchangeable with it, or `NONE`. */
  readonly twin: Int32Array;
}

/** @param history - operations of one key, in any order */
export function toProblem(history: readonly Operation[]): Problem {
  const identities = new Map<Value, number>();
  const identify = (value: Value) => {
    const known = identities.get(value);
    if (known !== undefined) return known;
    identities.set(value, identities.size + 1);
    return identities.size;
  };
  const all = history.map((operation) => toGuarded(operation, identify));
  const given = all.filter((operation) => operation !== undefined);
  const valueCount = identities.size + 2;
  const producers = producersOf(given, valueCount);
  confirmObservedWrites(given, producers);
  resolveVersionsToValues(given);
  const operations = withoutIrrelevant(given, producers, valueCount).sort(
    (a, b) => a.source.invokedAt - b.source.invokedAt,
  );
  const events = eventsOf(operations);
  const unique = new Uint8Array(valueCount);
  for (const [value, producer] of producers.entries()) {
    if (producer !== undefined && producer !== null && value !== ABSENT) unique[value] = 1;
  }
  return {
    operations,
    events,
    unique,
    readers: readersOf(operations, unique),
    byVersion: versionOrder(operations),
    ...blocksOf(operations, events, unique),
    twin: twinsOf(operations),
  };
}

/** By value id: its only writer, `null` if there are several, or `undefined` if there is none. */
type Producers = readonly (Guarded | null | undefined)[];

function producersOf(operations: readonly Guarded[], valueCount: number): Producers {
  const producers = new Array<Guarded | null | undefined>(valueCount).fill(undefined);
  for (const operation of operations) {
    if (operation.sets <= ABSENT) continue;
    producers[operation.sets] = producers[operation.sets] === undefined ? operation : null;
  }
  return producers;
}

/**
 * Observing a value proves that its only writer took effect, and at which version. That writer's
 * precondition then held too, which may prove another write, so the worklist grows during the loop.
 */
function confirmObservedWrites(operations: readonly Guarded[], producers: Producers): void {
  const certain = operations.filter(({ optional }) => !optional);
  for (const { needValue, needVersion, negated } of certain) {
    const producer = needValue > ABSENT && !negated ? producers[needValue] : undefined;
    if (producer === undefined || producer === null) continue;
    if (producer.version === 0) producer.version = needVersion;
    if (!producer.optional) continue;
    producer.optional = false;
    certain.push(producer);
  }
}

/** Turns a precondition on a known version into one on the value written at that version. */
function resolveVersionsToValues(operations: readonly Guarded[]): void {
  const assigned = new Map<number, number>();
  for (const { version, sets } of operations) if (version > 0) assigned.set(version, sets);
  for (const operation of operations) {
    if (operation.needValue !== NONE || operation.negated) continue;
    operation.needValue = assigned.get(operation.needVersion) ?? NONE;
  }
}

/**
 * Drops optional operations that cannot matter: those that can never take effect, and unobserved
 * writes if no response depends on the register merely holding a value. If one does, all unobserved
 * values are merged into one.
 */
function withoutIrrelevant(
  operations: readonly Guarded[],
  producers: Producers,
  valueCount: number,
): Guarded[] {
  const named = new Uint8Array(valueCount);
  let anyValueCounts = false;
  for (const { needValue, needPresent, needVersion, negated } of operations) {
    if (needValue !== NONE) named[needValue] = 1;
    anyValueCounts ||= needPresent || negated || (needVersion > 0 && needValue === NONE);
  }
  const unobservedValue = valueCount - 1;
  const kept: Guarded[] = [];
  for (const operation of operations) {
    const { sets, needValue, optional } = operation;
    if (optional && needValue > ABSENT && producers[needValue] === undefined) continue;
    if (optional && sets > ABSENT && named[sets] === 0 && producers[sets] !== null) {
      if (!anyValueCounts) continue;
      operation.sets = unobservedValue;
    }
    kept.push(operation);
  }
  return kept;
}

/**
 * Sorts events by time. Invocations come before returns at the same time, so those operations are
 * concurrent.
 */
function eventsOf(operations: readonly Guarded[]): Int32Array {
  const events: { readonly at: number; readonly event: number }[] = [];
  for (const [i, { source }] of operations.entries()) {
    events.push({ at: source.invokedAt, event: i });
    if (source.outcome.kind !== "unknown") events.push({ at: source.returnedAt, event: ~i });
  }
  events.sort((a, b) => a.at - b.at || Number(a.event < 0) - Number(b.event < 0));
  return Int32Array.from(events, ({ event }) => event);
}

function readersOf(operations: readonly Guarded[], unique: Uint8Array): Int32Array {
  const readers = new Int32Array(unique.length);
  for (const { needValue, negated, optional } of operations) {
    if (needValue > ABSENT && unique[needValue] === 1 && !negated && !optional) {
      readers[needValue] = (readers[needValue] as number) + 1;
    }
  }
  return readers;
}

function versionOrder(operations: readonly Guarded[]): Int32Array {
  const versioned = [...operations.keys()].filter((i) => operations[i]!.version > 0);
  return Int32Array.from(versioned.sort((a, b) => operations[a]!.version - operations[b]!.version));
}

/**
 * The write of a unique value and all its readers are contiguous in any linearization. So if an
 * operation of block A returned before one of block B was invoked, all of A precedes B.
 */
function blocksOf(
  operations: readonly Guarded[],
  events: Int32Array,
  unique: Uint8Array,
): Pick<Problem, "blocks" | "blockOf" | "blockFrom"> {
  const producer = new Int32Array(unique.length).fill(NONE);
  const firstReturn = new Int32Array(unique.length).fill(events.length);
  const lastInvoke = new Int32Array(unique.length).fill(NONE);
  for (const [i, { sets, optional }] of operations.entries()) {
    if (sets > ABSENT && unique[sets] === 1 && !optional) producer[sets] = i;
  }
  for (const [position, event] of events.entries()) {
    const { sets, needValue, negated, optional } = operations[event < 0 ? ~event : event]!;
    if (optional) continue;
    for (const value of negated ? [sets] : [sets, needValue]) {
      if (value <= ABSENT) continue;
      if (event >= 0) lastInvoke[value] = position;
      else if (firstReturn[value] === events.length) firstReturn[value] = position;
    }
  }
  const blocks = [...producer.keys()]
    .filter((value) => producer[value] !== NONE)
    .map((value) => ({
      value,
      producer: producer[value]!,
      firstReturn: firstReturn[value]!,
      lastInvoke: lastInvoke[value]!,
    }))
    .sort((a, b) => a.firstReturn - b.firstReturn);
  const blockOf = new Int32Array(unique.length).fill(NONE);
  for (const [at, { value }] of blocks.entries()) blockOf[value] = at;
  const blockFrom = new Int32Array(events.length);
  for (let position = 0, at = 0; position < events.length; position += 1) {
    while (at < blocks.length && blocks[at]!.firstReturn < position) at += 1;
    blockFrom[position] = at;
  }
  return { blocks, blockOf, blockFrom };
}

/**
 * Symmetry reduction: optional operations with the same preconditions and effect are only tried in
 * invocation order.
 */
function twinsOf(operations: readonly Guarded[]): Int32Array {
  const latest = new Map<string, number>();
  return Int32Array.from(operations, (operation, i) => {
    if (!operation.optional) return NONE;
    const { needValue, needPresent, needVersion, sets } = operation;
    const signature = `${needValue},${needPresent},${needVersion},${sets}`;
    const twin = latest.get(signature) ?? NONE;
    latest.set(signature, i);
    return twin;
  });
}
