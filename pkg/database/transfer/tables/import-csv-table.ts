import { basename } from "node:path";
import { sh } from "../../../base/shell.ts";
import { checkOverrides, type OpenColumn, surveyColumns } from "../csv/column-survey.ts";
import { type Conventions, CsvTable } from "../csv/csv-table.ts";
import { NULL_MARKER, normalizeNumber } from "../csv/numbers.ts";
import type { SurveyedColumn } from "../csv/table.ts";
import type { SqlResult } from "../database.ts";
import { inputError, isRefusal, RecordError, shown, TransferError, usageError } from "../errors.ts";
import { importKey } from "../import/checkpoint.ts";
import { toBadRow } from "../import/graph-input.ts";
import type { ImportRun } from "../import/import-run.ts";
import { KeySet } from "../key-set.ts";
import type { CsvFiles } from "../options.ts";
import { copyLine, sqlName, sqlString } from "../quoting.ts";
import { isoDate } from "../typed-text.ts";
import { surveyUnits } from "./import-tables.ts";
import { SqlLoader } from "./sql-loader.ts";
import { NAME, type SqlUnit } from "./sql-unit.ts";
import { planUpsert, readUniqueKeys, type Upsert } from "./table-key.ts";

/** By the OID of the type. */
const TEXT_TYPES = [25, 1042, 1043, 114, 3802];
const INTEGER_TYPES = [20, 21, 23];
export const NUMBER_TYPES = [...INTEGER_TYPES, 700, 701, 1700];
const DATE_TYPES = [1082, 1114, 1184];
const INFERRED = {
  long: ["bigint", 20],
  double: ["numeric", 1700],
  boolean: ["boolean", 16],
  string: ["text", 25],
} as const;

const ID = /^id$/i;

interface TableColumn {
  /** The position in the file. */
  readonly at: number;
  readonly name: string;
  readonly type: number;
}

export function checkTableName(name: string): void {
  if (!new RegExp(`^${NAME}$`).test(name))
    throw usageError(`${name} is not the name of a table`, "quote it as in SQL");
}

/** Copies CSV files into a table, which is created if it does not exist. */
export async function importCsvTable(run: ImportRun, name: string, files: CsvFiles): Promise<void> {
  checkTableName(name);
  const csv = new CsvTable(run, files);
  const key = importKey(name, ...[files.file].flat().map((path) => basename(path)));
  const loader = new SqlLoader(run, csv.path, key);
  try {
    const existing = await describe(loader, name);
    const hasRows = existing !== undefined && existing.rowCount > 0;
    // A checkpoint is void once its table has been dropped or emptied.
    const resumed = hasRows ? await loader.interrupted() : undefined;
    const known = existing && matchColumns(csv, name, existing);
    const unique = known && (await loader.use((client) => readUniqueKeys(client, name)));
    const names = known?.map((column) => column.name) ?? csv.names.filter(Boolean);
    const upsert = planUpsert(run.options, name, names, unique);
    if (unique && hasRows && !resumed && !run.options.append) {
      const supplied = requireKey(name, names, unique);
      if (!upsert) run.badRowsHint = `${sh`--key ${supplied.join()}`} updates existing rows`;
    }
    const read = await planRows(run, loader, csv, { name, known, upsert });
    await surveyUnits(run, { size: csv.size, read });
    run.addSkipped(csv.skipped);
    if (
      csv.skipped > 0 &&
      !csv.isFormatted &&
      !run.options.emptyRows &&
      !run.options.repeatedHeaders
    )
      run.warn(
        `${csv.path}: skipped empty rows or repeated headers; --empty-rows keep and --repeated-headers keep import them`,
      );
    run.beginPhase(run.options.dryRun ? "checking" : "importing", csv.size);
    await loader.load(read(), resumed);
  } finally {
    await loader.close();
  }
}

interface Target {
  readonly name: string;
  /** Undefined if the table is to be created. */
  readonly known: readonly TableColumn[] | undefined;
  readonly upsert: Upsert | undefined;
}

/** Decides the types of the columns and reports the plan. */
async function planRows(
  run: ImportRun,
  loader: SqlLoader,
  csv: CsvTable,
  { name, known, upsert }: Target,
): Promise<() => Generator<SqlUnit>> {
  const named = csv.names.flatMap((text, at) => (text === "" ? [] : { at, name: text }));
  const open: readonly OpenColumn[] =
    known
      ?.filter(({ type }) => NUMBER_TYPES.includes(type))
      .map(({ at, type }) => ({
        at,
        name: csv.names[at] as string,
        use: "number",
        isInteger: INTEGER_TYPES.includes(type),
      })) ??
    named.map((column) => ({
      ...column,
      use: ID.test(column.name) || upsert?.key.includes(column.name) ? "id" : "column",
    }));
  checkOverrides(run.options, open);
  csv.singleQuotedColumn();
  const surveyed = await surveyColumns(run, csv, open);
  const inferred = (at: number) => INFERRED[surveyed.get(at)?.type ?? "string"];
  const columns = known ?? named.map((column) => ({ ...column, type: inferred(column.at)[1] }));
  const list = columns
    .map((column) => `${sqlName(column.name)} ${inferred(column.at)[0]}`)
    .concat(upsert ? `PRIMARY KEY (${upsert.key.map(sqlName).join(", ")})` : [])
    .join(", ");
  if (!known) run.warn(`the table is new: ${name} (${list})`);
  const definitions = known && (await readDefinitions(loader, name));
  const isRequired =
    upsert !== undefined || columns.some((column) => definitions?.get(column.name)?.isRequired);
  csv.conventions = conventionsOf(csv, columns, isRequired, known === undefined);
  run.addPlan({
    file: csv.path,
    dialect: csv.dialect,
    columns: columns.map(({ at, name: column }) => {
      const { decimal, type } = surveyed.get(at) ?? {};
      const comma = decimal === "," && type === "double" ? " (decimal comma)" : "";
      return { name: column, type: (definitions?.get(column)?.type ?? inferred(at)[0]) + comma };
    }),
    target: `rows of the table ${name}${upsert ? ` by ${upsert.key.join()}` : ""}`,
  });
  const text = known ? "SELECT 1" : `CREATE TABLE ${name} (${list})`;
  return function* (): Generator<SqlUnit> {
    yield { kind: "statement", file: csv.path, line: 1, text, isGenerated: true };
    yield* withUniqueKeys(rowUnits(run, csv, name, columns, surveyed, upsert));
  };
}

/**
 * An export writes a row of nulls as a spreadsheet writes an unused row, and may have a row that
 * equals the header. Such rows are data wherever the table could hold them.
 */
function conventionsOf(
  csv: CsvTable,
  columns: readonly TableColumn[],
  isRequired: boolean,
  isNew: boolean,
): Conventions {
  // Our exports end their lines with CRLF. In other files, an id is taken to be mandatory.
  const mayBeExport = csv.usesCrLf && csv.delimiter !== ";";
  if (csv.isFormatted || (!mayBeExport && columns.some(({ name }) => ID.test(name)))) return {};
  const isText = columns.every(({ type }) => TEXT_TYPES.includes(type));
  return {
    keepsBlankRows: true,
    emptyRows: isRequired ? "skip" : mayBeExport && !isNew ? "keep" : "inner",
    repeatedHeaders: isText ? "keep" : "skip",
  };
}

async function readDefinitions(
  loader: SqlLoader,
  table: string,
): Promise<ReadonlyMap<string, { readonly type: string; readonly isRequired: boolean }>> {
  const { rows } = await loader.use((client) =>
    client.query(
      `SELECT attname, format_type(atttypid, atttypmod), attnotnull FROM pg_attribute
       WHERE attrelid = ${sqlString(table)}::regclass`,
    ),
  );
  return new Map(
    rows.map(([name, type, notNull]) => [
      String(name),
      { type: String(type), isRequired: notNull === "t" },
    ]),
  );
}

async function describe(loader: SqlLoader, name: string): Promise<SqlResult | undefined> {
  try {
    // The lock makes a follower read the leader's state.
    return await loader.use((client) => client.query(`SELECT * FROM ${name} LIMIT 1 FOR SHARE`));
  } catch (error) {
    if (isRefusal(error) && error.code === "42P01") return undefined;
    throw error;
  }
}

function matchColumns(csv: CsvTable, table: string, { columns, types }: SqlResult): TableColumn[] {
  const loose = (name: string) => name.toLowerCase().replace(/\s+/g, "_");
  return csv.names.flatMap((name, at) => {
    const exact = columns.indexOf(name);
    const found = exact >= 0 ? exact : columns.map(loose).indexOf(loose(name));
    if (name === "" || /:ignore$/i.test(name)) return [];
    if (found >= 0) return { at, name: columns[found] as string, type: types[found] as number };
    throw inputError(
      csv.path,
      `the table ${table} has no column ${shown(name)}, only ${columns.join(", ")}`,
      "name the file's columns with --header and --skip-lines 1; :IGNORE skips one",
    );
  });
}

/** Without a key, a repetition of a finished import would silently duplicate its rows. */
function requireKey(
  table: string,
  columns: readonly string[],
  unique: readonly (readonly string[])[],
): readonly string[] {
  const supplied = unique.find((key) => key.every((name) => columns.includes(name)));
  if (supplied !== undefined) return supplied;
  throw new TransferError(
    "CONFLICT",
    `the table ${table} has rows, and the file has no key of it that would reveal duplicates`,
    "pass --append to add the rows anyway",
  );
}

function* rowUnits(
  run: ImportRun,
  csv: CsvTable,
  table: string,
  columns: readonly TableColumn[],
  surveyed: ReadonlyMap<number, SurveyedColumn>,
  upsert: Upsert | undefined,
): Generator<SqlUnit> {
  const copy = `COPY ${table} (${columns.map(({ name }) => sqlName(name)).join(", ")}) FROM stdin`;
  const convert = (field: string | null, { at, type }: TableColumn): string | null => {
    if (field === null || TEXT_TYPES.includes(type)) return field;
    const text = field.trim();
    if (text === "" || NULL_MARKER.test(text)) return null;
    if (DATE_TYPES.includes(type)) return isoDate(text, run.options.dateOrder);
    if (!NUMBER_TYPES.includes(type)) return text;
    const decimal = surveyed.get(at)?.decimal ?? ".";
    const number = normalizeNumber(text, decimal);
    if (number !== undefined || !/[.,]/.test(text)) return number ?? text;
    throw new RecordError(`${shown(text)} is not a number with the decimal separator "${decimal}"`);
  };
  for (const row of csv.rows()) {
    const { file, line, fields } = row;
    try {
      csv.checkWidth(row);
      const values = columns.map((column) => convert(fields[column.at] ?? null, column));
      yield {
        kind: "row",
        file,
        line,
        text: copyLine(values),
        table,
        copy,
        keyed: upsert && { upsert, values },
      };
    } catch (error) {
      yield { kind: "bad", text: copyLine(fields), ...toBadRow(file, line, error) };
    }
  }
}

/** A null key would match nothing, and a repeated one would overwrite an earlier row. */
function* withUniqueKeys(units: Iterable<SqlUnit>): Generator<SqlUnit> {
  const seen = new KeySet();
  try {
    for (const unit of units) {
      const keyed = unit.kind === "row" ? unit.keyed : undefined;
      const key = keyed?.upsert.key.map((name) => keyed.values[keyed.upsert.columns.indexOf(name)]);
      if (key?.includes(null))
        yield { ...unit, kind: "bad", reason: "it has no value for the key" };
      else if (key && !seen.add(0, JSON.stringify(key)))
        yield { ...unit, kind: "bad", reason: "an earlier row has the same key" };
      else yield unit;
    }
  } finally {
    seen.close();
  }
}
