import { SqlError } from "../errors.ts";
import { tokenize } from "../parser/lexer.ts";
import type { SqlType } from "../types/types.ts";
import {
  type RelationName,
  type SequenceOptions,
  storedName,
  type TableDefinition,
  unqualifiedName,
} from "./definition.ts";

/**
 * The ascending counter behind a sequence, from which nodes reserve blocks. Its positions are the
 * sequence's values, negated if the sequence descends, and continue past the end of a cycle.
 */
export interface Counter {
  /** The key of its state in the keyspace `SEQUENCES`. */
  readonly key: string;
  /** The next position while it has no state. */
  readonly first: bigint;
  readonly step: bigint;
}

export interface Sequence extends RelationName {
  readonly id: string;
  readonly options: SequenceOptions;
  readonly counter: Counter;
  /** The lowest and the highest position. */
  readonly bounds: readonly [bigint, bigint];
  readonly sign: 1n | -1n;
  readonly owner: { readonly table: TableDefinition; readonly ordinal: number } | undefined;
  readonly isIdentity: boolean;
  /** Undefined for a column's sequence with the default name and options, which is not stored. */
  readonly definition: TableDefinition | undefined;
}

export const MAX_OF_TYPE = { int2: 2n ** 15n - 1n, int4: 2n ** 31n - 1n, int8: 2n ** 63n - 1n };

/** The position of a counter that ALTER SEQUENCE has replaced. */
export const RETIRED_POSITION = MAX_OF_TYPE.int8 + 2n ** 64n;

export function defaultOptions(columnType: SqlType, stateKey: string): SequenceOptions {
  const type = columnType === "int2" || columnType === "int4" ? columnType : "int8";
  const range = { start: "1", increment: "1", min: "1", max: String(MAX_OF_TYPE[type]) };
  return { type, ...range, cache: "1", isCyclic: false, stateKey, first: "1" };
}

/** Lists the sequences of the tables' columns, and the stored sequences without an owner. */
export function sequencesOf(
  tables: readonly TableDefinition[],
  stored: readonly TableDefinition[],
): readonly Sequence[] {
  const unowned = new Map(stored.map((one) => [one.keyspace, one]));
  const sequences: Sequence[] = [];
  for (const table of tables)
    for (const [ordinal, column] of table.columns.entries())
      for (const id of [column.sequence ?? [], column.ownedSequences ?? []].flat()) {
        const definition = unowned.get(id);
        unowned.delete(id);
        const name = storedName(table.schema, `${unqualifiedName(table)}_${column.name}_seq`);
        const options = definition?.sequence ?? defaultOptions(column.type, id);
        sequences.push({
          ...described(definition ?? { name, schema: table.schema }, options),
          id,
          owner: { table, ordinal },
          isIdentity: id === column.sequence && column.isAlways !== undefined,
          definition,
        });
      }
  for (const [id, definition] of unowned) {
    const own = described(definition, definition.sequence as SequenceOptions);
    sequences.push({ ...own, id, owner: undefined, isIdentity: false, definition });
  }
  return sequences;
}

function described({ name, schema }: RelationName, options: SequenceOptions) {
  const [increment, min, max] = [
    BigInt(options.increment),
    BigInt(options.min),
    BigInt(options.max),
  ];
  const sign = increment > 0n ? 1n : -1n;
  const counter = {
    key: options.stateKey,
    first: BigInt(options.first) * sign,
    step: increment * sign,
  };
  const bounds = sign > 0n ? ([min, max] as const) : ([-max, -min] as const);
  return { name, schema, options, counter, bounds, sign } as const;
}

/** @throws SqlError `2200H` if the position is past the end of a sequence that does not cycle */
export function valueAt(sequence: Sequence, position: bigint): bigint {
  const { bounds, sign, counter, options } = sequence;
  const [low, high] = bounds;
  if (position <= high) return position * sign;
  if (!options.isCyclic) {
    const end = sign > 0n ? "maximum" : "minimum";
    const message = `nextval: reached ${end} value of sequence "${unqualifiedName(sequence)}" (${high * sign})`;
    throw new SqlError("2200H", message);
  }
  const length = (high - low) / counter.step + 1n;
  return (low + (((position - high - 1n) / counter.step) % length) * counter.step) * sign;
}

/**
 * The next position after `setval`.
 * @throws SqlError `22003` if the value is out of bounds
 */
export function positionAfter(sequence: Sequence, value: bigint, isCalled: boolean): bigint {
  const { bounds, sign, counter, options } = sequence;
  const position = value * sign;
  if (position >= bounds[0] && position <= bounds[1])
    return isCalled ? position + counter.step : position;
  const message = `setval: value ${value} is out of bounds for sequence "${unqualifiedName(sequence)}" (${options.min}..${options.max})`;
  throw new SqlError("22003", message);
}

/** The replicated state of a counter. */
export interface CounterState {
  /** The first position that no node has reserved; undefined if there is no state yet. */
  readonly next: bigint | undefined;
  /** Rises with each `setval`, which ends the blocks of earlier generations. */
  readonly generation: number;
  /** False until the first reservation, and after `setval(…, false)`. */
  readonly isCalled: boolean;
}

/** Released versions read only the first element of the row, and write no other. */
export function decodeCounter(data: string | null): CounterState {
  if (data === null) return { next: undefined, generation: 0, isCalled: false };
  const [next, generation = 0, isCalled = 1] = JSON.parse(data) as [string, number?, number?];
  return { next: BigInt(next), generation, isCalled: isCalled === 1 };
}

export function encodeCounter(next: bigint, generation = 0, isCalled = true): string {
  if (!isCalled) return JSON.stringify([String(next), generation, 0]);
  return JSON.stringify(generation === 0 ? [String(next)] : [String(next), generation]);
}

/** `last_value` and `is_called`. As with CACHE in PostgreSQL, reserved values count as used. */
export function lastValueOf(
  sequence: Sequence,
  data: string | null,
): { readonly value: bigint; readonly isCalled: boolean } {
  const { bounds, counter, options, sign } = sequence;
  const { next = counter.first, isCalled } = decodeCounter(data);
  const last = isCalled ? next - counter.step : next;
  if (last > bounds[1] && !options.isCyclic) return { value: bounds[1] * sign, isCalled: true };
  if (last < bounds[0]) return { value: valueAt(sequence, next), isCalled: false };
  return { value: valueAt(sequence, last), isCalled };
}

/** A call `nextval('name')` in the source text of an expression, with its offsets. */
export interface SequenceCall {
  readonly name: string;
  readonly start: number;
  readonly end: number;
}

export function sequenceCallsIn(text: string | null): readonly SequenceCall[] {
  if (text === null || !/nextval/i.test(text)) return [];
  const tokens = tokenize(text);
  return tokens.flatMap((token, at) => {
    const [open, name] = [tokens[at + 1], tokens[at + 2]];
    if (token.kind !== "word" || token.text !== "nextval") return [];
    const close = tokens[tokens[at + 3]?.text === "::" ? at + 5 : at + 3];
    if (open?.text !== "(" || name?.kind !== "text" || close?.text !== ")") return [];
    return [{ name: name.text, start: token.position - 1, end: close.end }];
  });
}

/** @param rename - returns the name to use instead, or undefined to keep the call */
export function withSequenceNames(
  text: string,
  rename: (name: string) => string | undefined,
): string {
  return sequenceCallsIn(text).reduceRight((result, { name, start, end }) => {
    const literal = rename(name)?.replaceAll("'", "''");
    if (literal === undefined) return result;
    return `${result.slice(0, start)}nextval('${literal}'::regclass)${result.slice(end)}`;
  }, text);
}
