import { STORAGE_LIMITS } from "../../../storage/limits.ts";
import {
  type Cell,
  type ConversionStep,
  CopyFrom,
  type CopyIn,
  convertNumerics,
  type DdlCommand,
  executeDdl,
  executeDml,
  type PreparedDml,
  type PreparedQuery,
  parameterTypes,
  rowBytes,
  SqlError,
  type TextContext,
  type WriteSet,
  WriteSetBuilder,
  withPortableLiterals,
} from "../../sql/index.ts";
import type { SettingChange } from "./protocol.ts";
import type { View } from "./view.ts";

/** The uncommitted outcome of a statement. */
export interface Writing {
  /** The command tag, such as `INSERT 0 2`. */
  readonly tag: string;
  readonly changes: WriteSet;
  /** Of `RETURNING`. */
  readonly rows: Iterable<readonly Cell[]>;
  /** A constraint violation. `changes` then holds the reads and locks on which it depends. */
  readonly violation?: SqlError | undefined;
  readonly settingChanges?: readonly SettingChange[] | undefined;
  readonly conversion?: ConversionStep | undefined;
}

/** Generates a unique name. */
export type NewName = (kind: "t" | "u" | "") => string;

export const NO_CHANGES: WriteSet = {
  rows: [],
  lockedRows: [],
  conflictingRows: [],
  reads: [],
  tableLocks: [],
  versionGuards: [],
  existenceGuards: [],
  rangeGuards: [],
  insertedRanges: [],
  drop: [],
};

type Given = Readonly<Record<string, Cell>>;

export function runWriting(
  view: View,
  { write }: PreparedDml,
  given: Given,
  newName: NewName,
  onRow?: (index: number | undefined) => void,
): Writing {
  const source = sourceOf(view);
  const changes = new WriteSetBuilder(source, view.memory, STORAGE_LIMITS);
  const { tables } = view.look();
  const newKey = () => newName("");
  const context = { source, changes, parameters: given, newKey, tables, onRow, text: view.context };
  try {
    const { count, rows } = executeDml(write, context);
    const tag = `${write.kind === "insert" ? "INSERT 0" : write.kind.toUpperCase()} ${count}`;
    const { returning } = write;
    const returned =
      returning === null ? [] : source.query(returning.sql, { ...given, rows: `[${rows.join()}]` });
    return { tag, changes: changes.result(), rows: returned };
  } catch (error) {
    if (!(error instanceof SqlError) || !error.code.startsWith(INTEGRITY_VIOLATION)) throw error;
    return { tag: "", changes: changes.result(), rows: [], violation: error };
  }
}

/** The SQLSTATE class of constraint violations. */
const INTEGRITY_VIOLATION = "23";

/** @param sent - all bytes that the client has sent, as one */
export function runCopying(
  view: View,
  copy: CopyIn,
  [sent]: readonly (Uint8Array | null)[],
  newName: NewName,
): Writing {
  const copying = new CopyFrom(copy, view.look().catalog, view.context);
  const parameters = copying.read(Buffer.from(sent ?? []), sourceOf(view));
  let row: number | undefined;
  try {
    const written = runWriting(view, copying.insert, parameters, newName, (index) => {
      row = index;
    });
    const violation = written.violation && copying.locate(written.violation, row);
    return { ...written, violation, tag: `COPY ${copying.rowCount}` };
  } catch (error) {
    throw error instanceof SqlError ? copying.locate(error, row) : error;
  }
}

/** Reads all rows, for the side effects of their functions. */
export function runCalling(view: View, { sql }: PreparedQuery, given: Given): Writing {
  return view.withSettingChanges((settingChanges) => {
    const rows = Array.from(sourceOf(view).query(sql, given), (row) => {
      view.memory.hold(rowBytes(row));
      return row;
    });
    return { tag: `SELECT ${rows.length}`, changes: NO_CHANGES, rows, settingChanges };
  });
}

export function runDefining(view: View, command: DdlCommand, newKeyspace: NewName): Writing {
  return withPortableLiterals(command, view.context, (portable, text) => {
    const ddl = ddlContextOf(view, newKeyspace, text);
    const tag = executeDdl(portable, ddl);
    return { tag, changes: ddl.changes.result(), rows: [] };
  });
}

export function runConverting(view: View, newKeyspace: NewName): Writing {
  const ddl = ddlContextOf(view, newKeyspace);
  const conversion = convertNumerics(ddl);
  return { tag: "", changes: ddl.changes.result(), rows: [], conversion };
}

function ddlContextOf(
  view: View,
  newKeyspace: NewName,
  text: TextContext = view.context,
): Parameters<typeof executeDdl>[1] {
  const { catalog: relations, tables, schemas } = view.look();
  const source = sourceOf(view);
  const changes = new WriteSetBuilder(source, view.memory, STORAGE_LIMITS);
  const { context } = parameterTypes({ text, types: [] });
  return { relations, tables, schemas, context, source, changes, newKeyspace };
}

function* streamRows({ reader }: View, sql: string, given: Given): Iterable<readonly Cell[]> {
  const rows = reader.query(sql, given);
  try {
    for (let row = rows.next(); row !== undefined; row = rows.next()) yield row;
  } finally {
    rows.close();
  }
}

export const sourceOf = (view: View) => ({
  query: (sql: string, given: Given): Iterable<readonly Cell[]> =>
    view.isInline ? view.reader.all(sql, given) : streamRows(view, sql, given),
  row: (space: string, key: string) => {
    const row = view.reader.rows.row(space, key);
    view.watch(row.data?.length);
    return row;
  },
  rows: (space: string) => view.reader.rows.rows(space),
  under: (space: string, prefix: string) => view.reader.rows.under(space, prefix),
  many: (space: string, prefix: string) => view.reader.rows.many(space, prefix),
});
