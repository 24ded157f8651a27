import { parseExpression } from "../parser/commands.ts";
import { simpleSelect } from "../parser/simple-select.ts";
import { type PreparedQuery, prepareQuery } from "../prepare.ts";
import {
  indexKeysOf,
  isPlainIndex,
  type TableColumn,
  type TableDefinition,
  type TableIndex,
  type UniqueIndex,
  unqualifiedName,
} from "../tables/definition.ts";
import { parameterRelation } from "../tables/relation.ts";
import {
  ENCODED_NULL,
  type EncodedValue,
  encodeRow,
  encodeValue,
  indexKey,
} from "../tables/row-codec.ts";
import type { TextContext } from "../types/text.ts";
import type { RowSource } from "./write-set.ts";

type Row = readonly EncodedValue[];

const quoted = (name: string) => `"${name.replaceAll('"', '""')}"`;

/**
 * Compiles stored expressions to a query over the parameter `@rows`.
 */
function prepareOverRow(
  table: TableDefinition,
  values: readonly string[],
  where: string,
  text: TextContext,
): PreparedQuery {
  const alias = { name: unqualifiedName(table), columns: [] };
  const from = { kind: "relation", path: [{ text: alias.name }], alias, position: 1 } as const;
  const targets = values.map((value) => ({ value: parseExpression(value), alias: null }));
  const command = {
    kind: "select",
    select: simpleSelect(targets, from, parseExpression(where)),
  } as const;
  const relations = { find: () => parameterRelation(table, "@rows") };
  return prepareQuery(command, { relations, text, types: [] }) as PreparedQuery;
}

/** Compiles the query that returns a row's keys in an index, or nothing if its predicate fails. */
export function prepareIndexKeys(
  table: TableDefinition,
  index: TableIndex,
  text: TextContext,
): PreparedQuery {
  const values = indexKeysOf(index).map(({ value }) =>
    typeof value === "string" ? value : quoted((table.columns[value] as TableColumn).name),
  );
  return prepareOverRow(table, values, index.where ?? "true", text);
}

/** Index expressions are immutable, so one query serves all sessions. */
const KEY_QUERIES = new WeakMap<TableDefinition, Map<TableIndex, PreparedQuery>>();

/** Evaluates the expressions of a table's indexes and CHECK constraints for single rows. */
export class RowExpressions {
  readonly #source: Pick<RowSource, "query">;
  readonly #text: TextContext;
  #checkQueries: Map<TableDefinition, PreparedQuery> | undefined;

  constructor({ source, text }: { readonly source: RowSource; readonly text: TextContext }) {
    this.#source = source;
    this.#text = text;
  }

  /** The key of a row's entry in a unique index; undefined if the row cannot conflict there. */
  uniqueKey(table: TableDefinition, index: UniqueIndex, row: Row): string | undefined {
    if (isPlainIndex(index) && !index.areNullsEqual) return indexKey(row, index.columns);
    const parts = this.keyValues(table, index, row)?.map((value) => indexKey([value], [0]));
    if (parts === undefined || (parts.includes(undefined) && !index.areNullsEqual))
      return undefined;
    return parts.map((part) => part ?? ENCODED_NULL).join(",");
  }

  /** @returns undefined if the row does not satisfy the index's predicate */
  keyValues(table: TableDefinition, index: TableIndex, row: Row): Row | undefined {
    if (isPlainIndex(index)) return index.columns.map((ordinal) => row[ordinal] ?? ENCODED_NULL);
    const queries = KEY_QUERIES.get(table) ?? new Map<TableIndex, PreparedQuery>();
    const query = queries.get(index) ?? prepareIndexKeys(table, index, this.#text);
    KEY_QUERIES.set(table, queries.set(index, query));
    const cells = this.#evaluate(query, row);
    if (cells === undefined) return undefined;
    return indexKeysOf(index).map(({ value }, at) => {
      if (typeof value === "number") return row[value] ?? ENCODED_NULL;
      const column = { ...query.columns[at], modifiers: [], isNotNull: false, default: null };
      return encodeValue(cells[at] ?? null, column as TableColumn);
    });
  }

  /** The name of the first CHECK constraint that the row violates. */
  violatedCheck(table: TableDefinition, row: Row): string | undefined {
    if (table.checks.length === 0) return undefined;
    this.#checkQueries ??= new Map();
    let query = this.#checkQueries.get(table);
    if (query === undefined) {
      // A line break ends each expression, because those of released versions can end in a comment.
      const branches = table.checks.map(
        ({ expression }, at) => `WHEN NOT (${expression}\n) THEN ${at}`,
      );
      query = prepareOverRow(table, [`CASE ${branches.join(" ")} END`], "true", this.#text);
      this.#checkQueries.set(table, query);
    }
    return table.checks[Number(this.#evaluate(query, row)?.[0] ?? -1)]?.name;
  }

  #evaluate({ sql }: PreparedQuery, row: Row) {
    const [cells] = this.#source.query(sql, { rows: `[${encodeRow(row)}]` });
    return cells;
  }
}
