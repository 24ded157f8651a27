/**
 * Reads the view of a label through a property index. The index yields a superset of the rows that
 * meet the conditions, which are still tested.
 */
import { alternativesOf, boundsOf } from "../access/key-predicates.ts";
import { otherRanges, typeRange } from "../graph/index-keys.ts";
import type { SqlType } from "../types/types.ts";
import type { IndexedColumns } from "./relations.ts";
import type { Field, Filter, Table } from "./scope.ts";
import { call, list, literal, rewrite, type Sql, sql, verbatim } from "./tree.ts";

/** Each alternative is a term of a compound select, of which SQLite allows 500. */
const ALTERNATIVES_MAX = 100;

/** A select of an index id and two inclusive keys per row. */
interface KeyRanges {
  readonly ordinal: number;
  readonly ranges: Sql;
}

/** Replaces the queries of label views in a FROM clause where an index serves their conditions. */
export function withIndexScans(from: Sql, tables: ReadonlyMap<Table, readonly Filter[]>): Sql {
  const scans = new Map<Sql, Sql>();
  for (const [table, filters] of tables) {
    const { query, indexed } = table.stored ?? {};
    const ids = indexed && candidates(table, indexed, filters);
    if (query && indexed && ids) scans.set(query, indexed.rowsOf(ids));
  }
  return scans.size === 0 ? from : rewrite(from, (node) => scans.get(node));
}

function candidates(
  table: Table,
  { indexes }: IndexedColumns,
  filters: readonly Filter[],
): Sql | undefined {
  const found = equalities(table, indexes, filters) ?? range(table, indexes, filters);
  if (found === undefined) return undefined;
  const others = [...new Set(found.map(({ ordinal }) => ordinal))].flatMap((ordinal) =>
    otherRanges(typeAt(table, ordinal)).map(
      ([from, to]) =>
        sql`SELECT ${indexes.get(ordinal) as number}, ${literal(from)}, ${literal(to)}`,
    ),
  );
  const all = list([...found.map(({ ranges }) => ranges), ...others], " UNION ALL ");
  return sql`WITH _ranges (id, low, high) AS (${all})
    SELECT e.node_id FROM _ranges r CROSS JOIN index_entries e
    WHERE e.index_id = r.id AND e.value_key BETWEEN r.low AND r.high`;
}

const typeAt = ({ fields }: Table, ordinal: number): SqlType => (fields[ordinal] as Field).type;

function equalities(
  table: Table,
  indexes: IndexedColumns["indexes"],
  filters: readonly Filter[],
): readonly KeyRanges[] | undefined {
  const alternatives = alternativesOf(table, filters);
  const found = alternatives.flatMap((columns) => {
    const [ordinal, values] = [...columns].find(([at]) => indexes.has(at)) ?? [];
    if (ordinal === undefined || values === undefined) return [];
    const type = literal(typeAt(table, ordinal));
    const ranges = sql`SELECT * FROM (WITH _values (v) AS (${verbatim(values)})
      SELECT ${indexes.get(ordinal) as number}, _index_from(v, ${type}), _index_to(v, ${type}) FROM _values)`;
    return [{ ordinal, ranges }];
  });
  const isComplete = found.length === alternatives.length && found.length <= ALTERNATIVES_MAX;
  return isComplete && found.length > 0 ? found : undefined;
}

function range(
  table: Table,
  indexes: IndexedColumns["indexes"],
  filters: readonly Filter[],
): readonly KeyRanges[] | undefined {
  const bounds = boundsOf(table, filters).filter(({ ordinal }) => indexes.has(ordinal));
  const ordinal = bounds[0]?.ordinal;
  if (ordinal === undefined) return undefined;
  const type = typeAt(table, ordinal);
  const [from, to] = [true, false].map((isLower) => {
    const bound = bounds.find((one) => one.ordinal === ordinal && one.isLower === isLower);
    if (bound === undefined) return literal(typeRange(type)[isLower ? 0 : 1]);
    return call(isLower ? "_index_from" : "_index_to", bound.value, literal(type));
  }) as [Sql, Sql];
  return [{ ordinal, ranges: sql`SELECT ${indexes.get(ordinal) as number}, ${from}, ${to}` }];
}
