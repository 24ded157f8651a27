/** The SQL text of stored definitions, as `pg_get_indexdef` and its relatives return it. */
import type { Relation } from "../compile/relations.ts";
import type { Select, Source } from "../parser/ast.ts";
import { parseExpression } from "../parser/commands.ts";
import { tokenize, withoutParentheses } from "../parser/lexer.ts";
import { RESERVED } from "../parser/token-cursor.ts";
import { nodesOf } from "../parser/walk.ts";
import {
  type ForeignKey,
  type IndexKey,
  indexKeysOf,
  qualifiedPath,
  type RelationName,
  type TableColumn,
  type TableDefinition,
  type TableIndex,
  type UniqueIndex,
} from "../tables/definition.ts";
import { withSequenceNames } from "../tables/sequence.ts";
import { typeInfo } from "../types/types.ts";
import type { Naming, TableObject } from "./source.ts";

/** Keywords that PostgreSQL quotes although some positions accept them as identifiers. */
const KEYWORDS: ReadonlySet<string> = new Set(
  `authorization between bigint binary bit boolean char character coalesce collation concurrently
   current_schema dec decimal exists extract float freeze greatest grouping inout int integer
   interval least national nchar none normalize nullif numeric out overlaps overlay position
   precision real row setof smallint substring time timestamp treat trim values varchar verbose`.split(
    /\s+/,
  ),
);

export const identifier = (name: string): string =>
  /^[a-z_][a-z0-9_]*$/.test(name) && !RESERVED.has(name) && !KEYWORDS.has(name)
    ? name
    : `"${name.replaceAll('"', '""')}"`;

export const qualifiedName = (relation: RelationName): string =>
  qualifiedPath(relation)
    .map(({ text }) => identifier(text))
    .join(".");

/** An expression, in parentheses unless it is a single term. */
export function expressionText(source: string): string {
  const text = withoutParentheses(source);
  const expression = parseExpression(text);
  const isCall = expression.kind === "call" && expression.position === 1 && text.endsWith(")");
  return isCall || expression.kind === "column" || expression.kind === "boolean"
    ? text
    : `(${text})`;
}

const columnList = ({ columns }: Pick<Relation, "columns">, ordinals: readonly number[]) =>
  ordinals.map((ordinal) => identifier(columns[ordinal]?.name ?? "")).join(", ");

const keyText = (table: TableDefinition, { value }: IndexKey) =>
  typeof value === "number" ? columnList(table, [value]) : expressionText(value);

/** The column or expression of an index, from 1. */
export const indexColumn = ({ table, index }: TableObject, number: number): string => {
  const key =
    index &&
    [...indexKeysOf(index), ...(index.included ?? []).map((value) => ({ value }))][number - 1];
  return key === undefined ? "" : keyText(table, key);
};

const includeClause = (table: TableDefinition, { included }: TableIndex) =>
  included === undefined ? "" : ` INCLUDE (${columnList(table, included)})`;

const nullsClause = (index: Partial<UniqueIndex>) =>
  index.areNullsEqual ? " NULLS NOT DISTINCT" : "";

export function indexDefinition({ name, table, isUnique }: TableObject, index: TableIndex): string {
  const keys = indexKeysOf(index).map((key) =>
    [
      // A function call stands alone; any other expression needs parentheses of its own.
      keyText(table, key).replace(/^\(.*\)$/s, (text) => `(${text})`),
      key.operatorClass,
      key.isDescending && "DESC",
      key.nulls && `NULLS ${key.nulls.toUpperCase()}`,
    ]
      .filter(Boolean)
      .join(" "),
  );
  const head = `CREATE ${isUnique ? "UNIQUE " : ""}INDEX ${identifier(name)} ON ${qualifiedName(table)}`;
  const where = index.where === undefined ? "" : ` WHERE ${expressionText(index.where)}`;
  return `${head} USING ${index.method ?? "btree"} (${keys.join(", ")})${includeClause(table, index)}${nullsClause(index)}${where}`;
}

export const ACTION_WORDS = {
  none: "NO ACTION",
  restrict: "RESTRICT",
  cascade: "CASCADE",
  null: "SET NULL",
};

function foreignKeyDefinition(table: TableDefinition, foreign: ForeignKey, naming: Naming): string {
  const parent = naming.stored(foreign.parent) as Relation;
  const on = (event: string, action: ForeignKey["onDelete"]) =>
    action === "none" ? "" : ` ON ${event} ${ACTION_WORDS[action]}`;
  const target = `${naming.displayName(parent)}(${columnList(parent, foreign.parentColumns)})`;
  return `FOREIGN KEY (${columnList(table, foreign.columns)}) REFERENCES ${target}${on("UPDATE", foreign.onUpdate)}${on("DELETE", foreign.onDelete)}`;
}

export function constraintDefinition(object: TableObject, naming: Naming): string {
  const { table, foreign, index, expression = "" } = object;
  if (foreign !== undefined) return foreignKeyDefinition(table, foreign, naming);
  if (index === undefined) return `CHECK (${expressionText(expression)})`;
  const kind = object.isPrimary ? "PRIMARY KEY" : `UNIQUE${nullsClause(index)}`;
  return `${kind} (${columnList(table, index.columns)})${includeClause(table, index)}`;
}

/** A column's default as PostgreSQL displays it. Identity columns have none. */
export function defaultText(column: TableColumn, naming: Naming): string | null {
  const { type, sequence } = column;
  if (column.isAlways !== undefined) return null;
  const source = sequence === undefined ? column.default : `nextval('${sequence}')`;
  if (source === null) return null;
  const text = withSequenceNames(withoutParentheses(source), (name) => {
    const found = naming.sequenceNamed(name);
    return found && naming.displayName(found);
  });
  if (/^null$/i.test(text)) return null;
  // `pg_dump` has an empty search path, and the target of its output may lack the extension.
  if (naming.searchPath.length === 0 && /^(public\.)?uuid_generate_v4\(\)$/i.test(text))
    return "gen_random_uuid()";
  const [, literal] = /^'((?:[^']|'')*)'$/.exec(text) ?? [];
  if (literal === undefined) return text;
  if (type === "int4" && /^\d+$/.test(literal)) return literal;
  if (type === "bool") return String(/^\s*(t|y|on|1)/i.test(literal));
  return `${text}::${type === "bpchar" ? type : typeInfo(type).displayName}`;
}

/** The query of a view. It has exactly the view's columns, under their names. */
export function viewText({ definition, view, columns }: Relation, naming: Naming): string {
  const select = view?.select as Select;
  const { text: stored = "", outputs = [], dependencies = [] } = definition?.view ?? {};
  const text = withPublicQualified(stored, select, naming);
  const names = columns.map(({ name }) => name);
  // A `*` was expanded when the view was created, and its tables may have gained columns since.
  const mayHaveGrown =
    nodesOf(select).some(({ kind }) => kind === "all") &&
    dependencies.some((one) =>
      naming
        .stored(one)
        ?.columns.some(({ name }) => !name.startsWith("\0") && !outputs.includes(name)),
    );
  if (!mayHaveGrown && names.every((name, at) => name === outputs[at])) return ` ${text};`;
  const list = names.map(
    (name, at) => `${identifier(outputs[at] as string)} AS ${identifier(name)}`,
  );
  return ` SELECT ${list.join(", ")} FROM (${text}) AS query;`;
}

/** In a view's text, an unqualified relation is in `public`, which the search path may not find. */
function withPublicQualified(stored: string, select: Select, naming: Naming): string {
  const text = stored.slice(0, tokenize(stored).at(-2)?.end);
  if (naming.searchPath[0] === "public") return text;
  const positions = unqualifiedRelations(select, [])
    .filter(
      ({ path }) => !path[0]?.text.startsWith("pg_") || naming.stored(path[0].text) !== undefined,
    )
    .map(
      ({ path, position }) =>
        tokenize(text).find((token) => token.position >= position && token.text === path[0]?.text)
          ?.position,
    )
    .filter((position) => position !== undefined);
  return [...new Set(positions)]
    .sort((a, b) => b - a)
    .reduce(
      (result, position) => `${result.slice(0, position - 1)}public.${result.slice(position - 1)}`,
      text,
    );
}

type NamedSource = Extract<Source, { readonly kind: "relation" }>;

/** @param queries - the names of the WITH queries in scope */
function unqualifiedRelations(part: unknown, queries: readonly string[]): readonly NamedSource[] {
  if (typeof part !== "object" || part === null) return [];
  const source = part as Source;
  if (source.kind === "relation")
    return source.path.length === 1 && !queries.includes(source.path[0]?.text as string)
      ? [source]
      : [];
  if (Array.isArray(part)) return part.flatMap((child) => unqualifiedRelations(child, queries));
  const { with: named = [], isRecursive, ...rest } = part as Partial<Select>;
  const own = named.map(({ alias }) => alias.name);
  return [
    ...named.flatMap(({ select }, at) =>
      unqualifiedRelations(select, [...queries, ...(isRecursive ? own : own.slice(0, at))]),
    ),
    ...Object.values(rest).flatMap((child) => unqualifiedRelations(child, [...queries, ...own])),
  ];
}
