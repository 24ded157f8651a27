import { SqlError } from "../errors.ts";
import { type Cell, elementsOf, mapElements, packItems, unpackItems } from "../types/arrays.ts";
import { withoutPadding } from "../types/characters.ts";
import { numericOfFloat, roundNumeric } from "../types/decimal.ts";
import { jsonKind, toJsonb } from "../types/json.ts";
import {
  checkInteger,
  floatCell,
  type IntegerType,
  nearestSingle,
  parseFloatText,
} from "../types/numbers.ts";
import {
  isFiniteNumeric,
  NAN,
  type NumericCell,
  numericOfInteger,
  numericText,
  numericToInt8,
  parseNumeric,
} from "../types/numeric.ts";
import { fromText, type TextContext, toText } from "../types/text.ts";
import { type BaseType, elementOf, isNumber, type SqlType, typeInfo } from "../types/types.ts";
import { roundEven, toSingle } from "./floats.ts";
import type { SqlFunction } from "./function.ts";

type Value = Exclude<Cell, null>;

function fromNumeric(cell: NumericCell, to: SqlType): Value {
  if (to === "numeric") return cell;
  if (to === "float4" || to === "float8") return parseFloatText(numericText(cell), to);
  if (isFiniteNumeric(cell))
    return checkInteger(numericToInt8(roundNumeric(cell, 0)) ?? Infinity, to as IntegerType);
  const what = cell === NAN ? "NaN" : "infinity";
  throw new SqlError("0A000", `cannot convert ${what} to ${typeInfo(to).displayName}`);
}

function fromFloat(value: number, from: SqlType, to: SqlType): Value {
  if (to === "numeric") return numericOfFloat(value, from === "float4" ? 6 : 15);
  if (to === "float4" || to === "float8")
    return floatCell(to === "float4" ? toSingle(value) : value);
  const rounded = roundEven(value);
  return checkInteger(Number.isFinite(rounded) ? BigInt(rounded) : rounded, to as IntegerType);
}

/**
 * Casts between two of the integer, float and `numeric` types.
 * @throws SqlError `22003` if the value is out of range
 */
export function castNumber(cell: Value, from: SqlType, to: SqlType): Value {
  if (from === "numeric") return fromNumeric(cell as NumericCell, to);
  if (from === "float4" || from === "float8") return fromFloat(Number(cell), from, to);
  if (to === "numeric") return numericOfInteger(cell as bigint);
  if (to === "float8") return Number(cell);
  return to === "float4"
    ? nearestSingle(String(cell))
    : checkInteger(cell as bigint, to as IntegerType);
}

function fromJsonb(json: string, to: SqlType): Value {
  const kind = jsonKind(json);
  if (kind !== (to === "bool" ? "boolean" : "number"))
    throw new SqlError("22023", `cannot cast jsonb ${kind} to type ${typeInfo(to).displayName}`);
  const text = toJsonb(json);
  return to === "bool" ? BigInt(text === "true") : fromNumeric(parseNumeric(text), to);
}

/** The casts that SQLite cannot do itself. */
export function castFunctions(context: TextContext): Readonly<Record<string, SqlFunction>> {
  const castText = (cell: Value, type: SqlType): string =>
    type === "bool" ? String(Number(cell) !== 0) : toText(cell, type, context);
  const castElement = (cell: Value, from: BaseType, to: BaseType): Value => {
    if (isNumber(from) && isNumber(to)) return castNumber(cell, from, to);
    if (from === "jsonb" && (isNumber(to) || to === "bool")) return fromJsonb(cell as string, to);
    if (from === "bool" && to === "int4") return cell;
    if (from === "int4" && to === "bool") return BigInt(cell !== 0n);
    const text = from === "bpchar" ? withoutPadding(cell as string) : castText(cell, from);
    return fromText(text, to, context);
  };
  return {
    from_text: (text: string, type: SqlType) => fromText(text, type, context),
    cast_text: castText,
    cast_number: castNumber,
    from_json: fromJsonb,
    /** As in PostgreSQL, an `integer` is reinterpreted, and a `bigint` must be in range. */
    oid_of_integer: (value: bigint, type: SqlType) => {
      if (type !== "int8" || BigInt.asUintN(32, value) === value) return BigInt.asUintN(32, value);
      throw new SqlError("22003", "OID out of range");
    },
    cast_array: (json: string, from: BaseType, to: BaseType) =>
      packItems(
        mapElements(unpackItems(json, from), (cell) =>
          cell === null ? null : castElement(cell, from, to),
        ),
      ),
    /** `array_to_string`. NULL elements are omitted unless there is a string for them. */
    items_text: (json: string, type: SqlType, separator: string, nullTexts = "[null]") => {
      const element = elementOf(type);
      const [nullText] = JSON.parse(nullTexts) as [string | null];
      return elementsOf(unpackItems(json, element))
        .flatMap((cell) => (cell === null ? (nullText ?? []) : toText(cell, element, context)))
        .join(separator);
    },
  };
}
