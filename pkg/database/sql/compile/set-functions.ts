/** Set-returning functions in a select list. They become a FROM item after grouping and windows. */
import { unsupported } from "../errors.ts";
import { ZIP_COLUMNS_MAX } from "../functions/set-returning.ts";
import { meteredArray } from "./metering.ts";
import { type Block, mapTerms, termsOf } from "./stages.ts";
import type { Rows } from "./table-functions.ts";
import {
  columnRef,
  hasTrait,
  isSameSql,
  list,
  marked,
  rewrite,
  type Sql,
  someNode,
  sql,
  TRAIT,
  verbatim,
} from "./tree.ts";
import type { Typed } from "./typed.ts";
import { watchOf } from "./watch.ts";

/** The placeholder for the current row of such a call. */
export function setValue({ sql: rows, columns }: Rows, name: string, position: number): Typed {
  const [column, ...others] = columns;
  if (column === undefined || others.length > 0)
    throw unsupported(`${name} in a select list`, position, "call it in FROM");
  if (hasTrait(rows, TRAIT.set)) throw unsupported("Nested set-returning functions", position);
  return { sql: marked("set", list([rows, verbatim(column.read)])), type: column.type };
}

/** A table of the rows of several functions side by side. NULL pads the shorter ones. */
export function zipped(calls: readonly (readonly [rows: Sql, read: Sql])[]): Sql {
  if (calls.length > ZIP_COLUMNS_MAX)
    throw unsupported(`More than ${ZIP_COLUMNS_MAX} set-returning functions side by side`);
  const arrays = calls.map(([rows, read]) => sql`json((${meteredArray(read, rows)}))`);
  return sql`_beside(json_array(${list(arrays)}))`;
}

const partsOf = (call: Sql) => call.children[0]?.children as readonly [rows: Sql, read: Sql];

export function withSetFunctions(block: Block, nextAlias: () => string): Block {
  const calls: Sql[] = [];
  const indexOf = (node: Sql) => calls.findIndex((call) => isSameSql(call, node));
  for (const term of termsOf(block).filter((one) => hasTrait(one, TRAIT.set)))
    someNode(term, (node) => {
      if (node.kind === "set" && indexOf(node) < 0) calls.push(node);
      return false;
    });
  const [first] = calls;
  if (first === undefined) return block;
  // Under an ORDER BY, PostgreSQL calls the functions after DISTINCT ON, unless a key needs one.
  const keys = [...block.order.map((key) => key.sql), ...block.distinctOn];
  const isPostponed = block.order.length > 0 && !keys.some((key) => hasTrait(key, TRAIT.set));
  if (block.distinctOn.length > 0 && isPostponed)
    throw unsupported("Set-returning functions after DISTINCT ON", undefined, "use a subquery");
  const alias = nextAlias();
  const isSingle = calls.length === 1;
  const column = (at: number) =>
    columnRef(alias, isSingle ? (partsOf(first)[1].value as string) : `c${at + 1}`);
  const replaced = mapTerms(block, (term) =>
    rewrite(term, (node) => (node.kind === "set" ? sql`(${column(indexOf(node))})` : undefined)),
  );
  const rows = isSingle ? partsOf(first)[0] : zipped(calls.map(partsOf));
  const item = sql`${rows} AS ${verbatim(alias)}`;
  return {
    ...replaced,
    from: block.from === undefined ? item : sql`${block.from} CROSS JOIN ${item}`,
    where: [watchOf({ anchor: column(0) }), ...block.where],
    anchors: [...block.anchors, column(0)],
  };
}
