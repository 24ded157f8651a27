/**
 * DISTINCT, DISTINCT ON and the set operations that compare rows. Equal values can differ, such as
 * 1.0 and 1.00, so rows are compared by their sort keys.
 */
import type { SetOperation } from "../parser/ast.ts";
import { aggregateCall, outputNames, type SelectClauses, selectSql } from "./clauses.ts";
import { hasSortKey, sortable } from "./operators.ts";
import { isSameSql, list, outputName, type Sql, sql } from "./tree.ts";
import type { Column } from "./typed.ts";

type Types = readonly Pick<Column, "type">[];

const keysOf = (columns: Types, values = outputNames(columns.length)): readonly Sql[] =>
  columns.map(({ type }, at) => sortable({ sql: values[at] as Sql, type }));

/** `SELECT DISTINCT`. Each sort key of the query is that of an output. */
export function distinctRows(columns: Types, clauses: SelectClauses): Sql {
  const keys = keysOf(columns, clauses.outputs);
  if (!columns.some(({ type }) => hasSortKey(type)))
    return selectSql({ ...clauses, outputs: keys, isDistinct: true });
  const { order = [], limit, offset, ...inner } = clauses;
  const group = keysOf(columns);
  return selectSql({
    outputs: outputNames(columns.length),
    from: sql`(${selectSql(inner)})`,
    group,
    order: order.map((key) => {
      const at = keys.findIndex((one) => isSameSql(one, key.sql));
      return { ...key, sql: group[at] ?? key.sql };
    }),
    limit,
    offset,
  });
}

/** `DISTINCT ON`: numbers the rows of each group in the order of the query, and keeps the first. */
export function firstOfEach(partition: readonly Sql[], clauses: SelectClauses): Sql {
  const { outputs, order = [], limit, offset, ...rest } = clauses;
  const number = aggregateCall("row_number", [], { over: { partition, order } });
  const inner = selectSql({
    ...rest,
    outputs: [...outputs, ...order.map((key) => key.sql)],
    extraOutputs: [sql`${number} AS place`],
  });
  return selectSql({
    outputs: outputNames(outputs.length),
    from: sql`(${inner})`,
    where: [sql`place = 1`],
    order: order.map((key, at) => ({ ...key, sql: outputName(outputs.length + at) })),
    limit,
    offset,
  });
}

/** The left operand of a set operation, from which SQLite takes the collations. */
export function withCollations(query: Sql, columns: Types): Sql {
  if (!columns.some(({ type }) => type === "numeric")) return query;
  const outputs = columns.map(({ type }, at) =>
    type === "numeric" ? sortable({ sql: outputName(at), type }) : outputName(at),
  );
  return selectSql({ outputs, from: sql`(${query})` });
}

/** `place` numbers the equal rows of the left operand, and `others` counts those of the right. */
const ROWS_KEPT: Readonly<Record<string, Sql>> = {
  INTERSECT: sql`place = 1 AND others > 0`,
  "INTERSECT ALL": sql`place <= others`,
  EXCEPT: sql`place = 1 AND others = 0`,
  "EXCEPT ALL": sql`place > others`,
};

export function setOperationSql(
  operator: SetOperation["operator"],
  left: Sql,
  right: Sql,
  columns: Types,
): Sql {
  if (operator === "UNION ALL") return sql`${left} UNION ALL ${right}`;
  if (!operator.endsWith("ALL") && !columns.some(({ type }) => hasSortKey(type)))
    return list([withCollations(left, columns), right], ` ${operator} `);
  const [outputs, keys] = [outputNames(columns.length), keysOf(columns)];
  const both = sql`(SELECT *, 0 AS side FROM (${left}) UNION ALL SELECT *, 1 FROM (${right}))`;
  if (operator === "UNION") return selectSql({ outputs, from: both, group: keys });
  const side = sql`side`;
  const place = aggregateCall("row_number", [], {
    over: { partition: [...keys, side], order: [] },
  });
  const others = aggregateCall("sum", [side], { over: { partition: keys, order: [] } });
  const extraOutputs = [side, sql`${place} AS place`, sql`${others} AS others`];
  const from = sql`(${selectSql({ outputs, extraOutputs, from: both })})`;
  return selectSql({ outputs, from, where: [sql`side = 0`, ROWS_KEPT[operator] as Sql] });
}
