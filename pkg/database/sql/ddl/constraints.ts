import { type CastContext, rejectRowType, typeOf } from "../compile/casts.ts";
import { distance } from "../compile/coercion.ts";
import { SqlError, unsupported } from "../errors.ts";
import type { ColumnSpec, ConstraintSpec, IndexOptions, Name, TypeRef } from "../parser/ast.ts";
import { parseExpression } from "../parser/commands.ts";
import { columnsIn } from "../parser/walk.ts";
import {
  type ForeignKey,
  indexesOf,
  isPlainIndex,
  primaryKeyOf,
  type TableColumn,
  type TableDefinition,
  unqualifiedName,
} from "../tables/definition.ts";
import { checkKeyColumn } from "../tables/row-codec.ts";
import { checkNumericModifiers } from "../types/modifiers.ts";
import { elementOf, isText, type SqlType, typeInfo } from "../types/types.ts";

export interface ConstraintContext {
  /** A never-used name: `t` for tables and sequences, `u` for unique and foreign keys. */
  readonly newKeyspace: (kind: "t" | "u") => string;
  /**
   * Resolves a table name to its stored form: `schema.name`, or just `name` in `public`.
   * @param own - the name of the table being defined, which a foreign key may reference
   * @throws SqlError `42P01` if the table does not exist
   */
  readonly resolve: (path: readonly Name[], own: string) => string;
  /**
   * A table's definition, including this statement's changes so far.
   * @throws SqlError `42P01`
   */
  readonly current: (name: string, position: number) => TableDefinition;
  /** Whether a relation in the table's schema, other than its own indexes, has this name. */
  readonly isNameTaken: (table: TableDefinition, name: string) => boolean;
}

const SERIALS: Readonly<Record<string, string>> = {
  smallserial: "int2",
  serial2: "int2",
  serial: "int4",
  serial4: "int4",
  bigserial: "int8",
  serial8: "int8",
};

/**
 * Builds a column definition from its parsed form.
 * @param constraints - all constraints of the statement, not only this column's
 */
export function newColumn(
  { name, type, collation }: ColumnSpec,
  constraints: readonly ConstraintSpec[],
  {
    newKeyspace,
    context,
  }: Pick<ConstraintContext, "newKeyspace"> & { readonly context: CastContext },
): TableColumn {
  const own = constraints.filter((one) => "column" in one && one.column === name);
  const identity = own.find((one) => one.kind === "identity");
  const serial = SERIALS[type.name];
  if (serial === undefined) rejectRowType(type, context);
  const hasSequence = identity !== undefined || serial !== undefined;
  const defaults = own.flatMap((one) => (one.kind === "default" ? [one.expression] : []));
  if (serial !== undefined && type.isArray) throw unsupported("Arrays of serial", type.position);
  if (serial !== undefined && (identity !== undefined || defaults.length > 0))
    throw new SqlError("42601", `multiple default values specified for column "${name}"`);
  return {
    name,
    ...columnType(serial === undefined ? type : { ...type, name: serial }, collation),
    isNotNull: hasSequence || own.some(({ kind }) => kind === "not-null"),
    default: defaults.at(-1) ?? null,
    ...(hasSequence ? { sequence: newKeyspace("t") } : {}),
    ...(identity === undefined ? {} : { isAlways: identity.isAlways }),
  };
}

/**
 * Resolves a parsed type name to a column's type and modifiers.
 * @throws SqlError for a type that is not supported in columns
 */
export function columnType(
  type: TypeRef,
  collation: ColumnSpec["collation"],
): Pick<TableColumn, "type" | "modifiers" | "collation"> {
  const known = typeOf(type);
  const takesLength = /^(varchar|bpchar|numeric|time|timestamp|timestamptz)$/.test(known);
  if (known.startsWith("reg") || known.endsWith("vector") || known === "void")
    throw unsupported(`Columns of the type ${known}`, type.position);
  const { modifiers } = type;
  if (known === "bpchar" && modifiers.length === 0)
    throw unsupported("Columns of bpchar without a length", type.position, "use text or char(n)");
  if (collation !== undefined && !isText(elementOf(known)))
    throw new SqlError(
      "42804",
      `collations are not supported by type ${typeInfo(known).displayName}`,
    );
  if (known === "numeric") checkNumericModifiers(modifiers);
  if (takesLength || type.modifiers.length === 0) return { type: known, modifiers, collation };
  if (/^(varchar|bpchar|numeric|time|interval)/.test(known))
    throw unsupported(`A modifier of the type ${typeInfo(known).displayName}`, type.position);
  throw new SqlError("42601", `type modifier is not allowed for type "${type.name}"`, {
    position: type.position,
  });
}

export function withConstraint(
  table: TableDefinition,
  constraint: ConstraintSpec,
  context: ConstraintContext,
): TableDefinition {
  const { kind, position } = constraint;
  const nameOr = (columns: readonly string[], end: string) =>
    constraintName(table, constraint, columns, end, context);
  switch (kind) {
    case "check": {
      const used = columnsIn(parseExpression(constraint.expression));
      const columns = [...new Set(used.map(({ path }) => path.at(-1)?.text as string))];
      const check = {
        name: nameOr(columns.length === 1 ? columns : [], "check"),
        expression: constraint.expression,
      };
      return { ...table, checks: [...table.checks, check] };
    }
    case "foreign": {
      const foreign = foreignKey(table, constraint, context);
      const isSelfReference = foreign.parent === table.name;
      const referencedBy = isSelfReference ? { referencedBy: withReferrer(table, table.name) } : {};
      return { ...table, ...referencedBy, foreign: [...(table.foreign ?? []), foreign] };
    }
    case "unique": {
      const columns = keyColumns(table, constraint.columns, position);
      const index = {
        name: nameOr([...constraint.columns, ...(constraint.included ?? [])], "key"),
        columns,
        ...includedColumns(table, constraint, position),
        ...nullsOption(constraint),
        storageName: newIndexStorageName(table),
      };
      const unique = { ...index, keyspace: context.newKeyspace("u"), isConstraint: true };
      return { ...table, unique: [...table.unique, unique] };
    }
    case "primary": {
      if (primaryKeyOf(table) !== undefined) {
        const message = `multiple primary keys for table "${table.name}" are not allowed`;
        throw new SqlError("42P16", message, { position });
      }
      const columns = keyColumns(table, constraint.columns, position);
      return {
        ...table,
        columns: table.columns.map((column, ordinal) =>
          columns.includes(ordinal) ? { ...column, isNotNull: true } : column,
        ),
        primary: {
          name: nameOr([], "pkey"),
          columns,
          ...includedColumns(table, constraint, position),
          storageName: newIndexStorageName(table),
        },
      };
    }
    default:
      return table;
  }
}

/**
 * Adds a primary key to an existing table. It is stored as a unique index, so that the keys under
 * which existing rows are stored do not change.
 */
export function withPrimary(
  table: TableDefinition,
  constraint: ConstraintSpec,
  context: ConstraintContext,
): TableDefinition {
  const { columns, primary } = withConstraint(table, constraint, context);
  if (primary === null) return table;
  const index = {
    ...primary,
    keyspace: context.newKeyspace("u"),
    isConstraint: true,
    isPrimary: true,
  };
  return { ...table, columns, unique: [...table.unique, index] };
}

export const withReferrer = ({ referencedBy = [] }: TableDefinition, name: string) => [
  ...new Set([...referencedBy, name]),
];

type ForeignKeySpec = Extract<ConstraintSpec, { readonly kind: "foreign" }>;

function foreignKey(
  table: TableDefinition,
  spec: ForeignKeySpec,
  context: ConstraintContext,
): ForeignKey {
  const { position } = spec;
  const name = context.resolve(spec.parent, table.name);
  const parent = name === table.name ? table : context.current(name, position);
  if (parent.view !== undefined)
    throw new SqlError("42809", `referenced relation "${name}" is not a table`, { position });
  const ordinals = columnOrdinals(table, spec.columns, position);
  const requested =
    spec.parentColumns === null
      ? primaryKeyOf(parent)?.columns
      : columnOrdinals(parent, spec.parentColumns, position);
  if (requested === undefined) {
    const message = `there is no primary key for referenced table "${name}"`;
    throw new SqlError("42704", message, { position });
  }
  if (requested.length !== ordinals.length) {
    const message = "number of referencing and referenced columns for foreign key disagree";
    throw new SqlError("42830", message, { position });
  }
  const isSame = (columns: readonly number[]) =>
    columns.length === requested.length && columns.every((ordinal) => requested.includes(ordinal));
  const unique = parent.unique.find((index) => isPlainIndex(index) && isSame(index.columns));
  const isPrimary = parent.primary !== null && isSame(parent.primary.columns);
  const target = isPrimary ? parent.primary : unique;
  if (!target) {
    const message = `there is no unique constraint matching given keys for referenced table "${name}"`;
    throw new SqlError("42830", message, { position });
  }
  // Order the referencing columns like the referenced index, so that both produce the same key.
  const columns = target.columns.map((ordinal) => ordinals[requested.indexOf(ordinal)] as number);
  for (const [at, ordinal] of columns.entries())
    checkComparable(table.columns[ordinal], parent.columns[target.columns[at] as number], spec);
  return {
    name: constraintName(table, spec, spec.columns, "fkey", context),
    columns,
    parent: name,
    parentColumns: target.columns,
    parentKeyspace: isPrimary ? parent.keyspace : (unique?.keyspace as string),
    keyspace: context.newKeyspace("u"),
    onDelete: spec.onDelete,
    onUpdate: spec.onUpdate,
  };
}

/**
 * Foreign keys compare encoded values, so both column types must encode equal values identically.
 */
export function checkComparable(
  own: TableColumn | undefined,
  other: TableColumn | undefined,
  { position }: { readonly position: number },
): void {
  const kind = (type: SqlType | undefined) =>
    type?.replace(/^int[248]$/, "int").replace("varchar", "text");
  if (kind(own?.type) === kind(other?.type)) return;
  if (own && other && distance(own.type, other.type) !== undefined) {
    const [from, to] = [own, other].map(({ type }) => typeInfo(type).displayName);
    throw unsupported(`A foreign key from ${from} to ${to}`, position, "use one type for both");
  }
  const message = `foreign key constraint cannot be implemented: columns "${own?.name}" and "${other?.name}" are of incompatible types`;
  throw new SqlError("42804", message, { position });
}

function keyColumns(table: TableDefinition, names: readonly string[], position: number) {
  const columns = columnOrdinals(table, names, position);
  if (new Set(columns).size < columns.length)
    throw new SqlError("42701", "a column appears twice in the constraint", { position });
  for (const ordinal of columns) checkKeyColumn(table.columns[ordinal] as TableColumn);
  return columns;
}

export const includedColumns = (
  table: TableDefinition,
  { included }: IndexOptions,
  position: number,
) => (included === undefined ? {} : { included: columnOrdinals(table, included, position) });

export const nullsOption = ({ areNullsEqual }: IndexOptions) =>
  areNullsEqual ? { areNullsEqual } : {};

export function columnOrdinals(table: TableDefinition, names: readonly string[], position: number) {
  return names.map((name) => {
    const ordinal = table.columns.findIndex((column) => column.name === name);
    if (ordinal >= 0) return ordinal;
    throw new SqlError("42703", `column "${name}" named in key does not exist`, { position });
  });
}

export const constraintNames = (table: TableDefinition) =>
  new Set([...indexesOf(table), ...table.checks, ...(table.foreign ?? [])].map(({ name }) => name));

/**
 * Returns the constraint's declared name, or generates one.
 * @throws SqlError `42710` or `42P07` if the declared name is in use
 */
function constraintName(
  table: TableDefinition,
  { kind, name, position }: ConstraintSpec,
  columns: readonly string[],
  suffix: string,
  context: ConstraintContext,
): string {
  const own = constraintNames(table);
  const hasIndex = kind === "primary" || kind === "unique";
  const isRelation = (one: string) => hasIndex && context.isNameTaken(table, one);
  if (name === null)
    return generatedName(table, columns, suffix, (one) => own.has(one) || isRelation(one));
  if (isRelation(name))
    throw new SqlError("42P07", `relation "${name}" already exists`, { position });
  if (!own.has(name)) return name;
  const message = `constraint "${name}" for relation "${table.name}" already exists`;
  throw new SqlError(hasIndex ? "42P07" : "42710", message, { position });
}

const NAME_BYTES_MAX = 63;

/** PostgreSQL's `table_columns_suffix`: the longer part is shortened to fit, and a number makes it unique. */
export function generatedName(
  table: TableDefinition,
  columns: readonly string[],
  suffix: string,
  isTaken: (name: string) => boolean,
): string {
  for (let number = 0; ; number += 1) {
    const [first, second] = [[...unqualifiedName(table)], [...columns.join("_")]];
    const name = () =>
      [first.join(""), second.join(""), suffix + (number || "")].filter(Boolean).join("_");
    while (Buffer.byteLength(name()) > NAME_BYTES_MAX)
      (first.length > second.length ? first : second).pop();
    if (!isTaken(name())) return name();
  }
}

/** The table's keyspace plus the lowest unused number, which may be a dropped index's. */
export function newIndexStorageName(table: TableDefinition): string {
  const taken = new Set(indexesOf(table).map(({ storageName }) => storageName));
  let number = 1;
  while (taken.has(`${table.keyspace}_${number}`)) number += 1;
  return `${table.keyspace}_${number}`;
}
