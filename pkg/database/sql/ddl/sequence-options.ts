import { typeOf } from "../compile/casts.ts";
import { SqlError } from "../errors.ts";
import type { SequenceSpec } from "../parser/ast.ts";
import type { SequenceOptions } from "../tables/definition.ts";
import { MAX_OF_TYPE } from "../tables/sequence.ts";
import { type SqlType, typeInfo } from "../types/types.ts";

const invalid = (message: string) => new SqlError("22023", message);

/** @throws SqlError `22023` unless it is an integer type */
export function sequenceType(type: SqlType, what = "sequence"): SequenceOptions["type"] {
  if (type === "int2" || type === "int4" || type === "int8") return type;
  throw invalid(`${what} type must be smallint, integer, or bigint`);
}

/**
 * Applies the clauses of CREATE or ALTER SEQUENCE, with PostgreSQL's defaults and checks.
 * @param isNew - `before` supplies only the type, and the key of the state
 * @throws SqlError `22023` for inconsistent options
 */
export function withOptions(
  before: SequenceOptions,
  spec: SequenceSpec,
  isNew: boolean,
): SequenceOptions {
  const type = spec.type === undefined ? before.type : sequenceType(typeOf(spec.type));
  const increment = spec.increment ?? BigInt(before.increment);
  if (increment === 0n) throw invalid("INCREMENT must not be zero");
  const [lowest, highest] = [-MAX_OF_TYPE[type] - 1n, MAX_OF_TYPE[type]];
  const bound = (
    given: bigint | null | undefined,
    kept: string,
    byDefault: bigint,
    ofType: bigint,
  ) => {
    if (typeof given === "bigint") return given;
    if (given === null || isNew) return byDefault;
    // A bound that was the limit of the previous type follows the type.
    const wasLimit = [MAX_OF_TYPE[before.type], -MAX_OF_TYPE[before.type] - 1n].includes(
      BigInt(kept),
    );
    return wasLimit ? ofType : BigInt(kept);
  };
  const min = bound(spec.min, before.min, increment > 0n ? 1n : lowest, lowest);
  const max = bound(spec.max, before.max, increment > 0n ? highest : -1n, highest);
  for (const [name, value] of Object.entries({ MAXVALUE: max, MINVALUE: min }))
    if (value < lowest || value > highest)
      throw invalid(
        `${name} (${value}) is out of range for sequence data type ${typeInfo(type).displayName}`,
      );
  if (min >= max) throw invalid(`MINVALUE (${min}) must be less than MAXVALUE (${max})`);
  const start = spec.start ?? (isNew ? (increment > 0n ? min : max) : BigInt(before.start));
  const cache = spec.cache ?? BigInt(before.cache);
  if (cache < 1n) throw invalid(`CACHE (${cache}) must be greater than zero`);
  const options = {
    type,
    start: String(start),
    increment: String(increment),
    min: String(min),
    max: String(max),
    cache: String(cache),
    isCyclic: spec.isCyclic ?? before.isCyclic,
    stateKey: before.stateKey,
    first: isNew || spec.restart !== undefined ? String(spec.restart ?? start) : before.first,
  };
  checkInBounds("START", start, options);
  if (typeof spec.restart === "bigint") checkInBounds("RESTART", spec.restart, options);
  return options;
}

export function checkInBounds(clause: string, value: bigint, { min, max }: SequenceOptions): void {
  if (value < BigInt(min))
    throw invalid(`${clause} value (${value}) cannot be less than MINVALUE (${min})`);
  if (value > BigInt(max))
    throw invalid(`${clause} value (${value}) cannot be greater than MAXVALUE (${max})`);
}
