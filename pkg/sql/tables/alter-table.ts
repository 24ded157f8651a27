import { assign } from "../compile/casts.js";
import { isSpelled } from "../compile/scope.js";
import { SqlError } from "../errors.js";
import { parseExpression } from "../parser/commands.js";
import type { AlterStep, Name } from "../parser/tree.js";
import { factsOf } from "../types/types.js";
import {
  checkComparable,
  columnType,
  constrained,
  constraintNames,
  newColumn,
  primaryOf,
  withPrimary,
} from "./constraints.js";
import { type KnownTable, nameIn, type TableColumn, type TableDefinition } from "./definition.js";
import { type DefinitionWorld, exists, isIndexName, isTaken, shapeOf } from "./definition-world.js";
import { checkExpressions, fitRows } from "./fit-rows.js";
import { defaultOf } from "./prepare-write.js";
import { putTable } from "./put-table.js";
import { withQualifiedSequences } from "./qualified-names.js";
import { checkUnreferred, forget, referTo } from "./references.js";
import { renamedExpression } from "./renamed-expression.js";
import { type RewrittenColumn, rewriteRows } from "./rewrite-rows.js";
import { checkKeyColumn, NOTHING, tokenOf } from "./row-text.js";

type Of<K extends AlterStep["kind"]> = Extract<AlterStep, { readonly kind: K }>;

export function alterTable(
  table: KnownTable,
  steps: readonly AlterStep[],
  world: DefinitionWorld,
): void {
  const reader = world.tables.find(({ view }) => view?.uses.includes(table.name));
  const step = steps.find(({ kind }) => /^(drop-column|rename(-column)?$|set-type)/.test(kind));
  if (reader !== undefined && step !== undefined)
    throw new SqlError(
      step.kind === "set-type" ? "0A000" : "2BP01",
      `view ${reader.name} depends on table ${table.name}`,
      {
        position: step.position,
        hint: "drop the view first",
      },
    );
  const result = steps.reduce<TableDefinition>((known, step) => altered(known, step, world), table);
  const after = withQualifiedSequences(result, table, world.relations);
  checkExpressions(after, world);
  putTable(table, after, world.changes);
  forget(table, new Set(), world);
  referTo(after, world);
  if (after.name !== table.name) renameParent(table, after, world);
  const rewritten = steps.flatMap((step) => rewrittenBy(step, table, after));
  if (rewritten.length > 0) rewriteRows(table, after, rewritten, world);
  else fitRows(table, after, world);
}

/** Updates the foreign keys that reference a renamed table, because they store its name. */
function renameParent(before: KnownTable, { name }: TableDefinition, world: DefinitionWorld): void {
  for (const child of before.referredBy ?? []) {
    if (child === before.name) continue;
    const table = shapeOf(world).current(child, 1);
    putTable(table, { ...table, foreign: leadingTo(table, before.name, name) }, world.changes);
  }
}

const leadingTo = ({ foreign = [] }: TableDefinition, before: string, after: string) =>
  foreign.map((one) => (one.parent === before ? { ...one, parent: after } : one));

/** The columns whose values an ALTER TABLE action must compute for each existing row. */
function rewrittenBy(
  step: AlterStep,
  before: TableDefinition,
  after: TableDefinition,
): readonly RewrittenColumn[] {
  if (step.kind === "set-type") {
    const { column: name, using, position } = step;
    const value = using ?? ({ kind: "column", path: [{ text: name }], position } as const);
    return [{ name, value }];
  }
  if (step.kind !== "add-column") return [];
  const { name } = step.column;
  const column = after.columns.find((one) => one.name === name);
  const isThere = before.columns.some((one) => one.name === name);
  if (column === undefined || isThere || !isChanging(column)) return [];
  // The new sequence does not exist yet, so the existing rows get its first values directly.
  if (column.sequence !== undefined)
    return [{ name, value: parseExpression("row_number() OVER ()") }];
  return [{ name, value: defaultOf(column, step.position) }];
}

/** Whether the column default is volatile, so that each existing row needs its own value. */
const isChanging = ({ sequence, default: text }: TableColumn) =>
  sequence !== undefined ||
  /\b(random|gen_random_uuid|uuid_generate_v4|nextval)\s*\(/i.test(text ?? "");

function altered(table: TableDefinition, step: AlterStep, world: DefinitionWorld): TableDefinition {
  switch (step.kind) {
    case "add-column":
      return withColumn(table, step, world);
    case "add-constraint":
      if (step.constraint.kind === "primary")
        return withPrimary(table, step.constraint, shapeOf(world));
      return constrained(table, step.constraint, shapeOf(world));
    case "drop-column":
      return withoutColumn(table, step, world);
    case "drop-constraint":
      return withoutConstraint(table, step, world);
    case "set-default":
      return changed(table, step, { default: step.expression });
    case "set-not-null": {
      const place = table.columns.findIndex(({ name }) => name === step.column);
      if (!step.isNotNull && primaryOf(table)?.columns.includes(place))
        throw new SqlError("42P16", `column "${step.column}" is in a primary key`);
      return changed(table, step, { isNotNull: step.isNotNull });
    }
    case "set-type":
      return retyped(table, step, world);
    case "add-identity": {
      const own = table.columns.find(({ name }) => name === step.column);
      if (own?.sequence !== undefined)
        throw new SqlError("55000", `column "${step.column}" is already an identity column`);
      const { isAlways } = step;
      return changed(table, step, { sequence: world.newSpace("t"), isAlways });
    }
    case "drop-identity":
      return withoutIdentity(table, step);
    case "rename-constraint":
      return withConstraintNamed(table, step);
    case "rename-column":
      return renamed(table, step);
    default:
      return withName(table, step, world);
  }
}

const noColumn = (column: string, { name }: TableDefinition, position: number) =>
  new SqlError("42703", `column "${column}" of relation "${name}" does not exist`, { position });

function changed(
  table: TableDefinition,
  { column, position }: { readonly column: string; readonly position: number },
  change: Partial<TableColumn>,
): TableDefinition {
  if (!table.columns.some(({ name }) => name === column)) throw noColumn(column, table, position);
  const columns = table.columns.map((one) => (one.name === column ? { ...one, ...change } : one));
  return { ...table, columns };
}

/**
 * ADD COLUMN. A constant default is stored as the column's missing value, without a table rewrite.
 */
function withColumn(
  table: TableDefinition,
  { column: spec, ifNotExists, constraints, position }: Of<"add-column">,
  world: DefinitionWorld,
): TableDefinition {
  if (table.columns.some(({ name }) => name === spec.name)) {
    if (ifNotExists) return table;
    const message = `column "${spec.name}" of relation "${table.name}" already exists`;
    throw new SqlError("42701", message, { position });
  }
  const column = newColumn(spec, constraints, world);
  const whole = isChanging(column) ? column : withMissing(table, column, world);
  const shape = shapeOf(world);
  return constraints.reduce<TableDefinition>(
    (known, one) =>
      one.kind === "primary" ? withPrimary(known, one, shape) : constrained(known, one, shape),
    { ...table, columns: [...table.columns, whole] },
  );
}

function withMissing(
  table: TableDefinition,
  column: TableColumn,
  world: DefinitionWorld,
): TableColumn {
  // Evaluate only the new column's default: other defaults could advance sequences.
  const { defaults } = checkExpressions({ ...table, columns: [column], checks: [] }, world);
  const [cells] = world.source.query(defaults, {});
  const missing = tokenOf(cells?.[0] ?? null, column);
  return missing === NOTHING ? column : { ...column, missing };
}

/** ALTER COLUMN TYPE. The table is rewritten, so the column no longer needs a missing value. */
function retyped(
  table: TableDefinition,
  { column, type, position }: Of<"set-type">,
  world: DefinitionWorld,
): TableDefinition {
  const place = table.columns.findIndex(({ name }) => name === column);
  if (place < 0) throw noColumn(column, table, position);
  const { missing: _, ...own } = table.columns[place] as TableColumn;
  const next = { ...own, ...columnType(type) };
  if (own.default !== null) checkDefault(own, next, world);
  const isKey = [primaryOf(table), ...table.unique].some((index) => index?.columns.includes(place));
  if (isKey) checkKeyColumn(next);
  const after = { ...table, columns: table.columns.map((one, at) => (at === place ? next : one)) };
  const current = (name: string) => (name === table.name ? after : shapeOf(world).current(name, 1));
  for (const child of [after, ...(table.referredBy ?? []).map(current)])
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
function checkDefault(own: TableColumn, next: TableColumn, { context }: DefinitionWorld): void {
  try {
    assign({ sql: "", type: own.type }, next, context);
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    const { title } = factsOf(next.type);
    const message = `default for column "${own.name}" cannot be cast automatically to type ${title}`;
    throw new SqlError("42804", message, {
      hint: "drop the default first, and set it again afterwards",
    });
  }
}

function withoutIdentity(
  table: TableDefinition,
  { column, ifExists, position }: Of<"drop-identity">,
): TableDefinition {
  const own = table.columns.find(({ name }) => name === column);
  if (own === undefined) throw noColumn(column, table, position);
  if (own.sequence === undefined && !ifExists)
    throw new SqlError("55000", `column "${column}" is not an identity column`, { position });
  const { sequence: _, isAlways: __, ...rest } = own;
  return { ...table, columns: table.columns.map((one) => (one === own ? rest : one)) };
}

function withConstraintNamed(
  table: TableDefinition,
  { constraint, name, position }: Of<"rename-constraint">,
): TableDefinition {
  const names = constraintNames(table);
  const message = names.has(constraint)
    ? `constraint "${name}" for relation "${table.name}" already exists`
    : `constraint "${constraint}" for table "${table.name}" does not exist`;
  if (!names.has(constraint)) throw new SqlError("42704", message, { position });
  if (names.has(name)) throw new SqlError("42710", message, { position });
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
  { column, ifExists, position }: Of<"drop-column">,
  world: DefinitionWorld,
): TableDefinition {
  const place = table.columns.findIndex(({ name }) => name === column);
  if (place < 0) {
    if (ifExists) return table;
    throw noColumn(column, table, position);
  }
  const isFree = ({ columns }: { readonly columns: readonly number[] }) => !columns.includes(place);
  for (const index of table.unique) if (!isFree(index)) checkUnreferred(index, world.tables);
  const isKey = table.primary !== null && !isFree(table.primary);
  if (isKey && (table.referredBy ?? []).length > 0)
    throw new SqlError("2BP01", `cannot drop column ${column}: a foreign key references it`);
  const { sequence: _, isAlways: __, missing: ___, ...kept } = table.columns[place] as TableColumn;
  const gone = { ...kept, name: `\0${place}`, isNotNull: false, default: null };
  const rest: TableDefinition = {
    ...table,
    columns: table.columns.map((one, at) => (at === place ? gone : one)),
    primary: isKey ? null : table.primary,
    unique: table.unique.filter(isFree),
    indexes: table.indexes.filter(isFree),
    foreign: (table.foreign ?? []).filter(isFree),
    checks: [],
  };
  const isRight = (name: string, expression: string) =>
    isStillRight(rest, { name, expression }, world);
  const indexes = rest.indexes.filter(({ name, where = "true" }) => isRight(name, where));
  const checks = table.checks.filter(({ name, expression }) => isRight(name, expression));
  return { ...rest, indexes, checks };
}

/** @returns false if the check expression references a dropped column */
function isStillRight(
  table: TableDefinition,
  check: TableDefinition["checks"][number],
  world: DefinitionWorld,
): boolean {
  try {
    checkExpressions({ ...table, checks: [check] }, world);
    return true;
  } catch (error) {
    if (error instanceof SqlError && error.code === "42703") return false;
    throw error;
  }
}

function withoutConstraint(
  table: TableDefinition,
  { name, ifExists, position }: Of<"drop-constraint">,
  world: DefinitionWorld,
): TableDefinition {
  const tables = world.tables.map((one) => (one.name === table.name ? table : one));
  if (table.primary?.name === name) {
    checkUnreferred({ name, space: table.space }, tables);
    // Existing rows keep their row keys.
    return { ...table, primary: null };
  }
  const unique = table.unique.find((one) => one.name === name && one.isConstraint);
  checkUnreferred(unique, tables);
  const others = <T extends { readonly name: string }>(list: readonly T[]) =>
    list.filter((one) => one.name !== name);
  const [checks, foreign] = [others(table.checks), others(table.foreign ?? [])];
  const isFound =
    unique !== undefined ||
    checks.length < table.checks.length ||
    foreign.length < (table.foreign ?? []).length;
  if (!isFound && !ifExists) {
    const message = `constraint "${name}" of relation "${table.name}" does not exist`;
    throw new SqlError("42704", message, { position });
  }
  return { ...table, unique: table.unique.filter((one) => one !== unique), checks, foreign };
}

function renamed(
  table: TableDefinition,
  { column, name, position }: Of<"rename-column">,
): TableDefinition {
  if (table.columns.some((one) => one.name === name)) {
    const message = `column "${name}" of relation "${table.name}" already exists`;
    throw new SqlError("42701", message, { position });
  }
  const renamedIn = (text: string) =>
    renamedExpression(text, (path) =>
      path.map((part, at) => (at === path.length - 1 && isIt(part, column) ? name : part.text)),
    );
  const checks = table.checks.map((check) => ({
    ...check,
    expression: renamedIn(check.expression),
  }));
  const indexes = table.indexes.map((index) =>
    index.where === undefined ? index : { ...index, where: renamedIn(index.where) },
  );
  return { ...changed(table, { column, position }, { name }), checks, indexes };
}

const isIt = (part: Name, name: string) => part.text === name || isSpelled(name, part);

function withName(
  table: TableDefinition,
  { name: title, position }: Of<"rename">,
  world: DefinitionWorld,
): TableDefinition {
  const name = nameIn(table.schema, title);
  if (isIndexName(name, world.tables) || isTaken(name, world)) throw exists(name, position);
  const checks = table.checks.map((check) => ({
    ...check,
    expression: renamedExpression(check.expression, (path) =>
      path.map((part, at) => (at === path.length - 2 ? title : part.text)),
    ),
  }));
  const referredBy = (table.referredBy ?? []).map((one) => (one === table.name ? name : one));
  return { ...table, name, checks, referredBy, foreign: leadingTo(table, table.name, name) };
}
