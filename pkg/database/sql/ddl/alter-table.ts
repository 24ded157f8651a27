import { assign } from "../compile/casts.ts";
import { isSpelled } from "../compile/scope.ts";
import { NULL } from "../compile/tree.ts";
import { defaultOf } from "../dml/compile.ts";
import { SqlError, unsupported } from "../errors.ts";
import type { AlterAction, Name } from "../parser/ast.ts";
import { parseExpression } from "../parser/commands.ts";
import { columnsIn } from "../parser/walk.ts";
import {
  indexExpressionsOf,
  indexesOf,
  indexKeysOf,
  isPlainIndex,
  primaryKeyOf,
  storedName,
  type TableColumn,
  type TableDefinition,
  type TableIndex,
  type VersionedTable,
} from "../tables/definition.ts";
import { checkKeyColumn, ENCODED_NULL, encodeValue } from "../tables/row-codec.ts";
import { typeInfo } from "../types/types.ts";
import {
  alterIdentity,
  checkCalledSequences,
  defineColumnSequence,
  sequenceOfColumn,
  updateOwnedSequences,
  withDefault,
} from "./column-sequences.ts";
import {
  checkComparable,
  columnType,
  constraintNames,
  newColumn,
  withConstraint,
  withPrimary,
} from "./constraints.ts";
import {
  checkNameIsFree,
  constraintContext,
  currentTable,
  type DdlContext,
  undefinedColumn,
  wrongKind,
} from "./context.ts";
import { checkDependentViews } from "./dependent-views.ts";
import { checkIndexExpressions } from "./index-expressions.ts";
import { pinViewColumns } from "./pin-view-columns.ts";
import { putTable } from "./put-table.ts";
import { withQualifiedSequences } from "./qualified-names.ts";
import { registerReferences, unregisterReferences, withoutReferencesTo } from "./references.ts";
import { renamedExpression } from "./rename-in-expression.ts";
import { type RewrittenColumn, rewriteRows } from "./rewrite-rows.ts";
import { sequenceType } from "./sequence-options.ts";
import { guardRows } from "./table-locks.ts";
import { checkExpressions, validateExistingRows } from "./validate-rows.ts";

type Of<K extends AlterAction["kind"]> = Extract<AlterAction, { readonly kind: K }>;

export function alterTable(
  table: VersionedTable,
  steps: readonly AlterAction[],
  ddl: DdlContext,
): void {
  for (const step of steps) checkDependentViews(table, step, ddl);
  const result = steps.reduce<TableDefinition>(
    (known, step) => applyAction(known, step, ddl),
    table,
  );
  const after = withQualifiedSequences(result, table, ddl.relations);
  checkCalledSequences(after, table, ddl);
  checkExpressions(after, ddl);
  putTable(table, after, ddl.changes);
  const names = addedColumns(table, steps);
  const position = steps[0]?.position ?? 1;
  if (names.length > 0) pinViewColumns({ before: table, after, names, position }, ddl);
  unregisterReferences(table, new Set(), ddl);
  registerReferences(after, ddl);
  if (after.name !== table.name) {
    renameParent(table, after, ddl);
    guardRows(table, ddl);
  }
  const isCascade = steps.some((step) => step.kind === "drop-column" && step.isCascade);
  updateOwnedSequences(table, after, isCascade, ddl);
  const rewritten = steps.flatMap((step) => columnsToRewrite(step, table, after, ddl));
  try {
    if (rewritten.length > 0) rewriteRows(table, after, rewritten, ddl);
    else validateExistingRows(table, after, ddl);
  } catch (error) {
    const isViolation = error instanceof SqlError && /^235(03|14)$/.test(error.code);
    const step = steps.find((one) => one.kind === "add-constraint" && one.isNotValid);
    if (!isViolation || step === undefined) throw error;
    throw unsupported(
      "A NOT VALID constraint that existing rows violate",
      step.position,
      error.message,
    );
  }
}

/** Omits the columns that `IF NOT EXISTS` skips. */
function addedColumns(table: TableDefinition, steps: readonly AlterAction[]): readonly string[] {
  const dropped = steps.flatMap((step) => (step.kind === "drop-column" ? step.column : []));
  return steps
    .flatMap((step) => (step.kind === "add-column" ? step.column.name : []))
    .filter((name) => dropped.includes(name) || !table.columns.some((one) => one.name === name));
}

/** Updates the foreign keys that reference a renamed table, because they store its name. */
function renameParent(before: VersionedTable, { name }: TableDefinition, ddl: DdlContext): void {
  for (const child of before.referencedBy ?? []) {
    if (child === before.name) continue;
    const table = currentTable(child, ddl);
    putTable(
      table,
      { ...table, foreign: retargetForeignKeys(table, before.name, name) },
      ddl.changes,
    );
  }
}

const retargetForeignKeys = ({ foreign = [] }: TableDefinition, before: string, after: string) =>
  foreign.map((one) => (one.parent === before ? { ...one, parent: after } : one));

/** The columns whose values an ALTER TABLE action must compute for each existing row. */
function columnsToRewrite(
  step: AlterAction,
  before: TableDefinition,
  after: TableDefinition,
  ddl: DdlContext,
): readonly RewrittenColumn[] {
  if (step.kind === "set-type") {
    const { column: name, using, position } = step;
    const value = using ?? ({ kind: "column", path: [{ text: name }], position } as const);
    return [{ name, value }];
  }
  if (step.kind !== "add-column") return [];
  const { name } = step.column;
  const column = after.columns.find((one) => one.name === name);
  const existed = before.columns.some((one) => one.name === name);
  if (column === undefined || existed || !hasVolatileDefault(column)) return [];
  // The new serial or identity column's sequence does not exist yet, so number the existing rows
  // with `row_number()`.
  const options = sequenceOfColumn(after, column, ddl)?.options;
  if (options === undefined) return [{ name, value: defaultOf(column, step.position) }];
  const text = `${options.first} + (row_number() OVER () - 1) * (${options.increment})`;
  return [{ name, value: parseExpression(text) }];
}

/** Whether the column default is volatile, so that each existing row needs its own value. */
const hasVolatileDefault = ({ sequence, default: text }: TableColumn) =>
  sequence !== undefined ||
  /\b(random|gen_random_uuid|uuid_generate_v4|nextval)\s*\(/i.test(text ?? "");

function applyAction(table: TableDefinition, step: AlterAction, ddl: DdlContext): TableDefinition {
  switch (step.kind) {
    case "add-column":
      return withColumn(table, step, ddl);
    case "add-constraint":
      if (step.constraint.kind === "primary")
        return withPrimary(table, step.constraint, constraintContext(ddl));
      return withConstraint(table, step.constraint, constraintContext(ddl));
    case "drop-column":
      return withoutColumn(table, step, ddl);
    case "drop-constraint":
      return withoutConstraint(table, step, ddl);
    case "set-default":
      return withColumnChange(table, step, (column) =>
        withDefault(table, column, step.expression, ddl),
      );
    case "adopt-index":
      return withAdoptedIndex(table, step, ddl);
    case "validate-constraint":
      checkConstraintExists(table, step.name, step.position);
      return table;
    case "keep":
      if (step.column === undefined) return table;
      return withColumnChange(table, { ...step, column: step.column }, (column) => column);
    case "set-not-null": {
      const ordinal = table.columns.findIndex(({ name }) => name === step.column);
      if (!step.isNotNull && primaryKeyOf(table)?.columns.includes(ordinal))
        throw new SqlError("42P16", `column "${step.column}" is in a primary key`);
      if (!step.isNotNull && table.columns[ordinal]?.isAlways !== undefined)
        throw new SqlError("42601", `column "${step.column}" is an identity column`);
      return withColumnChange(table, step, (column) => ({ ...column, isNotNull: step.isNotNull }));
    }
    case "set-type":
      return withColumnType(table, step, ddl);
    case "add-identity":
      return withIdentity(table, step, ddl);
    case "set-identity":
      return withColumnChange(table, step, (column) => {
        if (column.isAlways === undefined) throw notIdentity(column, step.position);
        alterIdentity(table, column, step, ddl);
        return { ...column, isAlways: step.isAlways ?? column.isAlways };
      });
    case "drop-identity":
      return withoutIdentity(table, step);
    case "rename-constraint":
      return withConstraintNamed(table, step);
    case "rename-column":
      return withColumnRenamed(table, step);
    default:
      return withTableRenamed(table, step, ddl);
  }
}

function withColumnChange(
  table: TableDefinition,
  { column, position }: { readonly column: string; readonly position: number },
  change: (column: TableColumn) => TableColumn,
): TableDefinition {
  if (!table.columns.some(({ name }) => name === column))
    throw undefinedColumn(column, table, position);
  const columns = table.columns.map((one) => (one.name === column ? change(one) : one));
  return { ...table, columns };
}

/**
 * ADD COLUMN. A constant default is stored once for all existing rows, like PostgreSQL's
 * `attmissingval`, so the table is not rewritten.
 */
function withColumn(
  table: TableDefinition,
  { column: spec, ifNotExists, constraints, position }: Of<"add-column">,
  ddl: DdlContext,
): TableDefinition {
  if (table.columns.some(({ name }) => name === spec.name)) {
    if (ifNotExists) return table;
    const message = `column "${spec.name}" of relation "${table.name}" already exists`;
    throw new SqlError("42701", message, { position });
  }
  const column = newColumn(spec, constraints, ddl);
  const added = hasVolatileDefault(column) ? column : withMissingValue(table, column, ddl);
  const shape = constraintContext(ddl);
  const extended = { ...table, columns: [...table.columns, added] };
  defineColumnSequence(extended, spec.name, constraints, ddl);
  return constraints.reduce<TableDefinition>(
    (known, one) =>
      one.kind === "primary" ? withPrimary(known, one, shape) : withConstraint(known, one, shape),
    extended,
  );
}

function withMissingValue(
  table: TableDefinition,
  column: TableColumn,
  ddl: DdlContext,
): TableColumn {
  // Evaluate only the new column's default: other defaults could advance sequences.
  const { defaults } = checkExpressions({ ...table, columns: [column], checks: [] }, ddl);
  const [cells] = ddl.source.query(defaults, {});
  const missingValue = encodeValue(cells?.[0] ?? null, column);
  return missingValue === ENCODED_NULL ? column : { ...column, missingValue };
}

/**
 * ALTER COLUMN TYPE. The table rewrite stores a value in every row, so the default kept for rows
 * that predate the column (`missingValue`) is dropped.
 */
function withColumnType(
  table: TableDefinition,
  step: Of<"set-type">,
  ddl: DdlContext,
): TableDefinition {
  const { column, type, collation, position } = step;
  const ordinal = table.columns.findIndex(({ name }) => name === column);
  if (ordinal < 0) throw undefinedColumn(column, table, position);
  const { missingValue: _, ...existing } = table.columns[ordinal] as TableColumn;
  const next = { ...existing, ...columnType(type, collation) };
  if (existing.isAlways !== undefined) {
    sequenceType(next.type, "identity column");
    alterIdentity(table, existing, step, ddl);
  }
  if (existing.default !== null) checkDefault(existing, next, ddl);
  const isKey = [primaryKeyOf(table), ...table.unique].some((index) =>
    index?.columns.includes(ordinal),
  );
  if (isKey) checkKeyColumn(next);
  const after = {
    ...table,
    columns: table.columns.map((one, at) => (at === ordinal ? next : one)),
  };
  for (const index of indexesOf(after)) checkIndexExpressions(after, index, ddl);
  const current = (name: string) => (name === table.name ? after : currentTable(name, ddl));
  for (const child of [after, ...(table.referencedBy ?? []).map(current)])
    for (const { columns, parent, parentColumns } of child.foreign ?? [])
      if (child === after || parent === table.name)
        for (const [at, one] of columns.entries())
          checkComparable(
            child.columns[one],
            current(parent).columns[parentColumns[at] as number],
            { position },
          );
  return after;
}

/** @throws SqlError `42804` if the column default cannot be cast to the new type */
function checkDefault(existing: TableColumn, next: TableColumn, { context }: DdlContext): void {
  try {
    assign({ sql: NULL, type: existing.type }, next, context);
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    const { displayName } = typeInfo(next.type);
    const message = `default for column "${existing.name}" cannot be cast automatically to type ${displayName}`;
    throw new SqlError("42804", message, {
      hint: "drop the default first, and set it again afterwards",
    });
  }
}

const notIdentity = ({ name }: TableColumn, position: number) =>
  new SqlError("55000", `column "${name}" is not an identity column`, { position });

function withIdentity(
  table: TableDefinition,
  step: Of<"add-identity">,
  ddl: DdlContext,
): TableDefinition {
  const after = withColumnChange(table, step, (column) => {
    const reject = (why: string) => new SqlError("55000", `column "${column.name}" ${why}`);
    if (!column.isNotNull) throw reject("must be declared NOT NULL before identity can be added");
    if (column.isAlways !== undefined) throw reject("is already an identity column");
    if (column.sequence !== undefined || column.default !== null)
      throw reject("already has a default value");
    return { ...column, sequence: ddl.newKeyspace("t"), isAlways: step.isAlways };
  });
  defineColumnSequence(after, step.column, [{ ...step, kind: "identity", name: null }], ddl);
  return after;
}

function withoutIdentity(table: TableDefinition, step: Of<"drop-identity">): TableDefinition {
  return withColumnChange(table, step, (column) => {
    const { sequence: _, isAlways, ...rest } = column;
    if (isAlways !== undefined) return rest;
    if (step.ifExists) return column;
    throw notIdentity(column, step.position);
  });
}

/** ADD CONSTRAINT … USING INDEX. */
function withAdoptedIndex(
  table: TableDefinition,
  step: Of<"adopt-index">,
  ddl: DdlContext,
): TableDefinition {
  const { isPrimary, position } = step;
  if (!indexesOf(table).some(({ name }) => name === step.index))
    throw new SqlError("42704", `index "${step.index}" does not exist`, { position });
  const index = table.unique.find(({ name }) => name === step.index);
  if (index?.isConstraint || table.primary?.name === step.index)
    throw new SqlError("55000", `index "${step.index}" is already associated with a constraint`);
  if (index === undefined || !isPlainIndex(index) || index.keys !== undefined)
    throw wrongKind(step.index, "plain unique index", position);
  if (isPrimary && primaryKeyOf(table) !== undefined)
    throw new SqlError("42P16", `multiple primary keys for table "${table.name}" are not allowed`);
  const name = step.name ?? index.name;
  if (name !== index.name) checkNameIsFree(storedName(table.schema, name), position, ddl);
  const adopted = { ...index, name, isConstraint: true, ...(isPrimary ? { isPrimary } : {}) };
  return {
    ...table,
    columns: table.columns.map((one, at) =>
      isPrimary && index.columns.includes(at) ? { ...one, isNotNull: true } : one,
    ),
    unique: table.unique.map((one) => (one === index ? adopted : one)),
  };
}

function checkConstraintExists(table: TableDefinition, name: string, position: number): void {
  if (constraintNames(table).has(name)) return;
  const message = `constraint "${name}" of relation "${table.name}" does not exist`;
  throw new SqlError("42704", message, { position });
}

function withConstraintNamed(
  table: TableDefinition,
  { constraint, name, position }: Of<"rename-constraint">,
): TableDefinition {
  checkConstraintExists(table, constraint, position);
  if (constraintNames(table).has(name)) {
    const message = `constraint "${name}" for relation "${table.name}" already exists`;
    throw new SqlError("42710", message, { position });
  }
  const named = <T extends { readonly name: string }>(one: T): T =>
    one.name === constraint ? { ...one, name } : one;
  return {
    ...table,
    primary: table.primary && named(table.primary),
    unique: table.unique.map(named),
    checks: table.checks.map(named),
    foreign: (table.foreign ?? []).map(named),
  };
}

/**
 * DROP COLUMN. Rows are not rewritten: the column keeps its position under a name that no statement
 * can spell. Indexes and constraints on it are dropped too.
 */
function withoutColumn(
  table: TableDefinition,
  { column, ifExists, isCascade, position }: Of<"drop-column">,
  ddl: DdlContext,
): TableDefinition {
  const ordinal = table.columns.findIndex(({ name }) => name === column);
  if (ordinal < 0) {
    if (ifExists) return table;
    throw undefinedColumn(column, table, position);
  }
  const isUnrelated = (text: string) =>
    !columnsIn(parseExpression(text)).some(({ path }) => matchesName(path.at(-1) as Name, column));
  const isKept = (index: TableIndex) =>
    ![...indexKeysOf(index).map(({ value }) => value), ...(index.included ?? [])].includes(
      ordinal,
    ) && indexExpressionsOf(index).every(isUnrelated);
  const foreign = (table.foreign ?? []).filter(({ columns }) => !columns.includes(ordinal));
  const rest = [
    ...(table.primary ? [{ ...table.primary, keyspace: table.keyspace }] : []),
    ...table.unique,
  ]
    .filter((index) => !isKept(index))
    .reduce<TableDefinition>((known, index) => withoutReferencesTo(known, index, isCascade, ddl), {
      ...table,
      foreign,
    });
  const { type, modifiers, isExact } = table.columns[ordinal] as TableColumn;
  const dropped = {
    name: `\0${ordinal}`,
    type,
    modifiers,
    isNotNull: false,
    default: null,
    ...(isExact && { isExact }),
  };
  return {
    ...rest,
    columns: table.columns.map((one, at) => (at === ordinal ? dropped : one)),
    primary: table.primary !== null && isKept(table.primary) ? table.primary : null,
    unique: table.unique.filter(isKept),
    indexes: table.indexes.filter(isKept),
    checks: table.checks.filter(({ expression }) => isUnrelated(expression)),
  };
}

function withoutConstraint(
  table: TableDefinition,
  { name, ifExists, isCascade, position }: Of<"drop-constraint">,
  ddl: DdlContext,
): TableDefinition {
  if (table.primary?.name === name) {
    const rest = withoutReferencesTo(table, { name, keyspace: table.keyspace }, isCascade, ddl);
    // Dropping the primary key does not change the keys under which existing rows are stored.
    return { ...rest, primary: null };
  }
  const unique = table.unique.find((one) => one.name === name && one.isConstraint);
  if (unique !== undefined) {
    const rest = withoutReferencesTo(table, unique, isCascade, ddl);
    return { ...rest, unique: table.unique.filter((one) => one !== unique) };
  }
  const others = <T extends { readonly name: string }>(list: readonly T[]) =>
    list.filter((one) => one.name !== name);
  const [checks, foreign] = [others(table.checks), others(table.foreign ?? [])];
  const isFound =
    checks.length < table.checks.length || foreign.length < (table.foreign ?? []).length;
  if (!isFound && !ifExists) {
    const message = `constraint "${name}" of relation "${table.name}" does not exist`;
    throw new SqlError("42704", message, { position });
  }
  return { ...table, checks, foreign };
}

function withColumnRenamed(
  table: TableDefinition,
  { column, name, position }: Of<"rename-column">,
): TableDefinition {
  if (table.columns.some((one) => one.name === name)) {
    const message = `column "${name}" of relation "${table.name}" already exists`;
    throw new SqlError("42701", message, { position });
  }
  const renamedIn = (text: string) =>
    renamedExpression(text, (path) =>
      path.map((part, at) =>
        at === path.length - 1 && matchesName(part, column) ? name : part.text,
      ),
    );
  const renamed = withColumnChange(table, { column, position }, (one) => ({ ...one, name }));
  return withExpressions(renamed, renamedIn);
}

/** Rewrites the source texts of a table's CHECK constraints and indexes. */
function withExpressions(
  table: TableDefinition,
  rewrite: (text: string) => string,
): TableDefinition {
  const ofIndex = <I extends TableIndex>(index: I): I => ({
    ...index,
    where: index.where && rewrite(index.where),
    keys: index.keys?.map((key) =>
      typeof key.value === "string" ? { ...key, value: rewrite(key.value) } : key,
    ),
  });
  return {
    ...table,
    checks: table.checks.map((check) => ({ ...check, expression: rewrite(check.expression) })),
    unique: table.unique.map(ofIndex),
    indexes: table.indexes.map(ofIndex),
  };
}

const matchesName = (part: Name, name: string) => part.text === name || isSpelled(name, part);

function withTableRenamed(
  table: TableDefinition,
  { name: localName, position }: Of<"rename">,
  ddl: DdlContext,
): TableDefinition {
  const name = storedName(table.schema, localName);
  checkNameIsFree(name, position, ddl);
  const renamedIn = (text: string) =>
    renamedExpression(text, (path) =>
      path.map((part, at) => (at === path.length - 2 ? localName : part.text)),
    );
  const referencedBy = (table.referencedBy ?? []).map((one) => (one === table.name ? name : one));
  return {
    ...withExpressions(table, renamedIn),
    name,
    referencedBy,
    foreign: retargetForeignKeys(table, table.name, name),
  };
}
