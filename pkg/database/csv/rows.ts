import type { Value } from "../../storage/values/index.ts";
import type { CsvRecord } from "./decoder.ts";
import { CsvError } from "./errors.ts";

export interface RowHooks {
  readonly onHeader?: ((names: readonly string[]) => void) | undefined;
  /** If set, values in columns without a name are dropped instead of being an error. */
  readonly onDropped?: ((line: number) => void) | undefined;
}

/** Converts records to `LOAD CSV` rows: lists or, `WITH HEADERS`, maps keyed by the first record. */
export function* csvRows(
  records: Iterable<CsvRecord>,
  headers: boolean,
  hooks: RowHooks = {},
): Generator<Value> {
  let names: readonly string[] | undefined;
  for (const record of records) {
    if (!headers) yield record.fields;
    else if (names !== undefined) yield toMap(record, names, hooks);
    else {
      names = headerNames(record);
      hooks.onHeader?.(names);
    }
  }
}

/**
 * Returns the column names of a header record, and rejects duplicates. A name may be empty, like
 * that of the row number column in many exports.
 */
function headerNames({ line, fields }: CsvRecord): readonly string[] {
  const names = fields.map((field) => field?.trim() ?? "");
  const duplicate = names.find((name, at) => name !== "" && names.indexOf(name) < at);
  if (duplicate === undefined) return names;
  throw new CsvError(
    "invalid_header",
    line,
    `names two columns ${JSON.stringify(duplicate)}: give each its own name`,
  );
}

function toMap(
  { line, fields }: CsvRecord,
  names: readonly string[],
  { onDropped }: RowHooks,
): Value {
  const row = new Map<string, Value>();
  for (const [at, name] of names.entries()) {
    if (name !== "" || at === 0) row.set(name, fields[at] ?? null);
  }
  const unnamed = fields.findIndex((field, at) => at > 0 && field !== null && !names[at]);
  if (unnamed >= 0) onDropped?.(line);
  if (unnamed < 0 || onDropped !== undefined) return row;
  const cause =
    unnamed < names.length || names.length === 1
      ? "is that the line with the names?"
      : "a separator outside quotes has probably split a value and shifted the columns.";
  const reason = `has a value in column ${unnamed + 1}, which has no name in the first line: ${cause} To drop such values, append ?extraColumns=ignore to the URL`;
  throw new CsvError("invalid_header", line, reason);
}
