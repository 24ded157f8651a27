import { SqlError } from "../errors.js";
import type { Cell } from "../types/arrays.js";
import { unpackInterval } from "../types/interval.js";
import { shiftMicros } from "./datetime.js";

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

function* timeSeries(from: Cell, to: Cell, step: Cell): Iterable<readonly Cell[]> {
  if (from === null || to === null || step === null) return;
  const by = unpackInterval(step as string);
  const [first, last] = [from as bigint, to as bigint];
  const isForward = shiftMicros(0n, by, 1) > 0n;
  if (shiftMicros(0n, by, 1) === 0n) throw new SqlError("22023", "step size cannot equal zero");
  let ordinality = 1n;
  for (let at = first; isForward ? at <= last : at >= last; at = shiftMicros(at, by, 1)) {
    yield [at, ordinality];
    ordinality += 1n;
  }
}

/**
 * Expands a JSON object or array into rows of value, ordinality and key.
 * @param isObject - 1 if an object is expected, 0 for an array
 */
function* jsonRows(json: Cell, isObject: Cell, isText: Cell): Iterable<readonly Cell[]> {
  if (json === null) return;
  const value = JSON.parse(json as string) as unknown;
  const hasExpectedKind = isObject === 1n ? !Array.isArray(value) : Array.isArray(value);
  if (value === null || typeof value !== "object" || !hasExpectedKind)
    throw new SqlError("22023", `cannot extract elements from this JSON value`);
  let ordinality = 1n;
  for (const [key, item] of Object.entries(value)) {
    const text = typeof item === "string" ? item : item === null ? null : JSON.stringify(item);
    yield [isText === 1n ? text : JSON.stringify(item), ordinality, key];
    ordinality += 1n;
  }
}

/** Zips several arrays into rows, padding the shorter ones with NULL. */
function* zipArrays(json: Cell): Iterable<readonly Cell[]> {
  const lists = JSON.parse(json as string) as readonly (readonly unknown[])[];
  const rows = Math.max(...lists.map((list) => list.length));
  for (let row = 0; row < rows; row += 1)
    yield Array.from({ length: ZIP_COLUMNS_MAX }, (_, at) => toCell(lists[at]?.[row] ?? null));
}

const toCell = (item: unknown): Cell => {
  if (typeof item === "boolean") return item ? 1n : 0n;
  return Number.isSafeInteger(item) ? BigInt(item as number) : (item as Cell);
};

const ZIP_COLUMNS_MAX = 8;

export const TABLE_FUNCTIONS: Readonly<Record<string, TableFunction>> = {
  series: { columns: ["value", "place"], parameters: ["a", "b", "step"], rows: series },
  time_series: { columns: ["value", "place"], parameters: ["a", "b", "step"], rows: timeSeries },
  beside: {
    columns: Array.from({ length: ZIP_COLUMNS_MAX }, (_, at) => `c${at + 1}`),
    parameters: ["lists"],
    rows: zipArrays,
  },
  json_rows: {
    columns: ["value", "place", "key"],
    parameters: ["json", "isObject", "isText"],
    rows: jsonRows,
  },
};
