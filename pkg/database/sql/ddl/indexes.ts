import { resolveWritable } from "../dml/compile.ts";
import { SqlError, unsupported } from "../errors.ts";
import type { DdlCommand, DropCommand, IndexKeySpec, Name } from "../parser/ast.ts";
import { parseExpression } from "../parser/commands.ts";
import {
  type IndexKey,
  isInexactNumeric,
  isPlainIndex,
  storedName,
  type TableColumn,
  type TableDefinition,
  type TableIndex,
  type VersionedTable,
} from "../tables/definition.ts";
import { checkKeyColumn } from "../tables/row-codec.ts";
import {
  columnOrdinals,
  generatedName,
  includedColumns,
  newIndexStorageName,
  nullsOption,
} from "./constraints.ts";
import {
  checkNameIsFree,
  currentTable,
  type DdlContext,
  isNameTaken,
  resolveName,
  tableOfIndex,
  wrongKind,
} from "./context.ts";
import { checkIndexExpressions } from "./index-expressions.ts";
import { putTable } from "./put-table.ts";
import { withoutReferencesTo } from "./references.ts";
import { lockModeOf } from "./table-locks.ts";
import { validateExistingRows } from "./validate-rows.ts";

type Of<K extends DdlCommand["kind"]> = Extract<DdlCommand, { readonly kind: K }>;

export function createIndex(command: Of<"create-index">, ddl: DdlContext): void {
  const { path, position, isUnique, method, where } = command;
  const table = resolveWritable(ddl.relations, { path, position }).table as VersionedTable;
  ddl.changes.lockTable(table.name, lockModeOf(command));
  const isTaken = (name: string) => isNameTaken(storedName(table.schema, name), ddl);
  const parts = [...command.keys.map(keyName), ...(command.included ?? [])];
  const name = command.name ?? generatedName(table, parts, "idx", isTaken);
  if (command.ifNotExists && isTaken(name)) return;
  const index: TableIndex = {
    name,
    ...keysOf(table, command),
    ...includedColumns(table, command, position),
    ...(method === "btree" ? {} : { method }),
    storageName: newIndexStorageName(table),
    ...(where === null ? {} : { where }),
  };
  checkNameIsFree(storedName(table.schema, name), position, ddl);
  if (!isUnique) {
    checkIndexExpressions(table, index, ddl);
    putTable(table, { ...table, indexes: [...table.indexes, index] }, ddl.changes);
    return;
  }
  if (!isPlainIndex(index) && table.columns.some(isInexactNumeric))
    throw new SqlError("55006", `the numeric values of table "${table.name}" are being converted`, {
      hint: "create the index when the conversion to format level 6 has finished",
    });
  for (const ordinal of index.columns) checkKeyColumn(table.columns[ordinal] as TableColumn);
  const unique = {
    ...index,
    ...nullsOption(command),
    keyspace: ddl.newKeyspace("u"),
    isConstraint: false,
  };
  checkIndexExpressions(table, unique, ddl);
  const after = { ...table, unique: [...table.unique, unique] };
  putTable(table, after, ddl.changes);
  validateExistingRows(table, after, ddl);
}

/** The part of a generated index name that stands for a key. */
function keyName({ value }: IndexKeySpec): string {
  if ("column" in value) return value.column;
  const expression = parseExpression(value.expression);
  return expression.kind === "call" ? expression.name : "expr";
}

function keysOf(
  table: TableDefinition,
  command: Of<"create-index">,
): Pick<TableIndex, "columns" | "keys"> {
  const keys = command.keys.map(({ value, ...order }): IndexKey => {
    if ("expression" in value) return { value: value.expression, ...order };
    return {
      value: columnOrdinals(table, [value.column], command.position)[0] as number,
      ...order,
    };
  });
  const columns = keys.map(({ value }) => value).filter((value) => typeof value === "number");
  if (columns.length < keys.length) return { columns: [], keys };
  return keys.every((key) => Object.keys(key).length === 1) ? { columns } : { columns, keys };
}

/** @returns the table of the index, with the statement's changes so far; undefined if there is none */
export function findIndexTable(
  path: readonly Name[],
  position: number,
  ddl: DdlContext,
): TableDefinition | undefined {
  const name = resolveName(path, ddl) ?? "";
  const table = tableOfIndex(name, ddl.tables);
  if (table === undefined && isNameTaken(name, ddl)) throw wrongKind(name, "index", position);
  return table && currentTable(table.name, ddl);
}

export function withIndexChange(
  table: TableDefinition,
  name: string,
  change: Partial<TableIndex>,
): TableDefinition {
  const changed = <I extends TableIndex>(index: I): I =>
    index.name === name ? { ...index, ...change } : index;
  const { primary, unique, indexes } = table;
  return {
    ...table,
    primary: primary && changed(primary),
    unique: unique.map(changed),
    indexes: indexes.map(changed),
  };
}

export function renameIndex(command: Omit<Of<"rename-index">, "kind">, ddl: DdlContext): void {
  const { path, ifExists, name, position } = command;
  const before = path.at(-1)?.text as string;
  const stored = resolveName(path, ddl);
  if (ddl.tables.some((one) => one.name === stored))
    throw unsupported("ALTER INDEX of a table or view", position, "use ALTER TABLE");
  const table = findIndexTable(path, position, ddl);
  if (table === undefined) {
    if (ifExists) return;
    throw new SqlError("42P01", `relation "${before}" does not exist`, { position });
  }
  checkNameIsFree(storedName(table.schema, name), position, ddl);
  putTable(table, withIndexChange(table, before, { name }), ddl.changes);
}

export function dropIndex(path: readonly Name[], command: DropCommand, ddl: DdlContext): void {
  const { ifExists, isCascade, position } = command;
  const name = path.at(-1)?.text;
  const table = findIndexTable(path, position, ddl);
  if (table === undefined) {
    if (ifExists) return;
    throw new SqlError("42704", `index "${name}" does not exist`, { position });
  }
  const unique = table.unique.find((index) => index.name === name);
  if (table.primary?.name === name || unique?.isConstraint === true) {
    const message = `cannot drop index ${name} because constraint ${name} on table ${table.name} requires it`;
    throw new SqlError("2BP01", message, { position });
  }
  const kept = unique === undefined ? table : withoutReferencesTo(table, unique, isCascade, ddl);
  const others = <I extends TableIndex>(list: readonly I[]) =>
    list.filter((one) => one.name !== name);
  putTable(
    table,
    { ...kept, unique: others(table.unique), indexes: others(table.indexes) },
    ddl.changes,
  );
}
