import type { Value } from "../values/index.js";
import { CsvError, type CsvRecord } from "./decoder.js";

/** Records as LOAD CSV gives them: lists or, WITH HEADERS, maps under the names of the first one. */
export function* csvRows(records: Iterable<CsvRecord>, headers: boolean): Generator<Value> {
  let names: readonly string[] | undefined;
  for (const record of records) {
    if (!headers) yield record.fields;
    else if (names === undefined) names = namesOf(record);
    else yield mapOf(record, names);
  }
}

/** The first column may have no name, as that of row numbers has in exports. */
function namesOf({ line, fields }: CsvRecord): readonly string[] {
  const names = fields.map((field) => field?.trim() ?? "");
  const again = names.find((name, at) => name !== "" && names.indexOf(name) < at);
  if (again === undefined) return names;
  throw new CsvError(line, `names two columns ${JSON.stringify(again)}: give each its own name`);
}

function mapOf({ line, fields }: CsvRecord, names: readonly string[]): Value {
  const row = new Map<string, Value>();
  for (const [at, name] of names.entries()) {
    if (name !== "" || at === 0) row.set(name, fields[at] ?? null);
  }
  const lost = fields.findIndex((field, at) => at > 0 && field !== null && !names[at]);
  if (lost < 0) return row;
  const reason = `has a value in column ${lost + 1}, which has no name in the first line: is that the line with the names?`;
  throw new CsvError(line, reason);
}
