import { PUBLIC_COMMENT } from "../catalog/oids.ts";
import { SqlError, unsupported } from "../errors.ts";
import type { CommentCommand } from "../parser/ast.ts";
import {
  schemaDefinition,
  TABLES,
  type TableDefinition,
  type TableIndex,
} from "../tables/definition.ts";
import { encodeDefinition } from "../tables/definition-codec.ts";
import type { Sequence } from "../tables/sequence.ts";
import { constraintNames } from "./constraints.ts";
import {
  type DdlContext,
  findTables,
  resolveName,
  undefinedColumn,
  undefinedSchema,
} from "./context.ts";
import { findIndexTable, withIndexChange } from "./indexes.ts";
import { putTable } from "./put-table.ts";
import { findSequence, putSequence } from "./sequences.ts";

export function setComment(command: CommentCommand, ddl: DdlContext): void {
  const { target, path, position } = command;
  const comment = command.text ?? undefined;
  const name = path.at(-1)?.text as string;
  if (target === "schema") commentOnSchema(name, comment, position, ddl);
  else if (target === "sequence") {
    const sequence = findSequence({ path, ifExists: false, position }, ddl) as Sequence;
    putSequence({ ...sequence, definition: { ...schemaDefinition(""), comment } }, ddl);
  } else if (target === "index") {
    const table = findIndexTable(path, position, ddl);
    if (table === undefined)
      throw new SqlError("42P01", `relation "${name}" does not exist`, { position });
    putTable(table, withIndexChange(table, name, { comment }), ddl.changes);
  } else {
    const stored = ddl.tables.find((one) => one.name === resolveName(path, ddl));
    const isView = target === "view" || (target === "column" && stored?.view !== undefined);
    for (const table of findTables({ paths: [path], ifExists: false, position }, ddl, isView))
      putTable(table, withComment(table, command), ddl.changes);
  }
}

function commentOnSchema(
  name: string,
  comment: string | undefined,
  position: number,
  ddl: DdlContext,
): void {
  if (name === "public") {
    if (comment === PUBLIC_COMMENT) return;
    throw unsupported("Changing the comment on the schema public", position);
  }
  const schema = ddl.schemas.find((one) => one.schema === name);
  if (schema === undefined) throw undefinedSchema(name, position);
  ddl.changes.set(TABLES, schema.name, encodeDefinition({ ...schema, comment }));
}

function withComment(
  table: TableDefinition,
  { target, member, text, position }: CommentCommand,
): TableDefinition {
  const comment = text ?? undefined;
  if (member === null) return { ...table, comment };
  if (target === "column") {
    if (!table.columns.some(({ name }) => name === member))
      throw undefinedColumn(member, table, position);
    return {
      ...table,
      columns: table.columns.map((one) => (one.name === member ? { ...one, comment } : one)),
    };
  }
  if (!constraintNames(table).has(member)) {
    const message = `constraint "${member}" for table "${table.name}" does not exist`;
    throw new SqlError("42704", message, { position });
  }
  const change = { constraintComment: comment };
  const changed = <T extends Pick<TableIndex, "name">>(one: T): T =>
    one.name === member ? { ...one, ...change } : one;
  return {
    ...withIndexChange(table, member, change),
    checks: table.checks.map(changed),
    foreign: (table.foreign ?? []).map(changed),
  };
}
