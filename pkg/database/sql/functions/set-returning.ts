import { SqlError } from "../errors.ts";
import type { Cell } from "../types/arrays.ts";
import { add, toNumeric } from "../types/decimal.ts";
import { checkEscapes, jsonKind, jsonMembers, toJsonb } from "../types/json.ts";
import { isFiniteNumeric, numericSign } from "../types/numeric.ts";
import { timeSeries } from "./datetime.ts";
import { scalarText } from "./json.ts";

/** A set-returning function as an SQLite virtual table, whose hidden columns are the arguments. */
export interface TableFunction {
  readonly columns: readonly string[];
  readonly parameters: readonly string[];
  rows(...given: readonly Cell[]): Iterable<readonly Cell[]>;
}

function* series(from: Cell, to: Cell, step: Cell): Iterable<readonly Cell[]> {
  if (from === null || to === null || step === null) return;
  const [last, by] = [to as bigint, step as bigint];
  if (by === 0n) throw new SqlError("22023", "step size cannot equal zero");
  let ordinality = 1n;
  for (let at = from as bigint; by > 0n ? at <= last : at >= last; at += by) {
    yield [at, ordinality];
    ordinality += 1n;
  }
}

function* numericSeries(from: Cell, to: Cell, step: Cell): Iterable<readonly Cell[]> {
  if (from === null || to === null || step === null) return;
  if (![from, to, step].every((cell) => isFiniteNumeric(cell as string)))
    throw new SqlError("22023", "the start, stop and step of a series cannot be NaN or infinity");
  const direction = numericSign(step as string);
  if (direction === 0) throw new SqlError("22023", "step size cannot equal zero");
  const [last, by] = [toNumeric(to as string).value, toNumeric(step as string)];
  let ordinality = 1n;
  for (let at = from as string; toNumeric(at).value.cmp(last) !== direction; ordinality += 1n) {
    yield [at, ordinality];
    // The value after the last one may be beyond the range of the type.
    if (toNumeric(at).value.plus(by.value).cmp(last) === direction) return;
    at = add(toNumeric(at), by);
  }
}

/**
 * Expands a JSON object or array into rows of value, ordinality and key.
 * @param isObject - 1 if an object is expected, 0 for an array
 */
function* jsonRows(
  cell: Cell,
  isObject: Cell,
  isText: Cell,
  type: Cell,
): Iterable<readonly Cell[]> {
  if (cell === null) return;
  const json = type === "jsonb" ? toJsonb(cell as string) : (cell as string);
  const [kind, expected] = [jsonKind(json), isObject === 1n ? "object" : "array"];
  if (kind !== expected)
    throw new SqlError("22023", `cannot expand a JSON ${kind}: an ${expected} is expected`);
  let ordinality = 1n;
  if (isObject === 1n || isText === 1n) checkEscapes(json);
  for (const [key, item] of jsonMembers(json)) {
    yield [isText === 1n ? scalarText(item, "json") : item, ordinality, key];
    ordinality += 1n;
  }
}

/** Zips several arrays into rows, padding the shorter ones with NULL. */
function* zipArrays(json: Cell): Iterable<readonly Cell[]> {
  const lists = jsonMembers(json as string).map(([, list]) => jsonMembers(list));
  const rows = Math.max(...lists.map((list) => list.length));
  for (let row = 0; row < rows; row += 1)
    yield Array.from({ length: ZIP_COLUMNS_MAX }, (_, at) =>
      toCell(lists[at]?.[row]?.[1] ?? "null"),
    );
}

function toCell(json: string): Cell {
  if (/^-?\d+$/.test(json)) return BigInt(json);
  return json.startsWith("[") ? json : JSON.parse(json);
}

export const ZIP_COLUMNS_MAX = 8;

export const TABLE_FUNCTIONS: Readonly<Record<string, TableFunction>> = {
  series: { columns: ["value", "place"], parameters: ["a", "b", "step"], rows: series },
  numeric_series: {
    columns: ["value", "place"],
    parameters: ["a", "b", "step"],
    rows: numericSeries,
  },
  time_series: {
    columns: ["value", "place"],
    parameters: ["a", "b", "step", "zone"],
    rows: timeSeries,
  },
  beside: {
    columns: Array.from({ length: ZIP_COLUMNS_MAX }, (_, at) => `c${at + 1}`),
    parameters: ["lists"],
    rows: zipArrays,
  },
  json_rows: {
    columns: ["value", "place", "key"],
    parameters: ["json", "isObject", "isText", "type"],
    rows: jsonRows,
  },
};
