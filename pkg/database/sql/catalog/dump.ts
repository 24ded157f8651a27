/** The statements that recreate all tables, views, sequences and schemas, in dependency order. */
import type { Relation } from "../compile/relations.ts";
import { quoteText } from "../compile/typed.ts";
import type { TableColumn, TableDefinition } from "../tables/definition.ts";
import type { Sequence } from "../tables/sequence.ts";
import { modifierText, typeModifier } from "../types/modifiers.ts";
import { elementOf, isArray, typeInfo } from "../types/types.ts";
import {
  constraintDefinition,
  defaultText,
  identifier,
  indexDefinition,
  qualifiedName,
  viewText,
} from "./deparse.ts";
import type { CatalogSource, TableObject } from "./source.ts";

export type DumpSource = Omit<CatalogSource, "database" | "user" | "settings">;

/** `table` and `sequence` mark where the rows of a table and the value of a sequence belong. */
export type DumpEntry =
  | readonly [kind: "statement" | "sequence", text: string]
  | readonly [kind: "table", name: string, columns: readonly string[]];

const statement = (text: string): DumpEntry => ["statement", text];

export function dumpEntries(source: DumpSource): readonly DumpEntry[] {
  const { views, objects, userSchemas, naming } = source;
  const tables = views.flatMap(({ view }) => view.table ?? []);
  const sequences = source.sequences.map(({ sequence }) => sequence);
  const free = sequences.filter(({ isIdentity }) => !isIdentity);
  const constraints = objects.filter(({ kind }) => kind === "constraint");
  const ownsIndex = ({ index }: TableObject) => constraints.some((one) => one.index === index);
  const definitions = [
    ...userSchemas.map(({ schema = "" }) => `CREATE SCHEMA ${identifier(schema)}`),
    ...free.map(
      (one) =>
        `CREATE SEQUENCE ${qualifiedName(one)} AS ${typeInfo(one.options.type).displayName} ${sequenceOptions(one)}`,
    ),
    ...tables.map((table) => createTable(table, source)),
    ...free.flatMap(ownership),
    ...objects
      .filter((one) => one.kind === "index" && !ownsIndex(one))
      .map((one) => indexDefinition(one, one.index as NonNullable<TableObject["index"]>)),
  ];
  const afterRows = [
    ...constraints
      .filter(({ foreign }) => foreign !== undefined)
      .map((one) => `ALTER TABLE ONLY ${qualifiedName(one.table)} ADD ${constraint(one, source)}`),
    ...sortViews(views.map(({ view }) => view)).map(
      (view) => `CREATE VIEW ${qualifiedName(view)} AS${viewText(view, naming).slice(0, -1)}`,
    ),
    ...comments(source),
  ];
  return [
    ...definitions.map(statement),
    ...tables.map((table): DumpEntry => {
      const names = liveColumns(table).map(({ name }) => identifier(name));
      return ["table", qualifiedName(table), names];
    }),
    ...sequences.map((one): DumpEntry => ["sequence", qualifiedName(one)]),
    ...afterRows.map(statement),
  ];
}

/** A dropped column keeps its position, under a name that starts with NUL. */
const liveColumns = ({ columns }: TableDefinition) =>
  columns.filter(({ name }) => !name.startsWith("\0"));

function sequenceOptions({ options }: Sequence): string {
  const { start, increment, min, max, cache, isCyclic } = options;
  return `START WITH ${start} INCREMENT BY ${increment} MINVALUE ${min} MAXVALUE ${max} CACHE ${cache}${isCyclic ? " CYCLE" : ""}`;
}

function ownership(sequence: Sequence): readonly string[] {
  if (sequence.owner === undefined) return [];
  const { table, ordinal } = sequence.owner;
  const column = identifier(table.columns[ordinal]?.name ?? "");
  return [`ALTER SEQUENCE ${qualifiedName(sequence)} OWNED BY ${qualifiedName(table)}.${column}`];
}

const constraint = (object: TableObject, { naming }: DumpSource): string =>
  `CONSTRAINT ${identifier(object.name)} ${constraintDefinition(object, naming)}`;

function createTable(table: TableDefinition, source: DumpSource): string {
  const own = source.objects.filter(
    (one) => one.table === table && one.kind === "constraint" && one.foreign === undefined,
  );
  const items = [
    ...liveColumns(table).map((column) => columnDefinition(column, source)),
    ...own.map((one) => constraint(one, source)),
  ];
  return `CREATE TABLE ${qualifiedName(table)} (\n    ${items.join(",\n    ")}\n)`;
}

function columnDefinition(column: TableColumn, { naming, sequences }: DumpSource): string {
  const { name, type, modifiers, collation, isNotNull, isAlways } = column;
  const element = elementOf(type);
  const [base = "", ...zone] = typeInfo(element).displayName.split(/(?= with)/);
  const size = modifierText(element, typeModifier(element, modifiers));
  const value = defaultText(column, naming);
  const identity = sequences.find(
    ({ sequence }) => sequence.isIdentity && sequence.id === column.sequence,
  )?.sequence;
  return [
    identifier(name),
    `${base}${size}${zone.join("")}${isArray(type) ? "[]" : ""}`,
    collation && `COLLATE "${collation}"`,
    value !== null && `DEFAULT ${value}`,
    identity &&
      `GENERATED ${isAlways ? "ALWAYS" : "BY DEFAULT"} AS IDENTITY (SEQUENCE NAME ${qualifiedName(identity)} ${sequenceOptions(identity)})`,
    isNotNull && "NOT NULL",
  ]
    .filter(Boolean)
    .join(" ");
}

/** The user-defined views, each after the views that it reads. */
function sortViews(relations: readonly Relation[]): readonly Relation[] {
  const views = relations.filter(({ view }) => view !== undefined);
  const sorted = new Set<Relation>();
  const visit = (view: Relation): void => {
    if (sorted.has(view)) return;
    const { dependencies = [] } = view.definition?.view ?? {};
    for (const other of views) if (dependencies.includes(other.name)) visit(other);
    sorted.add(view);
  };
  views.forEach(visit);
  return [...sorted];
}

function* comments({ views, objects, sequences, userSchemas }: DumpSource): Iterable<string> {
  const on = (target: string, text: string | undefined) =>
    text === undefined ? [] : [`COMMENT ON ${target} IS ${quoteText(text)}`];
  for (const { schema = "", comment } of userSchemas)
    yield* on(`SCHEMA ${identifier(schema)}`, comment);
  for (const { sequence } of sequences)
    yield* on(`SEQUENCE ${qualifiedName(sequence)}`, sequence.definition?.comment);
  for (const { view } of views) {
    if (view.definition === undefined) continue;
    const name = qualifiedName(view);
    yield* on(`${view.table === undefined ? "VIEW" : "TABLE"} ${name}`, view.definition.comment);
    for (const column of liveColumns(view.definition))
      yield* on(`COLUMN ${name}.${identifier(column.name)}`, column.comment);
  }
  for (const { kind, name, table, comment } of objects) {
    const target =
      kind === "index"
        ? `INDEX ${identifier(table.schema ?? "public")}.${identifier(name)}`
        : `CONSTRAINT ${identifier(name)} ON ${qualifiedName(table)}`;
    yield* on(target, comment);
  }
}
